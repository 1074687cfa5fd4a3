# Real daemons, for the integration tests and bench/daemons.
add_library(daemons STATIC daemons.c daemons_ask.c)
target_include_directories(daemons PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(daemons PRIVATE control_client tools_common PUBLIC PkgConfig::JANSSON)

add_library(crowd OBJECT crowd.c)
target_link_libraries(crowd PUBLIC daemons henge_static)

# Preloaded into daemons whose clock is to be wrong.
add_library(wall_clock MODULE wall_clock.c)
