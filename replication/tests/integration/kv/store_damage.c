/* replication/tests/integration/kv/store_damage.c - damages the kv.lmdb of replication/servers/kv,
 * and migrates it.
 *
 * Usage: kv_store_damage [FLIPS [SEED]]
 *
 * Each run is a child process that starts from the same files. It must return every record
 * correctly unless it has reported that record as damaged, or else exit with the advice to refill.
 */
#include "replication/servers/kv/tree.h"

#include <fcntl.h>
#include <lmdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define REQUIRE(condition) ((condition) ? (void)0 : give_up(__LINE__))

enum { KEYS = 600, MAP_BYTES = 4 << 20, REPORTS_MAX = 200, MARKED = 11, MARKED_BYTES = 90 };
enum ending { HARMLESS = 0, REFUSED, REPAIRED, KILLED, WRONG, ENDINGS };

static struct store store;
static struct damage damage;
static uint64_t versions[2 * KEYS]; /* 0: absent */
static bool is_reported[2 * KEYS];
static unsigned reports;
static long commits_left = -1; /* before the process is killed */
static long run_seed;
static size_t record_bytes; /* of every record with a value; 0: they vary */
static bool underestimates;
static uint64_t estimated_bytes;

[[noreturn]] static void give_up(int line) {
    printf("store_damage.c:%d: failed with seed %ld\n", line, run_seed);
    fflush(stdout);
    _exit(WRONG);
}

/* The linker defines these names. NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*) */
typeof(mdb_txn_commit) __real_mdb_txn_commit, __wrap_mdb_txn_commit;

int __wrap_mdb_txn_commit(MDB_txn *transaction) {
    if (commits_left-- == 0) {
        _exit(KILLED);
    }
    return __real_mdb_txn_commit(transaction);
}

typeof(chain_estimate) __real_chain_estimate, __wrap_chain_estimate;

