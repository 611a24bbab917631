/*
 * Makes backups (docs/guide/backups.md). A backup is a sealed image, so importing it is a launch.
 * Invariants:
 * - Every block is verified before it is sealed under a fresh key. No plaintext is written.
 * - An export carries the VM's specification, and warns of each part that it leaves behind.
 * - A lack of room never leaves a disk out, and the backup records each disk that it lacks.
 * - A backup keeps the vTPM as a setting, and never its state.
 * - Work that fails or is cancelled leaves no directory behind.
 */
#ifndef TCCP_CLIENT_BACKUP_H
#define TCCP_CLIENT_BACKUP_H

#include "lib/client/image/image_folder.h"
#include "lib/client/session/session.h"
#include "lib/protocol/vm/vm_spec.h"

struct backup_result {
    char directory[IMAGE_PATH_SIZE], key_path[IMAGE_PATH_SIZE];
    char name[REQUEST_NAME_LENGTH_MAX + 1]; /* of the VM */
    struct digest vm, image;
    struct image_manifest manifest;
    uint64_t taken_at_s; /* unknown in a rescue */
    bool lacks_vtpm_state, lacks_boot_disk;
};

struct export_request {
    const char *word; /* the VM's name or id */
    const char *out;  /* the directory to create */
    /* Each of these may be NULL. */
    const char *key_file;              /* instead of vm.key in `out` */
    const char *snapshot;              /* instead of temporary snapshots */
    const char *from;                  /* where the nodes' export directory is mounted */
    const char *image;                 /* a copy of the directory of the VM's image */
    const struct digest *perimeter_id; /* another perimeter to sign for */
    const char *const *left_out;       /* names of data disks */
    size_t left_out_count;
    bool must_be_complete; /* Fails rather than skip another data disk, or a kernel profile. */
    bool is_rekey;         /* The key is encrypted to the caller, who lists the losses. */
    /* If the backup is for a copy: */
    bool is_copy, copy_is_ephemeral;
    bool copy_sets[VM_FIELD_COUNT_MAX]; /* the rows of vm_fields that it does not need */
};

/* An export has two steps, so that a copy can check its launch before the long part. */
struct backup_export;
void backup_export_free(struct backup_export *backup);
DEFINE_OWN_POINTER(backup_export, backup_export_free)

/* Waits for this machine's other exports of the VM, unlocks the disks, and changes nothing in the
 * perimeter. The arguments must outlive the result. */
enum exit_code backup_export_open(struct client_session *session,
                                  const struct export_request *request,
                                  struct backup_export **ret_backup);
/* The VM as it is now. */
const struct vm_spec *backup_export_spec(const struct backup_export *backup);
/* Writes the backup, and removes its temporary snapshots and files from the perimeter. */
enum exit_code backup_export_write(struct backup_export *backup, struct backup_result *ret_result);

struct rescue_request {
    const char *const *disks; /* copies of the disks' directories */
    size_t disk_count;        /* from 1 to DISK_SLOT_COUNT */
    const char *image, *out;
    /* Optional. With it, `image` may be NULL, and the image comes from where the VM had it. */
    struct client_session *session;
    const char *image_key, *key_file; /* NULL: vm.key in `image` and in `out` */
    const struct private_key *identity;
    const struct public_key *launched_by; /* NULL unless the identity is the VM's second key */
    struct digest perimeter_id;           /* into which the backup will be imported */
    unsigned snapshot; /* With a session, N selects the Nth newest snapshot instead of the disk. */
    bool accepts_older, needs_host_profile;
};

/* Makes a backup without a coordinator, so nothing proves that the files are the latest. */
enum exit_code backup_rescue(const struct client_context *client,
                             const struct rescue_request *request,
                             struct backup_result *ret_result);

#endif
