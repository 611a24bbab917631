/*
 * An image that is being written (image_folder.h). Invariants:
 * - Its directory gets its final name only when it is complete.
 * - Work that fails or is cancelled leaves no file behind, and no key.
 * - Work that is killed leaves its directory, which the next work with that name removes.
 * - The directory of work that runs on this machine is never removed. Work locks its directory and
 *   then marks it, and only a marked directory without a lock is a leftover. Clients before 0.5 do
 *   neither.
 */
#ifndef TCCP_CLIENT_IMAGE_WORK_H
#define TCCP_CLIENT_IMAGE_WORK_H

#include "lib/client/image/default_user.h"
#include "lib/client/image/image_folder.h"
#include "lib/protocol/disk/backup_description.h"

enum { IMAGE_BLOB_MODE = 0644 };

struct image_work {
    const char *key_file;                               /* NULL: vm.key in the directory */
    char out[IMAGE_PATH_SIZE], folder[IMAGE_PATH_SIZE]; /* absolute; folder "": not made yet */
    int lock_fd;                                        /* on that directory, once it is made */
    char disk_path[IMAGE_PATH_SIZE];                    /* where its maker writes the sealed disk */
    char key_path[IMAGE_PATH_SIZE];                     /* where the key is to be */
    bool has_key_elsewhere;                             /* that was written, outside the folder */
    struct secret key;                                  /* the image's */
    bool wraps_key;                                     /* Its file is encrypted to the signer. */
    bool had_vtpm; /* the files from which a backup is made hold one */
    struct default_user default_user;
    struct image_manifest manifest;
    struct backup_description description; /* of a backup: its time, and what it lacks */

    /* Once it is signed: */
    struct digest image; /* H(manifest) */
    struct digest perimeter_id;
    const struct private_key *signer;
};
/* Whatever was not finished goes away. */
void image_work_free(struct image_work *work);
DEFINE_OWN_VALUE(image_work, image_work_free)

/* Removes the directory of unfinished work, whose name ends with ".new". */
void image_work_discard(const char *path);

/* Begins the directory `out` under a fresh key. *work is zeroes, apart from its manifest and
 * key_file. `what`: "seal the image". */
enum exit_code image_work_begin(const struct client_context *client, const char *what,
                                const char *out, struct image_work *work);
/* An empty file in it without a name: however the program ends, none of it stays. */
WARN_UNUSED enum status image_work_scratch(const struct image_work *work, int *ret_fd);
/* Any other file of the image. */
enum exit_code image_work_store(const struct client_context *client, const struct image_work *work,
                                const char *name, struct view content);
/* A kernel or initrd, which travels as it is. */
enum exit_code image_work_store_blob(const struct client_context *client,
                                     const struct image_work *work, struct view content,
                                     struct image_blob *ret_blob);
/* The file at disk_path is whole: it becomes durable, and a blob for the manifest. */
enum exit_code image_work_take_disk(const struct client_context *client,
                                    const struct image_work *work, struct image_blob *ret_blob);
enum exit_code image_work_sign(const struct client_context *client, struct image_work *work,
                               const struct private_key *key, const struct digest *perimeter_id);
/* Gives the directory its name and this mode, without a key. */
enum exit_code image_work_publish(const struct client_context *client, struct image_work *work,
                                  unsigned mode);
/* Writes the key, and gives the folder its name. */
enum exit_code image_work_end(const struct client_context *client, struct image_work *work);

/* Reports that the work was cancelled. */
enum exit_code image_fail_cancelled(const struct client_context *client);

#endif
