//! A storage in memory with all optional parts and injectable faults, and servers on loopback.
#![allow(dead_code)] // Each test uses a part of this.

use henge::replica::*;
use henge::{admin::AdminOptions, Config, Preset};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

pub const PATIENCE: Duration = Duration::from_secs(60);

pub fn until(mut is_done: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_done() {
        assert!(start.elapsed() < PATIENCE, "the condition did not become true");
        std::thread::sleep(Duration::from_millis(5));
    }
}

type Stored = (Version, Option<Vec<u8>>);
type Records = BTreeMap<(u64, Vec<u8>), Stored>;
type OnKey = dyn Fn(&[u8]) -> Result<(), Failure> + Send + Sync;

/// What a test shares with its storages.
#[derive(Default)]
pub struct Faults {
    /// Runs for each key that is read.
    pub on_get: Option<Box<OnKey>>,
    /// Runs for each key that is merged.
    pub on_merge: Option<Box<OnKey>>,
    /// While this is `Some`, syncs end up here instead of completing.
    pub held_syncs: Mutex<Option<Vec<Completion>>>,
    pub discarded: Mutex<Vec<RangeInclusive<u64>>>,
    pub dropped: AtomicUsize,
    /// The contents of the storages that have been dropped.
    pub disks: Mutex<BTreeMap<PathBuf, (Records, Option<State>)>>,
}

impl Faults {
    pub fn await_held_sync(&self) -> Completion {
        until(|| !self.held_syncs.lock().unwrap().as_ref().unwrap().is_empty());
        self.held_syncs.lock().unwrap().take().unwrap().remove(0)
    }
}

pub struct Memory {
    pub records: Records,
    state: Option<State>,
    directory: PathBuf,
    faults: Arc<Faults>,
}

pub fn memory(faults: &Arc<Faults>) -> impl Fn(&Path) -> Result<Memory, String> + Send + Sync {
    let faults = faults.clone();
    move |directory| {
        let (records, state) = faults.disks.lock().unwrap().remove(directory).unwrap_or_default();
        Ok(Memory { records, state, directory: directory.into(), faults: faults.clone() })
    }
}

impl Memory {
    fn range(&self, hashes: RangeInclusive<u64>) -> impl Iterator<Item = Record<'_>> {
        let rest = self.records.range((*hashes.start(), Vec::new())..);
        rest.map(|((hash, key), stored)| Record::new(*hash, key, stored.0, stored.1.as_deref()))
            .take_while(move |record| hashes.contains(&record.hash))
    }
}

impl Storage for Memory {
    const ALLOWS_EXPIRY: bool = true;
    const SCANS_GROUPS: bool = true;
    const REPORTS_DAMAGE: bool = true;

    fn state(&self) -> Option<State> {
        self.state
    }
    fn get(&mut self, hash: u64, key: &[u8], sink: &mut Sink) -> Result<(), Failure> {
        if let Some(record) = self.range(hash..=hash).find(|record| record.key == key) {
            self.faults.on_get.as_ref().map_or(Ok(()), |run| run(key))?;
            sink(record);
        }
        Ok(())
    }
    fn scan(&mut self, hashes: RangeInclusive<u64>, sink: &mut Sink) -> Result<(), Failure> {
        self.range(hashes).all(sink);
        Ok(())
    }
    fn merge(&mut self, records: &[Record]) -> Result<(), Failure> {
        for new in records {
            self.faults.on_merge.as_ref().map_or(Ok(()), |run| run(new.key))?;
            let stored = self.records.entry((new.hash, new.key.into())).or_default();
            if new.version > stored.0 {
                *stored = (new.version, new.value.map(Vec::from));
            }
        }
        Ok(())
    }
    fn remove(&mut self, records: &[Record]) -> Result<(), Failure> {
        for given in records {
            self.records.retain(|(_, key), stored| key != given.key || stored.0 > given.version);
        }
        Ok(())
    }
    fn save(&mut self, state: &State) -> Result<(), Failure> {
        self.state = Some(*state);
        Ok(())
    }
    fn sync(&mut self, done: Completion) {
        match &mut *self.faults.held_syncs.lock().unwrap() {
            Some(held) => held.push(done),
            None => done.succeed(),
        }
    }
    fn scan_group(&mut self, range: &GroupRange, sink: &mut Sink) -> Result<(), Failure> {
        let mut group: Vec<_> = self.range(range.hash..=range.hash).collect();
        if range.is_reverse {
            group.reverse();
        }
        group.into_iter().filter(|record| range.contains(record.key)).all(sink);
        Ok(())
    }
    fn discard(&mut self, hashes: RangeInclusive<u64>) -> Result<(), Failure> {
        self.records.retain(|(hash, _), _| !hashes.contains(hash));
        self.faults.discarded.lock().unwrap().push(hashes);
        Ok(())
    }
}

impl Drop for Memory {
    fn drop(&mut self) {
        let contents = (std::mem::take(&mut self.records), self.state);
        self.faults.disks.lock().unwrap().insert(self.directory.clone(), contents);
        self.faults.dropped.fetch_add(1, SeqCst);
    }
}

/// The temporary directory of a cluster.
pub struct Cluster {
    pub directory: PathBuf,
    size: usize,
}

impl Cluster {
    pub fn new(size: usize) -> Self {
        static CREATED: AtomicUsize = AtomicUsize::new(0);
        let name = format!("henge-rust-{}-{}", std::process::id(), CREATED.fetch_add(1, SeqCst));
        let directory = std::env::temp_dir().join(name);
        std::fs::create_dir(&directory).unwrap();
        Cluster { directory, size }
    }

    pub fn config(&self, name: &str, seed: Option<&Server>) -> Config {
        let directory = self.directory.display();
        let mut config = Config::new(Preset::Lan);
        for (key, value) in [
            ("name", name),
            ("bind", "127.0.0.1:0"),
            ("insecure", "yes"),
            ("data_dir", &format!("{directory}/{name}")),
            ("topology.store", &format!("file://{directory}/topology")),
            ("topology.init_members", &self.size.to_string()),
            ("topology.replicas", &self.size.to_string()),
            ("topology.stall_ms", "60000"), // A busy machine must not cause a failover.
        ] {
            config.set(key, value).unwrap();
        }
        if let Some(seed) = seed {
            let mut reader = seed.node().reader().unwrap();
            let address = reader.section().members().next().unwrap().address();
            config.set("join", &address.to_string()).unwrap();
        }
        config
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}

pub fn builder(config: &Config) -> Builder<'_> {
    let admin = AdminOptions::default().control("").http("");
    Server::builder(config).timeout(PATIENCE).stop_timeout(Duration::from_millis(200)).admin(admin)
}

/// A cluster of one member that has served a write.
pub fn alone(faults: &Arc<Faults>, adjust: impl FnOnce(Builder) -> Builder) -> (Cluster, Server) {
    let cluster = Cluster::new(1);
    let server = adjust(builder(&cluster.config("a", None))).open(memory(faults)).unwrap();
    server.client().put("first", "1").wait().unwrap();
    (cluster, server)
}
