/* member_stores.c - see member_stores.h. */
#include "admin/requests/member_stores.h"

#include <henge/reader.h>
#include <stdio.h>
#include <stdlib.h>

/* The fields of a store's marker, as membership/state/store_marker.h documents them. */
enum { FIELD_ROLE = 0, FIELD_INSTANCE = 2, FIELD_REPLICAS = 5, FIELD_PERCENT = 6 };

static unsigned long marker_field(const char *marker, int index) {
    unsigned long value = 0;
    for (char *end; index >= 0; index--, marker = end) {
        value = strtoul(marker, &end, 16);
    }
    return value;
}

bool member_has_transfers(const struct henge_member *member) {
    return henge_member_metadata_get(member, "henge.arrived") != NULL;
}

size_t member_stores(const struct henge_member *member,
                     struct member_store stores_out[MEMBER_STORES_MAX]) {
    size_t count = 0;
    for (int i = 0; i < MEMBER_STORES_MAX; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "henge.store.%02d", i);
        const char *marker = henge_member_metadata_get(member, key);
        if (marker == NULL || marker_field(marker, FIELD_INSTANCE) == 0) { /* or it is closed */
            continue;
        }
        const unsigned long replicas = marker_field(marker, FIELD_REPLICAS);
        stores_out[count++] = (struct member_store){
            .has_role = marker_field(marker, FIELD_ROLE) != 0,
            .replicas = replicas <= HENGE_ROUTE_OWNERS_MAX ? (uint32_t)replicas : 0,
            .percent = (uint32_t)marker_field(marker, FIELD_PERCENT)};
    }
    return count;
}

uint32_t member_data_percent(const struct henge_member *member) {
    struct member_store stores[MEMBER_STORES_MAX];
    const size_t count = member_stores(member, stores);
    uint32_t percent = 100;
    for (size_t i = 0; i < count; i++) {
        percent = stores[i].percent < percent ? stores[i].percent : percent;
    }
    return percent;
}

static uint32_t replicas_of(const struct henge_member *member) {
    struct member_store stores[MEMBER_STORES_MAX];
    const size_t count = member_has_transfers(member) ? member_stores(member, stores) : 0;
    uint32_t replicas = 0;
    for (size_t i = 0; i < count; i++) {
        replicas = stores[i].replicas > replicas ? stores[i].replicas : replicas;
    }
    return replicas;
}

/* A member without a store, such as a router, goes by the first live one that has any. */
uint32_t stores_replicas(const struct henge_view *view) {
    struct henge_member member;
    const bool is_listed = henge_members_by_slot(view, henge_view_self(view), &member) == HENGE_OK;
    uint32_t replicas = is_listed ? replicas_of(&member) : 0;
    for (size_t i = 0; replicas == 0 && henge_members_at(view, i, &member) == HENGE_OK; i++) {
        replicas = henge_view_is_up(view, member.slot) ? replicas_of(&member) : 0;
    }
    return replicas;
}
