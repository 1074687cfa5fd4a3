# Linearizability of replication/servers/kv and replication/servers/rocks under faults. CI runs one short seed; see run.py
# for longer runs.
henge_check_test(check_linearizability_checker TIER ci SCRIPT test_linearizability.py)
if(TARGET example_kv_unfenced)
    if(HENGE_SANITIZE STREQUAL "") # a sanitizer's runtime must be the first library
        add_library(brief_tombstones MODULE brief_tombstones.c) # for run.py --upgrade-from
        target_include_directories(brief_tombstones PRIVATE ${PROJECT_SOURCE_DIR}/include)
        target_link_libraries(brief_tombstones PRIVATE ${CMAKE_DL_LIBS})
        add_dependencies(integration_tests brief_tombstones)
        set(hangs --hangs $<TARGET_FILE:hangs>)
        henge_integration_test(gray_failover TIER ci SCRIPT gray_failover.py
            ARGUMENTS ${PROJECT_BINARY_DIR} disk_hangs tcp_blocked racks_split --steady 3 --no-targets
            TIMEOUT 900)
        henge_integration_test(gray_firewalls TIER ci SCRIPT firewalls.py ARGUMENTS ${PROJECT_BINARY_DIR}
            TIMEOUT 900)
        henge_integration_test(gray_under_load TIER long SCRIPT gray_failover.py
            ARGUMENTS ${PROJECT_BINARY_DIR} bandwidth_limited racks_split_without_udp --steady 3
                --no-targets
            TIMEOUT 900)
        set(sharded $<IF:$<TARGET_EXISTS:example_rocks>,example_rocks:2,example_kv>)
        henge_integration_test(gray_replies TIER long SCRIPT lost_replies.py
            ARGUMENTS ${PROJECT_BINARY_DIR} ${PROJECT_BINARY_DIR}/examples/${sharded} TIMEOUT 900)
        henge_waits(40 gray_failover gray_under_load gray_firewalls gray_replies)
    endif()
    set(engines $<TARGET_FILE:example_kv>)
    if(TARGET example_rocks)
        set(rocks $<TARGET_FILE:example_rocks>)
        list(APPEND engines ${rocks}:1 ${rocks}:2 ${rocks}:4)
    endif()
    henge_integration_test(nemesis TIER ci SCRIPT run.py
        ARGUMENTS ${engines} ${hangs} --seconds 40 TIMEOUT 900)
    henge_waits_under_load(60 nemesis)
    henge_integration_test(nemesis_stock_libraries TIER long
        SCRIPT /usr/bin/python3 # which has the libraries
        ARGUMENTS ${CMAKE_CURRENT_SOURCE_DIR}/run.py ${engines} --stock-libraries TIMEOUT 900)
    henge_integration_test(nemesis_watch TIER long SCRIPT run.py ARGUMENTS ${engines} --watch
        TIMEOUT 900)
    henge_waits_under_load(80 nemesis_stock_libraries nemesis_watch)
    if(HENGE_SANITIZE STREQUAL "")
        # Stops at the first violation. That depends on a race, and can take over ten episodes on a
        # busy machine. The oracle finds the same bug quickly, as REPLICA_NOT_FENCED.
        henge_integration_test(nemesis_finds_missing_fencing TIER long SCRIPT run.py
            ARGUMENTS $<TARGET_FILE:example_kv_unfenced> --fault firewall
                --seconds 2400 --expect-violation TIMEOUT 3000)
        henge_waits(60 nemesis_finds_missing_fencing)
    endif()
endif()
