//! Lists keys, a page at a time.

use super::{convert, Client, OperationError, Pending, Version};
use crate::sys::*;
use std::os::raw::c_void;
use std::time::{Duration, SystemTime};

/// What [`Client::scan`] lists. Start with [`Scan::all`] or [`Scan::group`], and then set fields.
/// Lower bounds are inclusive, upper bounds are exclusive, and 0 or an empty bound is no bound.
///
/// The cluster keeps no state between pages. The cursor is just the bounds of [`Page::next`], so it
/// survives failovers, and may be stored or passed to another member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Scan {
    pub is_group: bool,
    /// The group's hash, or else the first hash.
    pub hash: u64,
    /// Not for a group. To split a scan among workers, give each a range of hashes.
    pub until_hash: u64,
    /// The first key. Outside a group, it applies only to the first hash.
    pub from: Vec<u8>,
    /// Only for a group.
    pub until: Vec<u8>,
    /// Only for a group: begin at the upper bound.
    pub is_reverse: bool,
    pub wants_values: bool,
    /// Not for a group: never end a page between keys of the same hash.
    pub keeps_groups_whole: bool,
    /// Not for a group: skip the keys whose primary is another member.
    pub is_local: bool,
    /// Per page: at most 4096, and 100 if this is 0. A page also ends at about 1 MiB.
    pub keys_max: u32,
    /// Per page. The default is the server's [`timeout`](super::Builder::timeout).
    pub timeout: Option<Duration>,
}

impl Scan {
    /// All keys, in order of hash.
    pub fn all() -> Self {
        Self::default()
    }

    /// The keys that share this [hash](super::KeyHash), in order of key. The storage must implement
    /// [`scan_group`](super::Storage::scan_group).
    pub fn group(hash: u64) -> Self {
        Scan { is_group: true, hash, ..Self::default() }
    }

    /// Sets `wants_values`.
    pub fn with_values(self) -> Self {
        Scan { wants_values: true, ..self }
    }

    unsafe fn from_raw(raw: &henge_scan) -> Self {
        Scan {
            is_group: raw.kind == HENGE_SCAN_GROUP,
            hash: raw.hash,
            until_hash: raw.until_hash,
            from: convert::bytes(raw.from, raw.from_bytes).into(),
            until: convert::bytes(raw.until, raw.until_bytes).into(),
            is_reverse: raw.is_reverse,
            wants_values: raw.wants_values,
            keeps_groups_whole: raw.keeps_groups_whole,
            is_local: raw.is_local,
            keys_max: raw.keys_max,
            timeout: (raw.timeout_ms != 0).then(|| Duration::from_millis(raw.timeout_ms.into())),
        }
    }

    fn to_raw(&self, context: *mut c_void) -> henge_scan {
        henge_scan {
            size_bytes: std::mem::size_of::<henge_scan>(),
            kind: if self.is_group { HENGE_SCAN_GROUP } else { HENGE_SCAN_ALL },
            hash: self.hash,
            until_hash: self.until_hash,
            from: self.from.as_ptr().cast(),
            from_bytes: self.from.len(),
            until: self.until.as_ptr().cast(),
            until_bytes: self.until.len(),
            is_reverse: self.is_reverse,
            wants_values: self.wants_values,
            keeps_groups_whole: self.keeps_groups_whole,
            is_local: self.is_local,
            keys_max: self.keys_max,
            timeout_ms: self.timeout.map_or(0, convert::ms),
            done: Some(done),
            context,
        }
    }
}

/// One page of a scan. It may be empty before the end.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Page {
    pub entries: Vec<Entry>,
    /// The scan that lists the rest, or `None` at the end.
    pub next: Option<Scan>,
}

/// One key of a [`Page`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Entry {
    pub hash: u64,
    pub key: Vec<u8>,
    /// `None` unless the scan wants values.
    pub value: Option<Vec<u8>>,
    pub version: Version,
    pub expires: Option<SystemTime>,
}

unsafe extern "C" fn done(context: *mut c_void, page: *const henge_page) {
    let page = &*page;
    let entry = |raw: &henge_entry| Entry {
        hash: raw.hash,
        key: convert::bytes(raw.key, raw.key_bytes).into(),
        value: convert::optional_bytes(raw.value, raw.value_bytes).map(Vec::from),
        version: Version::from_raw(raw.version),
        expires: convert::time(raw.expires_ms),
    };
    Pending::<Page>::complete(context, |_| match page.status {
        HENGE_OK => Ok(Page {
            entries: convert::slice(page.entries, page.count).iter().map(entry).collect(),
            next: page.next.as_ref().map(|next| Scan::from_raw(next)),
        }),
        status => Err(OperationError::rejected(status)),
    })
}

impl Client {
    /// Requests one page, from the whole cluster. A page that has failed may be requested again.
    ///
    /// A page is not a snapshot: it is as if each of its keys had been read by a get. So a scan
    /// returns every key that exists throughout, and no key twice.
    pub fn scan(&self, scan: &Scan) -> Pending<Page> {
        // SAFETY: the replica copies the bounds, and calls `done` once if it accepts the scan.
        unsafe {
            Pending::start(|context, _| {
                self.submit(|replica| henge_replica_scan(replica, &scan.to_raw(context)))
            })
        }
    }
}
