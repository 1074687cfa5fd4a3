/* lag.c - notices an owner that answers much later than the others, whether the cause is its link,
 * its disk or its CPU. docs/replication/managed-failover.md has examples.
 *
 * Client traffic alone cannot show that, because it may all concern the slow member's own keys, and
 * it changes once that member is set aside. So a slow round only raises a suspicion. The shard then
 * sends the same probe to the suspect and to a few other owners, until the suspect is fast again.
 * It also asks the suspect to measure it in turn, since either may be the slow one. A healthy
 * cluster sends no probes.
 *
 * Only members that share rounds judge each other. Their disks get the same writes, whereas any
 * other member may look fast just because it is idle.
 *
 *     probe    a BARRIER with REQUEST_PROBES; the token is the sender's shard and enum probe_flag
 *     answer   u64 nanoseconds that the last group commit took, u64 load per second,
 *              u64 reads per minute if that commit has queued behind them, and otherwise 0
 *
 * The margin is a ninth of topology.stall_ms, or health.slow_ms if that is longer.
 * rules/lag_judge.h decides what the answers mean. Once a member is set aside, the probes continue
 * even without client traffic, and it tests its disk by saving its state again once a second.
 *
 * A member that is joining or catching up does not begin to lag. Reads from a slow disk are not
 * measured, unless they block the shard's thread. */
#include "base/hash.h"
#include "base/min_max.h"
#include "core/managed/record/fault_report.h"
#include "replication/lib/replica/requests/requests.h"

enum probe_flag {
    PROBE_SHARD_MASK = 0xffff,
    PROBE_MEASURE_ME = 1 << 16,
    PROBE_COMPLAINT = 1 << 17,  /* the receiver was slow as a primary */
    PROBE_DISK_BLAMED = 1 << 18 /* the receiver lags, mostly because of its commits */
};

enum { TICKS_PER_STALL = 6, MARGINS_PER_STALL = 9, PROBE_STALLS = 3 };
enum { GAUGES_MIN = 4, LOAD_TICKS = 8 };

static struct evidence *evidence_of(const struct henge_shard *shard) {
    return &shard->replica->env->evidence;
}

static uint64_t tick_ns(const struct henge_shard *shard) {
    return evidence_of(shard)->stall_ns / TICKS_PER_STALL;
}

/* Distance alone should not make a member late, so this exceeds any normal round trip. */
static uint64_t margin_ns(const struct henge_shard *shard) {
    return max_of(evidence_of(shard)->stall_ns / MARGINS_PER_STALL,
                  shard->replica->env->config->health_slow_ms * NS_PER_MS);
}

static bool is_recent(const struct henge_shard *shard, uint64_t at_ns) {
    return at_ns != 0 && shard->now_ns < at_ns + evidence_of(shard)->stall_ns;
}

static struct strain own_strain(const struct henge_shard *shard) {
    struct strain strain = {0};
    for (uint32_t i = 0; i < shard->replica->options.shards; i++) {
        const struct lag *lag = &shard->replica->shards[i]->lag;
        strain.load_per_s += counter_get(&lag->load_per_s);
        strain.reads_per_min += counter_get(&lag->reads_per_min);
        strain.reads_running += counter_get(&lag->reads_running);
        if (is_recent(shard, counter_get(&lag->committed_ns))) {
            strain.commit_ns = max_of(strain.commit_ns, counter_get(&lag->commit_ns));
        }
    }
    return strain;
}

/* --- Gauges --- */

#define GAUGES_FOR_EACH(each, shard)                                                               \
    for (struct gauge *each = (shard)->lag.gauges; each < (shard)->lag.gauges + LAG_GAUGES;        \
         each++)                                                                                   \
        if (each->link != NULL)

/* Returns false if the member has a fault that other rules deal with. */
static bool is_measurable(struct henge_shard *shard, uint32_t slot) {
    return slot != shard->self && henge_view_is_up(shard->view, slot) &&
           !peer_at(shard, slot)->is_hung &&
           link_state_of(&evidence_of(shard)->links, slot) != LINK_FAILING;
}

/* A member that is joining or catching up has no primaries, and is busy copying. */
static bool is_comparable(struct henge_shard *shard, uint32_t slot) {
    return roster_is_up(shard->view, slot) && roster_at(shard->view, slot)->weight != 0 &&
           is_measurable(shard, slot);
}

