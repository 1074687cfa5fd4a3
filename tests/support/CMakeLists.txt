# Preloaded into daemons whose clock is to be wrong.
add_library(wall_clock MODULE wall_clock.c)
