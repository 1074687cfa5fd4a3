#!/usr/bin/env bash
# The units' sandboxes, the shipped settings, the slow alerts, the Debian postrm script and the container entrypoint.
# tests/integration/service.py runs the unit's commands, and packaging/test installs the real packages.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"
packaging=$top/packaging

# The threshold is in tenths.
expect 0 "Overall exposure" systemd-analyze security --offline=true --threshold=20 "$packaging/henged.service"
if [ -z "${WITHOUT_REPLICATION:-}" ]; then
    expect 0 "Overall exposure" systemd-analyze security --offline=true --threshold=20 "$top/replication/examples/kv/deploy/kv.service"
    sed 's/@package@/henge-kv/g; s/@engine@/kv/' "$top/replication/packaging/server/service.in" >"$scratch/henge-kv.service"
    expect 0 "Overall exposure" systemd-analyze security --offline=true --threshold=20 "$scratch/henge-kv.service"
fi
expect 0 SUCCESS promtool test rules "$top/tests/checks/alerts.yml"

# Machines that were reinstalled from a file with topology.init_members would start an empty cluster.
# So only what runs a whole cluster on one machine may set it.
found=$(grep -rsilE '^[^#]*init[-_]members' "$top"/{,replication/}{examples,packaging} \
    --exclude='*.md' --exclude-dir=man --exclude='compose*.yaml' --exclude=practice.sh --exclude=run || true)
[ -z "$found" ] || fail "topology.init_members is set in $found"

# postinst enables the service exactly if it is not `debian-installed`.
export DPKG_ROOT=$scratch/root DPKG_MAINTSCRIPT_PACKAGE=henge
unit=$DPKG_ROOT/lib/systemd/system/henged.service
link=$DPKG_ROOT/etc/systemd/system/multi-user.target.wants/henged.service
install_service() {
    install -D "$packaging/henged.service" "$unit"
    install -D /dev/null "$DPKG_ROOT/etc/henge/cluster.key"
    deb-systemd-helper --quiet debian-installed henged.service || deb-systemd-helper enable henged.service
}
remove_service() {
    rm -f "$unit"
    expect 0 "" "$packaging/postrm" "$1"
}
install_service
remove_service remove
[ ! -L "$link" ] || fail "remove leaves a dangling link"
install_service
[ -L "$link" ] || fail "an enabled service is disabled after remove and install"
rm "$link" # systemctl disable
remove_service remove
[ -e "$DPKG_ROOT/etc/henge/cluster.key" ] || fail "remove deletes the key"
install_service
[ ! -L "$link" ] || fail "a disabled service is enabled after remove and install"
remove_service purge
[ ! -e "$DPKG_ROOT/etc/henge" ] || fail "purge keeps the key"
install_service
[ -L "$link" ] || fail "the service is disabled after purge and install"

mkdir "$scratch/bin"
printf '#!/bin/sh\nexec printenv "$@"\n' >"$scratch/bin/henged"
printf '#!/bin/sh\necho 192.0.2.1 STREAM\n' >"$scratch/bin/getent"
chmod +x "$scratch/bin/"*
# passed VARIABLE SETTING: the value of a variable as henged receives it.
passed() { env PATH="$scratch/bin:$PATH" "$2" "$packaging/container/entrypoint" "$1" 2>/dev/null; }
longest=$(printf 'n%.0s' {1..63})
[ "$(passed HENGE_ZONE "HENGE_ZONE=$longest")" = "$longest" ] || fail "a valid zone is changed"
first=$(passed HENGE_ZONE "HENGE_ZONE=${longest}1")
second=$(passed HENGE_ZONE "HENGE_ZONE=${longest}2")
[ "${#first}" -eq 63 ] || fail "a long zone becomes '$first'"
[ "$first" != "$second" ] || fail "two long zones become one"
finish
