/* services/topology/advice.c - see advice.h.
 *
 * Each advise_* function handles one kind of trouble, and returns whether it applied. They are
 * tried in order, and each may assume that the earlier ones did not apply:
 *
 *     contact --> store --> majority --> data --> change --> links --> down owners --> waiting
 */
#include "services/topology/advice.h"
#include "services/topology/advice_writer.h"
#include <string.h>

static const struct group gone = {.all = MEMBER_GONE};
static const struct group down = {.all = MEMBER_GONE, .none = MEMBER_LEAVING};
static const struct group removed = {.all = MEMBER_REMOVED};

/* Returns how many more members may leave. The coordinator refuses a change that would make this
 * negative. */
static int64_t spare_owners(const struct writer *writer) {
    const struct topology_record *record = writer->facts->record;
    int64_t owners = 0, staying = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        owners += record->members[i].weight != 0;
        staying +=
            record->members[i].next_weight != 0 && (writer->facts->marks[i] & MEMBER_LEAVING) == 0;
    }
    return staying - (owners < record->replicas ? owners : record->replicas);
}

/* --- Phrases --- */

/* A caveat is left out of a short text, in which the names matter more. */
static void say_caveat(struct writer *writer, const char *caveat) {
    if (writer->used + strlen(caveat) < writer->capacity && !writer->omits_names) {
        say(writer, "%s", caveat);
    }
}

static void say_if_gone(struct writer *writer, struct group group) {
    say(writer, "; if %s gone for good, ", by_number(writer, group, "it is", "they are"));
}

static void say_loss(struct writer *writer, bool is_recovery) {
    const struct loss *loss = &writer->facts->loss;
    const double latest_writes =
        is_recovery && writer->facts->may_be_outdated ? 1 : loss->latest_writes;
    if (latest_writes > 0) {
        say(writer, ", which may discard the latest writes to %.3g%% of the keys",
            100 * latest_writes);
    }
    if (loss->all_data > 0) {
        say(writer, " and all data of %.3g%%", 100 * loss->all_data);
    }
}

/* The text says "stop" because members that are only partitioned would keep acknowledging
 * writes. */
static void say_last_resort(struct writer *writer, const char *command, const char *prefix,
                            struct group lost) {
    say(writer, "; only if %s gone for good, stop %s and ",
        by_number(writer, lost, "it is", "all of them are"), by_number(writer, lost, "it", "them"));
    say_command(writer, command, prefix, lost);
}

static void say_recover_without_gone(struct writer *writer) {
    const struct group unmounted = {.all = MEMBER_NEEDED | MEMBER_UNMOUNTED};
    say_last_resort(writer, "recover", " --lost ", gone);
    say_loss(writer, true);
    if (count_of(writer, unmounted) > 0) {
        say_names(writer, ". To lose less, first restart", unmounted);
        say(writer, " with %s original data_dir", by_number(writer, unmounted, "its", "their"));
    }
    if (writer->facts->may_be_rolled_back) {
        say(writer, ". If the others were started from backups, all later writes will be lost");
    }
}

static void say_start(struct writer *writer, const char *verb, const char *name, const char *zone) {
    say(writer, "%s %s", verb, name);
    if (zone[0] != '\0') {
        say(writer, " in zone %s", zone);
    }
}

static void say_add(struct writer *writer, int64_t count) {
    say(writer, "start %lld new member%s", (long long)count, count == 1 ? "" : "s");
}

/* --- This member's view may be wrong --- */

static bool advise_udp(struct writer *writer) {
    if (!writer->facts->is_udp_blocked || count_of(writer, gone) == 0) {
        return false;
    }
    say(writer,
        "allow UDP between the members; until then restart none that is running, because it "
        "could not rejoin");
    say_names(writer, ". Also check whether", gone);
    say(writer, " %s stopped", by_number(writer, gone, "has", "have"));
    return true;
}

/* To a member that cannot join, or has only just started, a healthy cluster looks like one that has
 * failed. It has no evidence that would justify giving up anyone's data. */
