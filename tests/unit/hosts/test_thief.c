/* Somebody with the key speaks under the names and addresses of members. It reads only what is sent
 * to its own address. The members have the settings of SECURITY.md. */
#include "base/hash.h"
#include "base/random.h"
#include "tests/support/cases.h"
#include "tests/support/tier.h"
#include "tests/unit/hosts/attacker.h"
#include <criterion/criterion.h>

enum { MEMBERS = 6, VICTIM = 1, LOOK_MS = 50 };

TestSuite(thief, .fini = hosts_end, .timeout = 280);

static const struct record *victim(void) {
    return host_member(VICTIM, VICTIM)->record;
}

/* The record is the victim's own. Only its ring state may be that of a hold. */
static bool is_held_at(int host) {
    const struct member *held = host_member(host, VICTIM);
    return held != NULL && held->status < HENGE_DEAD &&
           memcmp(record_boot_id(held->record), record_boot_id(victim()), RECORD_BOOT_BYTES) == 0 &&
           held->record->address.port == victim()->address.port &&
           held->record->weight == victim()->weight;
}

static bool is_unharmed(void) {
    bool is_held = !hosts[VICTIM].node->gossip->is_silent;
    for (int host = 0; host < MEMBERS; host++) {
        is_held = is_held && is_held_at(host);
    }
    return is_held;
}

static bool stays_unharmed(uint64_t ms) {
    for (uint64_t passed = 0; passed < ms && is_unharmed(); passed += LOOK_MS) {
        hosts_run(LOOK_MS);
    }
    return is_unharmed();
}

static void pose_as(int host) {
    attacker.as.name_hash = hash64_text(hosts[host].config.name);
    attacker.as.generation = member_generation(host_member(host, host));
    attacker.as.host = host;
}

static struct update about_victim(uint64_t generation, uint32_t version, uint8_t status) {
    struct update update = {.name_hash = victim()->name_hash,
                            .liveness = {generation, version, .status = status}};
    for (int host = 2; status == HENGE_SUSPECT && host < 2 + REPORTERS_MAX; host++) {
        update.reporters[update.reporters_count++] = hash64_text(hosts[host].config.name);
    }
    return update;
}

enum forgery { RESTART_ELSEWHERE, NO_WEIGHT, RESTART_AND_LEAVE, FORGERIES };

static void forge(enum forgery forgery, int to) {
    struct record_fields fields;
    struct update leave = {.proof = {.kind = PROOF_OWNER}};
    record_fields_of(victim(), &fields);
    if (forgery == NO_WEIGHT) {
        fields.payload_version += 16;
        fields.weight = 0;
    } else {
        fields.generation++;
        fields.address = forgery == RESTART_ELSEWHERE ? host_address(ATTACKER) : fields.address;
        seal_one_way(leave.proof.bytes, fields.leave_commitment);
    }
    lie_update(about_victim(fields.generation, 0, HENGE_ALIVE), &fields, to);
    if (forgery == RESTART_AND_LEAVE) {
        leave.name_hash = victim()->name_hash;
        leave.liveness =
            (struct liveness){fields.generation, VERSION_OF_LEAVE, .status = HENGE_LEFT};
        lie_update(leave, NULL, to);
    }
}

Test(thief, cannot_replace_a_member_or_its_record) {
    for (enum forgery forgery = 0; forgery < FORGERIES; forgery++) {
        attack_begin(MEMBERS);
        forge(forgery, 0);
        cr_expect_not(is_unharmed(), "%d, without the settings", forgery);
        hosts_end();
        attack_begin_guarded(MEMBERS);
        pose_as(VICTIM);
        forge(forgery, 0);
        cr_expect(stays_unharmed(20000), "%d", forgery);
        hosts_end();
    }
}

