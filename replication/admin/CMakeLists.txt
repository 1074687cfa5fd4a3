# The layer's share of libhenge-admin: its table of hooks, and henge/server.h.
target_sources(admin_requests PRIVATE hooks.c
    load/kinds.c load/load_metrics.c load/load_survey.c load/recorder.c load/summary.c load/timeline.c
    topology/certificate_metric.c topology/export_request.c topology/json_topology.c
    topology/own_topology.c)
henge_tool_parts(replica_server replica_server/commands.c replica_server/cpus.c
    replica_server/directory.c replica_server/ring_state.c replica_server/server.c
    replica_server/signals.c replica_server/workers.c)

target_sources(henge_admin_shared PRIVATE $<TARGET_OBJECTS:replica_server>)
target_link_libraries(henge_admin_shared PRIVATE henge_stores_shared)
target_link_libraries(henge_admin_static INTERFACE henge_stores_static)

if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    # The server is a separate member, so that only its users have to link libhenge-stores.
    henge_admin_member(joined server $<TARGET_OBJECTS:replica_server>
        "$<FILTER:$<TARGET_OBJECTS:tools_common>,INCLUDE,/parent_only[.]c[.]o>")
    add_custom_target(replica_server_joined DEPENDS ${joined})
    add_dependencies(replica_server_joined replica_server tools_common)
    add_dependencies(henge_admin_static replica_server_joined)
    target_sources(henge_admin_static PRIVATE ${joined})
else()
    target_sources(henge_admin_static PRIVATE $<TARGET_OBJECTS:replica_server>)
endif()
