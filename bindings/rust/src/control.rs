//! Calls that change this node: metadata, hints, draining and leaving. Any thread may make them.

use crate::sys::henge_node_hint_failure;
use crate::sys::{henge_node_leave, henge_node_set_metadata, henge_node_set_ring_state};
use crate::{c_text, explained, Error, Member, Node, OK, TIMEOUT};
use std::os::raw::c_char;
use std::ptr;

/// A member's part in the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RingState {
    /// Owns no keys yet.
    Joining = 0,
    /// Owns keys.
    Active,
    /// Still owns keys, but has announced that it is about to leave.
    Draining,
}

impl Member<'_> {
    /// The member's part in the ring.
    pub fn ring_state(&self) -> RingState {
        match self.0.ring_state {
            0 => RingState::Joining,
            1 => RingState::Active,
            _ => RingState::Draining,
        }
    }
}

fn check(action: &str, status: u32) -> Result<(), Error> {
    explained(|_| status, OK).map_err(|error| Error(format!("cannot {action}: {error}")))
}

impl Node {
    /// Sets one metadata pair and gossips it. The keys `role`, `region` and `zone` set those fields.
    /// Fails if all pairs together would exceed 1 KiB.
    pub fn set_metadata(&self, key: &str, value: &str) -> Result<(), Error> {
        self.change_metadata(key, c_text(value)?.as_ptr())
    }

    /// Removes one metadata pair.
    pub fn remove_metadata(&self, key: &str) -> Result<(), Error> {
        self.change_metadata(key, ptr::null())
    }

    fn change_metadata(&self, key: &str, value: *const c_char) -> Result<(), Error> {
        let c_key = c_text(key)?;
        // SAFETY: the node is open, and the library copies both strings.
        let status = unsafe { henge_node_set_metadata(self.0, c_key.as_ptr(), value) };
        check(&format!("change the metadata key {key:?}"), status)
    }

    /// Reports a member that has reset a connection or is not answering, so that it is probed
    /// immediately. Never blocks. Only the probe decides, so wrong or repeated hints are harmless.
    pub fn hint_failure(&self, name: &str) {
        // No member's name contains a NUL, and hints about unknown members are ignored.
        if let Ok(name) = c_text(name) {
            // SAFETY: the node is open, and the library does not keep the string.
            unsafe { henge_node_hint_failure(self.0, name.as_ptr()) }
        }
    }

    /// Announces that this node is about to leave. It keeps its keys until it does.
    pub fn drain(&self) -> Result<(), Error> {
        // SAFETY: the node is open.
        check("drain", unsafe { henge_node_set_ring_state(self.0, RingState::Draining as u32) })
    }

    /// Cancels a drain.
    pub fn activate(&self) -> Result<(), Error> {
        // SAFETY: the node is open.
        check("activate", unsafe { henge_node_set_ring_state(self.0, RingState::Active as u32) })
    }

    /// Leaves the cluster, and returns whether other members acknowledged that within `timeout_ms`.
    /// The node has left in either case.
    pub fn leave(&self, timeout_ms: u32) -> Result<bool, Error> {
        // SAFETY: the node is open.
        match unsafe { henge_node_leave(self.0, timeout_ms) } {
            TIMEOUT => Ok(false),
            status => check("leave", status).map(|()| true),
        }
    }
}
