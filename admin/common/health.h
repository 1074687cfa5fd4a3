/* health.h - renders a daemon's replies as one status document.
 *
 * Health is judged by the library (henge/conditions.h); this module only summarizes the members and
 * the ring next to the conditions that the daemon reports. Any thread. */
#ifndef ADMIN_COMMON_HEALTH_H
#define ADMIN_COMMON_HEALTH_H

#include <jansson.h>
#include <stdint.h>

/* The condition that henge/admin.h adds to those of the library. */
#define HEALTH_APPLICATION_NOT_READY "application_not_ready"
/* A flag of that condition: its only cause is that other owners have to start. */
#define HEALTH_ONLY_AWAITS_OWNERS "only_awaits_owners"

/* As monitoring plugins have them: also the exit codes of `henge check`. */
enum health_level { HEALTH_OK, HEALTH_WARNING, HEALTH_CRITICAL, HEALTH_UNKNOWN };

const char *health_level_text(enum health_level level); /* "OK", "WARNING", ... */

/* Makes one document of the replies to `info`, `members` and `ring`; `ring` may be NULL.
 *
 *     {"level","self":{"name","address","zone","status","ring_state","henge_version","insecure",
 *                      "has_majority","absences"},
 *      "alive","suspect","dead","left","agreement",
 *      "ring":{"version","fingerprint","is_pending","owners","points","load_max","fullest"},
 *      "transfers": see transfers_words.h,
 *      "zones":[{"zone","alive","suspect","dead","share"}],
 *      "versions":{VERSION or "older":count},"features":[],"features_waiting":{FEATURE:[names]},
 *      "conditions":[{"name","severity","cause","remedy",...}],
 *      "findings":[{"level","text","remedy","condition"}]}
 *
 * "load_max" is the ratio of the "fullest" member's share to its fair share by weight; "ring" also
 * has the replica_* fields of the reply to `ring`, if any. "findings" are the conditions in a
 * shorter form, the worst first. "dead" members have neither returned nor been evicted. All live
 * members support "features". */
json_t *health_document(const json_t *info, const json_t *members, const json_t *ring);

enum health_level health_level_of(const json_t *document);

/* Returns a new array of the daemon's conditions, the worst first. */
json_t *health_conditions(const json_t *info);
enum health_level health_condition_level(const json_t *condition);

/* Adds a critical finding if fewer members are alive. */
void health_require_alive(json_t *document, int64_t least);

#endif
