/* replication/bench/store/process.c - see process.h. */
#include "replication/bench/store/process.h"
#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <malloc.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum { DESCRIPTORS_PER_MEMBER = 6, SPARE_DESCRIPTORS = 32, OPEN_DIRECTORIES = 4 };

static char directory[PATH_MAX / 2];
static volatile sig_atomic_t caught_signal;

static int remove_entry(const char *path, const struct stat *info, int type, struct FTW *walk) {
    (void)info, (void)type;
    return walk->level > 0 ? remove(path) : 0;
}

void process_empty_directory(void) {
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): there is no other thread */
    (void)nftw(directory, remove_entry, OPEN_DIRECTORIES, FTW_DEPTH | FTW_PHYS);
}

static void remove_directory(void) {
    process_empty_directory();
    (void)rmdir(directory);
}

const char *process_directory(void) {
    return directory;
}

/* The members are still running, so the usual exit would report their memory as leaked. */
[[noreturn]] void process_fail(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    (void)fflush(stdout);
    fputs("henge bench store: ", stderr);
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    va_end(arguments);
    if (directory[0] != '\0') {
        remove_directory();
    }
    _exit(1);
}

void *process_allocate(size_t count, size_t item_bytes) {
    void *items = calloc(count, item_bytes);
    if (items == NULL) {
        process_fail("out of memory; lower --members, --shards or --keys");
    }
    return items;
}

static void catch_signal(int number) {
    caught_signal = number;
}

void process_check_signals(void) {
    if (caught_signal != 0) {
        remove_directory();
        (void)signal(caught_signal, SIG_DFL);
        (void)raise(caught_signal);
    }
}

/* Returns the size that follows `label` in a file of /proc, or 0. */
static uint64_t proc_bytes(const char *path, const char *label) {
    char line[128];
    uint64_t kib = 0;
    FILE *file = fopen(path, "re");
    while (file != NULL && fgets(line, sizeof(line), file) != NULL) {
        if (strncmp(line, label, strlen(label)) == 0) {
            kib = strtoull(line + strlen(label), NULL, 10);
        }
    }
    if (file != NULL) {
        (void)fclose(file);
    }
    return kib << 10;
}

uint64_t process_resident_bytes(void) {
    return proc_bytes("/proc/self/status", "VmRSS:");
}

/* henge's large tables are sparse. They stay out of the heap, so that they never become resident.
 * Later blocks of that size are mostly temporary, and mapping each would be slow. */
void process_tune_malloc(bool is_starting_member) {
#ifdef M_MMAP_THRESHOLD
    /* NOLINTBEGIN(concurrency-mt-unsafe): there is no other thread */
    (void)mallopt(M_MMAP_THRESHOLD, is_starting_member ? 32 << 10 : 512 << 10);
    (void)mallopt(M_TRIM_THRESHOLD, 64 << 20);
    /* NOLINTEND(concurrency-mt-unsafe) */
#else
    (void)is_starting_member;
#endif
}

/* The estimate is a lower bound, so that it rejects only runs that cannot succeed. */
static void check_memory(const struct options *options, uint32_t members) {
    enum { MEMBER_BYTES = 512 << 10, PEER_BYTES = 1 << 10, SHARD_BYTES = 64 << 10 };
    const uint64_t available = proc_bytes("/proc/meminfo", "MemAvailable:");
    const uint64_t needed =
        members * (MEMBER_BYTES + (uint64_t)members * PEER_BYTES +
                   (uint64_t)options->shards * SHARD_BYTES) +
        (uint64_t)options->members * options->keys * REPLICAS * options->value_bytes;
    if (available != 0 && needed > available) {
        process_fail("%u members need at least %.1f GiB of memory, but only %.1f GiB are "
                     "available; lower --members, --shards, --keys or --value-bytes",
                     members, (double)needed / (1 << 30), (double)available / (1 << 30));
    }
}

static void raise_descriptor_limit(uint32_t members) {
    const uint64_t needed = (uint64_t)members * DESCRIPTORS_PER_MEMBER + SPARE_DESCRIPTORS;
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return;
    }
    if (limit.rlim_max < needed) {
        process_fail("%u members need %llu file descriptors, but the limit is %llu; raise it "
                     "(ulimit -Hn) or lower --members",
                     members, (unsigned long long)needed, (unsigned long long)limit.rlim_max);
    }
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
}

/* Every member syncs every epoch to its data_dir, so the directory should be in memory. */
static void create_directory(void) {
    const char *parent = secure_getenv("TMPDIR");
    if (parent == NULL || parent[0] == '\0') {
        parent = access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp";
    }
    (void)snprintf(directory, sizeof(directory), "%s/henge-bench-XXXXXX", parent);
    if (mkdtemp(directory) == NULL) {
        directory[0] = '\0';
        /* NOLINTNEXTLINE(concurrency-mt-unsafe): there is no other thread */
        const char *cause = strerror(errno);
        process_fail("cannot create a directory in %s: %s; set TMPDIR", parent, cause);
    }
    (void)atexit(remove_directory);
}

void process_begin(const struct options *options, uint32_t members_max) {
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
    check_memory(options, members_max);
    raise_descriptor_limit(members_max);
    for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++) {
        if (signal(signals[i], catch_signal) == SIG_IGN) { /* as under nohup */
            (void)signal(signals[i], SIG_IGN);
        }
    }
    create_directory();
}
