/* replication/lib/replica/check/world.c - see world.h. */
#include "replication/lib/replica/check/world.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

void world_log(void *context, enum henge_log_level level, const char *line) {
    const struct world *world = context;
    char text[2 * PROBLEM_BYTES];
    if (world->log.write != NULL && level <= world->log.level) {
        (void)snprintf(text, sizeof(text), "%6" PRIu64 " ms: %s", world->now_ms, line);
        world->log.write(world->log.context, level, text);
    }
}

void world_note(struct world *world, const char *format, ...) {
    char line[PROBLEM_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    world_trace(world, hash64_text(line));
    world_log(world, HENGE_LOG_INFO, line);
}

void world_fail(struct world *world, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    if (world->problem[0] == '\0') {
        const int used =
            snprintf(world->problem, PROBLEM_BYTES, "seed %" PRIu64 ": ", world->options.seed);
        (void)vsnprintf(world->problem + used, (size_t)(PROBLEM_BYTES - used), format, arguments);
    }
    va_end(arguments);
}
