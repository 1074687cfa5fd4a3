/* core/managed/record/copy_report.c - see copy_report.h. */
#include "core/managed/record/copy_report.h"
#include "base/min_max.h"
#include "core/managed/record/fault_report.h"
#include <inttypes.h>
#include <stdio.h>

void copy_lag_merge(struct copy_lag *total, struct copy_lag more) {
    total->seconds = (uint32_t)max_of(total->seconds, more.seconds);
    total->keys = (uint32_t)min_of((uint64_t)total->keys + more.keys, UINT32_MAX);
}

uint32_t copy_report_find(const struct copy_report *report, uint32_t peer) {
    uint32_t index = 0;
    while (index < report->count && report->lags[index].peer != peer) {
        index++;
    }
    return index;
}

void copy_report_add(struct copy_report *report, struct copy_lag lag) {
    uint32_t index = copy_report_find(report, lag.peer);
    if (index < report->count) {
        copy_lag_merge(&lag, report->lags[index]);
    } else if (report->count < COPY_REPORT_PEERS_MAX) {
        report->count++;
    } else if (lag.seconds > report->lags[index - 1].seconds) {
        index--;
    } else {
        return;
    }
    for (; index > 0 && report->lags[index - 1].seconds < lag.seconds; index--) {
        report->lags[index] = report->lags[index - 1];
    }
    report->lags[index] = lag;
}

void copy_report_write(const struct copy_report *report, char text_out[COPY_REPORT_BYTES]) {
    size_t used = 0;
    text_out[0] = '\0';
    for (uint32_t i = 0; i < report->count; i++) {
        const struct copy_lag *lag = &report->lags[i];
        used += (size_t)snprintf(text_out + used, COPY_REPORT_BYTES - used,
                                 "%s%" PRIx32 " %" PRIx32 " %" PRIx32, i > 0 ? " " : "", lag->peer,
                                 lag->seconds, lag->keys);
    }
}

struct copy_report copy_report_read(const char *text) {
    struct copy_report report = {0};
    struct copy_lag lag;
    while (text != NULL && report_field_read(&text, &lag.peer) &&
           report_field_read(&text, &lag.seconds) && report_field_read(&text, &lag.keys)) {
        copy_report_add(&report, lag);
    }
    return report;
}
