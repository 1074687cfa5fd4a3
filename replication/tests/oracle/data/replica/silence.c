/* replication/tests/oracle/data/replica/silence.c - see silence.h. */
#include "replication/tests/oracle/data/replica/silence.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "tests/oracle/data/network.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/stage.h"

enum { CALM_MS = 65000 };
/* With the oracle's timeouts, a probe takes 1 s and a suspicion is firm 0.9 s later. */
enum { WARM_UP_MS = 4000, MARK_MS = 1800, FIRM_MARK_MS = 4500, WRITE_MS = 450 };

/* Faults while the cluster formed may have worsened local health, or caused a wrong mark. Both
 * disable the early failover for a while. */
static void calm_down(void) {
    world_run(CALM_MS);
}

static void write_for(struct member *client, uint32_t duration_ms) {
    for (uint32_t ms = 0; ms < duration_ms; ms += TICK_MS) {
        stage_keep_writing(client);
        world_run(TICK_MS);
    }
}

/* Makes the client send a request to every other owner. */
static void write_all_keys(struct member *client) {
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        (void)clients_submit(client, 0, key, ACTION_PUT, 0);
    }
}

static bool is_down(const struct member *member, const struct member *observer) {
    return model_roster_entry(observer, member).status == HENGE_ROSTER_DOWN;
}

static void await_mark(const struct member *victim, const struct member *observer,
                       uint32_t limit_ms) {
    for (uint32_t ms = 0; ms < limit_ms && !is_down(victim, observer); ms += TICK_MS) {
        world_run(TICK_MS);
    }
    if (!is_down(victim, observer)) {
        fail(FAILURE_UNAVAILABLE, "%s is silent, but is not marked down", victim->name);
    }
}

/* Pauses the victim or drops all of its packets, and expects the observer to see it marked down. */
static void silence(struct member *victim, const struct member *observer) {
    if (draw_chance(DICE_SCHEDULE, 50)) {
        trace(victim, "FAULT process paused");
        victim->paused_until_ms = NEVER;
    } else {
        trace(victim, "FAULT all its packets are dropped");
        victim->is_powered_off = true;
    }
    await_mark(victim, observer, MARK_MS);
}

static void revive(struct member *victim) {
    victim->paused_until_ms = 0;
    victim->is_powered_off = false;
    network_changed();
}

static void fail_over(void) {
    silence(stage.first, stage.third);
    const struct client_operation *write = stage_submit(stage.third, ACTION_PUT, 0);
    world_run(WRITE_MS);
    if (write->ended == 0 || write->outcome != HENGE_DONE) {
        fail(FAILURE_UNAVAILABLE, "a write waits for %s, which is down", stage.first->name);
    }
    revive(stage.first);
}

void silent_primary(void) {
    calm_down();
    write_all_keys(stage.second);
    write_all_keys(stage.third); /* one of these is never answered, and blocks the stage's key */
    fail_over();
}

void silent_primary_of_direct_clients(void) {
    calm_down();
    write_for(stage.first, WARM_UP_MS);
    fail_over();
}

static void expect_done(const struct client_operation *write) {
    if (write->ended == 0 || write->outcome != HENGE_DONE) {
        fail(FAILURE_UNAVAILABLE, "a write has failed although its outcome could be known");
    }
}

void deposed_by_a_pause(void) {
    const enum action action = draw_chance(DICE_SCHEDULE, 50) ? ACTION_APPEND : ACTION_PUT;
    calm_down();
    write_for(stage.first, WARM_UP_MS);
    world_run(100);
    stage.first->paused_until_ms = NEVER;
    stage_deafen();
    const struct client_operation *stuck = stage_submit(stage.third, action, 0);
    await_mark(stage.first, stage.third, MARK_MS);
    const struct client_operation *later = stage_submit(stage.third, action, 0);
    world_run(WRITE_MS / 2);
    revive(stage.first);
    world_run(200);
    stage_restore();
    AWAIT(later->ended != 0);
    expect_done(stuck);
    expect_done(later);
}

