# Example applications of the replication layer. The test suite runs them, which keeps them up to date.
if(HENGE_PROGRAMS AND TARGET PkgConfig::LMDB) # tested by replication/tests/integration/replica_example.py
    add_executable(example_replica replica.c)
    target_link_libraries(example_replica PRIVATE henge_admin_shared PkgConfig::LMDB)
    set_target_properties(example_replica PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/examples)
endif()

if(HENGE_INSTALL)
    install(FILES replica.c replica.cpp
        DESTINATION ${CMAKE_INSTALL_DATADIR}/henge/examples COMPONENT development)
endif()
