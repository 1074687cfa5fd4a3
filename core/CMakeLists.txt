# A running node, from the top layer to the bottom. config/, node/ and managed/record/ have their own targets.
henge_room(runtime
    SOURCES
        api/conditions_api.c api/health.c api/installed_ring.c api/next_owners.c
        api/keys.c api/members.c
        api/memory_bound.c api/node.c api/node_calls.c api/node_check.c api/node_join.c
        api/node_maintain.c api/reader.c api/reconfigure.c api/departure.c api/runtime.c api/runtime_parts.c
        api/ffi.c api/stop_check.c
        api/routing.c api/runtime_tables.c api/socket_address.c api/watchdog.c
        metrics/metric_table.c metrics/prometheus.c metrics/stats.c
        roles/detector_role.c roles/gossip_changes.c roles/gossip_control.c roles/gossip_role.c
        roles/io_receive.c
        roles/io_role.c roles/io_role_notify.c roles/key_spread.c roles/node_lifecycle.c roles/node_prefetch.c
        roles/messenger_io.c roles/placement_writer.c roles/role_loop.c roles/store_initialize.c roles/store_link.c
        roles/own_metadata.c
        roles/store_departure.c roles/store_record.c roles/store_watch.c roles/topology_link.c
        roles/store_give_up.c roles/store_notes.c roles/store_votes.c
        health/condition_posts.c health/serving.c
        health/application_conditions.c health/condition_readers.c health/condition_view_file.c
        health/condition_ownership.c health/condition_paths.c health/condition_transfers.c
        health/condition_inputs.c health/condition_network.c health/condition_rules.c
        health/conditions.c health/down_members.c health/health_report.c
        health/condition_releases.c health/condition_stops.c health/stop_facts.c
        health/condition_keys.c health/condition_secrets.c health/missing_holders.c
        health/condition_stores.c health/zone_balance.c
        managed/api/primary.c managed/health/condition_epochs.c managed/health/condition_faults.c
        managed/faults/fault_detector.c managed/faults/link_report.c managed/faults/link_tally.c
        managed/faults/probe_evidence.c managed/faults/stalls.c managed/faults/suppression.c
        managed/faults/zones.c
        service/node_census.c service/node_hints.c service/node_topology.c service/service.c
        events/broadcasts.c events/node_event.c events/subscriptions.c
        background/kept_placement.c background/secret_watch.c
        background/maintenance.c background/offload.c background/seed_names.c background/view_publisher.c
        runtime/node_random.c runtime/registry.c runtime/versions.c runtime/view_holders.c
        view_file/disk.c view_file/extension.c view_file/follower.c view_file/format.c view_file/image.c
        view_file/section.c view_file/snapshot.c view_file/takeover.c view_file/writer.c
        queues/control.c queues/inbox.c queues/role_queues.c
        replay/replay_guard.c
        evidence/evidence.c evidence/link_table.c
        diagnostics/address_watch.c diagnostics/node_log.c
        discovery/resolve.c discovery/seed_query.c discovery/seed_source.c discovery/seed_srv.c
        storage/data_file.c storage/installed_file.c storage/key_set.c storage/keys_file.c
        storage/stores_file.c
        storage/node_files.c storage/owners_file.c storage/placement_file.c
        storage/ring_tally.c
        threads/affinity.c threads/priority.c threads/app_loop.c threads/starvation.c threads/thread.c
        threads/process_cpus.c threads/waker.c
    LINK PkgConfig::SODIUM)

if(HENGE_REPLICATION)
    target_sources(${HENGE_TARGET_PREFIX}runtime PRIVATE api/replication_present.c)
else()
    target_sources(${HENGE_TARGET_PREFIX}runtime PRIVATE api/replication_absent.c)
endif()
