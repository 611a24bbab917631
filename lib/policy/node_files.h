/*
 * The programs and firmware that a node opens by name. Most of them are first used long after the
 * boot, when a customer asks for something. If the node's policy does not allow them, that request
 * quarantines the node. Libraries are not listed: they are read from the programs (elf_links.h).
 * Pure.
 */
#ifndef TCCP_POLICY_NODE_FILES_H
#define TCCP_POLICY_NODE_FILES_H

#include "lib/base/bytes.h"

/* The file in a node's saved evidence that lists its software, in the form of a policy. */
#define NODE_SOFTWARE_NAME "software.policy"

enum node_file_kind {
    NODE_FILE_PROGRAM,     /* beside the agent */
    NODE_FILE_OPTION,      /* the same, from a package that most nodes do not have */
    NODE_FILE_QEMU,        /* in PREFIX/bin */
    NODE_FILE_QEMU_MODULE, /* in PREFIX/lib; some builds of QEMU have none */
    NODE_FILE_SWTPM,       /* in /usr/bin */
    NODE_FILE_FIRMWARE,    /* in PREFIX/share */
};

struct node_file {
    enum node_file_kind kind;
    const char *name;
    const char *when; /* it is first used */
};
/* Takes a file's name and its `when`. */
#define NODE_FILE_MISSING_FORMAT "%s is not listed. A node would be quarantined %s."
extern const struct node_file node_files[];
extern const size_t node_file_count;

/* The row for the last component of this path; NULL if there is none. */
const struct node_file *node_file_of_path(struct view path);

/* Whether `file` is a module that this QEMU program loads. QEMU 7.2 loads TCG as a module, for
 * example, and QEMU 10 has it built in. */
bool node_file_is_module_of(const struct node_file *file, struct view qemu);

/* Where such a file can be, below an installation's prefix such as /usr. Ends with NULL. */
const char *const *node_file_directories(enum node_file_kind kind);

struct node_file_check {
    void *context;
    bool (*is_allowed)(void *context, const char *path);
    /* `text` is a sentence that names the file. */
    void (*report)(void *context, const char *text);
};
/* Reports each file that a policy lacks, if it allows an agent or a launcher below /usr or
 * /usr/local. Returns false for any other policy, which is not recognized as one for nodes.
 * QEMU's modules are not reported, because a policy does not show which ones its QEMU needs. */
bool node_files_check(const struct node_file_check *check);

#endif
