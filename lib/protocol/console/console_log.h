/*
 * The last MiB that a guest wrote to its serial line. Each byte has an offset, counted from the
 * VM's start and through its migrations, by which a reader goes on after an interruption.
 *
 * Where the end of the log did not reach the destination of a migration, a reader may have seen
 * bytes at the source whose offsets the destination gives out again. So the log goes on as another
 * branch from that offset, its seam, and a position names its branch.
 *
 * The struct lies in memory that outlives agents, also across upgrades: its layout stays, zeroes
 * are an empty log, and every change leaves it usable at each instruction.
 */
#ifndef TCCP_PROTOCOL_CONSOLE_LOG_H
#define TCCP_PROTOCOL_CONSOLE_LOG_H

#include "lib/base/bytes.h"

enum { CONSOLE_LOG_SIZE = 1024 * 1024 }; /* bytes */

struct console_log {
    uint64_t floor;   /* nothing before this offset is there, whatever the ring could hold */
    uint64_t end;     /* offset of the next byte */
    uint64_t branch;  /* generation of the last migration that lost a part; 0: none did */
    uint64_t seam;    /* offset at which that branch begins */
    uint64_t awaited; /* generation of the migration whose source is still sending; 0: none */
    uint8_t ring[CONSOLE_LOG_SIZE];
};

struct console_position {
    uint64_t start_generation; /* each start of a VM has a log of its own; 0: no position */
    uint64_t branch, offset;
};

/* The offset of the oldest byte that is there. */
uint64_t console_log_begin(const struct console_log *log);
/* The bytes from this offset on that lie in one piece, at most size_max. Empty outside the log. */
struct view console_log_view(const struct console_log *log, uint64_t offset, size_t size_max);
/* The offset at which the last `count` lines begin; the last one need not be finished. */
uint64_t console_log_tail(const struct console_log *log, uint64_t count);

/* Where the next bytes go, and how many fit there. Who writes them adds their count to `end`. */
uint8_t *console_log_room(struct console_log *log, size_t *ret_size);

/* --- at the destination of a migration --- */

/* The log is emptied, and awaits the source's. */
void console_log_await(struct console_log *log, uint64_t generation);
/* A piece of the source's log, with its branch and seam. One that leaves out what the source has
 * overwritten meanwhile begins the log anew. STATUS_MALFORMED: none is awaited, or it goes back. */
WARN_UNUSED enum status console_log_receive(struct console_log *log, uint64_t branch, uint64_t seam,
                                            uint64_t offset, struct view data, bool is_last);
/* What is still awaited is given up: a new branch begins. */
void console_log_give_up(struct console_log *log);

#endif
