# Example applications. The test suite runs them, which keeps them up to date.
if(TARGET henge_static)
    foreach(example embed loop network ping plan sessions simulate watch)
        add_executable(example_${example} ${example}.c)
        target_link_libraries(example_${example} PRIVATE henge_static)
        henge_example_test(example_${example} TIER quick PROGRAM example_${example})
    endforeach()

    # tools/demo starts with this one, so it must not wait for the services to compile.
    add_executable(example_cluster cluster.c)
    target_link_libraries(example_cluster PRIVATE runtime)
    henge_example_test(example_cluster TIER quick PROGRAM example_cluster)

    add_executable(example_workers workers.c) # tools/demo runs it
    target_link_libraries(example_workers PRIVATE henge_static)

    add_executable(example_prefork prefork.c) # tested by tests/integration/prefork_example.py
    target_link_libraries(example_prefork PRIVATE henge_static)

    henge_example_test(example_network_check TIER quick PROGRAM example_network ARGUMENTS --check)

    if(HENGE_PROGRAMS) # tested by tests/integration/cache
        set(cache_engine cache/client.c cache/main.c cache/protocol.c cache/record.c cache/table.c)
        add_executable(example_cache ${cache_engine} cache/cluster.c)
        target_link_libraries(example_cache PRIVATE henge_admin_shared Threads::Threads)
        add_executable(example_cache_standalone ${cache_engine} cache/standalone.c)
        target_link_libraries(example_cache_standalone PRIVATE Threads::Threads)
    endif()

    pkg_check_modules(MICROHTTPD IMPORTED_TARGET libmicrohttpd)
    pkg_check_modules(QUORUM_LMDB IMPORTED_TARGET lmdb)
    if(HENGE_PROGRAMS AND QUORUM_LMDB_FOUND AND MICROHTTPD_FOUND) # tested by tests/integration/quorum
        add_executable(example_quorum
            quorum/admin.c quorum/changes.c quorum/disk.c quorum/http.c quorum/loop.c quorum/main.c
            quorum/mover.c quorum/quorum.c quorum/record.c quorum/repair.c quorum/replica.c quorum/rpc.c
            quorum/upgrade.c quorum/upload.c quorum/writer.c)
        target_link_libraries(example_quorum PRIVATE
            henge_admin_shared PkgConfig::QUORUM_LMDB PkgConfig::MICROHTTPD Threads::Threads)
    endif()
endif()

# The guides start from these examples.
if(HENGE_INSTALL)
    install(FILES cluster.c embed.c embed.cpp loop.c network.c ping.c plan.c
        prefork.c sessions.c simulate.c watch.c workers.c
        DESTINATION ${CMAKE_INSTALL_DATADIR}/henge/examples COMPONENT development)
    install(DIRECTORY cache quorum DESTINATION ${CMAKE_INSTALL_DATADIR}/henge/examples COMPONENT development
        FILES_MATCHING PATTERN "*.[ch]" PATTERN "*.sim" PATTERN README.md)
    install(PROGRAMS quorum/check-reads quorum/practice.sh
        DESTINATION ${CMAKE_INSTALL_DATADIR}/henge/examples/quorum COMPONENT development)
    install(PROGRAMS check-redis import-ring DESTINATION ${CMAKE_INSTALL_DATADIR}/henge/examples COMPONENT development)
endif()
