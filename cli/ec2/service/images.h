/*
 * The AMIs in a directory: the files NAME.vm, and the backups that CreateImage has made, which are
 * named after their ids. They are read for each request, so adding one needs no restart.
 *
 * Invariants:
 * - A backup is launched with the policy that it has sealed.
 * - The id of a file follows from its name and its sealed image, so it never means another image.
 * - A file with a mistake fails the whole list. Otherwise a client might choose an older image.
 */
#ifndef TCCP_CLI_EC2_IMAGES_H
#define TCCP_CLI_EC2_IMAGES_H

#include "cli/apply/vm_file.h"
#include "cli/ec2/model/records.h"

enum { EC2_IMAGE_COUNT_MAX = 256 };

struct ec2_image {
    struct ec2_id id;
    char name[NAME_MAX + 1];
    uint64_t sealed_at_s, disk_size;
    bool is_backup; /* Then it has only its id, and its record says the rest. */
};

struct ec2_images {
    size_t count;
    struct ec2_image items[EC2_IMAGE_COUNT_MAX]; /* sorted by id */
};

enum exit_code ec2_images_list(const struct cli *cli, const char *directory,
                               struct ec2_images *ret_images);
/* Fails with EXIT_NOT_FOUND if no file has this id. *file starts as zeroes, and must be freed in
 * either case. */
enum exit_code ec2_image_open(const struct cli *cli, const char *directory, const char *id,
                              struct vm_file *file);

#endif
