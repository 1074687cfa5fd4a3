/* base/caller_struct.c - see caller_struct.h. */
#include "base/caller_struct.h"
#include <string.h>

static size_t size_given(const void *caller) {
    size_t bytes;
    memcpy(&bytes, caller, sizeof(bytes));
    return bytes;
}

bool caller_struct_has_size(const void *caller, size_t first_bytes) {
    const size_t bytes = size_given(caller);
    return bytes >= first_bytes && bytes <= CALLER_STRUCT_BYTES_MAX;
}

static size_t size_of(const void *caller, size_t first_bytes) {
    return caller_struct_has_size(caller, first_bytes) ? size_given(caller) : first_bytes;
}

/* Skips size_bytes, since each side keeps its own. */
static void copy_fields(void *to, const void *from, size_t bytes) {
    memcpy((char *)to + sizeof(size_t), (const char *)from + sizeof(size_t),
           bytes - sizeof(size_t));
}

void caller_struct_read(void *own, size_t own_bytes, size_t first_bytes, const void *caller) {
    const size_t bytes = size_of(caller, first_bytes);
    copy_fields(own, caller, bytes < own_bytes ? bytes : own_bytes);
}

bool caller_struct_is_known(const void *caller, size_t first_bytes, size_t own_bytes) {
    const char *bytes = caller;
    for (size_t i = own_bytes; i < size_of(caller, first_bytes); i++) {
        if (bytes[i] != 0) {
            return false;
        }
    }
    return true;
}

void caller_struct_write(void *caller, size_t first_bytes, const void *own, size_t own_bytes) {
    const size_t bytes = size_of(caller, first_bytes);
    copy_fields(caller, own, bytes < own_bytes ? bytes : own_bytes);
}
