/* How often a property test repeats its random runs. */
#ifndef TCCP_TESTS_PROPERTY_REPETITIONS_H
#define TCCP_TESTS_PROPERTY_REPETITIONS_H

#include "tests/support/base/test.h"

/* Chooses between the counts of a plain check and of --all. Sanitizers make a test up to ten times
 * slower, so under them --all runs a tenth of its count, but never fewer than a plain check. */
static inline uint64_t repetitions(uint64_t usual, uint64_t all)
{
#ifdef __SANITIZE_ADDRESS__
    all /= 10;
#endif
    return checks_all() && all > usual ? all : usual;
}

#endif
