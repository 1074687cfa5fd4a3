//! The application's closures, and the C callbacks that run them. A server and a check share these.

use super::{convert, Update};
use crate::callback::{guarded, Place};
use crate::sys::*;
use std::ffi::CStr;
use std::fmt::Display;
use std::os::raw::{c_char, c_void};
use std::path::Path;
use std::sync::{Arc, Mutex};

/// The severity of a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Error = 0,
    Warn,
    Info,
    Debug,
}

/// The disk space of a member, in the fields `capacity_bytes`, `free_bytes` and `stored_bytes`. If
/// `value_bytes_max` is not 0, larger puts are rejected.
pub type Space = henge_space;

/// Replaces [`key_hash`], for example to give related keys the same owners.
pub trait KeyHash {
    /// Identifies the function: any number but 0. The cluster records it, and rejects members that
    /// have another. **Never change the function behind an ID.**
    const ID: u32;
    /// A power of two, 2^k, that limits the number of partitions, so that hashes with the same top k
    /// bits have the same owners. 0 sets no limit.
    const PARTITIONS_MAX: u32 = 0;

    /// The top bits select the partition and the low 32 bits the shard, so both must be spread
    /// evenly. A panic aborts the process, because no other hash would be correct.
    fn hash(key: &[u8]) -> u64;
}

/// The default hash of a key. It is the same on all machines and in all releases.
pub fn key_hash(key: &[u8]) -> u64 {
    // SAFETY: the pointer and the length are those of a slice.
    unsafe { henge_ring_hash(key.as_ptr().cast(), key.len()) }
}

pub(super) unsafe extern "C" fn hash<H: KeyHash>(key: *const c_void, key_bytes: usize) -> u64 {
    let key = convert::bytes(key, key_bytes);
    guarded(Place::Worker, || H::hash(key)).unwrap_or_else(|| std::process::abort())
}

type Write = dyn Fn(Level, &str) + Send + Sync;

pub(super) struct Log {
    level: Level,
    write: Box<Write>,
}

impl Log {
    pub(super) fn new(
        level: Level,
        write: impl Fn(Level, &str) + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Log { level, write: Box::new(write) })
    }

    pub(super) fn write(&self, level: Level, line: &str) {
        guarded(Place::Worker, || (self.write)(level, line));
    }

    pub(super) fn raw(self: &Arc<Self>) -> henge_log {
        unsafe extern "C" fn write(log: *mut c_void, level: henge_log_level, line: *const c_char) {
            let levels = [Level::Error, Level::Warn, Level::Info];
            let level = *levels.get(level as usize).unwrap_or(&Level::Debug);
            (*log.cast::<Log>()).write(level, &CStr::from_ptr(line).to_string_lossy())
        }
        henge_log {
            size_bytes: std::mem::size_of::<henge_log>(),
            context: Arc::as_ptr(self) as *mut c_void,
            level: self.level as henge_log_level,
            write: Some(write),
        }
    }
}

type UpdateFunction = dyn Fn(&mut Update) + Send + Sync;
type MeasureSpace = dyn Fn(&mut Space) + Send + Sync;
type Open<S> = dyn Fn(&Path) -> Result<S, String> + Send + Sync;

/// The closures that do not depend on the type of the storage.
pub(super) struct Shared {
    pub log: Arc<Log>,
    pub update: Option<Box<UpdateFunction>>,
    pub measure_space: Option<Box<MeasureSpace>>,
}

impl Default for Shared {
    fn default() -> Self {
        let log = Log::new(Level::Warn, |_, line| eprintln!("henge: {line}"));
        Shared { log, update: None, measure_space: None }
    }
}

/// The context of a server's or a check's callbacks.
pub(super) struct Hooks<S> {
    pub shared: Shared,
    pub open: Box<Open<S>>,
    pub crash: Option<fn(S)>,
    /// The first error of `open`. The C API passes on only a status.
    pub open_failure: Mutex<Option<String>>,
}

impl<S> Hooks<S> {
    pub(super) fn new<E: Display>(
        shared: Shared,
        open: impl Fn(&Path) -> Result<S, E> + Send + Sync + 'static,
    ) -> Self {
        let open = Box::new(move |path: &Path| open(path).map_err(|error| error.to_string()));
        Hooks { shared, open, crash: None, open_failure: Mutex::new(None) }
    }

    pub(super) fn context(&self) -> *mut c_void {
        self as *const Self as *mut c_void
    }

    /// # Safety
    /// `context` comes from `context`, and those hooks stay in place during `'a`.
    pub(super) unsafe fn from_context<'a>(context: *mut c_void) -> &'a Self {
        &*context.cast()
    }
}

pub(super) unsafe extern "C" fn update<S>(context: *mut c_void, raw: *mut henge_update) -> u32 {
    let function = Hooks::<S>::from_context(context).shared.update.as_deref();
    Update::run(raw, function.unwrap_or(&|_| ()))
}

/// After a panic, henge's own measurement stands.
pub(super) unsafe extern "C" fn measure_space<S>(context: *mut c_void, raw: *mut henge_space) {
    let mut space = *raw;
    if let Some(measure) = &Hooks::<S>::from_context(context).shared.measure_space {
        if guarded(Place::Worker, || measure(&mut space)).is_some() {
            *raw = space;
        }
    }
}
