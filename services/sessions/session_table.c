/* services/sessions/session_table.c - see session_table.h. */
#include "services/sessions/session_table.h"
#include "henge/primary.h"

static bool is_open(const struct session *session) {
    return session->uses % 2 == 1;
}

bool session_table_init(struct session_table *table, struct memory *memory,
                        const struct henge_sessions_options *options) {
    const uint32_t max = options->sessions_max;
    *table = (struct session_table){.memory = memory,
                                    .sessions_max = max,
                                    .pass = PASS_DONE,
                                    .rescan_ns = TIME_NEVER,
                                    .move_ns = NS_PER_S / options->moves_per_second};
    const bool has_owners = owner_table_init(&table->owners, memory, options->calm_ms * NS_PER_MS);
    /* Not zeroed, so only the pages of the sessions in use become resident. */
    table->sessions = memory_alloc(memory, max * sizeof(*table->sessions), HENGE_MEMORY_CORE);
    table->closed = memory_alloc(memory, max * sizeof(*table->closed), HENGE_MEMORY_CORE);
    return has_owners && table->sessions != NULL && table->closed != NULL;
}

void session_table_deinit(struct session_table *table) {
    owner_table_deinit(&table->owners);
    memory_release(table->memory, table->sessions, table->sessions_max * sizeof(*table->sessions),
                   HENGE_MEMORY_CORE);
    memory_release(table->memory, table->closed, table->sessions_max * sizeof(*table->closed),
                   HENGE_MEMORY_CORE);
}

enum henge_status session_table_open(struct session_table *table, uint64_t hash, void *context,
                                     const struct owner_observation *owner, uint64_t *id_out) {
    uint32_t index;
    if (table->closed_count > 0) {
        index = table->closed[--table->closed_count];
    } else if (table->sessions_used < table->sessions_max) {
        index = table->sessions_used++;
        table->sessions[index].uses = 0;
        table->left++; /* a pass in progress may reach it before wrapping around */
    } else {
        return HENGE_FULL;
    }
    struct session *session = &table->sessions[index];
    *session = (struct session){.hash = hash,
                                .context = context,
                                .process = owner->process,
                                .uses = session->uses + 1,
                                .owner = (uint16_t)owner->slot};
    *id_out = (uint64_t)session->uses << 32 | index;
    return HENGE_OK;
}

struct session *session_table_find(const struct session_table *table, uint64_t id) {
    const uint32_t index = (uint32_t)id;
    const uint32_t uses = (uint32_t)(id >> 32);
    const bool is_known = index < table->sessions_used && table->sessions[index].uses == uses &&
                          is_open(&table->sessions[index]);
    return is_known ? &table->sessions[index] : NULL;
}

void session_table_close(struct session_table *table, struct session *session) {
    session->uses++;
    table->closed[table->closed_count++] = (uint32_t)(session - table->sessions);
}

static void begin_pass(struct session_table *table, enum session_pass pass) {
    table->pass = pass;
    table->left = table->sessions_used;
}

/* A move that the application has not dequeued may point to a member that no longer owns the
 * key. */
static void withdraw_moves(struct session_table *table) {
    for (uint32_t i = table->moves_taken; i < table->moves_count; i++) {
        table->sessions[table->moves[i].index].is_moving = false;
        table->pace_ns += table->move_ns;
    }
    table->moves_count = table->moves_taken = 0;
}

void session_table_sweep(struct session_table *table) {
    withdraw_moves(table);
    table->rescan_ns = TIME_NEVER;
    begin_pass(table, PASS_GONE);
}

/* Returns NULL if the session had no owner, or if that member is no longer listed. */
static const struct owner *owner_of(const struct session_table *table,
                                    const struct session *session) {
    const struct owner *owner = owner_table_find(&table->owners, session->owner);
    const bool is_listed = owner != NULL && !owner->is_absent;
    return is_listed && owner->process.name == session->process.name ? owner : NULL;
}

/* Returns what has happened to a session's owner, or REBALANCED if it is alive. */
static enum henge_session_cause cause_of(const struct session_table *table,
                                         const struct session *session) {
    const struct owner *owner = owner_of(table, session);
    if (owner == NULL && owner_table_has_left(&table->owners, session->owner, session->process)) {
        return HENGE_SESSION_LEFT;
    }
    if (owner == NULL) {
        return session->owner == HENGE_NO_SLOT ? HENGE_SESSION_UNOWNED : HENGE_SESSION_FAILED;
    }
    if (!process_equals(owner->process, session->process)) {
        return HENGE_SESSION_RESTARTED;
    }
    return owner->status == HENGE_DEAD   ? HENGE_SESSION_FAILED
           : owner->status == HENGE_LEFT ? HENGE_SESSION_LEFT
                                         : HENGE_SESSION_REBALANCED;
}

/* An absent member has no known generation, so its sessions have no new process to move to. */
static bool is_served_by(const struct session *session, const struct owner *owner) {
    return owner->is_absent ? owner->process.name == session->process.name
                            : process_equals(owner->process, session->process);
}

