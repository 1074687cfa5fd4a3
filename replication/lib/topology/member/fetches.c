/* replication/lib/topology/member/fetches.c - plans fetches, and tracks what has arrived.
 *
 * What a member needs follows from the latest record alone, so skipped epochs make no difference.
 * There are three jobs (enum job_kind). Each is identified by the epoch that created it, and loses
 * its progress when that changes.
 *
 * A fetch reads enough sources to overlap every write quorum (core/managed/record/quorum.h). A
 * member that is catching up counts as one of those itself.
 *
 * Only fetches_max fetches are open at a time. One that waits for dead sources would keep its place
 * forever, so it is started last and yields to any fetch that can make progress. */
#include "base/hash.h"
#include "replication/lib/topology/member/extensions.h"
#include "replication/lib/topology/member/topology_internal.h"

/* A full copy is split at least 64 ways, for parallelism and to make its progress visible. */
#define FULL_FETCH_MASK (UINT64_MAX >> 6)
#define PARTIAL_CREDIT_MAX 0.9

/* --- Sources --- */

struct sources {
    uint32_t count, needed;
    uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
    uint64_t digest; /* of the members, their disks and `needed`, in any order */
};

static const struct topology_member *roster_member(const struct henge_topology *topology,
                                                   uint32_t slot) {
    return &topology->record->members[view_topology_index(topology->view->topology, slot)];
}

static struct sources sources_of(const struct henge_topology *topology, enum job_kind kind,
                                 uint64_t hash) {
    const struct topology_record *record = topology->record;
    const struct henge_ring *ring = henge_view_ring(topology->view, HENGE_RING_CURRENT);
    uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
    struct owner_list owners = {.count =
                                    (uint32_t)henge_ring_walk(ring, hash, record->replicas, slots)};
    for (uint32_t i = 0; i < owners.count; i++) {
        owners.indexes[i] = (uint16_t)view_topology_index(topology->view->topology, slots[i]);
    }
    const struct range_service service =
        quorum_evaluate(record, NULL, (const struct owner_list[]){owners, owners});
    struct sources sources = {.needed = service.sources_needed};
    bool is_own_source = false;
    for (uint32_t i = 0; i < owners.count; i++) {
        const struct topology_member *owner = &record->members[owners.indexes[i]];
        const bool is_source = (service.sources >> i & 1) != 0;
        is_own_source |= is_source && owner == topology->self;
        if (is_source && owner != topology->self) {
            sources.slots[sources.count++] = slots[i];
            sources.digest += hash64_pair(hash64_text(owner->name), owner->disk_epoch);
        }
    }
    /* An empty member has refilled the range by now, so its copy also counts toward an overlap. */
    if (kind == JOB_CATCH_UP && sources.needed > 0 &&
        (is_own_source || sources.needed == quorum_overlap(owners.count))) {
        sources.needed--;
    }
    if (MUTANT(TOO_FEW_SOURCES) && sources.needed > 1) {
        sources.needed--;
    }
    sources.digest += sources.needed;
    return sources;
}

/* Returns the sources of range->first, and shortens the range to where they are the same. */
static struct sources sources_cut(const struct henge_topology *topology, enum job_kind kind,
                                  struct range *range) {
    const struct henge_ring *ring = henge_view_ring(topology->view, HENGE_RING_CURRENT);
    const struct sources sources = sources_of(topology, kind, range->first);
    struct range piece = *range;
    for (ring_cut(ring, &piece); piece.last < range->last; ring_cut(ring, &piece)) {
        piece = (struct range){piece.last + 1, range->last};
        if (sources_of(topology, kind, piece.first).digest != sources.digest) {
            range->last = piece.first - 1;
            break;
        }
    }
    return sources;
}

/* Lower is better. */
static uint32_t rank_of(const struct henge_topology *topology, uint32_t slot) {
    const struct topology_member *member = roster_member(topology, slot);
    return 4u * !henge_view_is_up(topology->view, slot) + 2u * member->status +
           (strcmp(member->zone, topology->self->zone) != 0);
}

