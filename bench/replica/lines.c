/* bench/replica/lines.c - records which cache lines each shard writes, without the hardware
 * counters that `perf c2c` needs and most virtual machines lack.
 *
 * With -fsanitize=thread, the compiler calls a hook before every store and in place of every atomic
 * operation. This file, which is compiled without that flag, replaces ThreadSanitizer's runtime. It
 * also sees the library's memcpy, memmove, memset and mutexes, but not the writes of the kernel or
 * of other libraries. */
#include "bench/replica/probes.h"

#include <dlfcn.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

enum { LINE_BYTES = 64, TABLE_BITS = 20, TABLE_LINES = 1 << TABLE_BITS };

struct line {
    uintptr_t number; /* 0: unused */
    uint64_t writes;
    const void *writer; /* the code of the last write */
};

static struct line tables[MEMBERS][SHARDS_MAX][TABLE_LINES];
static _Thread_local struct line *own_table;
/* Every shard writes this line once, to show that the method detects sharing. */
static _Alignas(LINE_BYTES) char control[LINE_BYTES];

static struct line *find(struct line *table, uintptr_t number) {
    size_t at = number * UINT64_C(0x9e3779b97f4a7c15) >> (64 - TABLE_BITS);
    for (size_t probes = 0; table[at].number != 0 && table[at].number != number; probes++) {
        if (probes == TABLE_LINES) {
            abort();
        }
        at = (at + 1) % TABLE_LINES;
    }
    return &table[at];
}

static void note(const volatile void *address, size_t bytes, const void *writer) {
    for (uintptr_t number = (uintptr_t)address / LINE_BYTES;
         own_table != NULL && bytes > 0 && number * LINE_BYTES < (uintptr_t)address + bytes;
         number++) {
        struct line *line = find(own_table, number);
        *line = (struct line){number, line->writes + 1, writer};
    }
}

#define NOTE(address, bytes) note(address, bytes, __builtin_return_address(0))

void lines_note(const volatile void *address, size_t bytes) {
    NOTE(address, bytes);
}

void lines_begin(size_t member, size_t shard) {
    own_table = tables[member][shard];
    NOTE(&control[shard], 1);
}

void lines_end(void) {
    own_table = NULL;
}

/* As addr2line expects it. */
static size_t offset_of(const void *code) {
    Dl_info info = {0};
    (void)dladdr(code, &info);
    return (uintptr_t)code - (uintptr_t)info.dli_fbase;
}

void lines_report(uint64_t operations) {
    for (size_t member = 0; member < MEMBERS; member++) {
        size_t written = 0, shared = 0;
        bool has_control = false;
        for (const struct line *one = tables[member][0]; one < tables[member][0] + TABLE_LINES;
             one++) {
            const struct line *other = find(tables[member][1], one->number);
            written += one->number != 0;
            if (one->number == (uintptr_t)control / LINE_BYTES) {
                has_control = other->number != 0;
            } else if (one->number != 0 && other->number != 0) {
                shared++;
                printf("line %#zx: %.0f writes, last at %#zx, and %.0f, last at %#zx\n",
                       (size_t)one->number * LINE_BYTES, (double)one->writes,
                       offset_of(one->writer), (double)other->writes, offset_of(other->writer));
            }
        }
        printf("member %zu: during %.0f operations, shard 0 wrote %zu cache lines, and shard 1 "
               "wrote %zu of those; the control line was %s\n",
               member, (double)operations, written, shared, has_control ? "found" : "NOT FOUND");
    }
}

/* --- The hooks --- */

/* NOLINTBEGIN(bugprone-*,cert-dcl*,misc-unused-*,readability-non-const-parameter) */
#define HOOK(type, name, ...)                                                                      \
    type name(__VA_ARGS__);                                                                        \
    type name(__VA_ARGS__)

