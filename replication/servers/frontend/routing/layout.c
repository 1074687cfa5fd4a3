/* layout.c - the CLUSTER command, which tells clients which member serves each slot.
 *
 * Clients expect a node to have one role, whereas a member is the primary of some slots and a
 * replica of others. So every member appears as a primary without replicas. Every slot is always
 * assigned, because many clients reject a table that has gaps: this member stands in for a primary
 * that it cannot reach. In a minority it would attract commands that it cannot serve, and its epoch
 * may be outdated, so it then gives no table, and the client asks another member. */
#include "replication/servers/frontend/access/credentials.h"
#include "replication/servers/frontend/routing/departure.h"
#include "replication/servers/frontend/routing/moves.h"
#include "replication/servers/frontend/routing/routing.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ID_BYTES = 41, LINE_BYTES = 512 };

struct range {
    uint16_t first, last, member;
};

struct layout {
    const struct henge_view *view;
    struct endpoint self;
    bool is_resp3, is_cluster_port, is_in_minority;
    size_t count, members;
    struct range ranges[SLOTS + 1]; /* sorted by member, and then by slot */
};

static int compare_ranges(const void *left, const void *right) {
    const struct range *a = left, *b = right;
    return a->member != b->member ? a->member - b->member : a->first - b->first;
}

/* Returns the index that follows the ranges of the member at `index`. */
static size_t member_end(const struct layout *layout, size_t index) {
    size_t end = index;
    while (end < layout->count && layout->ranges[end].member == layout->ranges[index].member) {
        end++;
    }
    return end;
}

/* A primary that has been replaced no longer counts. */
static bool reaches_most_primaries(const struct henge_view *view) {
    uint8_t is_counted[HENGE_NO_SLOT / 8 + 1] = {0};
    size_t primaries = 0, alive = 0;
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        const uint32_t member = henge_view_primary(view, (uint64_t)slot << (64 - SLOT_BITS), NULL);
        if (member != HENGE_NO_SLOT && (is_counted[member / 8] & 1 << member % 8) == 0) {
            is_counted[member / 8] |= (uint8_t)(1 << member % 8);
            primaries++;
            alive += henge_view_is_up(view, member);
        }
    }
    return 2 * alive > primaries;
}

static void find_ranges(struct layout *layout) {
    struct endpoint endpoint;
    uint32_t previous = HENGE_NO_SLOT;
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        const uint32_t member = routing_member(layout->view, slot);
        if (member != previous) {
            const bool is_known = endpoint_find(layout->view, member, &endpoint);
            layout->ranges[layout->count++] = (struct range){
                .first = (uint16_t)slot,
                .member = (uint16_t)(is_known ? member : henge_view_self(layout->view))};
        }
        layout->ranges[layout->count - 1].last = (uint16_t)slot;
        previous = member;
    }
    qsort(layout->ranges, layout->count, sizeof(layout->ranges[0]), compare_ranges);
    for (size_t i = 0; i < layout->count; i = member_end(layout, i)) {
        layout->members++;
    }
}

static struct endpoint endpoint_at(const struct layout *layout, size_t index) {
    struct endpoint endpoint;
    return endpoint_find(layout->view, layout->ranges[index].member, &endpoint) ? endpoint
                                                                                : layout->self;
}

/* Call it while the ranges are sorted by member. Never returns 0. */
static uint64_t digest_members(const struct layout *layout) {
    uint64_t digest = 0;
    struct henge_member member;
    for (size_t i = 0; i < layout->count; i = member_end(layout, i)) {
        if (henge_members_by_slot(layout->view, layout->ranges[i].member, &member) == HENGE_OK) {
            digest += henge_ring_hash(member.name, strlen(member.name));
        }
    }
    return digest | 1;
}

bool layout_is_outdated(const struct session *session, const struct henge_view *view) {
    if (session->table_members == 0) {
        return false;
    }
    struct layout *layout = allocate(sizeof(*layout));
    layout->view = view;
    find_ranges(layout);
    const bool is_outdated = digest_members(layout) != session->table_members;
    free(layout);
    return is_outdated;
}

/* A later SCAN has to cover the members that this table leaves out. */
static void note_table(struct session *session, const struct layout *layout) {
    session->table_members = digest_members(layout);
    if (routing_stands_in(layout->view)) {
        moves_note_incomplete_table(session->clients->now_ms);
    }
}

