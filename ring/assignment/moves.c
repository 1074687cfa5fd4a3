/* ring/assignment/moves.c - decides which members own each partition, by greedy search.
 *
 * A move hands part of a group from a donor, or from a vacancy, to a receiver. Its cost per replica
 * is the receiver's fill minus the donor's, plus a price for each link that it creates or makes
 * heavy, minus the price of each link that it removes. A link costs more as its ends approach the
 * limit on peers. Each step makes the cheapest move among a shortlist of members. */
#include "base/assert.h"
#include "base/min_max.h"
#include "ring/assignment/assignment.h"
#include <string.h>

enum {
    SHORTLIST_MAX = 32,
    GROUPS_MAX = 96,            /* of one donor; any others are not considered */
    SPARE_PERCENT = 20,         /* optional movement, relative to the necessary movement */
    RELIEF_PERCENT = 24,        /* the same, if a member is above its highest load */
    LARGE_CHANGE_MEMBERS = 100, /* a change that fills this many is searched less widely */
    FAILURES_MAX = 24,          /* consecutive members that no optional move helps */
    SAMPLE_STRIDE = 65537       /* a prime above any number of members */
};

/* Prices, in the units of a fill. They were tuned with `henge bench placement`. */
#define MOVE_PRICE (2 * PERMILLE) /* favors long runs */
#define LINK_PRICE (2 * PERMILLE)
#define ABOVE_HIGH_PRICE (40 * PERMILLE)
#define FIRST_OWNER_PRICE (100 * PERMILLE) /* see displaces_first */
#define OPTIONAL_GAIN_MIN (20 * PERMILLE)
#define HEAVY_LINK (120 * PERMILLE) /* of the smaller member's share */
enum { CHEAP_PEERS = 18 };          /* out of PARTITION_PEERS_MAX */

/* Last resorts. Each is far above the ordinary costs. */
#define OVERLOAD_PENALTY (FULL << 22)
#define PEERS_PENALTY (FULL << 24)
#define NO_MOVE INT64_MAX
#define UNLIMITED UINT32_MAX

struct search {
    struct assignment *assignment;
    uint32_t sample_size, shortlist_size; /* smaller for a large change, to bound the time */
    uint32_t cursor;                      /* where the next sample starts */
    uint32_t size_max;                    /* of a move */
    uint32_t mean_piece;
    bool may_overload; /* a receiver may exceed its highest load */
};

struct group {
    uint32_t cell; /* the donor's cell in one of the partitions */
    uint32_t count;
};

struct move {
    int64_t cost;
    uint32_t cell, count;
    uint16_t receiver;
};

struct shortlist {
    uint32_t count;
    uint16_t members[SHORTLIST_MAX];
    int64_t keys[SHORTLIST_MAX]; /* ascending */
};

static int64_t excess(int64_t value, int64_t limit) {
    return value > limit ? value - limit : 0;
}

static uint16_t owner_of(const struct assignment *assignment, uint32_t cell) {
    return assignment->rows[cell / ROW_WIDTH].owners[cell % ROW_WIDTH];
}

/* Whether moving this cell would change a first owner that is to be kept. */
static bool displaces_first(const struct assignment *assignment, uint32_t cell) {
    return assignment->keeps_order && cell % ROW_WIDTH == 0 && assignment->width > 1;
}

/* Such cells form separate groups, because they have another price. */
static uint64_t group_of_cell(const struct assignment *assignment, uint32_t cell) {
    return assignment->group_of[cell / ROW_WIDTH] + displaces_first(assignment, cell);
}

/* The price of a member's link number `peers`, counting from 1. */
static int64_t link_price(const struct assignment *assignment, uint32_t peers) {
    if (assignment->is_small) {
        return 0;
    }
    ASSERT(assignment->peers_max > 0);
    const int64_t above = excess(peers * PARTITION_PEERS_MAX / assignment->peers_max, CHEAP_PEERS);
    return LINK_PRICE + above * above * PERMILLE * 3 / 10;
}