#define ACCESS_HOOKS(bytes)                                                                        \
    HOOK(void, __tsan_read##bytes, void *at) {                                                     \
    }                                                                                              \
    HOOK(void, __tsan_write##bytes, void *at) {                                                    \
        NOTE(at, bytes);                                                                           \
    }

#define UPDATE_HOOK(bits, name, builtin)                                                           \
    HOOK(uint##bits##_t, __tsan_atomic##bits##_##name, uint##bits##_t *at, uint##bits##_t value) { \
        NOTE(at, sizeof(*at));                                                                     \
        return builtin(at, value, __ATOMIC_SEQ_CST);                                               \
    }

#define EXCHANGE_HOOK(bits, name)                                                                  \
    HOOK(int, __tsan_atomic##bits##_compare_exchange_##name, uint##bits##_t *at,                   \
         uint##bits##_t *expected, uint##bits##_t value) {                                         \
        NOTE(at, sizeof(*at));                                                                     \
        return __atomic_compare_exchange_n(at, expected, value, false, __ATOMIC_SEQ_CST,           \
                                           __ATOMIC_SEQ_CST);                                      \
    }

#define ATOMIC_HOOKS(bits)                                                                         \
    HOOK(uint##bits##_t, __tsan_atomic##bits##_load, const uint##bits##_t *at) {                   \
        return __atomic_load_n(at, __ATOMIC_SEQ_CST);                                              \
    }                                                                                              \
    UPDATE_HOOK(bits, store, __atomic_exchange_n)                                                  \
    UPDATE_HOOK(bits, exchange, __atomic_exchange_n)                                               \
    UPDATE_HOOK(bits, fetch_add, __atomic_fetch_add)                                               \
    UPDATE_HOOK(bits, fetch_sub, __atomic_fetch_sub)                                               \
    UPDATE_HOOK(bits, fetch_and, __atomic_fetch_and)                                               \
    UPDATE_HOOK(bits, fetch_or, __atomic_fetch_or)                                                 \
    EXCHANGE_HOOK(bits, strong)                                                                    \
    EXCHANGE_HOOK(bits, weak)

#define COPY_HOOK(name, source_type)                                                               \
    void *__real_##name(void *to, source_type source, size_t bytes);                               \
    HOOK(void *, __wrap_##name, void *to, source_type source, size_t bytes) {                      \
        NOTE(to, bytes);                                                                           \
        return __real_##name(to, source, bytes);                                                   \
    }

ACCESS_HOOKS(1)
ACCESS_HOOKS(2)
ACCESS_HOOKS(4)
ACCESS_HOOKS(8)
ACCESS_HOOKS(16)
ATOMIC_HOOKS(8)
ATOMIC_HOOKS(16)
ATOMIC_HOOKS(32)
ATOMIC_HOOKS(64)
COPY_HOOK(memcpy, const void *)
COPY_HOOK(memmove, const void *)
COPY_HOOK(memset, int)

#define IGNORED_HOOK(name)                                                                         \
    HOOK(void, name, const char *file, int line) {                                                 \
    }

IGNORED_HOOK(AnnotateIgnoreReadsBegin)
IGNORED_HOOK(AnnotateIgnoreReadsEnd)
IGNORED_HOOK(AnnotateIgnoreWritesBegin)
IGNORED_HOOK(AnnotateIgnoreWritesEnd)

HOOK(void, __tsan_init, void) {
}

HOOK(void, __tsan_acquire, void *at) {
}

HOOK(void, __tsan_release, void *at) {
}

HOOK(void, __tsan_read_range, void *at, size_t bytes) {
}

HOOK(void, __tsan_write_range, void *at, size_t bytes) {
    NOTE(at, bytes);
}

HOOK(void, __tsan_atomic_thread_fence, void) {
    __atomic_thread_fence(__ATOMIC_SEQ_CST);
}

HOOK(void, __tsan_atomic_signal_fence, void) {
}
/* NOLINTEND(bugprone-*,cert-dcl*,misc-unused-*,readability-non-const-parameter) */
