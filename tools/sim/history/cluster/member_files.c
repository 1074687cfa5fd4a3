/* tools/sim/history/cluster/member_files.c - see member_files.h. */
#include "tools/sim/history/cluster/member_files.h"
#include "admin/events/known_members.h"
#include "base/assert.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The list is large, and is reread from its file each time, so all machines share one. */
static struct former_members *former_open(const struct henge_config *config) {
    static struct former_members former;
    former.count = former.down_count = 0;
    former_members_open(&former, config);
    return &former;
}

void member_files_load(const struct henge_config *config, struct henge_node *node) {
    struct known_members known;
    struct former_members *former = former_open(config);
    known_members_open(&known, config, node, former);
}

static void write_document(const char *path, json_t *document) {
    const int result = json_dump_file(document, path, JSON_COMPACT);
    ASSERT(result == 0);
    json_decref(document);
}

void member_files_save(const struct henge_config *config, struct henge_node *node,
                       struct henge_reader *reader, uint64_t wall_ms, uint64_t uptime_ms) {
    const struct henge_view *view;
    struct former_members *former = former_open(config);
    henge_reader_begin(reader, &view);
    former_members_sync(former, node, view, wall_ms);
    henge_reader_end(reader);
    write_document(former->path, former_members_json(former, wall_ms));

    struct known_members known = {.node = node, .former = former, .missing_due_ms = UINT64_MAX};
    memcpy(known.label, config->label, sizeof(known.label));
    snprintf(known.path, sizeof(known.path), "%s/%s.members", config->data_dir, config->name);
    /* During the grace period, the file is the only record of the members not yet seen. */
    if (uptime_ms > HENGE_MISSING_GRACE_MS + 1000 || access(known.path, F_OK) != 0) {
        write_document(known.path, known_members_update(&known, reader, wall_ms, true));
    }
}
