//! Adapts a `Storage` to `struct henge_storage`. Every call is completed exactly once, and none
//! after its storage has been closed.

use super::hooks::{Hooks, Level, Log};
use super::{convert, lock, Failure, GroupRange, Record, Sink, State, Storage, STATE_BYTES};
use crate::callback::{guarded, Place};
use crate::sys::*;
use std::ffi::{CStr, OsStr};
use std::mem::{size_of, transmute};
use std::os::raw::{c_char, c_void};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

/// The part of an engine that its completions share.
struct Health {
    directory: PathBuf,
    log: Arc<Log>,
    /// Held while a completion uses its call.
    is_open: Mutex<bool>,
    is_writable: AtomicBool,
    /// The last call has failed, so another failure is not logged.
    is_failing: AtomicBool,
}

impl Health {
    fn report(&self, text: std::fmt::Arguments) {
        guarded(Place::Worker, || {
            let line = format!("the storage in {} has failed: {text}", self.directory.display());
            self.log.write(Level::Error, &line)
        });
    }

    fn stop_writes(&self, cause: &dyn std::fmt::Display) {
        if self.is_writable.swap(false, SeqCst) {
            self.report(format_args!("{cause}. It accepts no more writes; restart the member"));
        }
    }

    /// Logs a failure, and returns how its call ends. Runs the application's code.
    fn judge(&self, access: Access, result: Result<(), Failure>) -> Ending {
        let was_failing = self.is_failing.swap(result.is_err(), SeqCst);
        match result {
            Ok(()) => return Ending::Status(HENGE_OK),
            Err(Failure::Full) => return Ending::Status(HENGE_FULL),
            Err(Failure::Damaged(hashes)) if access != Access::Sync => {
                return Ending::Damaged(*hashes.start(), *hashes.end())
            }
            Err(Failure::Damaged(_)) => self.stop_writes(&"a sync has found damage"),
            Err(Failure::Io(error)) if access != Access::Read => self.stop_writes(&error),
            Err(Failure::Io(error) | Failure::Recoverable(error)) if !was_failing => {
                self.report(format_args!("{error}"))
            }
            Err(_) => {}
        }
        FAILED
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    Read,
    Write,
    Sync,
}

enum Ending {
    Status(henge_status),
    Damaged(u64, u64),
}

const FAILED: Ending = Ending::Status(HENGE_SYSTEM);

/// # Safety
/// The call is in flight.
unsafe fn end(call: *mut henge_storage_call, ending: Ending) {
    match ending {
        Ending::Status(status) => henge_storage_done(call, status),
        Ending::Damaged(first, last) => {
            henge_storage_damaged(call, first, last);
            henge_storage_done(call, HENGE_OK)
        }
    }
}

/// Completes one [`Storage::sync`], on any thread. Dropping it counts as [`Failure::Io`]. Once the
/// storage has been dropped, it has no effect.
#[must_use = "dropping a Completion fails its sync"]
pub struct Completion {
    call: *mut henge_storage_call,
    health: Arc<Health>,
    ending: Option<Ending>,
}

// SAFETY: any thread may complete a call, and a shared reference gives no access to it.
unsafe impl Send for Completion {}
unsafe impl Sync for Completion {}

impl Completion {
    /// Reports the result of the sync, for example that of `File::sync_data`.
    pub fn complete<E: Into<Failure>>(mut self, result: Result<(), E>) {
        self.ending = Some(self.health.judge(Access::Sync, result.map_err(Into::into)));
    }