/* Returns the gauge of the link's member, which may use another of its shards. Returns NULL if the
 * member needs none, or if all are in use. */
static struct gauge *gauge_open(struct henge_shard *shard, struct peer_link *link) {
    struct gauge *unused = NULL;
    for (struct gauge *gauge = shard->lag.gauges; gauge < shard->lag.gauges + LAG_GAUGES; gauge++) {
        if (gauge->link != NULL && gauge->link->slot == link->slot) {
            return gauge;
        }
        unused = gauge->link == NULL ? gauge : unused;
    }
    if (unused == NULL || !is_comparable(shard, link->slot)) {
        return NULL;
    }
    *unused = (struct gauge){.link = link};
    lag_judge_init(&unused->judge);
    shard->lag.gauges_count++;
    return unused;
}

static void withdraw_report(struct henge_shard *shard, uint32_t slot) {
    struct link_table *links = &evidence_of(shard)->links;
    link_symptom_gone(links, slot, SYMPTOM_LAG);
    link_symptom_gone(links, slot, SYMPTOM_LOSSY); /* it had the same cause */
}

static void gauge_close(struct henge_shard *shard, struct gauge *gauge) {
    if (gauge->judge.is_lagging) {
        withdraw_report(shard, gauge->link->slot);
    }
    for (uint32_t i = 0; i < LAG_PROBES; i++) {
        call_abandon(&gauge->probes[i].call);
    }
    gauge->link = NULL;
    shard->lag.gauges_count--;
}

static void suspect(struct henge_shard *shard, struct peer_link *link, bool asks_back) {
    struct gauge *gauge = link != NULL ? gauge_open(shard, link) : NULL;
    if (gauge != NULL) {
        gauge->link = gauge->judge.score == 0 ? link : gauge->link; /* only one shard may be slow */
        lag_judge_suspect(&gauge->judge, shard->now_ns + evidence_of(shard)->stall_ns);
        gauge->asks_back |= asks_back;
    }
}

/* --- Probes --- */

static void probe_answered(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct probe *probe = owner;
    struct gauge *gauge = probe->gauge;
    probe->call = NULL;
    if (answer->status != ANSWER_DONE) {
        return;
    }
    struct bytes_reader reader = bytes_reader_of(answer->body, answer->body_bytes);
    struct lag_sample sample = {.trip_ns = shard->now_ns - probe->sent_ns};
    sample.commit_ns = bytes_get_u64(&reader);
    sample.load_per_s = bytes_get_u64(&reader);
    sample.reads_per_min = bytes_get_u64(&reader);
    lag_judge_sample(&gauge->judge, sample, own_strain(shard), margin_ns(shard));
}

static struct call *probe_send(struct henge_shard *shard, struct peer_link *link, uint32_t flags,
                               struct probe *probe) {
    const struct request request = {
        .kind = REQUEST_BARRIER,
        .flags = REQUEST_PROBES,
        .token = shard->index | flags,
        .timeout_ms = (uint32_t)(PROBE_STALLS * evidence_of(shard)->stall_ns / NS_PER_MS)};
    return call_send(shard, link, &request, probe_answered, probe);
}

/* Probes overlap, so that even a very slow link yields a sample in each tick. */
static void gauge_probe(struct henge_shard *shard, struct gauge *gauge) {
    const uint32_t flags =
        (gauge->asks_back ? PROBE_MEASURE_ME : 0u) |
        (gauge->judge.is_lagging && gauge->judge.has_slow_disk ? PROBE_DISK_BLAMED : 0u);
    for (struct probe *probe = gauge->probes; probe < gauge->probes + LAG_PROBES; probe++) {
        if (probe->call == NULL) {
            *probe = (struct probe){.gauge = gauge, .sent_ns = shard->now_ns};
            probe->call = probe_send(shard, gauge->link, flags, probe);
            gauge->asks_back = false;
            return;
        }
    }
}

/* A disk that was slow may get no more writes, and only a write can show whether it still is. */
static void retest_disk(struct henge_shard *shard, uint64_t commit_ns) {
    if (shard->is_open && !shard->is_stopping && commit_ns >= margin_ns(shard) / 2 &&
        shard->now_ns >= counter_get(&shard->lag.committed_ns) + 2 * tick_ns(shard) &&
        !MUTANT(SLOW_DISK_NOT_RETESTED)) {
        commit_save_again(shard);
    }
}

