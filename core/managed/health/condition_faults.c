/* core/managed/health/condition_faults.c - see condition_faults.h. */
#include "core/managed/health/condition_faults.h"
#include "core/diagnostics/condition_text.h"
#include "core/managed/faults/fault_detector.h"
#include <string.h>

enum { ITEMS_SHOWN = 6 };

/* Returns NULL if the slot has no live member. */
static const struct record *live_record(const struct henge_node *node, uint32_t slot) {
    const struct member *member = membership_member(node->gossip->membership, slot);
    return member->status < HENGE_DEAD ? member->record : NULL;
}

/* This node knows its own faults even if it cannot advertise them. */
static struct fault_report report_at(const struct henge_node *node, uint32_t slot) {
    const struct record *record = live_record(node, slot);
    if (record == NULL) {
        return (struct fault_report){0};
    }
    return slot == 0 ? node->faults.report : fault_report_of(record);
}

static uint32_t slots_of(const struct henge_node *node) {
    return membership_slots(node->gossip->membership);
}

void fault_inputs_scan(struct henge_node *node) {
    struct condition_inputs *inputs = &node->conditions.inputs;
    if (node->gossip->topology == NULL || !inputs->has_unscanned_changes) {
        return;
    }
    inputs->fault_flags = 0;
    inputs->has_failing_links = false;
    for (uint32_t slot = 0; slot < slots_of(node); slot++) {
        const struct fault_report report = report_at(node, slot);
        inputs->fault_flags |= report.flags;
        inputs->has_failing_links |= report.peers_count > 0;
    }
}

/* --- Lists --- */

struct item_list {
    uint32_t count;
    char text[HENGE_CONDITION_TEXT_BYTES - 80];
};

/* Adds "FIRST SECOND THIRD". Returns false once the list is full. */
static bool item_add(struct item_list *list, const char *first, const char *second,
                     const char *third) {
    static const char more[] = ", and more";
    const size_t used = strlen(list->text);
    const size_t capacity = sizeof(list->text) - sizeof(more) - used;
    const int size = snprintf(list->text + used, capacity, "%s%s%s%s", used > 0 ? ", " : "", first,
                              second, third);
    if (list->count++ == ITEMS_SHOWN || (size_t)size >= capacity) {
        memcpy(list->text + used, more, sizeof(more));
        return false;
    }
    return true;
}

static void list_reporters(const struct henge_node *node, uint32_t flag, struct item_list *list) {
    bool has_capacity = true;
    for (uint32_t slot = 0; slot < slots_of(node) && has_capacity; slot++) {
        if ((report_at(node, slot).flags & flag) != 0) {
            has_capacity = item_add(list, live_record(node, slot)->name, "", "");
        }
    }
}

/* --- Members that make no progress --- */

bool members_stalled_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return (node->conditions.inputs.fault_flags & FAULTS_NOT_SERVING) != 0;
}

/* In order of cause and effect: a hung disk stalls a thread, which then keeps its view pinned. */
static const struct stall {
    uint32_t flag;
    const char *cause, *remedy;
} stalls[] = {
    {FAULT_DISK_HUNG, " has a disk that does not complete syncs", "repair the disk of"},
    {FAULT_STALLED, " has an application thread that makes no progress",
     "take a stack trace, then restart"},
    {FAULT_VIEW_PINNED, " rejects requests because it keeps a view of an old epoch pinned",
     "have the application release the view, or restart"},
};

void members_stalled_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct item_list list = {0};
    bool has_capacity = true;
    CONDITION_REMEDY(out, "wait: the member has just recovered");
    for (uint32_t slot = 0; slot < slots_of(node) && has_capacity; slot++) {
        const uint32_t flags = report_at(node, slot).flags & FAULTS_NOT_SERVING;
        const struct stall *stall = stalls;
        if (flags == 0) {
            continue;
        }
        while ((flags & stall->flag) == 0) {
            stall++;
        }
        const char *name = live_record(node, slot)->name;
        if (list.count == 0) {
            CONDITION_REMEDY(out,
                             "%s %s; if others can take over, it is marked down until it recovers. "
                             "If such pauses are normal, raise topology.stall_ms",
                             stall->remedy, name);
        }
        has_capacity = item_add(&list, name, stall->cause, "");
    }
    CONDITION_CAUSE(out, "%s", list.count > 0 ? list.text : "a member made no progress");
}