static void sources_sort(const struct henge_topology *topology, struct sources *sources) {
    for (uint32_t i = 1; i < sources->count; i++) {
        const uint16_t slot = sources->slots[i];
        uint32_t j = i;
        for (; j > 0 && rank_of(topology, sources->slots[j - 1]) > rank_of(topology, slot); j--) {
            sources->slots[j] = sources->slots[j - 1];
        }
        sources->slots[j] = slot;
    }
}

static enum outlook outlook_of(const struct henge_topology *topology, const uint16_t *slots,
                               uint32_t count, uint32_t needed) {
    uint32_t running = 0, healthy = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct henge_member source;
        if (henge_members_by_slot(topology->view, slots[i], &source) == HENGE_OK &&
            source.status <= HENGE_SUSPECT) {
            running++;
            healthy += roster_member(topology, slots[i])->status != TOPOLOGY_DOWN;
        }
    }
    return healthy >= needed   ? OUTLOOK_GOOD
           : running >= needed ? OUTLOOK_DOUBTFUL
                               : OUTLOOK_BLOCKED;
}

/* --- Jobs --- */

static void job_rewind(struct job *job) {
    job->pass = OUTLOOK_GOOD;
    job->plan_from = 0;
    job->has_displaced = false;
}

static const struct ranges *needed_by(const struct henge_topology *topology, enum job_kind kind) {
    return kind == JOB_GAIN ? &topology->holdings.pending : &topology->holdings.current;
}

bool job_is_done(const struct henge_topology *topology, enum job_kind kind) {
    const struct job *job = &topology->jobs[kind];
    struct range missing;
    return job->epoch == 0 || topology->options.has_no_data ||
           !ranges_find_difference(needed_by(topology, kind), &job->done, 0, &missing);
}

static double share_of(const struct ranges *ranges) {
    double hashes = 0;
    for (uint32_t i = 0; i < ranges->count; i++) {
        hashes += (double)(ranges->all[i].last - ranges->all[i].first) + 1;
    }
    return hashes / 0x1p64;
}

double job_share(const struct henge_topology *topology, enum job_kind kind) {
    return share_of(needed_by(topology, kind));
}

/* The running fetches can be a third of a job. If their bytes are counted, each gets partial credit
 * on the assumption that its range is as dense as those that have arrived. */
double job_progress(const struct henge_topology *topology, enum job_kind kind) {
    const struct job *job = &topology->jobs[kind];
    if (job_is_done(topology, kind)) {
        return 1;
    }
    const double done = share_of(&job->done);
    double running = 0;
    for (uint32_t i = 0; job->bytes > 0 && i < topology->options.fetches_max; i++) {
        const struct fetch *fetch = &topology->fetches[i];
        if (fetch->state == FETCH_RUNNING && fetch->kind == kind) {
            const double most =
                PARTIAL_CREDIT_MAX * (double)(fetch->range.last - fetch->range.first) / 0x1p64;
            const double credit = done * (double)fetch->bytes / (double)job->bytes;
            running += credit < most ? credit : most;
        }
    }
    const double progress = (done + running) / job_share(topology, kind);
    return progress < 1 ? progress : 1; /* a report of more than 100% would be rejected */
}

uint64_t job_bytes(const struct henge_topology *topology, enum job_kind kind) {
    uint64_t bytes = topology->jobs[kind].bytes;
    for (uint32_t i = 0; i < topology->options.fetches_max; i++) {
        const struct fetch *fetch = &topology->fetches[i];
        bytes += fetch->state == FETCH_RUNNING && fetch->kind == kind ? fetch->bytes : 0;
    }
    return bytes;
}

static void cancel(struct fetch *fetch) {
    fetch->state = fetch->state == FETCH_PLANNED ? FETCH_UNUSED : FETCH_CANCELLED;
}

static bool is_open(const struct fetch *fetch) {
    return fetch->state == FETCH_PLANNED || fetch->state == FETCH_RUNNING;
}

