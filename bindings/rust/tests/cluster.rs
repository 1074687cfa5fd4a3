//! Two nodes on loopback: one changes, and the other observes it.

use henge::{Config, Error, Event, EventKind, Events, Node, Preset, RingState};
use henge::{Follower, Health, Publisher, RingMember, Section, Severity};
use std::time::{Duration, Instant};
use std::{fs, sync::Arc, thread};

const PATIENCE: Duration = Duration::from_secs(60);

fn open(name: &str, seed: Option<&Node>) -> Result<Node, Error> {
    open_with(&mut Config::new(Preset::Local), name, seed)
}

fn open_with(config: &mut Config, name: &str, seed: Option<&Node>) -> Result<Node, Error> {
    config.set("name", name)?.set("bind", "127.0.0.1:0")?.set("insecure", "yes")?;
    if let Some(seed) = seed {
        let address = seed.reader()?.section().members().next().unwrap().address();
        config.set("join", &address.to_string())?;
    }
    Node::open(config, 60_000)
}

/// Consumes events until one satisfies the condition.
fn expect(events: &mut Events, mut is_wanted: impl FnMut(&Event) -> bool) -> Event {
    let start = Instant::now();
    loop {
        let event = events.recv_timeout(PATIENCE.saturating_sub(start.elapsed())).unwrap();
        let event = event.expect("the event did not arrive");
        if is_wanted(&event) {
            return event;
        }
    }
}

/// The ring state and the disk of the member "b", as `node` sees them.
fn state_of_b(node: &Node) -> (RingState, Option<String>) {
    let mut reader = node.reader().unwrap();
    let view = reader.section();
    let member = view.members().find(|member| member.name() == "b").unwrap();
    (member.ring_state(), member.metadata("disk").map(String::from))
}

#[test]
fn a_reader_recovers_from_a_leaked_section() -> Result<(), Error> {
    let node = open("a", None)?;
    let mut reader = node.reader()?;
    std::mem::forget(reader.section());
    assert_eq!(reader.section().members().count(), 1);
    std::mem::forget(reader.section()); // dropping the reader ends this one
    Ok(())
}

#[test]
fn batches_agree_with_single_lookups() -> Result<(), Error> {
    let a = open("a", None)?;
    let b = open("b", Some(&a))?;
    let keys: Vec<_> = (0..100).map(|i| format!("key{i}")).collect();
    let mut reader = b.reader()?;
    let view = reader.section();
    let batches: Vec<_> = view.locate_many(&keys, 3).zip(view.route_many(&keys, 3)).collect();
    assert_eq!(batches.len(), keys.len());
    for (key, (located, route)) in keys.iter().zip(batches) {
        let names = route.owners().map(|owner| view.member(owner.slot).unwrap().name());
        assert!(names.eq(view.owners(key.as_bytes(), 3).map(|owner| owner.name())));
        assert_eq!(route.pending().count(), 0);
        let slot = route.owners().find(|owner| owner.is_up).unwrap().slot;
        assert!(!view.is_unreachable(slot));
        for found in [located.unwrap(), view.locate(key.as_bytes(), 3).unwrap()] {
            assert_eq!((found.slot(), found.id()), (slot, view.endpoint(slot).unwrap().id()));
            assert_eq!(found.address(), view.member(slot).unwrap().address());
        }
    }
    for (key, batched) in keys.iter().zip(view.locate_all_many(&keys, 3)) {
        for found in [batched, view.locate_all(key.as_bytes(), 3)] {
            let addresses = found.current().map(|(_, endpoint)| endpoint.unwrap().address());
            assert!(addresses.eq(view.owners(key.as_bytes(), 3).map(|owner| owner.address())));
            assert_eq!(found.pending().count(), 0);
        }
    }
    Ok(())
}

#[test]
fn batches_of_any_size_list_pending_owners_and_survive_an_empty_ring() -> Result<(), Error> {
    let router = open_with(Config::new(Preset::Local).set("weight", "0")?, "router", None)?;
    let keys: Vec<_> = (0..70).map(|size| vec![size as u8; size]).collect();
    let mut reader = router.reader()?;
    let view = reader.section();
    assert_eq!(view.locate_many(&keys, 3).filter(Option::is_none).count(), keys.len());
    for found in view.locate_all_many(&keys, 3).chain([view.locate_all(b"key", 3)]) {
        assert_eq!(found.current().chain(found.pending()).count(), 0);
    }
    assert!(view.route_many(&keys, 3).all(|route| route.owners().count() == 0));
    drop(view);

    let mut members: Vec<_> = (0..12).map(|i| RingMember::new(&format!("m{i}"))).collect();
    members[0].ring_state = RingState::Draining;
    router.install_ring(1, &members)?;
    let view = reader.section();
    let mut pending = 0;
    for (count, replicas) in [(0, 3), (1, 3), (32, 1), (33, 8), (70, 3)] {
        let batch = &keys[..count];
        assert_eq!(view.locate_all_many(batch, replicas).count(), count);
        for (found, route) in
            view.locate_all_many(batch, replicas).zip(view.route_many(batch, replicas))
        {
            assert!(found.current().map(|(owner, _)| owner).eq(route.owners()));
            assert!(found.pending().map(|(owner, _)| owner).eq(route.pending()));
            assert_eq!(found.current().count(), replicas);
            pending += found.pending().count();
        }
    }
    assert!(pending > 0);
    Ok(())
}

