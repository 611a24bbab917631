/*
 * Asks the nodes whether any of them can open a file, so that a launch from a directory that none
 * of them has is refused before it begins. The result is advice to the client and decides nothing
 * in the state. The leader asks a few nodes first, and more only if all of those say no.
 */
#ifndef TCCP_TCD_IMAGE_SEARCH_H
#define TCCP_TCD_IMAGE_SEARCH_H

#include "tcd/reconcile/base/context.h"

/* is_missing: every live node has said that it lacks the file. It is false where one has the file
 * or has not answered in time, as nodes of earlier releases never do. */
typedef void (*image_searched)(void *argument, enum status status, bool is_missing);

struct image_searches *image_searches_new(struct reconcile_context *context);
/* Calls `done` exactly once, perhaps before it returns. path: absolute; copied. */
void image_search_begin(struct image_searches *images, const char *path, image_searched done,
                        void *argument);
/* Ends the searches that have taken too long. */
void image_search_tick(struct image_searches *images);
/* Ends all searches with that status. */
void image_search_clear(struct image_searches *images, enum status status);
/* Handles a FileFound message. */
void image_search_receive(struct image_searches *images, UNUSED const struct node *node,
                          struct view message);

#endif
