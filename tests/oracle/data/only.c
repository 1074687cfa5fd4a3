/* tests/oracle/data/only.c - see only.h. */
#include "tests/oracle/data/only.h"
#include "replication/tests/oracle/data/managed/faults.h"
#include "tests/oracle/data/quorum/losses.h"
#include "replication/tests/oracle/data/replica/faults.h"
#include <string.h>

enum { NAMES_MAX = 16 };

static const char *const checks[] = {
    "crash_loop",  "dead_joiners",     "failover_check", "firewall_check", "gray_check",
    "load",        "maintenance",      "overload",       "planned_work",   "rollback",
    "split_check", "wrong_conversion", "expiry",         "old_engine",     "scans",
    "groups",      "lost_writes",      "wrong_clock",    "rebuild",        "restores"};

static const char *names[NAMES_MAX];
static uint32_t names_count;

static bool is_among(const char *name, const char *const *list, size_t count) {
    while (count > 0 && strcmp(list[count - 1], name) != 0) {
        count--;
    }
    return count > 0;
}

static bool is_fault(const char *name, const struct fault *faults) {
    while (faults->name != NULL && strcmp(faults->name, name) != 0) {
        faults++;
    }
    return faults->name != NULL;
}

bool only_add(const char *name) {
    if (names_count == NAMES_MAX ||
        !(is_among(name, checks, sizeof(checks) / sizeof(checks[0])) ||
          is_fault(name, gossip_faults) || is_fault(name, disk_faults) ||
          is_fault(name, managed_faults) || is_fault(name, replica_faults))) {
        return false;
    }
    names[names_count++] = name;
    return true;
}

bool only_is_set(void) {
    return names_count > 0;
}

bool only_selects(const char *name, bool otherwise) {
    return only_is_set() ? is_among(name, names, names_count) : otherwise;
}
