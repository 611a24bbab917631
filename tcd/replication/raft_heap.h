/*
 * libraft's allocator. libraft 0.22.1 does not initialize the eight bytes of a barrier entry, so it
 * would write old contents of the heap to the log and send them to the other members.
 */
#ifndef TCCP_TCD_RAFT_HEAP_H
#define TCCP_TCD_RAFT_HEAP_H

/* Makes raft_malloc() zero small blocks, for the whole process. Earlier blocks stay valid. */
void raft_heap_install(void);

#endif
