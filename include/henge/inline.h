/* henge/inline.h - inline fast paths for read-side critical sections and owner lookups.
 *
 *     const struct henge_view *view;
 *     struct henge_endpoint owner;
 *     henge_inline_begin(reader, &view);
 *     if (henge_inline_locate(view, henge_ring_hash("user:17", 7), 3, &owner) == HENGE_OK) {
 *         printf("user:17 is in slot %u\n", (unsigned)owner.slot);
 *     }
 *     henge_inline_end(reader);
 *
 * henge_inline_begin, henge_inline_end, henge_inline_locate and henge_inline_owner_hash are
 * equivalent to the library functions that their descriptions name, follow the same threading
 * rules, and can be mixed with them freely. Lookups are inlined for rings of up to 16,384 virtual
 * nodes and 255 slots, for example 163 members with 100 virtual nodes each. Larger rings fall back
 * to a library call.
 *
 * Every ring, view and reader starts with a layout number, which each call checks. If the
 * application runs with a libhenge whose layout differs from this header, it also falls back to the
 * library. The structs below are therefore implementation details: use only those four
 * functions. */
#ifndef HENGE_INLINE_H
#define HENGE_INLINE_H

#include <henge/routing.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Must be odd: a libhenge without layout numbers has an aligned pointer at this offset. */
enum { HENGE_INLINE_LAYOUT = 1 };

/* One segment of the hash space. Hashes up to the threshold belong to this segment's owner, and
 * those above it to the owner of the next segment. */
struct henge_inline_part {
    uint8_t threshold; /* 0: fall back to the library */
    uint8_t owner;
};

/* The leading fields of a ring. */
struct henge_inline_ring {
    uint32_t layout;
    uint32_t shift; /* hash >> shift is the segment index, then 8 bits for the threshold */
    const struct henge_inline_part *parts;
};

/* Branchless select, because the condition is unpredictable. The empty asm forces both values into
 * registers first; otherwise compilers select the address to load from, which takes a branch or a
 * longer dependency chain. */
static inline uint32_t henge_inline_select(bool is_next, uint32_t next, uint32_t here) {
    __asm__("" : "+r"(next), "+r"(here));
    return is_next ? next : here;
}

/* Returns false if the lookup must fall back to the library. */
static inline bool henge_inline_find(const struct henge_inline_ring *ring, uint64_t hash,
                                     uint32_t *slot_out) {
    const struct henge_inline_part *part = &ring->parts[hash >> (ring->shift + 8)];
    const uint8_t key = (uint8_t)(hash >> ring->shift);
    if (part->threshold == key || part->threshold == 0) {
        return false;
    }
    *slot_out = henge_inline_select(part->threshold < key, part[1].owner, part[0].owner);
    return true;
}

/* Equivalent to henge_ring_owner_hash. [wait-free] */
static inline uint32_t henge_inline_owner_hash(const struct henge_ring *ring, uint64_t hash) {
    const struct henge_inline_ring *head = (const struct henge_inline_ring *)ring;
    uint32_t slot;
    if (head->layout == HENGE_INLINE_LAYOUT && henge_inline_find(head, hash, &slot)) {
        return slot;
    }
    return henge_ring_owner_hash(ring, hash);
}

/* Identifies the layout of a view. It is higher than any view number, which is what a libhenge
 * without henge_inline_locate has at that offset. */
#define HENGE_INLINE_VIEW_LAYOUT UINT64_C(0x68656e6765010001)

/* The leading fields of a view. Both arrays are indexed by slot. */
struct henge_inline_view {
    uint64_t layout;
    struct henge_inline_ring ring;
    const struct henge_endpoint *endpoints; /* without their slots; ID 0 if there is no member */
    const uint8_t *states;                  /* HENGE_OWNER_UP alone if serving and reachable */
};

/* Returns false if the first owner is not the result, or the ring's table cannot name it. */
static inline bool henge_inline_find_live(const struct henge_inline_view *head, uint64_t hash,
                                          uint32_t *slot_out) {
    return head->layout == HENGE_INLINE_VIEW_LAYOUT &&
           henge_inline_find(&head->ring, hash, slot_out) &&
           __atomic_load_n(&head->states[*slot_out], __ATOMIC_RELAXED) == HENGE_OWNER_UP &&
           head->endpoints[*slot_out].id != 0;
}

