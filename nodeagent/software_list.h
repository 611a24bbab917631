/*
 * The software that this node may come to use, whether or not it has used it since the boot: its
 * programs, QEMU, the guests' firmware, kernel modules for NICs, and the libraries of all of them.
 * `tccpctl policy learn` adds it to what IMA has measured.
 *
 * Making the list must not cause a measurement. On a node whose policy lacks one of these files,
 * that would bring about the quarantine which the list is there to prevent. So nothing is executed
 * or mapped, and nothing is read as user 0, whose reads IMA measures.
 */
#ifndef TCCP_NODEAGENT_SOFTWARE_LIST_H
#define TCCP_NODEAGENT_SOFTWARE_LIST_H

#include "lib/policy/policy.h"

#include <stdio.h>

struct software_places {
    const char *programs;        /* the agent's directory */
    const char *launcher_config; /* may name other programs; need not exist */
    const char *kernel_modules;  /* the directory with modules.dep; need not exist */
    const char *loader_config;   /* ld.so.conf; need not exist */
};

/* Adds the files that are installed to the policy, by the paths that IMA would record. Writes a
 * line to `warnings` for each one that cannot be read and for each library that cannot be found. */
WARN_UNUSED enum status software_list_make(const struct software_places *places, FILE *warnings,
                                           struct policy *policy);

/* Writes this machine's list into a directory of saved evidence, with warnings on standard error.
 * Changes the user id meanwhile, so the process must have a single thread. */
WARN_UNUSED enum status software_list_save(const char *directory);

#endif
