/*
 * Eras: a coordinator is founded in era 0, and each recovery begins a later one
 * (docs/internals/protocol.md, section 12). Raft ids, registrations, sessions, migrations and
 * generations of era n count from n * ERA_SPAN, so that none is given out again that lost members
 * had given out, and each of them shows its era.
 */
#ifndef TCCP_PERIMETER_ERA_H
#define TCCP_PERIMETER_ERA_H

#include <stdint.h>

#define ERA_SPAN UINT64_C(1000000000000)
enum { ERA_MAX = 9000 }; /* All numbers stay below 2^53, where JSON is exact. */

/* The first number of an era. */
static inline uint64_t era_floor(uint64_t era)
{
    return era * ERA_SPAN;
}

/* In which a number was given out. */
static inline uint64_t era_of(uint64_t number)
{
    return number / ERA_SPAN;
}

#endif