/* Asks under the victim's name, and answers its question, with the strongest claim there is. */
static void claim_name(void) {
    const struct wire_claim claim = {.flags = CLAIM_IS_SETTLED};
    struct wire_identity_query query = {.name_hash = victim()->name_hash, .claim = claim};
    struct seal_opened opened;
    struct record_fields fields;
    pose_as(VICTIM);
    attacker.as.host = ATTACKER;
    struct bytes_writer writer = lie_begin(MESSAGE_IDENTITY_QUERY);
    wire_identity_query_put(&writer, &query);
    lie_send(&writer, VICTIM);
    hosts_run(LOOK_MS);
    const struct host_datagram question = attack_open(&attacker.last_answer, &opened);
    struct bytes_reader reader =
        bytes_reader_of(question.data + SEAL_HEADER_BYTES + MESSAGE_HEADER_BYTES,
                        opened.payload_bytes - MESSAGE_HEADER_BYTES);
    if (question.data[SEAL_HEADER_BYTES] != MESSAGE_IDENTITY_QUERY ||
        !wire_identity_query_get(&reader, &query)) {
        return;
    }
    record_fields_of(victim(), &fields);
    fields.address = host_address(ATTACKER);
    writer = lie_begin(MESSAGE_IDENTITY_REPLY);
    wire_identity_reply_put(&writer, &(struct wire_identity_reply){query.nonce, claim});
    lie_put_update(&writer, about_victim(fields.generation, 0, HENGE_ALIVE), &fields);
    lie_send(&writer, VICTIM);
}

Test(thief, cannot_make_a_member_give_up_its_name) {
    attack_begin(MEMBERS);
    claim_name();
    cr_expect_not(is_unharmed(), "without the settings");
    hosts_end();
    attack_begin_guarded(MEMBERS);
    claim_name();
    cr_expect_eq(gossip_node_membership(hosts[VICTIM].node->gossip).name_disputes, 1);
    cr_expect(stays_unharmed(20000));
    cr_assert_eq(henge_node_leave(hosts[VICTIM].node, HOSTS_WAIT_MS), HENGE_OK);
    cr_assert(host_join(VICTIM, 0, HOSTS_WAIT_MS) == HENGE_OK && hosts_settle());
    claim_name();
    cr_expect(stays_unharmed(1000), "it has joined again");
    const struct gossip_node *gossip = hosts[VICTIM].node->gossip;
    membership_paused(gossip->membership, 10 * NS_PER_S, gossip->now_ns);
    claim_name();
    cr_expect(gossip->is_silent, "after a pause the claim may be true");
}

/* All but the questions about names and their answers. */
static bool lose_news_of_victim(struct host_datagram *datagram) {
    struct seal_opened opened;
    const uint8_t type = attack_open(datagram, &opened).data[SEAL_HEADER_BYTES];
    return (datagram->from != VICTIM && datagram->to != VICTIM) || type == MESSAGE_IDENTITY_QUERY ||
           type == MESSAGE_IDENTITY_REPLY;
}

Test(thief, cannot_end_a_member_that_does_not_refute_but_answers) {
    attack_begin_guarded(MEMBERS);
    hosts_tap = lose_news_of_victim;
    hosts[VICTIM].has_no_streams = true;
    lie_update(about_victim(victim()->generation, VERSION_OF_LEAVE - 1, HENGE_SUSPECT), NULL, 0);
    cr_expect(stays_unharmed(60000));
    cr_expect_eq(host_member(0, VICTIM)->status, HENGE_SUSPECT);
}

/* Each lie is within a year of the one before, so the victim believes it. */
Test(thief, cannot_raise_a_generation_until_the_others_refuse_it) {
    attack_begin_guarded(MEMBERS);
    uint64_t generation = victim()->generation;
    for (uint64_t name = 1; name <= 3; name++) {
        generation += GENERATION_AHEAD_MAX_MS - 1;
        lie_update(
            (struct update){.name_hash = name, .liveness = {generation, 0, .status = HENGE_DEAD}},
            NULL, VICTIM);
    }
    hosts[VICTIM].is_cut_off = true; /* the gossip about them is lost */
    hosts_run(1500);
    hosts[VICTIM].is_cut_off = false;
    lie_update(about_victim(generation, 0, HENGE_DEAD), NULL, VICTIM);
    cr_expect(stays_unharmed(60000));
    cr_expect_lt(victim()->generation, generation);
}

