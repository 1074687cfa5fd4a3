#!/usr/bin/env bash
# keys.sh [SECONDS]: `henge keys` on real daemons: the three steps, restarts, members that were down, a
# data_dir that cannot be written. With SECONDS it first changes the key every 5 s for so long.
. "$(dirname "$0")/common.sh"

henge cluster up -n 5 --dir "$work" -- --preset lan --probe-timeout-min-ms 500 >/dev/null
cd "$work"
configured=$(echo ./*key)
(umask 022 && henge keygen >redirected)
expect 0 600 stat -c %a redirected
cp "$configured" old
keys_of() { henge -s "$work/$1.sock" keys list; }
install() {
    rm -f new
    henge keygen --like old new
    says 0 "" henge keys install new "$@" || true # the callers check the outcome
}
replace() {
    expect 0 'in use' henge keys use new
    expect 0 'in use' henge keys remove old
    mv new old
}

for _ in $(seq $((${1:-0} / 5))); do
    sleep 5 &
    install
    replace
    wait $!
done
for name in n1 n2 n3 n4 n5; do
    expect 0 '"packets_forged": 0,' henge info --json --on $name
done
[ -z "${1:-}" ] || echo "$(henge keys list --json), suspicions: $(cat ./*.log | grep -c suspected)"

expect 2 'missing key file' henge keys use
expect 1 nowhere henge keys install nowhere
expect 1 'is in use' henge keys remove old
expect 0 'key_file of every member' henge keys use old
expect 0 'nothing has changed' henge keys remove 0123456789abcdef

# n5 misses all steps, n4 all but the first. n3 cannot save the keys at first.
henge cluster stop n5 --dir "$work" >/dev/null
data=$(dirname "$(find . -name n3.generation)")
mkdir "$data/n3.keys.new"
install --timeout 3
eventually 1 'n3 has not confirmed' henge keys use new --timeout 1
rmdir "$data/n3.keys.new"
eventually 0 'all 4 live members' henge keys install new
expect 0 600 stat -c %a "$data/n3.keys"
expect 1 '' grep "$(sed -n 's/^key = //p' new)" n1.log
henge cluster stop n4 --dir "$work" >/dev/null
replace
present=$(keys_of n1)

henge cluster kill n3 --dir "$work" >/dev/null
for name in n3 n4; do # their key_file is still the first key
    expect 0 '' henge cluster start $name --dir "$work"
    eventually 0 "$present" keys_of $name
done
eventually 0 '' henge wait --alive 4

start_n5() {
    henged --name n5 --bind 127.0.0.1:0 --key-file "$1" --control "$work/n5.sock" --data-dir "$data" \
        --join "$(henge info | grep -om 1 '127.0.0.1:[0-9]*')" 2>>n5.log &
    own=$!
}
start_n5 "$configured"
eventually 0 'does not answer' cat n5.log
expect 0 '"members_alive": 1,' henge -s n5.sock info --json
kill $own && wait $own
start_n5 old
eventually 0 '' henge wait --alive 5
