//! The input and the effects of the update function.

use super::{convert, KeyInfo, Version};
use crate::callback::{guarded, Place};
use crate::sys::*;
use std::time::SystemTime;

/// One read-modify-write, as the [update function](super::Builder::update) sees it.
///
/// The effects apply together when the function returns, and each replaces an earlier one of its
/// kind. Without [`set`](Self::set) or [`delete`](Self::delete), the value stays as it is. A panic
/// counts as [`reject`](Self::reject).
pub struct Update<'a> {
    /// The number that was passed to [`Client::update`](super::Client::update).
    pub command: u32,
    pub argument: &'a [u8],
    pub key: &'a [u8],
    /// The current value, or `None` if the key is absent.
    pub value: Option<&'a [u8]>,
    raw: *mut henge_update,
    code: u32,
}

// SAFETY, for all methods: an Update exists only during its callback, and cannot leave its thread.
impl Update<'_> {
    /// Replaces the value. The key keeps its expiry time.
    pub fn set(&mut self, value: impl AsRef<[u8]>) -> &mut Self {
        let value = value.as_ref();
        unsafe { henge_update_set(self.raw, value.as_ptr().cast(), value.len()) }
        self
    }

    /// Deletes the key.
    pub fn delete(&mut self) -> &mut Self {
        unsafe { henge_update_delete(self.raw) }
        self
    }

    /// Sets [`Updated::reply`](super::Updated).
    pub fn reply(&mut self, reply: impl AsRef<[u8]>) -> &mut Self {
        let reply = reply.as_ref();
        unsafe { henge_update_reply(self.raw, reply.as_ptr().cast(), reply.len()) }
        self
    }

    /// Sets [`Updated::code`](super::Updated), which is 0 by default.
    pub fn set_code(&mut self, code: u32) -> &mut Self {
        self.code = code;
        self
    }

    /// Cancels all effects, also later ones. The operation is not executed, and fails with
    /// [`Cause::Invalid`](super::Cause).
    pub fn reject(&mut self) -> &mut Self {
        unsafe { henge_update_reject(self.raw) }
        self
    }

    /// Cancels all effects, also later ones. The function is called again a few milliseconds later,
    /// unless the operation has timed out. Other keys are served meanwhile.
    pub fn postpone(&mut self) -> &mut Self {
        unsafe { henge_update_postpone(self.raw) }
        self
    }

    /// Sets or clears the key's expiry time. Derive it from the `now` of [`info`](Self::info).
    pub fn expire_at(&mut self, time: Option<SystemTime>) -> &mut Self {
        unsafe { henge_update_expire(self.raw, time.map_or(0, convert::unix_ms)) }
        self
    }

    /// The key's state before the update.
    pub fn info(&self) -> KeyInfo {
        KeyInfo::from_raw(unsafe { henge_update_info(self.raw) })
    }

    /// Whether a key with this expiry time would be deleted, even while two clocks disagree.
    pub fn has_passed(&self, time: SystemTime) -> bool {
        unsafe { henge_update_has_passed(self.raw, convert::unix_ms(time)) }
    }

    /// The version that the key gets if the update changes it.
    pub fn next_version(&self) -> Version {
        Version::from_raw(unsafe { henge_update_next_version(self.raw) })
    }

    /// # Safety
    /// `raw` is the argument of an update callback that is running.
    pub(super) unsafe fn run(raw: *mut henge_update, function: &dyn Fn(&mut Update)) -> u32 {
        let mut update = Update {
            command: (*raw).command,
            argument: convert::bytes((*raw).argument, (*raw).argument_bytes),
            key: convert::bytes((*raw).key, (*raw).key_bytes),
            value: convert::optional_bytes((*raw).value, (*raw).value_bytes),
            raw,
            code: 0,
        };
        if guarded(Place::Worker, || function(&mut update)).is_none() {
            update.reject();
        }
        update.code
    }
}
