/* core/managed/record/fault_report.c - see fault_report.h. */
#include "core/managed/record/fault_report.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DIGITS_MAX = 8 };

bool fault_report_names(const struct fault_report *report, uint32_t peer_id) {
    for (uint32_t i = 0; i < report->peers_count; i++) {
        if (report->peers[i] == peer_id) {
            return true;
        }
    }
    return false;
}

void fault_report_write(const struct fault_report *report, char text_out[FAULT_REPORT_BYTES]) {
    text_out[0] = '\0';
    if (report->flags == 0 && report->peers_count == 0 && report->silent_peer == 0) {
        return;
    }
    size_t used = (size_t)snprintf(text_out, FAULT_REPORT_BYTES, "%" PRIx32, report->flags);
    for (uint32_t i = 0; i < report->peers_count; i++) {
        used += (size_t)snprintf(text_out + used, FAULT_REPORT_BYTES - used, " %" PRIx32,
                                 report->peers[i]);
    }
    /* It is omitted rather than truncated if the peers have used up the space. */
    if (report->silent_peer != 0 && used + sizeof(" s") + DIGITS_MAX <= FAULT_REPORT_BYTES) {
        (void)snprintf(text_out + used, FAULT_REPORT_BYTES - used, " s%" PRIx32,
                       report->silent_peer);
    }
}

bool report_field_read(const char **text, uint32_t *value_out) {
    const size_t digits = strspn(*text, "0123456789abcdef");
    const char after = (*text)[digits];
    if (digits == 0 || digits > DIGITS_MAX || (after != ' ' && after != '\0')) {
        return false;
    }
    *value_out = (uint32_t)strtoul(*text, NULL, 16);
    *text += digits + (after == ' ');
    return true;
}

struct fault_report fault_report_read(const char *text) {
    struct fault_report report = {0};
    uint32_t peer_id;
    if (text != NULL && report_field_read(&text, &report.flags)) {
        while (report.peers_count < FAULT_PEERS_MAX && report_field_read(&text, &peer_id)) {
            if (!fault_report_names(&report, peer_id)) {
                report.peers[report.peers_count++] = peer_id;
            }
        }
        if (*text++ == 's') {
            (void)report_field_read(&text, &report.silent_peer);
        }
    }
    return report;
}
