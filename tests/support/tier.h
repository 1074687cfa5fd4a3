/* tests/support/tier.h - gives a slow Criterion case a later tier than its program.
 *
 *     Test(ring, works_for_ten_thousand_members, TIER_CI) { ... }
 *
 * cmake/tiers.cmake describes the tiers, and cmake/criterion_tiers.c selects the cases. */
#ifndef TESTS_SUPPORT_TIER_H
#define TESTS_SUPPORT_TIER_H

#include "base/sanitizer.h"

#define TIER_CI .description = "tier ci"
#define TIER_LONG .description = "tier long"

/* For a long simulation whose code shorter cases also run under the sanitizer. */
#if SANITIZER_ADDRESS || defined(SANITIZER_THREAD)
#define TIER_CI_SANITIZED_LONG TIER_LONG
#else
#define TIER_CI_SANITIZED_LONG TIER_CI
#endif

#endif
