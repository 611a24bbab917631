#include "cli/ec2/service/image_removal.h"

#include "cli/ec2/model/team.h"
#include "cli/ec2/service/progress.h"

#include "lib/client/base/files.h"
#include "lib/client/image/image_work.h"
#include "lib/client/store/image_catalog.h"
#include "lib/client/vm/disk_copies.h"

enum status ec2_image_unused_check(struct ec2_cloud *cloud, const Tccp__Ec2Record *record)
{
    const struct hex_digest digest = ec2_cloud_word(record->image->digest);
    OWN(image_users) struct image_users users = {0};

    TRY(ec2_cloud_connect(cloud));
    TRY(ec2_cloud_check_read(cloud, image_users_find(cloud->session, &users)));
    for (size_t i = 0; i < users.count; i++) {
        /* A location in the store has the digest, and the path of the directory has the id. */
        if ((*digest.text && strstr(users.items[i].location, digest.text)) ||
            strstr(users.items[i].location, record->id)) {
            return ec2_fail(cloud->error, "DependencyViolation",
                            "The %s reads from %s. Delete that first.", users.items[i].title,
                            record->id);
        }
    }
    return STATUS_OK;
}

/* A node that does not answer may have such a copy. */
static enum status rescue_look(struct ec2_cloud *cloud, const Tccp__Ec2Image *image,
                               bool *ret_is_needed)
{
    OWN(disk_copies) struct disk_copies copies = {0};

    TRY(ec2_cloud_connect(cloud));
    TRY(ec2_cloud_check_read(cloud, disk_copies_list_quietly(cloud->session, &copies)));
    *ret_is_needed = copies.is_incomplete;
    for (size_t i = 0; i < copies.count; i++) {
        *ret_is_needed |=
            view_equal(digest_view(&copies.items[i].stored.image), protobuf_view(image->digest));
    }
    return STATUS_OK;
}

static enum status upload_remove(struct ec2_cloud *cloud, const Tccp__Ec2Image *image,
                                 bool *ret_is_needed)
{
    struct image_removal removal = {.spares_deleted_disks = true};
    OWN(store_client) struct store_client store = {0};
    enum exit_code result;

    TRY(ec2_cloud_check_read(cloud, store_client_open(cloud->session, &store)));
    if (!store.objects || !store_client_has_login(&store)) {
        return STATUS_OK;
    }
    result = image_remove(cloud->session, ec2_cloud_word(image->digest).text, &removal);
    *ret_is_needed = *removal.deleted_disks.text != '\0';
    return result == EXIT_NOT_FOUND ? STATUS_OK : ec2_cloud_check(cloud, result);
}

/* Whoever has left the team can no longer record anything. */
static bool is_held(const Tccp__Ec2Records *records, const Tccp__Ec2Image *image)
{
    bool has_holder = false;

    for (size_t i = 0; i < image->n_holders; i++) {
        has_holder |= ec2_member_key(records, image->holders[i]).size > 0;
    }
    return has_holder;
}

static void holder_remove(Tccp__Ec2Records *records, Tccp__Ec2Record *record,
                          UNUSED const void *argument)
{
    ec2_strings_remove(&record->image->n_holders, record->image->holders, records->own_key);
    if (!is_held(records, record->image)) {
        ec2_record_remove(records, record);
    }
}

enum status ec2_image_remove(struct ec2_cloud *cloud, const Tccp__Ec2Records *records,
                             const Tccp__Ec2Record *record)
{
    const Tccp__Ec2Image *image = record->image;
    char path[IMAGE_PATH_SIZE];
    bool is_needed = false;

    TRY(ec2_cloud_check(cloud, path_in(&ec2_cloud_cli(cloud)->client, cloud->site->image_directory,
                                       record->id, path)));
    if (is_held(records, image) && !file_exists(path) &&
        !ec2_strings_have(image->n_holders, image->holders, records->own_key)) {
        return STATUS_OK;
    }
    if (image->digest.len == SHA256_SIZE) {
        TRY(rescue_look(cloud, image, &is_needed));
        TRY(is_needed ? STATUS_OK : ec2_image_unused_check(cloud, record));
        TRY(is_needed ? STATUS_OK : upload_remove(cloud, image, &is_needed));
    }
    if (is_needed) {
        return STATUS_OK;
    }
    image_work_discard(path);
    if (file_exists(path)) {
        return ec2_fail(cloud->error, "OperationNotPermitted",
                        "The directory %.1000s cannot be removed. Remove it yourself.", path);
    }
    return ec2_progress_record(cloud, record->id, holder_remove, NULL);
}
