//! Two nodes on loopback: one changes, and the other observes it.

use henge::{Config, Error, Event, EventKind, Events, Node, Preset, RingState};
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(60);

fn open(name: &str, seed: Option<&Node>) -> Result<Node, Error> {
    let mut config = Config::new(Preset::Local);
    config.set("name", name)?.set("bind", "127.0.0.1:0")?.set("insecure", "yes")?;
    if let Some(seed) = seed {
        let address = seed.reader()?.section().members().next().unwrap().address();
        config.set("join", &address.to_string())?;
    }
    Node::open(&config, 60_000)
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
        for found in [located.unwrap(), view.locate(key.as_bytes(), 3).unwrap()] {
            assert_eq!((found.slot(), found.id()), (slot, view.endpoint(slot).unwrap().id()));
            assert_eq!(found.address(), view.member(slot).unwrap().address());
        }
    }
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
