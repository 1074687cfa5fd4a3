//! henge from Rust: who is in the cluster, and who owns a key.
//!
//! ```no_run
//! let mut config = henge::Config::new(henge::Preset::Lan);
//! config.load("node.conf")?.set("name", "store-1")?;
//! let node = henge::Node::open(&config, 5000)?;
//! let mut reader = node.reader()?; // one for each thread
//! let view = reader.section(); // wait-free until it is dropped
//! if let Some(owner) = view.locate(b"cart:9", 3) {
//!     println!("the first live owner of three is at {}", owner.address());
//! }
//! # Ok::<(), henge::Error>(())
//! ```
//!
//! With the feature `replica`, the module `replica` turns a storage engine into a replicated store.
//! [`sys`] has the raw bindings of the whole C API.
//!
//! The build script builds and links libhenge. Strings of members are borrowed from the view, so nothing is allocated.

use std::ffi::{CStr, CString};
use std::os::raw::c_char;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::{fmt, marker::PhantomData, mem::MaybeUninit, net::SocketAddr, ptr, sync::Arc};
use sys::*;

#[cfg(feature = "admin")]
pub mod admin;
mod batches;
#[cfg(feature = "admin")]
mod callback;
mod config;
mod control;
mod events;
mod follower;
mod health;
mod installed;
mod logging;
#[cfg(feature = "replica")]
pub mod replica;
mod routing;
/// The raw bindings of `include/henge/*.h`, which document them. The `static inline` functions and
/// the function-like macros are absent, so call `henge_config_init_sized`, not `henge_config_init`.
///
/// libhenge is always linked. The feature `admin` adds libhenge-admin, and `replica` also
/// libhenge-stores. The functions of `jemalloc.h` need libhenge_jemalloc, which you link yourself.
/// With the feature `no-replication`, those of the managed topology and of replication do not link,
/// so a crate that calls them should enable `replication`.
#[allow(non_camel_case_types, non_upper_case_globals, clippy::all)]
#[rustfmt::skip]
pub mod sys;

pub use control::{RingState, Severity};
pub use events::{Event, EventKind, Events};
pub use follower::{Follower, Publisher};
pub use health::{Condition, Health, Watchdog};
pub use installed::RingMember;
pub use logging::{log_to, LogLevel};
pub use routing::{key_hash, Endpoint, Owner, Owners, Route, NEARBY};

const OK: u32 = HENGE_OK;
const TIMEOUT: u32 = HENGE_TIMEOUT;
const REASON_BYTES: usize = HENGE_REASON_BYTES as usize;
/// More than any version of `struct henge_config` has.
const CONFIG_WORDS: usize = 8 * 1024;
/// The most owners that one lookup lists.
pub const OWNERS_MAX: usize = 8;

impl henge_address {
    fn to_socket_address(self) -> SocketAddr {
        if self.family == 6 {
            return SocketAddr::from((self.bytes, self.port));
        }
        SocketAddr::from(([self.bytes[0], self.bytes[1], self.bytes[2], self.bytes[3]], self.port))
    }
}

#[link(name = "henge")]
extern "C" {}

/// What henge says is wrong.
#[derive(Debug)]
pub struct Error(String);

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}
impl std::error::Error for Error {}

/// Calls a function that explains its failures.
fn explained(call: impl FnOnce(*mut c_char) -> u32, accepted: u32) -> Result<(), Error> {
    let mut reason = [0 as c_char; REASON_BYTES];
    let status = call(reason.as_mut_ptr());
    if status == OK || status == accepted {
        return Ok(());
    }
    // SAFETY: both texts end with a NUL; the second one is static.
    let text = unsafe {
        if reason[0] != 0 { CStr::from_ptr(reason.as_ptr()) } else { CStr::from_ptr(henge_status_text(status)) }
    };
    Err(Error(text.to_string_lossy().into_owned()))
}

fn c_text(text: &str) -> Result<CString, Error> {
    CString::new(text).map_err(|_| Error(format!("a NUL in {text:?}")))
}

/// Timing of the protocol for a kind of network.
#[derive(Clone, Copy)]
pub enum Preset {
    Lan = 0,
    Wan,
    Local,
}

/// The settings of a node: `henged --help-all` lists them.
pub struct Config(Box<[u64; CONFIG_WORDS]>);

