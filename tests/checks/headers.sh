#!/usr/bin/env bash
# headers.sh BUILD: the examples at the heads of public headers are compiled, strictly, and run with a
# node that has the tags that they look for.
. "$(dirname "$0")/common.sh"
build=$(cd "$1" && pwd)

# example HEADER: the indented lines of its first comment.
example() { sed -n -e '/\*\//q' -e 's/^ \*     //p' "$top/include/henge/$1.h"; }

{
    cat <<'END'
#include <henge/henge.h>
#include <henge/inline.h>
#include <stdio.h>

static void close_link(void *link) {
    printf("%s is closed\n", (const char *)link);
}

static bool is_running = true;
static void fetch_begin(const struct henge_transfer_event *event) {
    printf("fetch from %u members\n", event->sources_count);
}
static void fetch_end(uint64_t id) {
    printf("transfer %u is cancelled\n", (unsigned)id);
}
static void delete_keys(uint64_t after, uint64_t until) {
    printf("delete %u\n", (unsigned)(until - after));
}
END
    echo 'static int address(void) {'
    example address
    echo 'return 0; }'
    echo 'static int members(const struct henge_view *view) {'
    example members
    echo 'return 0; }'
    echo 'static int inline_owner(struct henge_reader *reader) {'
    example inline
    echo 'return 0; }'
    echo 'static int connections(struct henge_node *node, struct henge_member member,'
    echo '    struct henge_selection selection, void *link, uint64_t now_ns) {'
    example connections
    cat <<'END'
    henge_connections_destroy(connections);
    return 0;
}
static int transfers(struct henge_transfers *transfers, uint64_t now_ns) {
END
    example transfers
    cat <<'END'
    return next_ns <= now_ns;
}
#ifndef WITHOUT_REPLICATION
static int topology(struct henge_topology *topology, uint64_t now_ns) {
    uint64_t next_ns;
END
    example topology | sed 's/^ *[.][.][.] .*//'
    cat <<'END'
    henge_topology_destroy(topology);
    return next_ns < now_ns;
}
#endif

int main(void) {
    static const char *const settings[][2] = {{"name", "a"}, {"bind", "127.0.0.1:0"},
        {"insecure", "yes"}, {"role", "storage"}, {"meta", "disk=ssd"}, {"vnodes", "1"},
        {"transport", "memory"}};
    struct henge_config config;
    struct henge_node *node;
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_selection selection;
    struct henge_member member;
    const struct henge_transfers_options in_memory = {.size_bytes = sizeof(in_memory),
                                                      .is_empty = true};
    struct henge_transfers *keys;
    char link[] = "link";
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        if (henge_config_set(&config, settings[i][0], settings[i][1], NULL, 0) != HENGE_OK) {
            return 1;
        }
    }
    if (henge_open(&config, NULL, 0, &node, NULL, 0) != HENGE_OK ||
        henge_reader_create(node, "test", &reader) != HENGE_OK ||
        henge_selection_parse("role=storage", &selection, NULL, 0) != HENGE_OK) {
        return 1;
    }
    henge_reader_begin(reader, &view);
    int code = address() + members(view) + (henge_members_find(view, "a", &member) != HENGE_OK);
    henge_reader_end(reader);
    code += inline_owner(reader);
    code += connections(node, member, selection, link, 1);
    member.generation++;
    code += connections(node, member, selection, link, 1);
    henge_reader_destroy(reader);
    code += henge_transfers_create(node, &in_memory, &keys) != HENGE_OK;
    code += transfers(keys, 1) + transfers(keys, 2000000000) + !is_running;
    henge_transfers_destroy(keys);
#ifndef WITHOUT_REPLICATION
    struct henge_topology *managed;
    code += henge_topology_create(node, NULL, &managed, NULL, 0) != HENGE_OK || topology(managed, 1);
#endif
    henge_close(node, 0);
    return code;
}
END
} >"$scratch/examples.c"
cat >"$scratch/expected" <<'END'
10.0.0.5:7946
a is ALIVE
a has disk ssd
user:17 is in slot 0
1 connections to storage nodes
link is closed
0 connections to storage nodes
fetch from 0 members
fetch from 0 members
END
expect 0 "" gcc -std=c11 -Wall -Wextra -Wpedantic -Wconversion -Wshadow -Werror -I "$top/include" \
    ${WITHOUT_REPLICATION:+-DWITHOUT_REPLICATION} "$scratch/examples.c" -o "$scratch/examples" -L "$build" -lhenge
expect 0 "" env LD_LIBRARY_PATH="$build" "$scratch/examples"
printf '%s\n' "$said" | diff "$scratch/expected" - || fail "the examples print something else"
finish
