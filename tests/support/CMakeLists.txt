# Preloaded into daemons whose clock is to be wrong.
add_library(wall_clock MODULE wall_clock.c)

add_library(operations STATIC operations.c)
target_link_libraries(operations PUBLIC simulation)
