# Compiler settings of every target, and the foreign libraries by pkg-config.
include(CheckCSourceCompiles)
include(CheckLinkerFlag)
include(CheckPIESupported)
include(CheckSymbolExists)

set(oldest_GNU 16)
set(oldest_Clang 22)
if(CMAKE_C_COMPILER_VERSION VERSION_LESS "${oldest_${CMAKE_C_COMPILER_ID}}")
    message(FATAL_ERROR "henge needs GCC ${oldest_GNU} or Clang ${oldest_Clang}, but ${CMAKE_C_COMPILER} is "
        "version ${CMAKE_C_COMPILER_VERSION}. Set CC to a newer compiler, and use an empty build directory.")
endif()

# The public headers stay valid C11 and C++17, because applications compile them with their own flags.
set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_C_VISIBILITY_PRESET hidden)

set(HENGE_SANITIZE "" CACHE STRING "empty, address or thread")
set_property(CACHE HENGE_SANITIZE PROPERTY STRINGS "" address thread)
option(HENGE_COVERAGE "count executed lines and branches" OFF)
set(HENGE_FUZZ OFF CACHE STRING "build the fuzzers, which need clang: OFF, ON or brief")
option(HENGE_LTO "optimise the simulator across files, with gcc" ON)
option(HENGE_PROGRAMS "build the daemon, the command and the benchmarks, which need glibc" ON)
set(HENGE_TESTS AUTO CACHE STRING "build the tests: ON, OFF, or AUTO for only if their libraries are found")
option(HENGE_WERROR "treat warnings as errors, as CI does" OFF)
option(HENGE_INSTALL "add the library to the install target" ${PROJECT_IS_TOP_LEVEL})
option(HENGE_JEMALLOC "without the programs, still build libhenge_jemalloc if jemalloc is found"
    ${PROJECT_IS_TOP_LEVEL})
if(PROJECT_IS_TOP_LEVEL)
    set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
    set(is_embedded OFF)
else()
    set(is_embedded ON)
endif()
option(HENGE_LIBRARY_ONLY "build no programs, examples or tests" ${is_embedded})
option(HENGE_ADMIN "with HENGE_LIBRARY_ONLY, also build libhenge-admin, which needs jansson" OFF)
set(HENGE_REPLICATION AUTO CACHE STRING
    "build the managed topology and replication: ON, OFF, or AUTO for only if replication/ exists")

find_package(PkgConfig REQUIRED)
set(has_layer OFF)
if(EXISTS ${PROJECT_SOURCE_DIR}/replication/CMakeLists.txt)
    set(has_layer ON)
endif()
if(HENGE_REPLICATION STREQUAL "AUTO")
    set(HENGE_REPLICATION ${has_layer})
endif()
if(HENGE_REPLICATION AND NOT has_layer)
    message(FATAL_ERROR "HENGE_REPLICATION is on, but this source tree has no replication/. "
        "Set HENGE_REPLICATION=OFF, or restore that folder.")
elseif(NOT HENGE_REPLICATION)
    message(STATUS "henge: building without the managed topology and replication")
endif()

# An application that leaves out the layer may want only the library, and lack what the programs need.
if(NOT HENGE_REPLICATION AND NOT HENGE_LIBRARY_ONLY AND HENGE_PROGRAMS)
    pkg_check_modules(PROGRAM_LIBRARIES QUIET jansson jemalloc)
    check_symbol_exists(__GLIBC__ stdio.h HENGE_HAS_GLIBC)
    if(NOT PROGRAM_LIBRARIES_FOUND OR NOT HENGE_HAS_GLIBC)
        message(STATUS "henge: building only the library, because the programs need glibc, jansson and jemalloc")
        set(HENGE_LIBRARY_ONLY ON)
    endif()
endif()

# Adds the file that takes the place of the layer's table of hooks.
function(henge_without_replication target source)
    if(NOT HENGE_REPLICATION)
        target_sources(${target} PRIVATE ${source})
    endif()
endfunction()

if(HENGE_LIBRARY_ONLY)
    set(HENGE_PROGRAMS OFF)
    set(HENGE_TESTS OFF)
    set(HENGE_LTO OFF)
    # Target names are global, and the embedding project may have its own `base` or `config`.
    set(HENGE_TARGET_PREFIX henge_internal_)
