/* replication/lib/topology/advice/advice_text.c - renders advice in English. See advice.h.
 *
 * The wording of an action may contain:
 *
 *     {members} {others}   the names in a group, as in "n1, n2"
 *     {args} {--lost}      the members as arguments: "n1 n2", "--lost n1 --lost n2"
 *     {name} {zone}        of the step's one member, or else of the first in its group
 *     {in zone}            " in zone a", unless the zone is empty
 *     {new members}        "2 new members"
 *     {coordinator}        one that can use the store
 *     {loss}               ", which may discard ...", unless nothing is at risk
 *     {it is|they are}     by the number of members
 *     [and {members}]      left out if there are no members
 */
#include "replication/lib/topology/advice/advice.h"
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define SEE_LOG " see the log there and 'henge explain {name}'"
#define NOT_SERVING " {members}, which {is|are} running but may not be serving;" SEE_LOG
#define REPAIR_LINKS(ends)                                                                         \
    "repair the network, firewall or host that blocks or delays requests from " ends               \
    "; the condition links_failing names the links"
#define CHANGE_WAITS ", for which the change is waiting"
#define QUEUE_WAITS ", for which a queued change is waiting"
#define IF_GONE "if {it is|they are} gone for good, "
/* Members that are only partitioned would keep acknowledging writes, so they must be stopped. */
#define LAST_RESORT "only if {it is|all of them are} gone for good, stop {it|them} and "
#define IF_DATA_GONE(data) "; only if " data " is gone for good, "
#define STOP_DOWN "stop those that are down and "
#define RUN_LOST "run 'henge topology lost {args}'"

