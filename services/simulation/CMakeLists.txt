# The simulation kit, for henge_storage_simulate, the benchmark, the oracles and the unit tests.
henge_room(simulation
    SOURCES linearizability.c network.c store.c table.c)