endif()
include(${CMAKE_CURRENT_LIST_DIR}/inherited.cmake)

# Reports something important that this build will lack. The scripts in tools/ hide CMake's output,
# except for lines with this prefix.
function(henge_notice)
    message(NOTICE "*** henge: " ${ARGN})
endfunction()

find_package(Threads REQUIRED)
pkg_check_modules(CK REQUIRED IMPORTED_TARGET ck)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium)
pkg_check_modules(URING IMPORTED_TARGET liburing>=2.3)
if(NOT URING_FOUND)
    henge_notice("building WITHOUT io_uring, because liburing is missing or older than 2.3.")
    henge_notice("Nodes will use epoll instead. See docs/building.md.")
endif()
if(HENGE_PROGRAMS)
    pkg_check_modules(JEMALLOC REQUIRED IMPORTED_TARGET jemalloc)
    pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
endif()
if(HENGE_PROGRAMS AND HENGE_TESTS)
    pkg_check_modules(CRITERION IMPORTED_TARGET criterion)
    set(modules criterion)
    set(names Criterion)
    if(HENGE_REPLICATION) # many of its tests use kv
        list(APPEND modules lmdb openssl>=3)
        set(names "Criterion, LMDB and OpenSSL 3")
    endif()
    pkg_check_modules(TEST_LIBRARIES QUIET ${modules})
    if(NOT TEST_LIBRARIES_FOUND AND HENGE_TESTS STREQUAL "AUTO")
        message(STATUS "henge: building without the tests, which need ${names}")
        set(HENGE_TESTS OFF)
    elseif(NOT TEST_LIBRARIES_FOUND)
        message(FATAL_ERROR "The tests need ${names}. Install what is missing, or set HENGE_TESTS=OFF.")
    endif()
endif()

add_compile_definitions(_GNU_SOURCE)
if(NOT HENGE_LIBRARY_ONLY)
    add_compile_options(-Wall -Wextra -Wpedantic -Wconversion -Wshadow -Wstrict-prototypes
        -Wmissing-prototypes)
    if(CMAKE_C_COMPILER_ID MATCHES Clang)
        # Integer constants are enumerators here, and Clang warns when one meets a double.
        add_compile_options(-Wno-enum-float-conversion)
    endif()
endif()
if(HENGE_WERROR)
    add_compile_options(-Werror)
endif()
add_compile_options(-fno-omit-frame-pointer)

# Otherwise GCC's {0} clears only the first member of a union, which need not be its largest.
add_compile_options($<$<C_COMPILER_ID:GNU>:-fzero-init-padding-bits=unions>)

# Toolchains differ in these defaults. A program must not depend on a library of which it uses only
# the headers, and LD_LIBRARY_PATH must override its own library path.
add_link_options(LINKER:--as-needed LINKER:--enable-new-dtags)

# So a program that is linked with --gc-sections keeps only the functions that it can reach.
add_compile_options(-ffunction-sections)

# musl's own macros for sockets and CPU sets mix signs and widths.
check_symbol_exists(__GLIBC__ stdio.h HENGE_HAS_GLIBC)
if(NOT HENGE_HAS_GLIBC)
    add_compile_options(-Wno-conversion -Wno-sign-compare)
endif()

if(HENGE_SANITIZE STREQUAL "address")
    # -O1: half the time, and still every check.
    add_compile_options(-O1 -fsanitize=address,undefined -fno-sanitize-recover=all)
    add_link_options(-fsanitize=address,undefined)
    # Neither sanitizer tracks initialization. With a pattern in each local variable, reading an
    # uninitialized bool or pointer fails in every run, and does not depend on what the stack held.
    add_compile_options(-ftrivial-auto-var-init=pattern)
elseif(HENGE_SANITIZE STREQUAL "thread")
    add_compile_options(-fsanitize=thread)
    add_link_options(-fsanitize=thread)
    # gcc says of every fence that TSan does not model it. Known: the fences are argued in comments,
    # and what they order is annotated where TSan must see it.
    add_compile_options($<$<C_COMPILER_ID:GNU>:-Wno-tsan>)
