/* health.h - what one daemon's answers say about its cluster: a summary, and what is wrong.
 *
 * `henge status` shows it to people, `henge check` to monitors. It needs only what every version of
 * henged can tell. A calculation: any thread may call it. */
#ifndef TOOLS_COMMON_HEALTH_H
#define TOOLS_COMMON_HEALTH_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* As monitoring plugins have them: also the exit codes of `henge check`. */
enum health_level { HEALTH_OK, HEALTH_WARNING, HEALTH_CRITICAL, HEALTH_UNKNOWN };

const char *health_level_text(enum health_level level); /* "OK", "WARNING", ... */

/* Makes one document of the replies to `info`, `members` and `ring`; `ring` may be NULL.
 *
 *     {"level","self":{"name","address","zone","status","ring_state","henge_version","insecure"},
 *      "alive","suspect","dead","left","agreement",
 *      "ring":{"version","fingerprint","is_pending","owners","points","load_max","fullest"},
 *      "zones":[{"zone","alive","suspect","dead","share"}],
 *      "versions":{VERSION or "older":count},"features":[],"features_waiting":{FEATURE:[names]},
 *      "findings":[{"level","text","remedy"}]}
 *
 * "load_max" is how many times its due share, by weight, the "fullest" member owns. Findings are
 * ordered by level, the worst first. "dead" are members that have neither returned nor been
 * evicted. All live members know "features"; the three keys of that line are missing if the daemon
 * is older. */
json_t *health_document(const json_t *info, const json_t *members, const json_t *ring);

enum health_level health_level_of(const json_t *document);

/* Adds a critical finding if fewer members are alive. */
void health_require_alive(json_t *document, int64_t least);

#endif
