/* topology_words.h - describes a managed topology in words, for both the command and the web page.
 * replication/admin/topology/json_topology.h defines the documents. Any thread. */
#ifndef ADMIN_COMMON_TOPOLOGY_WORDS_H
#define ADMIN_COMMON_TOPOLOGY_WORDS_H

#include "admin/common/quantities.h"

#include <jansson.h>
#include <stdint.h>

enum { NOTES_BYTES = 192, DESCRIPTION_BYTES = 1024 };

/* The "progress" of a member or a change. Rounded down, so 100 means that nothing is left. */
int topology_percent(const json_t *object);

/* What the change in progress means for the member, such as "joining", or NULL. */
const char *topology_member_movement(const json_t *member);
/* What gossip says about the member that its status does not, or NULL. */
const char *topology_member_discrepancy(const json_t *member);
/* "joining, fetching 40% (1.2 GiB)", or "". Returns text_out. */
const char *topology_member_notes(const json_t *member, char text_out[NOTES_BYTES]);

/* Adds "state", such as "up" or "catching up", and "attention" (member_words.h). */
void topology_member_put_state(json_t *member);

/* "kv4 is joining; kv2 is leaving". `members` needs only those whose weight is changing. */
void topology_describe_change(const json_t *members, char text_out[DESCRIPTION_BYTES]);
/* "1.2 GiB moved, about 5 min left", without whatever is unknown. Returns text_out. */
const char *topology_describe_transfer(const json_t *change, char text_out[NOTES_BYTES]);

/* Turns a summary such as "down: kv2" into "kv2 was marked down; its primaries moved". A topic from
 * a later release is copied as it is.
 *
 * The keys of `owners` are the members that own ranges after this epoch. They are replaced by those
 * before it, so describe the newest epoch first. With NULL, primaries are not mentioned. */
void topology_describe_epoch(const char *summary, json_t *owners, char text_out[DESCRIPTION_BYTES]);

#endif
