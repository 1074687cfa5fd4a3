# Decides the epochs of a managed topology. It does no I/O, so the simulator runs it too.
henge_room(coordinator
    SOURCES
        report.c
        changes/next_ring.c changes/stages.c changes/step_choice.c changes/step_rows.c
        changes/steps.c changes/suspension.c changes/switching.c changes/withdrawal.c
        checks/disk_space.c checks/gossip_conversion.c checks/quorums.c checks/recovery.c
        checks/step_support.c
        decisions/automatic_changes.c decisions/dry_run.c decisions/enable_expiry.c
        decisions/first_epoch.c decisions/operator_requests.c
        draft/assignment.c draft/draft.c draft/fences.c draft/limits.c draft/seal.c
        draft/space_estimate.c
        failover/checkpoints.c failover/liveness.c failover/set_aside.c
        gossip/blame.c gossip/election.c gossip/survey.c
        loop/change_request.c loop/coordinator.c loop/proposals.c
        rings/co_owners.c rings/planned_tables.c rings/ring_pair.c
        store/census.c store/store_session.c
        watches/pace.c watches/watches.c)
