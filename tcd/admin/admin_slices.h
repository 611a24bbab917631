/* Requests that read too much of the state for one turn of the event loop. They take turns, and
 * only one slice of one request runs in each turn of the loop. */
#ifndef TCCP_TCD_ADMIN_SLICES_H
#define TCCP_TCD_ADMIN_SLICES_H

#include "tcd/admin/admin_call.h"

struct admin_slices;

/* Returns true once it has answered the call. The state may change between two slices. */
typedef bool (*admin_slice)(struct admin_call *call, void *progress);

WARN_UNUSED enum status admin_slices_new(struct uv_loop_s *loop, struct admin_slices **ret_slices);
/* Ends the waiting calls without an answer. Accepts NULL. */
void admin_slices_free(struct admin_slices *slices);
/* Runs the first slice at once, and the others on a copy of `progress`. A connection can have only
 * one call waiting here; another fails with STATUS_BUSY. */
void admin_slices_run(struct admin_call *call, admin_slice slice, void *progress, size_t size);

#endif
