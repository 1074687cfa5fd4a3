# The objects of replication/lib/replica/rules, without a shard or a cluster.
henge_unit_test(test_replica_rules TIER quick
    SOURCES test_budgets.c test_continuity.c test_floor.c test_flows.c test_gap.c test_lag_judge.c
        test_clock_judge.c test_pieces.c test_retry_budget.c test_throttle.c test_unsettled.c
        test_votes.c test_aged_floor.c test_garbage_debt.c test_garbage_index.c test_scan_budget.c
        test_receipts.c test_shares.c
    LINK replica)
