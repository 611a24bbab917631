#include "cli/ec2/actions/images.h"

#include "cli/ec2/actions/instance_power.h"
#include "cli/ec2/actions/tags.h"
#include "cli/ec2/model/plan.h"
#include "cli/ec2/model/team.h"
#include "cli/ec2/service/image_removal.h"
#include "cli/ec2/service/images.h"

#include "lib/client/launch/network_key.h"
#include "lib/client/vm/vm_state.h"

#include <stdio.h>

enum { OWNER_COUNT_LIMIT = 16 };

bool ec2_is_among_owners(struct ec2_call *call)
{
    const size_t count = ec2_count(call->in, "Owner", OWNER_COUNT_LIMIT);
    bool is_among = count == 0;

    for (size_t i = 0; i < count; i++) {
        is_among |= ec2_words_have("self " EC2_ACCOUNT, ec2_text_at(call->in, "Owner", i));
    }
    return is_among;
}

static void image_write(struct ec2_listing *listing, const struct ec2_image *image,
                        const char *state)
{
    ec2_field(listing, "imageId", "image-id", image->id.text);
    ec2_field(listing, "name", "name", image->name);
    ec2_field(listing, "imageState", "state", state);
    ec2_field(listing, "imageOwnerId", "owner-id", EC2_ACCOUNT);
    ec2_field(listing, "isPublic", "is-public", "false");
    ec2_field(listing, "architecture", "architecture", "x86_64");
    ec2_field(listing, "imageType", "image-type", "machine");
    ec2_field(listing, "virtualizationType", "virtualization-type", "hvm");
    ec2_field(listing, "rootDeviceType", "root-device-type", "ebs");
    ec2_field(listing, "rootDeviceName", "root-device-name", EC2_ROOT_DEVICE);
    ec2_xml_time(listing->xml, "creationDate", image->sealed_at_s);
    writer_format(listing->xml,
                  "<blockDeviceMapping><item><deviceName>" EC2_ROOT_DEVICE "</deviceName><ebs>");
    ec2_xml_number(listing->xml, "volumeSize", (int64_t)ec2_gib_of(image->disk_size));
    ec2_xml_text(listing->xml, "volumeType", EC2_DEFAULT_VOLUME_TYPE);
    ec2_xml_flag(listing->xml, "encrypted", true);
    ec2_xml_flag(listing->xml, "deleteOnTermination", true);
    writer_format(listing->xml, "</ebs></item></blockDeviceMapping>");
}

static void reason_write(struct writer *xml, const char *code, const char *message)
{
    ec2_xml_open(xml, "stateReason");
    ec2_xml_text(xml, "code", code);
    ec2_xml_text(xml, "message", message);
    ec2_xml_close(xml, "stateReason");
}

/* A deregistered image has no name, so that a client cannot choose it by that. */
static void record_write(struct ec2_listing *listing, const Tccp__Ec2Record *record)
{
    const Tccp__Ec2Image *made = record->image;
    struct ec2_image image = {.id = ec2_id_derive("ami-", record->id),
                              .sealed_at_s = record->created_at_s,
                              .disk_size = made->disk_size};

    if (made->is_deregistered) {
        image_write(listing, &image, "deregistered");
        reason_write(listing->xml, "FilesRemain",
                     "Its files stay while `tccpctl vm disk copies` shows a disk that needs them, "
                     "and until each member who has made or launched it has run an endpoint.");
        return;
    }
    (void)snprintf(image.name, sizeof image.name, "%s", made->name);
    if (made->is_settled && made->failure) {
        image_write(listing, &image, "failed");
        reason_write(listing->xml, made->failure->code, made->failure->message);
    } else {
        image_write(listing, &image, made->is_settled ? "available" : "pending");
    }
    ec2_field(listing, "description", "description", made->description);
    ec2_field(listing, "sourceInstanceId", "source-instance-id", made->instance_id);
    ec2_tags_write(listing, record);
}

static void file_write(struct ec2_listing *listing, const struct ec2_image *image)
{
    image_write(listing, image, image->is_backup ? "deregistered" : "available");
    if (image->is_backup) {
        reason_write(listing->xml, "FilesRemain",
                     "The directory of images holds a backup of this name without a record. Remove "
                     "it unless a VM needs it, or launch it with `tccpctl vm import`.");
    }
}

