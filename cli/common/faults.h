/* Collects the faults that a command's checks find, and shows them. */
#ifndef TCCP_CLI_FAULTS_H
#define TCCP_CLI_FAULTS_H

#include "cli/common/cli.h"
#include "cli/common/value.h"

#include "lib/checkup/checkup.h"

/* Start from all zeros, and do not move it. */
struct faults {
    struct checkup checkup;
    char *lines;
    size_t size;
};
void faults_cleanup(struct faults *faults);

enum exit_code faults_begin(const struct cli *cli, struct faults *faults);
/* Adds an object for each fault to the list, and prints them if the output is for people. */
enum exit_code faults_end(const struct cli *cli, struct faults *faults, struct value *list);
bool faults_are_printed(const struct cli *cli);

#endif