/* --- Storage errors --- */

/* These flags are set in gossip mode too, where the other members' reports are not scanned. */
static bool is_reported(const struct henge_node *node, uint32_t flags) {
    return ((node->conditions.inputs.fault_flags | node->faults.report.flags) & flags) != 0;
}

bool storage_failing_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return is_reported(node, FAULTS_STORAGE);
}

void storage_failing_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct item_list list = {0};
    bool has_capacity = true;
    bool are_all_full = true;
    for (uint32_t slot = 0; slot < slots_of(node) && has_capacity; slot++) {
        const uint32_t flags = report_at(node, slot).flags & FAULTS_STORAGE;
        if (flags != 0) {
            are_all_full &= flags == FAULT_STORAGE_FULL;
            has_capacity = item_add(&list, "the storage of ", live_record(node, slot)->name,
                                    flags == FAULT_STORAGE_FULL ? " is full" : " reports errors");
        }
    }
    CONDITION_CAUSE(out, "%s", list.count > 0 ? list.text : "a member's storage has failed");
    CONDITION_REMEDY(
        out, "%s",
        are_all_full
            ? "enlarge the disk or free space outside data_dir, or raise the size limit that the application's log names; if the errors continue, "
              "restart the member"
        : node->config.topology_replicas == 1
            ? "check the disk and the application's log, then restart the member; keep its data, because there is no other copy"
            : "check the disk and the application's log, then restart the member; if the disk has "
              "failed, use an empty one, and keep the old one until the topology has settled");
}

bool storage_damaged_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return is_reported(node, FAULTS_DAMAGE);
}

void storage_damaged_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const bool is_restored = !is_reported(node, FAULT_DAMAGED);
    struct item_list list = {0};
    list_reporters(node, is_restored ? FAULT_WAS_DAMAGED : FAULT_DAMAGED, &list);
    CONDITION_CAUSE(out, "damaged records were found on %s, and %s",
                    list.count > 0 ? list.text : "a member",
                    is_restored ? "have been restored" : "have not been restored yet");
    CONDITION_REMEDY(
        out,
        "%scheck the disk and the application's log, and replace a disk on which "
        "damage recurs",
        is_restored ? ""
        : node->config.topology_replicas == 1
            ? "there is no other copy, so see docs/replication/README.md#damage-to-the-only-copy. Then "
            : "keep all other owners running and reachable, because henge needs them to restore the records; if one is gone for good, stop it and run 'henge topology lost NAME'. Then ");
}

bool keys_unrecoverable_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return is_reported(node, FAULT_UNRECOVERABLE);
}

void keys_unrecoverable_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct item_list list = {0};
    list_reporters(node, FAULT_UNRECOVERABLE, &list);
    CONDITION_CAUSE(out, "some keys have no intact copy, and are damaged on %s",
                    list.count > 0 ? list.text : "a member");
    CONDITION_REMEDY(out, "keep the disks of those members, and see "
                          "docs/replication/README.md#damaged-storage");
}

bool deletions_lost_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return is_reported(node, FAULT_DELETIONS_LOST);
}

void deletions_lost_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct item_list list = {0};
    list_reporters(node, FAULT_DELETIONS_LOST, &list);
    CONDITION_CAUSE(
        out,
        "deleted keys may have returned, because a rolled-back disk has served while another owner was absent, on %.260s",
        list.count > 0 ? list.text : "a member");
    CONDITION_REMEDY(
        out,
        "repair every member, and repeat the deletions and writes since the snapshot; then create NAME.accept-rollback in the data_dir of those members, and restart one at a time");
}

bool data_dir_missing_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return is_reported(node, FAULT_NO_DATA_DIR);
}

void data_dir_missing_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct item_list list = {0};
    list_reporters(node, FAULT_NO_DATA_DIR, &list);
    CONDITION_CAUSE(out, "the cluster keeps data on disk, but data_dir is not set on %s",
                    list.count > 0 ? list.text : "a member");
    CONDITION_REMEDY(out, "take the next step first, if there is one, because those members may "
                          "have the only copy of some writes. Then restart one at a time, only "
                          "when 'henge topology ok-to-stop' allows it, with data_dir set to a new "
                          "directory. Keep any old one until the topology has settled");
}

