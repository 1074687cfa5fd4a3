//! The two tests of `henge/storage_check.h`.

use super::hooks::{self, Hooks, Log, Shared};
use super::{convert, engine, lock, Kind, Level, Storage, Update};
use crate::callback::{guarded, Place};
use crate::sys::*;
use std::cell::{Cell, RefCell};
use std::ffi::{CStr, CString};
use std::mem::size_of;
use std::os::raw::{c_char, c_void};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::{fmt, ptr, time::Duration};

/// What a check has found. Fix the first one first, because later rules rely on earlier ones.
pub struct Violations(pub Vec<String>);

impl fmt::Display for Violations {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0.join("\n"))
    }
}

/// The same text as `Display`, because this is what a failing test shows.
impl fmt::Debug for Violations {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, out)
    }
}

impl std::error::Error for Violations {}

/// What happened in a simulation. Its `trace` is the same in every run of a seed.
pub type SimulationStats = henge_simulation_stats;

/// An operation that a simulation is about to submit.
#[derive(Debug)]
#[non_exhaustive]
pub struct Choice {
    pub kind: Kind,
    /// The command of an update, which is 0 by default.
    pub command: u32,
    /// The value of a put or the argument of an update, which is a decimal number by default.
    pub value: Vec<u8>,
}

type Choose = dyn Fn(u64, &mut Choice);

/// Tests a [`Storage`], without a network or a topology store. It works in temporary directories,
/// on the calling thread. [The guide](super#4-test-the-storage) has an example.
#[must_use]
#[repr(C)] // The context of the callbacks is also that of the hooks.
pub struct Check<S> {
    hooks: Hooks<S>,
    raw: henge_storage_check,
    directory: Option<Vec<u8>>,
    choose: Option<Box<Choose>>,
    duration_s: u32,
    has_log: bool,
    chosen: Cell<Vec<u8>>,
    violations: RefCell<Vec<String>>,
}

impl<S: Storage> Check<S> {
    /// `open` is the function that you pass to [`Builder::open`](super::Builder::open).
    pub fn new<E: fmt::Display>(
        open: impl Fn(&Path) -> Result<S, E> + Send + Sync + 'static,
    ) -> Self {
        let raw = henge_storage_check {
            size_bytes: size_of::<henge_storage_check>(),
            open: Some(engine::open::<S>),
            close: Some(engine::close::<S, false>),
            report: Some(report::<S>),
            ..Default::default()
        };
        Check {
            hooks: Hooks::new(Shared::default(), open),
            raw,
            directory: None,
            choose: None,
            duration_s: 0,
            has_log: false,
            chosen: Cell::default(),
            violations: RefCell::default(),
        }
    }

    /// Closes a storage as a power failure would. Nothing else can show that `sync` works, so
    /// [`conformance`](Self::conformance) fails without it. It must lose the unsynced writes, for
    /// example by truncating a log to its synced length. `drop` is enough only if they have not
    /// left your own buffers.
    pub fn crash(mut self, crash: fn(S)) -> Self {
        self.hooks.crash = Some(crash);
        self.raw.crash = Some(engine::close::<S, true>);
        self
    }

    /// Where to create the temporary directories (`$TMPDIR` or `/tmp`). A simulation makes thousands
    /// of syncs, so `/dev/shm` is much faster.
    pub fn directory(mut self, path: impl AsRef<Path>) -> Self {
        self.directory = Some(path.as_ref().as_os_str().as_bytes().into());
        self
    }

    /// As in [`Builder::limits`](super::Builder::limits). Keys need at least 16 bytes.
    pub fn limits(mut self, key_bytes: u32, value_bytes: u32) -> Self {
        self.raw.key_bytes_max = key_bytes;
        self.raw.value_bytes_max = value_bytes;
        self
    }

