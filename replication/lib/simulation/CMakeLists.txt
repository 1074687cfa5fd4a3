# What henge_storage_simulate, the layer's benchmark and its tests add to the simulated network.
target_sources(${HENGE_TARGET_PREFIX}simulation PRIVATE linearizability.c store.c table.c)
