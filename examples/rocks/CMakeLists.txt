# A thread-per-core store on RocksDB, tested by tests/integration/rocks and tests/nemesis.
pkg_check_modules(ROCKSDB IMPORTED_TARGET GLOBAL rocksdb)
if(NOT ROCKSDB_FOUND)
    message(STATUS "Not building examples/rocks, which needs RocksDB (librocksdb-dev)")
    return()
endif()

set(front_end admin.c buffer.c client.c commands.c drain.c layout.c replicated.c replies.c
    resp.c routing.c server.c session.c slots.c)
list(TRANSFORM front_end PREPEND ../kv/)
add_executable(example_rocks damage.c database.c engine.c helper.c logs.c rocks.c space.c storage.c
    worker.c ${front_end})
set_target_properties(example_rocks PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/..)
target_include_directories(example_rocks PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(example_rocks PRIVATE henge_admin_shared henge_stores_shared
    PkgConfig::ROCKSDB Threads::Threads)
if(TARGET henge_jemalloc) # not with sanitizers
    target_link_libraries(example_rocks PRIVATE PkgConfig::JEMALLOC)
endif()
