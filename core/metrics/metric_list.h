/* core/metrics/metric_list.h - the definition of every metric.
 *
 * Each row is X(KIND, field, source, help). stats.c assigns `source` to that field of struct
 * henge_stats, in row order, and metric_table.c derives the Prometheus name and the JSON key from
 * the kind and the field. To add a metric, append a field to the struct and a row to
 * OPTIONAL_METRICS. Released names, types and keys never change.
 *
 *   KIND       Prometheus                                   JSON (`henge info`)
 *   COUNTER    henge_FIELD_total                            FIELD
 *   GAUGE      henge_FIELD                                  FIELD
 *   FLAG       henge_FIELD                                  FIELD, as a boolean
 *   REFUSED    henge_packets_refused_total{reason="..."}    FIELD
 *   HISTOGRAM  henge_FIELD_seconds                          -
 *
 * metric_table.c defines the remaining kinds, which cover irregular released names. */
#ifndef CORE_METRICS_METRIC_LIST_H
#define CORE_METRICS_METRIC_LIST_H

#define OLDEST_SECTION_HELP "Age of the oldest read-side critical section on a stale view."
#define REFUSED_HELP "Packets rejected, by reason."

/* clang-format off */

/* These must fit in 16 KiB of text with the longest node name: see henge_stats_prometheus. */
#define REQUIRED_METRICS(X) \
    X(GAUGE, members_alive, (uint32_t)members.alive, "Members that this node considers alive.") \
    X(GAUGE, members_suspect, (uint32_t)members.suspect, "Members suspected of having failed.") \
    X(JSON_GAUGE, members_dead, (uint32_t)members.dead, "Dead members that are still listed.") \
    X(MEMBERS_DEAD, members_down, counter_get(&node->down.count), \
      "Dead members that have not returned or been evicted.") \
    X(GAUGE, members_left, (uint32_t)members.left, "Members that left and are still listed.") \
    X(GAUGE, view_number, counter_get(&gossip->view_number), \
      "Sequence number of the current view.") \
    X(GAUGE_NO_JSON, ring_version, counter_get(&gossip->ring_version), \
      "Local version of the current ring.") \
    X(GAUGE_NO_JSON, ring_installed_version, counter_get(&gossip->ring_installed_version), \
      "Version of the installed ring, or 0.") \
    X(RING_PENDING, is_ring_pending, (uint32_t)counter_get(&gossip->is_ring_pending), \
      "1 if the ring lags behind a membership change.") \
    X(FLAG, is_evicted, (uint32_t)counter_get(&gossip->is_evicted), \
      "1 if this node was evicted and has not rejoined.") \
    X(GAUGE, agreement_permille, (uint32_t)members.agreement_permille, \
      "Share of recent peers whose view is in sync, per mille.") \
    X(GAUGE, health, (uint32_t)detector.health, "Local health score, from 0 (best) to 8.") \
    X(FLAG, is_partitioned, (uint32_t)counter_get(&gossip->is_partitioned), \
      "1 if this node is partitioned from the cluster.") \
    X(FLAG, has_name_conflict, (uint32_t)counter_get(&gossip->has_name_conflict), \
      "1 if this node lost its name to another process.") \
    X(JSON_GAUGE, oldest_section_ms, oldest_section_ms(node, to), OLDEST_SECTION_HELP) \
    X(COUNTER, packets_received, counter_get(&io->packets_received), \
      "Datagrams and stream frames received.") \
    X(COUNTER, packets_sent, counter_get(&io->packets_sent), "Datagrams sent.") \
    X(COUNTER, bytes_received, counter_get(&io->bytes_received), \
      "Membership bytes received, in datagrams and streams.") \
    X(COUNTER, bytes_sent, counter_get(&io->bytes_sent), \
      "Membership bytes sent, in datagrams and streams.") \
    X(COUNTER, packets_forged, unauthenticated_count(io), "Packets that failed authentication.") \
    X(COUNTER, packets_malformed, \
      members.malformed + detector.malformed + counter_get(&node->keys_malformed), \
      "Authenticated packets that could not be decoded.") \
    X(COUNTER, packets_unknown, \
      members.unknown_type + detector.unknown_type + counter_get(&io->unknown_channel), \
      "Packets from a newer version, fully or partly ignored.") \
    X(COUNTER, packets_misdirected, \
      members.misdirected + detector.misdirected + counter_get(&io->misdirected), \
      "Packets addressed to another node or generation.") \
    X(COUNTER, packets_dropped_quota, counter_get(&io->dropped_quota), \
      "Packets dropped because an internal queue was full.") \
    X(COUNTER, packets_dropped_send, counter_get(&io->dropped_send), \
      "Packets that could not be sent.") \
    X(COUNTER, packets_dropped_kernel, counter_get(&io->dropped_kernel), \
      "Packets dropped because the socket buffer was full.") \
    X(COUNTER, streams_opened, counter_get(&io->streams_opened), "Outgoing streams opened.") \
    X(COUNTER, streams_accepted, counter_get(&io->streams_accepted), "Incoming streams accepted.") \
    X(COUNTER, streams_failed, counter_get(&io->streams_failed), "Streams that failed.") \
    X(COUNTER, probes_sent, detector.probes_sent, "Periodic probes sent, excluding hinted probes and verifications.") \
    X(COUNTER, probes_failed, detector.probes_failed, "Probes with no direct or indirect ack.") \
    X(COUNTER, probes_indirect, detector.probes_indirect, "Indirect probes requested.") \
    X(COUNTER, acks_sent, detector.acks_sent, "Probe acks sent.") \
    X(COUNTER, nacks_received, detector.nacks_received, "Nacks received from indirect probers.") \
    X(COUNTER, accusations, members.accusations, "Suspicions raised by this node.") \
    X(COUNTER, verdicts, members.verdicts, "Members declared dead by this node.") \
    X(COUNTER, refutations, detector.refutations, "Suspicions refuted by this node.") \
    X(COUNTER, pauses, detector.pauses, "Process pauses detected.") \
    X(COUNTER, strains, detector.strains, "Times this node detected local overload.") \
    X(COUNTER, probes_streamed, detector.probes_streamed, "Probes acknowledged only over TCP.") \
    X(COUNTER, probes_refused, detector.refused, "Probes that hit a closed port.") \
    X(COUNTER, relays_dropped, detector.relays_dropped, "Indirect probe requests dropped.") \
    X(COUNTER, gossip_updates_sent, members.updates_sent, "Membership updates sent.") \
    X(COUNTER, gossip_updates_received, members.updates_received, "Membership updates received.") \
    X(COUNTER, gossip_updates_news, members.updates_applied, \
      "Received updates that changed local state.") \
    X(COUNTER, evictions, members.evictions, "Evictions requested on this node.") \
    X(COUNTER, leaves_refused, members.leaves_refused, \
      "Leave messages rejected for lack of proof.") \
    X(COUNTER, members_refused, members.members_refused, \
      "Times a member was rejected because of members_max.") \
    X(COUNTER, syncs_started, members.syncs_started, "Anti-entropy exchanges started.") \
    X(COUNTER, syncs_records_received, members.records_received, \
      "Records received by anti-entropy or snapshot.") \
    X(COUNTER, updates_refused, members.updates_refused, \
      "Updates rejected for exceeding a limit.") \
    X(COUNTER, events_lost, counter_get(&node->subscriptions->lost), \
      "Events dropped because a subscription was full.") \
    X(COUNTER, views_published, counter_get(&gossip->views.published), "Views published.") \
    X(COUNTER, views_reclaimed, counter_get(&gossip->views.reclaimed), "Views reclaimed.") \
    X(COUNTER, views_delayed, counter_get(&gossip->views.delayed), \
      "Views delayed because of live_views_max.") \
    X(COUNTER, rings_put_off, counter_get(&gossip->rings_put_off), \
      "Ring builds deferred for other nodes in the process.") \
    X(COUNTER, rings_refused, counter_get(&gossip->rings_refused), \
      "Ring builds skipped because of ring.points_max.") \
    X(COUNTER, receive_stalls, counter_get(&runtime->receive_stalls), \
      "Times the receive buffers ran out.") \
    X(COUNTER, streams_refused, counter_get(&runtime->streams_refused), \
      "Streams rejected because too many were open.") \
    X(COUNTER, turns_io, counter_get(&runtime->steps[ROLE_IO]), "I/O loop iterations.") \
    X(COUNTER, turns_gossip, counter_get(&runtime->steps[ROLE_GOSSIP]), "Gossip loop iterations.") \
    X(COUNTER, turns_detector, counter_get(&runtime->steps[ROLE_DETECTOR]), \
      "Failure detector loop iterations.") \
    X(COUNTER, wakes, wakes_count(runtime), "System calls made to wake a thread.")

