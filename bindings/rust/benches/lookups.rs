//! `cargo bench`: nanoseconds per 16-byte key for each lookup of this crate, compared with the C function that it wraps.
//!
//! Both follow the same view file: that of ten members in this process, or the one in `HENGE_BENCH_VIEW`. They take
//! turns, and each result is the median over the rounds.

use henge::{sys, Config, Error, Follower, Node, Preset, Section};
use std::collections::HashSet;
use std::ffi::CString;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{env, fs, process, ptr, thread};

const MEMBERS: usize = 10;
const REPLICAS: usize = 3;
const BATCH_MAX: usize = 32;
const KEYS: usize = 4096;
const ROUNDS: usize = 501;
const PATIENCE: Duration = Duration::from_secs(60);

type Key = [u8; 16];

/// The C library's view, and room for its results. Each method returns the sum of the endpoints' IDs.
struct Library {
    view: *const sys::henge_view,
    keys: [sys::henge_key; BATCH_MAX],
    endpoints: [sys::henge_endpoint; BATCH_MAX],
    owners: [sys::henge_owners; BATCH_MAX],
}

// SAFETY: the follower is never destroyed or refreshed again, and no batch exceeds BATCH_MAX.
impl Library {
    fn follow(path: &Path) -> Library {
        let path = CString::new(path.to_str().unwrap()).unwrap();
        let mut follower = ptr::null_mut();
        let view = unsafe {
            assert_eq!(sys::henge_follower_create(path.as_ptr(), ptr::null(), &mut follower), 0);
            sys::henge_follower_refresh(follower, 0, ptr::null_mut(), 0);
            sys::henge_follower_view(follower)
        };
        let (keys, endpoints, owners) = Default::default();
        Library { view, keys, endpoints, owners }
    }

    fn describe(&mut self, batch: &[Key]) -> *const sys::henge_key {
        for (described, key) in self.keys.iter_mut().zip(batch) {
            *described = sys::henge_key { bytes: key.as_ptr().cast(), size: key.len() };
        }
        self.keys.as_ptr()
    }

    fn first_owners(&mut self, batch: &[Key]) -> u64 {
        let (keys, found) = (self.describe(batch), self.endpoints.as_mut_ptr());
        match batch {
            [key] => unsafe {
                sys::henge_view_locate(self.view, henge::key_hash(key), REPLICAS, found)
            },
            _ => unsafe {
                sys::henge_view_locate_keys(
                    self.view,
                    keys,
                    batch.len(),
                    REPLICAS,
                    found,
                    ptr::null_mut(),
                )
            },
        };
        sum(self.endpoints[..batch.len()].iter().map(|endpoint| endpoint.id))
    }

    fn all_owners(&mut self, batch: &[Key]) -> u64 {
        let (keys, found) = (self.describe(batch), self.owners.as_mut_ptr());
        match batch {
            [key] => unsafe {
                sys::henge_view_locate_all(self.view, henge::key_hash(key), REPLICAS, found)
            },
            _ => unsafe {
                sys::henge_view_locate_all_keys(
                    self.view,
                    keys,
                    batch.len(),
                    REPLICAS,
                    found,
                    ptr::null_mut(),
                )
            },
        };
        sum(self.owners[..batch.len()].iter().map(|found| {
            sum(found.owners[..found.owners_count as usize].iter().map(|owner| owner.endpoint.id))
        }))
    }
}

fn sum(ids: impl Iterator<Item = u64>) -> u64 {
    ids.fold(0, u64::wrapping_add)
}

fn id_of(endpoint: Option<henge::Endpoint>) -> u64 {
    endpoint.map_or(0, |endpoint| endpoint.id())
}

fn first_owners(view: &Section, batch: &[Key]) -> u64 {
    match batch {
        [key] => id_of(view.locate(key, REPLICAS)),
        _ => sum(view.locate_many(batch, REPLICAS).map(id_of)),
    }
}

fn ids_of(found: &henge::Owners) -> u64 {
    sum(found.current().map(|(_, endpoint)| id_of(endpoint)))
}

