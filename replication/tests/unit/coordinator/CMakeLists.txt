henge_unit_test(test_coordinator TIER quick SANITIZED long
    SOURCES invariants.c model_store.c test_aside.c test_changes.c test_faults.c test_gray.c
        test_members.c test_rebalance.c test_space.c test_steps.c test_store.c world.c
    LINK coordinator simulation)
henge_seeds(seeds 40)
target_compile_definitions(test_coordinator PRIVATE SEEDS=${seeds})