#define OPTIONAL_METRICS(X) \
    X(REFUSED, packets_refused_foreign, counter_get(&io->refused[SEAL_REFUSED_FOREIGN]), \
      REFUSED_HELP) \
    X(REFUSED, packets_refused_format, counter_get(&io->refused[SEAL_REFUSED_FORMAT]), \
      REFUSED_HELP) \
    X(REFUSED, packets_refused_plaintext, counter_get(&io->refused[SEAL_REFUSED_PLAINTEXT]), \
      REFUSED_HELP) \
    X(REFUSED, packets_refused_encrypted, counter_get(&io->refused[SEAL_REFUSED_ENCRYPTED]), \
      REFUSED_HELP) \
    X(REFUSED, packets_refused_key, counter_get(&io->refused[SEAL_REFUSED_KEY]), REFUSED_HELP) \
    X(REFUSED, packets_refused_tag, counter_get(&io->refused[SEAL_REFUSED_TAG]), REFUSED_HELP) \
    X(REFUSED, packets_refused_replay, counter_get(&io->refused[SEAL_REFUSED_REPLAY]), \
      REFUSED_HELP) \
    X(REFUSED, packets_refused_old_version, counter_get(&io->refused[SEAL_REFUSED_OLD_VERSION]), \
      REFUSED_HELP) \
    X(REFUSED, packets_refused_network, counter_get(&io->refused[SEAL_REFUSED_NETWORK]), \
      REFUSED_HELP) \
    X(COUNTER, packets_unprotected, 0, \
      "Always 0, because packets without replay protection are rejected.") \
    X(COUNTER, packets_challenged, counter_get(&io->challenges), \
      "Packets without a recipient that were answered with a challenge.") \
    X(COUNTER, name_challenges, members.name_challenges, \
      "Messages from another process that claims this node's name.") \
    X(HISTOGRAM, round_trip, durations_of(&node->round_trips), "Probe round-trip time.") \
    X(HISTOGRAM, convergence, durations_of(&node->convergence), \
      "Time for this node and a peer to converge after a membership change.") \
    X(HISTOGRAM, members_publication, durations_of(&node->members_publication), \
      "Time until a membership change is visible to readers.") \
    X(HISTOGRAM, ring_publication, durations_of(&node->ring_publication), \
      "Time until a membership change is reflected in the ring.") \
    X(JSON_COUNTER, round_trips, durations_count(&to->round_trip), "Probe round trips measured.") \
    X(JSON_COUNTER, round_trips_us, to->round_trip.sum_ns / NS_PER_US, \
      "Sum of the measured round-trip times, in microseconds.") \
    X(GAUGE, members_not_serving, counter_get(&node->conditions.inputs.members_not_serving), \
      "Live members that advertise that they are not serving.") \
    X(GAUGE_NO_JSON, is_serving, counter_get(&node->conditions.inputs.is_serving), \
      "0 while this node advertises that it is not serving, and otherwise 1.") \
    X(JSON_GAUGE, is_joined, (uint32_t)counter_get(&gossip->is_joined), \
      "1 if this node is a member of a cluster.") \
    X(COUNTER, replies_refused, counter_get(&node->services.replies_refused), \
      "Attempts to reply to a request that found the send queue full.")

