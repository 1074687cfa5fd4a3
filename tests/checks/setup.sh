#!/usr/bin/env bash
# tools/setup installs or names what is missing and nothing else. It runs with a mock apt, and sees
# this machine's programs and libraries, apart from dpkg and those that a case has removed.
. "$(dirname "$0")/common.sh"
export scratch
mkdir "$scratch/"{bin,apt,libraries,packages}
# The system's own toolchain may be too old.
for program in cc cmake g++; do
    ln -s "$(command -v $program)" "$scratch/bin/"
done
for directory in /usr/bin ${PATH//:/ }; do
    find "$directory/" -mindepth 1 -maxdepth 1 ! -name 'dpkg*' ! -name 'apt*' ! -name sudo ! -name systemctl \
        -exec ln -s -t "$scratch/bin" {} + 2>/dev/null || true
done
library_path=${PKG_CONFIG_PATH:-}:$(pkg-config --variable pc_path pkg-config)
for directory in ${library_path//:/ }; do
    ln -s -t "$scratch/libraries" "$directory"/*.pc 2>/dev/null || true
done

cat >"$scratch/apt/apt-get" <<'END'
#!/bin/bash
echo "$*" >>"$scratch/apt.log"
[[ $* =~ \ install\ (.*) ]] || exit 0
cd "$scratch/packages"
ls ${BASH_REMATCH[1]} || exit 100
for package in ${BASH_REMATCH[1]}; do tar -xf "$package" -C "$scratch"; done
END
printf '#!/bin/sh\nwhile [ "${1#-}" != "$1" ]; do shift; done\nexec "$@"\n' >"$scratch/apt/sudo"
printf '#!/bin/sh\necho "$*" >>"$scratch/services"\n' >"$scratch/apt/systemctl"
chmod +x "$scratch/apt/"*

remove() { (cd "$scratch" && tar -cf "packages/$1" --remove-files $2); } # PACKAGE PATTERN
setup() { PATH=$1 PKG_CONFIG_PATH='' PKG_CONFIG_LIBDIR=$scratch/libraries "$top/tools/setup" "${@:2}"; }
with_apt() { setup "$scratch/apt:$scratch/bin" "$@"; }
without_apt() { setup "$scratch/bin" "$@"; }

expect 0 "setup: nothing to install" without_apt --tests
expect 0 "setup: nothing to install" with_apt
[ ! -e "$scratch/apt.log" ] || fail "apt-get was called with nothing to install"

remove libck-dev libraries/ck.pc
remove ninja-build bin/ninja
expect 1 "library ck " without_apt
[[ $said == *"program ninja "* && $said != *sodium* ]] || fail "the list of what is missing is wrong"
expect 0 "setup: installing" with_apt
grep -q " install libck-dev ninja-build$" "$scratch/apt.log" || fail "other packages were installed"

remove prometheus bin/prometheus
remove etcd-server bin/etcd
expect 0 "setup: nothing to install" with_apt --quick-tests
remove libcriterion-dev libraries/criterion.pc
expect 0 "setup: nothing to install" with_apt --demo
expect 1 "library criterion" without_apt --quick-tests
expect 0 "setup: installing etcd-server libcriterion-dev prometheus" with_apt --tests
grep -q "disable prometheus.service" "$scratch/services" || fail "the Prometheus server stays enabled"
grep -q "disable etcd.service" "$scratch/services" || fail "the etcd server stays enabled"

# An optional library that apt does not have does not stop the demo.
rm "$scratch"/libraries/lua*
remove liburing-dev libraries/liburing.pc
expect 0 "library liburing" without_apt --demo --quick-tests
remove libck-dev libraries/ck.pc
expect 0 "library lua5.1" with_apt --demo
expect 1 "could not install: liblua5.1-0-dev" with_apt
[ -e "$scratch/libraries/liburing.pc" ] || fail "an available optional library was not installed"
expect 1 "apt-get failed" with_apt --tests

# The build accepts what the demo's first stage accepts, even if Criterion happens to be installed.
rm -f "$scratch"/libraries/{libcurl,libmicrohttpd,lmdb,openssl,rocksdb}.pc
expect 0 "setup: nothing to install" without_apt --runtime
expect 0 "building without the tests" env PKG_CONFIG_PATH='' PKG_CONFIG_LIBDIR="$scratch/libraries" \
    cmake -S "$top" -B "$scratch/build" -G Ninja

rm "$scratch/bin/cmake"
printf '#!/bin/sh\necho cmake version 4.3.4\n' >"$scratch/bin/cmake"
printf '#!/bin/sh\necho "cc (Debian 9.5.0-3) 9.5.0"\n' >"$scratch/bin/old-cc"
printf '#!/bin/sh\necho Debian clang version 19.1.7\n' >"$scratch/bin/clang-19"
chmod +x "$scratch/bin/"{cmake,old-cc,clang-19}
expect 1 "cmake 4.4 or later" without_apt --runtime
CC=old-cc expect 1 "old-cc 16 or later" without_apt --runtime
CC=clang-19 expect 1 "clang-19 22 or later" without_apt --runtime

expect 0 "libcriterion-dev" without_apt --list
expect 0 "cppcheck" without_apt --list --checks
expect 0 "golang-github-hashicorp-memberlist-dev" without_apt --list --peers
expect 2 "unknown option" without_apt --everything
finish
