//! What a storage engine implements. `engine.rs` adapts it to `struct henge_storage`.

use super::{convert, Completion};
use crate::sys;
use std::ops::RangeInclusive;

/// Orders the writes of one key. Store all 128 bits. No record has version 0, which stands for an
/// absent key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version(pub u128);

impl Version {
    /// The version of a key that does not exist.
    pub const ABSENT: Version = Version(0);

    pub(super) fn from_raw(raw: sys::henge_record_version) -> Self {
        Version(u128::from(raw.high) << 64 | u128::from(raw.low))
    }

    pub(super) fn to_raw(self) -> sys::henge_record_version {
        sys::henge_record_version { high: (self.0 >> 64) as u64, low: self.0 as u64 }
    }
}

/// The newest known version of one key. Keys and values are arbitrary bytes, and may be empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Record<'a> {
    /// The hash of the key. Different keys may have the same hash.
    pub hash: u64,
    pub key: &'a [u8],
    pub version: Version,
    /// `None` in a *tombstone*, which records a deletion. Store and return it like any other record.
    pub value: Option<&'a [u8]>,
    /// A hint in [`Storage::merge`]: the record is newer than any other of its key, so it may be
    /// stored without a lookup.
    pub is_newest: bool,
}

impl<'a> Record<'a> {
    pub fn new(hash: u64, key: &'a [u8], version: Version, value: Option<&'a [u8]>) -> Self {
        Record { hash, key, version, value, is_newest: false }
    }

    /// # Safety
    /// The record's bytes are valid during `'a`.
    pub(super) unsafe fn from_raw(raw: &sys::henge_record) -> Self {
        Record {
            hash: raw.hash,
            key: convert::bytes(raw.key, raw.key_bytes),
            version: Version::from_raw(raw.version),
            value: (!raw.is_deleted).then(|| convert::bytes(raw.value, raw.value_bytes)),
            is_newest: raw.is_newest,
        }
    }

    pub(super) fn to_raw(self) -> sys::henge_record {
        let value = self.value.unwrap_or_default();
        sys::henge_record {
            hash: self.hash,
            version: self.version.to_raw(),
            key: self.key.as_ptr().cast(),
            key_bytes: self.key.len(),
            value: value.as_ptr().cast(),
            value_bytes: value.len(),
            is_deleted: self.value.is_none(),
            is_newest: false,
        }
    }
}

/// The size of a [`State`].
pub const STATE_BYTES: usize = std::mem::size_of::<sys::henge_storage_state>();

/// Ties a storage to its member and shard, so that henge notices a missing, misplaced or outdated
/// volume. The engine stores these bytes without interpreting them.
pub type State = [u8; STATE_BYTES];

/// Receives the records of a get or a scan, and copies them. Returns false if a scan should stop.
pub type Sink<'a> = dyn FnMut(Record<'_>) -> bool + 'a;

/// The keys of one hash with `from <= key < until`. An empty bound is no bound.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct GroupRange<'a> {
    pub hash: u64,
    pub from: &'a [u8],
    pub until: &'a [u8],
    /// Begin with the highest key.
    pub is_reverse: bool,
    /// If this is false, the values may be left empty.
    pub needs_values: bool,
}

impl GroupRange<'_> {
    pub fn contains(&self, key: &[u8]) -> bool {
        key >= self.from && (self.until.is_empty() || key < self.until)
    }
}

/// Why a call of a [`Storage`] has failed. The `?` operator converts any error to [`Failure::Io`].
#[derive(Debug)]
#[non_exhaustive]
pub enum Failure {
    /// After a read, this fails only that read. After a write or a sync, **all later writes and
    /// syncs fail too**, until the storage is opened again. That is the safe response to a failed
    /// `fsync` or a torn append, and the other members take over meanwhile.
    Io(Box<dyn std::error::Error + Send + Sync>),
    /// The call has failed, and unsynced writes may have been lost, but the engine is intact: a
    /// later sync will keep its promise.
    Recoverable(Box<dyn std::error::Error + Send + Sync>),
    /// Like `Recoverable`, for lack of disk space.
    Full,
    /// The records with these hashes are corrupt or unreadable. Keep the range as narrow as
    /// possible, and see [`Storage::discard`].
    Damaged(RangeInclusive<u64>),
}

impl<E: Into<Box<dyn std::error::Error + Send + Sync>>> From<E> for Failure {
    fn from(error: E) -> Self {
        Failure::Io(error.into())
    }
}

