/* Files with certificates of TPM manufacturers, as people name them by an option. */
#ifndef TCCP_CLI_CERTIFICATE_FILES_H
#define TCCP_CLI_CERTIFICATE_FILES_H

#include "cli/common/cli.h"

#include "lib/attest/certificate_list.h"

/* Adds those of every --OPTION. Reports a file that holds none, and more than count_max in all. */
enum exit_code certificate_files_load(const struct cli *cli, const char *option, size_t count_max,
                                      struct certificate_list *list);

void certificate_write_pem(struct view der, struct writer *pem);

#endif