bool data_dir_unwritable_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return is_reported(node, FAULT_UNSAVED_FILES);
}

void data_dir_unwritable_describe(const struct henge_node *node,
                                  struct henge_condition_state *out) {
    const int error = unsaved_files_error(&node->services.unsaved);
    struct item_list list = {0};
    char text[128];
    list_reporters(node, FAULT_UNSAVED_FILES, &list);
    CONDITION_CAUSE(out, "files in data_dir cannot be saved on %.260s%s%.60s",
                    list.count > 0 ? list.text : "a member", error != 0 ? "; on this node: " : "",
                    error != 0 ? strerror_r(error, text, sizeof(text)) : "");
    CONDITION_REMEDY(out, "make the directory writable, or free some space; henge keeps retrying. "
                          "Until then, a restart can lose recent state, and the co-owners in a "
                          "replicated store may be unable to collect tombstones");
}

/* --- Disk space --- */

bool disk_space_low_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return is_reported(node, FAULT_SPACE_LOW);
}

void disk_space_low_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct item_list list = {0};
    list_reporters(node, FAULT_SPACE_LOW, &list);
    CONDITION_CAUSE(out, "disk space is low%s%s", list.count > 0 ? " on " : "", list.text);
    CONDITION_REMEDY(out, SPACE_REMEDY ", before puts are rejected");
}

bool disks_full_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return is_reported(node, FAULT_SPACE_FULL);
}

void disks_full_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct item_list list = {0};
    list_reporters(node, FAULT_SPACE_FULL, &list);
    CONDITION_CAUSE(out, "the disk is full on %s, so puts may be rejected; deletions work",
                    list.count > 0 ? list.text : "a member");
    CONDITION_REMEDY(out, SPACE_REMEDY "; puts then resume automatically");
}

/* --- File descriptors --- */

bool descriptors_low_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return is_reported(node, FAULT_FEW_DESCRIPTORS);
}

void descriptors_low_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct item_list list = {0};
    list_reporters(node, FAULT_FEW_DESCRIPTORS, &list);
    CONDITION_CAUSE(out, "file descriptors are running out on %s, so new connections may fail",
                    list.count > 0 ? list.text : "a member");
    CONDITION_REMEDY(out, "raise the limit on open files there (prlimit --nofile while it runs, "
                          "and ulimit -n or LimitNOFILE for the next start), or close clients");
}

/* --- Clocks of other members --- */

/* The replica posts the condition for the clock of this member. */
bool clock_skew_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return (node->conditions.inputs.fault_flags & FAULT_CLOCK_SKEW) != 0;
}

void clock_skew_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct item_list list = {0};
    list_reporters(node, FAULT_CLOCK_SKEW, &list);
    CONDITION_CAUSE(out, "the wall clock on %s disagrees with those of the other owners",
                    list.count > 0 ? list.text : "a member");
    CONDITION_REMEDY(out, "synchronize the clock there, for example with NTP; 'henge status' on "
                          "that member shows the offset");
}

/* --- Operations on other members --- */

/* The replica posts the condition for the operations of this member. */
bool operations_failing_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return (node->conditions.inputs.fault_flags & FAULT_OPERATIONS) != 0;
}

void operations_failing_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct item_list list = {0};
    list_reporters(node, FAULT_OPERATIONS, &list);
    CONDITION_CAUSE(out, "operations keep failing on %s", list.count > 0 ? list.text : "a member");
    CONDITION_REMEDY(out, "resolve the other conditions first; if there are none, run 'henge "
                          "status' on those members");
}

/* --- Links --- */

bool links_failing_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return node->conditions.inputs.has_failing_links;
}

static const char *peer_name(const struct henge_node *node, uint32_t peer_id) {
    for (uint32_t slot = 0; slot < slots_of(node); slot++) {
        const struct record *record = membership_member(node->gossip->membership, slot)->record;
        if (record != NULL && fault_peer_id(record->name_hash) == peer_id) {
            return record->name;
        }
    }
    return "an unknown member";
}

