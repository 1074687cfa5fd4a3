//! The results of operations, and how they are decoded from a `struct henge_result`.

use super::{convert, Version};
use crate::sys::*;
use std::fmt;
use std::time::{SystemTime, UNIX_EPOCH};

/// The state of a key, according to its primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyInfo {
    /// [`Version::ABSENT`] if there is no such key. Each change gives a key a newer version than it
    /// has ever had, so it can serve as a fencing token. Recovery from a fault may do so too.
    pub version: Version,
    pub expires: Option<SystemTime>,
    /// The primary's wall clock.
    pub now: SystemTime,
}

impl KeyInfo {
    pub(super) fn from_raw(raw: henge_key_info) -> Self {
        KeyInfo {
            version: Version::from_raw(raw.version),
            expires: convert::time(raw.expires_ms),
            now: convert::time(raw.now_ms).unwrap_or(UNIX_EPOCH),
        }
    }
}

/// The result of [`Client::update`](super::Client::update).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Updated {
    /// From [`Update::set_code`](super::Update::set_code).
    pub code: u32,
    /// From [`Update::reply`](super::Update::reply), or empty.
    pub reply: Vec<u8>,
    /// Whether the key had a value before the update.
    pub existed: bool,
}

/// An operation that is not known to have succeeded. henge has already retried it where that is safe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OperationError {
    /// It has had no effect and never will, so it is safe to retry. The text of this error ends
    /// with "nothing was changed".
    NotExecuted(Cause),
    /// It may have taken effect, or may do so later. Retry it only if that is harmless. Reads and
    /// scans never end this way.
    InDoubt(Cause),
}

impl OperationError {
    pub fn cause(&self) -> Cause {
        match *self {
            Self::NotExecuted(cause) | Self::InDoubt(cause) => cause,
        }
    }

    /// For a status after which no callback runs, or that of a page.
    pub(super) fn rejected(status: henge_status) -> Self {
        Self::NotExecuted(Cause::from_raw(if status == HENGE_FULL { HENGE_BUSY } else { status }))
    }
}

impl fmt::Display for OperationError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotExecuted(cause) => write!(out, "{cause}; nothing was changed"),
            Self::InDoubt(cause) => write!(out, "{cause}; the operation may have taken effect"),
        }
    }
}

impl std::error::Error for OperationError {}

/// Why an operation has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// No primary or no quorum could be reached in time.
    Timeout,
    /// The primary failed or was replaced while the operation was in flight.
    Gone,
    /// Overload or backpressure. Retry later, with fewer operations in flight.
    Busy,
    /// The owners are down to their reserve of disk space, or have no memory for the result.
    Full,
    /// The owners' storage has failed, or their copies of the key are damaged.
    Storage,
    /// A key, value or reply exceeds the limits, or the update function has rejected the
    /// operation or panicked.
    Invalid,
    /// The primary lacks an update function or group scans, or some member does not allow expiry.
    Unsupported,
    /// The key does not have the version of [`if_version`](super::Request::if_version), but this one.
    Stale(Version),
    /// The server has stopped.
    Stopped,
    /// Any other [`henge_status`].
    Other(henge_status),
}

impl Cause {
    fn from_raw(status: henge_status) -> Self {
        match status {
            HENGE_TIMEOUT => Self::Timeout,
            HENGE_GONE => Self::Gone,
            HENGE_BUSY => Self::Busy,
            HENGE_FULL => Self::Full,
            HENGE_SYSTEM => Self::Storage,
            HENGE_INVALID => Self::Invalid,
            HENGE_UNSUPPORTED => Self::Unsupported,
            HENGE_STOPPED => Self::Stopped,
            other => Self::Other(other),
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Timeout => "no primary or no quorum could be reached in time",
            Self::Gone => "the primary failed or was replaced",
            Self::Busy => "the server is overloaded",
            Self::Full => "the key's owners are out of space",
            Self::Storage => "the storage of the key's owners has failed",
            Self::Invalid => "the request is too large, or was rejected by the update function",
            Self::Unsupported => "the cluster does not support the request",
            Self::Stale(_) => "the key has another version",
            Self::Stopped => "the server has stopped",
            Self::Other(status) => return write!(out, "status {status}"),
        })
    }
}

/// What a successful operation has returned.
pub struct Reply<'a> {
    raw: &'a henge_result,
    value: Option<&'a [u8]>,
    info: henge_key_info,
}

/// The result type of a [`Request`](super::Request). Other crates cannot name or implement it.
pub trait Output: Send + 'static {
    fn decode(reply: &Reply) -> Self;
}

impl Output for () {
    fn decode(_: &Reply) {}
}

impl Output for bool {
    fn decode(reply: &Reply) -> Self {
        reply.raw.existed
    }
}

impl Output for Option<Vec<u8>> {
    fn decode(reply: &Reply) -> Self {
        reply.value.map(Vec::from)
    }
}

impl Output for Updated {
    fn decode(reply: &Reply) -> Self {
        Updated {
            code: reply.raw.code,
            reply: reply.value.unwrap_or_default().into(),
            existed: reply.raw.existed,
        }
    }
}

impl<T: Output> Output for (T, KeyInfo) {
    fn decode(reply: &Reply) -> Self {
        (T::decode(reply), KeyInfo::from_raw(reply.info))
    }
}

/// # Safety
/// `raw` is the argument of a `done` callback that is running.
pub(super) unsafe fn decode<T: Output>(
    raw: &henge_result,
    info: henge_key_info,
) -> Result<T, OperationError> {
    let cause = match raw.status {
        HENGE_STALE => Cause::Stale(Version::from_raw(info.version)),
        status => Cause::from_raw(status),
    };
    match raw.outcome {
        HENGE_DONE => Ok(T::decode(&Reply {
            raw,
            value: convert::optional_bytes(raw.value, raw.value_bytes),
            info,
        })),
        HENGE_NOT_EXECUTED => Err(OperationError::NotExecuted(cause)),
        _ => Err(OperationError::InDoubt(cause)),
    }
}
