#!/usr/bin/env bash
# dependents.sh cmake|cargo|pip: builds an application that depends on henge through a git URL, outside
# the checkout and without an installed henge, and runs a lookup. To save time, builds are unoptimized,
# and take most objects from $REUSED_BUILD if that is set.
# dependents.sh cargo_replica builds the Rust example of a replicated store in the same way.
# dependents.sh library installs only the library, also as a packager would, and builds an application
# that uses jemalloc with it.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"
unset LD_LIBRARY_PATH PYTHONPATH HENGE_LIBRARY HENGE_USE_SYSTEM GIT_DIR GIT_WORK_TREE
[ -z "${REUSED_BUILD:-}" ] || export CMAKE_C_COMPILER_LAUNCHER=$top/tests/checks/reuse_object.sh

# A snapshot, so that uncommitted changes are tested and no history is needed.
repository=$scratch/henge
copy_tree "$repository"
git -C "$repository" init -q -b main
git -C "$repository" add -A
git -C "$repository" -c user.name=test -c user.email=test@henge.example -c commit.gpgsign=false \
    commit -q -m snapshot
url=file://$repository
commit=$(git -C "$repository" rev-parse HEAD)
mkdir "$scratch/application"
cd "$scratch/application" || exit 1

with_cmake() {
    cp "$top/examples/embed.c" .
    cat >CMakeLists.txt <<END
cmake_minimum_required(VERSION 3.22)
project(application LANGUAGES C)
enable_testing()
# Common names, which henge's own build uses too.
foreach(name base ring io config node runtime unit_tests henge)
    add_custom_target(\${name})
endforeach()
# Usual settings, which henge inherits.
foreach(option BUILD_SHARED_LIBS CMAKE_UNITY_BUILD CMAKE_INCLUDE_CURRENT_DIR CMAKE_COMPILE_WARNING_AS_ERROR
        CMAKE_INTERPROCEDURAL_OPTIMIZATION)
    set(\${option} ON)
endforeach()
string(APPEND CMAKE_C_FLAGS " -std=gnu17")
add_compile_options(-std=gnu11 -fPIE -Wall -Wextra -Wpedantic -Werror=cast-qual -Wformat=2 -Wundef)
add_definitions(-D_GNU_SOURCE= -D_POSIX_C_SOURCE=200809L -DDEBUG -DVERSION="1" -DPREFIX="/usr")
add_library(project_options INTERFACE)
target_compile_options(project_options INTERFACE -std=c11 -flto -Wshadow)
link_libraries(project_options)
file(CONFIGURE OUTPUT include/base/memory.h CONTENT "#error this header belongs to the application")
include_directories(\${PROJECT_BINARY_DIR}/include)
if(VENDORED)
    add_subdirectory(build/_deps/henge-src _deps/henge-build)
else()
    include(FetchContent)
    FetchContent_Declare(henge GIT_REPOSITORY $url GIT_TAG $commit)
    FetchContent_MakeAvailable(henge)
endif()
foreach(kind henge static)
    add_executable(with_\${kind} embed.c)
    target_link_libraries(with_\${kind} PRIVATE henge::\${kind})
endforeach()
END
    for vendored in OFF ON; do
        expect 0 "" cmake -S . -B build -G Ninja -DVENDORED=$vendored -DCMAKE_EXPORT_COMPILE_COMMANDS=ON
        expect 0 "" cmake --build build --parallel 2
        expect 0 "is owned by embedded" build/with_henge
        expect 0 "is owned by embedded" build/with_static
    done
    expect 0 "$PWD/build/_deps/henge-build/libhenge.so.0" ldd build/with_henge
    expect 1 "" grep -e '-std=c23 .*embed[.]c' -e ' -w .*embed[.]c' build/compile_commands.json
    expect 1 "" grep 'henge-src/\(tools\|tests\|bench\|replication/servers\|examples\)/' build/compile_commands.json
    expect 1 "" grep -i -e ^jansson -e ^jemalloc -e ^criterion build/CMakeCache.txt
    expect 0 "Total Tests: 0" ctest --test-dir build -N
    expect 0 "" cmake --install build --prefix prefix
    [ ! -e prefix ] || fail "the application's install target installs henge"
}