static bool advise_contact(struct writer *writer) {
    const struct group unseen = {.all = MEMBER_UNSEEN};
    if (writer->facts->contact == CONTACT_ESTABLISHED || count_of(writer, unseen) == 0) {
        return false;
    }
    if (writer->facts->contact == CONTACT_RECENT) {
        say_names(writer, "wait for", unseen);
        say(writer, ", which may still be starting");
        return true;
    }
    say_names(writer, "run 'henge status' on", unseen);
    say(writer, ", which this member has not reached since it started. Start any that is stopped; "
                "if they are running, check this member's key_file, label, seeds and network");
    say_caveat(writer, ". If they have been destroyed, see Operations in docs/topology.md");
    return true;
}

/* A member that seems gone may be serving on the other side of a firewall. */
static void say_restart_caveat(struct writer *writer) {
    const struct group unreachable = {.all = MEMBER_GONE, .none = MEMBER_LEAVING | MEMBER_JOINING};
    if (count_of(writer, unreachable) > 0) {
        say_caveat(
            writer,
            ". If an unreachable member still responds on its own host, repair the network first");
    }
}

/* --- Nothing can be recorded --- */

static bool advise_impaired(struct writer *writer) {
    const struct group impaired = {.all = MEMBER_IMPAIRED}, faulty = {.all = MEMBER_FAULTY};
    const struct topology_member *first = first_of(writer, impaired);
    if (first == NULL) {
        return false;
    }
    if (writer->facts->store == HENGE_STORE_OK && count_of(writer, faulty) == 0) {
        say_names(writer, "wait for the return of", impaired);
        say(writer, ", which %s marked down without a known fault; after two minutes,",
            by_number(writer, impaired, "is", "are"));
    } else {
        const struct group other = {.all = MEMBER_IMPAIRED, .none = MEMBER_FULL};
        say_names(writer, count_of(writer, other) > 0 ? "repair" : "free disk space on", impaired);
        say(writer, ", which %s running but may not be serving;",
            by_number(writer, impaired, "is", "are"));
    }
    say(writer, " see the log there and 'henge explain %s'", first->name);
    if (count_of(writer, (struct group){.all = MEMBER_IMPAIRED | MEMBER_JOINING}) > 0) {
        say(writer, "; otherwise run 'henge topology abort'");
    }
    return true;
}

/* An empty store together with such members suggests a restore whose import was skipped. */
static bool advise_import(struct writer *writer) {
    const struct group rolled_back = {.all = MEMBER_ROLLED_BACK};
    if (writer->facts->store != HENGE_STORE_BEHIND) {
        return false;
    }
    if (writer->facts->foreign != NULL) {
        say(writer,
            "stop %s, which holds the topology of another cluster; in a restore, repeat the import "
            "for it as for the others (docs/backup.md), and otherwise correct its data_dir",
            writer->facts->foreign);
        return true;
    }
    /* If the other disks are known to be current and suffice, the backups are simply refilled. */
    const struct group needed = {.all = MEMBER_ROLLED_BACK | MEMBER_NEEDED};
    if (count_of(writer, writer->facts->may_be_rolled_back ? rolled_back : needed) == 0) {
        return false;
    }
    say(writer, "use the original disks if they still exist; to restore the whole cluster instead, "
                "stop all members and import the topology into each (docs/backup.md); only to "
                "discard ");
    say_names(writer, by_number(writer, rolled_back, "the backup on", "the backups on"),
              rolled_back);
    say(writer, ", restart %s with an empty data_dir",
        by_number(writer, rolled_back, "it", "them"));
    return true;
}

/* A recovery would supersede a later record, together with the owners that it has added. */
static bool advise_volumes(struct writer *writer) {
    const struct group unmounted = {.all = MEMBER_UNMOUNTED};
    if (writer->facts->store != HENGE_STORE_BEHIND || !writer->facts->may_be_outdated ||
        count_of(writer, unmounted) == 0 || count_of(writer, gone) > 0 ||
        writer->facts->only_holder != NULL) {
        return false;
    }
    say_names(writer, "restart", unmounted);
    say(writer,
        " with %s original data_dir, which may hold a later topology; only if that data is gone for good, run 'henge topology recover'",
        by_number(writer, unmounted, "its", "their"));
    say_loss(writer, true);
    return true;
}

