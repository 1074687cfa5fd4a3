/* json_tools.h - helpers for jansson, shared by henged and henge.
 *
 * jansson refuses text that is not UTF-8, but metadata and zones may hold any bytes. The writers
 * here escape such bytes as \xf6, so that the document is not lost. Without memory a key is
 * missing or a document is NULL; nothing crashes. */
#ifndef ADMIN_COMMON_JSON_TOOLS_H
#define ADMIN_COMMON_JSON_TOOLS_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

/* Writers: object[key] = value. */
void json_put_text(json_t *object, const char *key, const char *text);
void json_put_u64(json_t *object, const char *key, uint64_t value);
void json_put_bool(json_t *object, const char *key, bool value);
/* 64-bit hashes and fingerprints, as 16 hexadecimal digits: many programs read JSON numbers as
 * doubles. */
void json_put_hex(json_t *object, const char *key, uint64_t value);
/* Any bytes, each as two hexadecimal digits. */
void json_put_bytes(json_t *object, const char *key, const uint8_t *bytes, size_t count);
/* Milliseconds since 1970 as RFC 3339 in UTC. */
void json_put_time(json_t *object, const char *key, uint64_t time_ms);
/* Takes over `value`. If that is NULL, nothing is set. */
void json_put(json_t *object, const char *key, json_t *value);

/* Appends a text to a list. */
void json_append_text(json_t *list, const char *text);

/* Readers, with a default for a key that is missing or has another type. */
const char *json_text(const json_t *object, const char *key, const char *otherwise);
int64_t json_number(const json_t *object, const char *key, int64_t otherwise);
double json_fraction(const json_t *object, const char *key, double otherwise);
bool json_flag(const json_t *object, const char *key);
/* The bytes of json_put_bytes; free them. NULL if there are none. */
uint8_t *json_bytes(const json_t *object, const char *key, size_t *count_out);

/* The document as one line that ends with '\n'. Free it; NULL without memory. */
char *json_line(const json_t *document, size_t *bytes_out);

/* The first element of an array whose "name" is `name`, or NULL. */
const json_t *json_find_named(const json_t *list, const char *name);

#endif
