/* Arithmetic on sizes and times. These are functions, so each argument is evaluated once. */
#ifndef TCCP_BASE_ARITHMETIC_H
#define TCCP_BASE_ARITHMETIC_H

#include <stdint.h>

static inline uint64_t min_u64(uint64_t left, uint64_t right)
{
    return left < right ? left : right;
}

static inline uint64_t max_u64(uint64_t left, uint64_t right)
{
    return left > right ? left : right;
}

static inline uint64_t add_saturating(uint64_t left, uint64_t right)
{
    return left + min_u64(right, UINT64_MAX - left);
}

#endif