static bool advise_store(struct writer *writer) {
    const enum henge_store_health store = writer->facts->store;
    const bool are_any_gone = count_of(writer, gone) > 0;
    if (store == HENGE_STORE_OK) {
        return false;
    }
    /* A member that cannot save an epoch stops coordinating. */
    if (store == HENGE_STORE_UNKNOWN && advise_impaired(writer)) {
        if (are_any_gone) {
            say_names(writer, ". Also restart", gone);
        }
        say(writer, ". No coordinator is reachable, so check that some member has the store's URL");
        return true;
    }
    if (writer->facts->is_forked) {
        say(writer, "back up every member, because those that are not in the roster will rejoin "
                    "without their data. Then ");
    }
    if (writer->facts->only_holder != NULL) {
        say(writer,
            "restart %s with topology.store set to the store's URL, because neither the "
            "store nor any coordinator has the topology",
            writer->facts->only_holder);
    } else if (store == HENGE_STORE_BEHIND && are_any_gone) {
        say_names(writer, "restart", gone);
        say(writer, ", because recovering the store needs every member");
        say_recover_without_gone(writer);
    } else if (writer->facts->is_forked) {
        say(writer, "give all coordinators the same topology.store, and run 'henge topology "
                    "recover'");
        say_loss(writer, true);
    } else if (store == HENGE_STORE_BEHIND) {
        if (writer->facts->may_be_rolled_back) {
            say(writer, "make sure that no member was started from a backup, or all later writes "
                        "will be lost; henge cannot tell, because every member has restarted (for "
                        "a restore, see docs/backup.md). Next, ");
        }
        say(writer,
            "check that every coordinator has the right topology.store, and that any ConfigMap "
            "named there exists, then run 'henge topology recover'");
    } else if (store == HENGE_STORE_CORRUPT) { /* the store is then behind */
        say(writer,
            "check topology.store and the coordinators' version; if the stored record is damaged, delete it");
    } else if (store == HENGE_STORE_UNKNOWN) {
        if (are_any_gone) {
            say_names(writer, "restart", gone);
            say(writer, ", or ");
        }
        say(writer, "start a member whose topology.store is a URL, because no coordinator is "
                    "reachable");
    } else {
        say(writer, "repair the topology store");
        if (are_any_gone) {
            say_names(writer, " and restart", gone);
        }
        say(writer, "; until then nothing fails over, so stop no running member");
    }
    return true;
}

/* Exactly half is enough for some owners, but not for an operator's henged, which owns nothing. */
static bool advise_majority(struct writer *writer) {
    const struct advice_facts *facts = writer->facts;
    uint32_t electors = 0, present = 0, suspects = 0;
    for (uint32_t i = 0; i < facts->record->members_count; i++) {
        if (facts->record->members[i].weight != 0 && (facts->marks[i] & MEMBER_LOST) == 0) {
            electors++;
            present += (facts->marks[i] & (MEMBER_GONE | MEMBER_SUSPECT)) == 0;
            suspects += (facts->marks[i] & MEMBER_SUSPECT) != 0;
        }
    }
    if (2 * present > electors || electors == 0) {
        return false;
    }
    if (suspects > 0) {
        say_names(writer, "check the hosts and the network of",
                  (struct group){.all = MEMBER_SUSPECT});
        say(writer, ", without which there is no majority");
        return true;
    }
    say_names(writer, "restart", gone);
    say(writer, " with %s original data_dir or repair the network, to restore a majority",
        by_number(writer, gone, "its", "their"));
    say_recover_without_gone(writer);
    return true;
}

/* --- Keys are unavailable --- */

/* A range needs only some of its missing owners, so these are alternatives. Once any of them
 * returns, the next advice no longer names it, and puts fewer keys at risk, or none. */
