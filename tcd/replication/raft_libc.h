/*
 * Two functions of libc that this program replaces, for libraft's sake. libraft 0.22.1 calls them
 * by their symbols, and what a program defines comes before libc.
 *
 * - syscall(SYS_io_destroy), at the end of each segment, waits 30 to 100 ms for the kernel. libraft
 *   calls it on the loop, after the segment's last write has ended. Here a thread waits instead.
 *   Every other system call is passed on.
 * - posix_fallocate() reserves blocks that were never written, and the first write to each also
 *   waits for the file system's journal. libraft makes segments ahead of their use: here they are
 *   written once, with the zeros that they hold anyway.
 *
 * Neither changes what is on the disk, or when an entry counts as written. Each goes when the
 * oldest libraft that configure accepts does the same itself (docs/libraft/README.md).
 */
#ifndef TCCP_TCD_RAFT_LIBC_H
#define TCCP_TCD_RAFT_LIBC_H

#include <stddef.h>

enum { SEGMENT_SIZE = 8 * 1024 * 1024 };

/*
 * How many bytes libraft's segments can still take. It refuses entries when they are few, so a
 * segment that is needed soon is handed over with the zeros that it has got so far.
 */
void raft_libc_set_room(size_t room);

#endif
