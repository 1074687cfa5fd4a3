/* base/inlining.h - for paths on which half of the time would be call overhead.
 *
 * A HOT_PATH function has all that it calls in its own file inlined, except SLOW_PATH functions. */
#ifndef BASE_INLINING_H
#define BASE_INLINING_H

#define HOT_PATH __attribute__((flatten))
#define SLOW_PATH __attribute__((noinline))

#endif
