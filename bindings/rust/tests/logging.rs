//! The default log. The test runs itself in a child process, whose stderr it controls.

use henge::{Config, Error, Node, Preset, Severity};
use std::process::{self, Command, Output, Stdio};
use std::{env, fs::File, panic};

const IS_CHILD: &str = "LOGGING_TEST_CHILD";

fn warn() -> Result<(), Error> {
    panic::set_hook(Box::new(|_| process::exit(1))); // as with panic = "abort"
    let mut config = Config::new(Preset::Local);
    config.set("name", "a")?.set("bind", "127.0.0.1:0")?.set("insecure", "yes")?;
    let node = Node::open(&config, 0)?;
    node.define_condition("shop.closed", Severity::Warning, false)?;
    node.raise_condition("shop.closed", "it is late", "wait")
}

fn run_child(stderr: Stdio) -> Output {
    let mut child = Command::new(env::current_exe().unwrap());
    child.arg("--nocapture").env(IS_CHILD, "1").stderr(stderr).output().unwrap()
}

#[test]
fn warnings_go_to_stderr_and_a_failed_write_is_harmless() {
    if env::var_os(IS_CHILD).is_some() {
        return warn().unwrap();
    }
    assert!(String::from_utf8_lossy(&run_child(Stdio::piped()).stderr).contains("it is late"));
    let full = File::options().write(true).open("/dev/full").unwrap();
    assert!(run_child(full.into()).status.success());
}
