//! A linearizable, replicated key-value store on top of your storage engine. Needs the feature
//! `replica`.
//!
//! You implement [`Storage`], which is local and knows nothing about the cluster. A [`Server`] runs
//! it on worker threads, replicates each write to a quorum, fails over, moves data when members come
//! and go, and serves the operator interface. Your front end submits operations through a
//! [`Client`]. `examples/store.rs` is a complete durable store with a TCP front end, and
//! [is shown below](#a-complete-store).
//!
//! # 1. Implement the storage
//!
//! A storage holds [`Record`]s, in order of hash, and has to provide `get`, `scan`, `merge`,
//! `remove`, `save` and `sync`. [`Storage`] has the contract, and the optional parts: expiry, group
//! scans and reports of damage. Return errors with `?`. After an error in a write or a sync, the
//! storage is given no more of either, so it never has to deal with a torn log while it runs.
//!
//! # 2. Start the server
//!
//! ```no_run
//! # use henge::replica::{Server, Storage};
//! # use std::{error::Error, io, path::Path};
//! # fn run<S: Storage>(open: fn(&Path) -> io::Result<S>) -> Result<(), Box<dyn Error>> {
//! let config = henge::Config::from_env()?;
//! // `open` gets a shard's directory, and returns its storage.
//! let server = Server::builder(&config).shards(4).handle_signals().open(open)?;
//! let client = server.client(); // Clone it for each thread or task of your front end.
//! server.wait()?; // until a signal, `henge leave` or `henge drain`
//! # Ok(()) }
//! ```
//!
//! [`Builder`] has all options. To try a cluster on one machine, start three members, each with its
//! own name, ports and directory. In production, use `etcd://HOST:PORT/KEY` as the topology
//! store, and `HENGE_KEY_FILE` instead of `HENGE_INSECURE`. The example does not authenticate its
//! clients, so it then serves only loopback, unless you set `STORE_INSECURE_CLIENTS=yes`.
//!
//! ```sh
//! export HENGE_INSECURE=yes HENGE_JOIN=127.0.0.1:7001 HENGE_TOPOLOGY_STORE=file:///tmp/topology \
//!     HENGE_TOPOLOGY_INIT_MEMBERS=3 HENGE_TOPOLOGY_PLACEMENT=partitions
//! for n in 1 2 3; do
//!     HENGE_NAME=n$n HENGE_BIND=127.0.0.1:700$n HENGE_DATA_DIR=/tmp/n$n HENGE_CONTROL=/tmp/n$n.sock \
//!         cargo run --release --features replica --example store 638$n &
//! done
//! ```
//!
//! `HENGE_CONTROL` opens the socket for the `henge` command, as in `henge -s /tmp/n1.sock status`.
//! `HENGE_HTTP` adds the status page, `/metrics` and the health checks. Those are served by the
//! program `henge-http`, which cargo does not build: if it is neither next to your executable nor in
//! `PATH`, [`Builder::open`] fails and says so. Both programs are in the Debian package `henge`.
//!
//! # 3. Submit operations
//!
//! The futures work on any executor, because henge's threads complete them and wake the task. Without
//! an executor, replace `.await` with `.wait()`.
//!
//! ```no_run
//! use henge::replica::{Cause, Client, OperationError, Scan};
//! use std::time::Duration;
//!
//! async fn tour(client: &Client) -> Result<(), OperationError> {
//!     client.put("session", "alice").ttl(Duration::from_secs(60)).await?;
//!
//!     // A compare-and-swap. An update would do this in one round trip.
//!     let (cart, info) = client.get("cart").with_info().await?;
//!     let cart = [&cart.unwrap_or_default()[..], b"+tea"].concat();
//!     match client.put("cart", &cart).if_version(info.version).await {
//!         Ok(()) => println!("durable on a quorum"),
//!         Err(OperationError::NotExecuted(Cause::Stale(_))) => println!("changed meanwhile"),
//!         Err(OperationError::NotExecuted(cause)) => println!("safe to retry: {cause}"),
//!         Err(OperationError::InDoubt(cause)) => println!("may have taken effect: {cause}"),
//!     }
//!
//!     let mut next = Some(Scan::all().with_values());
//!     while let Some(scan) = next {
//!         let page = client.scan(&scan).await?;
//!         page.entries.iter().for_each(|entry| println!("{:?} {:?}", entry.key, entry.value));
//!         next = page.next;
//!     }
//!     Ok(())
//! }
//! ```
//!
//! For a read-modify-write, give the server an [update function](Builder::update), and call
//! [`Client::update`]. Every future completes, at the latest when its timeout expires or the server
//! stops. Prefer [`Request::timeout`] to your executor's timeout: dropping a future does not cancel
//! its operation, so you would not learn whether it was executed.
//!
//! # 4. Test the storage
//!
//! [`Check`] tests the contract rule by rule, and then in a simulated cluster with faults:
//!
//! ```no_run
//! # use henge::replica::{Check, Storage, Update, Violations};
//! # use std::{io, path::Path};
//! # fn increment(_: &mut Update) {}
//! # fn run<S: Storage>(open: fn(&Path) -> io::Result<S>) -> Result<(), Violations> {
//! // The store below buffers its unsynced writes, so `drop` loses them as a power failure would.
//! let mut check = Check::new(open).crash(drop).update(increment).directory("/dev/shm");
//! check.conformance()?;
//! for seed in 1..=5 {
//!     check.simulate(seed)?;
//! }
//! # Ok(()) }
//! ```
//!
//! Then test real processes, with `replication/tests/nemesis/run.py` from henge's repository. It needs etcd, a
//! build of henge's programs, and a front end that behaves like the one below, which `docs/internals/testing.md`
//! specifies:
//!
//! ```sh
//! replication/tests/nemesis/run.py PATH/TO/store --operator-interface --tools build/release/tools --seconds 60
//! ```
//!
//! # A complete store
//!
//! ```ignore
#![doc = include_str!("../../examples/store.rs")]
//! ```

mod builder;
mod check;
mod client;
mod convert;
mod engine;
mod hooks;
mod outcome;
mod pending;
mod request;
mod scan;
mod server;
mod storage;
mod update;

pub use builder::Builder;
pub use check::{Check, Choice, SimulationStats, Violations};
pub use client::{Client, Stats, Topology};
pub use engine::Completion;
pub use hooks::{key_hash, KeyHash, Level, Space};
pub use outcome::{Cause, KeyInfo, OperationError, Updated};
pub use pending::Pending;
pub use request::{Kind, Request};
pub use scan::{Entry, Page, Scan};
pub use server::{Server, ServerError};
pub use storage::{Failure, GroupRange, Record, Sink, State, Storage, Version, STATE_BYTES};
pub use update::Update;

use crate::callback::{Place, PLACE};
use std::sync::{Mutex, MutexGuard, PoisonError};

#[link(name = "henge-stores")]
extern "C" {}

/// No lock of this module is held while the application's code runs, so none guards a broken value.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[track_caller]
fn assert_may_block() {
    let is_worker = PLACE.with(|place| place.get()) == Place::Worker;
    assert!(!is_worker, "this call would block the thread of henge that has to complete it");
}