/* A link that carries much of a member's load concentrates that load after a failover. */
static int64_t heavy_price(const struct assignment *assignment, const struct owner *one,
                           const struct owner *other, uint32_t shared) {
    const int64_t step = one->step > other->step ? one->step : other->step;
    return excess(shared * step, HEAVY_LINK) / (assignment->is_small ? 16 : 2);
}

/* The peers that a receiver would have at its full share, if it went on gaining them at this
 * rate. A member with a high weight must economize from its first move. */
static uint32_t projected_peers(const struct assignment *assignment, const struct owner *receiver,
                                uint32_t peers, uint32_t count) {
    const uint32_t load = receiver->load + count;
    const uint64_t projected = (uint64_t)peers * receiver->bounds.share_floor / load;
    return load >= receiver->bounds.share_floor
               ? peers
               : (uint32_t)(projected -
                            (uint64_t)excess((int64_t)projected, assignment->peers_max * 6 / 5));
}

static int64_t links_cost(const struct search *search, const struct move *move) {
    const struct assignment *assignment = search->assignment;
    const uint16_t *members = assignment->rows[move->cell / ROW_WIDTH].owners;
    const uint16_t donor = members[move->cell % ROW_WIDTH];
    const struct owner *receiver = &assignment->owners[move->receiver];
    uint32_t gained = 0;
    uint32_t lost = 0;
    int64_t per_move = MOVE_PRICE;
    int64_t cost = 0;
    for (uint32_t i = 0; i < assignment->width; i++) {
        if (members[i] == PARTITION_NO_OWNER || members[i] == donor) {
            continue;
        }
        const struct owner *other = &assignment->owners[members[i]];
        const struct link *to = owner_link(other, move->receiver);
        const struct link *from = donor != PARTITION_NO_OWNER ? owner_link(other, donor) : NULL;
        const bool is_removed = from != NULL && from->shared <= move->count;
        cost +=
            heavy_price(assignment, other, receiver, (to != NULL ? to->shared : 0) + move->count);
        if (from != NULL) {
            cost -= heavy_price(assignment, other, &assignment->owners[donor],
                                from->shared - move->count / 2);
        }
        if (is_removed) {
            per_move -= link_price(assignment, assignment->owners[donor].peers_count - lost++);
            per_move -= to != NULL ? link_price(assignment, other->peers_count) : 0;
        }
        if (to == NULL) {
            gained++;
            per_move += link_price(
                assignment,
                projected_peers(assignment, receiver, receiver->peers_count + gained, move->count));
            cost += receiver->peers_count + gained > assignment->peers_max ? PEERS_PENALTY : 0;
        }
        if (to == NULL && !is_removed) {
            per_move += link_price(assignment, other->peers_count + 1u);
            cost += other->peers_count >= assignment->peers_max ? PEERS_PENALTY : 0;
        }
    }
    return cost + per_move * search->mean_piece / move->count;
}

/* The receiver's fill, plus half of any overshoot, minus the same for the donor. Fill above FULL
 * counts twice more, because the busiest member limits the cluster. */
static int64_t load_cost(const struct owner *donor, const struct owner *receiver, uint32_t count) {
    const int64_t before = owner_fill(receiver);
    int64_t cost =
        before + excess(before + count * receiver->step, before > FULL ? before : FULL) / 2;
    cost += 2 * excess(before + count * receiver->step, FULL);
    cost += receiver->load + count > receiver->bounds.high ? ABOVE_HIGH_PRICE : 0;
    cost += receiver->load + count > receiver->bounds.highest ? OVERLOAD_PENALTY : 0;
    if (donor != NULL) {
        const int64_t fill = owner_fill(donor);
        cost -= excess(fill, FULL) * 2;
        cost -= fill - excess(fill < FULL ? fill : FULL, fill - count * donor->step) / 2;
    }
    return cost;
}