impl Config {
    pub fn new(preset: Preset) -> Self {
        let mut all = Box::new([0; CONFIG_WORDS]);
        // SAFETY: the size is that of the memory.
        unsafe { henge_config_init_sized(all.as_mut_ptr().cast(), std::mem::size_of_val(&*all), preset as u32) };
        Config(all)
    }

    pub fn set(&mut self, key: &str, value: &str) -> Result<&mut Self, Error> {
        let (key, value) = (c_text(key)?, c_text(value)?);
        explained(|reason| unsafe { henge_config_set(self.0.as_mut_ptr().cast(), key.as_ptr(), value.as_ptr(), reason, REASON_BYTES) }, OK)?;
        Ok(self)
    }

    pub fn load(&mut self, path: &str) -> Result<&mut Self, Error> {
        let path = c_text(path)?;
        explained(|reason| unsafe { henge_config_load(self.0.as_mut_ptr().cast(), path.as_ptr(), reason, REASON_BYTES) }, OK)?;
        Ok(self)
    }
}

/// A member of the cluster in this process. It leaves when it is dropped, except after
/// [`Node::prepare_restart`], or if `ring.policy = storage` lets it keep its keys.
pub struct Node(*mut henge_node, Option<logging::Log>);

// SAFETY: any thread may call the functions of a node (henge/node.h). Only `drop` uses the log.
unsafe impl Send for Node {}
unsafe impl Sync for Node {}

impl Node {
    /// Starts a node and joins its seeds. If none answers within `join_ms`, it goes on asking them.
    ///
    /// The setting `threads = 0` is treated as 1, because nothing would poll the node.
    pub fn open(config: &Config, join_ms: u32) -> Result<Self, Error> {
        let mut node = ptr::null_mut();
        let config = config.with_threads();
        let log = logging::Log::start()?;
        let sink = log.sink();
        let size_bytes = std::mem::size_of::<henge_runtime_options>();
        let options = henge_runtime_options { size_bytes, log: &sink, ..Default::default() };
        match explained(|reason| unsafe { henge_open(config.raw(), &options, join_ms, &mut node, reason, REASON_BYTES) }, TIMEOUT) {
            Ok(()) => Ok(Node(node, Some(log))),
            Err(error) => {
                log.close();
                Err(error)
            }
        }
    }

    /// A reader for one thread. It borrows the node, so use [`Node::owned_reader`] with `thread::spawn`.
    pub fn reader(&self) -> Result<Reader<'_>, Error> {
        self.create_reader(None)
    }

    /// A reader that keeps the node running, so that it can move into a spawned thread or task.
    pub fn owned_reader(self: &Arc<Self>) -> Result<Reader<'static>, Error> {
        self.create_reader(Some(Arc::clone(self)))
    }

    /// Without an owner, `'node` must be a borrow of this node.
    fn create_reader<'node>(&self, owner: Option<Arc<Node>>) -> Result<Reader<'node>, Error> {
        let mut reader = ptr::null_mut();
        explained(|_| unsafe { henge_reader_create(self.0, b"rust\0".as_ptr().cast(), &mut reader) }, OK)?;
        Ok(Reader { raw: reader, is_in_section: AtomicBool::new(false), node: PhantomData, _owner: owner })
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // SAFETY: readers borrow or share the node, so there are none.
        unsafe { henge_close(self.0, 1000) }
        if let Some(log) = self.1.take() {
            log.close();
        }
    }
}

/// What one thread reads with.
pub struct Reader<'node> {
    raw: *mut henge_reader,
    is_in_section: AtomicBool, // a Cell would cost Reader and Section their unwind safety
    node: PhantomData<&'node Node>,
    _owner: Option<Arc<Node>>, // dropped after `raw` has been destroyed
}

// SAFETY: one thread at a time may use a reader, and it need not be the same.
unsafe impl Send for Reader<'_> {}

impl Reader<'_> {
    /// The newest view. It does not change while it is held; hold it for a short time only.
    pub fn section(&mut self) -> Section<'_> {
        let mut view = ptr::null();
        self.end_leaked_section();
        // SAFETY: the mutable borrow keeps sections of one reader apart.
        unsafe { henge_reader_begin(self.raw, &mut view) };
        self.is_in_section.store(true, Relaxed);
        Section { view, reader: Some((self.raw, &self.is_in_section)) }
    }

    /// Safe code can skip the destructor of a `Section`, for example with `mem::forget`.
    fn end_leaked_section(&mut self) {
        if std::mem::take(self.is_in_section.get_mut()) {
            // SAFETY: the mutable borrow proves that nothing refers to that section any more.
            unsafe { henge_reader_end(self.raw) }
        }
    }
}

