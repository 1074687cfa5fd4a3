/* core/config/report.c - collects error messages for the caller. See setting.h. */
#include "base/plain_text.h"
#include "core/config/setting.h"
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void report_init(struct report *report, char *text, size_t bytes) {
    *report = (struct report){.bytes = bytes};
    if (text != NULL && bytes > 0) {
        report->text = text;
        text[0] = '\0';
    }
}

void report_add(struct report *report, const char *format, ...) {
    report->has_any = true;
    if (report->text == NULL || report->used + 1 >= report->bytes) {
        return;
    }
    char reason[HENGE_REASON_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(reason, sizeof(reason), format, arguments);
    va_end(arguments);
    size_t available = report->bytes - report->used;
    int length = snprintf(report->text + report->used, available, "%s%s%s",
                          report->used > 0 ? "\n" : "", report->where, reason);
    if (length > 0) {
        report->used += (size_t)length < available ? (size_t)length : available - 1;
    }
}

struct quoted quote(const char *value) {
    struct quoted quoted;
    size_t length = strnlen(value, QUOTED_BYTES);
    const bool is_cut = length >= QUOTED_BYTES;
    if (is_cut) {
        length = QUOTED_BYTES - 4;
        while (length > 0 && ((unsigned char)value[length] & 0xc0) == 0x80) {
            length--; /* do not split a UTF-8 character */
        }
    }
    const bool is_utf8 = plain_text_is_utf8(value, length);
    snprintf(quoted.text, sizeof(quoted.text), "%.*s%s", (int)length, value, is_cut ? "..." : "");
    for (char *at = quoted.text; *at != '\0'; at++) {
        const unsigned char byte = (unsigned char)*at;
        if (byte < ' ' || byte == 0x7f || (byte > 0x7f && !is_utf8)) {
            *at = '?';
        }
    }
    return quoted;
}