static bool advise_data(struct writer *writer) {
    const struct group needed = {.all = MEMBER_NEEDED};
    const struct group stopped = {.all = MEMBER_NEEDED | MEMBER_GONE};
    const struct group unmounted = {.all = MEMBER_NEEDED | MEMBER_UNMOUNTED};
    const uint32_t stopped_count = count_of(writer, stopped);
    const uint32_t unmounted_count = count_of(writer, unmounted);
    if (count_of(writer, needed) == 0) {
        return false;
    }
    if (stopped_count > 0) {
        say_names(writer, "restart", stopped);
        say(writer, " with %s data or repair the network",
            by_number(writer, stopped, "its", "their"));
    }
    if (unmounted_count > 0) {
        say_names(writer, stopped_count > 0 ? ", or restart" : "restart", unmounted);
        say(writer, " with %s original data_dir", by_number(writer, unmounted, "its", "their"));
    }
    const bool has_alternatives = stopped_count + unmounted_count > 1;
    if (has_alternatives && writer->facts->loss.all_data <= 0) {
        say(writer, " (any one may be enough)");
    }
    if (stopped_count == count_of(writer, needed)) {
        say_last_resort(writer, "lost", " ", needed);
        say_loss(writer, false);
        return true;
    }
    if (stopped_count + unmounted_count > 0) {
        say(writer, "; only if %s is gone for good, %s",
            has_alternatives ? "the data of all of them" : "that data",
            stopped_count > 0 ? "stop those that are down and " : "");
    } else {
        say(writer, "the lost disks cannot return, so ");
    }
    say_command(writer, "lost", " ", needed);
    say_loss(writer, false);
    if (writer->facts->last_copy != NULL) {
        say(writer,
            ". Keep %s running, and any other member with old records: those then become the "
            "last copy",
            writer->facts->last_copy);
    } else if (count_of(writer, (struct group){.all = MEMBER_NEEDED | MEMBER_ROLLED_BACK}) > 0) {
        say(writer, ". Members on backups then exit; restart them with an empty data_dir");
    }
    if (writer->facts->may_be_outdated) {
        say_caveat(
            writer,
            ". If the topology store was restored from a backup, it may discard every write since that backup");
    }
    return true;
}

/* Quorums are joint during a change, so its next ring alone can make keys unavailable. */
static bool advise_abort(struct writer *writer) {
    if (!writer->facts->next_lacks_quorum || writer->facts->lacks_quorum) {
        return false;
    }
    say(writer, "run 'henge topology abort', which restores a quorum for every key and loses no "
                "writes");
    return true;
}

/* A failing link can also stall the change that would replace a missing member. */
static bool advise_links(struct writer *writer) {
    const struct group unanswered = {.all = MEMBER_UNANSWERED};
    const struct group unreached = {.all = MEMBER_UNREACHED};
    const struct group faulty = {.all = MEMBER_FAULTY};
    static const char repair[] =
        "repair the network or the firewall that blocks or delays requests from";
    if (writer->facts->common_end != NULL) {
        say(writer, "%s or to %s", repair, writer->facts->common_end);
    } else if (count_of(writer, unanswered) > 0) {
        say_names(writer, repair, unanswered);
        if (count_of(writer, unreached) > 0) {
            say_names(writer, " to", unreached);
        } else {
            say(writer, " to members that own no keys");
        }
    } else if (writer->facts->unanswered_client != NULL && count_of(writer, gone) == 0) {
        say(writer, "%s %s", repair, writer->facts->unanswered_client);
    } else {
        return false;
    }
    say(writer, "; the condition links_failing names the links");
    if (count_of(writer, faulty) > 0) {
        say_names(writer, ". Also repair", faulty);
    }
    if (count_of(writer, down) > 0) {
        say_names(writer, ". Also restart", down);
    }
    return true;
}

/* --- Members are missing --- */

static bool advise_joiners(struct writer *writer) {
    const struct group stopped = {.all = MEMBER_JOINING | MEMBER_GONE};
    const struct topology_member *unstarted =
        first_of(writer, (struct group){.all = MEMBER_JOINING | MEMBER_UNSTARTED});
    const struct topology_member *misplaced =
        first_of(writer, (struct group){.all = MEMBER_JOINING | MEMBER_MISPLACED});
    if (unstarted != NULL) {
        say_start(writer, "start", unstarted->name, unstarted->zone);
    } else if (misplaced != NULL) {
        say(writer, "restart %s in zone \"%s\"", misplaced->name, misplaced->zone);
    } else if (count_of(writer, stopped) > 0) {
        say_names(writer, "restart", stopped);
    } else {
        return false;
    }
    say(writer, ", for which the change is waiting; otherwise run 'henge topology abort'");
    return true;
}

