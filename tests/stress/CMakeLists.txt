henge_stress_test(stress_queue TIER quick SOURCES stress_queue.c LINK base)
henge_stress_test(stress_mailbox TIER quick SOURCES stress_mailbox.c LINK base)
henge_stress_test(stress_epoch TIER quick SOURCES stress_epoch.c LINK base)
henge_stress_test(stress_ordering TIER quick SOURCES stress_ordering.c LINK runtime)

henge_stress_test(stress_epoch_fenced TIER quick PROGRAM stress_epoch ARGUMENTS --fenced)

# Tests of the tests: the same program with a planted bug must say what it saw. The words are
# matched, not the exit code, so that a program that merely crashes does not pass.
henge_stress_test(stress_queue_planted TIER quick PROGRAM stress_queue ARGUMENTS --plant-late-write)
henge_stress_test(stress_epoch_planted TIER quick PROGRAM stress_epoch ARGUMENTS --plant-early-free)
set_tests_properties(stress_queue_planted PROPERTIES
    PASS_REGULAR_EXPRESSION "FAILED: torn elements")
set_tests_properties(stress_epoch_planted PROPERTIES
    PASS_REGULAR_EXPRESSION "FAILED: [0-9]+ reads of released objects")

henge_stress_test(stress_view TIER quick
    SOURCES stress_view.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c LINK runtime)
henge_stress_test(stress_view_planted TIER quick PROGRAM stress_view ARGUMENTS --plant-early-free)
set_tests_properties(stress_view_planted PROPERTIES
    PASS_REGULAR_EXPRESSION "FAILED: [0-9]+ lookups, [0-9]+ torn views")
# They must get past ThreadSanitizer's report to say it.
set_property(TEST stress_queue_planted stress_epoch_planted stress_view_planted
    APPEND PROPERTY ENVIRONMENT TSAN_OPTIONS=halt_on_error=0)

henge_stress_test(stress_lives TIER quick
    SOURCES stress_lives.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
        ${PROJECT_SOURCE_DIR}/tests/support/fake_resolver.c
    LINK runtime)

henge_stress_test(stress_messages TIER quick
    SOURCES stress_messages.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c LINK messenger)

henge_stress_test(stress_transfers TIER quick
    SOURCES stress_transfers.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c LINK transfers)
