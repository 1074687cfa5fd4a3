# Some of the tests behind SECURITY.md follow from incidents in similar systems:
#
# - Redis: the sum of two lengths in a cluster bus message overflowed before the bounds check
#   (redis/redis, pull request 15187). In henge: decoders read through a single bounds-checked
#   cursor. Tests: extreme_values_at_every_place_of_every_message_break_nothing,
#   tests/fuzz/fuzz_wire.c
# - corosync: a count in a token was not checked against the size of a stack buffer
#   (corosync/corosync, issue 778). In henge: the receive path is fuzzed and tested with corrupted
#   packets. Tests: survive_flipped_bytes, tests/fuzz/fuzz_cluster.c
# - memberlist: counts in a small message's header determined how much the receiver allocated
#   (hashicorp/memberlist, pull requests 357 and 361). In henge: counts on the wire never size a
#   buffer, and size a table only up to members_max. Tests: the_highest_counts_are_only_numbers
# - Redis: unauthenticated clients could trigger large allocations (CVE-2021-32675; redis/redis,
#   pull request 9588). In henge: an unauthenticated stream gets one fixed-size buffer for at most 2
#   s. Tests: test_strangers.c
# - Loki and Mimir: two clusters merged when a pod of one reused an address from the other
#   (grafana/mimir, issue 6187). In henge: the cluster label is an input to key derivation. Tests:
#   two_clusters_that_exchange_addresses_stay_apart
# - ScyllaDB and Cassandra: after more than a year of uptime, peers rejected a restarted node's
#   generation (scylladb/scylladb, pull request 5195). In henge: generations are validated against
#   the clock. Tests: a_restart_after_years_of_uptime_is_believed
# - serf: a node that was down during a key rotation could not decrypt the others' traffic
#   afterwards (hashicorp/serf, issue 579). In henge: while the old key remains installed, members
#   respond with it and send the node the new key. Tests: tests/integration/keys.sh