#[test]
fn nearby_lookups_stay_in_the_zone() -> Result<(), Error> {
    let a = open_with(Config::new(Preset::Local).set("zone", "east")?, "a", None)?;
    let b = open_with(Config::new(Preset::Local).set("zone", "west")?, "b", Some(&a))?;
    let keys: Vec<_> = (0..100).map(|key| [key]).collect();
    let mut reader = b.reader()?;
    let start = Instant::now();
    while reader.section().owners(b"key", 2).count() < 2 {
        assert!(start.elapsed() < PATIENCE);
        thread::sleep(Duration::from_millis(10));
    }
    let view = reader.section();
    let is_b =
        |found: Option<henge::Endpoint>| view.member(found.unwrap().slot()).unwrap().name() == "b";
    assert!(view.locate_many(&keys, 2 | henge::NEARBY).all(is_b));
    assert!(keys.iter().all(|key| is_b(view.locate(key, 2 | henge::NEARBY))));
    assert!(!view.locate_many(&keys, 1 | henge::NEARBY).all(is_b));
    Ok(())
}

#[test]
fn changes_reach_another_member() -> Result<(), Error> {
    let a = open("a", None)?;
    let mut events = a.events(1024)?;
    let b = open("b", Some(&a))?;
    let joined = expect(&mut events, |event| event.kind == EventKind::MemberJoined);
    assert_eq!(joined.name, "b");
    assert!(joined.address.unwrap().ip().is_loopback());
    assert!(expect(&mut events, |event| event.kind == EventKind::TopologyChanged).ring_version > 0);

    for name in ["b", "unknown", "a\0b"] {
        a.hint_failure(name); // wrong hints must not disturb what follows
    }
    b.set_metadata("disk", "ssd")?;
    expect(&mut events, |_| state_of_b(&a).1.as_deref() == Some("ssd"));
    b.remove_metadata("disk")?;
    expect(&mut events, |_| state_of_b(&a).1.is_none());
    b.drain()?;
    expect(&mut events, |_| state_of_b(&a).0 == RingState::Draining);
    b.activate()?;
    expect(&mut events, |_| state_of_b(&a).0 == RingState::Active);
    assert!(b.leave(60_000)?);
    assert_eq!(expect(&mut events, |event| event.kind == EventKind::MemberLeft).name, "b");
    Ok(())
}

#[test]
fn a_node_that_has_prepared_its_restart_does_not_leave() -> Result<(), Error> {
    let a = open("a", None)?;
    let mut events = a.events(1024)?;
    let b = open("b", Some(&a))?;
    assert!(!b.prepare_restart(0)? && b.prepare_restart(60_000)?);
    drop(b);
    let end = expect(&mut events, |event| {
        [EventKind::MemberSuspected, EventKind::MemberLeft].contains(&event.kind)
    });
    assert_eq!(end.kind, EventKind::MemberSuspected);
    Ok(())
}

#[test]
fn the_application_raises_a_condition() -> Result<(), Error> {
    let node = open("a", None)?;
    assert!(node.define_condition("down", henge::Severity::Critical, true).is_err());
    assert!(node.raise_condition("shop.down", "db1 is down", "start it").is_err());
    node.define_condition("shop.down", henge::Severity::Critical, true)?;
    assert!(node.define_condition("shop.down", henge::Severity::Warning, true).is_err());
    node.raise_condition("shop.down", "db1 is down", "start it")?;
    node.clear_condition("shop.down")?;
    Ok(())
}

#[test]
fn an_idle_queue_times_out() -> Result<(), Error> {
    let node = open("a", None)?;
    assert!(node.events(16)?.recv_timeout(Duration::from_millis(20))?.is_none());
    Ok(())
}

#[test]
fn bad_metadata_is_rejected() -> Result<(), Error> {
    let node = open("a", None)?;
    let error = node.set_metadata("disk", &"x".repeat(2000)).unwrap_err();
    assert!(error.to_string().contains("\"disk\""), "{error}");
    assert!(node.set_metadata("disk", "a\0b").is_err());
    Ok(())
}

fn until(mut condition: impl FnMut() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < PATIENCE);
        thread::sleep(Duration::from_millis(10));
    }
}

/// The first live owner of each of 100 keys, as a string of their one-letter names.
fn servers(view: &Section<'_>) -> String {
    let name = |key| Some(view.member(view.locate(&[key], 2)?.slot())?.name());
    (0..100).map(|key| name(key).unwrap_or("-")).collect()
}