#define TOPOLOGY_METRICS(X) \
    X(GAUGE, topology_epoch, counter_get(&gossip->topology_epoch), \
      "Epoch of the managed topology, or 0 in gossip mode.") \
    X(GAUGE, topology_members, counter_get(&topology->members), "Members of the topology.") \
    X(GAUGE, topology_members_down, counter_get(&topology->down), \
      "Members that are marked down and keep their ranges.") \
    X(GAUGE, topology_members_catching_up, counter_get(&topology->catching_up), \
      "Members that are fetching what they missed.") \
    X(GAUGE, topology_changes_pending, counter_get(&topology->changes), \
      "Topology changes in progress or queued.") \
    X(GAUGE, topology_progress_percent, counter_get(&topology->progress_percent), \
      "Progress of the current change; above 64 members, only on coordinators.") \
    X(FLAG, topology_is_held, counter_get(&topology->is_held), \
      "1 if no member is taken out automatically.") \
    X(GAUGE, topology_store_health, counter_get(&topology->store), \
      "0 unknown, 1 ok, 2 unreachable, 3 denied, 4 corrupt, 5 foreign, 6 behind, 7 full, " \
      "8 missing, 9 unsupported, 10 misconfigured.") \
    X(GAUGE, topology_members_unrecorded, counter_get(&topology->unrecorded), \
      "Members whose failure or restart no epoch records.") \
    X(GAUGE, topology_unavailable_ppm, counter_get(&topology->unavailable_ppm), \
      "Keys without a usable primary or quorum, per million.") \
    X(GAUGE_NO_JSON, topology_lag_seconds, counter_get(&topology->lag_seconds), \
      "Age of the oldest write that this member lacks although it is up; 0 below 10 s.") \
    X(GAUGE_NO_JSON, topology_lag_keys, counter_get(&topology->lag_keys), \
      "Keys that this member is known to lack while it is 10 s or more behind.")

