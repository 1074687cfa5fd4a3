#!/usr/bin/env bash
# install.sh BUILD: installs to a scratch prefix and builds one program against it in four ways:
# pkg-config and find_package, shared and static. Each public header must also stand alone.
. "$(dirname "$0")/common.sh"
build=$1
prefix=$scratch/prefix
said=$(cmake --install "$build" --prefix "$prefix" 2>&1) || { fail "cmake --install"; finish; }
for file in bin/henged bin/henge bin/henge-sim bin/henge-bench-lookup bin/henge-bench-swap include/henge/henge.h; do
    [ -e "$prefix/$file" ] || fail "$file is not installed"
done
expect 0 "" cmp "$top/CHANGELOG.md" "$prefix/share/doc/henge/CHANGELOG.md"
libdir=$(dirname "$(find "$prefix" -name libhenge.so)")
export PKG_CONFIG_PATH=$libdir/pkgconfig

mkdir "$scratch/program"
cd "$scratch/program"
cat >program.c <<'END'
#include <henge/henge.h>
#include <stdio.h>

int main(void) {
    struct henge_config config;
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    const char *text = henge_status_text(henge_config_set(&config, "name", "a", NULL, 0));
    printf("henge %s: %s, %016llx\n", henge_version_text(), text,
           (unsigned long long)henge_ring_hash("key", 3));
    return 0;
}
END
cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 3.22)
project(program LANGUAGES C)
find_package(henge 0.1 REQUIRED)
foreach(kind henge static jemalloc)
    add_executable(with_${kind} program.c)
    target_link_libraries(with_${kind} henge::${kind})
endforeach()
target_link_libraries(with_jemalloc henge::henge)
END

# The library, the programs and the bindings carry the version that CMakeLists.txt declares.
version=$(pkg-config --modversion henge)
says="henge $version: "
expect 0 "henge $version" "$prefix/bin/henge" --version
expect 0 "henged $version" "$prefix/bin/henged" --version
[ -n "${WITHOUT_REPLICATION:-}" ] || expect 0 "henge-kv $version" "$prefix/bin/henge-kv" --version
for manifest in python/pyproject.toml rust/Cargo.toml rust/Cargo.lock; do
    expect 0 "version = \"$version\"" grep ^version "$top/bindings/$manifest"
done

# find_package accepts a request for any release up to this one, and rejects later ones.
mkdir finder
printf '%s\n' 'cmake_minimum_required(VERSION 3.22)' 'project(finder LANGUAGES C)' \
    'find_package(henge ${WANTED} REQUIRED)' >finder/CMakeLists.txt
find_henge() { cmake -S finder -B finder/build -G Ninja -DCMAKE_PREFIX_PATH="$prefix" -DWANTED="$1"; }
for wanted in 0.1 0.1.0 "$version"; do
    expect 0 "" find_henge "$wanted"
done
for wanted in 0.99 1.0; do
    expect 1 "requested version" find_henge "$wanted"
done

strict="-std=c11 -Wall -Wextra -Wpedantic -Werror"
expect 0 "" gcc $strict program.c -o shared $(pkg-config --cflags --libs henge)
expect 0 "$says" env LD_LIBRARY_PATH="$libdir" ./shared
expect 0 "libhenge.so.0" readelf -d shared
expect 0 "" gcc $strict program.c -o static $(pkg-config --cflags henge) "$libdir/libhenge.a" \
    $(pkg-config --static --libs-only-l henge | sed 's/-lhenge//')
expect 0 "$says" ./static

expect 0 "" cmake -S . -B build -G Ninja -DCMAKE_PREFIX_PATH="$prefix"
expect 0 "" cmake --build build
for program in with_henge with_static with_jemalloc; do
    expect 0 "$says" env LD_LIBRARY_PATH="$libdir" "build/$program"
done

# So does the operator interface, which finds henge-http from where its shared library is.
cat >admin.c <<'END'
#include <henge/admin.h>
#include <stdio.h>

int main(void) {
    const struct henge_admin_options options = {.size_bytes = sizeof(options), .control = "a.sock", .http = "0"};
    struct henge_config config;
    struct henge_node *node;
    struct henge_admin *admin;
    char reason[HENGE_REASON_BYTES];
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    config.insecure = 1;
    if (henge_config_set(&config, "name", "a", reason, sizeof(reason)) != HENGE_OK ||
        henge_config_set(&config, "bind", "127.0.0.1:0", reason, sizeof(reason)) != HENGE_OK ||
        henge_open(&config, NULL, 0, &node, reason, sizeof(reason)) != HENGE_OK ||
        henge_admin_open(node, &config, &options, &admin, reason, sizeof(reason)) != HENGE_OK) {
        puts(reason);
        return 1;
    }
    puts(henge_admin_url(admin));
    henge_admin_close(admin);
    henge_close(node, 0);
    return 0;
}
END
printf '%s\n' 'add_executable(with_admin admin.c)' 'target_link_libraries(with_admin henge::admin_static)' >>CMakeLists.txt
expect 0 "" gcc $strict admin.c -o admin $(pkg-config --cflags --libs henge-admin)
expect 0 "http://127.0.0.1:" env LD_LIBRARY_PATH="$libdir" ./admin
expect 0 "" cmake --build build
expect 0 "http://127.0.0.1:" env PATH="$prefix/bin" build/with_admin

# The installed programs stand on their own.
expect 0 "Usage" "$prefix/bin/henged" --help
expect 0 "Usage" "$prefix/bin/henge" --help
expect 0 "ns" "$prefix/bin/henge" bench lookup --rounds 1 --lookups 1000
expect 0 "trace hash" "$prefix/bin/henge" sim --scenario crash --nodes 10

# A packager need not have the test framework, and has directories and flags of its own.
expect 0 "" cmake -S "$top" -B packager -G Ninja -DHENGE_TESTS=OFF -DCMAKE_INSTALL_PREFIX=/opt/henge \
    -DCMAKE_INSTALL_{BINDIR=/opt/bin,LIBDIR=/opt/lib64,DOCDIR=/opt/doc,RPATH=/opt/others} -DCMAKE_C_FLAGS=-flto
expect 1 "" grep -i criterion packager/build.ninja
expect 0 "-fno-lto" grep -m1 '"command"' packager/compile_commands.json
for file in packager/*.pc; do
    expect 0 "libdir=/opt/lib64" cat "$file"
done
expect 0 "/opt/henge/include" pkg-config --variable=includedir packager/henge.pc
for unit in packager/packaging/*/*.service; do
    expect 0 "ExecStart=/opt/bin/henge" cat "$unit"
done
expect 0 'DESTINATION "/opt/doc"' cat packager/cmake_install.cmake
expect 0 '/opt/others:$ORIGIN' cat packager/admin/cmake_install.cmake
[ -n "${WITHOUT_REPLICATION:-}" ] ||
    expect 0 '/opt/others:$ORIGIN/../lib64' grep -rh --include=cmake_install.cmake RPATH packager

for header in "$prefix"/include/henge/*.h; do
    name=henge/$(basename "$header")
    printf '#include <%s>\n#include <%s>\nint alone;\n' "$name" "$name" >alone.c
    expect 0 "" gcc $strict -Wconversion -Wshadow -I "$prefix/include" -fsyntax-only alone.c
    if command -v g++ >/dev/null; then
        for standard in c++17 c++23; do
            expect 0 "" g++ -std=$standard -Wall -Wextra -Werror -I "$prefix/include" -fsyntax-only -x c++ alone.c
        done
    fi
done
finish
