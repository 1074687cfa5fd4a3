/* receipts.c - a model of the receipts that keep a restored disk from undoing a deletion
 * (docs/replication/README.md). It does not use the library.
 *
 * Three owners have one key, which is deleted. Random schedules delay messages, take snapshots, and
 * restart any owner from its disk or from a snapshot. Two properties are checked:
 *
 * - a disk that has removed the tombstone never gets the old value back;
 * - a disk is refused only if it has lost a receipt that was issued for the tombstone.
 *
 * The design has to pass, and each variant, which drops one rule, has to fail. The model omits
 * shards, changes of the ring, and a storage that is restored without its data_dir.
 *
 * Tier: long */
#include <stdint.h>
#include <stdio.h>

enum { OWNERS = 3, RUNS_MAX = 8, STEPS = 300, SCHEDULES = 300000 };

enum variant { DESIGN, UNSYNCED, UNHEARD, NO_RUNS, LATEST, ACROSS_RESTART, LATE_ANSWER, VARIANTS };
static const char *const names[] = {"the design",
                                    "removes before the receipts are synced",
                                    "uses records with an owner that it has not heard",
                                    "compares serials without their runs",
                                    "cites the latest serial",
                                    "answers for a collection from before its start",
                                    "takes a receipt that a restart has overtaken"};

struct receipt {
    uint32_t run, serial; /* 0: none */
};

struct disk {
    enum { VALUE, TOMBSTONE, REMOVED } key;
    uint32_t serial, runs_count;
    struct receipt runs[RUNS_MAX]; /* the last receipt of each */
    struct receipt held[OWNERS];
    uint32_t proofs; /* for the checker: counts the first receipts of runs with the tombstone */
};

struct process {
    uint32_t run;
    uint32_t forget; /* the latest run when the waiting FORGET was sent, or 0 */
    struct receipt proof, held[OWNERS], in_flight[OWNERS];
    bool has_heard[OWNERS], is_granted[OWNERS], is_refused;
};

static struct owner {
    struct disk disk, snapshot;
    struct process process;
    bool has_lost_proof;
} owners[OWNERS];

static enum variant variant;
static uint32_t last_run, decision;
static uint64_t dice;
static const char *violation;

static uint32_t roll(uint32_t limit) {
    dice = dice * UINT64_C(6364136223846793005) + 1;
    return (uint32_t)(dice >> 33) % limit;
}

static void start(struct owner *owner, bool is_restored) {
    if (is_restored) {
        owner->has_lost_proof |= owner->snapshot.proofs < owner->disk.proofs;
        owner->disk = owner->snapshot;
    }
    owner->process = (struct process){.run = ++last_run};
    owner->disk.runs[owner->disk.runs_count++] = (struct receipt){last_run, 0};
    for (uint32_t i = 0; i < OWNERS; i++) {
        owner->process.held[i] = owner->disk.held[i];
    }
}

static void issue(struct owner *owner) {
    struct disk *disk = &owner->disk;
    disk->runs[disk->runs_count - 1].serial = ++disk->serial;
    disk->proofs += owner->process.proof.run == 0 && disk->key != VALUE;
    if (owner->process.proof.run == 0 || variant == LATEST) {
        owner->process.proof = disk->runs[disk->runs_count - 1];
    }
}

static bool check(struct owner *owner, struct receipt receipt) {
    const struct disk *disk = &owner->disk;
    bool has = receipt.run == 0 || (variant == NO_RUNS && receipt.serial <= disk->serial);
    for (uint32_t i = 0; i < disk->runs_count; i++) {
        has |= disk->runs[i].run == receipt.run && receipt.serial <= disk->runs[i].serial;
    }
    owner->process.is_refused = !has;
    if (!has && !owner->has_lost_proof) {
        violation = "a disk is refused needlessly";
    }
    return has;
}

static void hear(uint32_t self, uint32_t peer) {
    if (variant != LATE_ANSWER) {
        owners[peer].process.in_flight[self].run = 0;
    }
    owners[self].process.has_heard[peer] = check(&owners[self], owners[peer].process.held[self]);
}

static void ask(uint32_t self, uint32_t peer) {
    struct process *asker = &owners[self].process, *issuer = &owners[peer].process;
    if (asker->in_flight[peer].run != 0) {
        asker->held[peer] = asker->in_flight[peer];
        asker->in_flight[peer].run = 0;
        asker->is_granted[peer] = true;
    } else if (asker->forget != 0 && !asker->is_granted[peer] &&
               check(&owners[peer], asker->held[peer]) &&
               (issuer->run <= asker->forget || variant == ACROSS_RESTART)) {
        asker->in_flight[peer] = issuer->proof;
    }
}

static void advance(uint32_t self) {
    struct owner *owner = &owners[self];
    struct process *process = &owner->process;
    if (owner->disk.key == VALUE) {
        owner->disk.key = TOMBSTONE;
        process->proof.run = 0;
    } else if (process->forget == 0) {
        process->forget = decision;
    } else if (process->is_granted[(self + 1) % OWNERS] &&
               process->is_granted[(self + 2) % OWNERS]) {
        for (uint32_t i = 0; i < OWNERS && variant != UNSYNCED; i++) {
            owner->disk.held[i] = process->held[i];
        }
        owner->disk.key = REMOVED;
    }
}

static void step(void) {
    const uint32_t self = roll(OWNERS), peer = (self + 1 + roll(OWNERS - 1)) % OWNERS;
    const uint32_t event = roll(32);
    struct owner *owner = &owners[self];
    if (event == 0 && owner->disk.runs_count < RUNS_MAX) {
        start(owner, roll(2) == 0);
    } else if (owner->process.is_refused || owners[peer].process.is_refused) {
        return;
    } else if (event == 1) {
        owner->snapshot = owner->disk;
    } else if (event < 7) {
        issue(owner);
    } else if (event < 11) {
        hear(self, peer);
    } else if (event < 22) {
        ask(self, peer);
    } else if (event < 28) {
        advance(self);
    } else if (owners[0].disk.key != VALUE && owners[1].disk.key != VALUE &&
               owners[2].disk.key != VALUE) {
        decision = last_run;
    } else if (owner->disk.key == VALUE && owners[peer].disk.key == REMOVED &&
               (owner->process.has_heard[peer] || variant == UNHEARD)) {
        violation = "the key returns";
    }
}

static void run_schedule(void) {
    last_run = decision = 0;
    for (uint32_t i = 0; i < OWNERS; i++) {
        owners[i] = (struct owner){.disk.key = VALUE};
        start(&owners[i], false);
    }
    for (uint32_t i = 0; i < STEPS && violation == NULL; i++) {
        step();
    }
}

int main(void) {
    bool is_ok = true;
    for (variant = DESIGN; variant < VARIANTS; variant++) {
        uint32_t count = 0;
        for (violation = NULL; count < SCHEDULES && violation == NULL; count++) {
            run_schedule();
        }
        printf("%s: %s after %u schedules\n", names[variant],
               violation != NULL ? violation : "no violation", count);
        is_ok &= (violation == NULL) == (variant == DESIGN);
    }
    return is_ok ? 0 : 1;
}