/* clang-format off */
static const struct wording {
    const char *text;
    const char *joint; /* precedes the text, unless this is the first step */
    bool is_caveat;    /* left out of a short text, in which the names matter more */
} wordings[ADVICE_ACTION_COUNT] = {
    [ADVICE_ALLOW_UDP] = {.text =
        "allow UDP between the members; until then restart none that is running, because it could "
        "not rejoin. Also check whether {members} {has|have} stopped"},
    [ADVICE_WAIT_FOR_START] = {.text = "wait for {members}, which may still be starting"},
    [ADVICE_CHECK_CONTACT] = {.text =
        "run 'henge status' on {members}, which this member has not reached since it started. "
        "Start any that is stopped; if they are running, check this member's key_file, label, "
        "seeds and network"},

    [ADVICE_STOP_FOREIGN] = {.text =
        "stop {name}, which holds the topology of another cluster; in a restore, repeat the import "
        "for it as for the others (docs/replication/backup.md), and otherwise correct its data_dir"},
    [ADVICE_IMPORT] = {.text =
        "use the original disks if they still exist; to restore the whole cluster instead, stop "
        "all members and import the topology into each (docs/replication/backup.md); only to discard the "
        "{backup|backups} on {members}, restart {it|them} with an empty data_dir"},
    [ADVICE_MOUNT_FOR_RECORD] = {.text =
        "restart {members} with {its|their} original data_dir, which may hold a later topology; "
        "only if that data is gone for good, run 'henge topology recover'{loss}"},
    [ADVICE_BACK_UP] = {.text =
        "back up every member, because those that are not in the roster will rejoin without their "
        "data"},
    [ADVICE_RULE_OUT_BACKUPS] = {.text =
        "make sure that no member was started from a backup, or all later writes will be lost; "
        "henge cannot tell, because every member has restarted (for a restore, see "
        "docs/replication/backup.md)"},
    [ADVICE_GIVE_STORE] = {.joint = ". Then ", .text =
        "restart {name} with topology.store set to a URL, because neither the topology store nor "
        "any coordinator has the topology"},
    [ADVICE_RESTART_FOR_RECOVERY] = {.joint = ". Then ", .text =
        "restart {members}, because recovering the topology store needs every member"},
    [ADVICE_RECOVER_FORK] = {.joint = ". Then ", .text =
        "give all coordinators the same topology.store, and run 'henge topology recover'{loss}"},
    [ADVICE_RECOVER_STORE] = {.joint = ". Next, ", .text =
        "check that every coordinator has the right topology.store, and that any ConfigMap named "
        "there exists, then run 'henge topology recover'"},
    [ADVICE_CHECK_RECORD] = {.text =
        "check topology.store and the coordinators' version; if the stored record is damaged, "
        "delete it"},
    [ADVICE_START_COORDINATOR] = {.text =
        "[restart {members}, or ]start a member whose topology.store is a URL, because no "
        "coordinator is reachable"},
    [ADVICE_REPAIR_STORE] = {.text =
        "repair the topology store[ and restart {members}]; until then nothing fails over, so stop "
        "no running member"},
    [ADVICE_CHECK_SUSPECTS] = {.text =
        "check the hosts and the network of {members}, without which there is no majority"},
    [ADVICE_RESTART_FOR_MAJORITY] = {.text =
        "restart {members} with {its|their} original data_dir or repair the network, to restore a "
        "majority"},

    [ADVICE_RESTART_WITH_DATA] = {.text =
        "restart {members} with {its|their} data or repair the network"},
    [ADVICE_MOUNT_DATA] = {.joint = ", or ", .text =
        "restart {members} with {its|their} original data_dir"},
    [ADVICE_ABORT_FOR_QUORUM] = {.text =
        "run 'henge topology abort', which restores a quorum for every key and loses no writes"},
    [ADVICE_REPAIR_LINKS_OF] = {.text = REPAIR_LINKS("or to {name}")},
    [ADVICE_REPAIR_LINKS_BETWEEN] = {.text = REPAIR_LINKS("{members} to {others}")},
    [ADVICE_REPAIR_LINKS_TO_CLIENTS] = {.text =
        REPAIR_LINKS("{members} to members that own no keys")},
    [ADVICE_REPAIR_LINKS_FROM_CLIENT] = {.text = REPAIR_LINKS("{name}")},

    [ADVICE_START_JOINER] = {.text = "start {name}{in zone}" CHANGE_WAITS},
    [ADVICE_MOVE_JOINER] = {.text = "restart {name} in zone \"{zone}\"" CHANGE_WAITS},
    [ADVICE_RESTART_JOINERS] = {.text = "restart {members}" CHANGE_WAITS},
    [ADVICE_RESTART_FOR_DAMAGE] = {.text =
        "restart {members}, because only {it|they} may have the latest writes to the damaged ranges of "
        "{others}"},
    [ADVICE_RESTART_OWNERS] = {.joint = ". Also ", .text =
        "restart {members}, with an empty data_dir if {its|a} disk was lost or restored from a "
        "backup, or repair the network"},
    [ADVICE_ADD_MEMBERS] = {.text =
        "start {new members}, so that enough remain to take out the lost {members}"},
    [ADVICE_TAKE_OUT] = {.text = "run 'henge topology out {args}'"},
    [ADVICE_REPAIR_MEMBERS] = {.text = "repair" NOT_SERVING},
    [ADVICE_FREE_SPACE] = {.text = "free disk space on" NOT_SERVING},
    [ADVICE_WAIT_FOR_RETURN] = {.text =
        "wait for the return of {members}, which {is|are} marked down without a known fault; after "
        "two minutes," SEE_LOG},
    [ADVICE_START_REPLACEMENT] = {.text = "start {name}{in zone}" QUEUE_WAITS},
    [ADVICE_MOVE_REPLACEMENT] = {.text = "restart {name} in zone \"{zone}\"" QUEUE_WAITS},

    [ADVICE_RESTORE_RECORDS] = {.text =
        "restore a backup, or give up the damaged records of {members}, of which no owner has an "
        "intact copy (docs/replication/README.md#damaged-storage)"},
    [ADVICE_FREE_SPACE_FOR_FETCH] = {.text =
        "free disk space on {members}, which may have too little to fetch {its|their} ranges"},
    [ADVICE_CHECK_FETCHES] = {.text =
        "check the log, the disk and the network of {members}, whose fetches have stalled"},
    [ADVICE_WAIT_FOR_FETCHES] = {.text = "wait for {members} to fetch {its|their} ranges"},
    [ADVICE_WAIT_FOR_COORDINATOR] = {.text =
        "wait for the coordinator to record the restart of {members}"},
    [ADVICE_WAIT_FOR_RESTORE] = {.text =
        "wait for {members} to restore {its|their} damaged ranges"},
    [ADVICE_WAIT_FOR_QUEUE] = {.text =
        "wait for the queued change to start; if it does not, a coordinator's log says why, and "
        "'henge topology abort' drops it"},
    [ADVICE_WAIT_FOR_CHANGE] = {.text = "wait for the topology change to finish"},

    [ADVICE_COMPARE_STORES] = {.text =
        "compare the topology.store of {coordinator} with that of {name}, because they hold "
        "different clusters; if members have started without their volumes, {name} may have the "
        "right one"},
    [ADVICE_CORRECT_STORE_ACCESS] = {.text =
        "correct the topology.store of {name}, or its access to that URL; until then do not stop "
        "{coordinator}, the only coordinator that is known to work"},
    [ADVICE_FINISH_RESTORE] = {.text =
        "finish the restore: start a repair on every member, and wait for it before letting "
        "clients in (docs/replication/backup.md); then run 'henge topology release'"},
    [ADVICE_RELEASE] = {.text = "run 'henge topology release' once the maintenance is over"},
    [ADVICE_STOP_REMOVED] = {.text =
        "stop {members}, which {owns|own} no ranges; otherwise run 'henge topology in {args}'"},

    [ADVICE_OR_ABORT] = {.text = "; otherwise run 'henge topology abort'"},
    [ADVICE_OR_ABORT_DRAIN] = {.text =
        "; " IF_GONE "run 'henge topology abort' to keep enough members"},
    [ADVICE_OR_OUT] = {.text = "; " IF_GONE "run 'henge topology out {args}'"},
    [ADVICE_OR_REPLACE] = {.text =
        "; " IF_GONE "run 'henge topology replace {name} NEW' and then start NEW{in zone}"},
    [ADVICE_OR_IN] = {.text = "; to use running members instead, run 'henge topology in {args}'"},

    [ADVICE_DECLARE_LOST] = {.text = "; " LAST_RESORT RUN_LOST "{loss}"}, /* see text_of */
    [ADVICE_DECLARE_LOST_FOR_DAMAGE] = {.text =
        "; " LAST_RESORT RUN_LOST ", which may discard the latest writes to those ranges"},
    [ADVICE_RECOVER_WITHOUT] = {.text =
        "; " LAST_RESORT "run 'henge topology recover {--lost}'{loss}"},

    [ADVICE_ALSO_RESTART] = {.text = ". Also restart {members}"},
    [ADVICE_ALSO_REPAIR] = {.text = ". Also repair {members}"},
    [ADVICE_ALSO_CHECK_COORDINATORS] = {.text =
        ". No coordinator is reachable, so check that some member has the topology store's URL"},
    [ADVICE_MOUNT_FIRST] = {.text =
        ". To lose less, first restart {members} with {its|their} original data_dir"},
    [ADVICE_KEEP_LAST_COPY] = {.text =
        ". Keep {name} running, and any other member with old records: those then become the last "
        "copy"},
    [ADVICE_NOTE_ANY_ONE] = {.text = " (any one may be enough)"},
    [ADVICE_NOTE_BACKUPS_EXIT] = {.text =
        ". Members on backups then exit; restart them with an empty data_dir"},
    [ADVICE_NOTE_BACKUPS_LOSE_WRITES] = {.text =
        ". If the others were started from backups, all later writes will be lost"},
    [ADVICE_NOTE_OLD_STORE] = {.is_caveat = true, .text =
        ". If the topology store was restored from a backup, it may discard every write since that "
        "backup"},
    [ADVICE_NOTE_DESTROYED] = {.is_caveat = true, .text =
        ". If they have been destroyed, see docs/replication/operating.md#losing-several-members"},
    [ADVICE_NOTE_NETWORK] = {.is_caveat = true, .text =
        ". If an unreachable member still responds on its own host, repair the network first"},
};
/* clang-format on */