impl Drop for Reader<'_> {
    fn drop(&mut self) {
        self.end_leaked_section();
        unsafe { henge_reader_destroy(self.raw) }
    }
}

/// The members and the ring at one moment.
pub struct Section<'reader> {
    view: *const henge_view,
    reader: Option<(*mut henge_reader, &'reader AtomicBool)>, // with its is_in_section; a follower has none
}

impl Section<'_> {
    fn found(&self, find: impl FnOnce(*mut henge_member) -> u32) -> Option<Member<'_>> {
        let mut member = MaybeUninit::uninit();
        // SAFETY: HENGE_OK means that the struct was filled in.
        (find(member.as_mut_ptr()) == OK).then(|| Member(unsafe { member.assume_init() }, PhantomData))
    }

    pub fn owner(&self, key: &[u8]) -> Option<Member<'_>> {
        self.check_key_hash();
        self.owner_of_hash(key_hash(key))
    }

    /// Like [`Section::owner`], for a hash.
    pub fn owner_of_hash(&self, hash: u64) -> Option<Member<'_>> {
        // SAFETY: the section is open; a slot that no member has is an ordinary result.
        unsafe {
            let slot = henge_ring_owner_hash(henge_view_ring(self.view, 0), hash);
            self.found(|member| henge_members_by_slot(self.view, slot, member))
        }
    }

    /// The first owners of a key, in order: fewer than `count` if there are fewer members.
    pub fn owners(&self, key: &[u8], count: usize) -> impl Iterator<Item = Member<'_>> {
        self.check_key_hash();
        self.owners_of_hash(key_hash(key), count)
    }

    /// Like [`Section::owners`], for a hash.
    pub fn owners_of_hash(&self, hash: u64, count: usize) -> impl Iterator<Item = Member<'_>> {
        let mut slots = [0; OWNERS_MAX];
        let found = unsafe {
            henge_ring_walk(henge_view_ring(self.view, 0), hash, count.min(OWNERS_MAX), slots.as_mut_ptr())
        };
        (0..found).filter_map(move |i| self.found(|member| unsafe { henge_members_by_slot(self.view, slots[i].into(), member) }))
    }

    /// All members, ordered by name.
    pub fn members(&self) -> impl Iterator<Item = Member<'_>> {
        (0..).map_while(move |index| self.found(|member| unsafe { henge_members_at(self.view, index, member) }))
    }

    /// Whether the member answers now.
    pub fn is_up(&self, member: &Member<'_>) -> bool {
        unsafe { henge_view_is_up(self.view, member.0.slot) }
    }
}

impl Drop for Section<'_> {
    fn drop(&mut self) {
        if let Some((reader, is_in_section)) = self.reader {
            is_in_section.store(false, Relaxed);
            unsafe { henge_reader_end(reader) }
        }
    }
}

/// A member, as the view shows it.
pub struct Member<'view>(henge_member, PhantomData<&'view ()>);

impl<'view> Member<'view> {
    /// # Safety
    /// `text` is a string of the view.
    unsafe fn text(&self, text: *const c_char) -> &'view str {
        CStr::from_ptr(text).to_str().unwrap_or("")
    }

    pub fn name(&self) -> &'view str {
        unsafe { self.text(self.0.name) }
    }
    pub fn zone(&self) -> &'view str {
        unsafe { self.text(self.0.zone) }
    }
    pub fn role(&self) -> &'view str {
        unsafe { self.text(self.0.role) }
    }
    /// Identifies one run of the member's process.
    pub fn generation(&self) -> u64 {
        self.0.generation
    }
    pub fn address(&self) -> SocketAddr {
        self.0.address.to_socket_address()
    }
    pub fn metadata(&self, key: &str) -> Option<&'view str> {
        let key = CString::new(key).ok()?;
        // SAFETY: a value is a string of the view.
        unsafe {
            let value = henge_member_metadata_get(&self.0, key.as_ptr());
            (!value.is_null()).then(|| self.text(value))
        }
    }
}

#[cfg(all(doctest, feature = "replica"))]
#[doc = include_str!("../README.md")]
struct Readme;
