# The daemon (henged) and the command (henge). Both see include/henge only, through the library as
# any other program would. Their parts are object libraries, so that the tests can put something
# else behind the public functions.
henge_tool_parts(henge_command
    henge/cli/command.c henge/cli/completion.c henge/cli/find_daemon.c henge/cli/labeled.c
    henge/cli/request.c henge/cli/table.c henge/cli/verbs.c henge/cluster/commands.c
    henge/cluster/directory.c henge/cluster/options.c henge/cluster/processes.c
    henge/cluster/status.c henge/cluster/up.c henge/inspect/check.c henge/inspect/events.c
    henge/inspect/explain.c henge/inspect/explain_member.c henge/inspect/info.c
    henge/inspect/lookup_stream.c
    henge/inspect/lookup.c henge/inspect/members.c henge/inspect/status.c henge/inspect/top.c
    henge/inspect/top_screen.c henge/inspect/wait.c henge/keys/keygen.c henge/keys/keys.c
    henge/manage/changes.c henge/manage/config.c henge/manage/evict.c henge/manage/init.c
    henge/manage/give_up.c henge/manage/report_check.c
    henge/programs.c
    henge/ring/ring.c henge/ring/ring_diff.c henge/ring/ring_export.c
    henge/ring/ring_install.c henge/ring/ring_plan.c
    henge/topology/topology_show.c henge/topology/ok_to_stop.c ../base/plain_text.c)
henge_without_replication(henge_command henge/topology/hooks_absent.c)
henge_tool_parts(daemon_loader daemon/flags.c daemon/loader.c)
henge_tool_parts(daemon_service daemon/lint.c daemon/notify.c daemon/startup.c)
henge_without_replication(daemon_service daemon/hooks_absent.c)
henge_tool_parts(henged_settings henged/options.c)

# What henge-kv and henge-rocks share with henged. The linker takes only the objects that they use.
add_library(daemon_parts STATIC)
target_link_libraries(daemon_parts PUBLIC PkgConfig::JANSSON PRIVATE
    daemon_loader daemon_service admin_settings admin_log admin_server tools_common)

# henge sends JSON to a daemon. It needs the library only for rings that are saved in files.
add_executable(henge henge/henge.c)
henge_tool_settings(henge)
target_link_libraries(henge PRIVATE henge_command control_client tools_common henge_static
    Threads::Threads)
install(TARGETS henge RUNTIME COMPONENT programs)

if(TARGET henge_static)
    add_executable(henged henged/henged.c henged/listen_check.c henged/own_node.c
        henged/preflight.c henged/service.c henged/watchdog.c)
    henge_tool_settings(henged)
    target_link_libraries(henged PRIVATE henged_settings daemon_loader daemon_service
        ${HENGE_ADMIN_PARTS} henge_static Threads::Threads)
    install(TARGETS henged RUNTIME COMPONENT programs)

    # static/henged needs no shared library. It takes the objects, as their targets would bring some.
    add_executable(henged_static EXCLUDE_FROM_ALL ${HENGE_OBJECTS})
    target_include_directories(henged_static PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include)
    foreach(part henged henged_settings daemon_loader daemon_service ${HENGE_ADMIN_PARTS})
        target_sources(henged_static PRIVATE # the library has parent_only.c too
            "$<FILTER:$<TARGET_OBJECTS:${part}>,EXCLUDE,/parent_only[.]c[.]o>")
    endforeach()
    target_link_libraries(henged_static PRIVATE -static-pie -Wl,--gc-sections Threads::Threads
        ${JANSSON_STATIC_LDFLAGS} ${URING_STATIC_LDFLAGS} ${CK_STATIC_LDFLAGS}
        ${SODIUM_STATIC_LDFLAGS})
    set_target_properties(henged_static PROPERTIES OUTPUT_NAME henged LINKER_LANGUAGE C
        RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/static)
endif()

# The web page. Without libmicrohttpd there is none, and all else works.
pkg_check_modules(MICROHTTPD IMPORTED_TARGET libmicrohttpd)
if(MICROHTTPD_FOUND)
    add_executable(henge_http http/circle.c http/clients.c http/henge_http.c http/history.c
        ../admin/support/listen.c http/page_files.c http/readiness.c http/routes.c)
    set_target_properties(henge_http PROPERTIES OUTPUT_NAME henge-http)
    henge_tool_settings(henge_http)
    target_link_libraries(henge_http PRIVATE control_client tools_common henge_static
        PkgConfig::MICROHTTPD Threads::Threads)
    add_dependencies(henge_admin_shared henge_http) # which runs it
    install(TARGETS henge_http RUNTIME COMPONENT programs)
endif()

if(HENGE_TESTS)
    add_subdirectory(${PROJECT_SOURCE_DIR}/tests/unit/tools ${PROJECT_BINARY_DIR}/tests/unit/tools)
endif()
add_subdirectory(sim)