/* A text that does not fit is truncated, and sets `is_full`. */
struct writer {
    const struct advice_facts *facts;
    const struct advice *advice;
    char *text;
    size_t used, capacity;
    bool is_full;
    bool omits_names;
};

static uint32_t count_for(const struct writer *writer, enum advice_action action) {
    const struct advice_step *step = advice_find(writer->advice, action);
    return step != NULL ? group_count(writer->facts, step->members) : 0;
}

/* The last resort reads differently if some of its members are running without their disks. */
static const char *text_of(const struct writer *writer, const struct advice_step *step) {
    const uint32_t stopped = count_for(writer, ADVICE_RESTART_WITH_DATA);
    const uint32_t unmounted = count_for(writer, ADVICE_MOUNT_DATA);
    if (step->action != ADVICE_DECLARE_LOST || stopped == count_for(writer, ADVICE_DECLARE_LOST)) {
        return wordings[step->action].text;
    }
    if (stopped + unmounted == 0) {
        return "the lost disks cannot return, so " RUN_LOST "{loss}";
    }
    if (stopped + unmounted == 1) {
        return stopped > 0 ? IF_DATA_GONE("that data") STOP_DOWN RUN_LOST "{loss}"
                           : IF_DATA_GONE("that data") RUN_LOST "{loss}";
    }
    return stopped > 0 ? IF_DATA_GONE("the data of all of them") STOP_DOWN RUN_LOST "{loss}"
                       : IF_DATA_GONE("the data of all of them") RUN_LOST "{loss}";
}

__attribute__((format(printf, 2, 3))) static void say(struct writer *writer, const char *format,
                                                      ...) {
    const size_t available = writer->capacity - writer->used;
    va_list arguments;
    va_start(arguments, format);
    const int bytes = vsnprintf(writer->text + writer->used, available, format, arguments);
    va_end(arguments);
    writer->is_full |= bytes < 0 || (size_t)bytes >= available;
    writer->used = writer->is_full ? writer->capacity - 1 : writer->used + (size_t)bytes;
}

