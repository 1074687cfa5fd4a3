/* reason.h - why something failed, for people. */
#ifndef ADMIN_COMMON_REASON_H
#define ADMIN_COMMON_REASON_H

struct reason {
    char text[512]; /* "": no failure */
};

/* Writes the text. Always returns false, so that a function can end with `return reason_set(...)`.
 */
__attribute__((format(printf, 2, 3))) bool reason_set(struct reason *reason, const char *format,
                                                      ...);

#endif
