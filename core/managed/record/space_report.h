/* space_report.h - the disk space of a member, from which a coordinator predicts whether a
 * change will fit.
 *
 *     henge.space = SPARE STORED
 *
 * The fields are hexadecimal numbers of KiB. They are coarse and rarely refreshed, whereas the
 * flags in core/managed/record/fault_report.h are prompt. The pair is dropped whenever other
 * metadata needs its place, and a member without it counts as having unlimited space. Any
 * thread. */
#ifndef CORE_MANAGED_RECORD_SPACE_REPORT_H
#define CORE_MANAGED_RECORD_SPACE_REPORT_H

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SPACE_REPORT_KEY "henge.space"
enum { SPACE_REPORT_BYTES = 40, SPACE_REPORT_SHIFT = 10 };

struct space_report {
    uint64_t spare_bytes; /* what a change may add */
    uint64_t stored_bytes;
};

static inline void space_report_write(struct space_report report,
                                      char text_out[SPACE_REPORT_BYTES]) {
    (void)snprintf(text_out, SPACE_REPORT_BYTES, "%" PRIx64 " %" PRIx64,
                   report.spare_bytes >> SPACE_REPORT_SHIFT,
                   report.stored_bytes >> SPACE_REPORT_SHIFT);
}

/* Returns false if the text is NULL or malformed. */
static inline bool space_report_read(const char *text, struct space_report *report_out) {
    char *end = NULL;
    if (text == NULL) {
        return false;
    }
    report_out->spare_bytes = (uint64_t)strtoull(text, &end, 16) << SPACE_REPORT_SHIFT;
    report_out->stored_bytes = (uint64_t)strtoull(end, NULL, 16) << SPACE_REPORT_SHIFT;
    return end != text && *end == ' ';
}

#endif