static void job_restart(struct henge_topology *topology, enum job_kind kind, uint64_t epoch) {
    struct job *job = &topology->jobs[kind];
    ranges_clear(&job->done, &topology->memory);
    *job = (struct job){.epoch = epoch};
    for (uint32_t i = 0; i < topology->options.fetches_max; i++) {
        if (is_open(&topology->fetches[i]) && topology->fetches[i].kind == kind) {
            cancel(&topology->fetches[i]);
        }
    }
}

static void jobs_identify(struct henge_topology *topology) {
    const struct topology_member *self = topology->self;
    const uint64_t change_epoch = topology->record->change_epoch;
    uint64_t epochs[JOB_COUNT] = {0};
    if (has_recorded_disk(topology)) {
        epochs[JOB_REFILL] = member_is_empty(self) ? self->disk_epoch : 0;
        if (self->status == TOPOLOGY_CATCHING_UP && self->run == topology->readiness.run) {
            epochs[JOB_CATCH_UP] = self->status_epoch;
        }
        if (change_epoch != 0 && topology->holdings.pending.count > 0) {
            epochs[JOB_GAIN] = change_epoch > self->disk_epoch ? change_epoch : self->disk_epoch;
        }
    }
    /* A refill survives a down mark, but not once it has been reported: the member may have come up
     * since, and have been declared empty again. */
    const bool is_refill_spent = topology->jobs[JOB_CATCH_UP].is_reported &&
                                 topology->jobs[JOB_CATCH_UP].epoch != epochs[JOB_CATCH_UP];
    for (enum job_kind kind = 0; kind < JOB_COUNT; kind++) {
        if (kind == JOB_GAIN && MUTANT(ABORT_KEEPS_PROGRESS)) {
            topology->jobs[kind].epoch = epochs[kind];
        }
        if (topology->jobs[kind].epoch != epochs[kind] || (kind == JOB_REFILL && is_refill_spent)) {
            job_restart(topology, kind, epochs[kind]);
        }
    }
}

static bool is_still_valid(const struct henge_topology *topology, const struct fetch *fetch) {
    struct range range = fetch->range;
    return ranges_have(needed_by(topology, fetch->kind), range) &&
           sources_cut(topology, fetch->kind, &range).digest == fetch->digest &&
           range.last == fetch->range.last;
}

bool fetches_follow(struct henge_topology *topology) {
    jobs_identify(topology);
    for (uint32_t i = 0; i < topology->options.fetches_max; i++) {
        if (is_open(&topology->fetches[i]) && !is_still_valid(topology, &topology->fetches[i])) {
            cancel(&topology->fetches[i]);
        }
    }
    bool has_memory = true;
    for (enum job_kind kind = 0; kind < JOB_COUNT; kind++) {
        struct job *job = &topology->jobs[kind];
        job_rewind(job);
        job->lacks_sources = false;
        has_memory &= kind == JOB_GAIN ||
                      ranges_intersect(&job->done, &topology->memory, needed_by(topology, kind));
    }
    return has_memory;
}

/* --- Planning --- */

/* Shortens the range until it is entirely inside or outside the job's open fetches. Returns true if
 * it is inside. */
static bool open_fetches_cut(const struct henge_topology *topology, enum job_kind kind,
                             struct range *range) {
    bool is_inside = false;
    for (uint32_t i = 0; i < topology->options.fetches_max; i++) {
        const struct fetch *fetch = &topology->fetches[i];
        if (is_open(fetch) && fetch->kind == kind && fetch->range.last >= range->first) {
            const bool covers = fetch->range.first <= range->first;
            const uint64_t last = covers ? fetch->range.last : fetch->range.first - 1;
            range->last = last < range->last ? last : range->last;
            is_inside |= covers;
        }
    }
    return is_inside;
}

static uint64_t missed_since(const struct henge_topology *topology, enum job_kind kind) {
    const struct topology_member *self = topology->self;
    if (kind != JOB_CATCH_UP) {
        return 0;
    }
    /* The refill has fetched everything that was written before the new disk was recorded. */
    if (member_is_empty(self)) {
        return self->disk_epoch;
    }
    /* This repairs a rollback that the record had no evidence of. */
    const uint64_t opened_epoch = topology->readiness.opened_epoch;
    return opened_epoch != 0 && opened_epoch < self->missed_since ? opened_epoch
                                                                  : self->missed_since;
}

