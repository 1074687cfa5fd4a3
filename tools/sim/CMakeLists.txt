# The simulator. Its engine is a library: henge-sim and the tests use it.
add_library(sim STATIC actions.c engine.c event_queue.c host.c inbox.c network.c packet.c
    sampling.c sim_memory.c stream.c trace.c node_scheduler.c)
target_include_directories(sim PUBLIC ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(sim PUBLIC node)
target_compile_options(sim PRIVATE ${HENGE_LTO_OPTIONS})

# Scenarios, runs and reports, on top of the engine and of the checkers (tests/sim).
file(GLOB scenarios CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/sim/scenarios/*.sim)
list(SORT scenarios)
list(JOIN scenarios "," scenarios_joined)
set(catalog ${CMAKE_CURRENT_BINARY_DIR}/catalog.c)
add_custom_command(OUTPUT ${catalog}
    COMMAND ${CMAKE_COMMAND} -DOUTPUT=${catalog} -DSCENARIOS=${scenarios_joined}
        -P ${CMAKE_CURRENT_SOURCE_DIR}/catalog.cmake
    DEPENDS ${scenarios} ${CMAKE_CURRENT_SOURCE_DIR}/catalog.cmake VERBATIM
    COMMENT "Writing the catalog of scenarios")
add_library(sim_runs STATIC broadcast_measures.c distinct.c measures.c report.c run.c samples.c scenario.c
    scenario_settings.c scenario_values.c scenario_verbs.c shrink.c summary.c swarm.c
    timeline_gather.c timeline_svg.c timeline_text.c ${catalog})
target_link_libraries(sim_runs PUBLIC sim sim_checkers PkgConfig::JANSSON)

add_executable(henge_sim command.c command_scenario.c henge_sim.c signals.c)
set_target_properties(henge_sim PROPERTIES OUTPUT_NAME henge-sim HENGE_USES_LTO ON
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tools)
target_compile_definitions(henge_sim PRIVATE HENGE_VERSION="${PROJECT_VERSION}")
target_link_libraries(henge_sim PRIVATE sim_runs)
install(TARGETS henge_sim RUNTIME COMPONENT benchmarks)
