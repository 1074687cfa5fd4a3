# The layer's share of libhenge.
add_subdirectory(simulation)
add_subdirectory(stores)
add_subdirectory(topology)
add_subdirectory(topology/coordinator)
add_subdirectory(replica)
