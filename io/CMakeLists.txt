henge_room(io
    SOURCES
        virtual/adapter_transport.c
        transport/buffers.c
        check/datagrams.c
        check/endpoints.c
        check/fixture.c
        check/run.c
        check/streams.c
        check/world.c
        epoll/epoll_datagram.c
        epoll/epoll_stream.c
        epoll/epoll_transport.c
        epoll/wakeup.c
        transport/descriptor_set.c transport/event_set.c
        virtual/memory_transport.c
        transport/proactor.c transport/proactor_accept.c transport/proactor_endpoint.c
        transport/proactor_stream.c
        transport/reason.c
        crypto/aead.c
        crypto/libgcrypt.c
        crypto/replay_window.c
        transport/reply_source.c
        crypto/seal.c
        crypto/seal_session.c
        transport/socket.c transport/socket_liveness.c
        stream/stream_hub.c
        stream/stream_frames.c
        transport/tcp_datagrams.c
        transport_create.c
    LINK PkgConfig::SODIUM)

if(URING_FOUND)
    target_sources(${HENGE_TARGET_PREFIX}io PRIVATE
        uring/kernel_probe.c
        uring/uring_datagram.c
        uring/uring_endpoint.c
        uring/uring_operations.c
        uring/uring_stream.c
        uring/uring_transport.c
        uring/uring_wait.c)
    target_link_libraries(${HENGE_TARGET_PREFIX}io PUBLIC PkgConfig::URING)
else()
    target_sources(${HENGE_TARGET_PREFIX}io PRIVATE uring/absent.c)
endif()

# libgcrypt is loaded at run time, so only its headers are needed here.
option(HENGE_GCRYPT "encrypt messages with libgcrypt, if it is found" ON)
if(HENGE_GCRYPT)
    pkg_check_modules(HENGE_LIBGCRYPT QUIET libgcrypt>=1.9.4)
endif()
if(HENGE_GCRYPT AND HENGE_LIBGCRYPT_FOUND)
    target_compile_definitions(${HENGE_TARGET_PREFIX}io PUBLIC HENGE_GCRYPT)
    target_include_directories(${HENGE_TARGET_PREFIX}io PRIVATE ${HENGE_LIBGCRYPT_INCLUDE_DIRS})
else()
    message(STATUS "henge: building without libgcrypt; encrypted messaging will be slower")
endif()
