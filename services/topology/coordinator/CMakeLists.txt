# Decides the epochs of a managed topology. It does no I/O, so the simulator runs it too.
henge_room(coordinator
    SOURCES
        aside.c assignment.c blame.c census.c change.c checkpoints.c co_owners.c conversion.c
        coordinator.c draft.c election.c expiry.c fences.c init.c limits.c liveness.c moves.c pace.c
        plan.c planned_tables.c policy.c proposals.c quorums.c report.c requests.c restore.c
        ring_pair.c seal.c space.c space_estimate.c stages.c step_choice.c step_rows.c
        step_support.c steps.c store_session.c survey.c suspension.c switching.c watches.c withdrawal.c
    LINK record ring base)