/* A node ID is 40 hexadecimal digits. It is derived from the name, so it survives a restart. */
static const char *id_of(const struct endpoint *endpoint, char id[ID_BYTES]) {
    const uint64_t first = henge_ring_hash(endpoint->name, strlen(endpoint->name));
    const uint64_t second = henge_ring_hash(endpoint->name, strlen(endpoint->name) + 1);
    snprintf(id, ID_BYTES, "%016" PRIx64 "%016" PRIx64 "%08" PRIx32, first, second,
             (uint32_t)(first ^ second));
    return id;
}

__attribute__((format(printf, 2, 3))) static void print(struct buffer *text, const char *format,
                                                        ...) {
    va_list arguments;
    va_start(arguments, format);
    text->end += (size_t)vsnprintf(buffer_reserve(text, LINE_BYTES), LINE_BYTES, format, arguments);
    va_end(arguments);
}

static void write_and_free(struct buffer *out, struct buffer *text) {
    resp_write_value(out, buffer_bytes(text), buffer_size(text));
    buffer_free(text);
}

/* --- The subcommands --- */
static int compare_slots(const void *left, const void *right) {
    return ((const struct range *)left)->first - ((const struct range *)right)->first;
}

static void write_slots(struct layout *layout, struct buffer *out) {
    char id[ID_BYTES];
    qsort(layout->ranges, layout->count, sizeof(layout->ranges[0]), compare_slots);
    resp_write_number(out, '*', layout->count);
    for (size_t i = 0; i < layout->count; i++) {
        const struct endpoint endpoint = endpoint_at(layout, i);
        resp_write_number(out, '*', 3);
        resp_write_number(out, ':', layout->ranges[i].first);
        resp_write_number(out, ':', layout->ranges[i].last);
        resp_write_number(out, '*', 4);
        resp_write_string(out, endpoint.host);
        resp_write_number(out, ':', endpoint.cluster_port);
        resp_write_string(out, id_of(&endpoint, id));
        resp_write_map(out, 0, layout->is_resp3);
    }
}

static void write_shard_node(const struct layout *layout, const struct endpoint *endpoint,
                             struct buffer *out) {
    char id[ID_BYTES];
    const char *const strings[][2] = {{"id", id_of(endpoint, id)},
                                      {"ip", endpoint->host},
                                      {"endpoint", endpoint->host},
                                      {"role", "master"},
                                      {"health", "online"}};
    const size_t count = sizeof(strings) / sizeof(strings[0]);
    resp_write_map(out, count + 2 + credentials_require_tls(), layout->is_resp3);
    for (size_t i = 0; i < count; i++) {
        resp_write_string(out, strings[i][0]);
        resp_write_string(out, strings[i][1]);
    }
    resp_write_string(out, "port");
    resp_write_number(out, ':', endpoint->cluster_port);
    if (credentials_require_tls()) { /* some clients read only this one, and others only `port` */
        resp_write_string(out, "tls-port");
        resp_write_number(out, ':', endpoint->cluster_port);
    }
    resp_write_string(out, "replication-offset");
    resp_write_number(out, ':', 0);
}

static void write_shards(struct layout *layout, struct buffer *out) {
    resp_write_number(out, '*', layout->members);
    for (size_t i = 0; i < layout->count;) {
        const struct endpoint endpoint = endpoint_at(layout, i);
        const size_t end = member_end(layout, i);
        resp_write_map(out, 2, layout->is_resp3);
        resp_write_string(out, "slots");
        resp_write_number(out, '*', 2 * (end - i));
        for (; i < end; i++) {
            resp_write_number(out, ':', layout->ranges[i].first);
            resp_write_number(out, ':', layout->ranges[i].last);
        }
        resp_write_string(out, "nodes");
        resp_write_number(out, '*', 1);
        write_shard_node(layout, &endpoint, out);
    }
}

/* Clients take `myself` to be the address that they have connected to, so the list has the kind of
 * port on which it was requested. */
static void print_node(const struct layout *layout, const struct endpoint *endpoint,
                       struct buffer *text) {
    char id[ID_BYTES];
    print(text, "%s %s:%u@0 %smaster - 0 0 %" PRIu64 " connected", id_of(endpoint, id),
          endpoint->host, layout->is_cluster_port ? endpoint->cluster_port : endpoint->plain_port,
          strcmp(endpoint->name, layout->self.name) == 0 ? "myself," : "",
          henge_view_epoch(layout->view));
}

static bool lists_self(const struct layout *layout) {
    for (size_t i = 0; i < layout->count; i++) {
        if (layout->ranges[i].member == henge_view_self(layout->view)) {
            return true;
        }
    }
    return false;
}

