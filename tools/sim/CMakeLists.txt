# The simulator. Its engine is a library: henge-sim and the tests use it.
add_library(sim STATIC engine/actions.c engine/engine.c engine/event_queue.c engine/host.c engine/inbox.c engine/network.c engine/packet.c
    engine/sampling.c engine/sim_memory.c engine/stream.c engine/trace.c engine/node_scheduler.c
    engine/host_clock.c engine/model_store.c engine/hints.c engine/links.c
    engine/uplinks.c)
henge_without_replication(sim engine/hooks_absent.c)
target_include_directories(sim PUBLIC ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(sim PUBLIC node)
target_compile_options(sim PRIVATE ${HENGE_LTO_OPTIONS})

# The invariant checkers.
add_library(sim_checkers STATIC
    checkers/checkers.c
    checkers/truth/cuts.c checkers/truth/incident.c checkers/truth/incident_state.c
    checkers/truth/sides.c checkers/truth/watch.c checkers/truth/watch_columns.c
    checkers/truth/watch_faults.c checkers/truth/watch_reach.c
    checkers/tables/i01_monotone.c checkers/tables/i02_tombstone.c checkers/tables/i03_semilattice.c
    checkers/tables/i04_issued.c checkers/tables/i07_events.c checkers/tables/i11_strangers.c
    checkers/tables/i13_agreement.c checkers/tables/i16_restarts.c
    checkers/detection/i08_verdicts.c checkers/detection/i09_waking.c
    checkers/detection/i12_crashes.c checkers/detection/i20_evidence.c
    checkers/rings/i05_ring.c checkers/rings/i06_lookup.c checkers/rings/i18_installed.c
    checkers/rings/i19_committed.c checkers/rings/i22_batching.c checkers/rings/i30_kept_owners.c
    checkers/rings/i32_loads.c checkers/rings/i33_one_ring.c
    checkers/majority/i21_majority.c checkers/majority/i23_routers.c
    checkers/majority/i24_absences.c checkers/majority/i25_claims.c
    checkers/majority/i26_evictions.c checkers/majority/i31_removals.c
    checkers/routes/i27_requests.c checkers/routes/i28_diversions.c checkers/routes/i29_warnings.c
    checkers/routes/routes.c
    checkers/traffic/i10_bounds.c checkers/traffic/i15_quiescence.c
    checkers/traffic/i17_broadcasts.c checkers/traffic/i34_recovery.c)
target_link_libraries(sim_checkers PUBLIC sim reach m)
target_compile_options(sim_checkers PRIVATE ${HENGE_LTO_OPTIONS})

# What faults cost a storage engine. It does not depend on the simulator.
add_library(reach STATIC impact/reach.c impact/request_shares.c impact/copies.c)
target_link_libraries(reach PUBLIC base ring)
add_library(impact STATIC impact/distinct.c impact/impact.c impact/impact_absences.c impact/impact_flags.c
    impact/impact_report.c impact/impact_rings.c impact/impact_snapshot.c impact/key_shares.c
    impact/impact_requests.c)
target_link_libraries(impact PUBLIC reach m PkgConfig::JANSSON)

# Scenarios, runs and reports, on top of the engine and the checkers.
file(GLOB scenarios CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tools/sim/scenarios/*.sim)
list(SORT scenarios)
list(JOIN scenarios "," scenarios_joined)
set(catalog ${CMAKE_CURRENT_BINARY_DIR}/catalog.c)
add_custom_command(OUTPUT ${catalog}
    COMMAND ${CMAKE_COMMAND} -DOUTPUT=${catalog} -DSCENARIOS=${scenarios_joined}
        -P ${CMAKE_CURRENT_SOURCE_DIR}/catalog.cmake
    DEPENDS ${scenarios} ${CMAKE_CURRENT_SOURCE_DIR}/catalog.cmake VERBATIM
    COMMENT "Writing the catalog of scenarios")
add_library(sim_runs STATIC report/broadcast_measures.c report/impact_measures.c report/measures.c report/report.c report/run.c report/samples.c scenario/scenario.c
    scenario/scenario_hosts.c scenario/scenario_settings.c scenario/scenario_values.c scenario/scenario_verbs.c report/shrink.c report/summary.c scenario/swarm.c
    scenario/swarm_correlated.c scenario/swarm_sequence.c command_scenario.c report/detection.c
    report/datagram_measures.c report/update_measures.c
    report/copy_measures.c report/epoch_measures.c report/timeline_gather.c report/chart.c report/timeline_svg.c report/timeline_text.c ${catalog})
target_link_libraries(sim_runs PUBLIC sim sim_checkers impact PkgConfig::JANSSON)

# Whole nodes in simulated time, and a model storage engine: for the histories, the oracles, the
# tests of mixed releases and bench_transfers.
add_library(fleet STATIC fleet/directories.c fleet/engine.c fleet/fleet.c fleet/library.c
    fleet/requests.c)
target_link_libraries(fleet PUBLIC runtime transfers simulation ${CMAKE_DL_LIBS})

# Histories of maintenance. They run whole nodes, which load and save henged's lists of members.
set(admin_sources common/clock.c common/json_tools.c common/utf8.c events/former_members.c
    events/known_members.c support/log.c)
list(TRANSFORM admin_sources PREPEND ${PROJECT_SOURCE_DIR}/admin/)
add_library(sim_history STATIC
    history/directed.c history/history.c history/random_shape.c history/settings.c
    history/directed_store.c history/store/application.c history/store/gate.c history/store/procedures.c
    history/directed_quorum.c history/store/copies.c history/store/former_members.c
    history/store/departures.c history/store/empty_servers.c history/store/growth.c history/store/outages.c
    history/store/repairs.c history/store/store.c
    history/store/mounts.c history/store/other_store.c history/store/stalls.c
    history/store/wrong_disks.c
    history/operator/episodes.c history/operator/maintenance.c
    history/judge/checks.c history/judge/judge.c
    history/cluster/actions.c history/cluster/cluster.c history/cluster/daemon.c
    history/cluster/findings.c history/cluster/inspection.c history/cluster/member_files.c
    ${admin_sources})
target_link_libraries(sim_history PUBLIC sim fleet PkgConfig::JANSSON)

add_executable(henge_sim command.c command_history.c henge_sim.c signals.c)
set_target_properties(henge_sim PROPERTIES OUTPUT_NAME henge-sim HENGE_USES_LTO ON
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tools)
target_compile_definitions(henge_sim PRIVATE HENGE_VERSION="${PROJECT_VERSION}")
target_link_libraries(henge_sim PRIVATE sim_runs sim_history)
install(TARGETS henge_sim RUNTIME COMPONENT benchmarks)
