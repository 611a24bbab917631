/*
 * The file that describes one VM to `vm apply` (docs/guide/apply.md). Its keys are the options of
 * `vm launch`, those of `vm backup schedule` with a prefix, and image, disk, owner, state and
 * former-name. vm_file_parse() is pure, and checks the syntax. vm_file_resolve() then reads the
 * values, and the files that they name, into a specification.
 */
#ifndef TCCP_CLI_VM_FILE_H
#define TCCP_CLI_VM_FILE_H

#include "cli/vm/spec_reader.h"

#include "lib/client/backup/backup_schedule.h"
#include "lib/daemon/config_file.h"
#include "lib/owners/owner_table.h"
#include "lib/protocol/image/image_manifest.h"
#include "lib/protocol/types/second_disk_name.h"
#include "lib/protocol/vm/vm_labels.h"

enum { VM_FILE_SIZE_MAX = 64 * 1024 };

struct vm_file {
    char name[NAME_LENGTH_MAX + 1];
    char former_name[NAME_LENGTH_MAX + 1]; /* "" if there is none */
    char *image;
    bool is_stopped;
    unsigned disk_count;
    struct vm_spec_disk disks[SECOND_DISK_COUNT_MAX];
    bool size_lacks_unit[SECOND_DISK_COUNT_MAX];
    bool has_owners; /* Without the key, the VM's owners stay as they are. */
    unsigned owner_count;
    struct {
        char *path;
        enum owner_role role;
        struct public_key *key; /* set by vm_file_resolve() */
    } owners[OWNER_COUNT_MAX];
    bool has_labels; /* Without the key, the VM keeps the labels that it has. */
    struct vm_labels labels;
    bool has_schedule; /* Without a key backup-..., the VM keeps its schedule. */
    size_t option_count;
    struct given_option options[OPTION_COUNT_MAX];
    char *values[OPTION_COUNT_MAX]; /* what the options point to */

    /* Set by vm_file_resolve(). The source lacks its key, which only a launch needs. */
    struct launch_source source;
    struct launch_input input;
    struct schedule_change schedule; /* It points to `bucket`, and that to `destination`. */
    struct bucket_options bucket;
    struct backup_destination destination;
};
void vm_file_free(struct vm_file *file);
DEFINE_OWN_VALUE(vm_file, vm_file_free)

/* The name of the key with this index, or an empty text after the last one. */
struct phrase vm_file_key_at(size_t index);

/* Relative paths in the text are resolved against the directory of `path`. After a failure,
 * ret_error (CONFIG_ERROR_SIZE) holds one line that starts with `path`. */
WARN_UNUSED enum status vm_file_parse(const char *path, struct view text, struct vm_file *ret_file,
                                      char *ret_error);
/* The same for an image of tccp-ec2, which has no name. The caller names the VM later. */
WARN_UNUSED enum status vm_template_parse(const char *path, struct view text,
                                          struct vm_file *ret_file, char *ret_error);

enum exit_code vm_file_resolve(const struct cli *cli, struct vm_file *file);

/* The name of a VM or data disk that both files claim, or NULL. */
const char *vm_file_conflict(const struct vm_file *one, const struct vm_file *other);

#endif