struct growth __wrap_chain_estimate(struct chain *chain, uint64_t limit) {
    struct growth growth = __real_chain_estimate(chain, limit);
    estimated_bytes = growth.bytes = underestimates ? 0 : growth.bytes;
    return growth;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */

uint64_t now_ns(void) {
    return (uint64_t)time(NULL) * 1000000000;
}

/* --- Records --- */
/* Some pairs of keys share a hash. */
static uint64_t hash_bytes(const void *bytes, size_t size) {
    uint32_t key = 0;
    memcpy(&key, bytes, size < sizeof(key) ? size : sizeof(key));
    key -= key % 16 == 1;
    return henge_ring_hash(&key, sizeof(key));
}

static uint64_t hash_of(uint32_t key) {
    return hash_bytes(&key, sizeof(key));
}

/* A few are tombstones, and a few need overflow pages. Valid until the next call. */
static const struct record *make(uint32_t key, uint64_t version) {
    static struct buffer buffer;
    static char bytes[6000];
    const size_t mixed = key % 97 == 0 ? sizeof(bytes) : key == MARKED ? MARKED_BYTES : key % 50;
    const size_t size =
        record_bytes > 0 ? record_bytes - sizeof(struct record) - sizeof(key) : mixed;
    memset(bytes, 'a' + (int)version, size);
    buffer.begin = buffer.end = 0;
    record_append(&buffer, version, key, (struct slice){(const char *)&key, sizeof(key)},
                  (struct slice){key % 13 == 5 ? NULL : bytes, size});
    return record_in_buffer(&buffer);
}

/* Does what henge does with a report. Returns whether there was one. */
static bool discard_damage(void) {
    if (!damage.is_found && store_is_intact(&store)) {
        return false;
    }
    REQUIRE(++reports < REPORTS_MAX && disk_discard(&store, damage.first, damage.last));
    for (uint32_t key = 0; key < 2 * KEYS; key++) {
        is_reported[key] |= damage.first <= hash_of(key) && hash_of(key) <= damage.last;
    }
    damage.is_found = false;
    return true;
}

static void write_key(uint32_t key, uint64_t version) {
    bool is_ok;
    do {
        is_ok = version > 0 ? store_put(&store, hash_of(key), make(key, version))
                            : store_remove(&store, hash_of(key), record_key(make(key, 1)));
    } while (discard_damage());
    REQUIRE(is_ok);
    versions[key] = version;
}

static void compare(uint32_t key, const struct record *record) {
    const struct record *wanted = make(key, versions[key]);
    REQUIRE(record == NULL ? versions[key] == 0 || is_reported[key]
                           : memcmp(record, wanted, record_size(wanted)) == 0);
}

static enum visit note(void *is_listed, uint64_t hash, const struct record *record) {
    const uint32_t key = (uint32_t)record->writer;
    REQUIRE(record->writer < 2 * (uint64_t)KEYS && hash == hash_of(key));
    compare(key, record);
    REQUIRE(!((bool *)is_listed)[key]);
    ((bool *)is_listed)[key] = true;
    return KEEP;
}

static void verify_scan(void) {
    bool is_listed[2 * KEYS];
    do {
        memset(is_listed, 0, sizeof(is_listed));
        store_scan(&store, 0, 0, note, is_listed);
    } while (discard_damage());
    for (uint32_t key = 0; key < 2 * KEYS; key++) {
        REQUIRE(is_listed[key] || versions[key] == 0 || is_reported[key]);
    }
}

static void verify_lookups(void) {
    for (uint32_t key = 0; key < 2 * KEYS; key++) {
        const struct record *record;
        do {
            record = store_find(&store, hash_of(key), record_key(make(key, 1)));
        } while (discard_damage());
        compare(key, record);
    }
}

static void open_files(void) {
    store.slot_hash = hash_bytes;
    store.damage = &damage;
    disk_open(&store, ".", MAP_BYTES);
}

/* Moves everything to kv.lmdb. A checkpoint that meets damage stops until it is discarded. */
static void checkpoint(void) {
    REQUIRE(store_save(&store, &store.state.identity));
    do {
        disk_close(&store);
    } while (discard_damage());
}

/* --- Files --- */
struct file {
    char *bytes;
    size_t size;
};

static struct file map_file(const char *name) {
    const int fd = open(name, O_RDWR);
    struct file file = {.size = (size_t)lseek(fd, 0, SEEK_END)};
    file.bytes = mmap(NULL, file.size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    REQUIRE(file.bytes != MAP_FAILED && close(fd) == 0);
    return file;
}

static void copy_file(const char *from, const char *to) {
    const struct file file = map_file(from);
    const int fd = open(to, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    REQUIRE(write(fd, file.bytes, file.size) == (ssize_t)file.size && close(fd) == 0);
    munmap(file.bytes, file.size);
}

/* Returns the first copy of a version of the marked key, or NULL. */
static char *find_marked(struct file file, uint64_t version) {
    const struct record *record = make(MARKED, version);
    return memmem(file.bytes, file.size, record, record_size(record));
}

/* Most of a file is values, so prefer the headers of the pages, and the meta pages. Sometimes the
 * whole page is lost. */
static void flip_bit(void) {
    const struct file file = map_file("kv.lmdb");
    const size_t page_bytes = (size_t)getpagesize();
    const size_t page = (size_t)lrand48() % (lrand48() % 8 == 0 ? 2 : file.size / page_bytes);
    const size_t span = page < 2 ? 152 : lrand48() % 4 == 0 ? 32 : page_bytes;
    const size_t at = page * page_bytes + (size_t)lrand48() % span;
    file.bytes[at] = (char)(file.bytes[at] ^ 1 << lrand48() % 8);
    if (lrand48() % 10 == 0) {
        memset(file.bytes + page * page_bytes, 0, page_bytes);
    }
}

/* --- Runs --- */
static void create(void) {
    open_files();
    for (uint32_t key = 0; key < KEYS; key++) {
        write_key(key, 1);
    }
    checkpoint();
}

static void update_marked(void) {
    open_files();
    write_key(MARKED, 2);
    checkpoint();
}

/* The flip happens before the start, before the writes, or between them and their checkpoint. */
static void run_with_flip(void) {
    const long moment = lrand48() % 4;
    moment <= 1 ? flip_bit() : (void)0;
    open_files();
    moment == 2 ? flip_bit() : (void)0;
    moment == 0 ? verify_scan() : moment == 1 ? verify_lookups() : (void)0;
    for (uint32_t i = 0; i < KEYS / 4; i++) {
        const uint32_t key = (uint32_t)lrand48() % (2 * KEYS);
        write_key(key, i % 3 == 0 ? 0 : 3);
    }
    moment == 3 ? flip_bit() : (void)0;
    checkpoint();
    verify_lookups();
    verify_scan();
}

static void damage_marked(void) {
    const struct file file = map_file("kv.lmdb");
    for (char *record; (record = find_marked(file, 2)) != NULL;) {
        record[sizeof(struct record) + MARKED_BYTES / 2] ^= 1;
    }
}

/* Only that record is reported, and the totals are exact afterwards. */
static void run_with_damaged_value(void) {
    open_files();
    const struct store_state before = store.state;
    damage_marked();
    REQUIRE(!store_put(&store, hash_of(MARKED), make(MARKED, 3)));
    REQUIRE(damage.is_found && damage.first == hash_of(MARKED) && damage.last == damage.first);
    write_key(MARKED, 3);
    checkpoint();
    verify_scan();
    REQUIRE(reports == 1 && store.state.keys == before.keys && store.state.bytes == before.bytes);
}

static void run_with_damage_before_checkpoint(void) {
    open_files();
    const struct store_state before = store.state;
    write_key(MARKED, 3);
    damage_marked();
    checkpoint();
    REQUIRE(store_find(&store, hash_of(MARKED), record_key(make(MARKED, 1)))->time == 3);
    REQUIRE(store.state.keys == before.keys && store.state.bytes == before.bytes);
}

/* The rebuilt file lacks only the records of that page. */
static void run_with_lost_page(void) {
    const struct file file = map_file("kv.lmdb");
    const long page_bytes = getpagesize();
    uint32_t lost = 0;
    memset(file.bytes + (find_marked(file, 2) - file.bytes) / page_bytes * page_bytes, 0,
           (size_t)page_bytes);
    open_files();
    verify_scan();
    verify_lookups();
    for (uint32_t key = 0; key < KEYS; key++) {
        lost += is_reported[key];
    }
    REQUIRE(reports == 1 && is_reported[MARKED] && lost < page_bytes / 60);
}

static void crash_with_damage_behind_log(void) {
    open_files();
    write_key(MARKED, 3);
    store_commit(&store, true);
    damage_marked();
}

static void run_after_crash(void) {
    open_files();
    const uint64_t keys = store.state.keys; /* counts both versions */
    REQUIRE(discard_damage() && store.state.keys == keys - 1);
    versions[MARKED] = 3;
    is_reported[MARKED] = false;
    verify_lookups();
}

static void run_without_topology(void) {
    damage_marked();
    open_files();
    store.damage = NULL;
    store_find(&store, hash_of(MARKED), record_key(make(MARKED, 1)));
}

/* Points the branch nodes of a leaf to its previous copy, in which every checksum is valid. */
static void run_with_stale_page(void) {
    enum { IS_BRANCH = 1, FLAGS = 5, LOWER = 6, NODES = 8 }; /* in the 16-bit words of a page */
    const struct file file = map_file("kv.lmdb");
    const long page_bytes = getpagesize();
    const long stale = (find_marked(file, 1) - file.bytes) / page_bytes;
    const long live = (find_marked(file, 2) - file.bytes) / page_bytes;
    open_files();
    for (char *page = file.bytes; page < file.bytes + file.size; page += page_bytes) {
        uint16_t *words = (uint16_t *)page;
        for (size_t i = NODES; words[FLAGS] == IS_BRANCH && i < words[LOWER] / 2; i++) {
            uint16_t *child = &words[words[i] / 2];
            *child = *child == live ? (uint16_t)stale : *child;
        }
    }
    verify_lookups();
}

/* Rewrites the records as earlier versions store them: all of them, or those that a downgrade has
 * touched. */
static void remove_trailers(void) {
    MDB_env *env;
    MDB_txn *transaction;
    MDB_dbi database;
    MDB_cursor *cursor;
    MDB_val key, value;
    REQUIRE(mdb_env_create(&env) == 0 && mdb_env_set_mapsize(env, MAP_BYTES) == 0 &&
            mdb_env_open(env, "kv.lmdb", MDB_NOSUBDIR | MDB_NOLOCK, 0600) == 0 &&
            mdb_txn_begin(env, NULL, 0, &transaction) == 0 &&
            mdb_dbi_open(transaction, NULL, 0, &database) == 0 &&
            mdb_cursor_open(transaction, database, &cursor) == 0);
    while (mdb_cursor_get(cursor, &key, &value, MDB_NEXT) == 0) {
        char position[12];
        if (key.mv_size == 2 && run_seed == 0) {
            REQUIRE(mdb_cursor_del(cursor, 0) == 0); /* the summary */
        } else if (key.mv_size == sizeof(position) && (run_seed == 0 || lrand48() % 2 == 0)) {
            const struct record *old = value.mv_data;
            const struct record *record = make((uint32_t)old->writer, old->time);
            key.mv_data = memcpy(position, key.mv_data, sizeof(position));
            value = (MDB_val){record_size(record), (void *)(uintptr_t)record};
            REQUIRE(mdb_cursor_put(cursor, &key, &value, MDB_CURRENT) == 0);
        }
    }
    REQUIRE(mdb_txn_commit(transaction) == 0);
}

/* The small map divides the migration into steps. */
static void migrate_one_step(void) {
    commits_left = 1;
    store.slot_hash = hash_bytes;
    disk_open(&store, ".", MAP_BYTES / 4);
    verify_scan();
    verify_lookups();
}

/* Returns how much the file has grown. */
static size_t migrate_within(size_t map_bytes) {
    const size_t before = map_file("kv.lmdb").size;
    store.slot_hash = hash_bytes;
    disk_open(&store, ".", map_bytes);
    verify_scan();
    verify_lookups();
    return map_file("kv.lmdb").size - before;
}

/* Rewriting the records must not add their trailers either. */
static void migrate_without_space(void) {
    REQUIRE(migrate_within(MAP_BYTES) == 0);
    for (uint32_t key = 0; key < KEYS; key++) {
        write_key(key, 3);
    }
    checkpoint();
    verify_lookups();
    REQUIRE(map_file("kv.lmdb").size < (size_t)MAP_BYTES / 100 * 80);
}

static void migrate_with_wrong_estimate(void) {
    struct henge_space space = {0};
    underestimates = true;
    migrate_within(MAP_BYTES);
    disk_measure(&store, &space);
    REQUIRE(space.free_bytes > (size_t)MAP_BYTES / 100 * 15); /* henge's warning */
}

/* A few steps' worth of pages are copies, which are free afterwards. */
static void migrate_with_space(void) {
    const size_t grown = migrate_within(3 * (size_t)MAP_BYTES);
    REQUIRE(grown > estimated_bytes / 4 && grown < estimated_bytes + MAP_BYTES / 10);
}

static enum ending run(void (*body)(void)) {
    char text[1024] = "";
    int status, errors[2];
    REQUIRE(pipe(errors) == 0);
    const pid_t child = fork();
    if (child == 0) {
        dup2(errors[1], STDERR_FILENO);
        srand48(run_seed);
        alarm(300);
        body();
        _exit(reports > 0 ? REPAIRED : HARMLESS);
    }
    REQUIRE(close(errors[1]) == 0 && waitpid(child, &status, 0) == child);
    REQUIRE(read(errors[0], text, sizeof(text) - 1) >= 0 && close(errors[0]) == 0);
    const enum ending ending = WIFEXITED(status) ? WEXITSTATUS(status) : WRONG;
    if (ending >= WRONG || (ending == REFUSED && strstr(text, "aside") == NULL)) {
        printf("status %#x: %s", (unsigned)status, text);
        give_up(__LINE__);
    }
    return ending;
}

static enum ending run_afresh(void (*body)(void)) {
    copy_file("good.lmdb", "kv.lmdb");
    copy_file("good.log", "kv.log");
    return run(body);
}

static void check_migration(void) {
    int kills = 0;
    REQUIRE(run_afresh(remove_trailers) == HARMLESS);
    while (run(migrate_one_step) == KILLED) {
        REQUIRE(++kills < 100);
    }
    REQUIRE(kills > 0 && run(migrate_one_step) == HARMLESS);
    REQUIRE(run(run_with_damaged_value) == REPAIRED);
}

/* With 4 KiB pages, the trailers split leaves, move records out of them, or add overflow pages. */
static void check_growth(void) {
    const size_t sizes[] = {1330, 2010, 4080};
    run_seed = 0;
    for (size_t i = 0; i < sizeof(sizes) / sizeof(*sizes); i++) {
        record_bytes = sizes[i];
        REQUIRE(run_afresh(remove_trailers) == HARMLESS && run(migrate_with_space) == HARMLESS);
    }
    REQUIRE(run_afresh(remove_trailers) == HARMLESS && run(migrate_without_space) == HARMLESS);
    REQUIRE(run_afresh(remove_trailers) == HARMLESS);
    for (int start = 0; start < 3; start++) {
        REQUIRE(run(migrate_with_wrong_estimate) == HARMLESS);
    }
    REQUIRE(run(migrate_with_space) == HARMLESS);
    record_bytes = 0;
}

int main(int argc, char **argv) {
    char directory[] = "/tmp/henge-kv-damage.XXXXXX";
    const long flips = argc > 1 ? strtol(argv[1], NULL, 10) : 60;
    const long first = argc > 2 ? strtol(argv[2], NULL, 10) : 0;
    unsigned counts[ENDINGS] = {0};
    REQUIRE(mkdtemp(directory) != NULL && chdir(directory) == 0);
    REQUIRE(run(create) == HARMLESS && run(update_marked) == HARMLESS);
    for (uint32_t key = 0; key < KEYS; key++) {
        versions[key] = key == MARKED ? 2 : 1;
    }
    REQUIRE(rename("kv.lmdb", "good.lmdb") == 0 && rename("kv.log", "good.log") == 0);
    REQUIRE(run_afresh(run_with_damaged_value) == REPAIRED);
    REQUIRE(run_afresh(run_with_damage_before_checkpoint) == REPAIRED);
    REQUIRE(run_afresh(run_with_lost_page) == REPAIRED);
    REQUIRE(run_afresh(crash_with_damage_behind_log) == HARMLESS &&
            run(run_after_crash) == REPAIRED);
    REQUIRE(run_afresh(run_without_topology) == REFUSED);
    REQUIRE(run_afresh(run_with_stale_page) == REPAIRED);
    for (run_seed = 0; run_seed < 2; run_seed++) {
        check_migration();
    }
    if (getpagesize() == 4096) {
        check_growth();
    }
    for (run_seed = first; run_seed < first + flips; run_seed++) {
        counts[run_afresh(run_with_flip)]++;
    }
    printf("%u harmless, %u repaired, %u refused\n", counts[HARMLESS], counts[REPAIRED],
           counts[REFUSED]);
    REQUIRE(unlink("good.lmdb") == 0 && unlink("good.log") == 0 && unlink("kv.lmdb") == 0 &&
            unlink("kv.log") == 0 && rmdir(directory) == 0);
    return 0;
}
