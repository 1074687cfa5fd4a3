/* The states of a roster entry: their transitions, and their encoding in released records. */
#include "core/managed/record/topology_record.h"
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

/* Written by the encoder of release be3b84a6, which stored flags. Never regenerate it. */
static const char RELEASED_HEX[] =
    "48544f50010000004d000000000000000a093d00000000007ca224b00b0db8760a093d0a093d0300080001000100"
    "000005000001000002000000000001000009093d000080a100000000000000d10000000000000001000100010025"
    "010000020000000000010000000000000000a100000000000000d100000000000000010002000100d00000000000"
    "0000a00000000000000005010000020000000000010000000000000000a100000000000000d10000000000000000"
    "00010001001a010000020000000000010000060000000080a100000000000000d100000000000000010001000100"
    "1e010000020000000000010000000000000000a100000000000000d1000000000000000100000001000201000002"
    "00000000000100000068e5cf8b01a100000000000000d10000000000000001000000010010010000020000000000"
    "010000000000000000a100000000000000d100000000000000000000000100000100000200000000000100000000"
    "00000000a100000000000000d1000000000000000000000001000000006100000000040000620000000004000063"
    "00000000040000640000000004000065000000000400006600000000040000670000000004000068000000000400"
    "00ffffffffffffffff010000060000010000000000000002000000000000006100686f6c64000700000100000000"
    "00000002000000000000006100636865636b706f696e740007093d01000000000000000200000000000000696d70"
    "6f727400696d706f7274206f662065706f636820370008093d01000000000000000200000000000000610072656c"
    "65617365000a093d01000000000000000200000000000000610072656c656173653b206a6f696e3a206300";

enum { RELEASED_BYTES = sizeof(RELEASED_HEX) / 2, FIRST_STATE_AT = 50, STATE_BYTES = 41 };

static struct memory memory;
static uint8_t released[RELEASED_BYTES];

static void begin(void) {
    memory_init(&memory, NULL);
    for (size_t i = 0; i < RELEASED_BYTES; i++) {
        const char digits[] = {RELEASED_HEX[2 * i], RELEASED_HEX[2 * i + 1], '\0'};
        released[i] = (uint8_t)strtoul(digits, NULL, 16);
    }
}

TestSuite(topology_member, .init = begin, .timeout = 120);

static struct topology_record decode_released(void) {
    struct topology_record record;
    cr_assert_eq(topology_record_decode(&memory, released, RELEASED_BYTES, &record), HENGE_OK);
    return record;
}

Test(topology_member, a_released_record_decodes_to_named_states) {
    static const struct {
        enum topology_status status;
        enum topology_disk_state disk;
        enum topology_role role;
        uint64_t synced_epoch;
    } expected[] = {
        {TOPOLOGY_UP, TOPOLOGY_DISK_INTACT, TOPOLOGY_ROLE_OWNER, 4000009},
        {TOPOLOGY_CATCHING_UP, TOPOLOGY_DISK_MISSING, TOPOLOGY_ROLE_OWNER, 0},
        {TOPOLOGY_CATCHING_UP, TOPOLOGY_DISK_WIPED, TOPOLOGY_ROLE_JOINING, 0},
        {TOPOLOGY_DOWN, TOPOLOGY_DISK_LOST, TOPOLOGY_ROLE_CONDEMNED, 6},
        {TOPOLOGY_DOWN, TOPOLOGY_DISK_LOST_EMPTY, TOPOLOGY_ROLE_EVICTING, 0},
        {TOPOLOGY_DOWN, TOPOLOGY_DISK_INTACT, TOPOLOGY_ROLE_LEAVING, 0}, /* it has a timestamp */
        {TOPOLOGY_UP, TOPOLOGY_DISK_INTACT, TOPOLOGY_ROLE_REMOVED, 0},
        {TOPOLOGY_UP, TOPOLOGY_DISK_INTACT, TOPOLOGY_ROLE_STANDBY, 0}};
    static const enum topology_epoch_kind kinds[] = {
        TOPOLOGY_EPOCH_CHANGE, TOPOLOGY_EPOCH_CHECKPOINT, TOPOLOGY_EPOCH_IMPORT,
        TOPOLOGY_EPOCH_RELEASE, TOPOLOGY_EPOCH_CHANGE};
    struct topology_record record = decode_released();
    cr_assert(record.members_count == 8 && record.history_count == 5);
    for (uint32_t i = 0; i < record.members_count; i++) {
        const struct topology_member *member = &record.members[i];
        cr_expect(member->status == expected[i].status && member->disk == expected[i].disk &&
                      member_role(member) == expected[i].role &&
                      member->synced_epoch == expected[i].synced_epoch,
                  "%s", member->name);
    }
    for (uint32_t i = 0; i < record.history_count; i++) {
        cr_expect_eq(record.history[i].kind, kinds[i], "%s", record.history[i].summary);
    }
    topology_record_release(&memory, &record);
}