/* The run that the victim shows to the thief. */
static uint64_t run_of_victim(void) {
    struct seal_opened opened;
    struct bytes_writer writer = lie_begin(MESSAGE_IDENTITY_QUERY);
    wire_identity_query_put(&writer,
                            &(struct wire_identity_query){.name_hash = victim()->name_hash});
    lie_send(&writer, VICTIM);
    hosts_run(LOOK_MS);
    cr_assert_eq(attacker.last_answer.from, VICTIM);
    (void)attack_open(&attacker.last_answer, &opened);
    return opened.envelope.run;
}

Test(thief, cannot_use_up_the_counters_of_a_member) {
    attack_begin_guarded(MEMBERS);
    attacker.as.run = run_of_victim();
    attacker.sender.counter = UINT64_C(1) << 62;
    for (int i = 0; i < 2 * REPLAY_GAPS * MEMBERS; i++) { /* and the gaps below them */
        const struct bytes_writer writer = lie_begin(MESSAGE_SLOW);
        lie_send(&writer, i % MEMBERS);
    }
    cr_expect(stays_unharmed(60000));
    cr_expect_eq(host_stats(0).packets_refused_replay, 0);
}

/* Packets from the victim's address say that another run is there. */
Test(thief, cannot_misdirect_the_question_to_a_member) {
    attack_begin_guarded(MEMBERS);
    pose_as(VICTIM);
    cr_assert_eq(henge_node_set_metadata(hosts[VICTIM].node, "news", "1"), HENGE_OK);
    hosts_tap = lose_news_of_victim;
    hosts[VICTIM].has_no_streams = true;
    for (int i = 0; i < 20; i++) {
        forge(NO_WEIGHT, 0);
        hosts_run(LOOK_MS);
    }
    cr_expect_eq(host_member(0, VICTIM)->record->metadata_count, 1);
}

static uint64_t keys_version(int host) {
    struct henge_keys keys;
    cr_assert_eq(henge_keys_get(hosts[host].node, &keys), HENGE_OK);
    return keys.version;
}

/* The thief runs a member of its own, and is locked out by the operator. */
Test(thief, can_neither_change_nor_learn_the_keys) {
    uint8_t first[32], second[32], its_own[32];
    hosts_key(1, first);
    hosts_key(2, second);
    hosts_key(3, its_own);
    attack_begin_guarded(MEMBERS);
    hosts[MEMBERS].config.exchange_keys = 1;
    attack_add_host(MEMBERS);
    cr_assert(hosts_settle());
    cr_expect_eq(henge_keys_install(hosts[MEMBERS].node, its_own, 5000, NULL, 0), HENGE_TIMEOUT);
    for (int step = 0; step < 3 * MEMBERS; step++) {
        struct henge_node *node = hosts[step % MEMBERS].node;
        const enum henge_status status =
            step < MEMBERS ? henge_keys_install(node, second, 5000, NULL, 0)
            : step < 2 * MEMBERS
                ? henge_keys_use(node, henge_key_fingerprint(second), 5000, NULL, 0)
                : henge_keys_remove(node, henge_key_fingerprint(first), 5000, NULL, 0);
        cr_assert_eq(status, HENGE_OK, "step %d", step);
    }
    cr_expect(stays_unharmed(60000));
    cr_expect_eq(keys_version(MEMBERS), 0);
    cr_expect_eq(keys_version(0), 3);
    cr_expect_eq(host_stats(0).members_alive, MEMBERS);
}

static void lie_at_random(struct random *random) {
    static const uint32_t versions[] = {0, 1000, VERSION_OF_LEAVE - 1, VERSION_MAX};
    const int to = (int)random_below(random, MEMBERS);
    const uint64_t generation = victim()->generation + random_below(random, 2);
    struct update update = about_victim(generation, versions[random_below(random, 4)],
                                        (uint8_t)random_below(random, 4));
    update.proof.kind = update.liveness.status == HENGE_LEFT ? PROOF_EVICTED : PROOF_NONE;
    pose_as((to + 1 + (int)random_below(random, MEMBERS - 1)) % MEMBERS);
    const uint64_t way = random_below(random, 10);
    if (way < FORGERIES) {
        forge((enum forgery)way, to);
    } else if (way == FORGERIES) {
        claim_name();
    } else if (way == FORGERIES + 1) {
        pose_as(VICTIM);
        attacker.as.generation++;
        struct bytes_writer writer = lie_begin(MESSAGE_NOT_ME);
        bytes_put_u32(&writer, 1);
        bytes_put_u64(&writer, victim()->name_hash);
        bytes_put_u64(&writer, victim()->generation);
        lie_send(&writer, to);
    } else {
        lie_update(update, NULL, to);
    }
}