/* Updates `best` if moving some of the group to this member is cheaper. */
static void consider(const struct search *search, struct group group, uint16_t member,
                     struct move *best) {
    const struct assignment *assignment = search->assignment;
    const struct owner *receiver = &assignment->owners[member];
    const uint16_t from = owner_of(assignment, group.cell);
    const struct owner *donor = from != PARTITION_NO_OWNER ? &assignment->owners[from] : NULL;
    if ((receiver->load >= receiver->bounds.highest && !search->may_overload) ||
        (donor != NULL && assignment->shares->of[member].only_fills) ||
        !assignment_fits(assignment, group.cell, member)) {
        return;
    }
    /* Three sizes, which leave both members ever further from their shares. */
    const struct bounds *to = &receiver->bounds;
    const uint32_t ceilings[] = {to->share_ceiling, to->high, to->highest};
    const struct bounds *left = donor != NULL ? &donor->bounds : to;
    const uint32_t floors[] = {left->share_floor, left->low, left->lowest};
    const uint32_t piece = group.count <= receiver->piece * 3 / 2 ? group.count : receiver->piece;
    uint32_t tried = 0;
    for (uint32_t i = 0; i < 3; i++) {
        struct move move = {.cell = group.cell, .receiver = member};
        move.count =
            min_of(min_of(piece, search->size_max), (uint32_t)excess(ceilings[i], receiver->load));
        if (i == 2 && move.count == 0 && search->may_overload) {
            move.count = 1;
        }
        if (donor != NULL) {
            move.count = min_of(move.count, (uint32_t)excess(donor->load, floors[i]));
        }
        if (move.count > tried) {
            tried = move.count;
            move.cost = load_cost(donor, receiver, move.count);
            move.cost +=
                donor != NULL && displaces_first(assignment, move.cell) ? FIRST_OWNER_PRICE : 0;
            /* Filling a vacancy removes no link, so links can only add to its cost. */
            move.cost += donor != NULL || move.cost < best->cost ? links_cost(search, &move) : 0;
            *best = move.cost < best->cost ? move : *best;
        }
    }
}

static void shortlist_add(struct shortlist *list, uint32_t size, uint16_t member, int64_t key) {
    uint32_t i = list->count < size ? list->count++ : size - 1;
    for (; i > 0 && list->keys[i - 1] > key; i--) {
        list->members[i] = list->members[i - 1];
        list->keys[i] = list->keys[i - 1];
    }
    list->members[i] = member;
    list->keys[i] = key;
}

/* Lists the emptiest (sign 1) or fullest (sign -1) members of a sample. They must fit `cell`,
 * unless that is NO_CELL, and be able to exchange partitions with `partner`, unless that is
 * NULL. */
static void sample(struct search *search, int64_t sign, uint32_t cell, const struct owner *partner,
                   struct shortlist *list) {
    const struct assignment *assignment = search->assignment;
    const struct partition_shares *shares = assignment->shares;
    /* Only a row that is still uneven can then move a replica to another zone. */
    const bool is_zone_fixed = shares->are_zones_fixed && !assignment->has_uneven_rows;
    ASSERT(shares->owners > 0 && search->shortlist_size > 0);
    const uint32_t stride = SAMPLE_STRIDE % shares->owners;
    list->count = 0;
    for (uint32_t i = 0; i < shares->owners && (i < search->sample_size || list->count == 0); i++) {
        search->cursor += stride;
        search->cursor -= search->cursor >= shares->owners ? shares->owners : 0;
        const uint16_t member = shares->by_zone[search->cursor].member;
        const struct owner *owner = &assignment->owners[member];
        const int64_t key = sign * owner_fill(owner);
        if ((list->count < search->shortlist_size || key < list->keys[list->count - 1]) &&
            (partner == NULL || !is_zone_fixed || owner->zone == partner->zone) &&
            (cell == NO_CELL || assignment_fits(assignment, cell, member))) {
            shortlist_add(list, search->shortlist_size, member, key);
        }
    }
}

/* Considers the shortlist, and the peers of the group's owners, which need fewer new links. */
static void find_receiver(const struct search *search, struct group group,
                          const struct shortlist *list, struct move *best) {
    const struct assignment *assignment = search->assignment;
    for (uint32_t i = 0; i < list->count; i++) {
        consider(search, group, list->members[i], best);
    }
    const uint16_t *members = assignment->rows[group.cell / ROW_WIDTH].owners;
    for (uint32_t i = 0; i < assignment->width && list->count == search->shortlist_size; i++) {
        if (members[i] != PARTITION_NO_OWNER && i != group.cell % ROW_WIDTH) {
            const struct owner *other = &assignment->owners[members[i]];
            for (uint32_t j = 0; j < other->peers_count; j++) {
                consider(search, group, other->peers[j], best);
            }
        }
    }
}

