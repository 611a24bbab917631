/*
 * The file that describes one VM to `vm apply` (docs/guide/apply.md). Its keys are the options of
 * `vm launch`, and image, disk, state and former-name. The values of the options are checked later,
 * by the code of that command. Pure.
 */
#ifndef TCCP_CLI_VM_FILE_H
#define TCCP_CLI_VM_FILE_H

#include "cli/common/cli.h"

#include "lib/daemon/config_file.h"
#include "lib/protocol/image/image_manifest.h"
#include "lib/protocol/types/second_disk_name.h"

enum { VM_FILE_SIZE_MAX = 64 * 1024 };

struct vm_file_disk {
    char name[SECOND_DISK_NAME_LENGTH_MAX + 1];
    uint64_t size; /* bytes */
};

struct vm_file {
    char name[NAME_LENGTH_MAX + 1];
    char former_name[NAME_LENGTH_MAX + 1]; /* "" if there is none */
    char *image;
    bool is_stopped;
    unsigned disk_count;
    struct vm_file_disk disks[SECOND_DISK_COUNT_MAX];
    size_t option_count;
    struct {
        const struct option_spec *spec;
        char *value; /* NULL for a switch */
    } options[OPTION_COUNT_MAX];
};
void vm_file_free(struct vm_file *file);
DEFINE_OWN_VALUE(vm_file, vm_file_free)

/* Relative paths in the text are resolved against the directory of `path`. After a failure,
 * ret_error (CONFIG_ERROR_SIZE) holds one line that starts with `path`. */
WARN_UNUSED enum status vm_file_parse(const char *path, struct view text, struct vm_file *ret_file,
                                      char *ret_error);

/* The name of a VM or data disk that both files claim, or NULL. */
const char *vm_file_conflict(const struct vm_file *one, const struct vm_file *other);

#endif
