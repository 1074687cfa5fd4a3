//! The handle through which any thread uses a server. It may outlive the server, because every use
//! passes through a gate that the server closes first.

use super::request::Kind;
use super::{assert_may_block, Request, Updated};
use crate::sys::*;
use crate::{explained, Error, Node, OK};
use std::mem::{size_of, ManuallyDrop};
use std::os::raw::c_void;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, Instant};

/// A server that has not been closed.
pub(super) struct Handle {
    pub server: *mut henge_server,
    pub replica: *mut henge_replica,
    pub hash: unsafe extern "C" fn(*const c_void, usize) -> u64,
}

// SAFETY: only the functions that any thread may call are used.
unsafe impl Send for Handle {}
unsafe impl Sync for Handle {}

/// Submits operations to a [`Server`](super::Server), from any thread or task. Any member accepts any
/// key. A clone is cheap, and none keeps the server running: once that has stopped, operations fail
/// with [`Cause::Stopped`](super::Cause).
///
/// Keys and values are anything that can be borrowed as bytes, such as `"text"` or `&vector`.
#[derive(Clone)]
pub struct Client(Arc<RwLock<Option<Handle>>>);

/// The counters of a member, which `henge/replica.h` describes.
pub type Stats = henge_replica_stats;

/// The state of the cluster, as one member sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Topology {
    /// 0 until the cluster has formed.
    pub epoch: u64,
    /// The number of members in the current ring.
    pub members: usize,
    /// The number of members that are marked down.
    pub down: usize,
    /// This member can serve, all members are up and have caught up, and no change is pending.
    pub is_settled: bool,
}

impl Client {
    pub(super) fn new(handle: Handle) -> Self {
        Client(Arc::new(RwLock::new(Some(handle))))
    }

    /// Never blocks: the lock is unavailable only while the server is being closed.
    fn with<T>(&self, run: impl FnOnce(&Handle) -> T) -> Option<T> {
        self.0.try_read().ok()?.as_ref().map(run)
    }

    pub(super) fn submit(
        &self,
        run: impl FnOnce(*mut henge_replica) -> henge_status,
    ) -> henge_status {
        self.with(|handle| run(handle.replica)).unwrap_or(HENGE_STOPPED)
    }