static void say_each(struct writer *writer, struct member_group group, const char *separator,
                     uint32_t count_max) {
    const struct topology_record *record = writer->facts->record;
    for (uint32_t i = 0, count = 0; i < record->members_count && count < count_max; i++) {
        if (group_has(writer->facts, group, i)) {
            say(writer, "%s%s", count++ > 0 ? separator : "", record->members[i].name);
        }
    }
}

static void say_names(struct writer *writer, struct member_group group) {
    const uint32_t count = group_count(writer->facts, group);
    if (writer->omits_names) {
        say(writer, "%u member%s", count, count == 1 ? "" : "s");
    } else {
        say_each(writer, group, ", ", count);
    }
}

static void say_arguments(struct writer *writer, struct member_group group, const char *separator) {
    if (writer->omits_names) {
        say(writer, "NAME...");
    } else {
        say_each(writer, group, separator, UINT32_MAX);
    }
}

static void say_loss(struct writer *writer, struct loss loss) {
    if (loss.latest_writes > 0) {
        say(writer, ", which may discard the latest writes to %.3g%% of the keys",
            100 * loss.latest_writes);
    }
    if (loss.all_data > 0) {
        say(writer, " and all data of %.3g%%", 100 * loss.all_data);
    }
}

static bool starts_with(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* `field` points to its opening brace. */
static void say_field(struct writer *writer, const struct advice_step *step, const char *field) {
    if (starts_with(field, "{members}")) {
        say_names(writer, step->members);
    } else if (starts_with(field, "{others}")) {
        say_names(writer, step->others);
    } else if (starts_with(field, "{args}")) {
        say_arguments(writer, step->members, " ");
    } else if (starts_with(field, "{--lost}")) {
        say(writer, "--lost ");
        say_arguments(writer, step->members, " --lost ");
    } else if (starts_with(field, "{name}")) {
        say(writer, "%s", step->name != NULL ? step->name : "");
        say_each(writer, step->members, "", 1);
    } else if (starts_with(field, "{zone}")) {
        say(writer, "%s", step->zone);
    } else if (starts_with(field, "{in zone}")) {
        say(writer, "%s%s", step->zone[0] != '\0' ? " in zone " : "", step->zone);
    } else if (starts_with(field, "{new members}")) {
        say(writer, "%u new member%s", step->count, step->count == 1 ? "" : "s");
    } else if (starts_with(field, "{coordinator}")) {
        say(writer, "%s", writer->facts->access.first_usable);
    } else if (starts_with(field, "{loss}")) {
        say_loss(writer, writer->advice->loss);
    } else {
        const bool is_one = group_count(writer->facts, step->members) == 1;
        const char *form = is_one ? field + 1 : strchr(field, '|') + 1;
        say(writer, "%.*s", (int)strcspn(form, "|}"), form);
    }
}

static void say_step(struct writer *writer, const struct advice_step *step) {
    for (const char *at = text_of(writer, step); *at != '\0';) {
        const size_t plain = strcspn(at, "{[]");
        if (plain > 0) {
            say(writer, "%.*s", (int)plain, at);
            at += plain;
        } else if (*at == '{') {
            say_field(writer, step, at);
            at = strchr(at, '}') + 1;
        } else {
            const bool is_skipped = *at == '[' && group_count(writer->facts, step->members) == 0;
            at = is_skipped ? strchr(at, ']') : at + 1;
        }
    }
}

static void say_advice(struct writer *writer) {
    writer->text[0] = '\0';
    for (uint32_t i = 0; i < writer->advice->steps_count; i++) {
        const struct advice_step *step = &writer->advice->steps[i];
        const struct wording *wording = &wordings[step->action];
        if (wording->is_caveat &&
            (writer->omits_names || writer->used + strlen(wording->text) >= writer->capacity)) {
            continue;
        }
        say(writer, "%s", i > 0 && wording->joint != NULL ? wording->joint : "");
        say_step(writer, step);
    }
}

/* NOLINTNEXTLINE(readability-non-const-parameter): it is written through the writer. */
void advice_render(const struct advice_facts *facts, const struct advice *advice, char *text_out,
                   size_t text_bytes) {
    const struct writer empty = {
        .facts = facts, .advice = advice, .text = text_out, .capacity = text_bytes};
    struct writer writer = empty;
    say_advice(&writer);
    if (writer.is_full) {
        writer = empty;
        writer.omits_names = true;
        say_advice(&writer);
        say(&writer, " ('henge topology show' lists the members)");
    }
}
