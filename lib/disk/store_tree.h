/*
 * The seals of the blocks in the file `data`: a tree of digests, read as it is needed. Each page
 * has two places. An update writes to those that the root in force does not lead to, so that
 * readers and a crash see the tree as it was until the caller has made the new root durable.
 */
#ifndef TCCP_DISK_STORE_TREE_H
#define TCCP_DISK_STORE_TREE_H

#include "lib/disk/store_format.h"

enum { STORE_TREE_LEVELS = 5 }; /* Leaves are level 0. */

/* Where a page lies. `index` counts within its level. */
struct store_place store_tree_place(unsigned level, uint64_t index, bool second_place);
/* Reads one page, without a cache. STATUS_UNTRUSTED: it is not the reference's. */
WARN_UNUSED enum status store_tree_read_page(const struct store_files *files, unsigned level,
                                             uint64_t index,
                                             const struct store_reference *reference,
                                             uint8_t *ret_page);

struct store_tree;

/* The files have to outlive it. */
WARN_UNUSED enum status store_tree_new(const struct store_files *files,
                                       const struct store_reference *root,
                                       struct store_tree **ret_tree);
/* NULL is fine. */
void store_tree_free(struct store_tree *tree);

/* Under the root in force. STATUS_UNTRUSTED, of all these: a page is not what was written. */
WARN_UNUSED enum status store_tree_get(struct store_tree *tree, uint64_t block,
                                       struct store_seal *ret_seal);
/* Tells the files, which must have `foresee`, if that call will have to read the block's leaf. */
void store_tree_foresee(struct store_tree *tree, uint64_t block);
/* The lowest block that has a seal; 0 if none has. */
WARN_UNUSED enum status store_tree_first(struct store_tree *tree, uint64_t *ret_block);

/* An update: sets, leaf by leaf upwards; finish; switch. What fails may be repeated. */
WARN_UNUSED enum status store_tree_set(struct store_tree *tree, uint64_t block,
                                       const struct store_seal *seal);
/* All pages are written then, and none is synced. */
WARN_UNUSED enum status store_tree_finish(struct store_tree *tree,
                                          struct store_reference *ret_root);
/* Puts the update's root in force. */
void store_tree_switch(struct store_tree *tree);

#endif
