# System calls that fail. tools/dev/inject tries every error at every call; the suite takes a sample, and
# leaves it out under sanitizers, where a process costs ten times as much.
add_executable(inject failing_call.c inject.c life.c system_errors.c)
target_include_directories(inject PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(inject PRIVATE henge_static)
if(HENGE_SANITIZE STREQUAL "")
    set(inject PROGRAM inject ARGUMENTS)
    henge_integration_test(inject_sample TIER ci ${inject} --sample)
    henge_integration_test(inject_connect_without_resources TIER ci ${inject} tcp connect 1 EAGAIN)
    henge_integration_test(inject_pwait2_forbidden_later TIER ci ${inject} epoll epoll_pwait2 8 ENOSYS)
endif()
