/* base/caller_struct.h - copies public structs between an application and a different version of
 * the library.
 *
 * This applies to structs that start with size_bytes. New fields are always appended, so two
 * versions agree up to the end of the smaller one:
 *
 *     library       | size_bytes | a | b | c |    (c is new)
 *     application   | size_bytes | a | b |        a and b are copied, c keeps its default
 *
 * `first_bytes` is the size of the struct in its first release, which is the minimum. henge/henge.h
 * has the rules for applications. Any thread. */
#ifndef BASE_CALLER_STRUCT_H
#define BASE_CALLER_STRUCT_H

#include <stddef.h>

/* No struct is this large, so a larger size_bytes means that the application has not set it. */
enum { CALLER_STRUCT_BYTES_MAX = 1 << 16 };

/* Computes first_bytes. `last` is the last field of the first release. */
#define CALLER_STRUCT_FIRST_BYTES(type, last)                                                      \
    ((offsetof(type, last) + sizeof(((type *)0)->last) + alignof(type) - 1) / alignof(type) *      \
     alignof(type))

/* True if size_bytes is plausible for some version of the struct. */
bool caller_struct_has_size(const void *caller, size_t first_bytes);

/* Copies the common fields, except size_bytes, to `own`, which must already hold the defaults. An
 * implausible size_bytes is treated as first_bytes, because applications that never set it worked
 * with the first release. */
void caller_struct_read(void *own, size_t own_bytes, size_t first_bytes, const void *caller);

/* Returns false if the application uses a field that this library does not know: its struct is
 * larger, and one of the extra fields is nonzero. */
bool caller_struct_is_known(const void *caller, size_t first_bytes, size_t own_bytes);

/* Copies the common fields, except size_bytes, to the application's struct. Its extra fields are
 * unchanged. */
void caller_struct_write(void *caller, size_t first_bytes, const void *own, size_t own_bytes);

#endif
