# A thread-per-core store on RocksDB, tested by replication/tests/integration/rocks and replication/tests/nemesis.
pkg_check_modules(ROCKSDB IMPORTED_TARGET GLOBAL rocksdb)
if(NOT ROCKSDB_FOUND)
    message(STATUS "Not building replication/servers/rocks, which needs RocksDB (librocksdb-dev)")
    return()
endif()

add_executable(example_rocks batch.c block.c compression.c damage.c database.c engine.c export.c
    helper.c logs.c manifest.c names.c reads.c rocks.c scan.c space.c storage.c tables.c
    totals.c walk.c)
set_target_properties(example_rocks PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/examples)
target_link_libraries(example_rocks PRIVATE server_frontend PkgConfig::ROCKSDB Threads::Threads)
if(TARGET henge_jemalloc) # not with sanitizers
    target_link_libraries(example_rocks PRIVATE PkgConfig::JEMALLOC)
endif()
henge_install_server(rocks)
