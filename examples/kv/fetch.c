/* fetch.c - copies a range from other owners, for HENGE_TOPOLOGY_FETCH.
 *
 * The sources are read one after another, in two steps per part of the range. LIST returns the keys
 * and versions written since the epoch that this member missed. PULL then returns the records among
 * them that this member lacks, so a value is copied only once, and only if it is needed. */
#include "examples/kv/managed.h"

#include <stdlib.h>

enum {
    PART_BYTES = 1024 * 1024, /* reply size limit, exceeded only by the last record */
    PART_RECORDS = 8192,      /* records that one LIST examines */
    PATIENCE_MIN_MS = 5000,
    PATIENCE_MAX_MS = 600000
};

/* How long to wait for a part before trying another source. All fetches share one link, and a part
 * that is given up still uses it, so this follows the slowest recent request. */
static uint32_t patience_ms = PATIENCE_MIN_MS;

static void adapt_patience(uint64_t waited_ms) {
    const uint64_t decayed_ms = patience_ms - (patience_ms - PATIENCE_MIN_MS) / 16;
    const uint64_t wanted_ms = 3 * waited_ms > decayed_ms ? 3 * waited_ms : decayed_ms;
    patience_ms = wanted_ms < PATIENCE_MAX_MS ? (uint32_t)wanted_ms : PATIENCE_MAX_MS;
}

/* Both requests start with this. A PULL continues with the records that a LIST returned. */
struct part {
    struct request request; /* `token` is the epoch of the FETCH */
    uint64_t after, until;  /* the range of the FETCH */
    uint64_t listed;        /* LIST: continue after this hash */
    uint64_t missed_since;
};

struct fetch {
    struct call call; /* must be first */
    struct cluster *cluster;
    struct fetch *next;
    struct henge_topology_event event;
    uint32_t source;       /* index in event.sources */
    uint32_t finished;     /* one bit for each source that has been read to the end */
    uint64_t listed;       /* the source has listed the hashes in (event.after, listed] */
    bool is_listed;        /* ... and that is the whole range */
    struct buffer lacking; /* listed records that have yet to be pulled */
    uint64_t asked_ns;     /* when the request in flight was sent */
    uint64_t rollbacks;    /* store.rollbacks when the fetch began */
    uint64_t batch; /* of the store: what it has copied or compared is durable after this one */
    bool is_started, is_asking, is_over; /* is_over: arrived or cancelled */
};

/* --- The source --- */
struct listing {
    struct buffer *reply;
    uint64_t missed_since, last_hash;
    size_t examined;
    bool is_partial;
};

static enum visit list_record(void *context, uint64_t hash, const struct record *record) {
    struct listing *listing = context;
    if ((listing->examined >= PART_RECORDS || buffer_size(listing->reply) >= PART_BYTES) &&
        hash != listing->last_hash) {
        listing->is_partial = true;
        return STOP;
    }
    listing->examined++;
    listing->last_hash = hash;
    if (record_epoch(record) >= listing->missed_since) {
        record_append(listing->reply, record->time, record->writer, record_key(record),
                      (struct slice){0});
    }
    return KEEP;
}

/* Returns the last hash that the reply covers. */
static uint64_t list(struct store *store, const struct part *part, struct buffer *reply) {
    struct listing listing = {.reply = reply, .missed_since = part->missed_since};
    store_scan(store, part->listed, part->until, list_record, &listing);
    return listing.is_partial ? listing.last_hash : part->until;
}

/* Returns how many bytes of the requested keys the reply covers. */
static uint64_t pull(struct store *store, const char *keys, size_t size, struct buffer *reply) {
    const struct record *key;
    size_t at = 0;
    for (; buffer_size(reply) < PART_BYTES && (key = record_read(keys + at, size - at)) != NULL;
         at += record_size(key)) {
        const struct record *record = store_find(store, record_hash(key), key);
        buffer_append(reply, record, record == NULL ? 0 : record_size(record));
    }
    return at;
}

void fetch_answer(struct cluster *cluster, const struct request *request, size_t size,
                  struct buffer *reply) {
    const struct part *part = (const struct part *)request;
    const struct henge_view *view;
    struct answer answer = {.status = REJECTED};
    buffer_append(reply, &answer, sizeof(answer));
    henge_reader_begin(cluster->reader, &view);
    if (size >= sizeof(*part) && cluster->is_managed &&
        henge_view_admit_fetch(view, part->after, part->until, request->token) == HENGE_OK) {
        answer.status = DONE;
        answer.next = request->kind == LIST ? list(&cluster->store, part, reply)
                                            : pull(&cluster->store, (const char *)(part + 1),
                                                   size - sizeof(*part), reply);
    }
    henge_reader_end(cluster->reader);
    *(struct answer *)buffer_bytes(reply) = answer;
}

/* --- The receiver --- */
static bool has_enough(const struct fetch *fetch) {
    return (uint32_t)__builtin_popcount(fetch->finished) >= fetch->event.sources_needed;
}

/* Starts over with the next source that has not been read, if there is one. */
static void next_source(struct fetch *fetch) {
    for (uint32_t i = 0; i < fetch->event.sources_count; i++) {
        fetch->source = (fetch->source + 1) % fetch->event.sources_count;
        if ((fetch->finished >> fetch->source & 1) == 0) {
            break;
        }
    }
    fetch->listed = fetch->event.after;
    fetch->is_listed = false;
    buffer_free(&fetch->lacking);
}

