#include "replication/lib/stores/network/base64_json.h"

#include <sodium/utils.h>
#include <stdlib.h>

json_t *base64_json(const char *bytes, size_t size) {
    const size_t capacity = sodium_base64_encoded_len(size, sodium_base64_VARIANT_ORIGINAL);
    char *text = malloc(capacity);
    if (text == NULL) {
        return NULL;
    }
    json_t *string = json_string_nocheck(sodium_bin2base64(
        text, capacity, (const unsigned char *)bytes, size, sodium_base64_VARIANT_ORIGINAL));
    free(text);
    return string;
}

bool base64_json_unwrap(struct backend_call *call, const char *place, const json_t *string) {
    const size_t length = json_string_length(string);
    free(call->buffer);
    call->buffer = malloc(length + 1);
    if (call->buffer == NULL) {
        backend_call_fail(call, HENGE_NO_MEMORY, "out of memory");
        return false;
    }
    size_t bytes = 0;
    if (length > 0 &&
        sodium_base642bin((unsigned char *)call->buffer, length, json_string_value(string), length,
                          NULL, &bytes, NULL, sodium_base64_VARIANT_ORIGINAL) != 0) {
        bytes = 0;
    }
    return backend_call_unwrap(call, place, bytes);
}