    /// Waits for the uses in progress, and makes all later ones fail.
    pub(super) fn close_gate(&self) -> Option<Handle> {
        self.0.write().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Returns the key's value, or `None` if it is absent.
    pub fn get<'a>(&'a self, key: &'a (impl AsRef<[u8]> + ?Sized)) -> Request<'a, Option<Vec<u8>>> {
        Request::new(self, Kind::Get, 0, key.as_ref(), &[])
    }

    /// Returns whether the key has a value.
    pub fn exists<'a>(&'a self, key: &'a (impl AsRef<[u8]> + ?Sized)) -> Request<'a, bool> {
        Request::new(self, Kind::Exists, 0, key.as_ref(), &[])
    }

    /// Stores a value. Like every write, it succeeds once it is durable on a quorum.
    pub fn put<'a>(
        &'a self,
        key: &'a (impl AsRef<[u8]> + ?Sized),
        value: &'a (impl AsRef<[u8]> + ?Sized),
    ) -> Request<'a, ()> {
        Request::new(self, Kind::Put, 0, key.as_ref(), value.as_ref())
    }

    /// Deletes the key, and returns whether it had a value.
    pub fn delete<'a>(&'a self, key: &'a (impl AsRef<[u8]> + ?Sized)) -> Request<'a, bool> {
        Request::new(self, Kind::Delete, 0, key.as_ref(), &[])
    }

    /// Runs the [update function](super::Builder::update) on the key's primary, which interprets the
    /// command and the argument.
    pub fn update<'a>(
        &'a self,
        key: &'a (impl AsRef<[u8]> + ?Sized),
        command: u32,
        argument: &'a (impl AsRef<[u8]> + ?Sized),
    ) -> Request<'a, Updated> {
        Request::new(self, Kind::Update, command, key.as_ref(), argument.as_ref())
    }

    /// Begins a graceful stop, as [`Server::stop`](super::Server::stop) does.
    pub fn stop_server(&self) {
        // SAFETY: the gate keeps the server open.
        self.with(|handle| unsafe { henge_server_stop(handle.server) });
    }

    /// Returns this member's counters, or `None` if the server has been dropped.
    pub fn stats(&self) -> Option<Stats> {
        let mut stats = Stats { size_bytes: size_of::<Stats>(), ..Default::default() };
        // SAFETY: the gate keeps the replica open.
        self.with(|handle| unsafe { henge_replica_stats(handle.replica, &mut stats) })?;
        Some(stats)
    }

    /// Returns the name of the key's primary, or `None` if it has none at present. This is meant for
    /// diagnostics: it blocks briefly, and panics where [`Pending::wait`](super::Pending::wait) does.
    pub fn primary(&self, key: &(impl AsRef<[u8]> + ?Sized)) -> Result<Option<String>, Error> {
        let key = key.as_ref();
        self.inspect(|handle, node| {
            let mut reader = node.reader()?;
            let section = reader.section();
            // SAFETY: the section is open, and a slot that no member has is an ordinary result.
            let member = section.found(|member| unsafe {
                let hash = (handle.hash)(key.as_ptr().cast(), key.len());
                let slot = henge_view_primary(section.view, hash, std::ptr::null_mut());
                henge_members_by_slot(section.view, slot, member)
            });
            Ok(member.map(|member| member.name().into()))
        })
    }

    /// Asks shard 0 for the state of the cluster. It blocks and panics as `primary` does, and fails
    /// if the shard does not answer within a second.
    pub fn topology(&self) -> Result<Topology, Error> {
        self.inspect(|handle, node| {
            let status = topology_status(handle)?;
            let mut reader = node.reader()?;
            let section = reader.section();
            // SAFETY: the section is open.
            let members = unsafe {
                henge_ring_members_count(henge_view_ring(section.view, HENGE_RING_CURRENT))
            };
            let is_settled = status.is_settled && status.is_ready;
            Ok(Topology { epoch: status.epoch, members, down: status.down as usize, is_settled })
        })
    }

    fn inspect<T>(&self, run: impl FnOnce(&Handle, &Node) -> Result<T, Error>) -> Result<T, Error> {
        assert_may_block();
        // SAFETY: the gate keeps the server open.
        self.with(|handle| {
            let node = unsafe { henge_server_node(handle.server) };
            run(handle, &ManuallyDrop::new(Node(node, None)))
        })
        .unwrap_or_else(|| Err(Error("the server has stopped".into())))
    }
}

fn topology_status(handle: &Handle) -> Result<henge_topology_status, Error> {
    const TIMEOUT_MS: u32 = 1000;
    unsafe extern "C" fn read(out: *mut c_void, topology: *mut henge_topology) {
        henge_topology_status(topology, out.cast())
    }
    let mut out = henge_topology_status {
        size_bytes: size_of::<henge_topology_status>(),
        ..Default::default()
    };
    let start = Instant::now();
    loop {
        // SAFETY: this is no shard's thread, and `read` does not run after the call has returned.
        let status = unsafe {
            let context = std::ptr::addr_of_mut!(out).cast();
            henge_topology_call(
                henge_replica_topology(handle.replica),
                Some(read),
                context,
                TIMEOUT_MS,
            )
        };
        if status != HENGE_BUSY || start.elapsed().as_millis() >= TIMEOUT_MS.into() {
            return explained(|_| status, OK)
                .map(|()| out)
                .map_err(|error| Error(format!("cannot read the topology: {error}")));
        }
        std::thread::sleep(Duration::from_millis(1)); // Another thread is making a call.
    }
}
