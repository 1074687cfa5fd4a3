//! The boundary at which libhenge calls the application. No panic may cross it, and the code behind
//! it must not wait for the thread that it runs on.

use std::cell::Cell;
use std::panic::{catch_unwind, AssertUnwindSafe};

/// What the current thread is doing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    Application,
    /// In a callback of the operator interface. It may wait for operations, but not for a stop.
    Operator,
    /// In a callback that operations may depend on, so it may wait for nothing.
    #[cfg(feature = "replica")]
    Worker,
}

thread_local! {
    pub(crate) static PLACE: Cell<Place> = const { Cell::new(Place::Application) };
}

/// Runs the application's code. Returns `None` if it panics.
pub(crate) fn guarded<T>(place: Place, run: impl FnOnce() -> T) -> Option<T> {
    let outer = PLACE.with(|current| current.replace(place));
    let result = catch_unwind(AssertUnwindSafe(run)).map_err(|payload| {
        // The destructor of a panic's payload can panic too.
        catch_unwind(AssertUnwindSafe(|| drop(payload))).map_err(std::mem::forget)
    });
    PLACE.with(|current| current.set(outer));
    result.ok()
}
