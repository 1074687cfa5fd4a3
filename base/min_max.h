/* base/min_max.h - the smaller and the larger of two numbers. Header-only; any thread.
 *
 * Each argument is evaluated once. The result has the type of their sum, and -Wconversion reports a
 * signed argument that would become unsigned. */
#ifndef BASE_MIN_MAX_H
#define BASE_MIN_MAX_H

#define MIN_MAX_DEFINE(suffix, type)                                                               \
    static inline type min_of_##suffix(type one, type other) {                                     \
        return one < other ? one : other;                                                          \
    }                                                                                              \
    static inline type max_of_##suffix(type one, type other) {                                     \
        return one > other ? one : other;                                                          \
    }

MIN_MAX_DEFINE(int, int)
MIN_MAX_DEFINE(uint, unsigned)
MIN_MAX_DEFINE(long, long)
MIN_MAX_DEFINE(ulong, unsigned long)
MIN_MAX_DEFINE(llong, long long)
MIN_MAX_DEFINE(ullong, unsigned long long)
MIN_MAX_DEFINE(double, double)

/* clang-format off */
#define MIN_MAX_SELECT(function, sum)          \
    _Generic(sum,                              \
        int: function##_int,                   \
        unsigned: function##_uint,             \
        long: function##_long,                 \
        unsigned long: function##_ulong,       \
        long long: function##_llong,           \
        unsigned long long: function##_ullong, \
        double: function##_double)
/* clang-format on */

#define min_of(one, other) MIN_MAX_SELECT(min_of, (one) + (other))(one, other)
#define max_of(one, other) MIN_MAX_SELECT(max_of, (one) + (other))(one, other)

#endif
