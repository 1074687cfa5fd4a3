/* services/transfers/disk_counter.c - detects a disk that has gone back in time.
 *
 * No file on a volume can tell a snapshot from a crash, but other members can know something that
 * the snapshot lacks. So a store with has_quorum_writes regularly increments a counter on its disk,
 * and reports it to the witnesses, which keep the highest value. Invariant: a value is reported
 * only after this process has synced it. So whatever happens to the process or the machine, a
 * witness can have a higher value than the disk only if the disk has lost a synced write.
 *
 * That misses a database that is replaced without henge's files. So the file also has the mark of
 * the engine's database, which the next start checks (database.c). Invariant: no crash leaves the
 * file with a higher version than the data.
 *
 * The counter has its own file. Integers are little-endian:
 *
 *     4    "HCNT"
 *     u64  the counter
 *     for each disk that this store has witnessed: u64 name hash, u64 disk, u64 its counter
 *     if there is a mark: u64 0, u64 the ID of the database, u64 its version
 *     u64  XXH3 (64 bits, seed 0) of all preceding bytes
 *
 * A release that has no data versions takes that record for an unknown member's, and drops it. */
#include "base/hash.h"
#include "base/log.h"
#include "base/min_max.h"
#include "services/transfers/outgoing.h"
#include "services/transfers/store_files.h"
#include <errno.h>

/* Within 10 s of a snapshot, the counter advances. Within 10 s more, five witnesses have it, and
 * within another 10 s they have saved it. */
#define SYNC_NS (10 * NS_PER_S)
#define REPORT_NS (2 * NS_PER_S)
#define RETRY_NS (1 * NS_PER_S)

enum { MAGIC = 0x544e4348 /* "HCNT" */, FIXED_BYTES = 20, RECORD_BYTES = 24 };

/* --- The file --- */

static void put_record(struct bytes_writer *writer, uint64_t member, uint64_t disk,
                       uint64_t value) {
    bytes_put_u64(writer, member);
    bytes_put_u64(writer, disk);
    bytes_put_u64(writer, value);
}

static void encode(const struct peer_table *peers, uint64_t value, struct data_mark mark,
                   struct bytes_writer *writer) {
    bytes_put_u32(writer, MAGIC);
    bytes_put_u64(writer, value);
    for (uint32_t i = 0; i < peers->count; i++) {
        const struct store_peer *peer = peers->all[i];
        if (peer->disk.counter != 0) {
            put_record(writer, peer->id, peer->disk.id, peer->disk.counter);
        }
    }
    if (mark.id != 0) {
        put_record(writer, 0, mark.id, mark.version);
    }
    bytes_put_u64(writer, hash64(writer->start, bytes_written(writer)));
}

static struct data_mark latest_mark(const struct disk_counter *own) {
    /* Relaxed: the engine has synced its data before it stores the number. */
    const uint64_t committed = atomic_load_explicit(&own->committed, memory_order_relaxed);
    return (struct data_mark){own->mark.id,
                              own->mark.id == 0 ? 0 : max_of(committed, own->mark.version)};
}

static bool has_unsaved_changes(const struct disk_counter *own) {
    return own->has_unsaved_reports || latest_mark(own).version != own->mark.version;
}

/* Returns whether the value is durable. */
static bool save(struct henge_transfers *transfers, uint64_t value) {
    char suffix[STORE_SUFFIX_BYTES];
    const struct data_file file = store_file_of(transfers, ".counter", suffix);
    const struct data_mark mark = latest_mark(&transfers->counter);
    const size_t size = FIXED_BYTES + ((size_t)transfers->peers.count + 1) * RECORD_BYTES;
    void *bytes = memory_alloc(&transfers->memory, size, HENGE_MEMORY_CORE);
    int reason = ENOMEM;
    if (bytes != NULL) {
        struct bytes_writer writer = bytes_writer_of(bytes, size);
        encode(&transfers->peers, value, mark, &writer);
        reason = data_file_write(&file, bytes, bytes_written(&writer)) == HENGE_OK ? 0 : errno;
        memory_release(&transfers->memory, bytes, size, HENGE_MEMORY_CORE);
    }
    unsaved_files_note(&transfers->env->counters->unsaved, &transfers->counter.has_failed, reason);
    if (reason == 0) {
        transfers->counter.mark = mark;
    }
    return reason == 0;
}

