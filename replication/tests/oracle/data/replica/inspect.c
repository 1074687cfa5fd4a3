/* replication/tests/oracle/data/replica/inspect.c - see inspect.h. */
#include "replication/tests/oracle/data/replica/inspect.h"
#include "replication/lib/replica/background/background.h"

enum { ENTRY_BYTES = 128, ALL_TURNS = 1 << 30 };

struct list_summary inspect_list(const struct henge_shard *shard) {
    return (struct list_summary){shard->unsettled.count,
                                 (uint32_t)(shard->unsettled.bytes_max / ENTRY_BYTES),
                                 shard->gap.is_list_complete, gap_is_open(&shard->gap)};
}

void inspect_limit_list(struct henge_shard *shard, uint32_t entries) {
    shard->unsettled.bytes_max = (uint64_t)entries * ENTRY_BYTES;
}

void inspect_limit_garbage(struct henge_shard *shard, uint32_t keys) {
    shard->garbage.index.bytes_max = (uint64_t)keys * ENTRY_BYTES;
}

void inspect_limit_tombstones(struct henge_replica *replica, uint32_t count) {
    for (uint32_t i = 0; i < replica->options.shards && replica->collects_early; i++) {
        struct pressure *pressure = &replica->shards[i]->garbage.pressure;
        pressure->bytes_max = count > 0 ? (uint64_t)count * ENTRY_BYTES : UINT64_MAX;
        pressure->until_ns = count > 0 ? 0 : TIME_NEVER;
    }
}

bool inspect_is_reclaiming(const struct henge_replica *replica) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < replica->options.shards; i++) {
        count += replica->shards[i]->garbage.reclaims.count;
    }
    return count > 0;
}

bool inspect_is_available(struct henge_shard *shard, const char *name) {
    struct henge_member member;
    return shard->view != NULL && henge_members_find(shard->view, name, &member) == HENGE_OK &&
           owner_is_available(shard, member.slot);
}

void inspect_limit_listings(struct henge_shard *shard, uint32_t records) {
    shard->storage.listed_records_max = records;
}

void inspect_hold_reviews(struct henge_shard *shard, bool holds) {
    shard->settling.running = shard->settling.running % ALL_TURNS + (holds ? ALL_TURNS : 0);
}

bool inspect_is_verified(const struct henge_shard *shard) {
    return continuity_is_verified(&shard->continuity);
}

void inspect_skip_verification(struct henge_shard *shard) {
    shard->continuity.verification = VERIFICATION_DONE;
}

void inspect_share_connections(struct henge_replica *replica) {
    replica->direct_members_max = 0;
}

void inspect_delay_rescan(struct henge_shard *shard, uint64_t until_ns) {
    rescan_postpone(shard, until_ns);
}

bool inspect_is_listed(const struct henge_shard *shard, const struct henge_record *record) {
    const struct entry *entry = unsettled_find(&shard->unsettled, record);
    return entry != NULL && !henge_record_version_is_newer(entry->oldest, record->version);
}

bool inspect_is_in_gap(const struct henge_shard *shard, struct henge_record_version version) {
    return gap_has(&shard->gap, shard->floor.value, version);
}

/* A floor with another stamp is ignored. */
bool inspect_is_below_floor(const struct henge_shard *shard,
                            const struct henge_storage_state *state,
                            struct henge_record_version version) {
    return serial_stamp(state->unused[WORD_SERIAL]) == serial_stamp(shard->floor.serial) &&
           floor_is_above(state->unused[WORD_FLOOR], version);
}
