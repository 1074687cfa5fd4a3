# The layer's share of henge, henged and the simulator: a table of hooks for each.
target_sources(henge_command PRIVATE henge/load.c henge/topology.c henge/topology_backup.c)
target_sources(daemon_service PRIVATE daemon/hooks.c)
target_sources(sim PRIVATE sim/managed.c)
target_link_libraries(sim PUBLIC coordinator)
target_link_libraries(henged PRIVATE henge_stores_static)
# It cannot load libcurl, so it has only the file store.
target_sources(henged_static PRIVATE ../lib/stores/network/store_open.c)
