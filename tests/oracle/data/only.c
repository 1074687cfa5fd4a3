/* tests/oracle/data/only.c - see only.h. */
#include "tests/oracle/data/only.h"
#include "tests/oracle/data/optional_modes.h"
#include "tests/oracle/data/quorum/losses.h"
#include <string.h>

enum { NAMES_MAX = 16 };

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

static bool is_known(const char *name) {
    for (size_t i = 0; i < MODE_FAULT_TABLES_MAX && optional_modes.faults[i] != NULL; i++) {
        if (is_fault(name, optional_modes.faults[i])) {
            return true;
        }
    }
    return is_fault(name, gossip_faults) || is_fault(name, disk_faults) ||
           is_among(name, optional_modes.checks, optional_modes.checks_count);
}

bool only_add(const char *name) {
    if (names_count == NAMES_MAX || !is_known(name)) {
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
