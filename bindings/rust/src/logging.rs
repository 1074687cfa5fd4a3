//! Forwards a node's log to the `log` crate, or without that feature to stderr.
//!
//! A node whose threads waited for a slow logger would be suspected. They only add to a bounded
//! queue, and a dedicated thread calls the logger.

use crate::sys::*;
use crate::Error;
use std::ffi::CStr;
use std::os::raw::{c_char, c_int, c_void};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::sync::Arc;
use std::{mem, panic, process, thread, time::Duration};

const QUEUE_LINES: usize = 1024;
const FLUSH: Duration = Duration::from_secs(1);

struct Queue {
    lines: SyncSender<(henge_log_level, String)>,
    dropped: Arc<AtomicU64>,
    pid: u32,
}

/// It must outlive the node that has its sink.
pub(crate) struct Log {
    queue: Arc<Queue>,
    finished: Receiver<()>,
}

// A Node is unwind safe, although the channels of older toolchains are not.
impl panic::UnwindSafe for Log {}
impl panic::RefUnwindSafe for Log {}

#[cfg(feature = "log")]
fn max_level() -> henge_log_level {
    if log::max_level() >= log::Level::Debug {
        HENGE_LOG_DEBUG
    } else {
        HENGE_LOG_INFO
    }
}

#[cfg(feature = "log")]
fn emit(level: henge_log_level, line: &str) {
    use log::Level::*;
    log::log!(target: "henge", [Error, Warn, Info, Debug][level as usize], "{line}");
}

#[cfg(not(feature = "log"))]
fn max_level() -> henge_log_level {
    HENGE_LOG_WARN
}

#[cfg(not(feature = "log"))]
fn emit(_: henge_log_level, line: &str) {
    eprintln!("henge: {line}");
}

fn forward(lines: Receiver<(henge_log_level, String)>, dropped: &AtomicU64) {
    for (level, line) in lines {
        // A logger that panics must not end the log.
        let _ = panic::catch_unwind(|| {
            emit(level, &line);
            let count = dropped.swap(0, Relaxed);
            if count > 0 {
                emit(HENGE_LOG_WARN, &format!("{count} lines dropped: the logger is too slow"));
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
        let (lines, receiver) = mpsc::sync_channel(QUEUE_LINES);
        let (running, finished) = mpsc::channel();
        let queue = Arc::new(Queue { lines, dropped: Arc::default(), pid: process::id() });
        let dropped = Arc::clone(&queue.dropped);
        let run = move || {
            forward(receiver, &dropped);
            drop(running);
        };
        without_signals(|| thread::Builder::new().name("henge-log".into()).spawn(run))
            .map_err(|error| Error(format!("cannot start the log's thread: {error}")))?;
        Ok(Log { queue, finished })
    }

    pub fn sink(&self) -> henge_log {
        henge_log {
            size_bytes: mem::size_of::<henge_log>(),
            context: Arc::as_ptr(&self.queue) as *mut c_void,
            level: max_level(),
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
