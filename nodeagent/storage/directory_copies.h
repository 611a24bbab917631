/* The directory driver's `list`, `read_copy` and `discard_copy` (storage.h). */
#ifndef TCCP_NODEAGENT_DIRECTORY_COPIES_H
#define TCCP_NODEAGENT_DIRECTORY_COPIES_H

#include "nodeagent/storage/storage.h"

WARN_UNUSED enum status directory_copies_list(const struct storage *storage,
                                              const struct digest *after,
                                              struct copy_page *ret_page,
                                              struct refusal *ret_refusal);
WARN_UNUSED enum status directory_copies_read(const struct storage *storage,
                                              const struct stored_copy *copy, unsigned rank,
                                              unsigned file, struct copy_piece *piece,
                                              struct refusal *ret_refusal);
WARN_UNUSED enum status directory_copies_discard(const struct storage *storage,
                                                 const struct stored_copy *copy,
                                                 struct refusal *ret_refusal);

#endif
