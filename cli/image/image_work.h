/* An image in the making (image_folder.h): a folder of its own, which gets its name when all of it
 * is there. Failures are reported. */
#ifndef TCCP_CLI_IMAGE_WORK_H
#define TCCP_CLI_IMAGE_WORK_H

#include "cli/image/image_folder.h"

#include <signal.h>

enum { IMAGE_BLOB_MODE = 0644 };

struct image_work {
    char out[IMAGE_PATH_SIZE], folder[IMAGE_PATH_SIZE]; /* absolute; folder "": not made yet */
    char disk_path[IMAGE_PATH_SIZE];                    /* where its maker writes the sealed disk */
    char key_path[IMAGE_PATH_SIZE];                     /* where the key is to be */
    bool has_key_elsewhere;                             /* that was written, outside the folder */
    struct secret key;                                  /* the image's */
    bool had_vtpm; /* the files from which a backup is made hold one */
    struct image_manifest manifest;
    struct digest image; /* H(manifest), once it is signed */
};
/* Whatever was not finished goes away. */
void image_work_free(struct image_work *work);
DEFINE_OWN_VALUE(image_work, image_work_free)

/* For the folder `out`, under a fresh key, which goes to --key-file if that is given. *work: zeroes
 * but for its manifest. `what`: "seal the image". */
enum exit_code image_work_begin(const struct cli *cli, const char *what, const char *out,
                                struct image_work *work);
/* An empty file in it without a name: however the program ends, none of it stays. */
WARN_UNUSED enum status image_work_scratch(const struct image_work *work, int *ret_fd);
/* Any other file of the image. */
enum exit_code image_work_store(const struct cli *cli, const struct image_work *work,
                                const char *name, struct view content);
/* A kernel or initrd, which travels as it is. */
enum exit_code image_work_store_blob(const struct cli *cli, const struct image_work *work,
                                     struct view content, struct image_blob *ret_blob);
/* The file at disk_path is whole: it becomes durable, and a blob for the manifest. */
enum exit_code image_work_take_disk(const struct cli *cli, const struct image_work *work,
                                    struct image_blob *ret_blob);
enum exit_code image_work_sign(const struct cli *cli, struct image_work *work,
                               const struct private_key *key, const struct digest *perimeter_id);
/* Writes the key, and gives the folder its name. */
enum exit_code image_work_end(const struct cli *cli, struct image_work *work);

/* Who is interrupted removes first what was not finished, and ends by the signal when the mask that
 * this returns is put back. What was ignored before (nohup) still is. */
sigset_t interruptions_hold(void);
enum exit_code report_interruption(const struct cli *cli);

#endif
