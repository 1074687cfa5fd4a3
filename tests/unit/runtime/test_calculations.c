/* The calculations around a node: its own record, timers, affinity. */
#include "base/clock.h"
#include "core/threads/affinity.h"
#include "core/diagnostics/durations.h"
#include "core/node/node_halves.h"
#include "core/node/own_record.h"
#include "core/roles/role_loop.h"
#include "henge/events.h"
#include <criterion/criterion.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define MS NS_PER_MS

Test(durations, are_counted_in_the_first_bucket_that_has_room_for_them) {
    static struct durations durations;
    struct henge_durations read;
    durations_add(&durations, 0);
    durations_add(&durations, 100 * NS_PER_US);
    durations_add(&durations, 100 * NS_PER_US + 1);
    durations_add(&durations, 10 * NS_PER_S);
    durations_add(&durations, 10 * NS_PER_S + 1);
    durations_get(&durations, &read);
    cr_assert_eq(read.counts[0], 2);
    cr_assert_eq(read.counts[1], 1);
    cr_assert_eq(read.counts[HENGE_DURATION_BUCKETS - 2], 1);
    cr_assert_eq(read.counts[HENGE_DURATION_BUCKETS - 1], 1);
    cr_assert_eq(read.sum_ns, 20 * NS_PER_S + 200 * NS_PER_US + 2);
}

Test(coalesced_deadline, is_late_by_an_eighth_at_most_and_far_timers_meet) {
    cr_assert_eq(coalesced_deadline(TIME_NEVER, 5), TIME_NEVER);
    cr_assert_eq(coalesced_deadline(5, 5), 5);
    cr_assert_eq(coalesced_deadline(12, 5), 12, "too near");
    for (uint64_t way_ns = 1; way_ns < 1000 * NS_PER_S; way_ns += way_ns / 3 + 1) {
        const uint64_t now_ns = 12345678901, deadline_ns = now_ns + way_ns;
        const uint64_t late_ns = coalesced_deadline(deadline_ns, now_ns) - deadline_ns;
        cr_assert_leq(late_ns, way_ns / 8);
        cr_assert_lt(late_ns, COALESCE_MAX_NS);
    }
    uint64_t moments = 0;
    uint64_t last_ns = 0;
    for (uint64_t at_ns = NS_PER_S; at_ns < 2 * NS_PER_S; at_ns += MS) {
        const uint64_t due_ns = coalesced_deadline(at_ns, at_ns - NS_PER_S);
        moments += due_ns != last_ns;
        last_ns = due_ns;
    }
    cr_assert_leq(moments, 17, "a thousand timers of a second");
}

Test(events, each_event_type_has_its_own_text) {
    static const char *const texts[HENGE_EVENT_TYPE_COUNT] = {
        [HENGE_MEMBER_JOINED] = "member-joined",
        [HENGE_MEMBER_UPDATED] = "member-updated",
        [HENGE_MEMBER_SUSPECTED] = "member-suspected",
        [HENGE_MEMBER_RECOVERED] = "member-recovered",
        [HENGE_MEMBER_LEFT] = "member-left",
        [HENGE_MEMBER_FAILED] = "member-failed",
        [HENGE_MEMBER_EVICTED] = "member-evicted",
        [HENGE_RING_CHANGED] = "topology-changed",
        [HENGE_PARTITIONED] = "partitioned",
        [HENGE_NAME_CONFLICT] = "name-conflict",
        [HENGE_RESYNC] = "resync",
        [HENGE_JOIN_ENDED] = "join-ended",
        [HENGE_LEAVE_ENDED] = "leave-ended",
        [HENGE_KEYS_CHANGED] = "keys-changed",
        [HENGE_CONDITIONS_CHANGED] = "conditions-changed",
        [HENGE_MEMBER_REMOVED] = "member-removed",
        [HENGE_EPOCH_CHANGED] = "epoch-changed"};
    for (int type = 0; type < HENGE_EVENT_TYPE_COUNT; type++) {
        cr_expect_str_eq(henge_event_type_text((enum henge_event_type)type), texts[type]);
    }
    cr_expect_str_eq(henge_event_type_text(HENGE_EVENT_TYPE_COUNT), "unknown");
}