/* Takes the reply to a LIST or a PULL. Returns false if the store is full. */
static bool take_part(struct fetch *fetch, const struct answer *answer, size_t size) {
    struct store *store = &fetch->cluster->store;
    const bool is_pull = buffer_size(&fetch->lacking) > 0;
    const char *bytes = (const char *)answer;
    const struct record *record;
    for (size_t at = sizeof(*answer); (record = record_read(bytes + at, size - at)) != NULL;
         at += record_size(record)) {
        const uint64_t hash = record_hash(record);
        const struct record *own = store_find(store, hash, record);
        if (own != NULL && !record_is_newer(record, own)) {
            continue;
        }
        if (!is_pull) {
            buffer_append(&fetch->lacking, record, record_size(record));
        } else if (store_put(store, hash, record)) {
            fetch->cluster->counts.keys_copied++;
        } else {
            return false;
        }
    }
    if (is_pull) {
        buffer_take(&fetch->lacking, answer->next);
    } else {
        fetch->listed = answer->next;
        fetch->is_listed = answer->next == fetch->event.until;
    }
    return true;
}

static void ask(struct fetch *fetch);

static void answered(struct call *call, const struct answer *answer, size_t size, bool in_doubt) {
    struct fetch *fetch = (struct fetch *)call;
    fetch->is_asking = false;
    if (in_doubt) { /* it has been sent, so the time says something about the link */
        adapt_patience((now_ns() - fetch->asked_ns) / 1000000);
    }
    if (fetch->is_over) {
        return;
    }
    /* Old records may be the last copy until a source answers. Only an operator removes them. */
    if (answer != NULL && answer->status == DONE && fetch->cluster->has_old_records) {
        topology_reject_old_records(fetch->cluster);
        return;
    }
    if (answer == NULL || answer->status != DONE || !take_part(fetch, answer, size)) {
        next_source(fetch); /* fetches_turn retries */
        return;
    }
    fetch->batch = store_last_batch(&fetch->cluster->store);
    if (fetch->is_listed && buffer_size(&fetch->lacking) == 0) {
        fetch->finished |= 1u << fetch->source;
        next_source(fetch);
    }
    ask(fetch);
}

static void ask(struct fetch *fetch) {
    const struct henge_topology_event *event = &fetch->event;
    const struct part part = {
        .request = {.token = event->epoch, .kind = buffer_size(&fetch->lacking) > 0 ? PULL : LIST},
        .after = event->after,
        .until = event->until,
        .listed = fetch->listed,
        .missed_since = event->missed_since};
    struct buffer message = {0};
    if (has_enough(fetch) || event->sources_count == 0) {
        return;
    }
    buffer_append(&message, &part, sizeof(part));
    buffer_append(&message, buffer_bytes(&fetch->lacking), buffer_size(&fetch->lacking));
    fetch->is_asking = true;
    fetch->asked_ns = now_ns();
    messages_ask(fetch->cluster, event->sources[fetch->source], buffer_bytes(&message),
                 buffer_size(&message), patience_ms, &fetch->call);
    buffer_free(&message);
}

/* What is left from an earlier ownership may predate a deletion whose tombstone has expired. */
static enum visit remove_leftover(void *drop_before, uint64_t hash, const struct record *record) {
    (void)hash;
    return record_epoch(record) < *(uint64_t *)drop_before ? REMOVE : KEEP;
}

static void start(struct fetch *fetch) {
    struct cluster *cluster = fetch->cluster;
    struct henge_topology_event *event = &fetch->event;
    fetch->is_started = true;
    fetch->rollbacks = cluster->store.rollbacks;
    fetch->finished = 0;
    fetch->source = event->sources_count - 1;
    next_source(fetch);
    if (event->drop_before != 0 && !cluster->has_old_records) {
        store_scan(&cluster->store, event->after, event->until, remove_leftover,
                   &event->drop_before);
    }
    ask(fetch);
}

void fetch_begin(struct cluster *cluster, const struct henge_topology_event *event) {
    struct fetch *fetch = allocate(sizeof(*fetch));
    *fetch = (struct fetch){
        .call.ended = answered, .cluster = cluster, .next = cluster->fetches, .event = *event};
    cluster->fetches = fetch;
    cluster->counts.fetches_full += event->missed_since == 0;
    cluster->counts.fetches_missed += event->missed_since != 0;
}

void fetch_cancel(struct cluster *cluster, uint64_t id) {
    for (struct fetch *fetch = cluster->fetches; fetch != NULL; fetch = fetch->next) {
        fetch->is_over |= fetch->event.id == id;
    }
}

static void advance(struct fetch *fetch, bool retries) {
    struct cluster *cluster = fetch->cluster;
    if (!fetch->is_started) {
        start(fetch);
    } else if (fetch->rollbacks != cluster->store.rollbacks) {
        fetch->is_started = !retries; /* start over: some of what it copied may be gone */
    } else if (has_enough(fetch) && fetch->batch <= cluster->store.durable_batch) {
        /* HENGE_NOT_FOUND only means that it was cancelled. */
        fetch->is_over =
            henge_topology_arrived(cluster->topology, fetch->event.id) != HENGE_NO_MEMORY;
        cluster->topology_ns = 0;
    } else if (retries) {
        ask(fetch);
    }
}

void fetches_turn(struct cluster *cluster, bool retries) {
    for (struct fetch **link = &cluster->fetches; *link != NULL;) {
        struct fetch *fetch = *link;
        if (!fetch->is_asking && !fetch->is_over) {
            advance(fetch, retries);
        }
        if (!fetch->is_asking && fetch->is_over) {
            *link = fetch->next;
            buffer_free(&fetch->lacking);
            free(fetch);
        } else {
            link = &fetch->next;
        }
    }
}
