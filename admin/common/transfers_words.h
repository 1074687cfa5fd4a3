/* transfers_words.h - describes the transfers of gossip mode in words, for both the command and the
 * status page. Any thread. */
#ifndef ADMIN_COMMON_TRANSFERS_WORDS_H
#define ADMIN_COMMON_TRANSFERS_WORDS_H

#include <jansson.h>

/* Returns the fields transfers_* of the reply to `info` without their prefix, "members_joining",
 * and what they mean: "text", and "attention" as in member_words.h. NULL if no member uses
 * transfers. */
json_t *transfers_summary(const json_t *info);

#endif