static enum status images_list(struct ec2_call *call, struct ec2_images *ret_images)
{
    return ec2_cloud_check(&call->cloud, ec2_images_list(ec2_cloud_cli(&call->cloud),
                                                         call->site->image_directory, ret_images));
}

enum status ec2_describe_images(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {
        "imagesSet", "ImageId", NULL, "InvalidAMIID.NotFound",
        "architecture description image-id image-type is-public name owner-id root-device-name "
        "root-device-type source-instance-id state tag-key virtualization-type"};
    const bool is_wanted = ec2_is_among_owners(call);
    size_t cursor = 0, at = 0;
    const Tccp__Ec2Record *record = ec2_record_next(call->snapshot->records, EC2_IMAGE, &cursor);
    struct ec2_images images;

    /* No image is deprecated or disabled. */
    (void)ec2_flag(call->in, "IncludeDeprecated");
    (void)ec2_flag(call->in, "IncludeDisabled");
    TRY(ec2_call_list(call, &kind));
    TRY(images_list(call, &images));
    /* Both lists are sorted by id. */
    while (is_wanted && (record || at < images.count)) {
        if (record && (at == images.count || strcmp(record->id, images.items[at].id.text) <= 0)) {
            if (ec2_item_begin(&call->listing, record->id, NULL)) {
                record_write(&call->listing, record);
                ec2_item_end(&call->listing);
            }
            at += at < images.count && strcmp(record->id, images.items[at].id.text) == 0;
            record = ec2_record_next(call->snapshot->records, EC2_IMAGE, &cursor);
        } else if (ec2_item_begin(&call->listing, images.items[at++].id.text, NULL)) {
            file_write(&call->listing, &images.items[at - 1]);
            ec2_item_end(&call->listing);
        }
    }
    return ec2_listing_close(&call->listing);
}

static enum status name_check(struct ec2_call *call, const Tccp__Ec2Records *records,
                              const struct ec2_images *images, const char *name)
{
    const Tccp__Ec2Record *record;
    size_t count = images->count;
    bool is_taken = false;

    for (size_t i = 0; i < images->count; i++) {
        is_taken |= strcmp(images->items[i].name, name) == 0;
    }
    for (size_t cursor = 0; (record = ec2_record_next(records, EC2_IMAGE, &cursor));) {
        is_taken |= !record->image->is_deregistered && strcmp(record->image->name, name) == 0;
        count += !record->image->is_settled;
    }
    if (is_taken) {
        return ec2_fail(call->error, "InvalidAMIName.Duplicate",
                        "The image '%s' exists already. If it has failed, deregister it first.",
                        name);
    }
    return count < EC2_IMAGE_COUNT_MAX
               ? STATUS_OK
               : ec2_fail(call->error, "ResourceLimitExceeded",
                          "The directory of images can hold %d. Deregister one first.",
                          EC2_IMAGE_COUNT_MAX);
}

/* Sets what the image takes from its instance. */
static enum status source_read(struct ec2_call *call, Tccp__Ec2Image *image)
{
    OWN(owned_vm) struct owned_vm owned = {0};
    const Tccp__VmStatus *vm;
    Tccp__Ec2Record *record;
    enum ec2_state state;

    TRY(ec2_call_find(call, call->snapshot->records, EC2_INSTANCE, image->instance_id, &record));
    TRY(ec2_cloud_list_vms(&call->cloud, record));
    vm = ec2_cloud_vm(&call->cloud, record);
    state = ec2_state_of(record->instance, vm);
    if (!vm || (state != EC2_RUNNING && state != EC2_STOPPED) || vm_is_in(vm, WIRE_VM_LOST) ||
        vm_is_being_saved(vm) || vm_is_saved(vm)) {
        return ec2_fail(call->error, "IncorrectInstanceState",
                        "An image needs a running or stopped VM, but %s is %s, and its VM is %s.",
                        record->id, ec2_state_name(state), vm ? vm_state_word(vm) : "not listed");
    }
    TRY(ec2_cloud_open_vm(&call->cloud, vm, &owned));
    if (*owned.settings.policy.private_network &&
        network_key_is_withheld(&ec2_cloud_cli(&call->cloud)->client, &owned)) {
        return ec2_fail(call->error, "OperationNotPermitted",
                        "The image would lose the private network of %s. Ask the member with the "
                        "key %s, who has launched it.",
                        record->id, record->creator);
    }
    image->restarts = image->needs_stop && state == EC2_RUNNING;
    image->disk_size = vm->disk_size;
    image->needs_host_profile = record->instance->needs_host_profile;
    image->needs_strict = record->instance->needs_strict;
    return image->restarts ? ec2_hold_check(call, vm) : STATUS_OK;
}

