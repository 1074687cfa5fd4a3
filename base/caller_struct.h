/* base/caller_struct.h - copies public structs between an application and a different version of
 * the library.
 *
 * This applies to structs that start with size_bytes. New fields are always appended, so two
 * versions agree up to the end of the smaller one:
 *
 *     library       | size_bytes | a | b | c |    (c is new)
 *     application   | size_bytes | a | b |        a and b are copied, c keeps its default
 *
 * If the application's struct is the larger one, its extra bytes must be zero in an input, because
 * to ignore a field would do something other than what was asked. Outputs are never inspected.
 *
 * `first_bytes` is the size of the struct in its first release, which is the minimum. henge/henge.h
 * has the rules for applications. The functions are inline, because libhenge-admin and
 * libhenge-stores use them too. Any thread. */
#ifndef BASE_CALLER_STRUCT_H
#define BASE_CALLER_STRUCT_H

#include <stddef.h>
#include <string.h>

/* No struct is this large, so a larger size_bytes means that the application has not set it. */
enum { CALLER_STRUCT_BYTES_MAX = 1 << 16 };

/* Computes first_bytes. `last` is the last field of the first release. */
#define CALLER_STRUCT_FIRST_BYTES(type, last)                                                      \
    ((offsetof(type, last) + sizeof(((type *)0)->last) + alignof(type) - 1) / alignof(type) *      \
     alignof(type))

/* The error for an input that is not known. `name` is the struct's tag, as in "henge_log". */
#define CALLER_STRUCT_UNKNOWN(name)                                                                \
    "the application sets a field of struct " name " that this libhenge does not support; "        \
    "install the version that it was built against, or zero the fields that it does not use"

static inline size_t caller_struct_size(const void *caller) {
    size_t bytes;
    memcpy(&bytes, caller, sizeof(bytes));
    return bytes;
}

/* True if size_bytes is plausible for some version of the struct. */
static inline bool caller_struct_has_size(const void *caller, size_t first_bytes) {
    const size_t bytes = caller_struct_size(caller);
    return bytes >= first_bytes && bytes <= CALLER_STRUCT_BYTES_MAX;
}

/* Returns false if the application uses a field that this library does not know: its struct is
 * larger, and a byte beyond `own_bytes` is nonzero. Accepts NULL. */
static inline bool caller_struct_is_known(const void *caller, size_t own_bytes) {
    if (caller == nullptr || !caller_struct_has_size(caller, own_bytes + 1)) {
        return true;
    }
    const char *bytes = caller;
    for (size_t i = own_bytes; i < caller_struct_size(caller); i++) {
        /* NOLINTNEXTLINE(*ArrayBound): the caller's struct is as large as it says */
        if (bytes[i] != 0) {
            return false;
        }
    }
    return true;
}

/* Returns the size of the fields that both sides have, apart from size_bytes. An implausible
 * size_bytes is treated as first_bytes, because applications that never set it worked with the
 * first release. */
static inline size_t caller_struct_common_bytes(const void *caller, size_t first_bytes,
                                                size_t own_bytes) {
    const size_t bytes =
        caller_struct_has_size(caller, first_bytes) ? caller_struct_size(caller) : first_bytes;
    return (bytes < own_bytes ? bytes : own_bytes) - sizeof(size_t);
}

/* Copies the common fields, except size_bytes, to `own`, which must already hold the defaults. NULL
 * has no fields. Returns false if the struct is not known, but copies even then, so that whatever
 * it hands over can be released. */
[[nodiscard]] static inline bool caller_struct_read(void *own, size_t own_bytes, size_t first_bytes,
                                                    const void *caller) {
    if (caller != nullptr) {
        memcpy((char *)own + sizeof(size_t), (const char *)caller + sizeof(size_t),
               caller_struct_common_bytes(caller, first_bytes, own_bytes));
    }
    return caller_struct_is_known(caller, own_bytes);
}

/* Copies the common fields, except size_bytes, to the application's struct. Its extra fields are
 * unchanged. */
static inline void caller_struct_write(void *caller, size_t first_bytes, const void *own,
                                       size_t own_bytes) {
    memcpy((char *)caller + sizeof(size_t), (const char *)own + sizeof(size_t),
           caller_struct_common_bytes(caller, first_bytes, own_bytes));
}

#endif