elseif(NOT HENGE_SANITIZE STREQUAL "")
    message(FATAL_ERROR "HENGE_SANITIZE is '${HENGE_SANITIZE}': empty, address or thread")
endif()

# For code in which tests spend little time. With AddressSanitizer, -O0 compiles three times as fast.
function(henge_rarely_runs target)
    if(HENGE_SANITIZE STREQUAL "address")
        target_compile_options(${target} PRIVATE -O0)
    endif()
endfunction()

if(HENGE_FUZZ)
    add_compile_options(-fsanitize=fuzzer-no-link)
endif()
# CI's tests and fuzzers share one build. It only counts edges, because tracing would slow the tests.
if(HENGE_FUZZ STREQUAL "brief")
    add_compile_options(-fno-sanitize-coverage=trace-cmp,indirect-calls,stack-depth)
    # gold takes 40% of ld's time. lld would apply --wrap within a file too, unlike these two.
    check_linker_flag(C -fuse-ld=gold HENGE_HAS_GOLD)
    if(HENGE_HAS_GOLD)
        add_link_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-fuse-ld=gold>)
    endif()
endif()

if(HENGE_COVERAGE)
    add_compile_options(--coverage -fprofile-update=atomic)
    add_link_options(--coverage)
endif()

# _FORTIFY_SOURCE needs optimisation, and a level that this libc and compiler know together.
function(henge_harden_fortify)
    if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR CMAKE_BUILD_TYPE STREQUAL "")
        return()
    endif()
    foreach(level 3 2)
        set(CMAKE_REQUIRED_FLAGS "-O2 -Werror -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=${level}")
        check_c_source_compiles("#include <stdio.h>
            #if !defined(__USE_FORTIFY_LEVEL) || __USE_FORTIFY_LEVEL < ${level}
            #error level is not known
            #endif
            int main(void) { return 0; }" HENGE_FORTIFY_${level})
        if(HENGE_FORTIFY_${level})
            add_compile_options(-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=${level})
            return()
        endif()
    endforeach()
endfunction()

# Hardening, in every build but those of the sanitizers, which bring stricter checks of their own.
check_pie_supported()
if(HENGE_SANITIZE STREQUAL "")
    henge_harden_fortify()
    add_compile_options(-fstack-protector-strong -fstack-clash-protection)
    if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|amd64|AMD64|i.86")
        add_compile_options(-fcf-protection)
    endif()
    add_link_options(LINKER:-z,relro LINKER:-z,now LINKER:-z,noexecstack)
endif()

# The code has many small functions in small files. gcc inlines them when it links a target that has the property
# HENGE_USES_LTO, which saves a quarter of the simulator's time. Real nodes gained nothing that could be measured.
# Objects have machine code, too, for the libraries and the tests.
if(HENGE_LTO AND CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_BUILD_TYPE MATCHES "Rel"
        AND HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    set(HENGE_LTO_OPTIONS -flto -ffat-lto-objects)
    add_link_options($<IF:$<BOOL:$<TARGET_PROPERTY:HENGE_USES_LTO>>,-flto=auto,-fno-lto>)
endif()

# One target per library of layers.cmake: henge_room(name SOURCES ... [LINK ...] [OPTIONS ...]).
# LINK names third-party libraries. Include lines start at the root.
function(henge_room name)
    cmake_parse_arguments(ROOM "" "" "SOURCES;LINK;OPTIONS" ${ARGN})
    set(target ${HENGE_TARGET_PREFIX}${name})
    add_library(${target} STATIC ${ROOM_SOURCES})
    # BEFORE: an embedding project's include directories must not shadow our headers.
    target_include_directories(${target} BEFORE PUBLIC ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include)
    list(TRANSFORM HENGE_USES_${name} PREPEND "${HENGE_TARGET_PREFIX}" OUTPUT_VARIABLE used)
    target_link_libraries(${target} PUBLIC ${used} ${ROOM_LINK})
    target_compile_options(${target} PRIVATE ${HENGE_LTO_OPTIONS} ${ROOM_OPTIONS})
endfunction()
