//! The options of a server.

use super::hooks::{self, Hooks, Log, Shared};
use super::{convert, engine, lock, KeyHash, Level, Server, ServerError, Space, Storage, Update};
use crate::admin::{AdminOptions, Prepared};
use crate::sys::*;
use crate::{explained, Config, OK, REASON_BYTES};
use std::ffi::CString;
use std::fmt::Display;
use std::mem::size_of;
use std::os::raw::c_int;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use std::{ptr, sync::Arc, time::Duration};

/// The options of a [`Server`], from [`Server::builder`]. All have defaults, which are in
/// parentheses. `henge/replica.h` and `henge/server.h` say more about each.
#[must_use]
pub struct Builder<'a> {
    config: &'a Config,
    server: henge_server_options,
    replica: henge_replica_options,
    shared: Shared,
    admin: AdminOptions,
    directories: Option<Vec<PathBuf>>,
    cpus: Option<Vec<c_int>>,
}

impl<'a> Builder<'a> {
    pub(super) fn new(config: &'a Config) -> Self {
        Builder {
            config,
            server: henge_server_options {
                size_bytes: size_of::<henge_server_options>(),
                ..Default::default()
            },
            replica: henge_replica_options {
                size_bytes: size_of::<henge_replica_options>(),
                ..Default::default()
            },
            shared: Shared::default(),
            admin: AdminOptions::default(),
            directories: None,
            cpus: None,
        }
    }

    /// The number of worker threads, each with its own storage (1). Members may differ, but each
    /// keeps its number for as long as it keeps its data.
    pub fn shards(mut self, count: u32) -> Self {
        self.replica.shards = count;
        self
    }

    /// One directory per shard, for example to give each a disk (`shard-0` and so on in `data_dir`).
    pub fn directories(mut self, paths: impl IntoIterator<Item = impl Into<PathBuf>>) -> Self {
        self.directories = Some(paths.into_iter().map(Into::into).collect());
        self
    }

    /// One CPU per shard, or `None` for any. By default, the shards are pinned only if they need
    /// more than half of the CPUs.
    pub fn cpus(mut self, cpus: impl IntoIterator<Item = Option<u16>>) -> Self {
        self.cpus = Some(cpus.into_iter().map(|cpu| cpu.map_or(-1, c_int::from)).collect());
        self
    }

    /// The function that executes [`Client::update`](super::Client::update). It runs on the key's
    /// primary, which may be any member, and no other operation on that key can intervene. It may run
    /// several times for one operation, of which at most one counts, so it must have no side effects.
    pub fn update(mut self, function: impl Fn(&mut Update) + Send + Sync + 'static) -> Self {
        self.shared.update = Some(Box::new(function));
        self
    }

    /// Makes SIGINT and SIGTERM begin a graceful stop. A second signal kills the process. Only one
    /// server of a process can handle signals.
    pub fn handle_signals(mut self) -> Self {
        self.server.handles_signals = true;
        self
    }

    /// The addresses and callbacks of the operator interface. By default, `HENGE_CONTROL` and
    /// `HENGE_HTTP` configure it. The server implements `leave`, `drain` and `activate` unless you do.
    pub fn admin(mut self, options: AdminOptions) -> Self {
        self.admin = options;
        self
    }

    /// Receives the log lines up to this level, on any thread (warnings and errors go to stderr). It
    /// must return quickly, and not call henge.
    pub fn log(
        mut self,
        level: Level,
        write: impl Fn(Level, &str) + Send + Sync + 'static,
    ) -> Self {
        self.shared.log = Log::new(level, write);
        self
    }

    /// Corrects henge's measurement of `data_dir` and its file system. Set it if deleted records
    /// free space inside a file that never shrinks, or puts will not resume after the disk has been
    /// full. It is called up to ten times a second on shard 0's thread, so it must not block.
    pub fn measure_space(mut self, measure: impl Fn(&mut Space) + Send + Sync + 'static) -> Self {
        self.shared.measure_space = Some(Box::new(measure));
        self
    }

    /// Replaces the hash of keys. All members must use the same one.
    pub fn key_hash<H: KeyHash>(mut self) -> Self {
        self.replica.hash = Some(hooks::hash::<H>);
        self.replica.hash_id = H::ID;
        self.replica.partitions_max = H::PARTITIONS_MAX;
        self
    }

    /// The size limits of a key (64 KiB), and of a value, an argument or a reply (1 MiB). They should
    /// be the same on all members.
    pub fn limits(mut self, key_bytes: u32, value_bytes: u32) -> Self {
        self.replica.key_bytes_max = key_bytes;
        self.replica.value_bytes_max = value_bytes;
        self
    }

