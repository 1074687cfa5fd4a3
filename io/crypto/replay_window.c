/* io/crypto/replay_window.c - see replay_window.h. */
#include "io/crypto/replay_window.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/prefetch.h"

enum { CAPACITY_MIN = 16 };

struct replay_sender {
    uint64_t sender; /* 0 if the cell is free */
    uint64_t highest;
};

void replay_window_init(struct replay_window *window, struct memory *memory, uint32_t senders_max,
                        uint64_t seed) {
    *window = (struct replay_window){.memory = memory, .seed = seed, .senders_max = senders_max};
}

static void table_free(struct replay_window *window, struct replay_table *table) {
    if (table->cells != NULL) {
        memory_release(window->memory, table->cells, table->capacity * sizeof(*table->cells),
                       HENGE_MEMORY_NET);
    }
    *table = (struct replay_table){0};
}

void replay_window_deinit(struct replay_window *window) {
    table_free(window, &window->newer);
    table_free(window, &window->older);
}

static bool holds(uint32_t capacity, uint32_t count) {
    return count <= capacity / 4 * 3;
}

uint64_t replay_window_bytes_max(uint32_t senders_max) {
    uint32_t capacity = CAPACITY_MIN;
    while (!holds(capacity, senders_max)) {
        capacity *= 2;
    }
    /* Two tables, plus the half-size one from which the newer has just grown. */
    return ((uint64_t)capacity * 2 + capacity / 2) * sizeof(struct replay_sender);
}

static uint32_t home_of(const struct replay_window *window, const struct replay_table *table,
                        uint64_t sender) {
    return (uint32_t)hash64_pair(window->seed, sender) & (table->capacity - 1);
}

/* The sender's cell, or the free cell where it would go. */
static struct replay_sender *cell_of(const struct replay_window *window,
                                     const struct replay_table *table, uint64_t sender) {
    const uint32_t mask = table->capacity - 1;
    uint32_t at = home_of(window, table, sender);
    while (table->cells[at].sender != 0 && table->cells[at].sender != sender) {
        at = (at + 1) & mask;
    }
    return &table->cells[at];
}

static struct replay_sender *find(const struct replay_window *window,
                                  const struct replay_table *table, uint64_t sender) {
    struct replay_sender *cell = table->cells != NULL ? cell_of(window, table, sender) : NULL;
    return cell != NULL && cell->sender == sender ? cell : NULL;
}

static bool grow(struct replay_window *window) {
    struct replay_table *table = &window->newer;
    struct replay_table grown = {.capacity =
                                     table->capacity > 0 ? 2 * table->capacity : CAPACITY_MIN,
                                 .count = table->count};
    grown.cells =
        memory_alloc_array(window->memory, grown.capacity, sizeof(*grown.cells), HENGE_MEMORY_NET);
    if (grown.cells == NULL) {
        return false;
    }
    for (uint32_t at = 0; at < table->capacity; at++) {
        if (table->cells[at].sender != 0) {
            *cell_of(window, &grown, table->cells[at].sender) = table->cells[at];
        }
    }
    table_free(window, table);
    *table = grown;
    return true;
}

static bool add(struct replay_window *window, struct replay_sender sender) {
    if (window->newer.count >= window->senders_max) {
        table_free(window, &window->older);
        window->older = window->newer;
        window->newer = (struct replay_table){0};
    }
    if (!holds(window->newer.capacity, window->newer.count + 1) && !grow(window)) {
        return false;
    }
    *cell_of(window, &window->newer, sender.sender) = sender;
    window->newer.count++;
    return true;
}

static void gap_add(struct replay_window *window, struct replay_gap gap) {
    if (gap.before - gap.after > 1) {
        window->gaps[window->next_gap++ % REPLAY_GAPS] = gap;
    }
}

static bool gap_take(struct replay_window *window, uint64_t sender, uint64_t counter) {
    for (uint32_t i = 0; i < REPLAY_GAPS; i++) {
        const struct replay_gap gap = window->gaps[i];
        if (gap.sender == sender && gap.after < counter && counter < gap.before) {
            window->gaps[i].before = counter;
            gap_add(window, (struct replay_gap){sender, counter, gap.before});
            return true;
        }
    }
    return false;
}

void replay_window_prefetch(const struct replay_window *window, uint64_t sender) {
    const struct replay_table *table = &window->newer;
    if (table->cells != NULL) {
        prefetch_bytes(&table->cells[home_of(window, table, sender)], 2 * sizeof(*table->cells));
    }
    prefetch_bytes(&window->gaps[window->next_gap % REPLAY_GAPS], sizeof(*window->gaps));
}

enum replay_result replay_window_take(struct replay_window *window, uint64_t sender,
                                      uint64_t counter) {
    ASSERT(sender != 0);
    struct replay_sender *newer = find(window, &window->newer, sender);
    const struct replay_sender *known =
        newer != NULL ? newer : find(window, &window->older, sender);
    const uint64_t highest = known != NULL ? known->highest : 0;
    if (counter <= highest) {
        const bool is_recent = highest - counter < REPLAY_GAP_NS;
        return is_recent && gap_take(window, sender, counter) ? REPLAY_NEW : REPLAY_SEEN;
    }
    if (newer != NULL) {
        newer->highest = counter;
    } else if (!add(window, (struct replay_sender){sender, counter})) {
        return REPLAY_NO_MEMORY;
    }
    gap_add(window, (struct replay_gap){sender, highest, counter});
    return REPLAY_NEW;
}
