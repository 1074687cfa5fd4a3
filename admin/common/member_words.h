/* member_words.h - what a member's record means to an operator, for both the command and the status
 * page. `member` is an element of "members" or "former" in the reply to `members`. Any thread. */
#ifndef ADMIN_COMMON_MEMBER_WORDS_H
#define ADMIN_COMMON_MEMBER_WORDS_H

#include <jansson.h>

/* How much attention a member or a transfer needs. NONE is for a member that has no part any more.
 * Only the conditions decide the health of the cluster. */
#define ATTENTION_NONE "none"
#define ATTENTION_OK "ok"
#define ATTENTION_MOVING "moving"
#define ATTENTION_WARNING "warning"
#define ATTENTION_CRITICAL "critical"

/* The most important of the member's problems, such as "not serving", or "healthy". */
const char *member_health_text(const json_t *member);

/* Adds "attention", and "problems", which lists all of them. A member that is gone has none. */
void member_put_words(json_t *member);

/* Whether a metadata key is henge's own, which means nothing to an operator. */
bool metadata_key_is_internal(const char *key);

#endif