static uint32_t list_groups(const struct assignment *assignment, const struct owner *owner,
                            struct group groups[GROUPS_MAX]) {
    uint64_t hashes[GROUPS_MAX];
    uint32_t count = 0;
    for (uint32_t cell = owner->first_cell; cell != NO_CELL; cell = assignment->next_cell[cell]) {
        const uint64_t hash = group_of_cell(assignment, cell);
        uint32_t i = count;
        while (i > 0 && hashes[i - 1] != hash) {
            i--;
        }
        if (i > 0) {
            groups[i - 1].count++;
        } else if (count < GROUPS_MAX) {
            hashes[count] = hash;
            groups[count] = (struct group){.cell = cell, .count = 1};
            count++;
        }
    }
    return count;
}

static struct move best_push(struct search *search, uint16_t member) {
    const struct owner *donor = &search->assignment->owners[member];
    struct group groups[GROUPS_MAX];
    const uint32_t count = list_groups(search->assignment, donor, groups);
    struct shortlist list;
    sample(search, 1, NO_CELL, donor, &list);
    struct move best = {.cost = NO_MOVE};
    for (uint32_t i = 0; i < count; i++) {
        find_receiver(search, groups[i], &list, &best);
    }
    return best;
}

static void consider_donor(const struct search *search, uint16_t donor, uint16_t receiver,
                           struct move *best) {
    struct group groups[GROUPS_MAX];
    const uint32_t count =
        list_groups(search->assignment, &search->assignment->owners[donor], groups);
    for (uint32_t i = 0; i < count; i++) {
        consider(search, groups[i], receiver, best);
    }
}

static struct move best_pull(struct search *search, uint16_t member) {
    const struct assignment *assignment = search->assignment;
    const struct owner *receiver = &assignment->owners[member];
    struct shortlist list;
    sample(search, -1, NO_CELL, receiver, &list);
    struct move best = {.cost = NO_MOVE};
    for (uint32_t i = 0; i < list.count; i++) {
        consider_donor(search, list.members[i], member, &best);
    }
    /* If links are scarce, look among the partitions of its peers, which need fewer new ones. */
    const bool is_scarce = best.cost >= OVERLOAD_PENALTY / 2 ||
                           projected_peers(assignment, receiver, receiver->peers_count + 2u, 1) >
                               assignment->peers_max * 4 / 5;
    for (uint32_t i = 0; is_scarce && i < receiver->peers_count; i++) {
        struct group groups[GROUPS_MAX];
        const uint32_t count =
            list_groups(assignment, &assignment->owners[receiver->peers[i]], groups);
        for (uint32_t j = 0; j < count * assignment->width; j++) {
            struct group group = groups[j / assignment->width];
            group.cell = group.cell / ROW_WIDTH * ROW_WIDTH + j % assignment->width;
            consider(search, group, member, &best);
        }
    }
    return best;
}

static void make_move(struct assignment *assignment, struct move move) {
    const uint64_t group = group_of_cell(assignment, move.cell);
    uint32_t *next = &assignment->owners[owner_of(assignment, move.cell)].first_cell;
    while (*next != NO_CELL && move.count > 0) {
        const uint32_t cell = *next;
        /* The rules are checked again, because two groups could have the same hash. */
        if (group_of_cell(assignment, cell) == group &&
            assignment_fits(assignment, cell, move.receiver)) {
            *next = assignment->next_cell[cell];
            assignment_give(assignment, cell, move.receiver);
            move.count--;
        } else {
            next = &assignment->next_cell[cell];
        }
    }
}

static uint32_t vacant_cell(const struct assignment *assignment, uint16_t partition) {
    for (uint32_t i = 0; i < assignment->width; i++) {
        if (assignment->rows[partition].owners[i] == PARTITION_NO_OWNER) {
            return (uint32_t)partition * ROW_WIDTH + i;
        }
    }
    return NO_CELL;
}

