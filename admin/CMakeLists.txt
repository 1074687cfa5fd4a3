# libhenge-admin (henge/admin.h). As in cmake/library.cmake, both the shared and the static library
# export only henge_*. henged links the same objects, because it runs server.h on its main thread.
function(henge_tool_settings target)
    target_include_directories(${target} PUBLIC ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include)
    target_compile_definitions(${target} PRIVATE HENGE_VERSION="${PROJECT_VERSION}")
    target_link_libraries(${target} PUBLIC PkgConfig::JANSSON)
endfunction()

function(henge_tool_parts target)
    add_library(${target} OBJECT ${ARGN})
    henge_tool_settings(${target})
    if(NOT HENGE_FUZZ)
        henge_rarely_runs(${target})
    endif()
endfunction()

# Joins objects into a member of libhenge-admin.a that exports only henge_MEMBER_*, and sets `variable` to it.
function(henge_admin_member variable member)
    set(joined ${CMAKE_CURRENT_BINARY_DIR}/henge-${member}.o)
    add_custom_command(OUTPUT ${joined}
        COMMAND ${CMAKE_LINKER} -r --unique -o ${joined} ${ARGN}
        COMMAND ${CMAKE_OBJCOPY} --wildcard "--keep-global-symbol=henge_${member}_*"
            "--remove-section=.gnu.lto_*" "--remove-section=.gnu.debuglto_*" ${joined}
        DEPENDS ${ARGN}
        COMMAND_EXPAND_LISTS VERBATIM)
    set(${variable} ${joined} PARENT_SCOPE)
endfunction()

henge_tool_parts(tools_common
    common/atomic_file.c common/clock.c common/health.c common/json_tools.c common/reason.c
    common/member_words.c common/quantities.c common/sibling.c common/topology_words.c
    common/transfers_words.c
    common/utf8.c control/path.c control/protocol.c ../base/parent_only.c)
henge_tool_parts(control_client control/client.c)
henge_tool_parts(ring_plan json/ring_load.c json/ring_plan.c json/table_plan.c
    ring_file/read.c ring_file/words.c ring_file/write.c)
henge_tool_parts(admin_log support/log.c)
henge_tool_parts(admin_settings
    settings/handler_options.c settings/option.c settings/option_origin.c)
# The unit tests run these on a fake libhenge.
henge_tool_parts(admin_core
    control/connection.c control/server.c event_feed.c
    events/event_history.c events/event_log.c events/former_members.c events/handler_process.c
    events/handlers.c events/member_updates.c
    json/json_info.c json/json_view.c requests/node_changes.c
    support/background_join.c support/worker.c)
henge_tool_parts(admin_requests
    events/known_members.c json/json_conditions.c json/ring_report.c
    requests/application.c requests/application_metrics.c requests/broadcast_request.c
    requests/unreachable_metric.c
    requests/config_request.c requests/down_sample.c requests/key_requests.c requests/messages.c
    requests/metrics_text.c requests/move_survey.c requests/reload.c requests/remote.c
    requests/requests.c requests/gossip_stop.c requests/stop_request.c
    requests/member_stores.c requests/ring_check.c requests/ring_requests.c
    requests/transfers_drain.c requests/transfers_give_up.c
    requests/transfers_init.c requests/transfers_metric.c support/callback.c)
henge_without_replication(admin_requests requests/hooks_absent.c)
henge_tool_parts(admin_server support/listen.c server.c support/web_page.c)
henge_tool_parts(admin_interface admin.c)
set(HENGE_ADMIN_PARTS
    admin_server admin_requests admin_core admin_settings admin_log ring_plan tools_common)
set(HENGE_ADMIN_PARTS ${HENGE_ADMIN_PARTS} PARENT_SCOPE)
# The libraries go next to henge-http, which they run.
set(CMAKE_LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tools)
set(CMAKE_ARCHIVE_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tools)

set(admin_objects "")
foreach(part admin_interface ${HENGE_ADMIN_PARTS})
    list(APPEND admin_objects $<TARGET_OBJECTS:${part}>)
endforeach()

add_library(henge_admin_shared SHARED ${admin_objects})
set_target_properties(henge_admin_shared PROPERTIES
    OUTPUT_NAME henge-admin EXPORT_NAME admin LINKER_LANGUAGE C VERSION ${PROJECT_VERSION} SOVERSION 0)
set_property(TARGET henge_admin_shared APPEND PROPERTY INSTALL_RPATH $ORIGIN)
target_link_options(henge_admin_shared PRIVATE LINKER:--gc-sections)
target_link_libraries(henge_admin_shared PUBLIC henge_shared
    PRIVATE PkgConfig::JANSSON Threads::Threads ${CMAKE_DL_LIBS})

if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    henge_admin_member(joined admin ${admin_objects})
    add_library(henge_admin_static STATIC ${joined})
else()
    add_library(henge_admin_static STATIC ${admin_objects})
endif()
set_target_properties(henge_admin_static PROPERTIES
    OUTPUT_NAME henge-admin EXPORT_NAME admin_static LINKER_LANGUAGE C)
add_dependencies(henge_admin_static admin_interface ${HENGE_ADMIN_PARTS})
target_link_libraries(henge_admin_static INTERFACE henge_static ${CMAKE_DL_LIBS}
    $<BUILD_INTERFACE:PkgConfig::JANSSON> $<INSTALL_INTERFACE:jansson>)

add_library(henge::admin ALIAS henge_admin_shared)
add_library(henge::admin_static ALIAS henge_admin_static)

if(HENGE_INSTALL)
    install(TARGETS henge_admin_shared henge_admin_static EXPORT hengeTargets
        LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT admin NAMELINK_COMPONENT development
        ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development)
    if(HENGE_REPLICATION)
        set(HENGE_ADMIN_STORES "henge-stores ")
    endif()
    henge_install_pc(${PROJECT_SOURCE_DIR}/cmake/henge-admin.pc.in)
endif()