/* A damaged range is restored from all other owners, including one that is being taken out. */
static bool advise_damage(struct writer *writer) {
    const struct group damaged = {.all = MEMBER_DAMAGED};
    const struct group owners = {.all = MEMBER_GONE, .none = MEMBER_JOINING};
    if (count_of(writer, damaged) == 0 || count_of(writer, owners) == 0) {
        return false;
    }
    say_names(writer, "restart", owners);
    say_names(writer, ", because every owner is needed to restore the damaged ranges of", damaged);
    say_last_resort(writer, "lost", " ", owners);
    say(writer, ", which may discard the latest writes to those ranges");
    return true;
}

static bool advise_down_owners(struct writer *writer) {
    const struct group draining = {.all = MEMBER_LEAVING, .none = MEMBER_GONE | MEMBER_LOST};
    const struct group lost = {.all = MEMBER_LOST, .none = MEMBER_LEAVING};
    const uint32_t count = count_of(writer, down);
    if (count == 0) {
        return false;
    }
    /* Lost members can only be taken out in the same change, or one of the two would stall. */
    const int64_t shortfall = count + count_of(writer, lost) - spare_owners(writer);
    /* A removal cannot finish while a source or a receiver is not serving. */
    say_names(writer, advise_impaired(writer) ? ". Also restart" : "restart", down);
    say(writer,
        ", with an empty data_dir if %s disk was lost or restored from a backup, or repair the "
        "network",
        by_number(writer, down, "its", "a"));
    say_if_gone(writer, down);
    if (shortfall <= 0) {
        say_command(writer, "out", " ", down);
    } else if (count_of(writer, draining) > 0) {
        say(writer, "run 'henge topology abort' to keep enough members");
    } else {
        const struct topology_member *first = first_of(writer, down);
        say(writer, "run 'henge topology replace %s NEW' and then ", first->name);
        say_start(writer, "start", "NEW", first->zone);
    }
    return true;
}

/* The coordinator takes lost members out by itself, unless that was aborted or too few remain. */
static bool advise_lost_owners(struct writer *writer) {
    const struct group lost = {.all = MEMBER_LOST, .none = MEMBER_LEAVING};
    const struct topology_member *first = first_of(writer, lost);
    if (first == NULL) {
        return false;
    }
    const int64_t shortfall = count_of(writer, lost) - spare_owners(writer);
    if (shortfall > 0) {
        say_add(writer, shortfall);
        say_names(writer, ", so that enough remain to take out the lost", lost);
        if (count_of(writer, removed) > 0) {
            say(writer, "; to use running members instead, ");
            say_command(writer, "in", " ", removed);
        }
        return true;
    }
    if (!member_is_excluded(first)) {
        say_command(writer, "out", " ", lost);
    }
    return !member_is_excluded(first);
}

/* The coordinator keeps a change in the queue while it would cost keys their quorum. */
static bool advise_queue(struct writer *writer) {
    const struct replacement *replacement = &writer->facts->replacement;
    if (replacement->is_running) { /* it cannot even preempt a change that has stalled */
        say(writer, "restart %s in zone \"%s\"", replacement->name, replacement->zone);
    } else if (replacement->name != NULL && writer->facts->record->change_epoch == 0) {
        say_start(writer, "start", replacement->name, replacement->zone);
    } else {
        return false;
    }
    say(writer, ", for which a queued change is waiting; otherwise run 'henge topology abort'");
    return true;
}

/* --- henge is at work, or has finished --- */

