/* bench/cluster/watch.c - what the main thread does while it waits: it reads events, checks whether
 * all nodes agree, and samples the timeline. See cluster.h. */
#include "bench/cluster/cluster.h"
#include "bench/cluster/clock_mode.h"
#include "bench/cluster/slowed_clock.h"
#include "base/clock.h"
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    REST_MS = 50,
    SUBSCRIBE_US = 300, /* per node */
    HEAR_MS = 250,
    SAMPLED_NODES = 1500,
    SATURATION_MS = 500,
    SATURATION_MIN_MS = 100
};

static struct {
    void *context;
    void (*hear)(void *context, uint32_t observer, const struct henge_event *event);
    uint32_t mask;
    uint64_t lost;     /* events */
    uint64_t heard_ns; /* events have timestamps, so they may be read late */
} listener;

static struct {
    size_t capacity;
    uint64_t taken_ns, shown_ns; /* in real time, so that progress shows while the clock waits */
    double taken_s;              /* on the nodes' clock */
    uint64_t cpu_ns, saturation_ns;
    bool was_slowed;       /* at saturation_ns */
    double phase_length_s; /* 0: unknown */
} sampling;

static uint64_t begin_ns; /* of the run */

void watch_open(void) {
    begin_ns = clock_monotonic_ns();
    sampling.taken_ns = sampling.shown_ns = real_clock_ns();
    sampling.cpu_ns = cpu_ns();
    cluster.is_terminal = isatty(STDERR_FILENO) == 1;
}

uint64_t watch_begin_ns(void) {
    return begin_ns;
}

double now_s(void) {
    return (double)(clock_monotonic_ns() - begin_ns) / (double)NS_PER_S;
}

bool crew_run(bool (*job)(uint32_t slot), uint32_t first, uint32_t count, double over_s) {
    crew_start(job, first, count, over_s);
    while (!crew_is_done()) {
        watch_turn();
    }
    return !crew_has_failed();
}

/* Events. */

static bool subscribe_here(uint32_t slot) {
    struct node *self = &cluster.nodes[slot];
    pthread_mutex_lock(&self->lock);
    const bool is_good = !self->is_up || cluster.kind->subscribe(slot, listener.mask);
    pthread_mutex_unlock(&self->lock);
    return is_good;
}

static bool unsubscribe_here(uint32_t slot) {
    struct node *self = &cluster.nodes[slot];
    pthread_mutex_lock(&self->lock);
    cluster.kind->unsubscribe(slot);
    pthread_mutex_unlock(&self->lock);
    return true;
}

static bool subscribe(uint32_t slot) {
    return descriptors_call(subscribe_here, slot);
}

static bool unsubscribe(uint32_t slot) {
    return descriptors_call(unsubscribe_here, slot);
}

/* Unpaced, the crew's threads would starve the runtimes until their nodes suspected each other. */
static double subscribing_s(void) {
    return cluster.slots * (SUBSCRIBE_US / 1e6);
}

void events_hear(uint32_t mask, void *context,
                 void (*hear)(void *context, uint32_t observer, const struct henge_event *event)) {
    listener.context = context;
    listener.hear = hear;
    listener.mask = mask;
    if (!crew_run(subscribe, 0, cluster.slots, subscribing_s())) {
        fail("events", "cannot subscribe to the events of every node");
    }
}

void events_ignore(void) {
    (void)crew_run(unsubscribe, 0, cluster.slots, subscribing_s());
    listener.hear = NULL;
}

uint64_t events_lost(void) {
    return listener.lost;
}

void events_deliver(uint32_t observer, const struct henge_event *event) {
    listener.lost += event->type == HENGE_RESYNC ? event->lost : 0;
    listener.hear(listener.context, observer, event);
}

