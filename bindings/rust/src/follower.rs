//! Routing by the view file of another process (`henge/follower.h`).

use crate::control::check;
use crate::sys::*;
use crate::{explained, Error, Section, OK, REASON_BYTES};
use std::{ffi::CString, os::unix::ffi::OsStrExt, path::Path, ptr, time::Duration};

/// The state of the node that writes a view file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Publisher {
    /// The view is its current one. See also [`Follower::health`].
    Running,
    /// It has shut down, or has left its cluster.
    Stopped,
    /// Its heartbeats have ended: it has crashed, is stalled, or cannot write the file.
    Silent,
}

/// Follows the view that a node with the setting `view_file` publishes. It has no thread, socket or
/// cluster key, and keeps working on both sides of a fork.
pub struct Follower(*mut henge_follower);

// SAFETY: one thread at a time may use a follower, and it need not be the same.
unsafe impl Send for Follower {}

impl Follower {
    /// The file need not exist yet. The view is empty until [`Follower::refresh`] has loaded one.
    pub fn new(path: impl AsRef<Path>) -> Result<Self, Error> {
        let path = path.as_ref();
        let c_path = CString::new(path.as_os_str().as_bytes())
            .map_err(|_| Error(format!("a NUL in {path:?}")))?;
        let mut raw = ptr::null_mut();
        // SAFETY: the library copies the string.
        let status = unsafe { henge_follower_create(c_path.as_ptr(), ptr::null(), &mut raw) };
        check(&format!("follow {path:?}"), status).map(|()| Follower(raw))
    }

    /// Loads whatever has changed, or repeats the last result if that is less than `interval_ms`
    /// old. Fails if the file is missing or damaged, and then keeps the previous view. No result
    /// is final: the follower recovers when the publisher does.
    pub fn refresh(&mut self, interval_ms: u32) -> Result<Publisher, Error> {
        let mut publisher = Publisher::Running;
        let load = |reason| {
            // SAFETY: the mutable borrow proves that nothing refers to the previous view.
            match unsafe { henge_follower_refresh(self.0, interval_ms, reason, REASON_BYTES) } {
                HENGE_STOPPED => publisher = Publisher::Stopped,
                HENGE_STALE => publisher = Publisher::Silent,
                status => return status,
            }
            OK
        };
        explained(load, OK).map(|()| publisher)
    }

    /// Succeeds if, at the last refresh, the publisher was running and had no condition that makes
    /// its routes wrong or outdated, such as a partition. Use it in a health check.
    pub fn health(&self) -> Result<(), Error> {
        // SAFETY: the follower exists.
        let is_healthy =
            |reason| unsafe { henge_follower_is_healthy(self.0, reason, REASON_BYTES) };
        explained(|reason| if is_healthy(reason) { OK } else { HENGE_STALE }, OK)
    }

    /// The view as of the last refresh. It must be dropped before the next:
    ///
    /// ```compile_fail,E0502
    /// let mut follower = henge::Follower::new("view").unwrap();
    /// let view = follower.view();
    /// follower.refresh(0).unwrap();
    /// view.locate(b"cart:9", 3);
    /// ```
    pub fn view(&self) -> Section<'_> {
        // SAFETY: the view is valid until the next refresh, which the borrow prevents.
        Section { view: unsafe { henge_follower_view(self.0) }, reader: None }
    }

    /// The time since the last heartbeat that was loaded. Use it to limit how long you route by an
    /// outdated view.
    pub fn age(&self) -> Option<Duration> {
        // SAFETY: the follower exists.
        let age_ms = unsafe { henge_follower_age_ms(self.0) };
        (age_ms != u64::MAX).then(|| Duration::from_millis(age_ms))
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        // SAFETY: views borrow the follower, so there are none.
        unsafe { henge_follower_destroy(self.0) }
    }
}
