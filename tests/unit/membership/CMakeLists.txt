# test_membership: the gossip half. test_detector: the detector half.
# test_majority_rules: the list of owners, and the rules for partitions.
henge_unit_test(test_detector TIER quick
    SOURCES test_detector.c test_detector_input.c test_detector_late.c test_detector_peers.c
        test_detector_profile.c test_detector_reach.c test_detector_self.c test_detector_silence.c
        test_detector_streams.c test_detector_units.c test_detector_verify.c test_detector_wire.c
        test_detector_hints.c test_detector_paths.c test_detector_zones.c
        test_detector_budget.c test_zone_delay.c detector_world.c
    LINK membership m)
henge_unit_test(test_membership TIER quick
    SOURCES test_anti_entropy.c test_broadcast.c test_decoders.c test_dissemination.c
        test_flap_damping.c test_forgetting.c test_gossip.c test_join.c test_leave.c
        test_lazy_push.c test_leave_proof.c test_liar.c
        test_merge.c test_name_conflict.c test_partition_healing.c
        test_member_interning.c test_merge_refusals.c
        test_reachable.c test_record.c test_ring_spread.c test_seeds.c test_small_modules.c
        test_stale_peer_check.c test_suspicion.c test_verdicts.c
        test_record_marks.c test_returns.c test_topology_spread.c test_transition.c
        test_send_window.c test_tree.c
        ${PROJECT_SOURCE_DIR}/tests/support/cluster.c
        ${PROJECT_SOURCE_DIR}/tests/support/cluster_network.c
    LINK membership m)
henge_unit_test(test_majority_rules TIER quick
    SOURCES majority/test_absences.c majority/test_departures.c majority/test_list_exchange.c
        majority/test_notices.c majority/test_own_side.c majority/test_owner_list.c
        majority/test_quiet_healing.c
        majority/test_replacements.c majority/test_stale_reports.c majority/test_tables.c
        majority/test_owners_wire.c majority/test_removal_limits.c majority/scripted_peers.c
    LINK membership m)
