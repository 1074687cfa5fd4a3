# The simulated network, on which the simulator's histories, the oracles and the unit tests run whole nodes.
henge_room(simulation SOURCES network.c)