static void fetch_plan(struct henge_topology *topology, struct fetch *fetch, enum job_kind kind,
                       struct range range, struct sources *sources) {
    sources_sort(topology, sources);
    *fetch = (struct fetch){.state = FETCH_PLANNED,
                            .kind = kind,
                            .range = range,
                            .digest = sources->digest,
                            .event = event_of_range(HENGE_TOPOLOGY_FETCH, range)};
    fetch->event.id = ++topology->last_id;
    fetch->event.epoch = topology->record->epoch;
    fetch->event.missed_since = missed_since(topology, kind);
    fetch->event.drop_before = kind == JOB_GAIN ? topology->record->change_epoch : 0;
    fetch->event.sources_count = sources->count;
    fetch->event.sources_needed = sources->needed;
    memcpy(fetch->event.sources, sources->slots, sizeof(sources->slots));
}

static struct fetch *fetch_in(const struct henge_topology *topology, enum fetch_state state) {
    for (uint32_t i = 0; i < topology->options.fetches_max; i++) {
        if (topology->fetches[i].state == state) {
            return &topology->fetches[i];
        }
    }
    return NULL;
}

/* Returns the open fetch that should yield to one of this job, or NULL. That is one with a worse
 * outlook or, if the job has no fetch at all, one of a job with a lower priority. */
static struct fetch *fetch_to_displace(const struct henge_topology *topology, enum job_kind kind) {
    const enum outlook pass = topology->jobs[kind].pass;
    struct fetch *lesser = NULL;
    bool has_own = false;
    for (uint32_t i = 0; i < topology->options.fetches_max; i++) {
        struct fetch *fetch = &topology->fetches[i];
        const enum outlook outlook =
            outlook_of(topology, fetch->event.sources, fetch->event.sources_count,
                       fetch->event.sources_needed);
        if (outlook > pass) {
            return fetch;
        }
        has_own |= fetch->kind == kind;
        lesser = outlook == pass && fetch->kind > kind ? fetch : lesser;
    }
    return has_own ? NULL : lesser;
}

/* Returns an unused fetch, or NULL if the job has to wait for one. */
static struct fetch *fetch_acquire(struct henge_topology *topology, enum job_kind kind) {
    if (fetch_in(topology, FETCH_UNUSED) == NULL && fetch_in(topology, FETCH_CANCELLED) == NULL) {
        struct fetch *displaced = fetch_to_displace(topology, kind);
        if (displaced != NULL) {
            cancel(displaced);
            topology->jobs[displaced->kind].has_displaced = true;
        }
    }
    return fetch_in(topology, FETCH_UNUSED);
}

/* A range that has lost all its copies must not be regained with its leftovers. Applications that
 * predate confirms_refill assume that a FETCH has sources. */
static bool drops_without_sources(const struct henge_topology *topology, enum job_kind kind) {
    return kind == JOB_GAIN && topology->options.confirms_refill;
}

/* Plans the ranges with the job's current outlook, and moves on to the next one unless it has run
 * out of fetches. */
static bool job_plan(struct henge_topology *topology, enum job_kind kind) {
    struct job *job = &topology->jobs[kind];
    struct range range = {0};
    while (range.last != UINT64_MAX &&
           ranges_find_difference(needed_by(topology, kind), &job->done, job->plan_from, &range)) {
        if (kind != JOB_CATCH_UP && (range.first | FULL_FETCH_MASK) < range.last) {
            range.last = range.first | FULL_FETCH_MASK;
        }
        if (!open_fetches_cut(topology, kind, &range)) {
            struct sources sources = sources_cut(topology, kind, &range);
            if (sources.needed > sources.count) {
                job->lacks_sources = true; /* only a new epoch can change that */
            } else if (sources.needed == 0 && !drops_without_sources(topology, kind)) {
                if (!ranges_add(&job->done, &topology->memory, range)) {
                    return false;
                }
            } else if (outlook_of(topology, sources.slots, sources.count, sources.needed) <=
                       job->pass) {
                struct fetch *fetch = fetch_acquire(topology, kind);
                if (fetch == NULL) {
                    return true;
                }
                fetch_plan(topology, fetch, kind, range, &sources);
            }
        }
        job->plan_from = range.last + 1;
    }
    job->pass++;
    job->plan_from = 0;
    return true;
}

