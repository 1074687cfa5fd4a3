# The protocol, without I/O.
henge_room(membership
    SOURCES
        departure.c diagnosis.c membership.c messages.c metadata_space.c own_record.c
        ownership.c reactions.c reports.c returns.c step.c topology.c
        detector/datagram_path.c detector/detector.c detector/indirect.c detector/late_answers.c
        detector/congestion.c detector/link_quality.c detector/path_budget.c
        detector/sent_times.c
        detector/path_checks.c detector/path_connections.c detector/path_list.c
        detector/path_pacing.c detector/path_retries.c detector/path_sweep.c
        detector/path_targets.c detector/probers.c detector/slot_flags.c
        detector/notify.c detector/own_liveness.c detector/peer_interning.c detector/peers.c
        detector/probe.c detector/reachability.c detector/receive.c detector/schedule.c
        detector/send.c detector/timeouts.c
        owners/corrections.c owners/dead_records.c owners/expiry.c owners/list_changes.c
        owners/list_fetch.c owners/list_merge.c owners/list_pages.c owners/majority.c
        owners/own_side.c owners/owner_removals.c owners/owners.c
        owners/quorum_check.c owners/removal_plan.c owners/repair.c owners/replacements.c
        owners/saved_votes.c owners/saving.c owners/storage_policy.c owners/verify.c
        owners/dead_joiners.c owners/stray.c owners/versions.c owners/vote_release.c
        protocol/dissemination/anti_entropy.c protocol/dissemination/broadcast.c
        protocol/dissemination/comparison.c protocol/dissemination/death_times.c
        protocol/dissemination/gossip.c protocol/dissemination/gossip_send.c
        protocol/dissemination/lazy_push.c protocol/dissemination/tree.c
        protocol/dissemination/tree_delivery.c
        protocol/dissemination/tree_head.c protocol/dissemination/tree_jobs.c
        protocol/dissemination/tree_messages.c protocol/dissemination/tree_targets.c
        protocol/exchange/bulk_transfer.c protocol/exchange/identity_query.c
        protocol/exchange/message_io.c protocol/exchange/packed_snapshot.c protocol/exchange/pull.c
        protocol/exchange/snapshot.c protocol/exchange/stream_payload.c
        protocol/lifecycle/join.c protocol/lifecycle/join_progress.c protocol/lifecycle/leave.c
        protocol/lifecycle/name_conflict.c protocol/lifecycle/partition_healing.c
        protocol/lifecycle/place.c protocol/lifecycle/predecessors.c
        protocol/lifecycle/release_check.c
        protocol/lifecycle/resumption.c protocol/lifecycle/seed_locator.c protocol/lifecycle/seeds.c
        protocol/lifecycle/store_check.c protocol/lifecycle/succession.c
        protocol/liveness/challenge.c
        protocol/liveness/flap_damping.c
        protocol/liveness/load_shedding.c protocol/liveness/member_check.c
        protocol/liveness/refutation.c
        protocol/liveness/slow_reports.c protocol/liveness/stale_peer_check.c
        protocol/liveness/suspicion_check.c
        protocol/partitions/absence.c
        protocol/partitions/quiet_healing.c
        protocol/partitions/return_notice.c protocol/partitions/stale_reports.c
        protocol/placement/census.c protocol/placement/cluster_vote.c
        protocol/placement/ring_spread.c protocol/placement/topology_log.c
        protocol/placement/topology_spread.c
        rules/list_rank.c rules/majority.c rules/profile.c rules/removal_limits.c rules/verdict.c
        rules/repeat_budget.c rules/send_window.c rules/zone_delay.c
        state/change.c state/cluster_merge.c state/dead_owners.c state/dissemination_bound.c
        state/forgetting.c state/installed_ring.c state/isolation.c state/leave_proof.c state/member_interning.c
        state/merge.c state/missing.c state/node_state.c state/owner_list.c
        state/precedence.c state/record.c state/record_marks.c
        state/record_pool.c state/reporter_limits.c state/known_stores.c state/store_ids.c state/store_marker.c state/suspicion.c
        state/suspicion_scan.c state/table.c state/targets.c
        state/tombstones.c state/topology_blob.c
        wire/byte_delta.c wire/owners_wire.c wire/probe_wire.c wire/ring_wire.c
        wire/tree_wire.c wire/wire.c
    # No fused multiply-add, so that simulations are reproducible across compilers and machines.
    OPTIONS -ffp-contract=off)
