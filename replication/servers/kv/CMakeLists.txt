# A replicated key-value store, tested by replication/tests/integration/test_kv.c and replication/tests/integration/kv.
pkg_check_modules(LMDB IMPORTED_TARGET GLOBAL lmdb)
if(NOT LMDB_FOUND)
    message(STATUS "Not building replication/servers/kv, which needs LMDB (liblmdb-dev)")
    return()
endif()

add_executable(example_kv chain.c cluster.c data_version.c disk.c engine.c export.c files.c
    handoff.c kv.c log.c managed.c messages.c mode.c pages.c placement.c quorum.c
    record.c salvage.c space.c storage.c store.c table.c tombstones.c totals.c tree.c worker.c)
set_target_properties(example_kv PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/examples)
target_link_libraries(example_kv PRIVATE server_frontend PkgConfig::LMDB)
if(TARGET henge_jemalloc) # not with sanitizers
    # Like redis-server, use jemalloc: it takes 25% less CPU per command than glibc's malloc.
    target_link_libraries(example_kv PRIVATE PkgConfig::JEMALLOC)
endif()
henge_install_server(kv)

# For tests: kv with its calls of each function in ARGN redirected to __wrap_FUNCTION in `source`.
function(henge_kv_variant name source)
    add_executable(${name} ${source} $<TARGET_OBJECTS:example_kv>)
    target_link_libraries(${name} PRIVATE server_frontend PkgConfig::LMDB)
    list(TRANSFORM ARGN PREPEND LINKER:--wrap=)
    target_link_options(${name} PRIVATE ${ARGN})
endfunction()
