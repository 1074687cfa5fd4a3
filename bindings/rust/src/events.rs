//! Subscriptions to cluster events. One thread at a time may use a subscription.

use crate::sys::*;
use crate::{explained, Error, Node, Reader, OK};
use std::ffi::CStr;
use std::io;
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::os::raw::{c_int, c_short, c_ulong};
use std::os::unix::io::{AsRawFd, RawFd};
use std::ptr;
use std::time::{Duration, Instant, SystemTime};

const POLLIN: c_short = 1;

#[repr(C)]
struct PollFd {
    fd: c_int,
    events: c_short,
    revents: c_short,
}

extern "C" {
    fn poll(fds: *mut PollFd, count: c_ulong, timeout_ms: c_int) -> c_int;
}

/// What happened. `henge/events.h` describes each kind in detail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum EventKind {
    MemberJoined,
    /// The member's metadata, ring state, weight, health, address or generation changed.
    MemberUpdated,
    MemberSuspected,
    MemberRecovered,
    MemberLeft,
    MemberFailed,
    /// The ring changed.
    TopologyChanged,
    MemberEvicted,
    /// A partition began or ended: see [`Event::is_partitioned`].
    Partitioned,
    NameConflict,
    /// The queue overflowed and events were lost. Read the members again.
    Resync,
    JoinEnded,
    LeaveEnded,
    KeysChanged,
}

/// In the order of `enum henge_event_type`.
const KINDS: [EventKind; 14] = [
    EventKind::MemberJoined,
    EventKind::MemberUpdated,
    EventKind::MemberSuspected,
    EventKind::MemberRecovered,
    EventKind::MemberLeft,
    EventKind::MemberFailed,
    EventKind::TopologyChanged,
    EventKind::MemberEvicted,
    EventKind::Partitioned,
    EventKind::NameConflict,
    EventKind::Resync,
    EventKind::JoinEnded,
    EventKind::LeaveEnded,
    EventKind::KeysChanged,
];

/// One change in the cluster.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Event {
    pub kind: EventKind,
    /// The member that the event is about, or empty.
    pub name: String,
    pub address: Option<SocketAddr>,
    pub generation: u64,
    /// Why it happened, for example "did not answer probes". May be empty.
    pub cause: String,
    pub time: SystemTime,
    /// `Partitioned`: true when the partition begins, false when it ends.
    pub is_partitioned: bool,
    /// `JoinEnded` and `LeaveEnded`: why the operation failed, if it did.
    pub error: Option<String>,
    /// `TopologyChanged`: the version of the new ring.
    pub ring_version: u64,
    /// `Resync`: the number of events that were lost.
    pub lost: u64,
}

impl henge_event {
    fn to_event(self) -> Event {
        // SAFETY: the name is NUL-terminated, and cause texts are static.
        let (name, cause) = unsafe {
            let cause = henge_event_cause_text(self.cause.into());
            (CStr::from_ptr(self.name.as_ptr()), CStr::from_ptr(cause))
        };
        Event {
            kind: KINDS[self.type_ as usize], // The subscription's mask admits no other type.
            name: name.to_string_lossy().into_owned(),
            address: (self.address.family != 0).then(|| self.address.to_socket_address()),
            generation: self.generation,
            cause: cause.to_string_lossy().into_owned(),
            time: SystemTime::UNIX_EPOCH + Duration::from_millis(self.time_ms),
            is_partitioned: self.is_partitioned,
            error: explained(|_| self.result.into(), OK).err().map(|error| error.0),
            ring_version: self.ring_version_new,
            lost: self.lost,
        }
    }
}

/// A queue of events. In an event loop, watch its file descriptor, and call [`Events::try_recv`]
/// until it returns `None` whenever the descriptor is readable.
pub struct Events<'node> {
    handle: *mut henge_events,
    /// A node builds rings, and so reports `TopologyChanged`, only while it has a reader.
    _reader: Reader<'node>,
}

// SAFETY: one thread at a time may use a subscription, and it need not be the same one.
unsafe impl Send for Events<'_> {}

impl Node {
    /// Subscribes to all events from now on. The queue holds `capacity` events (16 to 65,536).
    pub fn events(&self, capacity: usize) -> Result<Events<'_>, Error> {
        let reader = self.reader()?;
        let mask = (1 << KINDS.len()) - 1;
        let mut handle = ptr::null_mut();
        // SAFETY: the node is open.
        explained(|_| unsafe { henge_events_subscribe(self.0, mask, capacity, &mut handle) }, OK)?;
        Ok(Events { handle, _reader: reader })
    }
}

impl Events<'_> {
    /// Returns the next event without blocking, or `None` if the queue is empty.
    pub fn try_recv(&mut self) -> Result<Option<Event>, Error> {
        let mut raw = MaybeUninit::uninit();
        // SAFETY: the mutable borrow excludes other threads.
        let status = unsafe { henge_events_next(self.handle, raw.as_mut_ptr()) };
        explained(|_| status, HENGE_EMPTY)?;
        // SAFETY: HENGE_OK means that the struct was filled in.
        Ok((status == OK).then(|| unsafe { raw.assume_init() }.to_event()))
    }

    /// Blocks until the next event, or returns `None` after `timeout`.
    pub fn recv_timeout(&mut self, timeout: Duration) -> Result<Option<Event>, Error> {
        let start = Instant::now();
        loop {
            let event = self.try_recv()?;
            let remaining = timeout.saturating_sub(start.elapsed());
            if event.is_some() || remaining.is_zero() {
                return Ok(event);
            }
            let timeout_ms = c_int::try_from(remaining.as_millis() + 1).unwrap_or(c_int::MAX);
            let mut watched = PollFd { fd: self.as_raw_fd(), events: POLLIN, revents: 0 };
            // SAFETY: `watched` is one valid struct pollfd.
            if unsafe { poll(&mut watched, 1, timeout_ms) } < 0 {
                let error = io::Error::last_os_error();
                if error.kind() != io::ErrorKind::Interrupted {
                    return Err(Error(format!("cannot wait for events: {error}")));
                }
            }
        }
    }
}

impl AsRawFd for Events<'_> {
    fn as_raw_fd(&self) -> RawFd {
        // SAFETY: the subscription is open.
        unsafe { henge_events_fd(self.handle) }
    }
}

impl Drop for Events<'_> {
    fn drop(&mut self) {
        // SAFETY: the handle is not used again.
        unsafe { henge_events_unsubscribe(self.handle) }
    }
}