/* `henge check` shows only one cause, so this one includes that of disks_slow. */
static void describe_lag(const struct henge_node *node, const struct item_list *links,
                         struct henge_condition_state *out) {
    struct item_list disks = {0};
    list_reporters(node, FAULT_DISK_SLOW, &disks);
    if (disks.count > 0) {
        CONDITION_CAUSE(out,
                        "disk syncs are slow on %.100s, and requests are answered late: %.200s",
                        disks.text, links->text);
    } else {
        CONDITION_CAUSE(out, "requests are answered much later than by other members: %s",
                        links->text);
    }
    CONDITION_REMEDY(out,
                     "check the %s of the slow members, which return by themselves if they are "
                     "marked down; if the latency is due to distance, raise health.slow_ms on "
                     "every node",
                     disks.count > 0 ? "disks" : "network and CPU");
}

void links_failing_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct item_list list = {0};
    bool has_capacity = true, has_lagging = false, has_unanswered = false;
    for (uint32_t slot = 0; slot < slots_of(node); slot++) {
        const struct fault_report report = report_at(node, slot);
        has_lagging |= (report.flags & FAULT_LAGGING) != 0;
        has_unanswered |= (report.flags & FAULT_LAGGING) == 0 && report.peers_count > 0;
        for (uint32_t i = 0; i < report.peers_count && has_capacity; i++) {
            has_capacity = item_add(&list, live_record(node, slot)->name, " to ",
                                    peer_name(node, report.peers[i]));
        }
    }
    if (has_lagging && !has_unanswered) {
        describe_lag(node, &list, out);
        return;
    }
    CONDITION_CAUSE(out, "requests between live members get no answer%s%s",
                    list.count > 0 ? ": " : "", list.text);
    if (is_reported(node, FAULT_FEW_DESCRIPTORS)) {
        CONDITION_REMEDY(out, "resolve descriptors_low first, because it can cause this");
        return;
    }
    CONDITION_REMEDY(out, "check the firewalls and routes between those hosts, for TCP as well "
                          "as UDP, and whether the processes are pausing; members that are marked "
                          "down because of it return by themselves");
}

bool links_lossy_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return (node->conditions.inputs.fault_flags & FAULT_LOSSY_LINKS) != 0;
}

/* Only the ends of a lossy link know each other. Other nodes name the members to ask. */
void links_lossy_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct item_list list = {0};
    bool has_capacity = true;
    for (uint32_t i = 0; i < node->faults.lossy_count && has_capacity; i++) {
        has_capacity = item_add(&list, node->config.name, " to ",
                                peer_name(node, node->faults.lossy_peers[i]));
    }
    const bool is_local = list.count > 0;
    if (!is_local) {
        list_reporters(node, FAULT_LOSSY_LINKS, &list);
    }
    CONDITION_CAUSE(out, "congestion or packet loss keeps stalling requests%s%s",
                    is_local         ? ": "
                    : list.count > 0 ? " on "
                                     : "",
                    list.text);
    CONDITION_REMEDY(
        out,
        "run 'henge status' on each of those members, which names its own lossy links, and check the network there; if all lead to one member and every other member is up and has no other fault, stop that one");
}

/* --- Slow disks --- */

bool disks_slow_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return (node->conditions.inputs.fault_flags & FAULT_DISK_SLOW) != 0;
}

void disks_slow_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct item_list list = {0};
    list_reporters(node, FAULT_DISK_SLOW, &list);
    CONDITION_CAUSE(out, "disk syncs are slow%s%s, which delays writes",
                    list.count > 0 ? " on " : "", list.text);
    /* A drain is refused unless there is a member to spare. */
    const bool has_spare =
        node->gossip->topology != NULL &&
        counter_get(&node->services.topology.members) > node->gossip->topology->record.replicas;
    CONDITION_REMEDY(out,
                     "check the disk and its load; to move the data off a disk that stays "
                     "slow, %srun 'henge topology drain %.*s'",
                     has_spare ? "" : "add a member and ", (int)strcspn(list.text, ","), list.text);
}
