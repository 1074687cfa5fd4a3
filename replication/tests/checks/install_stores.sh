#!/usr/bin/env bash
# install_stores.sh BUILD: builds an application against the installed libhenge-stores, shared and
# static, with pkg-config and with find_package.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/../../../tests/checks/common.sh"
prefix=$scratch/prefix
expect 0 "" cmake --install "$1" --prefix "$prefix"
libdir=$(dirname "$(find "$prefix" -name libhenge-stores.so)")
export PKG_CONFIG_PATH=$libdir/pkgconfig
cd "$scratch" || exit 1
cat >program.c <<'END'
#include <henge/topology_store.h>
#include <stdio.h>

int main(int count, char **arguments) {
    struct henge_topology_store store;
    if (count != 2 || henge_store_open(arguments[1], NULL, &store, NULL, 0) != HENGE_OK) {
        return 1;
    }
    puts(store.name);
    store.close(store.context);
    return 0;
}
END
cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 3.22)
project(program LANGUAGES C)
find_package(henge REQUIRED)
foreach(kind stores stores_static)
    add_executable(${kind} program.c)
    target_link_libraries(${kind} henge::${kind})
endforeach()
END

read -ra flags < <(pkg-config --cflags --libs henge-stores)
expect 0 "" gcc program.c -o shared "${flags[@]}" -Wl,-rpath,"$libdir"
read -ra flags < <(pkg-config --static --cflags --libs henge-stores | sed -E 's/-l(henge[a-z-]*)/-l:lib\1.a/g')
expect 0 "" gcc program.c -o static "${flags[@]}"
expect 0 "" cmake -S . -B build -G Ninja -DCMAKE_PREFIX_PATH="$prefix"
expect 0 "" cmake --build build
for program in ./shared ./static build/stores build/stores_static; do
    expect 0 "/record" "$program" "file://$scratch/record"
done
finish
