/* export.c - kv's part of the salvage command (replication/servers/frontend/salvage/export.h).
 *
 * LMDB cannot open a file whose header is damaged, so this reads the pages itself, in the layout of
 * LMDB 0.9. It walks the tree of the latest commit. If that does not add up, it also searches every
 * page that is not on the free list. Free pages have outdated records with valid checksums. */
#include "replication/servers/frontend/salvage/export.h"

#include "replication/servers/kv/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

enum { META_PAGES = 2, DEPTH_MAX = 32, PAGE_BYTES_MAX = 32768 };
enum { BRANCH_PAGE = 1, LEAF_PAGE = 2, BIG_NODE = 1 };
enum { IS_FREE = 1, IN_FREE_LIST = 2, IN_TREE = 4 }; /* the marks of a page */

struct page {
    uint64_t number;
    uint16_t unused, flags, lower, upper; /* the offsets of the nodes follow, up to `lower` */
};

struct __attribute__((packed)) node {
    uint32_t size; /* of the value; in a branch, this and the flags are the child's number */
    uint16_t flags, key_size;
    char key[]; /* then the value, or the number of its first page */
};

struct meta {
    struct page page;
    uint64_t unused[3];
    struct {
        uint32_t page_bytes, unused[7];
        uint64_t entries, root;
    } free_list, tree;
    uint64_t last_page, transaction;
};

struct source {
    struct exporter *exporter;
    const char *directory;
    struct file_image tree, log;
    size_t page_bytes, pages;
    uint8_t *marks;
    uint64_t entries, logged;       /* that have been read */
    uint64_t transaction, log_seed; /* from the summary */
    bool is_damaged;
};

/* --- Pages --- */
static const struct page *page_at(const struct source *source, uint64_t number) {
    return (const void *)(source->tree.bytes + number * source->page_bytes);
}

static size_t count_nodes(const struct source *source, const struct page *page) {
    return page->lower < sizeof(*page) || page->lower > source->page_bytes
               ? 0
               : (page->lower - sizeof(*page)) / sizeof(uint16_t);
}

/* Returns NULL if the node or its key would leave the page. */
static const struct node *node_at(const struct source *source, const struct page *page,
                                  size_t offset) {
    if (offset + sizeof(struct node) > source->page_bytes) {
        return NULL;
    }
    const struct node *node = (const void *)((const char *)page + offset);
    return offset + sizeof(*node) + node->key_size <= source->page_bytes ? node : NULL;
}

static const struct node *node_of(const struct source *source, const struct page *page,
                                  size_t index) {
    return node_at(source, page, ((const uint16_t *)(page + 1))[index]);
}

/* It is empty if it would leave the file. */
static MDB_val value_of(const struct source *source, const struct node *node) {
    uint64_t offset = (uint64_t)(node->key + node->key_size - source->tree.bytes), number;
    if ((node->flags & BIG_NODE) != 0 && offset + sizeof(number) <= source->tree.size) {
        memcpy(&number, source->tree.bytes + offset, sizeof(number));
        offset = number < source->pages ? number * source->page_bytes + sizeof(struct page)
                                        : source->tree.size;
    }
    return (MDB_val){offset + node->size <= source->tree.size ? node->size : 0,
                     source->tree.bytes + offset};
}

/* Visits the nodes of the leaves. A page that is reached twice, or is free, shows damage. */
static void walk(struct source *source, uint64_t root, uint8_t mark,
                 void (*visit)(struct source *, const struct node *)) {
    struct level {
        uint64_t number;
        size_t next;
    } path[DEPTH_MAX] = {{root, 0}};
    for (size_t depth = root != UINT64_MAX; depth > 0;) {
        struct level *level = &path[depth - 1];
        if (level->next == 0 && (level->number < META_PAGES || level->number >= source->pages ||
                                 (source->marks[level->number] & mark) != 0)) {
            source->is_damaged = true;
            depth--;
            continue;
        }
        const struct page *page = page_at(source, level->number);
        source->is_damaged |= (source->marks[level->number] & IS_FREE) != 0;
        source->marks[level->number] |= mark;
        if (level->next >= count_nodes(source, page)) {
            depth--;
            continue;
        }
        const struct node *node = node_of(source, page, level->next++);
        if (node != NULL && page->flags == LEAF_PAGE) {
            visit(source, node);
        } else if (node != NULL && page->flags == BRANCH_PAGE && depth < DEPTH_MAX) {
            path[depth++] = (struct level){(uint64_t)node->flags << 32 | node->size, 0};
        } else {
            source->is_damaged = true;
        }
    }
}

/* An entry is a count, followed by that many page numbers. */
static void mark_free(struct source *source, const struct node *node) {
    const MDB_val entry = value_of(source, node);
    for (uint64_t i = 0, count = 0, number; i <= count && i < entry.mv_size / sizeof(number); i++) {
        memcpy(&number, (const char *)entry.mv_data + i * sizeof(number), sizeof(number));
        if (i == 0) {
            count = number;
        } else if (number < source->pages) {
            source->marks[number] |= IS_FREE;
        }
    }
}

static void read_summary(struct source *source, const struct node *node) {
    if (node->key_size < sizeof(struct position)) {
        tree_decode_summary(value_of(source, node), &source->transaction, &source->log_seed);
    }
}

