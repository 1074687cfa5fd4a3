/* old_state write|read|declare DIRECTORY - checks that the transfers' state file survives a change
 * of release. `write` leaves a file that names the member "holder", which has since gone. `read`
 * expects the transfers to wait for that member still, and `declare` does so with
 * has_quorum_writes. See programs.sh. */
#include <henge/henge.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { TICKS_MAX = 6000, STEADY_TICKS = 50, TICK_NS = 10000000 };

struct member {
    struct henge_node *node;
    struct henge_transfers *transfers;
};

static void require(bool holds, const char *what) {
    if (!holds) {
        fprintf(stderr, "old_state: %s\n", what);
        exit(1);
    }
}

static struct member start(const char *name, const char *directory, const struct member *seed,
                           bool declares) {
    struct henge_transfers_options options = {.size_bytes = sizeof(options), .settle_ms = 10};
    struct henge_config config;
    struct member member;
    henge_config_init(&config, HENGE_PRESET_LAN);
    snprintf(config.name, sizeof(config.name), "%s", name);
    snprintf(config.bind, sizeof(config.bind), "127.0.0.1:0");
    snprintf(config.data_dir, sizeof(config.data_dir), "%s", directory);
    config.insecure = true;
    options.is_empty = directory[0] == '\0';
    options.has_quorum_writes = declares;
    config.ring_policy = declares ? HENGE_RING_POLICY_STORAGE : config.ring_policy;
    if (seed != NULL) {
        const struct henge_address address = henge_node_address(seed->node);
        henge_address_format(&address, config.seeds[config.seeds_count++]);
    }
    require(henge_open(&config, NULL, 60000, &member.node, NULL, 0) == HENGE_OK,
            "the node does not start");
    require(henge_transfers_create(member.node, &options, &member.transfers) == HENGE_OK,
            "the transfers do not open");
    return member;
}

static void poll_member(const struct member *member) {
    struct henge_transfer_event event;
    struct timespec now;
    uint64_t next_ns;
    nanosleep(&(struct timespec){.tv_nsec = TICK_NS}, NULL);
    clock_gettime(CLOCK_MONOTONIC, &now);
    const uint64_t now_ns = (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
    require(henge_transfers_poll(member->transfers, now_ns, &next_ns) == HENGE_OK, "a poll fails");
    while (henge_transfers_next(member->transfers, &event) == HENGE_OK) {
        require(event.type != HENGE_TRANSFER_FETCH ||
                    henge_transfers_arrived(member->transfers, event.id) == HENGE_OK,
                "an arrival fails");
    }
}

/* A member whose ring does not have the other yet is complete by itself. */
static bool shares_data(const struct member *member) {
    struct henge_reader *reader;
    const struct henge_view *view;
    require(henge_reader_create(member->node, "state", &reader) == HENGE_OK, "there is no reader");
    henge_reader_begin(reader, &view);
    const size_t members = henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT));
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return members == 2 && henge_transfers_has(member->transfers, 0, 0);
}

int main(int argc, char **argv) {
    require(argc == 3, "usage: old_state write|read|declare DIRECTORY");
    const struct member own = start("own", argv[2], NULL, strcmp(argv[1], "declare") == 0);
    if (strcmp(argv[1], "write") == 0) {
        const struct member holder = start("holder", "", &own, false);
        for (int tick = 0, steady = 0; steady < STEADY_TICKS; tick++) {
            require(tick < TICKS_MAX, "the holder does not get its data");
            poll_member(&own);
            poll_member(&holder);
            steady = shares_data(&own) && shares_data(&holder) ? steady + 1 : 0;
        }
    } else {
        for (int tick = 0; tick < 50; tick++) {
            poll_member(&own);
        }
        require(!henge_transfers_has(own.transfers, 0, 0), "the holder has been forgotten");
    }
    henge_transfers_destroy(own.transfers);
    return 0; /* without a leave */
}
