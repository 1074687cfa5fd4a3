henge_room(connections
    SOURCES connection_table.c connections.c selection.c)
