//! The client on tokio. The crate has no dependencies, so tests/checks/rust.sh supplies a manifest.
#![forbid(unsafe_code)]

#[path = "../support/mod.rs"]
mod support;

use henge::replica::{Cause, OperationError, Scan};
use std::{sync::Arc, time::Duration};
use support::*;
use tokio::runtime::Builder;

#[test]
fn tasks_increment_one_key_with_conditional_writes() {
    for mut builder in [Builder::new_current_thread(), Builder::new_multi_thread()] {
        let (_cluster, server) = alone(&Arc::default(), |all| all.shards(2));
        let runtime = builder.build().unwrap();
        let increment = |client: henge::replica::Client| async move {
            for _ in 0..1000 {
                let (old, info) = client.get("count").with_info().await?;
                let new = [old.map_or(1, |old| old[0] + 1)];
                match client.put("count", &new).if_version(info.version).await {
                    Err(OperationError::NotExecuted(Cause::Stale(_))) => {}
                    result => return result,
                }
            }
            panic!("the key is always stale");
        };
        let tasks: Vec<_> = (0..50).map(|_| runtime.spawn(increment(server.client()))).collect();
        runtime.block_on(async {
            for task in tasks {
                task.await.unwrap().unwrap();
            }
            assert_eq!(server.client().get("count").await, Ok(Some(vec![50])));
            let mut keys = Vec::new();
            let mut next = Some(Scan::all());
            while let Some(scan) = next {
                let page = server.client().scan(&scan).await.unwrap();
                keys.extend(page.entries.into_iter().map(|entry| entry.key));
                next = page.next;
            }
            keys.sort();
            assert_eq!(keys, [b"count", b"first"]);
        });
    }
}

#[test]
fn futures_are_dropped_by_a_timeout_and_by_a_shutdown() {
    let faults = Arc::<Faults>::default();
    let (_cluster, server) = alone(&faults, |all| all);
    let runtime = Builder::new_current_thread().enable_time().build().unwrap();
    *faults.held_syncs.lock().unwrap() = Some(Vec::new());
    let client = server.client();
    runtime.spawn(async move { client.put("aborted", "1").await });
    runtime.block_on(async {
        let (client, brief) = (server.client(), Duration::from_millis(20));
        assert!(tokio::time::timeout(brief, client.put("late", "1")).await.is_err());
    });
    drop(runtime);
    faults.await_held_sync().succeed();
    assert_eq!(server.client().exists("late").wait(), Ok(true));
}

#[test]
fn a_stop_completes_every_task() {
    let (_cluster, server) = alone(&Arc::default(), |all| all.shards(2));
    let runtime = Builder::new_multi_thread().build().unwrap();
    let write = |client: henge::replica::Client, key: u8| async move {
        for _ in 0..u32::MAX {
            client.put(&[key], "v").await?;
        }
        Ok::<_, OperationError>(())
    };
    let tasks: Vec<_> = (0..64).map(|key| runtime.spawn(write(server.client(), key))).collect();
    until(|| server.client().stats().unwrap().operations_done > 1000);
    drop(server);
    for task in tasks {
        assert_eq!(runtime.block_on(task).unwrap().unwrap_err().cause(), Cause::Stopped);
    }
}
