//! Members that are alive, but degraded or not serving (`henge/health.h`), and health conditions.

use crate::control::check;
use crate::sys::*;
use crate::{Error, Member, Node, Severity};
use std::time::{Duration, SystemTime};
use std::{ffi::CStr, marker::PhantomData, mem, ptr, sync::Arc};

/// The health that a member advertises. An unhealthy one sheds keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// Takes its full share.
    Healthy = 0,
    /// Works, but should receive less load.
    Slow,
    /// Should receive no load.
    Failing,
}

/// An active health condition.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Condition {
    /// A stable name, such as `no_majority`.
    pub name: String,
    /// How serious it is.
    pub severity: Severity,
    /// Whether the node should receive no requests meanwhile.
    pub blocks_readiness: bool,
    /// When it was raised.
    pub since: SystemTime,
    /// What is wrong, for people.
    pub cause: String,
    /// What to do about it.
    pub remedy: String,
}

impl Member<'_> {
    /// The health that the member advertises.
    pub fn health(&self) -> Health {
        // SAFETY: the member borrows its view.
        match unsafe { henge_member_health(&self.0) } {
            HENGE_HEALTHY => Health::Healthy,
            HENGE_SLOW => Health::Slow,
            _ => Health::Failing,
        }
    }

    /// Whether the member advertises that it is serving. It may still be down.
    pub fn is_serving(&self) -> bool {
        // SAFETY: the member borrows its view.
        unsafe { henge_member_is_serving(&self.0) }
    }

    /// Whether the member has shed keys because of its health.
    pub fn is_reduced(&self) -> bool {
        // SAFETY: the member borrows its view.
        unsafe { henge_member_is_reduced(&self.0) }
    }

    /// Whether many other members report this one as slow.
    pub fn is_found_slow(&self) -> bool {
        // SAFETY: the member borrows its view.
        unsafe { henge_member_is_found_slow(&self.0) }
    }
}

impl Node {
    /// Advertises this node's health. The ring follows after a delay, unless it is installed.
    pub fn set_health(&self, health: Health) -> Result<(), Error> {
        // SAFETY: the node is open.
        check("set the health", unsafe { henge_node_set_health(self.0, health as u32) })
    }

    /// With `false`, routes skip this member unless a key has no other live owner that serves. No
    /// key moves.
    pub fn set_serving(&self, is_serving: bool) -> Result<(), Error> {
        // SAFETY: the node is open.
        check("set the serving state", unsafe { henge_node_set_serving(self.0, is_serving) })
    }

    /// Whether this node reaches more than half of the cluster's owners. It is false until the node
    /// has joined, and after it has left. This is not a fence: the majority may change its ring first.
    pub fn has_majority(&self) -> bool {
        // SAFETY: the node is open.
        unsafe { henge_node_has_majority(self.0) }
    }

    /// How often this node has learned that it was declared dead, and may have missed writes.
    /// Refetch or invalidate the local data whenever the number has changed.
    pub fn absences(&self) -> u64 {
        // SAFETY: the node is open.
        unsafe { henge_node_absences(self.0) }
    }

    /// This node's active conditions, the most severe first. A healthy node has none.
    pub fn conditions(&self) -> Result<Vec<Condition>, Error> {
        let mut found = vec![henge_condition_state::default(); HENGE_CONDITIONS_MAX as usize];
        let mut count = 0;
        found[0].size_bytes = mem::size_of::<henge_condition_state>();
        // SAFETY: the node is open, and the capacity is that of the array.
        let status =
            unsafe { henge_conditions_get(self.0, found.as_mut_ptr(), found.len(), &mut count) };
        check("read the conditions", status)?;
        // SAFETY: all three texts end with a NUL, and a name lasts as long as the node.
        let text = |raw| unsafe { CStr::from_ptr(raw) }.to_string_lossy().into_owned();
        let convert = |raw: &henge_condition_state| Condition {
            name: text(raw.name),
            severity: match raw.severity {
                HENGE_SEVERITY_WARNING => Severity::Warning,
                _ => Severity::Critical,
            },
            blocks_readiness: raw.blocks_readiness,
            since: SystemTime::UNIX_EPOCH + Duration::from_millis(raw.since_ms),
            cause: text(raw.cause.as_ptr()),
            remedy: text(raw.remedy.as_ptr()),
        };
        Ok(found.iter().take(count).map(convert).collect())
    }

    /// Watches a thread. With the setting `health.stall_ms`, the node does not serve while that
    /// thread is stalled.
    pub fn watchdog(&self) -> Result<Watchdog<'_>, Error> {
        self.create_watchdog(None)
    }

    /// A watchdog that keeps the node running, so that it can move into a spawned thread.
    pub fn owned_watchdog(self: &Arc<Self>) -> Result<Watchdog<'static>, Error> {
        self.create_watchdog(Some(Arc::clone(self)))
    }

    /// Without an owner, `'node` must be a borrow of this node.
    fn create_watchdog<'node>(&self, owner: Option<Arc<Node>>) -> Result<Watchdog<'node>, Error> {
        let mut raw = ptr::null_mut();
        // SAFETY: the node is open.
        check("create a watchdog", unsafe { henge_watchdog_create(self.0, &mut raw) })?;
        Ok(Watchdog { raw, node: PhantomData, _owner: owner })
    }
}

/// Reports the progress of one thread. It starts idle.
pub struct Watchdog<'node> {
    raw: *mut henge_watchdog,
    node: PhantomData<&'node Node>,
    _owner: Option<Arc<Node>>,
}

// SAFETY: one thread at a time may use a watchdog, and it need not be the same.
unsafe impl Send for Watchdog<'_> {}

impl Watchdog<'_> {
    /// The thread is working. It counts as stalled unless another call follows in time.
    pub fn progress(&self) {
        // SAFETY: the watchdog keeps its node open, and is not Sync.
        unsafe { henge_watchdog_progress(self.raw) }
    }

    /// The thread has nothing to do, so it may sleep indefinitely.
    pub fn idle(&self) {
        // SAFETY: the watchdog keeps its node open, and is not Sync.
        unsafe { henge_watchdog_idle(self.raw) }
    }
}

impl Drop for Watchdog<'_> {
    fn drop(&mut self) {
        // SAFETY: the node is released only afterwards.
        unsafe { henge_watchdog_destroy(self.raw) }
    }
}
