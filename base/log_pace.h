/* base/log_pace.h - rate-limits the log messages about a persistent problem.
 *
 * A problem is logged immediately when it starts and when its text changes. While it persists, it
 * is logged again after 1 minute, then 2, 4, 8 and so on, up to 6 hours. Use one zero-initialized
 * struct per problem. It belongs to one thread. */
#ifndef BASE_LOG_PACE_H
#define BASE_LOG_PACE_H

#include <stdint.h>

struct log_pace {
    uint64_t text_hash; /* of the last text, or 0 */
    uint64_t wait_ns, due_ns;
    uint32_t withheld;
};

/* Returns true if the text should be logged now. *withheld_out is then the number of messages
 * suppressed since the last one. */
bool log_pace_is_due(struct log_pace *pace, const char *text, uint64_t now_ns,
                     uint32_t *withheld_out);
/* Call when the problem is resolved, so that the next one is logged immediately. */
void log_pace_end(struct log_pace *pace);

#endif
