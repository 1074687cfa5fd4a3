//! Operates a node with the `henge` command, which must be in PATH.
#![cfg(feature = "admin")]

use henge::admin::{Admin, AdminOptions};
use henge::{Config, Error, Node, Preset};
use std::io::{Read, Write};
use std::{net::TcpStream, process::Command, sync::Arc};

fn config() -> Result<Config, Error> {
    let mut config = Config::new(Preset::Local);
    config.set("name", "a")?.set("bind", "127.0.0.1:0")?.set("insecure", "yes")?;
    Ok(config)
}

fn expect_command(admin: &Admin, command: &str, wanted: &str) {
    let done = Command::new("henge").args(["-s", admin.control().unwrap(), command]).output().unwrap();
    let said = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
    assert!(said.contains(wanted), "henge {command}: {said}");
}

/// Retries, because a callback may miss its deadline on a busy machine.
fn expect_page(admin: &Admin, path: &str, wanted: &str) {
    let address = admin.url().unwrap().trim_start_matches("http://").trim_end_matches('/');
    let mut response = String::new();
    for _ in 0..30 {
        let mut stream = TcpStream::connect(address).unwrap();
        write!(stream, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
        stream.read_to_string(&mut response).unwrap();
        if response.contains(wanted) {
            return;
        }
        std::thread::sleep(std::time::Duration::from_millis(500));
    }
    panic!("{path} lacks {wanted}: {response}");
}

#[test]
fn callbacks_answer_the_operator() -> Result<(), Error> {
    let socket = std::env::temp_dir().join(format!("henge-rust-{}.sock", std::process::id()));
    let socket = socket.to_str().unwrap();
    let node = Arc::new(Node::open(&config()?, 0)?);
    let draining = node.clone();
    let options = AdminOptions::default()
        .control(socket)
        .http("0")
        .metrics(|out| out.gauge("app_items", "Items.", &[("kind", "a")], 1.5))
        .ready(|| Err("the cache is cold".into()))
        .drain(move || Ok(draining.drain()?))
        .leave(|| panic!("on purpose"))
        .reload(|| {
            let mut config = config()?;
            config.set("gossip.fanout", "7")?;
            Ok(config)
        });
    let admin = Admin::open(&node, &config()?, options)?;
    expect_page(&admin, "/metrics", "app_items{node=\"a\",kind=\"a\"} 1.5");
    expect_page(&admin, "/readyz", "the cache is cold");
    expect_command(&admin, "drain", "a is draining");
    expect_command(&admin, "leave", "the callback panicked");
    expect_command(&admin, "activate", "does not support");
    expect_command(&admin, "reload", "gossip.fanout");
    let second = Admin::open(&node, &config()?, AdminOptions::default().control(socket).http(""));
    assert!(second.err().unwrap().to_string().contains("is listening on"));
    Ok(())
}