Test(thief, ends_nobody_with_any_mixture_of_lies, TIER_CI_SANITIZED_LONG) {
    for (uint64_t seed = 1; seed <= CASES(10); seed++) {
        struct random random = random_of_seed(seed);
        attack_begin_guarded(MEMBERS);
        for (int step = 0; step < 1000; step++) {
            lie_at_random(&random);
            cr_assert(stays_unharmed(random_below(&random, 3) * LOOK_MS), "seed %d, lie %d",
                      (int)seed, step);
        }
        cr_assert(stays_unharmed(30000) && hosts_settle(), "seed %d", (int)seed);
        hosts_end();
    }
}

/* What has to work all the same. */

static void restart(int host, int as) {
    host_stop(host);
    hosts_run(10);
    memcpy(hosts[as].config.name, hosts[host].config.name, HENGE_NAME_BYTES);
    attack_add_host(as);
}

Test(thief, updates_restarts_moves_and_crashes_are_known_where_members_are_verified) {
    attack_begin_guarded(MEMBERS);
    cr_assert_eq(henge_node_set_weight(hosts[VICTIM].node, 3), HENGE_OK);
    hosts_run(500);
    cr_expect(is_unharmed(), "the weight");
    restart(VICTIM, VICTIM);
    hosts_run(500);
    cr_expect(is_unharmed(), "the restart");
    host_stop(2);
    cr_expect(hosts_settle());
    restart(3, MEMBERS);
    for (int waited = 0; host_member(0, 3)->record->address.port != host_address(MEMBERS).port;) {
        cr_assert_lt(waited++, 60, "the move");
        hosts_run(1000);
    }
    cr_expect(hosts_settle());
}

Test(thief, the_leave_of_an_unknown_generation_is_known_where_members_are_verified) {
    attack_begin_guarded(MEMBERS);
    hosts[0].is_cut_off = true;
    host_stop(VICTIM);
    hosts_run(10);
    cr_assert(host_start(VICTIM) == HENGE_OK && host_join(VICTIM, 2, HOSTS_WAIT_MS) == HENGE_OK);
    hosts_run(100);
    cr_assert_eq(henge_node_leave(hosts[VICTIM].node, 1000), HENGE_OK);
    hosts[0].is_cut_off = false;
    hosts_run(60000);
    cr_expect(host_member(0, VICTIM) == NULL || host_member(0, VICTIM)->status >= HENGE_DEAD);
}

Test(thief, a_second_process_gives_up_the_name_where_members_are_verified) {
    attack_begin_guarded(MEMBERS);
    memcpy(hosts[MEMBERS].config.name, hosts[VICTIM].config.name, HENGE_NAME_BYTES);
    cr_assert_eq(host_start(MEMBERS), HENGE_OK);
    (void)host_join(MEMBERS, 0, HOSTS_WAIT_MS);
    cr_expect(stays_unharmed(10000));
    cr_expect(hosts[MEMBERS].node->gossip->is_silent);
}

Test(thief, a_process_that_was_replaced_while_cut_off_stays_out_where_members_are_verified) {
    attack_begin_guarded(MEMBERS);
    hosts[3].is_cut_off = true;
    cr_assert(hosts_settle());
    memcpy(hosts[MEMBERS].config.name, hosts[3].config.name, HENGE_NAME_BYTES);
    attack_add_host(MEMBERS);
    cr_assert(hosts_settle());
    hosts[3].is_cut_off = false;
    hosts_run(60000);
    cr_expect_gt(gossip_node_membership(hosts[MEMBERS].node->gossip).name_disputes, 0);
    cr_expect_not(hosts[MEMBERS].node->gossip->is_silent);
    cr_expect_eq(host_member(0, 3)->record->address.port, host_address(MEMBERS).port);
}