# Whole nodes in simulated time: tests/support/hosts.h.
henge_unit_test(test_hosts TIER quick
    SOURCES test_keys.c test_no_memory.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_gray_failures TIER quick
    SOURCES test_detection.c test_eviction.c test_health.c
        ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_serving TIER ci
    SOURCES test_serving.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_small_zones TIER ci
    SOURCES test_small_zones.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_labels TIER ci
    SOURCES test_labels.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_network_faults TIER quick
    SOURCES test_link_quality.c test_network_faults.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_memory_bound TIER quick
    SOURCES test_memory_bound.c test_stalled_readers.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
# tools/dev/attacks takes each counter-measure away, and sees these fail.
henge_unit_test(test_attacks TIER quick
    SOURCES attacker.c test_liar.c test_replay.c test_strangers.c test_thief.c
        ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_conditions TIER quick
    SOURCES test_application_conditions.c test_conditions.c
        ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_ownership TIER ci SANITIZED long
    SOURCES test_ownership.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_kept_placement TIER ci
    SOURCES test_kept_placement.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_succession TIER ci
    SOURCES test_succession.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_majority TIER ci
    SOURCES test_majority.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_releases TIER ci
    SOURCES operator.c test_releases.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation transfers)
set(owner_list_tests operator.c test_forgetting.c test_new_lists.c test_owner_lists.c
    test_removals.c test_saved_lists.c test_substitutes.c)
henge_unit_test(test_owner_lists TIER ci SANITIZED long
    SOURCES ${owner_list_tests} ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation transfers)

# With each of these mutants of base/mutant.h, the named case must fail.
if(HENGE_SANITIZE STREQUAL "")
    henge_test_program(majority_mutants test_majority.c test_ownership.c ${owner_list_tests}
        ${PROJECT_SOURCE_DIR}/tests/chaos/mutant.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c)
    henge_link_mutants(majority_mutants runtime node membership)
    target_compile_definitions(majority_mutants PRIVATE HENGE_MUTANTS=1)
    target_link_libraries(majority_mutants PRIVATE messenger simulation transfers PkgConfig::CRITERION)
    set_target_properties(majority_mutants PROPERTIES EXCLUDE_FROM_ALL ON)

    function(majority_finds mutant case)
        henge_mutant_test(majority ${mutant} majority/${case})
    endfunction()

    majority_finds(MAJORITY_COUNTS_ROUTERS live_routers)
    majority_finds(MAJORITY_IGNORES_INSTALLED an_installed_ring)
    majority_finds(MAJORITY_NEEDS_OWNERS without_owners)
    majority_finds(ROUTER_CHANGES_OWNERS ring_events)
    majority_finds(LATE_SUCCESSOR_IGNORED successors_start_after)
    majority_finds(EARLY_SUCCESSOR_IGNORED successors_start_before)
    majority_finds(REPLACED_WITHOUT_SUCCESSOR waiting)
    majority_finds(REPLACED_IN_MINORITY a_minority)
    majority_finds(REPLACED_IMMEDIATELY a_spreading_failure)
    majority_finds(REPLACED_DURING_DELAY an_owner_counts)
    majority_finds(REPLACED_BY_RESTART a_restart)
    majority_finds(DEAD_WARNING_ENDLESS dead_routers)
    majority_finds(DEAD_OWNER_EXPIRES waiting)
    majority_finds(ROUTERS_DISPLACE_OWNERS a_full_list)

    henge_mutant_test(majority LISTS_COMPARED_ONCE owner_lists/a_cluster_founded)
    henge_mutant_test(majority LISTS_NOT_CORRECTED owner_lists/a_missed_replacement)
    henge_mutant_test(majority BRANCH_SUPERSEDES saved_lists/evicted_machines)
    henge_mutant_test(majority UNCHANGED_LIST_BRANCHES saved_lists/a_machine_that_survives)
    henge_mutant_test(majority LINEAGE_IGNORED owner_lists/wiped_nodes)
    henge_mutant_test(majority OUTDATED_LIST_UNITED owner_lists/a_node_that_missed)
    henge_mutant_test(majority BLANK_LIST_COUNTS owner_lists/a_new_node)
    henge_mutant_test(majority NEWCOMERS_DROPPED owner_lists/a_newcomer)
    henge_mutant_test(majority VOTES_ALWAYS_UNITED owner_lists/a_new_cluster)
    henge_mutant_test(majority VOTES_NEVER_UNITED owner_lists/a_missed_confirmation)
    henge_mutant_test(majority MINORITY_NOT_INHERITED owner_lists/a_node_that_joins)
    henge_mutant_test(majority OLDER_MEMBERS_UNVERIFIED owner_lists/a_resumed_machine)
    henge_mutant_test(majority REPLACED_DURING_FAULT owner_lists/one_spare)
    henge_mutant_test(majority REPLACED_OWNERS_COUNT owner_lists/replaced_owners)
    henge_mutant_test(majority UNDATED_LIST_UNITED saved_lists/a_list_without_an_age)
    henge_mutant_test(majority VOTES_NOT_SAVED saved_lists/newcomers)
    henge_mutant_test(majority FOREIGN_LIST_RESTORED saved_lists/a_storage_server)
    henge_mutant_test(majority FORGETTING_ADOPTED forgetting/is_not_adopted)
    henge_mutant_test(majority AGES_WITHOUT_MARGIN owner_lists/two_confirmed)
    henge_mutant_test(majority RECENT_OWNERS_DROPPED new_lists/a_voter)
    henge_mutant_test(majority FOUNDED_IMMEDIATELY owner_lists/a_node_that_joins)
    henge_mutant_test(majority CONFIRMATION_NEVER_URGENT owner_lists/a_missed_confirmation)
    henge_mutant_test(majority LEAVE_TAKES_VOTE owner_lists/a_voter)
    henge_mutant_test(majority LISTED_OWNERS_NOT_SOUGHT owner_lists/a_partition_heals)
    henge_mutant_test(majority EVICTIONS_NOT_UNITED owner_lists/an_eviction)
    henge_mutant_test(majority PAUSE_DOES_NOT_AGE owner_lists/a_list_ages)
    henge_mutant_test(majority UNLISTED_RECORDS_ACCEPTED owner_lists/a_storage_server)
    henge_mutant_test(majority BETTER_LIST_NOT_AWAITED owner_lists/an_outdated)
    henge_mutant_test(majority UNDATED_LIST_YIELDS_TO_ANY new_lists/a_young)
    henge_mutant_test(majority UNCONFIRMED_CLUSTER_SENIOR new_lists/the_remains)
    henge_mutant_test(majority ROUTERS_FOUND_CLUSTER new_lists/routers)
    henge_mutant_test(majority GUESSED_LIST_COUNTS new_lists/routers)
    henge_mutant_test(majority FIRST_SIDE_NOT_AWAITED new_lists/a_node_that_starts)
    henge_mutant_test(majority GUESSED_VOTES_DECIDE new_lists/servers_that_start)
    henge_mutant_test(majority SEED_SIDE_IGNORED new_lists/servers_that_start)
    henge_mutant_test(majority ANY_LIST_COMPARABLE new_lists/a_peer)
    henge_mutant_test(majority FUTURE_DATE_TRUSTED saved_lists/a_date)
    henge_mutant_test(majority STALE_VOTES_RESTORED saved_lists/newer_votes)
    henge_mutant_test(majority APPROXIMATE_LINEAGE_EXACT saved_lists/lists_without_votes)
    henge_mutant_test(majority UNSAVED_OWNER_VOTES saved_lists/an_owner_that_older)
    henge_mutant_test(majority DEPARTED_OWNER_IS_NEWCOMER saved_lists/an_owner_that_newer)
    henge_mutant_test(majority SAVED_ONLY_AT_CHANGE saved_lists/a_power_failure)
    henge_mutant_test(majority SPARE_NEVER_EXPIRES substitutes/an_owner_that_joined)
    henge_mutant_test(majority PEERS_REPLACE_EACH_OTHER substitutes/an_owner_that_started)
    henge_mutant_test(majority DEAD_SPARE_REPLACES substitutes/a_spare)
    henge_mutant_test(majority DEAD_SUBSTITUTE_REPLACES substitutes/a_newcomer)
    henge_mutant_test(majority SUBSTITUTES_SURVIVE_COPY substitutes/a_returning)
    henge_mutant_test(majority SUBSTITUTES_WHILE_FETCHING substitutes/members_that)
    henge_mutant_test(majority REPLACED_OWNER_REGAINS_WEIGHT substitutes/a_replaced)
    henge_mutant_test(majority REPLACEMENT_EXPIRES_UNSENT substitutes/the_replacement)
    henge_mutant_test(majority NEVER_STARTS_OVER substitutes/replacing)
    henge_mutant_test(majority STARTS_OVER_DURING_REBOOT substitutes/a_reboot)
    henge_mutant_test(majority NEVER_FORGETS forgetting/a_cache)
    henge_mutant_test(majority AWAITED_OWNER_PREVAILS forgetting/is_not_delayed)
    henge_mutant_test(majority UNCOUNTED_ENTRIES_KEPT forgetting/a_dead_router)
    henge_mutant_test(majority REMOVED_BY_ROUTER removals/a_router)
    henge_mutant_test(majority INHERITED_OWNER_REMOVED removals/a_cluster)
    henge_mutant_test(majority REMOVALS_NOT_BATCHED ownership/members_that_fail)
    henge_mutant_test(majority REJOIN_KEEPS_MAJORITY ownership/a_node_that_rejoins)
    henge_mutant_test(majority REPLACED_ACROSS_ROLES ownership/a_member_of_another)
    henge_mutant_test(majority REPLACED_OWNERS_ARE_OUTAGE ownership/replaced_owners)
endif()
