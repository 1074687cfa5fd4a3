//! The replicated store: its operations, the example, and what happens when the application fails.
#![cfg(feature = "replica")]
#![forbid(unsafe_code)]

#[allow(dead_code)]
#[rustfmt::skip] // formatted with the examples, which have their own rustfmt.toml
#[path = "../examples/store.rs"]
mod store;
mod support;

use henge::admin::AdminOptions;
use henge::replica::{Cause::*, OperationError::*, *};
use std::future::Future;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::task::{Context, Wake};
use std::time::Duration;
use support::*;

type Outcome = Result<(), Box<dyn std::error::Error>>;

fn some(text: &str) -> Option<Vec<u8>> {
    Some(text.into())
}

fn hold_syncs(faults: &Faults) {
    *faults.held_syncs.lock().unwrap() = Some(Vec::new());
}

#[test]
fn the_example_passes_both_checks() -> Result<(), Violations> {
    let chosen = Arc::new(AtomicBool::new(false));
    let seen = chosen.clone();
    let mut check = Check::new(store::Log::open)
        .crash(drop)
        .directory("/dev/shm")
        .limits(256, 4096)
        .duration(Duration::from_secs(10))
        .choose(|_, choice| choice.command = 7 * u32::from(choice.kind == Kind::Update))
        .update(move |update| {
            seen.store(update.command == 7, SeqCst);
            store::increment(update)
        });
    check.conformance()?;
    assert!(check.simulate(1)?.operations_done > 0 && chosen.load(SeqCst));
    Ok(())
}

#[test]
fn a_check_covers_the_optional_parts_and_reports_lost_writes() {
    let mut check = Check::new(memory(&Arc::default())).limits(256, 4096);
    let unchecked = check.conformance().unwrap_err().0;
    assert!(unchecked.len() == 2 && unchecked.iter().all(|each| each.contains("no `crash` hook")));
    let found = check.crash(|mut storage| storage.records.clear()).conformance().unwrap_err();
    assert!(found.0[0].contains("yielded nothing"), "{found}");
    let failing = |_: &_| Err::<Memory, _>("no disk");
    assert!(Check::new(failing).conformance().unwrap_err().0[0].contains("no disk"));
}

#[test]
fn the_example_limits_a_command() -> Outcome {
    let (_cluster, server) = alone(&Arc::default(), |all| all);
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let mut stream = TcpStream::connect(listener.local_addr()?)?;
    let (accepted, client) = (listener.accept()?.0, server.client());
    let serving = std::thread::spawn(move || store::serve_connection(&client, &accepted));
    stream.write_all(b"set k v\r\n")?;
    stream.write_all(&[b'x'; 64 * 1024])?;
    let mut replies = String::new();
    stream.read_to_string(&mut replies)?;
    assert_eq!(replies, "+OK\r\n-ERR a command must be a line of at most 64 KiB\r\n");
    Ok(serving.join().unwrap()?)
}

#[test]
fn operations_and_terms() -> Outcome {
    let (_cluster, server) = alone(&Arc::default(), |all| all.shards(2).update(store::increment));
    let client = server.client();
    assert_eq!((client.get("k").wait()?, client.exists("k").wait()?), (None, false));
    client.put("", "").wait()?;
    assert_eq!(client.get("").wait()?, some(""));

    let ((), created) = client.put("k", "1").if_version(Version::ABSENT).with_info().wait()?;
    let stale = client.put("k", "2").if_version(Version::ABSENT).wait();
    assert_eq!(stale, Err(NotExecuted(Stale(created.version))));
    let pipelined: Vec<_> = (0..100).map(|_| client.update("k", 0, "").submit()).collect();
    for (pending, count) in pipelined.into_iter().zip(2..) {
        assert_eq!(pending.wait()?.reply, count.to_string().as_bytes());
    }
    assert_eq!(client.update("", 0, "").wait(), Err(NotExecuted(Invalid)));
    assert_eq!(client.put("k", &vec![0; 2 << 20]).wait(), Err(NotExecuted(Invalid)));
    drop(client.put("k", "never submitted"));
    assert_eq!(client.get("k").wait()?, some("101"));
    assert!(client.delete("k").wait()? && !client.delete("k").wait()?);

    let ((), info) = client.put("k", "1").ttl(PATIENCE).with_info().wait()?;
    assert_eq!(info.expires, Some(info.now + PATIENCE));
    client.put("k", "1").ttl(Duration::ZERO).wait()?;
    until(|| !client.exists("k").wait().unwrap());

    assert_eq!(client.primary("k")?.as_deref(), Some("a"));
    until(|| matches!(client.topology(), Ok(Topology { members: 1, is_settled: true, .. })));
    assert!(client.stats().unwrap().operations_done > 100);
    Ok(())
}