static bool hear_runtime(uint32_t runtime) {
    struct henge_event event;
    for (uint32_t slot = runtime; slot < cluster.slots; slot++) {
        struct node *self = &cluster.nodes[slot];
        if (runtime_of(slot) != runtime || pthread_mutex_trylock(&self->lock) != 0) {
            continue;
        }
        while (cluster.kind->event_next(slot, &event)) {
            events_deliver(slot, &event);
        }
        pthread_mutex_unlock(&self->lock);
    }
    return true;
}

static void hear_all(void) {
    for (uint32_t runtime = 0; runtime < cluster.options.runtimes; runtime++) {
        (void)descriptors_call(hear_runtime, runtime);
    }
    if (cluster.kind->fetch_events != NULL) {
        cluster.kind->fetch_events();
    }
}

void events_drain(void *context,
                  void (*hear)(void *context, uint32_t observer, const struct henge_event *event)) {
    listener.context = context;
    listener.hear = hear;
    hear_all();
    listener.hear = NULL;
}

/* The timeline. */

static void keep(const struct sample *sample) {
    if (cluster.samples_count == sampling.capacity) {
        const size_t capacity = sampling.capacity == 0 ? 1024 : 2 * sampling.capacity;
        struct sample *more = realloc(cluster.samples, capacity * sizeof(*more));
        if (more == NULL) {
            return; /* the timeline ends here */
        }
        cluster.samples = more;
        sampling.capacity = capacity;
    }
    cluster.samples[cluster.samples_count++] = *sample;
}

static const char *phase_label(void) {
    static char label[64];
    const uint32_t phase = cluster.phases_count - 1;
    if (sampling.phase_length_s <= 0) {
        return cluster.phase_names[phase];
    }
    snprintf(label, sizeof(label), "%s %.0f/%g %s", cluster.phase_names[phase],
             floor(now_s() - cluster.phase_begins_s[phase]), sampling.phase_length_s,
             clock_mode_unit("s"));
    return label;
}

/* A terminal shows every sample in one line, and a log gets a new line periodically. */
static void show_progress(const struct sample *sample) {
    if (!cluster.is_terminal && sampling.taken_ns - sampling.shown_ns < PROGRESS_S * NS_PER_S) {
        return;
    }
    sampling.shown_ns = sampling.taken_ns;
    fprintf(stderr, "%s%7.1f %s  %-12s %5.0f up, %5.1f %% agree, CPU %3.0f %%, %.0f MiB%s",
            cluster.is_terminal ? "\r" : "", sample->at_s, clock_mode_unit("s"), phase_label(),
            sample->values[UP], sample->values[AGREED] * 100, sample->values[CPU] * 100,
            sample->values[RESIDENT_KIB] / 1024, cluster.is_terminal ? "\033[K" : "\n");
}

static void take_sample(uint64_t now_ns) {
    uint64_t cpu = cpu_ns();
    cpu = cpu > sampling.cpu_ns ? cpu : sampling.cpu_ns;
    struct sample sample = {
        .at_s = now_s(),
        .values = {[AGREED] = agreed_share(),
                   [CPU] = (double)(cpu - sampling.cpu_ns) / (double)(now_ns - sampling.taken_ns),
                   [UP] = cluster.up,
                   [RESIDENT_KIB] = memory_kib(RESIDENT)}};
    sampling.taken_ns = now_ns;
    sampling.taken_s = now_s();
    sampling.cpu_ns = cpu;
    totals_memory(&sample.values[ALLOCATED_TAG_KIB]);
    sample.values[ALLOCATED_KIB] = memory_sum(&sample.values[ALLOCATED_TAG_KIB]);
    keep(&sample);
    show_progress(&sample);
}

/* Saturation does not distort times on the slowed clock, which waits for it to pass. */
static void check_saturation(void) {
    const uint64_t now_ns = real_clock_ns(), elapsed_ns = now_ns - sampling.saturation_ns;
    if (any_rank_is_saturated() && cluster.is_in_phase && !sampling.was_slowed &&
        elapsed_ns >= SATURATION_MIN_MS * NS_PER_MS) {
        cluster.phase_limited_s[cluster.phases_count - 1] += (double)elapsed_ns / NS_PER_S;
    }
    sampling.saturation_ns = now_ns;
    sampling.was_slowed = slowed_clock_is_active();
}

