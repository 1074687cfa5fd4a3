henge_room(base
    SOURCES address.c assert.c caller_struct.c clock.c epoch.c hash.c heap.c histogram.c log.c log_pace.c logarithm.c
        descriptors.c mailbox.c map.c memory.c names.c networks.c plain_text.c queue.c random.c shared_bytes.c status.c
    LINK PkgConfig::CK PkgConfig::XXHASH Threads::Threads)

# A separate target, because linking it replaces malloc, so only executables use it. Sanitizers
# need their own malloc, so it does not exist in those builds (if(TARGET henge_jemalloc)).
if(HENGE_PROGRAMS AND NOT HENGE_SANITIZE)
    henge_room(henge_jemalloc SOURCES memory_jemalloc.c LINK PkgConfig::JEMALLOC)
endif()
