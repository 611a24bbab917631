/*
 * Time, chance and threads of the simulation. It replaces the product's clocks, timers, workers and
 * entropy when the program is linked.
 *
 * Invariants:
 * - Everything runs on one thread, and a seed decides all that happens.
 * - A worker's job is a coroutine. Others run only while it is in thread_pause().
 */
#ifndef TCCP_TESTS_SIMULATION_STORAGE_SCHEDULER_H
#define TCCP_TESTS_SIMULATION_STORAGE_SCHEDULER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Declares replaced_NAME(), to which the linker sends the calls of NAME. local.mk lists them. */
#define REPLACE(name) __typeof__(name) replaced_##name __asm__("__wrap_" #name)

/* One life of an agent. The product gets it in the place of its libuv loop. */
struct process {
    bool is_killed; /* Its threads never return from their pause. */
};

void scheduler_begin(uint64_t seed);
/* Frees what scheduler_allocate() has returned, and drops all events. */
void scheduler_end(void);
/* Returns zeroed memory that lasts for the seed. */
void *scheduler_allocate(size_t size);

/* Returns a number below the bound. */
unsigned draw(unsigned bound);
bool chance(unsigned percent);
/* Returns an index with a chance in proportion to its weight, or `count` if all weights are 0. */
unsigned draw_weighted(const unsigned *weights, unsigned count);
/* Returns how long a message, a commit or a step of a thread takes, in milliseconds. */
unsigned draw_delay(void);
/* That many in a hundred delays take seconds. */
void scheduler_set_stalls(unsigned percent);
bool scheduler_has_stalled(void);

uint64_t now_ms(void);
uint64_t now_s(void);
/* What the product reads as the date differs from now_s() by that. */
void scheduler_set_date(int64_t offset_s, bool stands_still);
/* Events that are due at the same time run in the order of these calls. */
void later(uint64_t delay_ms, void (*fire)(void *argument), void *argument);
void scheduler_run_for(uint64_t duration_ms);

/* Lets others run for that long. It does nothing outside a worker's job. */
void thread_pause(uint64_t delay_ms);
/* Returns how long the oldest job of any worker has existed. */
uint64_t threads_oldest_ms(void);

#endif