void lag_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                 uint64_t id) {
    const struct strain strain = own_strain(shard);
    /* This shard's own time counts however old it is, because it is about to be tested again. */
    const uint64_t commit_ns = max_of(strain.commit_ns, counter_get(&shard->lag.commit_ns));
    const uint64_t body[] = {
        htole64(commit_ns), htole64(strain.load_per_s),
        htole64(strain_is_behind_reads(strain, commit_ns) ? strain.reads_per_min : 0)};
    respond(shard, (struct respondent){.id = id},
            &(struct answer){.body = (const uint8_t *)body, .body_bytes = sizeof(body)});
    if (evidence_of(shard)->stall_ns == 0) {
        return;
    }
    if ((request->token & PROBE_MEASURE_ME) != 0) {
        suspect(shard, link_at(shard, sender, request->token & PROBE_SHARD_MASK), false);
    }
    if ((request->token & PROBE_COMPLAINT) != 0) {
        shard->lag.complaint_ns = shard->now_ns;
    }
    if ((request->token & PROBE_DISK_BLAMED) != 0) {
        watchdog_note_slow_disk(shard->watchdog);
    }
    retest_disk(shard, commit_ns);
}

/* --- Judging --- */

/* An overdue probe counts too, so that a reference which has stalled does not look fast. */
static uint64_t reference_delay_ns(const struct henge_shard *shard, const struct gauge *gauge) {
    uint64_t delay_ns = gauge->judge.delay_ns;
    for (const struct probe *probe = gauge->probes; probe < gauge->probes + LAG_PROBES; probe++) {
        delay_ns = max_of(delay_ns, probe->call != NULL ? shard->now_ns - probe->sent_ns : 0);
    }
    return delay_ns;
}

static struct lag_references references_for(struct henge_shard *shard, const struct gauge *gauge) {
    struct lag_references references = {.margin_ns = margin_ns(shard),
                                        .fastest_ns = TIME_NEVER,
                                        .slowest_ns = own_strain(shard).commit_ns};
    GAUGES_FOR_EACH(other, shard) {
        if (other != gauge && is_comparable(shard, other->link->slot)) {
            const uint64_t delay_ns = reference_delay_ns(shard, other);
            references.fastest_ns = min_of(references.fastest_ns, delay_ns);
            references.slowest_ns = max_of(references.slowest_ns, delay_ns);
        }
    }
    return references;
}

static void judge(struct henge_shard *shard, struct gauge *gauge) {
    const uint32_t slot = gauge->link->slot;
    const bool was_lagging = gauge->judge.is_lagging;
    if (lag_judge_tick(&gauge->judge, shard->now_ns, references_for(shard, gauge),
                       roster_is_up(shard->view, slot))) {
        link_symptom_seen(&evidence_of(shard)->links, slot, SYMPTOM_LAG);
    } else if (was_lagging) {
        withdraw_report(shard, slot);
    }
}

/* --- Ticks --- */

/* Averages `count` per second. A burst is spread over several seconds, so that one large value
 * counts for as long as it may take to send. */
static void update_rate(const struct henge_shard *shard, counter *rate, uint64_t count) {
    const uint64_t elapsed_ms = (shard->now_ns - shard->lag.ticked_ns) / NS_PER_MS;
    const uint64_t window_ms = max_of(LOAD_TICKS * tick_ns(shard) / NS_PER_MS, elapsed_ms);
    counter_set(rate, (counter_get(rate) * (window_ms - elapsed_ms) + count * 1000) / window_ms);
}

/* Copying a range is load too. */
static void update_load(struct henge_shard *shard) {
    struct lag *lag = &shard->lag;
    const uint64_t stream_bytes = counter_get(STAT(shard, stream_bytes_sent)) +
                                  counter_get(STAT(shard, stream_bytes_received));
    lag->load += stream_bytes - lag->stream_bytes;
    lag->stream_bytes = stream_bytes;
    update_rate(shard, &lag->load_per_s, lag->load);
    update_rate(shard, &lag->reads_per_min, 60 * lag->reads);
    lag->load = lag->reads = 0;
}

/* A slow round may be the fault of either end. If this shard has reason to think that it is slow
 * itself, all members that share its rounds are asked to measure it. */
