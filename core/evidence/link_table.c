/* core/evidence/link_table.c - see link_table.h. */
#include "core/evidence/link_table.h"
#include "core/node/rings/ring_cache.h"

enum { EXPIRY_MS = 10000 };

#define DIRECTORY_BYTES ((SHARED_SLOTS_MAX / LINK_PART_SLOTS + 1) * sizeof(struct link_part *))

void link_table_grow(struct link_table *table, struct memory *memory, uint32_t slots) {
    if (table->parts == NULL) {
        table->parts = memory_alloc_zeroed(memory, DIRECTORY_BYTES, HENGE_MEMORY_MEMBER);
    }
    for (uint32_t covered = link_table_slots(table); table->parts != NULL && covered < slots;
         covered += LINK_PART_SLOTS) {
        struct link_part *part = memory_alloc_zeroed(memory, sizeof(*part), HENGE_MEMORY_MEMBER);
        if (part == NULL) {
            return;
        }
        table->parts[covered / LINK_PART_SLOTS] = part;
        /* Release: pairs with link_table_slots, whose caller then finds the part. */
        atomic_store_explicit(&table->slots, covered + LINK_PART_SLOTS, memory_order_release);
    }
}

void link_table_deinit(struct link_table *table, struct memory *memory) {
    for (uint32_t i = 0; i < link_table_slots(table) / LINK_PART_SLOTS; i++) {
        memory_release(memory, table->parts[i], sizeof(struct link_part), HENGE_MEMORY_MEMBER);
    }
    memory_release(memory, (void *)table->parts, DIRECTORY_BYTES, HENGE_MEMORY_MEMBER);
}

/* Returns the link's entry for each symptom, or NULL if the table does not cover the slot. */
static counter *entries_of(const struct link_table *table, uint32_t slot) {
    return slot < link_table_slots(table)
               ? table->parts[slot / LINK_PART_SLOTS]->series[slot % LINK_PART_SLOTS]
               : NULL;
}

/* Does nothing if another thread has changed the entry meanwhile. */
static void entry_replace(counter *entry, uint64_t value, uint64_t replacement) {
    if (value != replacement) {
        (void)atomic_compare_exchange_strong_explicit(entry, &value, replacement,
                                                      memory_order_relaxed, memory_order_relaxed);
    }
}

void link_symptom_seen(struct link_table *table, uint32_t slot, enum link_symptom symptom) {
    counter *entries = entries_of(table, slot);
    if (entries != NULL) {
        const uint64_t value = counter_get(&entries[symptom]);
        const uint64_t now_ms = (uint32_t)(runtime_clock_now(table->clock) / NS_PER_MS);
        const uint64_t first_ms = value != 0 ? value >> 32 : now_ms;
        entry_replace(&entries[symptom], value, first_ms << 32 | now_ms);
    }
}

/* All threads read the entries, so they are written only if they change. */
void link_symptom_gone(struct link_table *table, uint32_t slot, enum link_symptom symptom) {
    counter *entries = entries_of(table, slot);
    if (entries != NULL && counter_get(&entries[symptom]) != 0) {
        counter_set(&entries[symptom], 0);
    }
}

void link_got_answer(struct link_table *table, uint32_t slot) {
    link_symptom_gone(table, slot, SYMPTOM_UNANSWERED);
    if (!atomic_load_explicit(&table->has_contact, memory_order_relaxed)) {
        atomic_store_explicit(&table->has_contact, true, memory_order_relaxed);
    }
}

void link_got_connection(struct link_table *table, uint32_t slot) {
    link_symptom_gone(table, slot, SYMPTOM_NO_CONNECT);
    counter_set(&table->connected_ns, runtime_clock_now(table->clock));
}

bool link_claim(struct link_table *table, uint32_t slot, uint16_t holder, uint64_t lease_ns) {
    if (slot >= link_table_slots(table)) {
        return true;
    }
    counter *claim = &table->parts[slot / LINK_PART_SLOTS]->claims[slot % LINK_PART_SLOTS];
    uint64_t value = counter_get(claim);
    const uint64_t now_ns = runtime_clock_now(table->clock);
    return ((uint16_t)value == holder || value >> 16 <= now_ns / NS_PER_MS) &&
           atomic_compare_exchange_strong_explicit(claim, &value,
                                                   (now_ns + lease_ns) / NS_PER_MS << 16 | holder,
                                                   memory_order_relaxed, memory_order_relaxed);
}

bool link_has_symptoms(const struct link_table *table, uint32_t slot) {
    counter *entries = entries_of(table, slot);
    uint64_t values = 0;
    for (uint32_t i = 0; entries != NULL && i < SYMPTOMS; i++) {
        values |= counter_get(&entries[i]);
    }
    return values != 0;
}

/* Removes a series that has expired, long before its times could wrap around. */
static struct symptom_series series_read(counter *entry, uint64_t now_ms) {
    const uint64_t value = counter_get(entry);
    const uint32_t span_ms = (uint32_t)value - (uint32_t)(value >> 32);
    /* This is negative if another thread has just extended the series. */
    const int32_t idle_ms = (int32_t)((uint32_t)now_ms - (uint32_t)value);
    if (value == 0 || idle_ms > EXPIRY_MS) {
        entry_replace(entry, value, 0);
        return (struct symptom_series){0};
    }
    const uint64_t last_ms = (uint64_t)((int64_t)now_ms - idle_ms);
    return (struct symptom_series){.is_open = true,
                                   .first_ns = (last_ms - span_ms) * NS_PER_MS,
                                   .span_ns = span_ms * NS_PER_MS};
}

struct link_status link_read(struct link_table *table, uint32_t slot) {
    struct link_status link = {0};
    if (!link_has_symptoms(table, slot)) {
        return link;
    }
    const uint64_t now_ms = runtime_clock_now(table->clock) / NS_PER_MS;
    for (uint32_t i = 0; i < SYMPTOMS; i++) {
        link.symptoms[i] = series_read(&entries_of(table, slot)[i], now_ms);
        if (i < SYMPTOM_LAG &&
            (!link.failures.is_open || link.symptoms[i].span_ns > link.failures.span_ns)) {
            link.failures = link.symptoms[i];
        }
    }
    if (link.failures.is_open && link.failures.span_ns >= table->failing_ns) {
        link.state = LINK_FAILING;
    } else if (link.symptoms[SYMPTOM_PARTITIONED].is_open) {
        link.state = LINK_PARTITIONED;
    } else if (link.symptoms[SYMPTOM_LAG].is_open) {
        link.state = LINK_LAGGING;
    } else if (link.failures.is_open) {
        link.state = LINK_PROBING;
    }
    return link;
}
