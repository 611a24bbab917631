#include "nodeagent/vm/vm_rescue.h"

#include "nodeagent/disk/scratch_disk.h"

#include <stdlib.h>
#include <string.h>

struct entry_rescue {
    struct image_manifest manifest;
    char location[REQUEST_LOCATION_LENGTH_MAX + 1];
    struct secret passphrase;
    struct image_set images;
    struct disk_client *scratch; /* NULL until the image is being opened */
    bool is_open;
};

enum status entry_rescue_ordered(struct vm_entry *entry, const struct launch_order *order,
                                 struct view key, struct refusal *ret_refusal)
{
    const struct rescue_boot *boot = launch_order_rescue(order);
    struct entry_rescue *rescue;

    if (!boot) {
        return STATUS_OK;
    }
    rescue = entry->rescue = malloc(sizeof *rescue);
    if (!rescue) {
        return STATUS_NO_MEMORY;
    }
    *rescue = (struct entry_rescue){.manifest = boot->manifest, .images = IMAGE_SET_NONE};
    memcpy(rescue->location, boot->location, sizeof rescue->location);
    /* The order was verified for its start generation. Only that generation may also begin it. */
    return rescue_boot_open(boot, key, &order->header.vm, order->header.generation,
                            &rescue->passphrase, ret_refusal);
}

/* --- its files --- */

static void on_fetched(void *argument, struct image_result *result)
{
    struct vm_entry *entry = argument;
    struct entry_rescue *rescue = entry->rescue;
    enum status status = result->status;

    rescue->images = result->set;
    if (!entry_fetch_done(entry)) {
        return;
    }
    if (status == STATUS_OK) {
        status =
            rescue_boot_check_image(&rescue->manifest, rescue->images.image_size, &result->refusal);
    }
    if (status == STATUS_OK) {
        status = entry_fetch(entry);
    }
    if (status != STATUS_OK) {
        entry_fail(entry, "rescue image", status, &result->refusal);
    }
}

enum status entry_rescue_fetch(struct vm_entry *entry)
{
    const struct entry_rescue *rescue = entry->rescue;
    const struct image_order order = {
        .manifest = &rescue->manifest,
        .location = rescue->location,
        .image_key = secret_view(&rescue->passphrase),
        .folder = entry->vms->folder,
        .vm = entry->record.vm,
        .overlay_mode = OVERLAY_PRIVATE,
        .has_ephemeral_store = true,
    };

    TRY(image_job_start(entry->vms->image_jobs, &order, on_fetched, entry, &entry->fetch));
    image_job_set_vm(entry->fetch, &entry->record);
    entry->calls++;
    return STATUS_OK;
}

const struct image_set *entry_boot_images(const struct vm_entry *entry)
{
    return entry->rescue ? &entry->rescue->images : &entry->images;
}

/* --- its disk --- */

static void on_opened(void *argument, enum status status, const char *error)
{
    struct vm_entry *entry = argument;

    if (status != STATUS_OK) {
        entry_end(entry, RECORD_FAILED, "the rescue image cannot be attached: %s", error);
        return;
    }
    entry->rescue->is_open = true;
    entry_try_attach(entry);
}

static void on_scratch_ready(void *argument, const struct disk_answer *answer)
{
    struct vm_entry *entry = argument;
    const struct entry_rescue *rescue = entry->rescue;
    const struct guest_machine machine = entry_machine(entry, &entry->manifest);

    if (answer->status != STATUS_OK) {
        entry_fail(entry, "the disk of the rescue image", answer->status, answer->refusal);
        return;
    }
    vm_open_rescue_disk(entry->qemu.handle, &machine, rescue->images.overlay, rescue->images.disk,
                        secret_view(&rescue->passphrase), on_opened, entry);
}

bool entry_rescue_open(struct vm_entry *entry)
{
    struct entry_rescue *rescue = entry->rescue;

    if (!rescue || rescue->is_open) {
        return true;
    }
    if (!rescue->scratch) {
        const enum status status = scratch_disk_open(entry->disks, &rescue->images,
                                                     on_scratch_ready, entry, &rescue->scratch);

        if (status != STATUS_OK) {
            entry_fail(entry, "the disk of the rescue image", status, NULL);
        }
    }
    return false;
}

void entry_rescue_close(struct vm_entry *entry)
{
    struct entry_rescue *rescue = TAKE(entry->rescue);

    if (rescue) {
        disk_client_close(rescue->scratch);
        image_set_close(&rescue->images);
        secret_free(&rescue->passphrase);
        free(rescue);
    }
}