enum status ec2_create_image(struct ec2_call *call)
{
    OWN(ec2_change) struct ec2_change change = {0};
    Tccp__Ec2Image image = TCCP__EC2_IMAGE__INIT;
    struct ec2_images images;
    Tccp__Ec2Record *record;

    (void)ec2_required(call->in, "Name");
    image.name = protobuf_string(ec2_line(call->in, "Name"));
    image.description = protobuf_string(ec2_line(call->in, "Description"));
    image.instance_id = protobuf_string(ec2_required(call->in, "InstanceId"));
    image.needs_stop = !ec2_flag(call->in, "NoReboot");
    ec2_tags_expect(call, "image");
    TRY(source_read(call, &image));
    TRY(images_list(call, &images));
    change = ec2_change_begin(call->site->store);
    TRY(ec2_doubt_check(change.records, "make an image", call->error));
    TRY(name_check(call, change.records, &images, image.name));
    TRY(ec2_call_find(call, change.records, EC2_INSTANCE, image.instance_id, &record));
    if (record->instance->terminates || ec2_image_in_progress(change.records, record->id)) {
        return ec2_fail(call->error, "IncorrectInstanceState",
                        "%s is being terminated, or has another image that is still pending.",
                        record->id);
    }
    record = ec2_record_add(change.records, ec2_id_make("ami-", ec2_id_seed()).text, &image.base,
                            now_s());
    ec2_record_claim(change.records, record);
    ec2_strings_add(&record->image->n_holders, &record->image->holders, change.records->own_key);
    TRY(ec2_tags_apply(call, record));
    ec2_xml_text(call->xml, "imageId", record->id);
    return ec2_call_commit(call, &change);
}

static enum status instances_check(struct ec2_call *call, const Tccp__Ec2Records *records,
                                   const char *id)
{
    const Tccp__Ec2Record *record;

    for (size_t cursor = 0; (record = ec2_record_next(records, EC2_INSTANCE, &cursor));) {
        if (record->instance->ended_at_s == 0 && strcmp(record->instance->image_id, id) == 0) {
            return ec2_fail(call->error, "DependencyViolation",
                            "Unlike in EC2, %s keeps reading from its image %s. Terminate it "
                            "first.",
                            record->id, id);
        }
    }
    return STATUS_OK;
}

enum status ec2_deregister_image(struct ec2_call *call)
{
    const char *id = ec2_required(call->in, "ImageId");
    OWN(ec2_change) struct ec2_change change = {0};
    struct ec2_images images = {.count = 0};
    Tccp__Ec2Record *record;

    (void)ec2_flag(call->in, "DeleteAssociatedSnapshots"); /* An image keeps none. */
    if (!ec2_record_find(call->snapshot->records, EC2_IMAGE, id)) {
        TRY(images_list(call, &images));
    }
    for (size_t i = 0; i < images.count; i++) {
        if (strcmp(images.items[i].id.text, id) == 0) {
            return ec2_fail(call->error, "OperationNotPermitted",
                            "%s has no record from CreateImage. Remove it from %s yourself.", id,
                            call->site->image_directory);
        }
    }
    TRY(ec2_call_find(call, call->snapshot->records, EC2_IMAGE, id, &record));
    TRY(instances_check(call, call->snapshot->records, id));
    TRY(ec2_image_unused_check(&call->cloud, record));
    change = ec2_change_begin(call->site->store);
    TRY(ec2_doubt_check(change.records, "remove an image", call->error));
    TRY(instances_check(call, change.records, id));
    TRY(ec2_call_find(call, change.records, EC2_IMAGE, id, &record));
    record->image->is_deregistered = true;
    ec2_xml_flag(call->xml, "return", true);
    return ec2_call_commit(call, &change);
}
