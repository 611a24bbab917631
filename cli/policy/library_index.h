/* The programs and libraries among the files of a predicted policy, to tell whether a node's
 * programs will find all of their libraries there. Libraries are matched by soname or file name. */
#ifndef TCCP_CLI_LIBRARY_INDEX_H
#define TCCP_CLI_LIBRARY_INDEX_H

#include "lib/base/bytes.h"

/* Start from all zeroes. */
struct library_index {
    size_t count, capacity;
    struct indexed_file *files;
};
void library_index_free(struct library_index *index);
DEFINE_OWN_VALUE(library_index, library_index_free)

/* A file that is neither a program nor a library is ignored. */
WARN_UNUSED enum status library_index_add(struct library_index *index, struct view path,
                                          struct view content);

/* Reports each library or QEMU module that is not in the index, though a node's program needs it
 * directly or through another library. `text` is a printable sentence. Call it once. */
void library_index_check(struct library_index *index,
                         void (*report)(void *context, const char *text), void *context);

#endif
