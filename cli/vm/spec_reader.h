/*
 * Turns options, or the keys of a `vm apply` file, into the request for a launch.
 *
 * Invariant: each row of vm_fields[] is read by its type. Only a new syntax needs code here.
 */
#ifndef TCCP_CLI_SPEC_READER_H
#define TCCP_CLI_SPEC_READER_H

#include "cli/common/spec_text.h"

#include "lib/client/launch/launch_job.h"

struct launch_input {
    struct vm_launch_request request;       /* points into `files` and into the text */
    struct bytes files[VM_FIELD_COUNT_MAX]; /* by row */
};
void launch_input_free(struct launch_input *input);
DEFINE_OWN_VALUE(launch_input, launch_input_free)

/* Applies the text to the source's specification. If that has a name already, the VM is a copy.
 * *input starts as zeroes, and must be freed in either case. */
enum exit_code launch_input_read(const struct spec_text *given, const struct launch_source *source,
                                 struct launch_input *input);

/* Applies --share, --share-key and --no-share, each of which replaces an inherited share. */
enum exit_code share_options_read(const struct spec_text *given, struct vm_launch_request *request);

/* Replaces the networks if --network or --no-network is given. */
enum exit_code networks_read(const struct spec_text *given, struct vm_settings *settings);

struct boot_files {
    struct bytes ssh_keys, user_data;
};
void boot_files_free(struct boot_files *files);
DEFINE_OWN_VALUE(boot_files, boot_files_free)
/* Applies --ssh-key, --user-data and their opposites. *boot then points into *files, which starts
 * as zeroes, and must be freed in either case. */
enum exit_code boot_data_read(const struct spec_text *given, struct boot_files *files,
                              struct boot_data *boot);

/* The rules of all these words together. */
enum exit_code firewall_read(const struct cli *cli, const char *const *words, size_t count,
                             struct firewall *ret_firewall);

#endif