void withdrawn_write(void) {
    stage_pause_effects(stage.first, CALL_MERGE);
    for (uint32_t key = STAGE_KEY + 1; key < MANAGED_KEYS; key++) {
        (void)clients_submit(stage.second, 0, key, ACTION_PUT, 0); /* occupies every storage */
    }
    world_run(100);
    stage_depose_secretly();
    world_run(1200); /* after which it no longer waits for the epoch */
    const struct client_operation *write = stage_submit(stage.first, ACTION_PUT, 0);
    world_run(100);
    stage_restore();
    AWAIT(stage_primary(stage.first) != stage.first);
    stage_resume(stage.first);
    AWAIT(write->ended != 0);
    expect_done(write);
}

void requeued_write(void) {
    stage_depose_secretly();
    world_run(1200);
    stage_hold_streams(stage.second, stage.first);
    stage_hold_streams(stage.third, stage.first);
    const struct client_operation *deletion = stage_submit(stage.first, ACTION_DELETE, 2800);
    world_run(200);
    stage_pause_effects(stage.first, CALL_MERGE);
    for (uint32_t key = STAGE_KEY + 1; key < MANAGED_KEYS; key++) {
        (void)clients_submit(stage.first, 0, key, ACTION_PUT, SHORT_TIMEOUT_MS);
    }
    world_run(1500); /* in which a sweep queues the tombstone again */
    stage_release_streams();
    AWAIT(deletion->ended != 0);
    stage_resume(stage.first);
    stage_restore();
    stage_repair(stage.second);
    world_run(3000);
}

void late_forward(void) {
    /* A member that owns keys would keep the primary from catching up over the blocked link. */
    struct member *client = stage.outsider;
    host_of(client)->is_leaving = true;
    operator_request(HENGE_CHANGE_DRAIN, client, NULL, 0);
    calm_down();
    write_for(stage.first, WARM_UP_MS);
    stage_execute(client, ACTION_GET, 0);
    stage_hold_streams(client, stage.first);
    stage.first->paused_until_ms = NEVER;
    const struct client_operation *superseded = stage_submit(client, ACTION_PUT, 0);
    await_mark(stage.first, client, MARK_MS);
    stage_execute(client, ACTION_PUT, 0);
    expect_done(superseded);
    revive(stage.first);
    AWAIT(stage_primary(stage.first) != stage.first);
    AWAIT(stage_primary(stage.first) == stage.first);
    stage_execute(stage.first, ACTION_GET, 0);
    stage_release_streams();
    world_run(500);
}

void silent_coordinator(void) {
    calm_down();
    write_all_keys(&world.members[1]);
    write_all_keys(&world.members[2]);
    silence(&world.members[0], &world.members[1]);
    revive(&world.members[0]);
}

void brief_pauses(void) {
    calm_down();
    write_for(stage.first, WARM_UP_MS);
    const uint64_t epoch = model_status(stage.second).epoch;
    for (uint32_t i = 0; i < 10; i++) {
        stage.first->paused_until_ms = world.now_ms + draw_between(DICE_SCHEDULE, 100, 700);
        AWAIT(stage.first->paused_until_ms <= world.now_ms);
        write_for(stage.first, 600);
    }
    if (model_roster_entry(stage.second, stage.first).status_epoch > epoch) {
        fail(FAILURE_UNAVAILABLE, "%s was marked down for a brief pause", stage.first->name);
    }
}

/* Each member goes silent soon after the previous one has resumed, so the survivors have just been
 * paused themselves. Silence reports are ignored by then, which leaves the firm suspicion. */
void pauses_in_turn(void) {
    calm_down();
    for (uint32_t turn = 0; turn < 6; turn++) {
        struct member *victim = &world.members[turn % 3];
        struct member *observer = &world.members[(turn + 1) % 3];
        victim->paused_until_ms = NEVER;
        write_all_keys(observer);
        write_all_keys(&world.members[(turn + 2) % 3]);
        await_mark(victim, observer, FIRM_MARK_MS);
        revive(victim);
        AWAIT(model_roster_entry(observer, victim).status == HENGE_ROSTER_UP);
        world_run(1000);
    }
}