Test(topology_member, a_released_record_encodes_to_the_same_bytes_however_its_kinds_are_worded) {
    struct topology_record record = decode_released();
    for (uint32_t i = 0; i < record.history_count; i++) {
        if (record.history[i].kind != TOPOLOGY_EPOCH_CHANGE) {
            record.history[i].summary = "reworded";
        }
    }
    uint8_t *bytes;
    size_t size;
    cr_assert_eq(topology_record_encode(&memory, &record, &bytes, &size), HENGE_OK);
    cr_expect(size == RELEASED_BYTES && memcmp(bytes, released, size) == 0);
    memory_release(&memory, bytes, size, HENGE_MEMORY_RING);
    topology_record_release(&memory, &record);
}

Test(topology_member, flags_that_name_no_disk_state_are_rejected) {
    struct topology_record record;
    uint8_t *flags = &released[FIRST_STATE_AT + STATE_BYTES];
    cr_assert_eq(*flags, 0x25); /* catching up, empty, with a former disk */
    *flags |= 0x08;             /* and also lost */
    topology_record_seal(released, RELEASED_BYTES);
    cr_expect_eq(topology_record_decode(&memory, released, RELEASED_BYTES, &record), HENGE_CORRUPT);
}

Test(topology_member, every_disk_transition) {
    /* By state, and then by event: DISK_REPLACED, DISK_HAS_DATA and DISK_DECLARED_LOST. */
    static const enum topology_disk_state after[][3] = {
        {TOPOLOGY_DISK_MISSING, TOPOLOGY_DISK_INTACT, TOPOLOGY_DISK_LOST},
        {TOPOLOGY_DISK_MISSING, TOPOLOGY_DISK_INTACT, TOPOLOGY_DISK_LOST_EMPTY},
        {TOPOLOGY_DISK_WIPED, TOPOLOGY_DISK_INTACT, TOPOLOGY_DISK_LOST_EMPTY},
        {TOPOLOGY_DISK_LOST_EMPTY, TOPOLOGY_DISK_INTACT, TOPOLOGY_DISK_LOST},
        {TOPOLOGY_DISK_LOST_EMPTY, TOPOLOGY_DISK_INTACT, TOPOLOGY_DISK_LOST_EMPTY}};
    struct topology_record record = decode_released();
    for (uint32_t state = 0; state <= TOPOLOGY_DISK_LOST_EMPTY; state++) {
        const struct topology_member *before = &record.members[state];
        const uint64_t disk_with_data =
            state == TOPOLOGY_DISK_MISSING ? before->former_disk_id : before->disk_id;
        cr_assert_eq(before->disk, state);
        for (enum disk_event event = 0; event <= DISK_DECLARED_LOST; event++) {
            struct topology_member member = *before;
            member_change_disk(&member, event);
            cr_expect_eq(member.disk, after[state][event], "state %u, event %d", state, event);
            cr_expect_eq(member.former_disk_id,
                         member.disk == TOPOLOGY_DISK_MISSING ? disk_with_data : 0);
        }
    }
    topology_record_release(&memory, &record);
}

Test(topology_member, a_disk_in_memory_cannot_return) {
    struct topology_member member = {.disk_id = VOLATILE_DISK_BITS | 1};
    member_change_disk(&member, DISK_REPLACED);
    cr_expect(member.disk == TOPOLOGY_DISK_WIPED && member.former_disk_id == 0);
}

Test(topology_member, a_lost_owner_stays_only_if_it_returns_before_its_removal_starts) {
    struct topology_member member = {.weight = 1, .next_weight = 1};
    member_change_role(&member, ROLE_CONDEMN, 0);
    member_change_role(&member, ROLE_PARDON, 0);
    cr_expect_eq(member_role(&member), TOPOLOGY_ROLE_OWNER);
    member_change_role(&member, ROLE_CONDEMN, 0);
    member_change_role(&member, ROLE_EVICT, 0);
    member_change_role(&member, ROLE_PARDON, 0);
    cr_expect_eq(member_role(&member), TOPOLOGY_ROLE_EVICTING);
    member_change_role(&member, ROLE_SWITCH, 0);
    cr_expect_eq(member_role(&member), TOPOLOGY_ROLE_REMOVED);
    member_change_role(&member, ROLE_ADMIT, 2);
    cr_expect_eq(member_role(&member), TOPOLOGY_ROLE_JOINING);
}
