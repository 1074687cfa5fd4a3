# The protocol, without I/O.
henge_room(membership
    SOURCES
        membership.c messages.c own_record.c reactions.c reports.c returns.c step.c
        departures.c rules/profile.c
        state/precedence.c state/change.c state/dissemination_bound.c state/forgetting.c
        state/installed_ring.c state/isolation.c state/leave_proof.c state/member_interning.c
        state/merge.c state/node_state.c state/record.c
        state/record_store.c state/suspicion.c state/table.c state/targets.c
        state/tombstones.c wire/probe_wire.c wire/ring_wire.c wire/wire.c protocol/anti_entropy.c
        protocol/broadcast.c protocol/flap_damping.c protocol/gossip.c protocol/gossip_send.c
        protocol/identity_query.c protocol/join.c protocol/lazy_push.c protocol/leave.c
        protocol/member_check.c protocol/message_io.c protocol/packed_snapshot.c
        protocol/name_conflict.c protocol/partition_healing.c protocol/pull.c
        protocol/refutation.c protocol/ring_spread.c protocol/seeds.c protocol/snapshot.c
        protocol/stale_peer_check.c protocol/stream_payload.c protocol/suspicion_check.c
        protocol/load_shedding.c protocol/slow_reports.c state/record_marks.c
        protocol/absence.c protocol/death_times.c protocol/resumption.c protocol/return_notice.c
        diagnosis.c protocol/comparison.c protocol/join_progress.c protocol/seed_locator.c
        state/cluster_merge.c
        topology.c protocol/bulk_transfer.c protocol/census.c protocol/cluster_vote.c
        protocol/topology_spread.c state/topology_blob.c protocol/topology_log.c wire/byte_delta.c
        detector/datagram_path.c detector/detector.c detector/notify.c detector/own_liveness.c
        detector/peer_interning.c detector/peers.c detector/probe.c detector/reachability.c
        detector/receive.c detector/relay.c detector/schedule.c detector/send.c
        detector/timeouts.c
    LINK base
    # No fused multiply-add, so that simulations are reproducible across compilers and machines.
    OPTIONS -ffp-contract=off)
