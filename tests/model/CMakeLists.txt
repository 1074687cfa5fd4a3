# The models do not use the library, so sanitizer and coverage builds skip them.
if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    add_test(NAME topology_model COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check)
    henge_register_test(topology_model sim 600)
    add_test(NAME reclamation_model COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_reclamation)
    henge_register_test(reclamation_model sim 600)

    set(sources cluster early events lists main owner primary progress restarts rollbacks safety
        scripts storage)
    list(TRANSFORM sources REPLACE ".+" "recovery/\\0.c")
    add_executable(recovery_model ${sources})
    target_include_directories(recovery_model PRIVATE ${PROJECT_SOURCE_DIR})
    add_dependencies(sim_tests recovery_model)
    add_test(NAME recovery_model COMMAND recovery_model)
    henge_register_test(recovery_model sim 600)
endif()