#[test]
fn an_owned_reader_moves_into_a_thread_and_keeps_its_node() -> Result<(), Error> {
    let node = Arc::new(open("a", None)?);
    let (mut reader, watchdog) = (node.owned_reader()?, node.owned_watchdog()?);
    let weak = Arc::downgrade(&node);
    drop(node);
    let worker = thread::spawn(move || {
        watchdog.progress();
        drop(watchdog);
        servers(&reader.section())
    });
    assert_eq!(worker.join().unwrap(), "a".repeat(100));
    assert!(weak.upgrade().is_none());
    Ok(())
}

#[test]
fn an_installed_ring_is_looked_up_by_hash() -> Result<(), Error> {
    let node = open("a", None)?;
    let mut reader = node.reader()?;
    let own = reader.section().members().next().unwrap().ring_member();
    let ring = [own, RingMember { weight: 2, ..RingMember::new("absent") }];
    assert!(node.install_ring(7, &ring)? && !node.install_ring(6, &ring)?);
    assert!(node.install_ring(7, &ring[..1]).is_err());
    assert!(node.install_ring(8, &[RingMember::new("a\0")]).is_err());

    let view = reader.section();
    let hashes: Vec<_> = (0..100).map(|key| henge::key_hash(&[key])).collect();
    let is_own: Vec<_> = (0..100).map(|key| view.locate(&[key], 1).is_some()).collect();
    assert!(view.installed_version() == 7 && is_own.contains(&true) && is_own.contains(&false));
    assert!(view.locate_hashes(&hashes, 1).map(|found| found.is_some()).eq(is_own.clone()));
    for (i, route) in view.route_hashes(&hashes, 2).enumerate() {
        assert!(route.owners().map(|owner| owner.is_up).eq([is_own[i], !is_own[i]]));
        assert_eq!(view.locate_hash(hashes[i], 1).is_some(), is_own[i]);
        assert_eq!(view.owners_of_hash(hashes[i], 1).count() == 1, is_own[i]);
    }
    drop(view);
    assert!(node.install_ring(8, &[])?);
    assert_eq!(reader.section().installed_version(), 0);
    Ok(())
}

#[test]
fn a_member_has_a_majority_until_it_leaves() -> Result<(), Error> {
    let a = open("a", None)?;
    let b = open("b", Some(&a))?;
    until(|| b.has_majority());
    assert_eq!(b.absences(), 0);
    b.leave(60_000)?;
    until(|| !b.has_majority());
    Ok(())
}

#[test]
fn health_reaches_another_member() -> Result<(), Error> {
    let a = open("a", None)?;
    let b = open_with(Config::new(Preset::Local).set("health.stall_ms", "200")?, "b", Some(&a))?;
    let mut reader = a.reader()?;
    let mut await_serving = |wanted| {
        until(|| {
            let view = reader.section();
            let is_serving = view.members().nth(1).map(|member| member.is_serving());
            is_serving == Some(wanted) && servers(&view).contains('b') == wanted
        })
    };
    for is_serving in [true, false, true] {
        b.set_serving(is_serving)?;
        await_serving(is_serving);
    }
    let watchdog = b.watchdog()?;
    watchdog.progress();
    await_serving(false);
    watchdog.idle();
    await_serving(true);

    b.set_health(Health::Failing)?;
    until(|| reader.section().members().any(|b| b.health() == Health::Failing && b.is_reduced()));
    until(|| {
        let conditions = a.conditions().unwrap();
        conditions.iter().any(|c| c.name == "members_failing" && c.severity == Severity::Warning)
    });
    Ok(())
}

#[test]
fn a_follower_outlives_its_publisher_and_a_damaged_file() -> Result<(), Error> {
    let directory = std::env::temp_dir().join(format!("henge-follower-{}", std::process::id()));
    fs::create_dir_all(&directory).unwrap();
    let path = directory.join("view");
    let mut follower = Follower::new(&path)?;
    assert!(follower.refresh(0).is_err() && follower.age().is_none());
    assert_eq!(servers(&follower.view()), "-".repeat(100));
    let mut config = Config::new(Preset::Local);
    config.set("view_file", path.to_str().unwrap())?.set("weight", "0")?;
    for name in ["a", "b"] {
        let server = open(name, None)?;
        let publisher = open_with(&mut config, "router", Some(&server))?;
        until(|| {
            matches!(follower.refresh(0), Ok(Publisher::Running))
                && servers(&follower.view()) == name.repeat(100)
        });
        follower.health()?;
        drop(publisher);
        assert_eq!(follower.refresh(0)?, Publisher::Stopped);
        assert!(follower.health().unwrap_err().to_string().contains("shut down"));
        fs::write(&path, "damaged").unwrap();
        assert!(follower.refresh(0).is_err() && follower.age().is_some());
        assert_eq!(servers(&follower.view()), name.repeat(100));
        fs::remove_file(&path).unwrap(); // a new publisher would take it for an unrelated file
    }
    fs::remove_dir_all(directory).unwrap();
    Ok(())
}

#[test]
fn a_node_without_threads_is_dropped_on_any_thread() -> Result<(), Error> {
    let node = open_with(Config::new(Preset::Local).set("threads", "0")?, "a", None)?;
    let dropper = thread::spawn(move || drop(node));
    until(|| dropper.is_finished());
    Ok(())
}
