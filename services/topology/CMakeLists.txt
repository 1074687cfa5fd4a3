# A member's side of a managed topology: henge/topology.h.
henge_room(topology
    SOURCES
        advice.c advice_text.c assessment.c availability.c backup.c calls.c conditions.c
        existing.c fetches.c health.c holdings.c identity.c journal.c
        member_file.c partition_health.c placement.c poll.c primaries.c readiness.c roll_call.c
        status.c steering.c stop_batch.c stop_check.c stop_set.c topology.c
    LINK coordinator transfers runtime node io ring base)
