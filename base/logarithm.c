/* base/logarithm.c - see logarithm.h. The range reduction is that of fdlibm's e_log.c (Sun, 1993),
 * and the series is the Taylor series of the inverse hyperbolic tangent. */
#include "base/logarithm.h"
#include "base/assert.h"
#include <stdint.h>
#include <string.h>

enum { MANTISSA_BITS = 52, EXPONENT_BIAS = 1023 };

/* ln 2 in two parts, such that the product of the first and an exponent is exact. */
static const double LN_2_HIGH = 0x1.62e42fefa38p-1;
static const double LN_2_LOW = 0x1.ef35793c7673p-45;
static const double SQUARE_ROOT_OF_2 = 1.4142135623730951;
static const double DECIMAL_OF_E = 0.43429448190325182765;

/* number = mantissa * 2^exponent, with the mantissa between sqrt(1/2) and sqrt(2). */
static double split(double number, int *exponent_out) {
    uint64_t bits;
    double mantissa;
    memcpy(&bits, &number, sizeof(bits));
    *exponent_out = (int)(bits >> MANTISSA_BITS) - EXPONENT_BIAS;
    bits &= (UINT64_C(1) << MANTISSA_BITS) - 1;
    bits |= (uint64_t)EXPONENT_BIAS << MANTISSA_BITS;
    memcpy(&mantissa, &bits, sizeof(mantissa));
    if (mantissa > SQUARE_ROOT_OF_2) {
        mantissa /= 2;
        (*exponent_out)++;
    }
    return mantissa;
}

/* With s = f / (2 + f): ln(1 + f) = 2 s + 2 s^3 (1/3 + s^2/5 + s^4/7 + ...), and 2 s = f - s f.
 * fdlibm's order of additions keeps the largest term, f, exact until the end. */
double logarithm_natural(double number) {
    static const double series[] = {1.0 / 21, 1.0 / 19, 1.0 / 17, 1.0 / 15, 1.0 / 13,
                                    1.0 / 11, 1.0 / 9,  1.0 / 7,  1.0 / 5,  1.0 / 3};
    int exponent;
    ASSERT(number > 0);
    const double f = split(number, &exponent) - 1;
    const double s = f / (2 + f);
    const double square = s * s;
    const double half = f * f / 2;
    double sum = 0;
    for (unsigned i = 0; i < sizeof(series) / sizeof(series[0]); i++) {
        sum = sum * square + series[i];
    }
    const double rest = s * (half + 2 * square * sum) + exponent * LN_2_LOW;
    return exponent * LN_2_HIGH + (rest - half + f);
}

double logarithm_decimal(double number) {
    return logarithm_natural(number) * DECIMAL_OF_E;
}
