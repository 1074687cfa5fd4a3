/* bench/ring/instructions.c - makes the lookups whose instructions bench/instructions counts.
 *
 * For each kernel and kind of lookup, it prints a label, calls begin_series, and makes LOOKUPS
 * calls from run_series. A trace of the process then shows how long each call stays in the library.
 *
 * Exit codes: 0 done, 1 the setup or a lookup failed. */
#include "base/hash.h"
#include "bench/ring/route_node.h"
#include "core/node/views/view_locate.h"
#include "ring/ring_internal.h"
#include <stdio.h>

/* The smallest ring that is not narrow. The fast paths of larger ones are the same. */
enum { MEMBERS = SMALL_POINTS_MAX / ROUTE_VNODES + 1, LOOKUPS = 101 };
enum kind { PLAIN, NEARBY, ALL, KINDS };

__attribute__((noinline)) static void begin_series(void) {
    __asm__ volatile("");
}

__attribute__((noinline)) static bool run_series(const struct henge_view *view, enum kind kind,
                                                 const uint64_t *hashes) {
    static struct henge_owners all;
    static struct henge_endpoint one;
    const size_t replicas = kind == NEARBY ? 3 | HENGE_LOCATE_NEARBY : 3;
    bool is_good = true;
    begin_series();
    for (size_t i = 0; i < LOOKUPS; i++) {
        is_good &= (kind == ALL ? henge_view_locate_all(view, hashes[i], replicas, &all)
                                : henge_view_locate(view, hashes[i], replicas, &one)) == HENGE_OK;
    }
    return is_good;
}

static bool run_kernels(struct henge_view *view) {
    static const char *const kernels[] = {"avx2", "sse2", "neon", "plain"};
    static const char *const kinds[KINDS] = {"locate", "nearby", "locate_all"};
    uint64_t hashes[LOOKUPS];
    for (size_t i = 0; i < LOOKUPS; i++) {
        hashes[i] = hash64_pair(i, 0);
    }
    bool is_good = true;
    for (size_t i = 0; i < sizeof(kernels) / sizeof(*kernels); i++) {
        const struct ring_kernel *kernel = ring_kernel_of_name(kernels[i]);
        if (kernel == NULL) {
            continue;
        }
        view->ring->ring->kernel = kernel;
        view_locate_init(view, view->endpoints.entries, view->endpoints.zone);
        for (enum kind kind = PLAIN; kind < KINDS; kind++) {
            printf("%s %s\n", kernel->name, kinds[kind]);
            is_good &= run_series(view, kind, hashes);
        }
    }
    return is_good;
}

int main(void) {
    struct route_node router;
    bool is_good = route_node_open(&router, MEMBERS, 0) && route_node_use_nearby(&router);
    if (is_good) {
        const struct henge_view *view;
        henge_reader_begin(router.reader, &view);
        is_good = run_kernels((struct henge_view *)(uintptr_t)view); /* there is only one thread */
        henge_reader_end(router.reader);
    }
    route_node_close(&router);
    return is_good ? 0 : 1;
}
