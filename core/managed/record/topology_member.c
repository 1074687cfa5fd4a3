/* core/managed/record/topology_member.c - the transitions between a member's states. */
#include "core/managed/record/topology_member.h"

void member_change_status(struct topology_member *member, enum topology_status status,
                          uint64_t epoch, uint64_t missed_since) {
    if (member->status == TOPOLOGY_UP || status == TOPOLOGY_UP) {
        member->up_epoch = epoch;
        member->missed_since = status == TOPOLOGY_UP ? 0 : missed_since;
    }
    member->status = (uint8_t)status;
    member->status_epoch = epoch;
}

static enum topology_disk_state disk_after(const struct topology_member *member,
                                           enum disk_event event) {
    switch (event) {
    case DISK_REPLACED:
        if (member->disk == TOPOLOGY_DISK_INTACT) {
            return disk_is_volatile(member->disk_id) ? TOPOLOGY_DISK_WIPED : TOPOLOGY_DISK_MISSING;
        }
        return member_is_lost(member) ? TOPOLOGY_DISK_LOST_EMPTY
                                      : (enum topology_disk_state)member->disk;
    case DISK_DECLARED_LOST:
        return member_is_empty(member) ? TOPOLOGY_DISK_LOST_EMPTY : TOPOLOGY_DISK_LOST;
    case DISK_HAS_DATA:
        break;
    }
    return TOPOLOGY_DISK_INTACT;
}

void member_change_disk(struct topology_member *member, enum disk_event event) {
    const enum topology_disk_state disk = disk_after(member, event);
    if (disk != member->disk) {
        member->former_disk_id = disk == TOPOLOGY_DISK_MISSING ? member->disk_id : 0;
        member->former_run = disk == TOPOLOGY_DISK_MISSING ? member->run : 0;
        member->disk = (uint8_t)disk;
    }
}

enum disk_match member_match_disk(const struct topology_member *member, uint64_t disk_id) {
    if (member == NULL || disk_id == 0) {
        return DISK_IS_UNKNOWN;
    }
    if (disk_id == member->disk_id) {
        return DISK_IS_RECORDED;
    }
    if (disk_id == member->former_disk_id) {
        return DISK_IS_FORMER;
    }
    const uint64_t origin = disk_id & DISK_ORIGIN_MASK;
    return origin != 0 && origin == (member->disk_id & DISK_ORIGIN_MASK) ? DISK_IS_ROLLED_BACK
                                                                         : DISK_IS_UNKNOWN;
}

static uint8_t transit_of(const struct topology_member *member) {
    if (member->next_weight == 0) {
        return member->weight != 0 ? TRANSIT_LEAVING : TRANSIT_NONE;
    }
    return member_is_joining(member) || member->is_withdrawn ? TRANSIT_JOINING : TRANSIT_RESIZING;
}

void member_change_role(struct topology_member *member, enum role_event event, uint16_t weight) {
    const bool is_new = member->transit == TRANSIT_JOINING || member->is_withdrawn;
    switch (event) {
    case ROLE_ADMIT:
        member->next_weight = weight;
        member->is_excluded = false;
        break;
    case ROLE_REWEIGHT:
        member->next_weight = weight;
        break;
    case ROLE_EVICT:
        member->next_weight = 0;
        member->is_excluded = true;
        break;
    case ROLE_CONDEMN:
        member->is_excluded = true;
        break;
    case ROLE_PARDON:
        member->is_excluded &= member_role(member) != TOPOLOGY_ROLE_CONDEMNED;
        break;
    case ROLE_BEGIN_STEPS:
        member->transit = member_is_changing(member) ? transit_of(member) : TRANSIT_NONE;
        break;
    case ROLE_SWITCH_STEP:
        member->weight = member->weight != 0 ? member->weight : member->next_weight;
        break;
    case ROLE_SWITCH:
        member->weight = member->next_weight;
        member->transit = TRANSIT_NONE;
        break;
    }
    member->transit = member->transit != TRANSIT_NONE ? transit_of(member) : TRANSIT_NONE;
    member->is_withdrawn = is_new && member->transit == TRANSIT_LEAVING;
}