static enum henge_status decode(struct henge_transfers *transfers,
                                const struct file_content *content) {
    struct bytes_reader reader;
    if (!store_file_verify(content, &reader) || bytes_get_u32(&reader) != MAGIC) {
        return HENGE_CORRUPT;
    }
    transfers->counter.saved = bytes_get_u64(&reader);
    while (!reader.failed && reader.at < reader.end) {
        const uint64_t member = bytes_get_u64(&reader);
        const uint64_t disk = bytes_get_u64(&reader);
        const uint64_t value = bytes_get_u64(&reader);
        struct store_peer *peer = peer_table_find(&transfers->peers, member);
        if (member == 0) {
            transfers->counter.mark = (struct data_mark){disk, value};
        } else if (peer != NULL) {
            witness_counter(peer, disk, value);
        }
    }
    return HENGE_OK;
}

/* A missing or damaged file is no failure. */
static enum henge_status load(struct henge_transfers *transfers, bool reports_damage) {
    char suffix[STORE_SUFFIX_BYTES];
    char path[DATA_PATH_BYTES];
    const struct data_file file = store_file_of(transfers, ".counter", suffix);
    struct file_content content;
    enum henge_status status = store_file_read(&transfers->memory, &file, &content);
    if (status == HENGE_OK) {
        status = decode(transfers, &content);
    }
    store_file_release(&transfers->memory, &content);
    /* A failure to read may pass, so it must not make the disk look older than it is. */
    if (status == HENGE_SYSTEM) {
        log_write(transfers->env->log, HENGE_LOG_ERROR,
                  "%s: cannot read %s. Check its permissions and the limit on open files",
                  file.name, data_file_path(&file, path));
    } else if (status == HENGE_CORRUPT && reports_damage) {
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s: %s is damaged, so this disk cannot be told from a snapshot", file.name,
                  data_file_path(&file, path));
    }
    return status == HENGE_SYSTEM || status == HENGE_NO_MEMORY ? status : HENGE_OK;
}

/* --- The mark of the database --- */

void henge_transfers_committed(struct henge_transfers *transfers, uint64_t data_version) {
    _Atomic uint64_t *committed = &transfers->counter.committed;
    uint64_t seen = atomic_load_explicit(committed, memory_order_relaxed);
    while (data_version > seen &&
           !atomic_compare_exchange_weak_explicit(committed, &seen, data_version,
                                                  memory_order_relaxed, memory_order_relaxed)) {
    }
}

enum henge_status disk_counter_peek(struct henge_transfers *transfers, struct data_mark *mark_out) {
    const enum henge_status status = load(transfers, false);
    *mark_out = transfers->counter.mark;
    transfers->counter.mark = (struct data_mark){};
    transfers->counter.saved = 0;
    return status;
}

/* The engine may now number its data from the start, so this must be durable before it writes. */
static enum henge_status replace_mark(struct henge_transfers *transfers, uint64_t id) {
    transfers->counter.mark = (struct data_mark){.id = id};
    if (MUTANT(DATA_VERSION_KEPT) || save(transfers, transfers->counter.saved)) {
        return HENGE_OK;
    }
    log_write(transfers->env->log, HENGE_LOG_ERROR,
              "%s: cannot record in %s which database it now uses. Check the free space and the "
              "permissions, and start again in the same way",
              transfers->env->config->name, transfers->env->config->data_dir);
    return HENGE_SYSTEM;
}

/* --- Starting and stopping --- */

