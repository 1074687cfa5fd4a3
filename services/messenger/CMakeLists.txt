henge_room(messenger
    SOURCES backpressure.c blocks.c broadcasts.c closing.c connection.c handshake.c input.c limit_log.c message.c
        messenger.c outbox.c links.c polling.c probes.c receiving.c redirects.c requests.c retries.c
        retry.c sampler.c sending.c targets.c upkeep.c yielding.c)