fn all_owners(view: &Section, batch: &[Key]) -> u64 {
    match batch {
        [key] => ids_of(&view.locate_all(key, REPLICAS)),
        _ => sum(view.locate_all_map(batch, REPLICAS, ids_of)),
    }
}

fn all_copied(view: &Section, batch: &[Key]) -> u64 {
    sum(view.locate_all_many(batch, REPLICAS).map(|found| ids_of(&found)))
}

/// Looks up a batch, and returns a checksum of the results.
type Method<'a> = dyn FnMut(&[Key]) -> u64 + 'a;

/// Returns the nanoseconds per key, and the sum of the results.
fn time(keys: &[Key], size: usize, look_up: &mut Method) -> (f64, u64) {
    let start = Instant::now();
    let total = sum(keys.chunks(size).map(look_up));
    (start.elapsed().as_nanos() as f64 / keys.len() as f64, total)
}

fn compare(name: &str, size: usize, methods: [&mut Method; 2]) {
    let mut times = [Vec::new(), Vec::new()];
    for round in 0..ROUNDS {
        let keys: Vec<Key> =
            (0..KEYS).map(|i| ((round * KEYS + i) as u128).to_le_bytes()).collect();
        let mut totals = [0; 2];
        for which in [round % 2, 1 - round % 2] {
            let (nanoseconds, total) = time(&keys, size, methods[which]);
            times[which].push(nanoseconds);
            totals[which] = total;
        }
        assert!(totals[0] == totals[1] && totals[0] != 0, "{name} finds other owners than C");
    }
    let [rust, c] = times.map(|mut each| {
        each.sort_by(f64::total_cmp);
        each[ROUNDS / 2]
    });
    println!("{name:12} {size:2} keys {rust:6.1} ns {:6.2} x C", rust / c);
}

fn owners_count(view: &Section) -> usize {
    let owners = (0..1000u32).filter_map(|key| view.locate(&key.to_le_bytes(), 1));
    owners.map(|owner| owner.id()).collect::<HashSet<_>>().len()
}

/// Returns the members once they all own keys in the view file.
fn start_members(path: &Path) -> Result<Vec<Node>, Error> {
    let mut nodes: Vec<Node> = Vec::new();
    for i in 0..MEMBERS {
        let mut config = Config::new(Preset::Local);
        config
            .set("name", &format!("server{i}"))?
            .set("bind", "127.0.0.1:0")?
            .set("insecure", "yes")?;
        match nodes.first() {
            Some(seed) => config.set(
                "join",
                &seed.reader()?.section().members().next().unwrap().address().to_string(),
            )?,
            None => config.set("view_file", path.to_str().unwrap())?,
        };
        nodes.push(Node::open(&config, 60_000)?);
    }
    let mut follower = Follower::new(path)?;
    let start = Instant::now();
    while follower.refresh(0).is_err() || owners_count(&follower.view()) < MEMBERS {
        assert!(start.elapsed() < PATIENCE, "the cluster did not form");
        thread::sleep(Duration::from_millis(100));
    }
    Ok(nodes)
}

fn main() -> Result<(), Error> {
    let directory = env::temp_dir().join(format!("henge-bench.{}", process::id()));
    fs::create_dir(&directory).unwrap();
    let given = env::var_os("HENGE_BENCH_VIEW").map(PathBuf::from);
    let path = given.clone().unwrap_or_else(|| directory.join("view"));
    let nodes = if given.is_none() { start_members(&path)? } else { Vec::new() };
    let mut follower = Follower::new(&path)?;
    follower.refresh(0)?;
    let (view, mut library) = (follower.view(), Library::follow(&path));
    drop(nodes);
    fs::remove_dir_all(directory).unwrap();
    for size in [1, 4, BATCH_MAX] {
        compare(
            "first owner",
            size,
            [&mut |batch| first_owners(&view, batch), &mut |batch| library.first_owners(batch)],
        );
        compare(
            "all owners",
            size,
            [&mut |batch| all_owners(&view, batch), &mut |batch| library.all_owners(batch)],
        );
        compare(
            "all, copied",
            size,
            [&mut |batch| all_copied(&view, batch), &mut |batch| library.all_owners(batch)],
        );
    }
    Ok(())
}
