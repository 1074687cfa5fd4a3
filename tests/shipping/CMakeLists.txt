# Tests of the images, manifests and packages. `inventory` lists all that users get, with its tests.
if(NOT HENGE_SANITIZE STREQUAL "" OR HENGE_COVERAGE OR CMAKE_CROSSCOMPILING)
    return()
endif()
henge_check_test(check_dashboard TIER ci SCRIPT dashboard.py)
if(HENGE_REPLICATION) # it builds the images of kv and rocks too
    henge_check_test(images TIER long SCRIPT images SERIAL TIMEOUT 7200)
endif()

# The rest need a build with all optional parts.
if(NOT TARGET henge_kv OR NOT TARGET henge_rocks OR NOT TARGET henge_http)
    return()
endif()
henge_integration_test(containers TIER ci SCRIPT containers.py ARGUMENTS ${PROJECT_BINARY_DIR} TIMEOUT 900)
add_dependencies(integration_tests example_kv example_quorum example_rocks henge_http)
henge_check_test(check_inventory TIER ci SCRIPT inventory.py
    ARGUMENTS ${PROJECT_BINARY_DIR} ${HENGE_TEST_PREFIX})
henge_check_test(packages TIER ci SCRIPT packages.py ARGUMENTS ${PROJECT_BINARY_DIR} TIMEOUT 900)

set(packaging ${PROJECT_SOURCE_DIR}/packaging)
henge_check_test(packages_on_debian TIER long SCRIPT ${packaging}/test SERIAL TIMEOUT 3600)
foreach(engine kv rocks)
    henge_check_test(deployment_${engine} TIER long
        SCRIPT ${PROJECT_SOURCE_DIR}/replication/packaging/test-deployment
        ARGUMENTS henge-${engine} SERIAL TIMEOUT 3600)
endforeach()
set_property(TEST packages_on_debian deployment_kv deployment_rocks
    APPEND PROPERTY ENVIRONMENT BUILT=${PROJECT_BINARY_DIR})
henge_needs_installed_tree(check_inventory packages)