# install_library PREFIX OPTION...
install_library() {
    expect 0 "" cmake -S "$repository" -B library -G Ninja -DHENGE_LIBRARY_ONLY=ON -DCMAKE_INSTALL_LIBDIR=lib "${@:2}"
    expect 0 "" cmake --build library --parallel 2
    expect 0 "" cmake --install library --prefix "$1"
    for file in "$1"/lib/pkgconfig/*.pc; do
        [ -e "$1/lib/lib$(basename "$file" .pc).a" ] || fail "$file is installed without its library"
    done
}

# Absolute directories, in and outside the prefix, and a staging directory.
install_as_packager() {
    local root=$1
    expect 0 "" cmake -S "$repository" -B library -DHENGE_JEMALLOC=ON -DCMAKE_INSTALL_PREFIX="$root/usr" \
        -DCMAKE_INSTALL_LIBDIR="$root/usr/lib" -DCMAKE_INSTALL_INCLUDEDIR="$root/my headers"
    expect 0 "" cmake --build library --parallel 2
    expect 0 "" env DESTDIR="$PWD/staged" cmake --install library
    [ ! -e "$root" ] || fail "the installation ignores DESTDIR"
    mv "staged$root" "$root"
}

with_library() {
    install_library "$PWD/prefix"
    install_library "$PWD/without" -DHENGE_JEMALLOC=OFF
    [ ! -e without/lib/libhenge_jemalloc.a ] || fail "HENGE_JEMALLOC=OFF has no effect"
    install_as_packager "$PWD/packaged"
    rm -rf "$repository" library
    cp "$top/tests/checks/uses_jemalloc.c" .
    cat >CMakeLists.txt <<END
cmake_minimum_required(VERSION 3.22)
project(application LANGUAGES C)
find_package(henge REQUIRED)
add_executable(with_cmake uses_jemalloc.c)
target_link_libraries(with_cmake PRIVATE henge::henge henge::jemalloc)
END
    for prefix in "$PWD/prefix" "$PWD/packaged/usr"; do
        expect 0 "" cmake --fresh -S . -B build -G Ninja -DCMAKE_PREFIX_PATH="$prefix"
        expect 0 "" cmake --build build
        expect 0 "bytes in the arena" build/with_cmake
        # shellcheck disable=SC2162 # pkg-config escapes spaces with a backslash
        read -a flags < <(PKG_CONFIG_PATH=$prefix/lib/pkgconfig pkg-config --cflags --libs henge_jemalloc)
        expect 0 "" gcc uses_jemalloc.c "${flags[@]}" -o with_pkg_config
        expect 0 "bytes in the arena" env LD_LIBRARY_PATH="$prefix/lib" ./with_pkg_config
    done
}

# create_crate EXAMPLE FEATURES
create_crate() {
    export CARGO_HOME=$scratch/cargo CARGO_TARGET_DIR=$PWD/target
    mkdir src
    cp "$top/bindings/rust/examples/$1.rs" src/main.rs
    cat >Cargo.toml <<END
[package]
name = "application"
version = "0.0.0"
edition = "2021"

[dependencies]
henge = { git = "$url", rev = "$commit", default-features = false, features = [$2] }
END
}

with_cargo() {
    create_crate owners ""
    expect 0 'cart:9 belongs to ["a", "b"]' cargo run
    [[ $(ldd target/debug/application) != *libhenge* ]] || fail "libhenge is not linked statically"
    [ -z "${WITHOUT_REPLICATION:-}" ] || return 0
    expect 0 " T henge_replica_create" nm target/debug/build/henge-*/out/lib/libhenge.a
    expect 1 "" grep network/etcd.c target/debug/build/henge-*/out/build/compile_commands.json

    rm -r target
    expect 0 'cart:9 belongs to ["a", "b"]' cargo run --features henge/no-replication
    expect 1 "" grep replication/lib/replica/ target/debug/build/henge-*/out/build/compile_commands.json
}

with_cargo_replica() {
    create_crate store '"replica", "no-replication"' # as if another crate had enabled the latter
    expect 0 "" cargo build
    local store=$PWD/target/debug/application
    [[ $(ldd "$store") != *libhenge* ]] || fail "libhenge is not linked statically"
    export HENGE_NAME=a HENGE_BIND=127.0.0.1:0 HENGE_INSECURE=yes HENGE_DATA_DIR=$PWD/data
    expect 1 "set STORE_INSECURE_CLIENTS=yes" timeout 60 env HENGE_INSECURE=no "$store" 0.0.0.0:0
    # A build without etcd would reject the scheme before it looked at the port.
    expect 1 "each port in the store URL" timeout 60 env HENGE_TOPOLOGY_STORE=etcd://127.0.0.1:x "$store" 0
    expect 1 "henge-http was not found" timeout 60 env HENGE_TOPOLOGY_STORE="file://$PWD/topology" \
        HENGE_CONTROL="$PWD/control" HENGE_HTTP=0 PATH=/nonexistent "$store" 0
}

with_pip() {
    # The distribution's Python has setuptools and wheel, so nothing needs to be downloaded.
    expect 0 "" /usr/bin/python3 -m venv --system-site-packages --without-pip venv
    expect 0 "Successfully installed henge" env CMAKE_BUILD_TYPE=None venv/bin/python -m pip install \
        --no-build-isolation --no-index --no-cache-dir "git+$url@$commit#subdirectory=bindings/python"
    rm -rf "$repository"
    cp "$top/bindings/python/example.py" .
    expect 0 "cart:9 belongs to ['a', 'b']" venv/bin/python example.py
    expect 0 "site-packages/_libhenge" venv/bin/python -c 'import henge; print(open("/proc/self/maps").read())'
}

"with_$1"
finish
