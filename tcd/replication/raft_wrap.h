/*
 * Three inner functions of libraft 0.22.1 for which it has no hook. It is linked statically, and
 * the linker sends its calls of them here (--wrap, configure.ac; ADR 120).
 *
 * - UvOsIoDestroy(), at the end of each segment, waits 30 to 100 ms for the kernel. libraft calls
 *   it on the loop, after the segment's last write has ended. Here a thread waits instead.
 * - UvOsFallocate() reserves blocks that were never written, and the first write to each also waits
 *   for the file system's journal. libraft makes segments ahead of their use: here they are written
 *   once, with the zeros that they hold anyway.
 * - byteCrc32() sums every entry byte by byte, before its write can begin.
 *
 * None changes what is on the disk, or when an entry counts as written. Each goes when the oldest
 * libraft that configure accepts does the same itself (docs/libraft/README.md).
 *
 * raft_inbox.c wraps two more functions in the same way, to correct faults.
 */
#ifndef TCCP_TCD_RAFT_WRAP_H
#define TCCP_TCD_RAFT_WRAP_H

#include <linux/aio_abi.h>
#include <stddef.h>
#include <sys/types.h>

enum { SEGMENT_SIZE = 8 * 1024 * 1024 };

/*
 * How many bytes libraft's segments can still take. It refuses entries when they are few, so a
 * segment that is needed soon is handed over with the zeros that it has got so far.
 */
void raft_wrap_set_room(size_t room);

/* Ours, and libraft's own, under the names that the linker gives them. Errors are below 0. */
int raft_wrap_destroy(aio_context_t context) __asm__("__wrap_UvOsIoDestroy");
int raft_own_destroy(aio_context_t context) __asm__("__real_UvOsIoDestroy");
int raft_wrap_reserve(int fd, off_t offset, off_t size) __asm__("__wrap_UvOsFallocate");
int raft_own_reserve(int fd, off_t offset, off_t size) __asm__("__real_UvOsFallocate");
unsigned raft_wrap_sum(const void *data, size_t size, unsigned sum) __asm__("__wrap_byteCrc32");
unsigned raft_own_sum(const void *data, size_t size, unsigned sum) __asm__("__real_byteCrc32");

#endif
