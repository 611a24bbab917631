/*
 * Files as root read them: a copy in memory that nobody can change any more, for a process that is
 * to use exactly the bytes that the kernel measured (IMA) and has no rights of its own to them.
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_SEALED_FILE_H
#define TCCP_NODEAGENT_LAUNCHER_SEALED_FILE_H

#include "lib/base/status.h"

#include <stddef.h>

/* What IMA's rules take a file for. */
enum sealed_kind {
    SEALED_TEXT, /* measured where what root reads is */
    SEALED_CODE, /* measured like a program, whoever reads it and wherever it lies */
};

/* A sealed copy of a regular file of at most size_max bytes, under a descriptor that is closed on
 * exec. STATUS_NOT_FOUND or STATUS_IO with errno; STATUS_TOO_LARGE. */
WARN_UNUSED enum status sealed_file_new(const char *path, enum sealed_kind kind, size_t size_max,
                                        int *ret_fd);

/* A copy of a memfd that can be written but keeps its size. It is closed on exec; -1 with errno. */
int sealed_file_draft(int fd, size_t size_max);

/* STATUS_DENIED where somebody could still change what the descriptor holds: kernels and initrds
 * come sealed, too. */
WARN_UNUSED enum status sealed_file_check(int fd);

#endif