static bool advise_waiting(struct writer *writer) {
    const struct advice_facts *facts = writer->facts;
    const struct group fetching = {.all = MEMBER_FETCHING};
    const struct group unrecorded = {.all = MEMBER_UNRECORDED};
    const struct group damaged = {.all = MEMBER_DAMAGED};
    const struct group unrecoverable = {.all = MEMBER_UNRECOVERABLE};
    const struct group full = {.all = MEMBER_FETCHING | MEMBER_FULL};
    if (count_of(writer, unrecoverable) > 0) {
        say_names(writer, "restore a backup, or give up the damaged records of", unrecoverable);
        say(writer, ", of which no owner has an intact copy (docs/replication.md#damaged-storage)");
    } else if (count_of(writer, full) > 0) {
        say_names(writer, "free disk space on", full);
        say(writer, ", which may have too little to fetch %s ranges",
            by_number(writer, full, "its", "their"));
    } else if (count_of(writer, fetching) > 0 && facts->is_change_stalled) {
        say_names(writer, "check the log, the disk and the network of", fetching);
        say(writer, ", whose fetches have stalled; otherwise run 'henge topology abort'");
    } else if (count_of(writer, fetching) > 0) {
        say_names(writer, "wait for", fetching);
        say(writer, " to fetch %s ranges", by_number(writer, fetching, "its", "their"));
    } else if (count_of(writer, unrecorded) > 0) {
        say_names(writer, "wait for the coordinator to record the restart of", unrecorded);
    } else if (count_of(writer, damaged) > 0) {
        say_names(writer, "wait for", damaged);
        say(writer, " to restore %s damaged ranges", by_number(writer, damaged, "its", "their"));
    } else if (facts->record->change_epoch == 0 && facts->record->queue_count > 0) {
        say(writer,
            "wait for the queued change to start; if it does not, a coordinator's log says why, and 'henge topology abort' drops it");
    } else if (facts->record->change_epoch != 0 ||
               count_of(writer, (struct group){.all = MEMBER_LOST}) > 0) {
        say(writer, "wait for the topology change to finish");
    } else {
        return false;
    }
    return true;
}

/* Fixing this may require a restart, so it is suggested only when the data is safe. */
static void say_store_access(struct writer *writer) {
    const struct store_access *access = &writer->facts->access;
    if (access->failing[0].store == HENGE_STORE_FOREIGN) {
        say(writer,
            "compare the topology.store of %s with that of %s, because they hold different clusters; if members have started without their volumes, %s may have the right one",
            access->first_usable, access->failing[0].name, access->failing[0].name);
        return;
    }
    say(writer, "correct the topology.store of %s, or its access to the store",
        access->failing[0].name);
    say(writer, "; until then do not stop %s, the only coordinator that is known to work",
        access->first_usable);
}

static void advise_leftovers(struct writer *writer) {
    if (store_access_is_fragile(&writer->facts->access)) {
        say_store_access(writer);
    } else if (writer->facts->is_restoring) {
        say(writer, "finish the restore: start a repair on every member, and wait for it before "
                    "letting clients in (docs/backup.md); then run 'henge topology release'");
    } else if (writer->facts->record->is_held) {
        say(writer, "run 'henge topology release' once the maintenance is over");
    } else if (count_of(writer, removed) > 0) {
        say_names(writer, "stop", removed);
        say(writer, ", which %s no ranges; otherwise ", by_number(writer, removed, "owns", "own"));
        say_command(writer, "in", " ", removed);
    }
}

static bool advise(struct writer *writer) {
    writer->text[0] = '\0';
    if (advise_udp(writer) || advise_contact(writer)) {
        return true;
    }
    if (advise_import(writer) || advise_volumes(writer) || advise_store(writer) ||
        advise_majority(writer) || advise_data(writer) || advise_abort(writer) ||
        advise_links(writer) || advise_joiners(writer) || advise_damage(writer) ||
        advise_down_owners(writer) || advise_lost_owners(writer) || advise_impaired(writer) ||
        advise_queue(writer) || advise_waiting(writer)) {
        say_restart_caveat(writer);
        return true;
    }
    advise_leftovers(writer);
    return false;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): it is written through the writer. */
bool advice_write(const struct advice_facts *facts, char *text_out, size_t text_bytes) {
    struct writer writer = {.facts = facts, .text = text_out, .capacity = text_bytes};
    const bool is_needed = advise(&writer);
    if (writer.is_full) {
        writer = (struct writer){
            .facts = facts, .text = text_out, .capacity = text_bytes, .omits_names = true};
        (void)advise(&writer);
        say(&writer, " ('henge topology show' lists the members)");
    }
    return is_needed;
}