/* `to` is the current owner of the session's key. */
static bool must_move(struct session_table *table, const struct session *session, uint32_t to) {
    const struct owner *owner = owner_table_find(&table->owners, to);
    if (to == session->owner && (owner == NULL || is_served_by(session, owner))) {
        return false;
    }
    const uint64_t calm_ns = owner_table_calm_since(&table->owners, to);
    /* The coordinators damp flapping members, and a deposed primary cannot serve its sessions. */
    if (calm_ns <= table->now_ns || table->primaries != NULL ||
        cause_of(table, session) != HENGE_SESSION_REBALANCED) {
        return true;
    }
    table->rescan_ns = calm_ns < table->rescan_ns ? calm_ns : table->rescan_ns;
    return false;
}

/* Returns false if the array of moves is full, or the rate limit is reached. */
static bool add_move(struct session_table *table, uint32_t index, uint32_t to) {
    if (table->moves_count == SESSION_MOVES_MAX || table->pace_ns < table->move_ns) {
        return false;
    }
    struct session *session = &table->sessions[index];
    const struct owner *owner = owner_table_find(&table->owners, to);
    struct session_move *move = &table->moves[table->moves_count++];
    *move = (struct session_move){.index = index,
                                  .uses = session->uses,
                                  .from = session->owner,
                                  .to = (uint16_t)to,
                                  .cause = cause_of(table, session)};
    if (owner_of(table, session) == NULL) {
        move->from = HENGE_NO_SLOT;
    }
    if (owner != NULL) {
        move->process = owner->process;
    }
    session->is_moving = true;
    table->pace_ns -= table->move_ns;
    return true;
}

static void advance(struct session_table *table, uint32_t to) {
    table->left -= to - table->at;
    table->at = to;
}

/* Checks up to SESSION_BATCH sessions. Returns false if it stopped at one that must wait. */
static bool sweep_batch(struct session_table *table, const struct henge_ring *ring) {
    uint32_t indexes[SESSION_BATCH];
    uint64_t hashes[SESSION_BATCH];
    uint16_t owners[SESSION_BATCH];
    uint32_t count = 0;
    table->at = table->at < table->sessions_used ? table->at : 0;
    uint32_t end = table->at + (table->left < SESSION_BATCH ? table->left : SESSION_BATCH);
    end = end < table->sessions_used ? end : table->sessions_used;
    for (uint32_t i = table->at; i < end; i++) {
        const struct session *session = &table->sessions[i];
        if (is_open(session) && !session->is_moving &&
            (table->pass == PASS_ALL || cause_of(table, session) != HENGE_SESSION_REBALANCED)) {
            indexes[count] = i;
            hashes[count++] = session->hash;
        }
    }
    if (table->primaries != NULL) {
        for (uint32_t i = 0; i < count; i++) {
            owners[i] = (uint16_t)henge_view_primary(table->primaries, hashes[i], NULL);
        }
    } else if (count > 0) {
        henge_ring_owner_many(ring, hashes, count, owners);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (must_move(table, &table->sessions[indexes[i]], owners[i]) &&
            !add_move(table, indexes[i], owners[i])) {
            advance(table, indexes[i]);
            return false;
        }
    }
    advance(table, end);
    return true;
}

static void earn_pace(struct session_table *table, uint64_t now_ns) {
    const uint64_t most_ns =
        table->move_ns > SESSION_PACE_KEPT_NS ? table->move_ns : SESSION_PACE_KEPT_NS;
    const uint64_t earned_ns = now_ns > table->now_ns ? now_ns - table->now_ns : 0;
    const uint64_t kept_ns = table->pace_ns < most_ns ? table->pace_ns : most_ns;
    table->pace_ns = earned_ns < most_ns - kept_ns ? kept_ns + earned_ns : most_ns;
    table->now_ns = now_ns > table->now_ns ? now_ns : table->now_ns;
}

/* Returns when a sweep that has just paused should resume. */
static uint64_t continue_ns(const struct session_table *table) {
    if (table->pace_ns >= table->move_ns) {
        return table->now_ns;
    }
    const uint64_t missing_ns = table->move_ns - table->pace_ns;
    return table->now_ns + (missing_ns > SESSION_PACE_WAIT_NS ? missing_ns : SESSION_PACE_WAIT_NS);
}

uint64_t session_table_poll(struct session_table *table, const struct henge_ring *ring,
                            uint64_t now_ns) {
    earn_pace(table, now_ns);
    if (table->moves_taken < table->moves_count) {
        return table->now_ns;
    }
    table->moves_count = table->moves_taken = 0;
    if (table->rescan_ns <= table->now_ns) {
        session_table_sweep(table);
    }
    for (uint32_t lookups = 0; lookups < SESSION_LOOKUPS_MAX && table->pass != PASS_DONE;) {
        if (table->left == 0) {
            begin_pass(table, table->pass + 1);
        } else if (sweep_batch(table, ring)) {
            lookups += SESSION_BATCH;
        } else {
            break;
        }
    }
    return table->pass == PASS_DONE ? table->rescan_ns : continue_ns(table);
}

enum henge_status session_table_next(struct session_table *table,
                                     struct henge_session_event *event_out) {
    while (table->moves_taken < table->moves_count) {
        const struct session_move *move = &table->moves[table->moves_taken++];
        struct session *session = &table->sessions[move->index];
        if (session->uses == move->uses) {
            session->is_moving = false;
            session->owner = move->to;
            session->process = move->process;
            *event_out =
                (struct henge_session_event){.id = (uint64_t)move->uses << 32 | move->index,
                                             .context = session->context,
                                             .from = move->from,
                                             .to = move->to,
                                             .cause = move->cause};
            return HENGE_OK;
        }
    }
    return HENGE_EMPTY;
}