    /// The time that one call may take (30 s).
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.raw.timeout_ms = convert::ms(timeout);
        self
    }

    /// Makes some of a simulation's operations updates, which this function executes.
    pub fn update(mut self, function: impl Fn(&mut Update) + Send + Sync + 'static) -> Self {
        self.hooks.shared.update = Some(Box::new(function));
        self
    }

    /// May change each operation of a simulation, as a function of the random number.
    pub fn choose(mut self, choose: impl Fn(u64, &mut Choice) + 'static) -> Self {
        self.choose = Some(Box::new(choose));
        self
    }

    /// How long a simulation injects faults, in simulated time (60 s).
    pub fn duration(mut self, duration: Duration) -> Self {
        self.duration_s = convert::seconds(duration);
        self
    }

    /// Receives the logs of a simulation's members, and each fault and operation at [`Level::Info`].
    pub fn log(
        mut self,
        level: Level,
        write: impl Fn(Level, &str) + Send + Sync + 'static,
    ) -> Self {
        self.hooks.shared.log = Log::new(level, write);
        self.has_log = true;
        self
    }

    /// Tests the contract of [`Storage`] one rule at a time, each on a new storage.
    pub fn conformance(&mut self) -> Result<(), Violations> {
        // SAFETY: no callback runs after the call has returned.
        self.run(|check| unsafe { henge_storage_check(check) })
    }

    /// Runs four members on this storage in simulated time, while they crash, pause and are
    /// partitioned. It passes if the cluster recovers and all results are linearizable. A seed
    /// repeats its run exactly, so run a failing one again with a [`log`](Self::log).
    pub fn simulate(&mut self, seed: u64) -> Result<SimulationStats, Violations> {
        let log = self.hooks.shared.log.raw();
        let simulation = henge_simulation {
            size_bytes: size_of::<henge_simulation>(),
            seed,
            duration_s: self.duration_s,
            update: self.hooks.shared.update.as_ref().map(|_| hooks::update::<S> as _),
            choose: self.choose.as_ref().map(|_| choose::<S> as _),
            log: if self.has_log { &log } else { ptr::null() },
        };
        let mut stats =
            SimulationStats { size_bytes: size_of::<SimulationStats>(), ..Default::default() };
        // SAFETY: no callback runs after the call has returned.
        self.run(|check| unsafe { henge_storage_simulate(check, &simulation, &mut stats) })?;
        Ok(stats)
    }

    fn run(&self, test: impl FnOnce(&henge_storage_check) -> u32) -> Result<(), Violations> {
        let directory = self.directory.clone().map(CString::new).transpose();
        let directory =
            directory.map_err(|_| Violations(vec!["the directory contains a NUL".into()]))?;
        let count = test(&henge_storage_check {
            context: self as *const Self as *mut c_void,
            directory: directory.as_ref().map_or(ptr::null(), |path| path.as_ptr()),
            ..self.raw
        });
        let open_failure = lock(&self.hooks.open_failure).take();
        let violations: Vec<_> = open_failure.into_iter().chain(self.violations.take()).collect();
        if count == 0 && violations.is_empty() {
            return Ok(());
        }
        Err(Violations(violations))
    }
}

unsafe extern "C" fn report<S>(context: *mut c_void, rule: *const c_char, problem: *const c_char) {
    if !problem.is_null() {
        let [rule, problem] = [rule, problem].map(|text| CStr::from_ptr(text).to_string_lossy());
        (*context.cast::<Check<S>>()).violations.borrow_mut().push(format!("{rule}: {problem}"));
    }
}

unsafe extern "C" fn choose<S>(context: *mut c_void, random: u64, operation: *mut henge_operation) {
    let (check, operation) = (&*context.cast::<Check<S>>(), &mut *operation);
    let kinds = [Kind::Get, Kind::Exists, Kind::Put, Kind::Delete];
    let mut choice = Choice {
        kind: *kinds.get(operation.kind as usize).unwrap_or(&Kind::Update),
        command: operation.command,
        value: convert::bytes(operation.value, operation.value_bytes).into(),
    };
    if guarded(Place::Worker, || check.choose.as_ref().map(|choose| choose(random, &mut choice)))
        .is_none()
    {
        return check.violations.borrow_mut().push("`choose` has panicked".into());
    }
    operation.kind = choice.kind as henge_operation_kind;
    operation.command = choice.command;
    operation.value = choice.value.as_ptr().cast();
    operation.value_bytes =
        if matches!(choice.kind, Kind::Put | Kind::Update) { choice.value.len() } else { 0 };
    check.chosen.set(choice.value); // It has to stay valid until the next call.
}
