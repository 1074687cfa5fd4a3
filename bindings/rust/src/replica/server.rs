//! A running member. It owns the C server and everything that its callbacks use.

use super::client::Handle;
use super::{assert_may_block, convert, Builder, Client};
use crate::callback::{Place, PLACE};
use crate::sys::*;
use crate::{Config, Error, Node};
use std::ffi::CStr;
use std::mem::ManuallyDrop;
use std::os::raw::{c_char, c_void};
use std::{fmt, thread, time::Duration};

/// Why a server has failed to start, or has stopped by itself.
pub struct ServerError {
    status: henge_status,
    reason: String,
}

impl ServerError {
    pub(super) fn new(status: henge_status, reason: String) -> Self {
        ServerError { status, reason }
    }

    /// Whether the member's data or name conflicts with the cluster, so that a restart cannot help.
    pub fn is_conflict(&self) -> bool {
        self.status == HENGE_CONFLICT
    }
}

impl From<Error> for ServerError {
    fn from(error: Error) -> Self {
        ServerError::new(HENGE_INVALID, error.0)
    }
}

impl fmt::Display for ServerError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.reason)
    }
}

/// The same text as `Display`, because this is what a failing `main` shows to the operator.
impl fmt::Debug for ServerError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.reason)
    }
}

impl std::error::Error for ServerError {}

/// One member of a replicated store, with its worker threads and the operator interface.
///
/// Dropping it stops the member gracefully, and blocks until every operation has completed and the
/// storages have been dropped. If that happens inside a callback or a waker that henge runs, a new
/// thread does the waiting instead.
pub struct Server {
    raw: *mut henge_server,
    client: Client,
    node: ManuallyDrop<Node>,
    contexts: Option<Box<dyn Send + Sync>>,
}

// SAFETY: any thread may call the functions of a server, and the blocking ones check for the rest.
unsafe impl Send for Server {}
unsafe impl Sync for Server {}

impl Server {
    /// Begins the options of a server. `config` needs `data_dir` and `topology.store`.
    pub fn builder(config: &Config) -> Builder<'_> {
        Builder::new(config)
    }

    /// # Safety
    /// The server is open, nothing else closes it, and `contexts` owns all that its callbacks use.
    pub(super) unsafe fn new(
        raw: *mut henge_server,
        hash: unsafe extern "C" fn(*const c_void, usize) -> u64,
        contexts: Box<dyn Send + Sync>,
    ) -> Self {
        let client = Client::new(Handle { server: raw, replica: henge_server_replica(raw), hash });
        Server {
            raw,
            client,
            node: ManuallyDrop::new(Node(henge_server_node(raw), None)),
            contexts: Some(contexts),
        }
    }

    /// Returns a handle for submitting operations.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// The member's node, for lookups, events and metadata. [`Node::drain`] removes the member for
    /// good: the server stops once its keys have moved.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// The path of the control socket, if there is one.
    pub fn control(&self) -> Option<&str> {
        self.text(henge_server_control)
    }

    /// The URL of the status page, if there is one.
    pub fn url(&self) -> Option<&str> {
        self.text(henge_server_url)
    }

    fn text(
        &self,
        get: unsafe extern "C" fn(*const henge_server) -> *const c_char,
    ) -> Option<&str> {
        // SAFETY: the string is constant until the server is closed.
        unsafe { CStr::from_ptr(get(self.raw)) }.to_str().ok().filter(|text| !text.is_empty())
    }

    /// Blocks until the cluster has formed. Returns false after the timeout, or if the server has
    /// stopped. It panics where [`Pending::wait`](super::Pending::wait) does.
    #[must_use]
    pub fn wait_ready(&self, timeout: Duration) -> bool {
        assert_may_block();
        // SAFETY: the server is open.
        unsafe { henge_server_wait_ready(self.raw, convert::ms(timeout)) == HENGE_OK }
    }

    /// Begins a graceful stop. The member finishes its operations, accepts no new ones, and hands
    /// over its primaries, so that no operation on another member fails. It keeps its keys.
    pub fn stop(&self) {
        self.client.stop_server()
    }

    /// Blocks until the server has stopped. That is a success after [`stop`](Self::stop), a signal,
    /// `henge leave` or a drain. In an asynchronous program, call it outside the executor.
    ///
    /// # Panics
    /// In any callback of henge, because a stop waits for those.
    pub fn wait(&self) -> Result<(), ServerError> {
        assert!(!is_in_callback(), "a callback of henge cannot wait for a server to stop");
        // SAFETY: the server is open, and the reason is constant once it has stopped.
        unsafe {
            match henge_server_wait(self.raw) {
                HENGE_OK => Ok(()),
                status => {
                    let reason =
                        CStr::from_ptr(henge_replica_reason(henge_server_replica(self.raw)));
                    Err(ServerError::new(status, reason.to_string_lossy().into()))
                }
            }
        }
    }
}

fn is_in_callback() -> bool {
    PLACE.with(|place| place.get()) != Place::Application
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop();
        // If no thread can be started, the server still stops, and the contexts must be leaked.
        let (client, contexts) = (self.client.clone(), ManuallyDrop::new(self.contexts.take()));
        let close = move || {
            if let Some(handle) = client.close_gate() {
                // SAFETY: this is no thread of henge, and nothing else can reach the server now.
                unsafe { henge_server_close(handle.server) }
            }
            drop(ManuallyDrop::into_inner(contexts));
        };
        if is_in_callback() {
            let _ = thread::Builder::new().name("henge-close".into()).spawn(close);
        } else {
            close();
        }
    }
}
