/* tests/support/cases.h - how many random cases a property test tries.
 *
 * The plain builds try all. Under a sanitizer a case takes about ten times as long, and the defects
 * that only it finds show in a fifth of them. */
#ifndef TESTS_SUPPORT_CASES_H
#define TESTS_SUPPORT_CASES_H

#include "base/sanitizer.h"

#if SANITIZER_ADDRESS || defined(SANITIZER_THREAD)
#define CASES(all) ((all) / 5)
#else
#define CASES(all) (all)
#endif

#endif
