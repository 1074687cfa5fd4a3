henge_room(messenger
    SOURCES backpressure.c broadcasts.c connection.c handshake.c hints.c input.c message.c messenger.c outbox.c
        links.c polling.c receiving.c redirects.c requests.c sending.c silence.c upkeep.c yielding.c
    LINK runtime io membership base)