enum henge_status disk_counter_load(struct henge_transfers *transfers,
                                    const struct henge_transfers_options *options) {
    struct disk_counter *own = &transfers->counter;
    const uint64_t id = data_mark_of(options).id;
    const enum henge_status status = load(transfers, options->has_quorum_writes);
    if (status != HENGE_OK || (own->mark.id == id && own->mark.version == 0)) {
        return status;
    }
    if (!continues_data(options)) {
        return replace_mark(transfers, id);
    }
    own->has_unsaved_reports = own->mark.id != id; /* files without an ID adopt this one */
    own->mark.id = id;
    return HENGE_OK;
}

void disk_counter_end(struct henge_transfers *transfers) {
    if (transfers->disk.id != 0 && has_unsaved_changes(&transfers->counter)) {
        (void)save(transfers, transfers->counter.saved);
    }
    unsaved_files_note(&transfers->env->counters->unsaved, &transfers->counter.has_failed, 0);
}

/* --- Messages --- */

static void send_counter(struct henge_transfers *transfers, const struct store_peer *to,
                         const struct store_entry *disk, uint64_t value) {
    struct message message;
    message_start(&message, transfers, to, STORE_COUNTER);
    message.header.counter.value = value;
    message_add(&message, disk);
    message_flush(&message);
}

void disk_counter_take_evidence(struct henge_transfers *transfers, uint64_t value) {
    if (value > transfers->counter.saved && !MUTANT(DISK_COUNTER_IGNORED)) {
        transfers->counter.outdated_disk = transfers->disk.id;
    }
}

void disk_counter_receive(struct henge_transfers *transfers, struct store_peer *sender,
                          const struct store_header *header, const struct store_entry *entry) {
    const uint64_t value = header->counter.value;
    if (entry->disk.member == transfers->self->id && entry->disk.id == transfers->disk.id) {
        disk_counter_take_evidence(transfers, value);
    } else if (entry->disk.member == sender->id && entry->disk.id == sender->disk.id) {
        /* This witness may have been down during the check. Only the sender can tell that from a
         * datagram that is merely late. */
        if (value < sender->disk.counter) {
            send_counter(transfers, sender, entry, sender->disk.counter);
        }
        transfers->counter.has_unsaved_reports |= value > sender->disk.counter;
        witness_counter(sender, entry->disk.id, value);
    }
}

/* The witnesses take turns, so the cost is the same in a cluster of any size, and the older a
 * snapshot is, the more of them can expose it. */
static void report(struct henge_transfers *transfers) {
    struct disk_counter *own = &transfers->counter;
    const struct peer_table *peers = &transfers->peers;
    const struct store_entry disk = {.disk = {transfers->self->id, transfers->disk.id}};
    for (uint32_t i = 0; i < peers->count; i++) {
        const struct store_peer *peer = peers->all[own->reports++ % peers->count];
        if (peer != transfers->self && peer_is_paired(peer) && peer->marker.disk != 0) {
            send_counter(transfers, peer, &disk, own->synced);
            return;
        }
    }
}

static void advance(struct henge_transfers *transfers) {
    struct disk_counter *own = &transfers->counter;
    /* A snapshot must not catch up with its witnesses while it waits for them. */
    const uint64_t value = own->saved + disk_is_admitted(&transfers->disk);
    if (value == own->saved && !has_unsaved_changes(own)) {
        return;
    }
    const bool is_saved = save(transfers, value);
    if (is_saved || MUTANT(COUNTER_SENT_UNSYNCED)) {
        own->saved = own->synced = value;
        own->has_unsaved_reports = false;
    }
    own->sync_ns = transfers->now_ns + (is_saved ? SYNC_NS : RETRY_NS);
}

void disk_counter_step(struct henge_transfers *transfers) {
    struct disk_counter *own = &transfers->counter;
    if (own->sync_ns <= transfers->now_ns) {
        advance(transfers);
    }
    if (own->report_ns <= transfers->now_ns && own->synced != 0) {
        own->report_ns = transfers->now_ns + REPORT_NS;
        report(transfers);
    }
}