/* Fills one vacancy in each of the first few partitions of the list. */
static void fill_piece(struct search *search, const uint64_t *partitions, uint32_t count) {
    struct assignment *assignment = search->assignment;
    const uint64_t hash = assignment->group_of[(uint16_t)partitions[0]];
    struct group group = {.cell = vacant_cell(assignment, (uint16_t)partitions[0])};
    while (group.count < min_of(count, 8 * search->mean_piece) &&
           assignment->group_of[(uint16_t)partitions[group.count]] == hash) {
        group.count++;
    }
    struct shortlist list;
    sample(search, 1, group.cell, NULL, &list);
    struct move best = {.cost = NO_MOVE};
    find_receiver(search, group, &list, &best);
    /* Before accepting a last resort, try every member. */
    const uint32_t owners = assignment->shares->owners;
    const bool is_stuck = best.cost >= OVERLOAD_PENALTY && search->sample_size >= owners;
    for (uint32_t i = 0; is_stuck && i < owners; i++) {
        consider(search, group, assignment->shares->by_zone[i].member, &best);
    }
    for (uint32_t i = 0; i < best.count; i++) {
        const uint32_t cell = vacant_cell(assignment, (uint16_t)partitions[i]);
        if (cell != NO_CELL && assignment_fits(assignment, cell, best.receiver)) {
            assignment_give(assignment, cell, best.receiver);
        }
    }
}

/* Always completes: a row that obeys the zone rule has a member that fits its next vacancy. */
static void fill_vacancies(struct search *search) {
    struct assignment *assignment = search->assignment;
    uint32_t count = 0;
    for (uint32_t i = 0; i < assignment->partitions; i++) {
        if (vacant_cell(assignment, (uint16_t)i) != NO_CELL) {
            assignment->scratch[count++] = assignment->group_of[i] << 16 | i;
        }
    }
    assignment_sort_scratch(assignment, count);
    search->may_overload = true;
    for (uint32_t i = 0; i < count; i++) {
        while (vacant_cell(assignment, (uint16_t)assignment->scratch[i]) != NO_CELL) {
            fill_piece(search, &assignment->scratch[i], count - i);
        }
    }
    search->may_overload = false;
}

/* Brings a member that has joined, or gained weight, up to its share. */
static void fill_member(struct search *search, uint16_t member) {
    const struct owner *owner = &search->assignment->owners[member];
    while (owner->load < owner->bounds.share_floor) {
        search->size_max = owner->bounds.share_floor - owner->load;
        const struct move move = best_pull(search, member);
        /* Exceed the limit on peers only for a member that would otherwise stay half empty. */
        const int64_t cost_max = owner_fill(owner) < FULL * 3 / 5  ? NO_MOVE
                                 : owner->load < owner->bounds.low ? OVERLOAD_PENALTY / 2
                                                                   : 0;
        if (move.cost >= cost_max) {
            return;
        }
        make_move(search->assignment, move);
    }
}

/* Brings a member down to its highest load, unless that would exceed the movement budget. */
static void relieve_member(struct search *search, uint16_t member, int64_t moved_max) {
    struct assignment *assignment = search->assignment;
    const struct owner *owner = &assignment->owners[member];
    while (owner->load > owner->bounds.highest && assignment->moved < moved_max) {
        const uint32_t affordable = min_of((uint32_t)(moved_max - assignment->moved),
                                           owner->load - owner->bounds.highest + 1);
        search->size_max = moved_max == UNLIMITED ? UNLIMITED : affordable;
        const struct move move = best_push(search, member);
        if (move.cost >= (moved_max == UNLIMITED ? NO_MOVE : PEERS_PENALTY / 2)) {
            return;
        }
        make_move(assignment, move);
    }
}

/* How much an optional move could help the member, in the units of a cost. */
static int64_t stress_of(const struct assignment *assignment, const struct owner *owner) {
    int64_t heaviest = 0;
    for (uint32_t i = 0; i < owner->peers_count; i++) {
        const int64_t price = heavy_price(assignment, owner, owner, owner->links[i].shared);
        heaviest = price > heaviest ? price : heaviest;
    }
    return excess(owner_fill(owner), FULL) * 8 + excess(FULL, owner_fill(owner)) + heaviest +
           link_price(assignment, owner->peers_count);
}

