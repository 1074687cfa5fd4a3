//! An operation on one key, from its options to its submission.

use super::outcome::{self, Output};
use super::{assert_may_block, convert, Client, KeyInfo, OperationError, Pending, Version};
use crate::sys::*;
use std::future::Future;
use std::mem::size_of;
use std::os::raw::c_void;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::{Duration, SystemTime};

/// The kinds of operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kind {
    Get = 0,
    Exists,
    Put,
    Delete,
    Update,
}

#[derive(Clone, Copy)]
struct Arguments<'a> {
    kind: Kind,
    command: u32,
    key: &'a [u8],
    value: &'a [u8],
    timeout_ms: u32,
    delay_ms_max: u32,
    if_version: Option<Version>,
    ttl_ms: u64,
    expires_ms: u64,
    has_terms: bool,
}

/// An operation that has not been submitted yet. Add options, and then `.await` it,
/// [`wait`](Self::wait) for it or [`submit`](Self::submit) it.
///
/// The first poll submits it, so dropping it before then executes nothing. From then on, it behaves
/// like a [`Pending`], and the options have no effect.
#[must_use = "a request does nothing until it is awaited, waited for or submitted"]
pub struct Request<'a, T> {
    client: &'a Client,
    arguments: Arguments<'a>,
    pending: Option<Pending<T>>,
}

impl<'a, T: Output> Request<'a, T> {
    pub(super) fn new(
        client: &'a Client,
        kind: Kind,
        command: u32,
        key: &'a [u8],
        value: &'a [u8],
    ) -> Self {
        let arguments = Arguments {
            kind,
            command,
            key,
            value,
            timeout_ms: 0,
            delay_ms_max: 0,
            if_version: None,
            ttl_ms: 0,
            expires_ms: 0,
            has_terms: false,
        };
        Request { client, arguments, pending: None }
    }

    /// Overrides the server's [`timeout`](super::Builder::timeout).
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.arguments.timeout_ms = convert::ms(timeout);
        self
    }

    /// Rejects the operation as [`Busy`](super::Cause::Busy) if those ahead of it are expected to
    /// delay it by more than this. Set it well above the latency of an idle cluster.
    pub fn delay_max(mut self, delay: Duration) -> Self {
        self.arguments.delay_ms_max = convert::ms(delay);
        self
    }

    /// Executes the operation only if the key has this version, which may be [`Version::ABSENT`].
    /// Otherwise it fails as [`Stale`](super::Cause::Stale).
    pub fn if_version(mut self, version: Version) -> Self {
        self.arguments.if_version = Some(version);
        self.arguments.has_terms = true;
        self
    }

    /// Also returns the key's version and expiry time after the operation.
    ///
    /// # Panics
    /// If the request has been polled.
    pub fn with_info(self) -> Request<'a, (T, KeyInfo)> {
        assert!(self.pending.is_none(), "the request has already been submitted");
        let arguments = Arguments { has_terms: true, ..self.arguments };
        Request { client: self.client, arguments, pending: None }
    }

    /// Submits the operation now, and copies its bytes. One thread's operations on one key take
    /// effect in the order of their submission, so use this to pipeline them.
    pub fn submit(mut self) -> Pending<T> {
        self.pending.take().unwrap_or_else(|| start(self.client, &self.arguments))
    }

    /// Submits the operation, and blocks until it has completed.
    ///
    /// # Panics
    /// As [`Pending::wait`] does, but before submitting anything.
    pub fn wait(self) -> Result<T, OperationError> {
        assert_may_block();
        self.submit().wait()
    }
}

/// The options of a put, which need [`ALLOWS_EXPIRY`](super::Storage::ALLOWS_EXPIRY) on all
/// members. A put without either clears the key's expiry time.
impl Request<'_, ()> {
    /// Makes the key expire this long after the primary's time.
    pub fn ttl(mut self, ttl: Duration) -> Self {
        (self.arguments.ttl_ms, self.arguments.expires_ms) = (convert::long_ms(ttl), 0);
        self.arguments.has_terms = true;
        self
    }

    /// Makes the key expire at this time, according to the primary's clock.
    pub fn expire_at(mut self, time: SystemTime) -> Self {
        (self.arguments.ttl_ms, self.arguments.expires_ms) = (0, convert::unix_ms(time));
        self.arguments.has_terms = true;
        self
    }
}

impl<T: Output> Future for Request<'_, T> {
    type Output = Result<T, OperationError>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let Request { client, arguments, pending } = self.get_mut();
        Pin::new(pending.get_or_insert_with(|| start(client, arguments))).poll(context)
    }
}

unsafe extern "C" fn done<T: Output>(context: *mut c_void, result: *const henge_result) {
    Pending::<T>::complete(context, |info| outcome::decode(&*result, info))
}

fn start<T: Output>(client: &Client, arguments: &Arguments) -> Pending<T> {
    let submit = |replica, context, info_out| {
        let operation = henge_operation {
            size_bytes: size_of::<henge_operation>(),
            kind: arguments.kind as henge_operation_kind,
            command: arguments.command,
            key: arguments.key.as_ptr().cast(),
            key_bytes: arguments.key.len(),
            value: arguments.value.as_ptr().cast(),
            value_bytes: arguments.value.len(),
            timeout_ms: arguments.timeout_ms,
            done: Some(done::<T>),
            context,
            delay_ms_max: arguments.delay_ms_max,
            ..Default::default()
        };
        if !arguments.has_terms {
            // SAFETY: the replica is open, and copies the bytes.
            return unsafe { henge_replica_submit(replica, &operation) };
        }
        let terms = henge_terms {
            size_bytes: size_of::<henge_terms>(),
            is_conditional: arguments.if_version.is_some(),
            if_version: arguments.if_version.unwrap_or_default().to_raw(),
            ttl_ms: arguments.ttl_ms,
            expires_ms: arguments.expires_ms,
            info_out,
            tracks_absence: false,
        };
        // SAFETY: as above, and `info_out` is valid until `done` is called.
        unsafe { henge_replica_submit_with(replica, &operation, &terms) }
    };
    // SAFETY: `done` is called once if the operation is accepted, and otherwise never.
    unsafe {
        Pending::start(|context, info_out| {
            client.submit(|replica| submit(replica, context, info_out))
        })
    }
}
