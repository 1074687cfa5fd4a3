/* bench/ring/route_library.h - a libhenge.so that is loaded at run time, with a follower of a view
 * file. This lets one run compare two releases. */
#ifndef BENCH_RING_ROUTE_LIBRARY_H
#define BENCH_RING_ROUTE_LIBRARY_H

#include "henge/follower.h"
#include "henge/routing.h"

struct route_library {
    struct henge_follower *follower;
    typeof(henge_follower_create) *follower_create;
    typeof(henge_follower_destroy) *follower_destroy;
    typeof(henge_follower_refresh) *follower_refresh;
    typeof(henge_follower_view) *follower_view;
    typeof(henge_ring_hash) *ring_hash;
    typeof(henge_view_endpoint) *view_endpoint;
    typeof(henge_view_locate) *view_locate;
    typeof(henge_view_locate_many) *view_locate_many;
    typeof(henge_view_route) *view_route;
    typeof(henge_view_route_many) *view_route_many;
    typeof(henge_view_locate_all) *view_locate_all;
    typeof(henge_view_locate_all_many) *view_locate_all_many;
    typeof(henge_view_locate_keys) *view_locate_keys;
    typeof(henge_view_locate_all_keys) *view_locate_all_keys;
};

/* Loads the library at `path`, and gives its follower the reader's view. If `path` is NULL,
 * the follower is one of the linked library. Prints the reason and returns false on failure.
 * Close it in either case. */
bool route_library_open(struct route_library *library, const char *path,
                        struct henge_reader *reader);
void route_library_close(struct route_library *library);

#endif