/* Spends the rest of the movement budget on the members that are closest to some limit, so that
 * later changes are not forced to move more. */
static void improve(struct search *search, int64_t moved_max) {
    struct assignment *assignment = search->assignment;
    const struct partition_shares *shares = assignment->shares;
    for (uint32_t i = 0; i < shares->owners; i++) {
        const uint16_t member = shares->by_zone[i].member;
        const int64_t stress = stress_of(assignment, &assignment->owners[member]);
        assignment->scratch[i] = (uint64_t)(stress / (PERMILLE / 8)) << 16 | member;
    }
    assignment_sort_scratch(assignment, shares->owners);
    uint32_t failures = 0;
    for (uint32_t i = shares->owners;
         i-- > 0 && failures < FAILURES_MAX && assignment->moved < moved_max;) {
        const uint16_t member = (uint16_t)assignment->scratch[i];
        const struct owner *owner = &assignment->owners[member];
        search->size_max = (uint32_t)(moved_max - assignment->moved);
        const struct move move =
            owner->load < owner->bounds.low ? best_pull(search, member) : best_push(search, member);
        failures++;
        if (move.cost < -OPTIONAL_GAIN_MIN) {
            make_move(assignment, move);
            failures = 0;
        }
    }
}

static void fill_members(struct search *search) {
    const struct assignment *assignment = search->assignment;
    const struct partition_shares *shares = assignment->shares;
    uint16_t emptiest = shares->by_zone[0].member;
    for (uint64_t i = 0; i < shares->owners; i++) {
        const uint16_t member = shares->by_zone[i * SAMPLE_STRIDE % shares->owners].member;
        const struct owner *owner = &assignment->owners[member];
        if (owner->load < owner->bounds.starved) {
            fill_member(search, member);
        } else if (owner->peers_count < assignment->peers_max &&
                   owner_fill(owner) < owner_fill(&assignment->owners[emptiest])) {
            emptiest = member;
        }
    }
    /* A small increase in weight leaves no member starved, but must still take effect. */
    if (assignment->moved == 0 &&
        assignment->owners[emptiest].load < assignment->owners[emptiest].bounds.lowest) {
        fill_member(search, emptiest);
    }
}

void assignment_move_replicas(struct assignment *assignment) {
    const struct partition_shares *shares = assignment->shares;
    const uint32_t mean_load = assignment->partitions * assignment->width / shares->owners;
    int64_t lacking = 0;
    for (uint32_t i = 0; i < shares->members_count; i++) {
        lacking += excess(assignment->owners[i].bounds.starved, assignment->owners[i].load);
    }
    const bool is_large = lacking > (int64_t)LARGE_CHANGE_MEMBERS * (mean_load + 1);
    struct search search = {.assignment = assignment,
                            .sample_size = is_large ? 8 * SHORTLIST_MAX : shares->owners,
                            .shortlist_size = is_large ? SHORTLIST_MAX / 4 : SHORTLIST_MAX,
                            .size_max = UNLIMITED,
                            .mean_piece = mean_load / PIECES_PER_MEMBER + 1};
    fill_vacancies(&search);
    fill_members(&search);
    /* A member that is far above its share has lost weight. */
    for (uint32_t i = 0; i < shares->members_count; i++) {
        if (owner_fill(&assignment->owners[i]) > FULL + assignment->tolerance * 3 / 2) {
            relieve_member(&search, (uint16_t)i, UNLIMITED);
        }
    }
    const int64_t necessary = assignment->moved;
    for (uint32_t i = 0; i < shares->members_count; i++) {
        relieve_member(&search, (uint16_t)i,
                       necessary > 0 ? necessary * (100 + RELIEF_PERCENT) / 100 : UNLIMITED);
    }
    if (!assignment->keeps_order) { /* optional moves would displace first owners */
        improve(&search, necessary * (100 + SPARE_PERCENT) / 100);
    }
}
