# Programs for libFuzzer, which tools/dev/fuzz builds and runs.
add_compile_options(-Wno-unused-parameter) # stand-ins ignore most of theirs
set(support ${PROJECT_SOURCE_DIR}/tests/support)
set(tools ${PROJECT_SOURCE_DIR}/tools)

# henge_fuzzer(name [SOURCES ...] [LINK ...] [WRAP functions ...]): fuzz_NAME.c has __wrap_FUNCTION.
function(henge_fuzzer name)
    cmake_parse_arguments(FUZZ "" "" "SOURCES;LINK;WRAP" ${ARGN})
    list(TRANSFORM FUZZ_WRAP PREPEND LINKER:--wrap=)
    add_executable(fuzz_${name} fuzz_${name}.c ${FUZZ_SOURCES})
    henge_tool_settings(fuzz_${name})
    target_link_libraries(fuzz_${name} PRIVATE ${FUZZ_LINK} messenger connections)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer ${FUZZ_WRAP})
endfunction()

add_library(fuzz_hosts STATIC ${support}/hosts.c small_runtime.c)
target_link_libraries(fuzz_hosts PUBLIC messenger simulation)
target_link_options(fuzz_hosts INTERFACE LINKER:--wrap=pool_sizes_of,--undefined=__wrap_pool_sizes_of)

# henged without its main function and its worker thread.
add_library(fuzz_daemon STATIC daemon.c
    "$<FILTER:$<TARGET_OBJECTS:admin_core>,EXCLUDE,/worker\\.c>")
henge_tool_settings(fuzz_daemon)
target_link_libraries(fuzz_daemon PRIVATE admin_requests henged_settings daemon_loader admin_settings
    admin_log ring_plan tools_common PUBLIC fuzz_hosts transfers)
target_link_options(fuzz_daemon INTERFACE LINKER:--wrap=resolve_seed,--wrap=clock_ms)

foreach(name config data_dir delta greeting installed keys_file packet probe ring topology_record wire)
    henge_fuzzer(${name})
endforeach()
henge_fuzzer(cluster SOURCES meddling.c LINK fuzz_hosts WRAP seal_open)
henge_fuzzer(control LINK fuzz_daemon)
henge_fuzzer(former LINK fuzz_daemon)
henge_fuzzer(http SOURCES ${tools}/http/circle.c ${tools}/http/clients.c ${tools}/http/history.c ${PROJECT_SOURCE_DIR}/admin/support/listen.c
    ${tools}/http/readiness.c
    ${tools}/http/henge_http.c ${tools}/http/routes.c LINK fuzz_daemon microhttpd WRAP MHD_start_daemon)
set_property(SOURCE ${tools}/http/henge_http.c PROPERTY COMPILE_OPTIONS -Dmain=http_main -Wno-missing-prototypes)
henge_fuzzer(keys SOURCES meddling.c LINK fuzz_hosts WRAP seal_open seal_box_open)
henge_fuzzer(messenger LINK fuzz_hosts WRAP seal_session_close seal_session_open)
henge_fuzzer(reply LINK henge_command control_client fuzz_daemon WRAP control_client_ask)
henge_fuzzer(scenario LINK sim_runs)
henge_fuzzer(seeds SOURCES ${support}/fake_resolver.c ${support}/nodes.c)
henge_fuzzer(state_file LINK transfers)
target_compile_definitions(fuzz_state_file PRIVATE STATE_VECTORS="${PROJECT_SOURCE_DIR}/tests/vectors/state_file")
henge_fuzzer(store LINK transfers)
henge_fuzzer(stream SOURCES connection.c WRAP seal_open)
henge_fuzzer(tcp SOURCES connection.c)
henge_fuzzer(view_file)
target_compile_definitions(fuzz_view_file PRIVATE VIEW_FILE_VECTORS="${PROJECT_SOURCE_DIR}/tests/vectors/view_file")
