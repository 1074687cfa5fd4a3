/* base/logarithm.h - logarithms that give identical results on every machine.
 *
 * Those of the C library do not, because its processor-specific variants differ in the last bit.
 * Linking libm would also add 0.6 MB to a process. Any thread. */
#ifndef BASE_LOGARITHM_H
#define BASE_LOGARITHM_H

/* For finite numbers of at least 2^-1022. The error is at most 1 ulp. */
double logarithm_natural(double number);

/* The error is at most 3 ulps, and powers of ten up to 10^14 give exact results. */
double logarithm_decimal(double number);

#endif
