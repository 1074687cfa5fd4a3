/* tests/model/disks/search.c - visits every state breadth first, so a counterexample is a shortest
 * one. States are stored whole, so none is skipped because of a hash collision. */
#include "tests/model/disks/model.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STATES_MAX = 9'000'000, SLOTS_FIRST = 1 << 12 };

struct move {
    const char *text;
    uint8_t self, peer;
    bool is_operators;
};

struct state {
    struct world world;
    uint32_t parent;
    struct move move;
};

struct slot {
    uint32_t hash, number; /* 0: free; otherwise the state's index plus one */
};

struct search {
    struct state *states;
    struct slot *slots;
    uint32_t count, slots_count;
    uint32_t parent;    /* the state that is being expanded */
    struct world world; /* a copy of it, to which the next move is applied */
    enum violation violation;
};

static void *allocate(size_t count, size_t bytes) {
    void *memory = calloc(count, bytes);
    if (memory == nullptr) {
        abort();
    }
    return memory;
}

static uint32_t hash_of(const struct world *world) {
    uint64_t words[(sizeof(*world) + 7) / 8] = {}, hash = 0;
    memcpy(words, world, sizeof(*world));
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        hash = ((hash << 23 | hash >> 41) ^ words[i]) * UINT64_C(0x9e3779b97f4a7c15);
    }
    return (uint32_t)(hash >> 32);
}

static struct slot *slot_of(const struct search *search, const struct world *world, uint32_t hash) {
    for (uint32_t at = hash;; at++) {
        struct slot *slot = &search->slots[at & (search->slots_count - 1)];
        if (slot->number == 0 ||
            (slot->hash == hash &&
             memcmp(&search->states[slot->number - 1].world, world, sizeof(*world)) == 0)) {
            return slot;
        }
    }
}

static void grow(struct search *search) {
    struct slot *old = search->slots;
    const uint32_t old_count = search->slots_count;
    search->slots_count = old_count == 0 ? SLOTS_FIRST : 2 * old_count;
    search->slots = allocate(search->slots_count, sizeof(*old));
    for (uint32_t i = 0; i < old_count; i++) {
        if (old[i].number != 0) {
            *slot_of(search, &search->states[old[i].number - 1].world, old[i].hash) = old[i];
        }
    }
    free(old);
}

/* The order of the shelf must not make new states. */
static void sort_shelf(struct disk *shelf) {
    for (int i = 1; i < SHELF_MAX; i++) {
        const struct disk disk = shelf[i];
        int at = i;
        for (; disk.kind != NO_DISK && at > 0 && memcmp(&shelf[at - 1], &disk, sizeof(disk)) < 0;
             at--) {
            shelf[at] = shelf[at - 1];
        }
        shelf[at] = disk;
    }
}

/* Names that own the same ranges are interchangeable, so they may as well take their first new
 * identities in alphabetical order. */
static bool is_mirror_image(const struct world *world) {
    for (int name = B; name < NAMES_MAX && run.script[0].operation == NO_OPERATION; name++) {
        bool is_mirrored = world->identities[name] > 0 && world->identities[name - 1] == 0;
        for (int i = 0; i < RANGES; i++) {
            is_mirrored &= has(run.ranges[i], name) == has(run.ranges[i], name - 1);
        }
        if (is_mirrored) {
            return true;
        }
    }
    return false;
}

static void visit(struct search *search, struct move move) {
    struct world *world = &search->world;
    if (is_mirror_image(world)) {
        return;
    }
    end_contests(world);
    sort_shelf(world->shelf);
    if (search->count >= search->slots_count / 2) {
        grow(search);
    }
    const uint32_t hash = hash_of(world);
    struct slot *slot = slot_of(search, world, hash);
    if (slot->number != 0 || search->violation != NO_VIOLATION) {
        return;
    }
    if (search->count == STATES_MAX) {
        (void)fprintf(stderr, "%s has more than %d states: lower its bounds\n", run.name,
                      STATES_MAX);
        abort();
    }
    judge(world);
    search->violation = world->violation;
    search->states[search->count++] = (struct state){*world, search->parent, move};
    *slot = (struct slot){hash, search->count};
}

static void try_steps(struct search *search, const struct step *steps, size_t count) {
    for (const struct step *step = steps; step < steps + count; step++) {
        FOR_EACH_NAME(self, all_names()) {
            FOR_EACH_NAME(peer, step->is_local ? 1U << self : all_names() & ~(1U << self)) {
                if (step->take(&search->world, self, peer)) {
                    visit(search, (struct move){step->text, (uint8_t)self, (uint8_t)peer, false});
                    search->world = search->states[search->parent].world;
                }
            }
        }
    }
}

static void try_order(struct search *search, struct order order) {
    const struct world *from = &search->states[search->parent].world;
    int choices = order.operation != START_SHELVED;
    while (order.operation == START_SHELVED && choices < SHELF_MAX &&
           from->shelf[choices].kind != NO_DISK) {
        choices++;
    }
    for (int i = 0; i < choices; i++) {
        if (operate(&search->world, order, i)) {
            if (run.script[0].operation != NO_OPERATION) {
                search->world.script_at++;
            }
            const uint8_t name = (uint8_t)order.name;
            visit(search, (struct move){operation_texts[order.operation], name, name, true});
        }
        search->world = *from;
    }
}

static void expand(struct search *search) {
    search->world = search->states[search->parent].world;
    try_steps(search, client_steps, sizeof(client_steps) / sizeof(client_steps[0]));
    try_steps(search, run.rules->steps, run.rules->steps_count);
    if (run.script[0].operation != NO_OPERATION) {
        try_order(search, run.script[search->world.script_at]);
        return;
    }
    for (enum operation operation = RESTART; operation < OPERATIONS; operation++) {
        const bool is_allowed =
            operation >= GIVE_UP ? search->world.budget.words > 0 : has(run.faults, operation);
        FOR_EACH_NAME(name, operation < EARLY_CLOCK || is_allowed ? all_names() : 0) {
            try_order(search, (struct order){operation, name});
        }
    }
}

static void print_state(const struct state *state) {
    const struct move *move = &state->move;
    const struct disk *disk = &state->world.members[move->self];
    uint8_t name = move->self;
    printf("    %s", move->is_operators ? "the operator " : "");
    for (const char *at = move->text; *at != '\0'; at++) {
        putchar(*at == '%' ? 'A' + name : *at);
        name = *at == '%' ? move->peer : name;
    }
    if (disk->id != 0) {
        printf(" [%c%d%s%s]", 'A' + name_of(disk), disk->id % SERIALS - SERIAL_EARLY,
               disk->truth == COPY ? ", a copy" : "", disk->kind == REFUSED ? ", refused" : "");
    }
    putchar('\n');
}

static void print_trace(const struct search *search) {
    for (uint32_t printed = 0; printed != search->count - 1;) {
        uint32_t next = search->count - 1;
        while (search->states[next].parent != printed) {
            next = search->states[next].parent;
        }
        print_state(&search->states[next]);
        printed = next;
    }
}

enum violation search(bool prints_trace, size_t *states_out) {
    struct search search = {.states = allocate(STATES_MAX, sizeof(struct state)),
                            .world = first_world()};
    visit(&search, (struct move){});
    for (; search.parent < search.count && search.violation == NO_VIOLATION; search.parent++) {
        expand(&search);
    }
    if (search.violation != NO_VIOLATION && prints_trace) {
        print_trace(&search);
    }
    *states_out = search.count;
    free(search.states);
    free(search.slots);
    return search.violation;
}