/* Rendered only while some member has transfers (henge/transfers.h). */
#define TRANSFERS_METRICS(X) \
    X(GAUGE, transfers_members, counter_get(&transfers->members), \
      "Live members that use transfers.") \
    X(GAUGE, transfers_members_incomplete, counter_get(&transfers->members_incomplete), \
      "Live owners that lack some of their ranges.") \
    X(GAUGE, transfers_progress_percent, counter_get(&transfers->progress_percent), \
      "How much of its ranges the least complete owner has.") \
    X(FLAG, transfers_is_blocked, counter_get(&transfers->is_blocked), \
      "1 if keys are unavailable because an owner is waiting for a dead member.") \
    X(COUNTER, transfers_received_bytes, counter_get(&node->services.copying.received_bytes), \
      "Bytes of records that this member has copied from others.") \
    X(COUNTER, transfers_sent_bytes, counter_get(&node->services.copying.sent_bytes), \
      "Bytes of records that others have copied from this member.") \
    X(GAUGE, transfers_bytes_per_s, counter_get(&node->services.copying.bytes_per_s), \
      "Rate at which this member is copying records, in both directions.") \
    X(FLAG, transfers_is_paused, \
      counter_get(&node->services.copying.mb_per_s) == HENGE_COPYING_PAUSED, \
      "1 if an operator has paused the copying on this member.")