Test(suspend_watch, a_sleep_is_reported_once_and_a_slow_reading_never) {
    struct suspend_watch watch = {0};
    uint64_t now = 50000 * MS;
    cr_expect_eq(suspend_watch_gap(&watch, now, now + 7000 * MS, now), 0, "slept before the start");
    cr_expect_eq(suspend_watch_gap(&watch, now, now + 7000 * MS + 300, now + 500), 0);
    cr_expect_eq(suspend_watch_gap(&watch, now, now + 9000 * MS, now + 900 * MS), 0,
                 "this thread was stopped between the readings");
    cr_expect_eq(suspend_watch_gap(&watch, now, now + 7000 * MS, now + 500), 0);
    cr_expect_eq(suspend_watch_gap(&watch, now, now + 67000 * MS, now + 500), 60000 * MS);
    cr_expect_eq(suspend_watch_gap(&watch, now, now + 67000 * MS, now + 500), 0);
    cr_expect_eq(suspend_watch_gap(&watch, now, now + 67020 * MS, now + 500), 20 * MS);
    cr_expect_eq(suspend_watch_gap(&watch, now, now + 60000 * MS, now + 500), 0, "no going back");
    cr_expect_eq(suspend_watch_gap(&watch, now, now - 1, now + 500), 0);
}

Test(settings, the_profile_reaches_both_halves) {
    static const char *const names[] = {"henge", "lifeguard", "classic"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        struct henge_config config;
        struct gossip_node_settings gossip;
        struct detector_settings detector;
        henge_config_init(&config, HENGE_PRESET_LAN);
        cr_assert_eq(henge_config_set(&config, "profile", names[i], NULL, 0), HENGE_OK);
        node_settings_gossip(&config, 0, &gossip);
        node_settings_detector(&config, &detector);
        cr_expect_eq(gossip.membership.profile, profile_of_name(names[i]));
        cr_expect_eq(detector.profile, profile_of_name(names[i]));
    }
}

static void fields_of(struct henge_config *config, struct record_fields *fields) {
    henge_config_init(config, HENGE_PRESET_LAN);
    snprintf(config->name, sizeof(config->name), "n");
    snprintf(config->metadata, sizeof(config->metadata), "b=2\na=1\nc=\n");
    cr_assert_eq(own_record_fields(config, fields), HENGE_OK);
}

Test(own_record, pairs_are_ordered_replaced_and_removed) {
    struct henge_config config;
    struct record_fields fields;
    fields_of(&config, &fields);
    cr_assert_eq(fields.metadata_count, 3);
    cr_assert_eq(fields.metadata[0].key[0], 'a');
    cr_assert_eq(fields.metadata[2].value_bytes, 0);
    cr_assert_eq(own_record_set_pair(&fields, "b", "22"), HENGE_OK);
    cr_assert_eq(fields.metadata_count, 3);
    cr_assert_eq(fields.metadata[1].value_bytes, 2);
    cr_assert_eq(own_record_set_pair(&fields, "aa", "x"), HENGE_OK);
    cr_assert_eq(fields.metadata[1].key_bytes, 2);
    cr_assert_eq(own_record_set_pair(&fields, "a", NULL), HENGE_OK);
    cr_assert_eq(own_record_set_pair(&fields, "a", NULL), HENGE_NOT_FOUND);
    cr_assert_eq(fields.metadata_count, 3);
}

Test(own_record, values_beyond_the_limits_are_refused) {
    struct henge_config config;
    struct record_fields fields;
    char big[HENGE_METADATA_BYTES + 2];
    fields_of(&config, &fields);
    memset(big, 'x', sizeof(big));
    big[HENGE_METADATA_BYTES - 10] = '\0'; /* the other pairs take more than is left */
    cr_assert_eq(own_record_set_pair(&fields, "big", big), HENGE_FULL);
    memset(big, 'z', HENGE_LABEL_BYTES);
    big[HENGE_LABEL_BYTES] = '\0';
    uint16_t pairs = fields.metadata_count;
    cr_assert_eq(own_record_set_pair(&fields, "zone", big), HENGE_INVALID);
    cr_assert_eq(fields.metadata_count, pairs, "it is no pair of that name instead");
    cr_assert_eq(own_record_set_pair(&fields, "", "x"), HENGE_INVALID);
    cr_assert_eq(own_record_set_pair(&fields, "k=", "x"), HENGE_INVALID);
    cr_assert_eq(own_record_set_pair(&fields, "k", "x\ny"), HENGE_INVALID);
    snprintf(config.metadata, sizeof(config.metadata), "novalue");
    cr_assert_eq(own_record_fields(&config, &fields), HENGE_INVALID);
}