static void take_link_times(struct henge_shard *shard) {
    const uint64_t late_ns = margin_ns(shard);
    const bool may_be_slow =
        own_strain(shard).commit_ns >= late_ns || is_recent(shard, shard->lag.complaint_ns);
    GAUGES_FOR_EACH(gauge, shard) {
        lag_judge_end_samples(&gauge->judge, gauge->link->times.write_ns);
    }
    for (uint32_t i = 0; i < shard->peers.links_count; i++) {
        struct peer_link *link = shard->peers.links[i];
        if (is_recent(shard, link->times.used_ns) &&
            (may_be_slow || link->times.round_ns >= late_ns)) {
            suspect(shard, link, true);
        }
        if (link->times.forward_ns >= late_ns && is_comparable(shard, link->slot)) {
            (void)probe_send(shard, link, PROBE_COMPLAINT, NULL);
        }
        link->times = (struct link_times){.used_ns = link->times.used_ns};
    }
}

/* Each shard starts after its own member, which spreads the probes. */
static void add_references(struct henge_shard *shard) {
    const struct view_topology *topology = shard->view->topology;
    const uint32_t members = topology->record.members_count;
    const uint32_t first = view_topology_index(topology, shard->self);
    for (uint32_t i = 1; i <= members && shard->lag.gauges_count < GAUGES_MIN; i++) {
        const uint32_t slot = view_topology_slot(topology, (first + i) % members);
        const uint32_t shards = is_comparable(shard, slot) ? peer_at(shard, slot)->shards : 0;
        struct peer_link *link = shards > 0 ? link_at(shard, slot, shard->index % shards) : NULL;
        if (link != NULL) {
            (void)gauge_open(shard, link);
        }
    }
}

/* A brief suspicion, which slowness often causes, does not erase the score. A member that lags is
 * measured until it is fast or gone, whatever else happens to it. */
static bool is_worth_measuring(struct henge_shard *shard, const struct gauge *gauge) {
    const uint32_t slot = gauge->link->slot;
    const struct topology_member *member = roster_at(shard->view, slot);
    if (member == NULL || gauge->link->index >= peer_at(shard, slot)->shards) {
        return false;
    }
    return is_comparable(shard, slot) ||
           (gauge->judge.score > 0 && member->status == TOPOLOGY_UP) ||
           (gauge->judge.is_lagging && !MUTANT(ASIDE_NOT_MEASURED));
}

static void tick(struct henge_shard *shard) {
    uint32_t suspects = 0;
    update_load(shard);
    take_link_times(shard);
    GAUGES_FOR_EACH(gauge, shard) {
        if (is_worth_measuring(shard, gauge)) {
            judge(shard, gauge);
            suspects += lag_judge_is_suspected(&gauge->judge, shard->now_ns);
        } else {
            gauge_close(shard, gauge);
        }
    }
    if (suspects > 0) {
        add_references(shard);
    }
    GAUGES_FOR_EACH(gauge, shard) {
        if (suspects == 0 || (shard->lag.gauges_count > GAUGES_MIN &&
                              !lag_judge_is_suspected(&gauge->judge, shard->now_ns))) {
            gauge_close(shard, gauge);
        } else if (is_measurable(shard, gauge->link->slot)) {
            gauge_probe(shard, gauge);
        }
    }
}

void lag_step(struct henge_shard *shard) {
    struct lag *lag = &shard->lag;
    if (evidence_of(shard)->stall_ns == 0) {
        return;
    }
    counter_set(&lag->reads_running, shard->storage.gets_running);
    if (shard->now_ns >= lag->ticked_ns + tick_ns(shard)) {
        tick(shard);
        lag->ticked_ns = shard->now_ns;
    }
    if (lag->gauges_count > 0) {
        shard_wake_at(shard, lag->ticked_ns + tick_ns(shard));
    }
}

bool lag_is_reported(const struct henge_view *view, const char *name) {
    const uint32_t id = fault_peer_id(hash64_text(name));
    struct henge_member member;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        const struct fault_report report =
            fault_report_read(henge_member_metadata_get(&member, FAULT_REPORT_KEY));
        if (member.status <= HENGE_SUSPECT && (report.flags & FAULT_LAGGING) != 0 &&
            fault_report_names(&report, id)) {
            return true;
        }
    }
    return false;
}