static void write_nodes(struct layout *layout, struct buffer *out) {
    struct buffer text = {0};
    for (size_t i = 0; i < layout->count;) {
        const struct endpoint endpoint = endpoint_at(layout, i);
        print_node(layout, &endpoint, &text);
        for (const size_t end = member_end(layout, i); i < end; i++) {
            print(&text, " %u", layout->ranges[i].first);
            if (layout->ranges[i].last != layout->ranges[i].first) {
                print(&text, "-%u", layout->ranges[i].last);
            }
        }
        print(&text, "\n");
    }
    if (!lists_self(layout)) {
        print_node(layout, &layout->self, &text);
        print(&text, "\n");
    }
    write_and_free(out, &text);
}

static void write_info(struct layout *layout, struct buffer *out) {
    const uint64_t epoch = henge_view_epoch(layout->view);
    struct buffer text = {0};
    print(&text,
          "cluster_state:%s\r\ncluster_slots_assigned:%d\r\ncluster_slots_ok:%d\r\n"
          "cluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:%zu\r\n"
          "cluster_size:%zu\r\ncluster_current_epoch:%" PRIu64 "\r\ncluster_my_epoch:%" PRIu64
          "\r\n",
          layout->is_in_minority ? "fail" : "ok", SLOTS, SLOTS,
          layout->members + !lists_self(layout), layout->members, epoch, epoch);
    write_and_free(out, &text);
}

static void write_id(struct layout *layout, struct buffer *out) {
    char id[ID_BYTES];
    resp_write_string(out, id_of(&layout->self, id));
}

/* After MOVED, node-redis asks the same member for the table. If that lacks the member, it closes
 * the connection, and fails the commands that it has sent meanwhile. An empty range prevents that.
 * Other libraries do not need one, and might reject it.
 *
 * Before version 5, node-redis never reconnects to a member that it has asked for the table. It has
 * to forget this one, or it would fail all commands for it after the restart. */
static bool needs_empty_range(const struct session *session) {
    return session->is_node_redis && session->library_major >= 5 && departure_has_begun();
}

static void list_self_without_slots(struct layout *layout) {
    layout->ranges[layout->count++] =
        (struct range){.first = 1, .last = 0, .member = (uint16_t)henge_view_self(layout->view)};
}

struct subcommand {
    const char *name;
    void (*write)(struct layout *layout, struct buffer *out);
    bool is_table;
};

static void answer(struct session *session, const struct subcommand *subcommand,
                   struct buffer *out) {
    struct henge_reader *reader = session->clients->routing->reader;
    struct layout *layout = allocate(sizeof(*layout));
    layout->is_resp3 = session->replies.is_resp3;
    layout->is_cluster_port = session->replies.is_cluster_port;
    henge_reader_begin(reader, &layout->view);
    layout->is_in_minority = !reaches_most_primaries(layout->view);
    if (layout->is_in_minority && subcommand->is_table) {
        resp_write_text(out, "-CLUSTERDOWN this member reaches too few of the others; ask another");
    } else if (endpoint_find(layout->view, henge_view_self(layout->view), &layout->self)) {
        find_ranges(layout);
        if (subcommand->is_table) {
            note_table(session, layout);
        }
        if (subcommand->write == write_slots && needs_empty_range(session)) {
            list_self_without_slots(layout);
        }
        subcommand->write(layout, out);
    } else {
        resp_write_text(out,
                        "-CLUSTERDOWN the metadata of this member lacks its ports; restart it");
    }
    henge_reader_end(reader);
    free(layout);
}

void layout_command(struct session *session, const struct command *command) {
    static const struct subcommand subcommands[] = {{"slots", write_slots, true},
                                                    {"shards", write_shards, true},
                                                    {"nodes", write_nodes, true},
                                                    {"info", write_info, false},
                                                    {"myid", write_id, false}};
    struct buffer *out = replies_now(&session->replies);
    if (session->clients->routing == NULL) {
        resp_write_text(out, ROUTING_DISABLED);
        return;
    }
    for (size_t i = 0; i < sizeof(subcommands) / sizeof(subcommands[0]); i++) {
        if (command->count == 2 && resp_is_word(command->arguments[1], subcommands[i].name)) {
            answer(session, &subcommands[i], out);
            return;
        }
    }
    if (command->count == 3 && resp_is_word(command->arguments[1], "keyslot")) {
        resp_write_number(out, ':', slot_of(command->arguments[2]));
    } else {
        resp_write_text(
            out,
            "-ERR unknown subcommand or wrong number of arguments; kv supports CLUSTER SLOTS, SHARDS, NODES, INFO, MYID and KEYSLOT");
    }
}