/* Equivalent to henge_view_locate. [wait-free] */
static inline HENGE_MUST_CHECK enum henge_status
henge_inline_locate(const struct henge_view *view, uint64_t hash, size_t replicas,
                    struct henge_endpoint *endpoint_out) {
    const struct henge_inline_view *head = (const struct henge_inline_view *)view;
    const bool is_plain = replicas >= 1 && replicas <= HENGE_ROUTE_OWNERS_MAX; /* has no flag */
    uint32_t slot = 0;
    if (__builtin_expect(is_plain && henge_inline_find_live(head, hash, &slot), 1)) {
        const struct henge_endpoint *found = &head->endpoints[slot];
        endpoint_out->id = found->id;
        endpoint_out->address = found->address;
        endpoint_out->slot = slot;
        return HENGE_OK;
    }
    return henge_view_locate(view, hash, replicas, endpoint_out);
}

/* Identifies the layout of a reader. It is higher than any view number. */
#define HENGE_INLINE_READER_LAYOUT UINT64_C(0x68656e6765000002)

/* What a reader publishes about its section. */
struct henge_inline_section {
    uint64_t epoch;                /* at the start of the section; 0 if none is open */
    const struct henge_view *view; /* a hazard pointer */
};

/* The leading fields of a reader. */
struct henge_inline_reader {
    uint64_t layout;
    uint64_t held_view; /* used only by the previous layout */
    struct henge_inline_section *announced;
    const uint64_t *epoch;                /* the current epoch */
    const struct henge_view *const *view; /* the latest view */
};

/* Returns false, with no section open, if a new view was published concurrently. */
static inline bool henge_inline_enter(const struct henge_inline_reader *head,
                                      struct henge_inline_section *section,
                                      const struct henge_view **view_out) {
    const struct henge_view *const *latest = head->view;
    __atomic_store_n(&section->epoch, __atomic_load_n(head->epoch, __ATOMIC_ACQUIRE),
                     __ATOMIC_RELEASE);
    const struct henge_view *expected = __atomic_load_n(latest, __ATOMIC_RELAXED);
    __atomic_store_n(&section->view, expected, __ATOMIC_RELEASE);
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
    const struct henge_view *view = __atomic_load_n(latest, __ATOMIC_ACQUIRE);
    if (__builtin_expect(view != expected, 0)) {
        __atomic_store_n(&section->epoch, 0, __ATOMIC_RELEASE);
        return false;
    }
    *view_out = view;
    return true;
}

/* Equivalent to henge_reader_begin. The memory ordering is explained in the library's
 * base/epoch.h. Falls back to the library if the kernel lacks membarrier, if a view is published
 * during the call, or if a section is already open, in which case the library aborts the process.
 * [wait-free] */
static inline void henge_inline_begin(struct henge_reader *reader,
                                      const struct henge_view **view_out) {
    const struct henge_inline_reader *head = (const struct henge_inline_reader *)reader;
    if (head->layout == HENGE_INLINE_READER_LAYOUT) {
        struct henge_inline_section *section = head->announced;
        if (__atomic_load_n(&section->epoch, __ATOMIC_RELAXED) == 0 &&
            henge_inline_enter(head, section, view_out)) {
            return;
        }
    }
    henge_reader_begin(reader, view_out);
}

/* Equivalent to henge_reader_end. [wait-free] */
static inline void henge_inline_end(struct henge_reader *reader) {
    const struct henge_inline_reader *head = (const struct henge_inline_reader *)reader;
    if (head->layout == HENGE_INLINE_READER_LAYOUT) {
        struct henge_inline_section *section = head->announced;
        if (__atomic_load_n(&section->epoch, __ATOMIC_RELAXED) != 0) {
            __atomic_store_n(&section->epoch, 0, __ATOMIC_RELEASE);
            return;
        }
    }
    henge_reader_end(reader);
}

#ifdef __cplusplus
}
#endif
#endif
