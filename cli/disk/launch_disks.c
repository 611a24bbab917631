#include "cli/disk/launch_disks.h"

#include "cli/disk/disk_options.h"

#include "lib/base/protobuf.h"

enum exit_code launch_disks_check(const struct cli *cli, const struct image_folder *image,
                                  bool lasts)
{
    const struct image_manifest *manifest = &image->manifest;
    const char *name;

    for (size_t i = 0; (name = option_value_at(cli, "leave-out", i)); i++) {
        if (!image_manifest_disk(manifest, name)) {
            return report(cli, EXIT_NOT_FOUND,
                          "`tccpctl image inspect` lists the image's data disks",
                          "the image has no data disk %.80s", name);
        }
    }
    for (unsigned i = 0; i < manifest->second_disk_count; i++) {
        const struct image_disk *disk = &manifest->second_disks[i];

        if (disk_is_left_out(cli, disk->name)) {
            continue;
        }
        if (!lasts) {
            return report(cli, EXIT_USAGE, LEAVE_OUT_HINT,
                          "the data disk %s needs a persistent boot disk, but %s", disk->name,
                          option_is_set(cli, "ephemeral")
                              ? "--ephemeral is given"
                              : "the image's disk is not in the directory");
        }
        if (!option_is_set(cli, "location")) {
            CLI_TRY(image_folder_check_disk(&cli->client, image, disk, false));
        }
    }
    return EXIT_DONE;
}

void launch_disks_free(struct launch_disks *disks)
{
    for (unsigned i = 0; i < disks->count; i++) {
        disk_key_free(&disks->keys[i]);
        bytes_free(&disks->boxes[i]);
    }
}

static enum status disk_make(const struct owned_vm *vm, struct view image_key,
                             const struct image_disk *disk, struct launch_disks *disks)
{
    OWN(disk_origin) struct disk_origin origin = {.blob = disk->blob};
    const unsigned at = disks->count++;
    Tccp__LaunchDisk *message = disks->list[at] = &disks->messages[at];
    struct disk_key *key = &disks->keys[at];

    memcpy(origin.location, vm->request.image_location, sizeof origin.location);
    TRY(vm_image_disk_key(image_key, disk->name, &origin.passphrase));
    TRY(disk_key_make(vm, disk->name, key));
    TRY(disk_key_set_origin(key, &origin));
    TRY(disk_key_box(key, vm, &disks->boxes[at]));
    tccp__launch_disk__init(message);
    message->deed = protobuf_data(bytes_view(&key->deed));
    message->key_box = protobuf_data(bytes_view(&disks->boxes[at]));
    message->origin = protobuf_data(bytes_view(&key->origin));
    return STATUS_OK;
}

/* All comes from the request, so that --again needs none of the options of the first time. */
static enum status disks_make(const struct cli *cli, const struct client_session *session,
                              const struct launch_record *record, struct view image_key,
                              struct launch_disks *disks, struct refusal *ret_refusal)
{
    OWN(owned_vm) struct owned_vm vm = {.id = record->vm};
    const struct image_manifest *manifest = &vm.request.manifest;

    TRY(launch_request_parse(bytes_view(&record->request), &vm.request, ret_refusal));
    TRY(owned_vm_unlock(session, &vm, ret_refusal));
    for (unsigned i = 0; i < manifest->second_disk_count; i++) {
        if (!disk_is_left_out(cli, manifest->second_disks[i].name)) {
            TRY(disk_make(&vm, image_key, &manifest->second_disks[i], disks));
        }
    }
    return STATUS_OK;
}

enum exit_code launch_disks_make(const struct cli *cli, const struct client_session *session,
                                 const struct launch_record *record, struct view image_key,
                                 struct launch_disks *disks, Tccp__VmLaunch *message)
{
    struct refusal refusal = {0};
    const enum status status = disks_make(cli, session, record, image_key, disks, &refusal);

    message->second_disks = disks->list;
    message->n_second_disks = disks->count;
    return status == STATUS_OK
               ? EXIT_DONE
               : report_either(cli, "create the keys of the data disks", status, &refusal);
}