/* The headers have no checksums, but the summaries have. */
static uint64_t transaction_of(struct source *source, const struct meta *meta) {
    source->transaction = meta->transaction;
    walk(source, meta->tree.root, IN_TREE, read_summary);
    memset(source->marks, 0, source->pages);
    return source->transaction;
}

/* --- Records --- */
static void offer(struct source *source, const struct record *record,
                  struct henge_record_version rank) {
    const struct slice value = record_value(record);
    const struct henge_record offered = {.version = {record->time, record->writer},
                                         .key = record->bytes,
                                         .key_bytes = record->key_size,
                                         .value = value.bytes,
                                         .value_bytes = value.size,
                                         .is_deleted = value.bytes == NULL};
    export_offer(source->exporter, &offered, rank);
}

/* Returns whether it is an intact record. */
static bool offer_node(struct source *source, const struct node *node, bool needs_checksum) {
    struct chain chain = {.state.is_linked = needs_checksum};
    if (node == NULL || node->key_size != sizeof(chain.at)) {
        return false;
    }
    memcpy(&chain.at, node->key, sizeof(chain.at));
    chain.value = value_of(source, node);
    if (chain.value.mv_size < sizeof(struct record) || !chain_is_intact(&chain)) {
        return false;
    }
    const struct record *record = chain.value.mv_data;
    offer(source, record, (struct henge_record_version){record->time, record->writer});
    return true;
}

/* The state and the summary have keys of one and two bytes. */
static void offer_entry(struct source *source, const struct node *node) {
    read_summary(source, node);
    source->entries++;
    source->is_damaged |=
        node->key_size != 1 && node->key_size != 2 && !offer_node(source, node, false);
}

/* Either the offsets or the bounds may be damaged. Deleted nodes remain below `upper`. */
static void search_page(struct source *source, const struct page *page) {
    for (size_t i = 0; i < count_nodes(source, page); i++) {
        (void)offer_node(source, node_of(source, page, i), true);
    }
    for (size_t at = page->upper <= source->page_bytes ? page->upper : 0; at < source->page_bytes;
         at++) {
        (void)offer_node(source, node_at(source, page, at), true);
    }
}

/* Returns false if it is damaged. */
static bool offer_tree(struct source *source) {
    const struct meta *meta = (const void *)page_at(source, 0),
                      *other = (const void *)page_at(source, 1);
    source->marks = allocate(source->pages);
    const uint64_t first = transaction_of(source, meta), second = transaction_of(source, other);
    meta = second > first ? other : meta;
    source->is_damaged = first != second + 1 && second != first + 1;
    source->entries = source->log_seed = 0;
    /* Without the latest header, the other one's free list would include pages in use. */
    if (!source->is_damaged) {
        walk(source, meta->free_list.root, IN_FREE_LIST, mark_free);
    }
    walk(source, meta->tree.root, IN_TREE, offer_entry);
    source->is_damaged |= source->entries != meta->tree.entries;
    for (size_t i = META_PAGES; source->is_damaged && i < source->pages; i++) {
        if (source->marks[i] != IS_FREE) {
            search_page(source, page_at(source, i));
        }
    }
    free(source->marks);
    return !source->is_damaged && source->log_seed != 0;
}

/* The log is newer than the tree, and in the order of the writes. */
static void offer_logged(void *context, const struct record *record) {
    struct source *source = context;
    if (!record_is_control(record, IDENTITY)) {
        offer(source, record, (struct henge_record_version){UINT64_MAX, ++source->logged});
    }
}

static void offer_all(void *context) {
    struct source *source = context;
    source->logged = 0;
    if (source->pages < META_PAGES || !offer_tree(source)) {
        export_note_damage(source->exporter, source->directory, "kv.lmdb");
    }
    if (!log_salvage((struct slice){source->log.bytes, source->log.size}, source->log_seed,
                     offer_logged, source)) {
        export_note_damage(source->exporter, source->directory, "kv.log");
    }
}

/* The second header is at the offset that it states. Otherwise assume this machine's pages. */
static size_t find_page_bytes(struct file_image tree) {
    for (size_t bytes = 4096; bytes <= PAGE_BYTES_MAX && 2 * bytes <= tree.size; bytes *= 2) {
        const struct meta *meta = (const void *)(tree.bytes + bytes);
        if (meta->page.number == 1 && meta->free_list.page_bytes == bytes) {
            return bytes;
        }
    }
    const size_t native = (size_t)sysconf(_SC_PAGESIZE);
    return native < PAGE_BYTES_MAX ? native : PAGE_BYTES_MAX;
}

void export_store(struct exporter *exporter, const char *data_dir) {
    const int lock = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (lock < 0 || flock(lock, LOCK_SH | LOCK_NB) != 0) {
        export_fail(exporter, data_dir, errno == EWOULDBLOCK ? EXPORT_IN_USE : strerror(errno));
    }
    struct source source = {exporter, data_dir, .tree = export_load(exporter, data_dir, "kv.lmdb"),
                            .log = export_load(exporter, data_dir, "kv.log")};
    source.page_bytes = find_page_bytes(source.tree);
    source.pages = source.tree.size / source.page_bytes;
    if (source.tree.size > 0 || source.log.size > 0) {
        export_records(exporter, offer_all, &source);
    }
    file_image_free(&source.tree);
    file_image_free(&source.log);
    close(lock);
}
