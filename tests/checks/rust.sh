#!/usr/bin/env bash
# rust.sh PREFIX: the Rust crate's tests and doctests, and its client on Debian's tokio, linked against
# the tree that is installed in PREFIX. Also checks that the raw bindings are current.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"
libdir=$(dirname "$(find "$1" -name libhenge.so)")
export PATH=$1/bin:$PATH LD_LIBRARY_PATH=$libdir PKG_CONFIG_PATH=$libdir/pkgconfig HENGE_USE_SYSTEM=1
export CARGO_HOME=$scratch/cargo RUST_BACKTRACE=0 CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false
cd "$scratch" || exit 1

expect 0 "" "$top/tools/dev/rust-bindings" --check

# A copy of the crate gets the dependencies, so that the crate itself needs no registry.
mkdir -p bindings cargo
cp -r "$top/bindings/rust" bindings
cd bindings/rust || exit 1
expect 0 "" cargo tree --offline --locked --all-features
cat >>Cargo.toml <<'END_OF_MANIFEST'

[dev-dependencies]
log = "0.4"
tokio = { version = "1", default-features = false, features = ["rt-multi-thread", "time"] }

[[test]]
name = "slow_logger"
path = "tests/log/slow_logger.rs"

[[test]]
name = "tokio"
path = "tests/tokio/runtimes.rs"
END_OF_MANIFEST
cat >"$CARGO_HOME/config.toml" <<'END_OF_CONFIG'
[source.crates-io]
replace-with = "debian"

[source.debian]
directory = "/usr/share/cargo/registry"
END_OF_CONFIG
expect 0 "" cargo build --offline --features replica --benches
expect 0 "" cargo test --offline --features replica --no-fail-fast
for name in changes_reach_another_member callbacks_answer_the_operator the_example_passes_both_checks \
    a_stop_completes_every_task a_blocked_logger_does_not_hold_up_the_node; do
    [[ $said == *"$name ... ok"* ]] || fail "$name has not passed"
done
[ "$failures" -eq 0 ] || printf '%s\n' "$said"
finish
