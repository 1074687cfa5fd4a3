//! Hands one result from a shard's thread to a future or a blocked thread. Each side owns a
//! reference to the slot, so either may go away first.

use super::{assert_may_block, lock, OperationError};
use crate::callback::{guarded, Place};
use crate::sys::{henge_key_info, henge_status, HENGE_OK};
use std::cell::UnsafeCell;
use std::future::Future;
use std::mem::replace;
use std::os::raw::c_void;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};

enum Progress<T> {
    Waiting(Option<Waker>),
    Complete(Result<T, OperationError>),
    Taken,
}

struct Slot<T> {
    progress: Mutex<Progress<T>>,
    info: UnsafeCell<henge_key_info>,
}

// SAFETY: only the completing thread uses `info`.
unsafe impl<T: Send> Sync for Slot<T> {}

/// An operation or a scan that has been submitted. Await it on any executor, or [`wait`](Self::wait).
///
/// It always completes, at the latest when its timeout expires or the server stops. Dropping it
/// discards the result, but does not cancel the operation, so a write is then in doubt.
#[must_use = "dropping it discards the outcome"]
pub struct Pending<T>(Arc<Slot<T>>);

impl<T> Pending<T> {
    /// Passes the context of a callback, and the place for the key's state, to `submit`.
    ///
    /// # Safety
    /// If `submit` returns HENGE_OK, `complete` is called at most once with that context, and
    /// otherwise never.
    pub(super) unsafe fn start(
        submit: impl FnOnce(*mut c_void, *mut henge_key_info) -> henge_status,
    ) -> Self {
        let slot = Arc::new(Slot {
            progress: Mutex::new(Progress::Waiting(None)),
            info: Default::default(),
        });
        let context = Arc::into_raw(slot.clone());
        let status = submit(context as *mut c_void, slot.info.get());
        if status != HENGE_OK {
            drop(Arc::from_raw(context));
            *lock(&slot.progress) = Progress::Complete(Err(OperationError::rejected(status)));
        }
        Pending(slot)
    }

    /// # Safety
    /// See `start`.
    pub(super) unsafe fn complete(
        context: *mut c_void,
        decode: impl FnOnce(henge_key_info) -> Result<T, OperationError>,
    ) {
        let slot = Arc::from_raw(context as *const Slot<T>);
        let result = decode(*slot.info.get());
        let before = replace(&mut *lock(&slot.progress), Progress::Complete(result));
        drop(slot); // So the slot is normally freed by the thread that has allocated it.
        if let Progress::Waiting(Some(waker)) = before {
            guarded(Place::Worker, || waker.wake());
        }
    }

    /// Takes the result, or else creates a waker and leaves it.
    fn take_or(&self, waker: impl FnOnce() -> Waker) -> Option<Result<T, OperationError>> {
        self.take(None).or_else(|| self.take(Some(waker())))
    }

    /// Wakers are the executor's code, so none is cloned or dropped under the lock.
    fn take(&self, waker: Option<Waker>) -> Option<Result<T, OperationError>> {
        let mut progress = lock(&self.0.progress);
        let before = match *progress {
            Progress::Waiting(_) => replace(&mut *progress, Progress::Waiting(waker)),
            _ => replace(&mut *progress, Progress::Taken),
        };
        drop(progress);
        match before {
            Progress::Waiting(_) => None,
            Progress::Complete(result) => Some(result),
            Progress::Taken => panic!("the result of this operation has already been taken"),
        }
    }

    /// Blocks until the result has arrived.
    ///
    /// # Panics
    /// In a [`Storage`](super::Storage) method, the update function or another callback on a shard's
    /// thread, which would wait for itself.
    pub fn wait(self) -> Result<T, OperationError> {
        assert_may_block();
        loop {
            match self.take_or(|| Arc::new(Unparker(thread::current())).into()) {
                Some(result) => return result,
                None => thread::park(),
            }
        }
    }
}

struct Unparker(Thread);

impl Wake for Unparker {
    fn wake(self: Arc<Self>) {
        self.0.unpark()
    }
}

impl<T> Future for Pending<T> {
    type Output = Result<T, OperationError>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.take_or(|| context.waker().clone()).map_or(Poll::Pending, Poll::Ready)
    }
}