static bool job_must_wait(const struct henge_topology *topology, enum job_kind kind) {
    const struct readiness *readiness = &topology->readiness;
    /* Stale data may be dropped only once no earlier write is in flight and the epoch names this
     * run. Until then, an arrival that the previous run reported could still trigger the switch. */
    if (kind == JOB_GAIN) {
        return readiness->run_epoch == 0 || readiness->ready_epoch < topology->jobs[kind].epoch;
    }
    return kind == JOB_CATCH_UP && !job_is_done(topology, JOB_REFILL);
}

bool fetches_plan(struct henge_topology *topology) {
    /* After a restart in an older epoch, the member would delete what it has fetched. */
    if (topology->readiness.synced_epoch < topology->holdings.since_epoch ||
        !readiness_allows_moves(&topology->readiness)) {
        return true;
    }
    const uint64_t members = henge_view_fingerprint(topology->view);
    for (enum job_kind kind = 0; kind < JOB_COUNT; kind++) {
        if (members != topology->planned_members || topology->jobs[kind].has_displaced) {
            job_rewind(&topology->jobs[kind]);
        }
    }
    topology->planned_members = members;
    for (enum outlook pass = 0; pass < OUTLOOK_COUNT; pass++) {
        for (enum job_kind kind = 0; kind < JOB_COUNT; kind++) {
            const struct job *job = &topology->jobs[kind];
            if (job->pass != pass || job_must_wait(topology, kind) || job_is_done(topology, kind)) {
                continue;
            }
            if (!job_plan(topology, kind)) {
                return false;
            }
            if (job->pass == pass) {
                return true; /* keep less urgent jobs from taking the next free fetch */
            }
        }
    }
    return true;
}

/* --- Events --- */

bool fetches_next_in(struct henge_topology *topology, enum fetch_state state,
                     struct henge_topology_event *event_out) {
    for (uint32_t i = 0; i < topology->options.fetches_max; i++) {
        struct fetch *fetch = &topology->fetches[i];
        if (fetch->state != state) {
            continue;
        }
        *event_out = fetch->event;
        fetch->state = FETCH_RUNNING;
        if (state == FETCH_CANCELLED) {
            event_out->type = HENGE_TOPOLOGY_CANCELLED;
            fetch->state = FETCH_UNUSED;
            wake_now(topology); /* to plan its replacement */
        }
        return true;
    }
    return false;
}

enum henge_status henge_topology_arrived(struct henge_topology *topology, uint64_t id) {
    for (uint32_t i = 0; i < topology->options.fetches_max; i++) {
        struct fetch *fetch = &topology->fetches[i];
        if (fetch->state != FETCH_RUNNING || fetch->event.id != id) {
            continue;
        }
        struct job *catch_up = &topology->jobs[JOB_CATCH_UP];
        const bool has_caught_up = fetch->kind == JOB_REFILL && catch_up->epoch != 0 &&
                                   fetch->event.epoch >= catch_up->epoch;
        if ((has_caught_up && !ranges_add(&catch_up->done, &topology->memory, fetch->range)) ||
            !ranges_add(&topology->jobs[fetch->kind].done, &topology->memory, fetch->range)) {
            return HENGE_NO_MEMORY;
        }
        fetch->state = FETCH_UNUSED;
        topology->jobs[fetch->kind].arrivals++;
        topology->jobs[fetch->kind].bytes += fetch->bytes;
        wake_now(topology);
        return HENGE_OK;
    }
    return HENGE_NOT_FOUND;
}

void topology_count_bytes(struct henge_topology *topology, uint64_t id, uint64_t bytes) {
    for (uint32_t i = 0; i < topology->options.fetches_max; i++) {
        if (topology->fetches[i].state == FETCH_RUNNING && topology->fetches[i].event.id == id) {
            topology->fetches[i].bytes = bytes;
        }
    }
}
