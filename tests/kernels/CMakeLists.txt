# The I/O tests and a cluster on Debian's kernels. They are checks, because integration tests have
# no network from which to download a kernel. Sanitizers are too slow under emulation.
if(NOT URING_FOUND OR CMAKE_CROSSCOMPILING OR NOT HENGE_SANITIZE STREQUAL "")
    return()
endif()

function(henge_kernel_test version suite transport tier)
    set(programs henge henged test_io test_transport_rules test_io_lost)
    # CI has time only for the cases that depend most on the kernel.
    set(cases "@(*uring*|socket/*|transport_choice/*)")
    if(tier STREQUAL "long" OR HENGE_LONG_TESTS)
        list(APPEND programs test_io_small)
        set(cases "*")
    endif()
    list(TRANSFORM programs REPLACE ".+" "$<TARGET_FILE:\\0>")
    henge_check_test(kernel_${version} TIER ${tier} TIMEOUT 1200
        SCRIPT run.sh ARGUMENTS ${suite} ${version} ${transport} ${cases} ${programs})
endfunction()

henge_kernel_test(5.10 bullseye epoll long)
henge_kernel_test(6.1 bookworm io_uring ci)
henge_kernel_test(6.12 trixie io_uring long)
