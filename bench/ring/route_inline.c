/* bench/ring/route_inline.c - single lookups that are compiled into the application: that of
 * henge/inline.h, and Maglev's with the same treatment. Both get the flags of the native Maglev. */
#include "bench/ring/route_maglev.h"
#include "henge/inline.h"

static void by_henge(const struct route_tables *tables, const struct route_key *key,
                     struct henge_address *address_out) {
    struct henge_reader *reader = tables->reader;
    const struct henge_view *view;
    struct henge_endpoint owner;
    const uint64_t hash = route_hash(key);
    henge_inline_begin(reader, &view);
    if (henge_inline_locate(view, hash, ROUTE_REPLICAS, &owner) != HENGE_OK) {
        owner.address = (struct henge_address){0};
    }
    henge_inline_end(reader);
    *address_out = owner.address;
}

static void by_maglev(const struct route_tables *tables, const struct route_key *key,
                      struct henge_address *address_out) {
    struct henge_reader *reader = tables->reader;
    const struct henge_view *view;
    struct henge_endpoint owner;
    const uint64_t hash = route_hash(key);
    henge_inline_begin(reader, &view);
    maglev_endpoint(tables, hash, &owner);
    henge_inline_end(reader);
    *address_out = owner.address;
}

const struct route_method route_inline_methods[] = {
    {"inline_locate", by_henge, METHOD_FIRST_UP | METHOD_SMALL_RINGS | METHOD_OTHER_RINGS,
     "native live maglev"},
    {"tuned maglev", by_maglev, METHOD_SMALL_RINGS, "native live maglev"},
    {0}};