/// The local storage of one shard: records, indexed by hash and then by key, and a [`State`].
///
/// A storage is opened, used and dropped on its shard's thread, so it need not be `Send`. A method
/// that blocks delays all requests of that shard. Test an implementation with
/// [`Check`](super::Check).
///
/// # Durability
///
/// Reads must see all earlier writes, whether or not they are synced. A successful sync promises
/// that every write before it survives a power failure. Other writes may be lost in a crash, each
/// record as a whole, so `Drop` need not sync.
///
/// The promise includes what an earlier process wrote but did not sync, if it is still visible.
/// After a failed `fsync`, Linux even marks such pages as clean. So when you open a storage, **write
/// again what you recover from its log, and sync that**.
///
/// # Panics
///
/// A panic in any method is caught. That call and all later ones then fail, until the storage is
/// opened again.
pub trait Storage: 'static {
    /// Set this if the engine stores values without interpreting them. Keys can expire once it is
    /// set on all members, and then it must stay set. henge appends 8 bytes to such a key's value.
    const ALLOWS_EXPIRY: bool = false;
    /// Set this if you implement [`scan_group`](Self::scan_group).
    const SCANS_GROUPS: bool = false;
    /// Set this if you implement [`discard`](Self::discard).
    const REPORTS_DAMAGE: bool = false;

    /// Returns what [`save`](Self::save) last stored, or `None` if the storage is new. It is called
    /// once, right after the storage has been opened.
    fn state(&self) -> Option<State>;

    /// Passes the key's record to `sink`, if there is one, including a tombstone.
    fn get(&mut self, hash: u64, key: &[u8], sink: &mut Sink) -> Result<(), Failure>;

    /// Passes each record with one of these hashes to `sink`, in ascending order of hash, until
    /// `sink` returns false. The values may be left empty.
    fn scan(&mut self, hashes: RangeInclusive<u64>, sink: &mut Sink) -> Result<(), Failure>;

    /// Stores each record, unless its key already has that version or a newer one. A key may occur
    /// more than once.
    fn merge(&mut self, records: &[Record]) -> Result<(), Failure>;

    /// Erases each of these keys, leaving no tombstone, unless it has a newer version than the one
    /// given. Keys that are absent are not an error.
    fn remove(&mut self, records: &[Record]) -> Result<(), Failure>;

    /// Replaces the stored state atomically. It need not be durable before the next sync.
    fn save(&mut self, state: &State) -> Result<(), Failure>;

    /// Makes all earlier writes durable, and reports the result to `done`. The simplest engine does
    /// both before it returns. For more throughput, send `done` to another thread: the shard then
    /// keeps reading and merging during the sync. At most one sync is in flight.
    ///
    /// ```
    /// # use henge::replica::Completion;
    /// # use std::{fs::File, sync::mpsc, thread};
    /// /// `Storage::sync` writes its buffer to the log, and then sends `done` to this channel.
    /// fn start_syncer(log: File) -> mpsc::Sender<Completion> {
    ///     let (sender, receiver) = mpsc::channel::<Completion>();
    ///     thread::spawn(move || receiver.iter().for_each(|done| done.complete(log.sync_data())));
    ///     sender
    /// }
    /// ```
    fn sync(&mut self, done: Completion);

    /// Passes each record in the range to `sink`, in order of key or its reverse, until `sink`
    /// returns false. With this, clients can [list a group](super::Scan::group), and any number of
    /// keys may share a hash. It is called only if [`SCANS_GROUPS`](Self::SCANS_GROUPS) is set.
    fn scan_group(&mut self, range: &GroupRange, sink: &mut Sink) -> Result<(), Failure> {
        let _ = (range, sink);
        Err("SCANS_GROUPS is set, but scan_group is not implemented".into())
    }

    /// Erases the damaged data in a range that was reported as [`Failure::Damaged`], after which
    /// henge repeats the call and restores the range from the other owners. It may also erase intact
    /// records of that range, but none outside it, and must not uncover an earlier version of a key.
    /// It is called only if [`REPORTS_DAMAGE`](Self::REPORTS_DAMAGE) is set.
    ///
    /// Until then, keep the evidence: never return a damaged record, overwrite it or treat it as
    /// absent. Checksums must cover the key and the version as well as the value.
    fn discard(&mut self, hashes: RangeInclusive<u64>) -> Result<(), Failure> {
        let _ = hashes;
        Err("REPORTS_DAMAGE is set, but discard is not implemented".into())
    }
}
