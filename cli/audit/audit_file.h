/*
 * An export of the audit log: a signed head, and then slices (docs/internals/audit.md). It can be
 * gigabytes long, so it is read and written one record at a time. Failures are reported.
 */
#ifndef TCCP_CLI_AUDIT_FILE_H
#define TCCP_CLI_AUDIT_FILE_H

#include "cli/common/cli.h"

#include <limits.h>
#include <stdio.h>

/* It starts as zeroes. */
struct audit_file {
    const struct cli *cli;
    const char *path;
    FILE *stream;
    /* If the caller sets this, damage is not reported, but ends the file and is noted here. */
    struct refusal *damage;
    char temporary[PATH_MAX]; /* While it is being written. */
};
/* Removes a file that was not finished. */
void audit_file_close(struct audit_file *file);
DEFINE_OWN_VALUE(audit_file, audit_file_close)

enum exit_code audit_file_open(struct audit_file *file, const struct cli *cli, const char *path);
/* The record is empty at the end. Nothing in it is verified. */
enum exit_code audit_file_read(struct audit_file *file, struct bytes *ret_record);

/* An existing file is never replaced, because it may be evidence. */
enum exit_code audit_file_create(struct audit_file *file, const struct cli *cli, const char *path);
enum exit_code audit_file_write(struct audit_file *file, struct view record);
enum exit_code audit_file_finish(struct audit_file *file);

#endif