struct FirstByte;

impl KeyHash for FirstByte {
    const ID: u32 = 1;
    fn hash(key: &[u8]) -> u64 {
        key_hash(&key[..key.len().min(1)])
    }
}

fn list(client: &Client, mut scan: Scan) -> Vec<Entry> {
    scan.keys_max = 2;
    let first = client.scan(&scan).wait().unwrap();
    let next = |page: &Page| Some(client.scan(page.next.as_ref()?).wait().unwrap());
    std::iter::successors(Some(first), next).flat_map(|page| page.entries).collect()
}

#[test]
fn scans() -> Outcome {
    let (_cluster, server) = alone(&Arc::default(), |all| all.key_hash::<FirstByte>());
    let client = server.client();
    for key in ["a1", "a2", "a3", "a4", "a5", "b1"] {
        client.put(key, key).wait()?;
    }
    let all = list(&client, Scan::all());
    assert!(all.len() == 7 && all.iter().all(|entry| entry.value.is_none()), "{all:?}");
    let mut group = Scan::group(FirstByte::hash(b"a")).with_values();
    (group.from, group.until, group.is_reverse) = ("a2".into(), "a5".into(), true);
    let values: Vec<_> = list(&client, group).into_iter().map(|entry| entry.value).collect();
    assert_eq!(values, ["a4", "a3", "a2"].map(some));
    Ok(())
}

#[test]
fn the_example_keeps_its_data_and_a_client_outlives_its_server() -> Outcome {
    let cluster = Cluster::new(1);
    let open = || builder(&cluster.config("a", None)).open(store::Log::open);
    let server = open()?;
    let old = server.client();
    old.put("k", "v").wait()?;
    assert!(open().err().unwrap().to_string().contains("in use"));
    drop(server);
    let server = open()?;
    assert_eq!(server.client().get("k").wait()?, some("v"));
    assert_eq!(old.get("k").wait(), Err(NotExecuted(Stopped)));
    assert_eq!(old.scan(&Scan::all()).wait().err(), Some(NotExecuted(Stopped)));
    assert!(old.topology().is_err() && old.stats().is_none());
    Ok(())
}

#[test]
fn a_failed_start_says_why_and_drops_the_storages() {
    let (cluster, faults) = (Cluster::new(1), Arc::default());
    let config = cluster.config("a", None);
    let open = memory(&faults);
    let open = move |path: &std::path::Path| match path.ends_with("shard-1") {
        true => panic!("on purpose"),
        false => open(path),
    };
    let error = builder(&config).shards(2).open(open).err().unwrap().to_string();
    assert!(error.ends_with("shard-1: it has panicked"), "{error}");
    assert_eq!(faults.dropped.load(SeqCst), 1);
    assert!(builder(&config).shards(2).cpus([None]).open(memory(&faults)).is_err());
}

#[test]
fn a_stop_completes_operations_whose_sync_never_does() {
    let faults = Arc::default();
    let (_cluster, server) = alone(&faults, |all| all);
    hold_syncs(&faults);
    let pending = server.client().put("k", "v").submit();
    let held = faults.await_held_sync();
    drop(server.client().put("abandoned", "v").submit());
    drop(server);
    assert!(pending.wait().is_err());
    held.succeed(); // Its storage and its shard are gone.
}

#[test]
fn a_sync_completes_on_another_thread_and_a_failed_one_stops_writes() -> Outcome {
    let faults = Arc::default();
    let (_cluster, server) = alone(&faults, |all| all);
    let client = server.client();
    hold_syncs(&faults);
    let pending = client.put("k", "1").submit();
    faults.await_held_sync().succeed();
    pending.wait()?;
    hold_syncs(&faults);
    drop(client.put("k", "2").submit());
    drop(faults.await_held_sync());
    assert!(client.put("other", "3").timeout(Duration::from_millis(300)).wait().is_err());
    Ok(())
}

#[test]
fn a_postponed_update_runs_again() -> Outcome {
    let has_run = AtomicBool::new(false);
    let (_cluster, server) = alone(&Arc::default(), |all| {
        all.update(move |update| {
            if has_run.swap(true, SeqCst) {
                update.set("second");
            } else {
                update.set("first").postpone();
            }
        })
    });
    server.client().update("k", 0, "").wait()?;
    assert_eq!(server.client().get("k").wait()?, some("second"));
    Ok(())
}

