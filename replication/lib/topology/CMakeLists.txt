# A member's side of a managed topology: henge/topology.h.
henge_room(topology
    SOURCES
        calls.c poll.c topology.c
        advice/advice.c advice/advice_text.c
        health/assessment.c health/availability.c health/conditions.c health/health.c
        health/copies.c health/journal.c health/partition_health.c health/status.c
        maintenance/backup.c maintenance/stop_batch.c maintenance/stop_check.c
        maintenance/stop_set.c
        member/existing.c member/fetches.c member/holdings.c member/identity.c member/member_file.c
        member/placement.c member/primaries.c member/readiness.c member/roll_call.c
        member/steering.c)
