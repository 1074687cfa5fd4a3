# Replication on top of the managed topology: henge/replica.h and henge/storage.h.
henge_room(replica
    SOURCES
        execute.c intake.c replica.c scan.c shard.c submit.c verify.c
        background/copy.c background/digest.c background/jobs.c background/purge.c
        background/reclaim.c background/rescan.c background/restore.c background/scrub.c
        background/settle.c background/shortfall.c background/source.c background/stripes.c
        background/sweep.c
        check/clients.c check/disk.c check/driver.c check/expect.c check/expiring.c check/groups.c
        check/history.c check/newest.c check/rules.c check/simulate.c check/world.c
        dispatch/dispatch.c dispatch/forward.c dispatch/parcel_handler.c
        load/hot_keys.c load/key_count.c load/latency.c load/load.c
        member/behind.c
        member/conditions.c member/epoch_file.c member/identity.c member/lease_file.c
        member/member.c member/monitor.c member/orders.c member/stamp.c member/stop.c
        memory/blocks.c
        network/answers.c network/barriers.c network/parcels.c network/peers.c network/relay.c
        network/routes.c
        records/damage.c records/listing.c
        recovery/catch_up.c recovery/checkpoint.c recovery/collect.c recovery/list_file.c
        recovery/kept_tallies.c recovery/missed.c recovery/notices.c recovery/outage.c
        recovery/track.c recovery/trust.c recovery/watch.c
        recovery/announcement_check.c recovery/announcements.c
        recovery/issuer.c recovery/receipt_file.c recovery/removals.c recovery/witness.c
        requests/absences.c
        requests/apply.c requests/background_turns.c requests/clocks.c requests/findings.c
        requests/handover.c requests/lag.c requests/lease.c requests/operation_terms.c
        requests/primary.c requests/queue.c requests/round.c requests/serve.c requests/waiting.c
        rules/budgets.c rules/continuity.c rules/floor.c rules/flows.c rules/gap.c rules/lag_judge.c
        rules/clock_judge.c rules/garbage_index.c rules/pieces.c rules/shares.c rules/throttle.c
        rules/history.c rules/ledger.c rules/unsettled.c
        scans/candidates.c scans/gather.c scans/read_part.c scans/survey.c
        space/space.c space/space_level.c space/space_meter.c space/volumes.c
        state/fence.c
        storage/batch.c storage/commit.c storage/engine.c storage/garbage.c storage/walker.c
        tasks/pacer.c tasks/tasks.c)