Test(affinity, a_setting_chooses_the_cpus_of_the_threads) {
    int cpus[3];
    cpu_set_t allowed;
    cr_assert(affinity_choose("none", 3, cpus));
    cr_assert_eq(cpus[0], -1);
    cr_assert(affinity_choose("auto", 3, cpus));
    cr_assert_eq(sched_getaffinity(0, sizeof(allowed), &allowed), 0);
    for (int index = 0; index < 3; index++) {
        cr_assert(cpus[index] >= 0 && CPU_ISSET((size_t)cpus[index], &allowed));
    }
    cr_assert_not(affinity_choose("1000,1000,1000", 3, cpus));
    int next[1];
    cr_assert(affinity_choose("auto", 1, cpus) && affinity_choose("auto", 1, next));
    cr_assert_eq(cpus[0] == next[0], CPU_COUNT(&allowed) == 1, "two runtimes, two CPUs");
}

/* Its only process, whose id is 1; the CPU it chooses is its exit code. -1: not allowed here. */
static int cpu_in_container(void) {
    int status = 0;
    const pid_t outer = fork();
    if (outer == 0) {
        const uid_t user = geteuid();
        if (unshare(CLONE_NEWPID | (user == 0 ? 0 : CLONE_NEWUSER)) != 0) {
            _exit(255);
        }
        const pid_t inner = fork();
        int cpu = 0;
        if (inner == 0) {
            _exit(getpid() == 1 && affinity_choose("auto", 1, &cpu) ? cpu : 255);
        }
        _exit(waitpid(inner, &status, 0) == inner && WIFEXITED(status) ? WEXITSTATUS(status) : 255);
    }
    cr_assert_eq(waitpid(outer, &status, 0), outer);
    return WIFEXITED(status) && WEXITSTATUS(status) != 255 ? WEXITSTATUS(status) : -1;
}

Test(affinity, processes_with_one_id_in_containers_take_different_cpus) {
    cpu_set_t allowed;
    cr_assert_eq(sched_getaffinity(0, sizeof(allowed), &allowed), 0);
    const int first = cpu_in_container();
    if (first < 0 || CPU_COUNT(&allowed) == 1) {
        cr_skip_test("needs namespaces and two CPUs");
    }
    bool is_spread = false;
    for (int tries = 0; tries < 100 && !is_spread; tries++) {
        is_spread = cpu_in_container() != first;
    }
    cr_assert(is_spread);
}

Test(cpu_load, a_busy_thread_may_run_anywhere_until_it_has_been_calm_for_long) {
    struct cpu_load load = {.since_ns = 0};
    uint64_t now_ns = 100 * NS_PER_S, used_ns = 7 * NS_PER_S;
    cr_assert(cpu_load_is_due(&load, now_ns));
    cr_assert_not(cpu_load_update(&load, now_ns, used_ns), "what was before does not count");
    cr_assert_not(cpu_load_is_due(&load, now_ns + 49 * MS));
    cr_assert(cpu_load_is_due(&load, now_ns + 50 * MS));
    cr_assert_not(cpu_load_update(&load, now_ns += 100 * MS, used_ns += 24 * MS));
    cr_assert(cpu_load_update(&load, now_ns += 100 * MS, used_ns += 25 * MS));
    cr_assert(load.is_busy);
    for (int i = 0; i < 19; i++) {
        cr_assert_not(cpu_load_update(&load, now_ns += 50 * MS, used_ns += 1 * MS));
    }
    cr_assert_not(cpu_load_update(&load, now_ns += 50 * MS, used_ns += 10 * MS), "not calm");
    for (int i = 0; i < 19; i++) {
        cr_assert_not(cpu_load_update(&load, now_ns += 50 * MS, used_ns += 1 * MS));
    }
    cr_assert(cpu_load_update(&load, now_ns += 50 * MS, used_ns += 1 * MS));
    cr_assert_not(load.is_busy);
}
