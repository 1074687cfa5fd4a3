# Sessions that follow their owner: reads views through include/henge, as an application does.
henge_room(sessions
    SOURCES owner_table.c session_table.c sessions.c)
