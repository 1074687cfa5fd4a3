# Opens the data that each release has written, which is in an archive named after its commit.
if(NOT TARGET example_kv OR NOT TARGET example_quorum OR NOT TARGET file_store)
    return()
endif()
add_dependencies(integration_tests example_kv example_quorum example_replica file_store)
if(TARGET example_rocks)
    add_dependencies(integration_tests example_rocks)
endif()

file(STRINGS ${PROJECT_SOURCE_DIR}/tests/compat/releases.txt releases REGEX "^[0-9a-f]")
list(TRANSFORM releases REPLACE "^(.......).*" "\\1")
# Commits between releases whose formats differ from those of both neighbors.
set(formats 53d5cb7 68c7e60 2f93a84)
list(GET releases -1 latest)
foreach(release IN LISTS releases formats)
    set(sanitized long)
    if(release STREQUAL latest)
        set(sanitized ci)
    endif()
    henge_integration_test(stored_data_${release} TIER ci SANITIZED ${sanitized} SCRIPT open.py
        ARGUMENTS ${PROJECT_BINARY_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${release}.tar.xz)
    henge_waits(10 stored_data_${release})
endforeach()
