/* replication/lib/stores/network/base64_json.h - binary values in JSON strings. */
#ifndef REPLICATION_LIB_STORES_NETWORK_BASE64_JSON_H
#define REPLICATION_LIB_STORES_NETWORK_BASE64_JSON_H

#include "replication/lib/stores/store_worker.h"

#include <jansson.h>

/* Returns NULL if memory runs out. */
json_t *base64_json(const char *bytes, size_t size);

/* Decodes an envelope into call->buffer and unwraps it, or fails the call. `string` may be NULL. */
bool base64_json_unwrap(struct backend_call *call, const char *place, const json_t *string);

#endif
