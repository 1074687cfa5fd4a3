/* replication/lib/replica/requests/clocks.c - see clocks.h. */
#include "replication/lib/replica/requests/clocks.h"
#include "base/min_max.h"
#include "replication/lib/replica/network/relay.h"
#include "replication/lib/replica/tasks/tasks.h"

#define PERIOD_NS (2 * NS_PER_S)
#define RETRY_NS (50 * NS_PER_MS) /* between rounds, while something waits for the time */
enum { RANGES_PER_SEARCH = 4096 };

static struct local_time read_local_time(const struct henge_shard *shard) {
    const struct service_env *env = shard->replica->env;
    return (struct local_time){env_wall_ms(env), env_now_ns(env)};
}

/* --- Witnesses --- */

static void add_witness(struct clocks *clocks, uint32_t slot) {
    for (uint32_t i = 0; i < clocks->slots_count; i++) {
        if (clocks->slots[i] == slot) {
            return;
        }
    }
    if (clocks->slots_count < CLOCK_WITNESSES) {
        clocks->slots[clocks->slots_count++] = slot;
    }
}

/* The owners of a range are in different zones, so they are the least likely to share a wrong
 * source of time. Those of the next ring are left out, because a quorum may not need them. Returns
 * false if the search has found no range of this member. */
static bool choose_witnesses(struct henge_shard *shard) {
    struct clocks *clocks = &shard->clocks;
    const struct pieces pieces = current_pieces(shard->view);
    const uint64_t wanted =
        min_of(CLOCK_WITNESSES, shard->view->topology->record.members_count - 1);
    bool is_owner = false;
    uint64_t hash = clocks->first_hash;
    bool has_passed_zero = hash == 0;
    clocks->slots_count = 0;
    for (uint32_t i = 0; i < RANGES_PER_SEARCH && !(is_owner && clocks->slots_count >= wanted);
         i++) {
        hash = pieces_skip_others(pieces, shard->self, hash);
        const struct henge_route route = current_owners(shard->view, hash);
        const bool is_own = henge_route_has(&route, shard->self);
        for (uint32_t j = 0; is_own && j < route.owners_count; j++) {
            if (route.owners[j].slot != shard->self) {
                add_witness(clocks, route.owners[j].slot);
            }
        }
        is_owner |= is_own;
        hash = pieces_last(pieces, hash) + 1;
        if (hash == 0 && has_passed_zero) {
            break;
        }
        has_passed_zero |= hash == 0;
    }
    clocks->next_hash = hash;
    return is_owner;
}

/* Makes the next round choose among the owners of other ranges. */
static void dismiss_witnesses(struct clocks *clocks) {
    clocks->first_hash = clocks->next_hash;
    clocks->epoch = 0;
}

/* --- Rounds --- */

static void end_round(struct henge_shard *shard) {
    struct clocks *clocks = &shard->clocks;
    const bool is_outdated = clocks->epoch != shard->epoch;
    if (!clock_judge_end_round(&clocks->judge) &&
        clock_judge_time(&clocks->judge, read_local_time(shard)).certainty == TIME_UNKNOWN) {
        dismiss_witnesses(clocks);
    }
    task_schedule(shard, &clocks->task, is_outdated ? 0 : shard->now_ns + PERIOD_NS);
}

static void answered(struct henge_shard *shard, void *owner, const struct answer *answer) {
    const struct peer_link *witness = owner;
    struct clocks *clocks = &shard->clocks;
    if (answer->status == ANSWER_DONE) {
        struct bytes_reader reader = bytes_reader_of(answer->body, answer->body_bytes);
        const uint64_t wall_ms = bytes_get_u64(&reader);
        const struct clock_answer times = {wall_ms, bytes_get_u64(&reader)};
        /* Do not use the time of the poll, because it may precede the answer. */
        clock_judge_note_answer(&clocks->judge, witness->slot, times,
                                env_now_ns(shard->replica->env));
    }
    if (--clocks->awaited == 0) {
        end_round(shard);
    }
}

static void ask(struct henge_shard *shard, uint32_t slot) {
    const struct request request = {
        .kind = REQUEST_BARRIER, .flags = REQUEST_WANTS_TIME, .timeout_ms = CLOCK_TRIP_MS_MAX};
    struct peer_link *witness = link_for(shard, slot, shard_lane(shard).first);
    /* A round lasts until the last witness has answered or timed out. */
    if (witness != NULL && !peer_at(shard, slot)->is_hung &&
        relay_send(shard, witness, &request, answered, witness) != NULL) {
        shard->clocks.awaited++;
    }
}

static void begin_round(struct henge_shard *shard, struct task *task) {
    struct clocks *clocks = &shard->clocks;
    if (shard->view->topology == NULL) {
        return;
    }
    if (clocks->epoch != shard->epoch && !choose_witnesses(shard)) {
        dismiss_witnesses(clocks);
        task_schedule(shard, task, shard->now_ns + PERIOD_NS);
        return;
    }
    clocks->epoch = shard->epoch;
    clock_judge_begin_round(&clocks->judge, clocks->slots, clocks->slots_count,
                            read_local_time(shard));
    for (uint32_t i = 0; i < clocks->slots_count; i++) {
        ask(shard, clocks->slots[i]);
    }
    if (clocks->awaited == 0) {
        end_round(shard);
    }
}

void clocks_init(struct henge_shard *shard) {
    task_init(&shard->clocks.task, begin_round);
}

/* The co-owners may have changed. Or this member was frozen along with all of its clocks, and must
 * find that out before it is a primary again. */
void clocks_end_epoch(struct henge_shard *shard) {
    if (shard->replica->allows_expiry && shard->clocks.awaited == 0) {
        task_schedule(shard, &shard->clocks.task, 0);
    }
}

void clocks_receive(struct henge_shard *shard, uint64_t id) {
    const struct clock_answer times =
        clock_judge_answer(&shard->clocks.judge, read_local_time(shard));
    const uint64_t body[] = {htole64(times.wall_ms), htole64(times.ruling_ms)};
    respond(shard, (struct respondent){.id = id},
            &(struct answer){.body = (const uint8_t *)body, .body_bytes = sizeof(body)});
}

static struct judged_time judge_time(const struct henge_shard *shard) {
    const struct local_time now = read_local_time(shard);
    if (!shard->replica->allows_expiry) {
        return (struct judged_time){now.wall_ms, now.wall_ms, 0, TIME_AGREED};
    }
    return clock_judge_time(&shard->clocks.judge, now);
}

uint64_t henge_shard_now_ms(struct henge_shard *shard) {
    const struct judged_time time = judge_time(shard);
    return time.certainty != TIME_UNKNOWN ? time.latest_ms : 0;
}

struct judged_time shard_time(struct henge_shard *shard) {
    struct clocks *clocks = &shard->clocks;
    const struct judged_time time = judge_time(shard);
    if (time.certainty == TIME_UNKNOWN && task_is_scheduled(&clocks->task) &&
        clocks->task.due_ns > shard->now_ns + RETRY_NS) {
        task_schedule(shard, &clocks->task, shard->now_ns + RETRY_NS);
    }
    return time;
}