static void show_phase(void) {
    sampling.shown_ns = real_clock_ns();
    fprintf(stderr, "%s%7.1f %s  %s\n", cluster.is_terminal ? "\r\033[K" : "", now_s(),
            clock_mode_unit("s"), phase_label());
}

/* A sample asks every node, so thousands of them are asked less often. While the slowed clock
 * waits, samples are taken only to show progress. */
static bool is_sample_due(uint64_t sample_ms, uint64_t now_ns) {
    const uint64_t apart_ms = sample_ms * (1 + cluster.options.nodes / SAMPLED_NODES);
    return (now_s() - sampling.taken_s) * 1000 >= (double)apart_ms ||
           now_ns - sampling.taken_ns >= PROGRESS_S * NS_PER_S;
}

/* sample_ms 0: no samples. */
static void watch(uint32_t pause_ms, uint64_t sample_ms) {
    daemon_sleep_ms(pause_ms);
    const uint64_t now_ns = real_clock_ns();
    if (listener.hear != NULL && now_ns - listener.heard_ns >= HEAR_MS * NS_PER_MS) {
        listener.heard_ns = now_ns;
        hear_all();
    }
    if (sample_ms > 0 && is_sample_due(sample_ms, now_ns)) {
        take_sample(now_ns);
    }
    if (sample_ms == 0 && now_ns - sampling.shown_ns >= PROGRESS_S * NS_PER_S) {
        show_phase();
    }
    if (now_ns - sampling.saturation_ns >= SATURATION_MS * NS_PER_MS) {
        check_saturation();
    }
}

void watch_without_sample(uint32_t pause_ms) {
    watch(pause_ms, 0);
}

void watch_turn(void) {
    watch(cluster.kind->turn_ms, cluster.kind->sample_ms);
}

void watch_rest(void) {
    watch(REST_MS, cluster.kind->rest_sample_ms);
}

void wait_s(double seconds) {
    const double until_s = now_s() + seconds;
    while (now_s() < until_s) {
        watch_rest();
    }
}

bool wait_agreed(const char *what, enum agreement on) {
    const double until_s = now_s() + cluster.options.limit_s;
    while (!nodes_agree(on)) {
        if (now_s() > until_s) {
            agreement_fail(what);
            return false;
        }
        watch_turn();
    }
    return true;
}

double time_to_agree_s(const char *what, double begin_s) {
    return wait_agreed(what, RINGS) ? now_s() - begin_s : (double)NAN;
}

struct usage usage_begin(void) {
    struct usage usage = {.totals = totals_now()};
    usage.begin_s = now_s();
    usage.cpu_s = (double)cpu_ns() / NS_PER_S;
    return usage;
}

void usage_end(struct usage *usage) {
    const struct totals before = usage->totals;
    usage->cpu_s = (double)cpu_ns() / NS_PER_S - usage->cpu_s;
    usage->seconds = now_s() - usage->begin_s;
    usage->totals = totals_now();
    usage->totals.packets_sent -= before.packets_sent;
    usage->totals.bytes_sent -= before.bytes_sent;
    usage->totals.accusations -= before.accusations;
    usage->totals.verdicts -= before.verdicts;
    usage->totals.wakes -= before.wakes;
}

void phase_end(void) {
    check_saturation();
    const double suspended_s = longest_suspension_s();
    if (cluster.is_in_phase) {
        cluster.phase_suspended_s[cluster.phases_count - 1] = suspended_s;
    }
    cluster.is_in_phase = false;
}

void phase_begin(const char *name) {
    phase_begin_timed(name, 0);
}

void phase_begin_timed(const char *name, double length_s) {
    phase_end();
    sampling.phase_length_s = length_s;
    cluster.phase_begins_s[cluster.phases_count] = now_s();
    cluster.phase_names[cluster.phases_count++] = name;
    cluster.is_in_phase = true;
    show_phase();
}
