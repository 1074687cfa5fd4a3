set(rules socket_adapter.c test_transport_check.c)
set(conformance
    test_transport.c
    test_transport_choice.c
    test_transport_handover.c
    transport_world.c)
henge_unit_test(test_io TIER quick
    SOURCES
        ${conformance}
        stream_world.c
        test_buffers.c
        test_epoll_faults.c
        test_replay_window.c
        test_seal.c
        test_socket.c
        test_stream.c
        test_stream_strangers.c
    LINK io)

henge_unit_test(test_tcp_datagrams TIER quick SOURCES test_tcp_datagrams.c transport_world.c LINK io)
target_link_options(test_tcp_datagrams PRIVATE LINKER:--wrap=accept4)

# The rules of henge/transport.h, for every transport and for an adapter.
henge_unit_test(test_transport_rules TIER quick SOURCES ${rules} transport_world.c LINK io)
henge_waits(40 test_io test_transport_rules)

if(URING_FOUND)
    # io_uring without memory: the program puts itself between io and liburing. A small submission queue
    # is full often.
    set(lost test_uring_lost.c transport_world.c ${PROJECT_SOURCE_DIR}/io/uring/uring_transport.c)
    henge_unit_test(test_io_lost TIER quick SOURCES ${lost} LINK io ${CMAKE_DL_LIBS})
    henge_unit_test(test_io_lost_ppoll TIER ci SOURCES ${lost} without_no_iowait.c LINK io ${CMAKE_DL_LIBS})
    foreach(program test_io_lost test_io_lost_ppoll)
        target_compile_definitions(${program} PRIVATE URING_SUBMISSIONS=8)
        target_link_options(${program} PRIVATE LINKER:--wrap=io_uring_enter2)
    endforeach()

    # The conformance suite over an io_uring that sleeps in ppoll, whatever this machine's kernel is.
    henge_unit_test(test_io_ppoll TIER ci SANITIZED long SOURCES ${conformance} ${rules} without_no_iowait.c
        LINK io ${CMAKE_DL_LIBS})
    henge_waits(40 test_io_ppoll)

    # The same conformance suite over an io_uring whose queues are full all the time, and which sends as
    # before Linux 6.1.
    henge_unit_test(test_io_small TIER quick
        SOURCES ${conformance} ${rules} ${PROJECT_SOURCE_DIR}/io/uring/uring_datagram.c
            ${PROJECT_SOURCE_DIR}/io/uring/uring_transport.c
        LINK io)
    target_compile_definitions(test_io_small PRIVATE URING_SUBMISSIONS=4 URING_COMPLETIONS_MAX=4
        URING_SENDS_BY_ADDRESS=0)
    henge_waits(40 test_io_small)
endif()

henge_unit_test(test_seal_session TIER quick SOURCES test_seal_session.c LINK io)
target_link_options(test_seal_session PRIVATE LINKER:--wrap=sodium_init,--wrap=crypto_generichash_update)
