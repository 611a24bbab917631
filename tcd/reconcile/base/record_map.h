/*
 * A part's private records, one for each VM or disk that it has dealt with. A record is a struct
 * that begins with that id. Running out of memory aborts.
 *
 * Invariants:
 * - A missing record means the same as one that is all zero.
 * - No record survives a change of leader, or the visit that finds its VM or disk gone. The context
 *   owns all maps, so a part does not have to arrange that.
 * - A VM whose record may have changed is visited in the next tick.
 */
#ifndef TCCP_TCD_RECORD_MAP_H
#define TCCP_TCD_RECORD_MAP_H

#include "tcd/reconcile/base/context.h"

enum record_subject { RECORD_PER_VM, RECORD_PER_DISK };

/* Frees what a record points to, and passes the status to callers that wait on it. */
typedef void (*record_finalizer)(void *record, enum status status);

/* finalize may be NULL. */
struct record_map *record_map_new(struct reconcile_context *context, enum record_subject subject,
                                  size_t record_size, record_finalizer finalize);
/* Returns NULL if there is none. */
void *record_map_find(const struct record_map *map, const struct digest *id);
/* Returns the record for a change, and creates it if necessary. */
void *record_map_get(struct record_map *map, const struct digest *id);
void record_map_remove(struct record_map *map, const struct digest *id, enum status status);

/* These act on all maps. Clear them before you free them. */
void record_maps_forget(struct reconcile_context *context, enum record_subject subject,
                        const struct digest *id);
void record_maps_clear(struct reconcile_context *context, enum status status);
void record_maps_free(struct reconcile_context *context);
size_t record_maps_count(const struct reconcile_context *context, enum record_subject subject);

#endif
