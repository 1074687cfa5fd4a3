# System calls that fail. tools/inject tries every error at every call; the suite takes a sample, and
# leaves it out under sanitizers, where a process costs ten times as much.
add_executable(inject failing_call.c inject.c life.c system_errors.c)
target_include_directories(inject PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(inject PRIVATE henge_static)
if(HENGE_SANITIZE STREQUAL "")
    henge_integration_test(inject_sample SCRIPT ${CMAKE_CURRENT_BINARY_DIR}/inject ARGUMENTS --sample)
    add_dependencies(integration_tests inject)
endif()
