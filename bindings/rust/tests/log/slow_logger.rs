//! Logging through the `log` crate. tests/checks/rust.sh adds the dependency, and runs this.

use henge::{Config, Error, Node, Preset, Severity};
use std::{sync::Mutex, thread, time::Duration};

struct Logger(Mutex<String>);

impl log::Log for Logger {
    fn enabled(&self, _: &log::Metadata) -> bool {
        true
    }
    fn log(&self, record: &log::Record) {
        *self.0.lock().unwrap() += &format!("{} {}\n", record.level(), record.args());
    }
    fn flush(&self) {}
}

static LOGGER: Logger = Logger(Mutex::new(String::new()));

#[test]
fn a_blocked_logger_does_not_hold_up_the_node() -> Result<(), Error> {
    log::set_logger(&LOGGER).unwrap();
    log::set_max_level(log::LevelFilter::Info);
    henge::log_to_log_crate!();
    let blocked = LOGGER.0.lock().unwrap();
    let mut config = Config::new(Preset::Local);
    config.set("name", "a")?.set("bind", "127.0.0.1:0")?.set("insecure", "yes")?;
    let node = Node::open(&config, 0)?;
    node.define_condition("shop.closed", Severity::Warning, false)?;
    for _ in 0..1100 {
        node.raise_condition("shop.closed", "it is late", "wait")?;
        node.clear_condition("shop.closed")?;
    }
    drop(blocked);
    for wanted in ["WARN a: ", "it is late", "lines dropped"] {
        let is_logged = |_| {
            thread::sleep(Duration::from_millis(10));
            LOGGER.0.lock().unwrap().contains(wanted)
        };
        assert!((0..6000).any(is_logged), "{wanted}");
    }
    Ok(())
}