    /// Reports that the sync has succeeded.
    pub fn succeed(self) {
        self.complete::<Failure>(Ok(()))
    }
}

impl Drop for Completion {
    fn drop(&mut self) {
        let ending = self.ending.take().unwrap_or_else(|| {
            self.health.stop_writes(&"the Completion of a sync was dropped");
            FAILED
        });
        let is_open = lock(&self.health.is_open);
        if *is_open {
            // SAFETY: nothing else completes this call, and `close` waits for the lock.
            unsafe { end(self.call, ending) }
        }
    }
}

/// The context of a `struct henge_storage`. Only its shard's thread uses it, and henge makes no
/// call from inside another.
struct Engine<S> {
    storage: S,
    has_panicked: bool,
    health: Arc<Health>,
    crash: Option<fn(S)>,
}

impl<S> Engine<S> {
    /// Returns `None` if the storage may not be used, or panics.
    fn enter<T>(
        &mut self,
        access: Access,
        run: impl FnOnce(&mut S, &Arc<Health>) -> T,
    ) -> Option<T> {
        if self.has_panicked || (access != Access::Read && !self.health.is_writable.load(SeqCst)) {
            return None;
        }
        let result = guarded(Place::Worker, || run(&mut self.storage, &self.health));
        if result.is_none() {
            self.has_panicked = true;
            self.health.stop_writes(&"it has panicked");
        }
        result
    }
}

/// Executes a call that completes immediately.
///
/// # Safety
/// Here and in the callbacks below, `engine` comes from `open::<S>`, and the call is in flight.
unsafe fn execute<S>(
    engine: *mut c_void,
    call: *mut henge_storage_call,
    access: Access,
    run: impl FnOnce(&mut S, &mut Sink) -> Result<(), Failure>,
) {
    let mut sink = |record: Record| henge_storage_yield(call, &record.to_raw());
    let engine = &mut *engine.cast::<Engine<S>>();
    let ending =
        engine.enter(access, |storage, health| health.judge(access, run(storage, &mut sink)));
    end(call, ending.unwrap_or(FAILED))
}

unsafe fn records<'a>(raw: *const henge_record, count: usize) -> Vec<Record<'a>> {
    convert::slice(raw, count).iter().map(|record| Record::from_raw(record)).collect()
}

unsafe extern "C" fn get<S: Storage>(
    engine: *mut c_void,
    call: *mut henge_storage_call,
    key: *const henge_record,
) {
    let (hash, key) = ((*key).hash, convert::bytes((*key).key, (*key).key_bytes));
    execute::<S>(engine, call, Access::Read, |storage, sink| storage.get(hash, key, sink))
}

unsafe extern "C" fn scan<S: Storage>(
    engine: *mut c_void,
    call: *mut henge_storage_call,
    first: u64,
    last: u64,
) {
    execute::<S>(engine, call, Access::Read, |storage, sink| storage.scan(first..=last, sink))
}

unsafe extern "C" fn scan_group<S: Storage>(
    engine: *mut c_void,
    call: *mut henge_storage_call,
    raw: *const henge_group_range,
) {
    let range = GroupRange {
        hash: (*raw).hash,
        from: convert::bytes((*raw).from, (*raw).from_bytes),
        until: convert::bytes((*raw).until, (*raw).until_bytes),
        is_reverse: (*raw).is_reverse,
        needs_values: (*raw).needs_values,
    };
    execute::<S>(engine, call, Access::Read, |storage, sink| storage.scan_group(&range, sink))
}

unsafe extern "C" fn merge<S: Storage>(
    engine: *mut c_void,
    call: *mut henge_storage_call,
    raw: *const henge_record,
    count: usize,
) {
    execute::<S>(engine, call, Access::Write, |storage, _| storage.merge(&records(raw, count)))
}

unsafe extern "C" fn remove<S: Storage>(
    engine: *mut c_void,
    call: *mut henge_storage_call,
    raw: *const henge_record,
    count: usize,
) {
    execute::<S>(engine, call, Access::Write, |storage, _| storage.remove(&records(raw, count)))
}

unsafe extern "C" fn save<S: Storage>(
    engine: *mut c_void,
    call: *mut henge_storage_call,
    state: *const henge_storage_state,
) {
    let state = *state.cast::<State>(); // The struct has no padding.
    execute::<S>(engine, call, Access::Write, |storage, _| storage.save(&state))
}

unsafe extern "C" fn discard<S: Storage>(
    engine: *mut c_void,
    call: *mut henge_storage_call,
    first: u64,
    last: u64,
) {
    execute::<S>(engine, call, Access::Write, |storage, _| storage.discard(first..=last))
}

unsafe extern "C" fn sync<S: Storage>(engine: *mut c_void, call: *mut henge_storage_call) {
    let engine = &mut *engine.cast::<Engine<S>>();
    let done = Completion { call, health: engine.health.clone(), ending: None };
    engine.enter(Access::Sync, |storage, _| storage.sync(done));
}

/// The `open` hook of a server or a check.
///
/// # Safety
/// `context` comes from `Hooks::context` of live hooks of this type.
pub(super) unsafe extern "C" fn open<S: Storage>(
    context: *mut c_void,
    directory: *const c_char,
    out: *mut henge_storage,
) -> henge_status {
    let hooks = Hooks::<S>::from_context(context);
    let directory = Path::new(OsStr::from_bytes(CStr::from_ptr(directory).to_bytes()));
    let opened = guarded(Place::Worker, || {
        (hooks.open)(directory).map(|storage| (storage.state(), storage))
    });
    let (state, storage) = match opened.unwrap_or_else(|| Err("it has panicked".into())) {
        Ok(opened) => opened,
        Err(cause) => {
            let text = format!("cannot open the storage in {}: {cause}", directory.display());
            lock(&hooks.open_failure).get_or_insert(text);
            return HENGE_SYSTEM;
        }
    };
    let health = Arc::new(Health {
        directory: directory.into(),
        log: hooks.shared.log.clone(),
        is_open: Mutex::new(true),
        is_writable: AtomicBool::new(true),
        is_failing: AtomicBool::new(false),
    });
    let engine = Engine { storage, has_panicked: false, health, crash: hooks.crash };
    out.write(henge_storage {
        size_bytes: size_of::<henge_storage>(),
        context: Box::into_raw(Box::new(engine)).cast(),
        state: transmute::<State, henge_storage_state>(state.unwrap_or([0; STATE_BYTES])),
        get: Some(get::<S>),
        scan: Some(scan::<S>),
        merge: Some(merge::<S>),
        remove: Some(remove::<S>),
        save: Some(save::<S>),
        sync: Some(sync::<S>),
        discard: S::REPORTS_DAMAGE.then_some(discard::<S>),
        allows_expiry: S::ALLOWS_EXPIRY,
        scan_group: S::SCANS_GROUPS.then_some(scan_group::<S>),
    });
    HENGE_OK
}

/// Abandons the sync that may be in flight, and frees the engine.
pub(super) unsafe extern "C" fn close<S, const CRASHES: bool>(engine: *mut c_void) {
    let engine = Box::from_raw(engine.cast::<Engine<S>>());
    *lock(&engine.health.is_open) = false;
    engine.health.is_writable.store(false, SeqCst); // Dropping a Completion is no failure now.
    guarded(Place::Worker, move || {
        let Engine { storage, crash, .. } = *engine;
        crash.filter(|_| CRASHES).unwrap_or(drop)(storage)
    });
}