    /// The timeout of an operation that sets none (10 s).
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.replica.timeout_ms = convert::ms(timeout);
        self
    }

    /// The time for handing over the primaries in a graceful stop (5 s).
    pub fn stop_timeout(mut self, timeout: Duration) -> Self {
        self.server.stop_timeout_ms = convert::ms(timeout);
        self
    }

    /// The memory for each shard's operations (256 MiB).
    pub fn memory_bytes_max(mut self, bytes: u64) -> Self {
        self.replica.memory_bytes_max = bytes;
        self
    }

    /// The bandwidth for moving ranges, catching up and repair (32 MiB).
    pub fn stream_bytes_per_s(mut self, bytes: u64) -> Self {
        self.replica.stream_bytes_per_s = bytes;
        self
    }

    /// The pause between two repair passes (1 hour). `Duration::MAX` turns them off.
    pub fn repair_interval(mut self, interval: Duration) -> Self {
        self.replica.repair_interval_s = convert::seconds(interval);
        self
    }

    /// The minimum age of a tombstone that is collected (1 hour, unless they pile up). Any value
    /// is safe.
    pub fn tombstone_age(mut self, age: Duration) -> Self {
        self.replica.tombstone_age_s = convert::seconds(age);
        self
    }

    /// Starts the member, and returns without waiting for the cluster. Operations can be submitted
    /// immediately, and wait for it within their timeouts.
    ///
    /// `open` runs on each shard's thread, and opens the storage in an existing directory. The
    /// storage is new if that is empty.
    pub fn open<S: Storage, E: Display>(
        self,
        open: impl Fn(&Path) -> Result<S, E> + Send + Sync + 'static,
    ) -> Result<Server, ServerError> {
        let directories = self.per_shard_directories()?;
        let paths: Vec<_> = directories.iter().map(|path| path.as_ptr()).collect();
        let admin = Prepared::new(self.admin)?;
        let hooks = Arc::new(Hooks::new(self.shared, open));
        let (log, raw_admin) = (hooks.shared.log.raw(), admin.raw());
        let runtime = henge_runtime_options {
            size_bytes: size_of::<henge_runtime_options>(),
            log: &log,
            ..Default::default()
        };
        let replica = henge_replica_options {
            context: hooks.context(),
            update: hooks.shared.update.as_ref().map(|_| hooks::update::<S> as _),
            measure_space: hooks
                .shared
                .measure_space
                .as_ref()
                .map(|_| hooks::measure_space::<S> as _),
            ..self.replica
        };
        let options = henge_server_options {
            config: self.config.raw(),
            replica: &replica,
            runtime: &runtime,
            admin: &raw_admin,
            context: hooks.context(),
            open: Some(engine::open::<S>),
            close: Some(engine::close::<S, false>),
            directories: if paths.is_empty() { ptr::null() } else { paths.as_ptr() },
            cpus: self.cpus.as_ref().map_or(ptr::null(), |cpus| cpus.as_ptr()),
            ..self.server
        };
        let (mut raw, mut status) = (ptr::null_mut(), OK);
        let opened = explained(
            |reason| {
                // SAFETY: the arrays have one element per shard, and the Server owns the contexts.
                status = unsafe { henge_server_open(&options, &mut raw, reason, REASON_BYTES) };
                status
            },
            OK,
        );
        if let Err(error) = opened {
            return Err(ServerError::new(
                status,
                lock(&hooks.open_failure).take().unwrap_or(error.0),
            ));
        }
        // SAFETY: the server is open, and uses no other contexts.
        Ok(unsafe {
            Server::new(raw, replica.hash.unwrap_or(henge_ring_hash), Box::new((hooks, admin)))
        })
    }

    /// Also checks the number of CPUs.
    fn per_shard_directories(&self) -> Result<Vec<CString>, ServerError> {
        let invalid = |text: &str| ServerError::new(HENGE_INVALID, text.into());
        let counts = [self.directories.as_ref().map(Vec::len), self.cpus.as_ref().map(Vec::len)];
        if counts.into_iter().flatten().any(|count| count != self.replica.shards.max(1) as usize) {
            return Err(invalid("`directories` and `cpus` need one element per shard"));
        }
        let paths = self.directories.iter().flatten().cloned();
        let paths: Result<_, _> =
            paths.map(|path| CString::new(path.into_os_string().into_vec())).collect();
        paths.map_err(|_| invalid("the path of a directory contains a NUL"))
    }
}