/* Rendered only for a node that has a replica (henge/replica.h). */
#define REPLICA_METRICS(X) \
    X(GAUGE_NO_JSON, replica_shards, \
      counter_get(&replica->shards), "Shards of the replica.") \
    X(COUNTER_NO_JSON, replica_operations_done, \
      replica_stats.operations_done, "Operations submitted here that were executed.") \
    X(COUNTER_NO_JSON, replica_operations_not_executed, \
      replica_stats.operations_not_executed, \
      "Operations that failed without any effect.") \
    X(COUNTER_NO_JSON, replica_operations_in_doubt, \
      replica_stats.operations_in_doubt, \
      "Operations that failed and may have taken effect.") \
    X(COUNTER_NO_JSON, replica_operations_rejected, \
      replica_stats.operations_rejected, "Operations rejected by backpressure.") \
    X(COUNTER_NO_JSON, replica_operations_forwarded, \
      replica_stats.operations_forwarded, \
      "Attempts to forward an operation to its primary.") \
    X(COUNTER_NO_JSON, replica_write_rounds, \
      replica_stats.write_rounds, "Write rounds begun as a primary.") \
    X(COUNTER_NO_JSON, replica_read_rounds, \
      replica_stats.read_rounds, "Rounds in which the owners had to look up a key.") \
    X(COUNTER_NO_JSON, replica_barrier_rounds, \
      replica_stats.barrier_rounds, "Reads confirmed by a barrier alone.") \
    X(COUNTER_NO_JSON, replica_rounds_failed, \
      replica_stats.rounds_failed, "Rounds that did not reach a quorum.") \
    X(COUNTER_NO_JSON, replica_writes_missed, \
      replica_stats.writes_missed, "Writes that another owner did not confirm.") \
    X(COUNTER_NO_JSON, replica_syncs, \
      replica_stats.syncs, "Syncs of the storage.") \
    X(SYNC_SECONDS, replica_sync_ms, \
      replica_stats.sync_ns / NS_PER_MS, \
      "Time spent in syncs, summed over the shards.") \
    X(COUNTER_NO_JSON, replica_storage_errors, \
      replica_stats.storage_errors, "Storage calls that failed.") \
    X(GAUGE_NO_JSON, replica_fetches_running, \
      replica_stats.fetches_running, "Ranges being fetched, counted by each shard.") \
    X(COUNTER_NO_JSON, replica_records_fetched, \
      replica_stats.records_fetched, \
      "Records copied for moved ranges and catching up.") \
    X(COUNTER_NO_JSON, replica_stream_bytes_sent, \
      replica_stats.stream_bytes_sent, "Bytes sent for fetches and repair.") \
    X(COUNTER_NO_JSON, replica_stream_bytes_received, \
      replica_stats.stream_bytes_received, "Bytes received for fetches and repair.") \
    X(STREAM_BUDGET, replica_stream_bytes_per_s, \
      replica_stats.stream_bytes_per_s, "The streaming budget.") \
    X(COUNTER_NO_JSON, replica_repair_passes, \
      replica_stats.repair_passes, "Completed repair passes over all ranges.") \
    X(COUNTER_NO_JSON, replica_repair_failures, \
      replica_stats.repair_failures, \
      "Comparisons with an owner that repair had to skip.") \
    X(COUNTER_NO_JSON, replica_records_repaired, \
      replica_stats.records_repaired, \
      "Records that repair found missing or outdated here.") \
    X(COUNTER_NO_JSON, replica_tombstones_collected, \
      replica_stats.tombstones_collected, "Tombstones collected as their primary.") \
    X(GAUGE_NO_JSON, replica_memory_bytes, \
      replica_stats.memory_bytes, "Memory held by the shards.") \
    X(COUNTER_NO_JSON, replica_leased_reads, \
      replica_stats.leased_reads, "Reads served under a lease, without a round.") \
    X(COUNTER_NO_JSON, replica_damage_reports, \
      replica_stats.damage_reports, "Ranges that a storage has reported as damaged.") \
    X(GAUGE_NO_JSON, replica_ranges_damaged, \
      replica_stats.ranges_damaged, "Damaged ranges that have not been restored yet.") \
    X(GAUGE_NO_JSON, replica_ranges_unrecoverable, \
      replica_stats.ranges_unrecoverable, \
      "Damaged ranges of which no owner has an intact copy.") \
    X(COUNTER_NO_JSON, replica_records_verified, \
      replica_stats.records_verified, "Records whose values a repair pass has read.") \
    X(GAUGE_NO_JSON, replica_disk_capacity_bytes, \
      counter_get(&replica->capacity_bytes), "Size of the member's disk; 0 if unknown.") \
    X(GAUGE_NO_JSON, replica_disk_free_bytes, \
      counter_get(&replica->free_bytes), "Disk space that new records can use.") \
    X(GAUGE_NO_JSON, replica_stored_bytes, \
      counter_get(&replica->stored_bytes), "Disk space that the member's records occupy.") \
    X(GAUGE_NO_JSON, replica_storages_unverified, \
      replica_stats.storages_unverified, \
      "Storages that are still being compared with the other owners after a crash.") \
    X(CLOCK_OFFSET, replica_clock_offset_ms, \
      replica_stats.clock_offset_ms, \
      "How far the wall clock is ahead of or behind those of the co-owners.") \
    X(GAUGE_NO_JSON, replica_keys_unsettled, \
      replica_stats.keys_unsettled, "Keys whose last write some owner may lack.") \
    X(GAUGE_NO_JSON, replica_drops_pending, \
      replica_stats.drops_pending, "Ranges that have moved away, and that a shard has yet to drop.") \
    X(GAUGE_NO_JSON, replica_scans_pending, \
      replica_stats.scans_pending, "Parts of pages that the member is reading for clients' scans.") \
    X(GARBAGE_LAG, replica_garbage_lag_ms, \
      replica_stats.garbage_lag_ms, \
      "How long some shard has been behind in reclaiming expired keys and tombstones.") \
    X(GAUGE_NO_JSON, replica_shards_limiting_writes, \
      replica_stats.shards_limiting_writes, \
      "Shards that slow writes down, because their garbage is accumulating.") \
    X(TOMBSTONE_WAIT, replica_tombstone_wait_ms, \
      replica_stats.tombstone_wait_ms, \
      "Age of the oldest tombstone that is due, but cannot be collected yet.") \
    X(GAUGE_NO_JSON, replica_peer_lag_seconds, replica_stats.peer_lag_seconds, \
      "Age of the oldest write of this primary that an owner lacks, although it is up.")

/* clang-format on */

#endif
