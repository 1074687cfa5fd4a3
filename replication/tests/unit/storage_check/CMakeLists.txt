# The tests that henge/storage_check.h offers to the author of an engine.
henge_unit_test(test_storage_check TIER quick
    SOURCES engine.c test_rules.c test_simulation.c LINK replica)

if(TARGET PkgConfig::LMDB)
    # The example is included as a copy, because clang-tidy rejects including a .c file.
    configure_file(${PROJECT_SOURCE_DIR}/replication/examples/replica.c replica.inc COPYONLY)
    add_executable(example_replica_check example.c)
    target_link_libraries(example_replica_check PRIVATE henge_admin_shared PkgConfig::LMDB)
    target_compile_options(example_replica_check PRIVATE -Wno-missing-prototypes -Dmain=example_main
        "SHELL:-include ${CMAKE_CURRENT_BINARY_DIR}/replica.inc")
    henge_test(example_replica_check unit 300 TIER ci PROGRAM example_replica_check)
endif()
