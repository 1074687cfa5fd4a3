henge_unit_test(test_slowed_clock TIER quick SOURCES test_slowed_clock.c LINK bench_slowed_clock)
