# Every row of the runbook in docs/replication/operating.md, on replication/servers/kv, by following `henge status`.
henge_integration_test(runbook TIER ci
    SCRIPT run.py ARGUMENTS $<TARGET_FILE:example_kv> TIMEOUT 600)
henge_waits_under_load(40 runbook)
