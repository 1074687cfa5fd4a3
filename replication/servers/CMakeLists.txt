# The Redis-compatible servers. Their binaries are built as examples/example_kv and examples/example_rocks,
# where released scripts expect them.
add_subdirectory(frontend)
if(TARGET server_frontend)
    add_subdirectory(kv)
    add_subdirectory(rocks)
endif()
