#!/usr/bin/env bash
# old_liburing.sh BUILD: if liburing is too old, henge builds with epoll, says so, and exports no
# dependency on liburing. To save time, most objects are taken from BUILD.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"
REUSED_BUILD=$(realpath "$1")
export REUSED_BUILD PKG_CONFIG_PATH=$scratch:$scratch/prefix/lib/pkgconfig:${PKG_CONFIG_PATH:-}
cd "$scratch" || exit 1
printf '%s\n' 'Name: liburing' 'Description: too old' 'Version: 2.1' 'Libs: -luring' >liburing.pc

# No program or test may need liburing either.
expect 0 "*** henge: building WITHOUT io_uring" cmake -S "$top" -B build -G Ninja -DHENGE_WERROR=ON \
    -DCMAKE_INSTALL_LIBDIR=lib -DCMAKE_C_COMPILER_LAUNCHER="$top/tests/checks/reuse_object.sh"
(cd "$top" && grep -rlE --include='*.c' --exclude-dir={build,.git} '^#include .*(liburing|uring_loop)[.]h' -- *) >users
expect 1 "" grep -Ff users build/compile_commands.json

expect 0 "" cmake build -DHENGE_LIBRARY_ONLY=ON
expect 0 "" cmake --build build --parallel 2
expect 0 "" cmake --install build --prefix prefix
expect 1 "" grep -rwE '(lib)?uring' prefix/lib/pkgconfig prefix/lib/cmake

rm prefix/lib/libhenge.so*
read -ra flags < <(pkg-config --static --cflags --libs henge)
expect 0 "" cc "$top/examples/embed.c" "${flags[@]}" -o embed
expect 0 "is owned by embedded" ./embed
expect 1 "built without io_uring" env HENGE_TRANSPORT=io_uring ./embed
finish
