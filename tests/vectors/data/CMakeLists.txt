# Opens the data that each release has written, which is in an archive named after its commit.
if(NOT TARGET example_kv OR NOT TARGET example_quorum OR NOT TARGET file_store)
    return()
endif()
add_dependencies(integration_tests example_kv example_quorum example_replica file_store)
if(TARGET example_rocks)
    add_dependencies(integration_tests example_rocks)
endif()

file(GLOB archives CONFIGURE_DEPENDS *.tar.xz)
foreach(archive IN LISTS archives)
    cmake_path(GET archive STEM release)
    henge_integration_test(stored_data_${release} TIER ci SCRIPT open.py
        ARGUMENTS ${PROJECT_BINARY_DIR} ${archive})
    henge_waits(10 stored_data_${release})
endforeach()
