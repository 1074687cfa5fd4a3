//! Forwards a node's log to the application's logger, or by default to stderr.
//!
//! A node whose threads waited for a slow logger would be suspected. They only add to a bounded
//! queue, and a dedicated thread calls the logger.

use crate::sys::*;
use crate::Error;
use std::ffi::CStr;
use std::io::{self, Write};
use std::os::raw::{c_char, c_int, c_void};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::sync::{Arc, Mutex};
use std::{mem, panic, process, thread, time::Duration};

const QUEUE_LINES: usize = 1024;
const FLUSH: Duration = Duration::from_secs(1);

/// The severity of a line of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub enum LogLevel {
    /// Something has failed.
    Error = HENGE_LOG_ERROR,
    /// Something may need an operator.
    Warn = HENGE_LOG_WARN,
    /// A routine change.
    Info = HENGE_LOG_INFO,
    /// A few routine events. The protocol itself is not traced.
    Debug = HENGE_LOG_DEBUG,
}

type Logger = fn(LogLevel, &str);

static LOGGER: Mutex<(LogLevel, Logger)> = Mutex::new((LogLevel::Warn, to_stderr));

/// Makes each [`Node`](crate::Node) that is opened from now on pass its lines up to `max_level` to
/// `logger`, which runs on a dedicated thread and may block.
pub fn log_to(max_level: LogLevel, logger: fn(LogLevel, &str)) {
    *LOGGER.lock().unwrap() = (max_level, logger);
}

/// Like [`log_to`], with the application's `log` crate and the target `henge`.
// A macro, because even an optional dependency makes Cargo consult a registry, which fails offline.
#[macro_export]
macro_rules! log_to_log_crate {
    () => {{
        use $crate::LogLevel::{Debug, Error, Info, Warn};
        let max_level = if ::log::max_level() >= ::log::Level::Debug { Debug } else { Info };
        $crate::log_to(max_level, |level, line| match level {
            Error => ::log::error!(target: "henge", "{}", line),
            Warn => ::log::warn!(target: "henge", "{}", line),
            Info => ::log::info!(target: "henge", "{}", line),
            Debug => ::log::debug!(target: "henge", "{}", line),
        })
    }};
}

struct Queue {
    lines: SyncSender<(henge_log_level, String)>,
    dropped: Arc<AtomicU64>,
    pid: u32,
}

/// It must outlive the node that has its sink.
pub(crate) struct Log {
    queue: Arc<Queue>,
    finished: Receiver<()>,
    max_level: LogLevel,
}

// A Node is unwind safe, although the channels of older toolchains are not.
impl panic::UnwindSafe for Log {}
impl panic::RefUnwindSafe for Log {}

/// `eprintln!` would panic if the write failed, which aborts some applications.
fn to_stderr(_: LogLevel, line: &str) {
    let _ = io::stderr().write_all(format!("henge: {line}\n").as_bytes());
}

fn forward(lines: Receiver<(henge_log_level, String)>, dropped: &AtomicU64, logger: Logger) {
    use LogLevel::{Debug, Error, Info, Warn};
    for (level, line) in lines {
        // A logger that panics must not end the log.
        let _ = panic::catch_unwind(|| {
            logger([Error, Warn, Info, Debug][level as usize], &line);
            let count = dropped.swap(0, Relaxed);
            if count > 0 {
                logger(Warn, &format!("{count} lines dropped: the logger is too slow"));
            }
        });
    }
}

unsafe extern "C" fn write(queue: *mut c_void, level: henge_log_level, line: *const c_char) {
    let queue = &*queue.cast::<Queue>();
    let line = CStr::from_ptr(line).to_string_lossy().into_owned();
    if queue.pid != process::id() || queue.lines.try_send((level, line)).is_err() {
        queue.dropped.fetch_add(1, Relaxed);
    }
}

/// Signals belong to the application's threads, and a new thread inherits its creator's mask.
fn without_signals<T>(call: impl FnOnce() -> T) -> T {
    type SignalSet = [u64; 16];
    const SIG_SETMASK: c_int = 2;
    extern "C" {
        fn sigfillset(set: *mut SignalSet) -> c_int;
        fn pthread_sigmask(how: c_int, set: *const SignalSet, old: *mut SignalSet) -> c_int;
    }
    let (mut all, mut before) = (SignalSet::default(), SignalSet::default());
    // SAFETY: the sets have the size of sigset_t in glibc and musl.
    unsafe {
        sigfillset(&mut all);
        pthread_sigmask(SIG_SETMASK, &all, &mut before);
        let result = call();
        pthread_sigmask(SIG_SETMASK, &before, &mut all);
        result
    }
}

impl Log {
    pub fn start() -> Result<Self, Error> {
        let (max_level, logger) = *LOGGER.lock().unwrap();
        let (lines, receiver) = mpsc::sync_channel(QUEUE_LINES);
        let (running, finished) = mpsc::channel();
        let queue = Arc::new(Queue { lines, dropped: Arc::default(), pid: process::id() });
        let dropped = Arc::clone(&queue.dropped);
        let run = move || {
            forward(receiver, &dropped, logger);
            drop(running);
        };
        without_signals(|| thread::Builder::new().name("henge-log".into()).spawn(run))
            .map_err(|error| Error(format!("cannot start the log's thread: {error}")))?;
        Ok(Log { queue, finished, max_level })
    }

    pub fn sink(&self) -> henge_log {
        henge_log {
            size_bytes: mem::size_of::<henge_log>(),
            context: Arc::as_ptr(&self.queue) as *mut c_void,
            level: self.max_level as henge_log_level,
            write: Some(write),
        }
    }

    /// Waits briefly for the remaining lines.
    pub fn close(self) {
        if self.queue.pid != process::id() {
            return mem::forget(self); // a forked child lacks the thread, which may hold a lock
        }
        drop(self.queue);
        let _ = self.finished.recv_timeout(FLUSH);
    }
}
