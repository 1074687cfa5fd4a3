//! Calls that change this node: metadata, hints, health conditions, draining and leaving. Any
//! thread may make them.

use crate::sys::{henge_condition_clear, henge_condition_define, henge_condition_raise};
use crate::sys::{henge_node_hint_failure, henge_node_prepare_restart};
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

/// How serious a health condition is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// Needs attention soon.
    Warning = 1,
    /// Needs attention now.
    Critical,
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

pub(crate) fn check(action: &str, status: u32) -> Result<(), Error> {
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

    /// Defines a health condition, such as `shop.database_down`, which the node reports like its
    /// own. The name needs one dot. With `blocks_readiness`, `/readyz` fails while it is active.
    pub fn define_condition(
        &self,
        name: &str,
        severity: Severity,
        blocks_readiness: bool,
    ) -> Result<(), Error> {
        let c_name = c_text(name)?;
        // SAFETY: the node is open, and the library copies the string.
        let status = unsafe {
            henge_condition_define(self.0, c_name.as_ptr(), severity as u32, blocks_readiness)
        };
        check(&format!("define the condition {name:?}"), status)
    }

    /// Activates a defined condition until it is cleared, or updates its texts.
    pub fn raise_condition(&self, name: &str, cause: &str, remedy: &str) -> Result<(), Error> {
        let (c_name, cause, remedy) = (c_text(name)?, c_text(cause)?, c_text(remedy)?);
        // SAFETY: the node is open, and the library copies the strings.
        let status = unsafe {
            henge_condition_raise(self.0, c_name.as_ptr(), cause.as_ptr(), remedy.as_ptr())
        };
        check(&format!("raise the condition {name:?}"), status)
    }

    /// Deactivates a defined condition.
    pub fn clear_condition(&self, name: &str) -> Result<(), Error> {
        let c_name = c_text(name)?;
        // SAFETY: the node is open, and the library does not keep the string.
        let status = unsafe { henge_condition_clear(self.0, c_name.as_ptr()) };
        check(&format!("clear the condition {name:?}"), status)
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

    /// Has routes skip this node, and makes dropping it stop it without leaving, so that it keeps its
    /// keys. Keep answering requests until this returns. The result is `false` if `timeout_ms` was too
    /// short to notify all members.
    pub fn prepare_restart(&self, timeout_ms: u32) -> Result<bool, Error> {
        // SAFETY: the node is open.
        match unsafe { henge_node_prepare_restart(self.0, timeout_ms) } {
            TIMEOUT => Ok(false),
            status => check("prepare the restart", status).map(|()| true),
        }
    }
}
