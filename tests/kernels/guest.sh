#!/bin/busybox sh
# shellcheck shell=dash
# guest.sh VERSION TRANSPORT CASES: process 1 of the guest that run.sh boots, which must have this
# version of Linux. Runs the I/O tests that match the pattern CASES, and then a cluster of three
# daemons, which must choose TRANSPORT.
set -eu
version=$1 transport=$2 cases=$3
export PATH=/bin
/bin/busybox --install -s /bin
trap 'sleep 1; reboot -f' EXIT # the console needs time to drain

fail() {
    tail -n 40 ./*.log || true
    echo "guest: FAILED: $*"
    exit 1
}

set_up() {
    mount -t proc none /proc
    mount -t sysfs none /sys
    mount -t devtmpfs none /dev
    mkdir /dev/shm
    ip link set lo up
    cd /tmp
    uname -a
    [ "$(uname -r | cut -d. -f1,2)" = "$version" ] || fail "this is not Linux $version"
}

run_unit_test() { # PROGRAM
    local code=0 passed
    "$1" --jobs 1 --filter "$cases" --color=never --tap=results >test.log 2>&1 || code=$?
    if [ $code -ne 0 ] || ! grep -q '^ok' results; then
        fail "$1"
    fi
    if [ "$transport" = io_uring ] && grep 'SKIP.*io_uring' results; then
        fail "$1 has skipped io_uring"
    fi
    passed=$(grep '^ok' results | grep -vc '# SKIP') || [ "$transport" != io_uring ] ||
        fail "$1 has run no case"
    echo "$1: $passed passed"
    rm test.log results
}

start() { # NUMBER
    henged --name "n$1" --bind "127.0.0.$1" --join 127.0.0.1 --key-file key --threads "$1" \
        --control "/tmp/n$1.sock" 2>"n$1.log" &
}

wait_for_alive() { # COUNT
    sleep 2
    henge -s /tmp/n1.sock wait --alive "$1" --stable -t 120 || fail "n1 does not see $1 live members"
}

# The guest has no disk, so any iowait is the daemons'.
check_iowait() {
    local before after
    before=$(awk '$1 == "cpu" { print $6 }' /proc/stat)
    sleep 10
    after=$(awk '$1 == "cpu" { print $6 }' /proc/stat)
    [ "$after" -eq "$before" ] || fail "idle daemons caused $((after - before)) ticks of iowait in 10 s"
}

run_cluster() {
    henge keygen key >/dev/null
    start 1
    start 2
    start 3
    wait_for_alive 3
    henge -s /tmp/n1.sock info --all >info.log
    grep -E "^transport +$transport" info.log || fail "the default transport is not $transport"
    [ "$transport" = io_uring ] || grep 'Linux 6.0 or newer' n1.log ||
        fail "the log does not say which kernel io_uring needs"
    check_iowait
    ! grep -E 'is (suspected|dead)' n?.log || fail "a running member was suspected"
    kill -KILL $!
    wait_for_alive 2
    start 3
    wait_for_alive 3
}

set_up
for program in /bin/test_*; do
    run_unit_test "$program"
done
run_cluster
echo "guest: passed"
