henge_stress_test(stress_queue SOURCES stress_queue.c LINK base)
henge_stress_test(stress_mailbox SOURCES stress_mailbox.c LINK base)
henge_stress_test(stress_epoch SOURCES stress_epoch.c LINK base)

add_test(NAME stress_epoch_fenced COMMAND stress_epoch --fenced)
set_tests_properties(stress_epoch_fenced PROPERTIES LABELS stress)

# Tests of the tests: the same program with a planted bug must say what it saw. The words are
# matched, not the exit code, so that a program that merely crashes does not pass.
add_test(NAME stress_queue_planted COMMAND stress_queue --plant-late-write)
add_test(NAME stress_epoch_planted COMMAND stress_epoch --plant-early-free)
set_tests_properties(stress_queue_planted PROPERTIES LABELS stress
    PASS_REGULAR_EXPRESSION "FAILED: torn elements")
set_tests_properties(stress_epoch_planted PROPERTIES LABELS stress
    PASS_REGULAR_EXPRESSION "FAILED: [0-9]+ reads of released objects")

henge_stress_test(stress_view
    SOURCES stress_view.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c LINK runtime)
add_test(NAME stress_view_planted COMMAND stress_view --plant-early-free)
set_tests_properties(stress_view_planted PROPERTIES LABELS stress
    PASS_REGULAR_EXPRESSION "FAILED: [0-9]+ lookups, [0-9]+ torn views")

henge_stress_test(stress_lives
    SOURCES stress_lives.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
        ${PROJECT_SOURCE_DIR}/tests/support/fake_resolver.c
    LINK runtime)

henge_stress_test(stress_messages
    SOURCES stress_messages.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c LINK messenger)

henge_stress_test(stress_transfers
    SOURCES stress_transfers.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c LINK transfers)

henge_stress_test(stress_shard_pool
    SOURCES stress_shard_pool.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c LINK replica)

henge_stress_test(stress_offload
    SOURCES stress_offload.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c LINK replica)
target_link_options(stress_offload PRIVATE LINKER:--wrap=fsync,--wrap=coordinator_step)
