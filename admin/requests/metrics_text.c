/* metrics_text.c - see metrics_text.h. */
#include "admin/requests/metrics_text.h"
#include "admin/requests/down_sample.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    LIBRARY_BYTES = 64 * 1024,
    DOWN_BYTES = 256 + DOWN_SAMPLE_MAX * (64 + 2 * HENGE_NAME_BYTES) /* a header and the samples */
};

void metrics_escaped_print(FILE *out, const char *text, bool is_quoted) {
    for (; *text != '\0'; text++) {
        if (*text == '\n' || *text == '\\' || (*text == '"' && is_quoted)) {
            fputc('\\', out);
        }
        fputc(*text == '\n' ? 'n' : *text, out);
    }
}

/* Member names contain no character that needs escaping in a label. */
static enum henge_status write_down_members(struct henge_node *node, char text_out[DOWN_BYTES]) {
    size_t capacity, count;
    enum henge_status status = henge_down_members_get(node, NULL, 0, &capacity);
    size_t used = (size_t)snprintf(text_out, DOWN_BYTES,
                                   "# HELP henge_member_down 1 for each of up to %d dead members; "
                                   "each node names a different sample.\n"
                                   "# TYPE henge_member_down gauge\n",
                                   DOWN_SAMPLE_MAX);
    if (status != HENGE_OK || capacity == 0) {
        return status;
    }
    struct henge_down_member *members = calloc(capacity, sizeof(*members));
    if (members == NULL) {
        return HENGE_NO_MEMORY;
    }
    members[0].size_bytes = sizeof(*members);
    status = henge_down_members_get(node, members, capacity, &count);
    if (status == HENGE_OK) {
        const char *self = henge_node_name(node);
        size_t indexes[DOWN_SAMPLE_MAX];
        /* More members may have died between the two calls. The next scrape includes them. */
        const size_t chosen =
            down_sample(self, members, count < capacity ? count : capacity, indexes);
        for (size_t i = 0; i < chosen; i++) {
            used += (size_t)snprintf(text_out + used, DOWN_BYTES - used,
                                     "henge_member_down{node=\"%s\",member=\"%s\"} 1\n", self,
                                     members[indexes[i]].name);
        }
    }
    free(members);
    return status;
}

enum henge_status metrics_text(struct henge_node *node, char **text_out) {
    size_t bytes;
    char *text = malloc(LIBRARY_BYTES + DOWN_BYTES);
    if (text == NULL) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = henge_stats_prometheus(node, text, LIBRARY_BYTES, &bytes);
    if (status == HENGE_OK) {
        status = write_down_members(node, text + bytes);
    }
    if (status != HENGE_OK) {
        free(text);
        return status;
    }
    *text_out = text;
    return HENGE_OK;
}
