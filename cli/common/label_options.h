/* Labels on the command line and in the output. */
#ifndef TCCP_CLI_LABEL_OPTIONS_H
#define TCCP_CLI_LABEL_OPTIONS_H

#include "cli/common/cli.h"
#include "cli/common/value.h"

#include "lib/protocol/vm/vm_labels.h"

/* clang-format off */
#define LABEL_FILTER_OPTION                                                                        \
    {"label", 0, "KEY[=VALUE]", "only VMs that have this label; repeat it to require several"}
/* clang-format on */

/* Reports a filter in --label that is malformed. */
enum exit_code label_filter_check(const struct cli *cli);
/* Whether the labels match every --label, which label_filter_check() has accepted. */
bool label_filter_matches(const struct cli *cli, const struct vm_labels *labels);

/* Reads --label as the labels of a new VM. */
enum exit_code label_options_read(const struct cli *cli, struct vm_labels *ret_labels);

/* An object with a string for each label. The caller frees it. */
struct value *labels_value(const struct vm_labels *labels);

#endif
