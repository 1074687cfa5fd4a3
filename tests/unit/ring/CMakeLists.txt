henge_unit_test(test_ring TIER quick
    SOURCES
        test_build.c test_change.c test_diff.c test_fingerprint.c test_inline.c test_kernels.c
        test_member_list.c test_movement.c test_owner.c test_partitions.c test_pending.c
        test_replicas.c test_save.c test_skip.c test_standalone.c test_token_choice.c test_walk.c
        test_diff_skips.c test_even_zones.c test_key_hashes.c test_moves.c test_pick.c test_spec.c world.c
    LINK ring m)
