# The conformance suite of the topology stores.
add_executable(store_driver store_driver.c)
target_link_libraries(store_driver PRIVATE henge_stores_static simulation)
add_dependencies(integration_tests store_driver)

# As in henged_static, store_open.c without HENGE_NETWORK_STORES supports only files.
set(offline_driver store_driver)
if(HENGE_HAS_NETWORK_STORES)
    set(offline_driver store_driver_offline)
    add_executable(store_driver_offline store_driver.c ../../lib/stores/network/store_open.c)
    target_link_libraries(store_driver_offline PRIVATE stores simulation)
    add_dependencies(integration_tests store_driver_offline)
    add_library(slow_client MODULE slow_client.c)
    add_dependencies(integration_tests slow_client)
    henge_integration_test(store_credentials TIER ci SCRIPT test_credentials.py
        ARGUMENTS $<TARGET_FILE:store_driver> $<TARGET_FILE:slow_client>)
    foreach(store endpoints etcd etcd_faults kubernetes)
        henge_integration_test(store_${store} TIER ci
            SCRIPT test_${store}.py ARGUMENTS $<TARGET_FILE:store_driver>)
    endforeach()
    henge_integration_test(store_exit TIER ci
        SOURCES store_exit.c LINK henge_stores_static ${CMAKE_DL_LIBS})
    henge_waits(20 store_endpoints store_etcd store_etcd_faults)
endif()
henge_integration_test(store_local TIER quick SCRIPT test_local.py
    ARGUMENTS $<TARGET_FILE:store_driver> $<TARGET_FILE:${offline_driver}>)

henge_unit_test(test_configure TIER quick SOURCES test_configure.c LINK henge_stores_static)
