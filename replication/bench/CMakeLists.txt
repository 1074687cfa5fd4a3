# The benchmarks of the replication layer. They use the libraries and the functions of bench/.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bench)

henge_bench(topology/topology LINK crowd henge_static Threads::Threads)
henge_bench(topology/failover LINK crowd henge_static Threads::Threads)
target_sources(bench_failover PRIVATE topology/failover_member.c)
henge_bench(store/store LINK replica)
target_sources(bench_store PRIVATE
    store/churn.c store/clients.c store/cluster.c store/disk.c store/failures.c store/load.c
    store/log.c
    store/maintenance.c store/member.c store/meter.c store/observer.c store/options.c
    store/process.c store/results.c store/run.c store/wakeups.c)
henge_install_bench(topology failover store)

henge_bench(replica/scan LINK henge_static henge_stores_static Threads::Threads)
target_sources(bench_scan PRIVATE common/ordered.c)
set(counted malloc calloc realloc posix_memalign pthread_mutex_lock pthread_mutex_trylock)
list(TRANSFORM counted PREPEND LINKER:--wrap=)
henge_bench(replica/replica LINK henge_static henge_stores_static Threads::Threads)
target_sources(bench_replica PRIVATE replica/calls.c)
target_link_options(bench_replica PRIVATE ${counted})
# For replica/costs, which also runs it with the library of another build.
add_executable(bench_costs EXCLUDE_FROM_ALL replica/calls.c replica/replica.c)
target_link_libraries(bench_costs PRIVATE bench_report henge_shared henge_stores_shared)
target_compile_definitions(bench_costs PRIVATE BENCH_UNDER_VALGRIND)
target_link_options(bench_costs PRIVATE ${counted})
add_executable(bench_store_load # for servers/run and servers/stress
    servers/connection.c servers/grpc.c servers/load.c servers/main.c servers/resp.c servers/tally.c)
target_include_directories(bench_store_load PRIVATE ${PROJECT_SOURCE_DIR})
pkg_check_modules(BENCH_RAFT QUIET IMPORTED_TARGET raft libuv)
if(BENCH_RAFT_FOUND) # for servers/run, after tools/setup --peers
    add_executable(bench_raft EXCLUDE_FROM_ALL peers/raft/server.c)
    target_include_directories(bench_raft PRIVATE ${PROJECT_SOURCE_DIR})
    target_link_libraries(bench_raft PRIVATE PkgConfig::BENCH_RAFT)
endif()
if(TARGET example_rocks) # for servers/bare and servers/preload.py
    add_executable(bench_rocks rocks/bare.c rocks/bulk.c rocks/main.c
        ../servers/rocks/database.c ../servers/rocks/logs.c)
    target_link_libraries(bench_rocks PRIVATE base server_frontend PkgConfig::ROCKSDB Threads::Threads)
    if(TARGET henge_jemalloc) # like rocks
        target_link_libraries(bench_rocks PRIVATE PkgConfig::JEMALLOC)
    endif()
endif()