#[test]
fn a_panic_in_the_update_function_changes_nothing() -> Outcome {
    let inner = Arc::new(Mutex::new(None::<Client>));
    let shared = inner.clone();
    let (_cluster, server) = alone(&Arc::default(), |all| {
        all.update(move |update| {
            update.set("changed");
            let client = shared.lock().unwrap().clone().unwrap();
            let _ = client.delete("first").wait(); // This panics instead of waiting for itself.
        })
    });
    *inner.lock().unwrap() = Some(server.client());
    assert_eq!(server.client().update("first", 0, "").wait(), Err(NotExecuted(Invalid)));
    assert_eq!(server.client().get("first").wait()?, some("1"));
    Ok(())
}

#[test]
fn a_panic_in_the_storage_fails_its_operations() {
    let on_merge = |key: &[u8]| if key == b"bad" { panic!("on purpose") } else { Ok(()) };
    let faults = Arc::new(Faults { on_merge: Some(Box::new(on_merge)), ..Faults::default() });
    let log = Arc::new(Mutex::new(String::new()));
    let lines = log.clone();
    let (_cluster, server) =
        alone(&faults, |all| all.log(Level::Error, move |_, line| *lines.lock().unwrap() += line));
    let (client, brief) = (server.client(), Duration::from_millis(300));
    let pending = client.put("bad", "1").submit();
    until(|| log.lock().unwrap().contains("it has panicked"));
    assert!(client.put("good", "1").timeout(brief).wait().is_err());
    drop(server);
    assert!(pending.wait().is_err() && faults.dropped.load(SeqCst) == 1);
}

/// Like the task of an executor that has shut down, it is the last owner of a server.
struct Task(Mutex<Option<Server>>);

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        drop(self.0.lock().unwrap().take());
        panic!("on purpose");
    }
}

#[test]
fn a_waker_drops_the_server_on_its_own_thread_and_panics() -> Outcome {
    let faults = Arc::default();
    let (_cluster, server) = alone(&faults, |all| all);
    hold_syncs(&faults);
    let mut pending = server.client().put("k", "v").submit();
    let waker = Arc::new(Task(Mutex::new(Some(server)))).into();
    assert!(std::pin::Pin::new(&mut pending).poll(&mut Context::from_waker(&waker)).is_pending());
    faults.await_held_sync().succeed();
    until(|| Arc::strong_count(&faults) == 1); // The storage and the closures have been dropped.
    Ok(pending.wait()?)
}

#[test]
fn three_members_restore_damage_and_obey_the_operator() -> Outcome {
    let cluster = Cluster::new(3);
    let is_damaged = Arc::new(AtomicBool::new(false));
    let flag = is_damaged.clone();
    let on_get = move |key: &[u8]| match flag.swap(false, SeqCst) {
        true => Err(Failure::Damaged(key_hash(key)..=key_hash(key))),
        false => Ok(()),
    };
    let faults = Arc::new(Faults { on_get: Some(Box::new(on_get)), ..Faults::default() });
    let socket = cluster.directory.join("control").display().to_string();
    let admin = AdminOptions::default().control(&socket).http("").reload(|| {
        let mut config = henge::Config::new(henge::Preset::Lan);
        config.set("name", "a")?.set("insecure", "yes")?.set("gossip.fanout", "7")?;
        Ok(config)
    });
    let measure = |space: &mut Space| space.stored_bytes = 1;
    let a = builder(&cluster.config("a", None))
        .admin(admin)
        .measure_space(measure)
        .open(memory(&faults))?;
    let join = |name| builder(&cluster.config(name, Some(&a))).open(memory(&faults));
    let (b, _c) = (join("b")?, join("c")?);
    assert!(b.wait_ready(PATIENCE));
    until(|| matches!(b.client().topology(), Ok(Topology { members: 3, is_settled: true, .. })));
    a.client().put("k", "v").wait()?;
    is_damaged.store(true, SeqCst);
    until(|| {
        b.client().get("k").wait() == Ok(some("v")) && !faults.discarded.lock().unwrap().is_empty()
    });
    assert_eq!(faults.discarded.lock().unwrap()[0], key_hash(b"k")..=key_hash(b"k"));

    for (command, wanted) in [("reload", "gossip.fanout"), ("leave", "")] {
        let done = std::process::Command::new("henge")
            .args(["-s", a.control().unwrap(), command])
            .output()?;
        let said = String::from_utf8([done.stdout, done.stderr].concat())?;
        assert!(said.contains(wanted), "henge {command}: {said}");
    }
    a.wait()?;
    assert_eq!(a.client().get("k").wait(), Err(NotExecuted(Stopped)));
    assert!(a.client().topology().is_err());
    until(|| b.client().get("k").wait() == Ok(some("v")));
    Ok(())
}
