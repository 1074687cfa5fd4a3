/* base/assert.h - checks internal invariants, including in release builds.
 *
 * A failed assertion prints a line to stderr and aborts the process. Never use ASSERT on input: bad
 * packets, files and arguments must produce an error code instead. */
#ifndef BASE_ASSERT_H
#define BASE_ASSERT_H

[[noreturn]] void assert_failed(const char *expression, const char *file, int line);

#define ASSERT(expression) ((expression) ? (void)0 : assert_failed(#expression, __FILE__, __LINE__))

#endif
