#include "lib/protocol/image/image_manifest.h"

#include "lib/base/message.h"
#include "lib/protocol/types/protocol_text.h"

#include "proto/vm.pb-c.h"

#include <string.h>

enum { FORMAT = 1 };

static Tccp__Blob *blob_message(const struct image_blob *blob, Tccp__Blob *message)
{
    tccp__blob__init(message);
    message->digest = protobuf_data(digest_view(&blob->digest));
    message->size = blob->size;
    return blob->size > 0 ? message : NULL;
}

struct disks_message {
    Tccp__ImageDisk disks[SECOND_DISK_COUNT_MAX], *list[SECOND_DISK_COUNT_MAX];
    Tccp__Blob blobs[SECOND_DISK_COUNT_MAX];
};

static Tccp__ImageDisk **disks_message(const struct image_manifest *manifest,
                                       struct disks_message *room)
{
    ASSERT(manifest->second_disk_count <= SECOND_DISK_COUNT_MAX);
    for (unsigned i = 0; i < manifest->second_disk_count; i++) {
        const struct image_disk *disk = &manifest->second_disks[i];
        Tccp__ImageDisk *message = room->list[i] = &room->disks[i];

        tccp__image_disk__init(message);
        message->name = protobuf_string(disk->name);
        message->blob = blob_message(&disk->blob, &room->blobs[i]);
        message->size = disk->size;
    }
    return room->list;
}

enum status image_manifest_build(const struct image_manifest *manifest, struct bytes *ret_document)
{
    Tccp__ImageManifest message;
    Tccp__Blob disk, kernel, initrd;
    struct disks_message second_disks;
    OWN(bytes) struct bytes document = {0};
    struct image_manifest again;

    tccp__image_manifest__init(&message);
    message.format = FORMAT;
    message.disk = blob_message(&manifest->disk, &disk);
    message.kernel = blob_message(&manifest->kernel, &kernel);
    message.initrd = blob_message(&manifest->initrd, &initrd);
    message.command_line = protobuf_string(manifest->command_line);
    if (!digest_is_zero(&manifest->kernel_profile)) {
        message.kernel_profile = protobuf_data(digest_view(&manifest->kernel_profile));
    }
    message.vcpu_count = manifest->vcpu_count;
    message.memory_size = manifest->memory_size;
    message.firmware = (Tccp__Firmware)manifest->platform.firmware;
    message.cpu = (Tccp__CpuLevel)manifest->platform.cpu;
    message.board = (Tccp__Board)manifest->platform.board;
    message.second_disks = disks_message(manifest, &second_disks);
    message.n_second_disks = manifest->second_disk_count;
    TRY(protobuf_pack(&message.base, IMAGE_MANIFEST_SIZE_MAX, &document));
    if (image_manifest_parse(bytes_view(&document), &again, NULL) != STATUS_OK) {
        return STATUS_MALFORMED;
    }
    *ret_document = TAKE(document);
    return STATUS_OK;
}

bool image_blob_is_valid(const struct image_blob *blob)
{
    return blob->size > 0 && blob->size <= IMAGE_BLOB_SIZE_MAX && !digest_is_zero(&blob->digest);
}

static bool read_blob(const Tccp__Blob *message, struct image_blob *blob)
{
    if (!message) {
        return true;
    }
    blob->size = message->size;
    return message_digest(message->digest, &blob->digest) && image_blob_is_valid(blob);
}

const struct image_disk *image_manifest_disk(const struct image_manifest *manifest,
                                             const char *name)
{
    for (unsigned i = 0; i < manifest->second_disk_count; i++) {
        if (strcmp(manifest->second_disks[i].name, name) == 0) {
            return &manifest->second_disks[i];
        }
    }
    return NULL;
}

static bool read_second_disk(const Tccp__ImageDisk *message, struct image_manifest *manifest)
{
    struct image_disk disk = {.size = message->size};

    if (manifest->second_disk_count == SECOND_DISK_COUNT_MAX ||
        !second_disk_name_is_valid(message->name) || image_manifest_disk(manifest, message->name) ||
        !message->blob || !read_blob(message->blob, &disk.blob) || !disk_size_is_good(disk.size)) {
        return false;
    }
    strcpy(disk.name, message->name);
    manifest->second_disks[manifest->second_disk_count++] = disk;
    return true;
}

const char *image_manifest_set_size(struct image_manifest *manifest, uint32_t vcpu_count,
                                    uint64_t memory_size)
{
    if (vcpu_count == 0 || vcpu_count > IMAGE_VCPU_COUNT_MAX) {
        return "vcpu_count";
    }
    if (memory_size == 0 || memory_size > IMAGE_MEMORY_SIZE_MAX ||
        memory_size % IMAGE_MEMORY_UNIT != 0) {
        return "memory_size";
    }
    manifest->vcpu_count = vcpu_count;
    manifest->memory_size = memory_size;
    return NULL;
}

/* The field that is wrong, or NULL. */
static const char *read_fields(const Tccp__ImageManifest *message, struct image_manifest *manifest)
{
    const char *field;

    if (message->format != FORMAT) {
        return "format";
    }
    if (!message->disk || !read_blob(message->disk, &manifest->disk)) {
        return "disk";
    }
    if (!read_blob(message->kernel, &manifest->kernel)) {
        return "kernel";
    }
    if (!read_blob(message->initrd, &manifest->initrd) || (message->initrd && !message->kernel)) {
        return "initrd";
    }
    if (message->command_line[0] != '\0' &&
        (!message->kernel ||
         !protocol_text_good(message->command_line, IMAGE_COMMAND_LINE_LENGTH_MAX))) {
        return "command_line";
    }
    strcpy(manifest->command_line, message->command_line);
    if (message->kernel_profile.len > 0 &&
        (!message_digest(message->kernel_profile, &manifest->kernel_profile) ||
         digest_is_zero(&manifest->kernel_profile))) {
        return "kernel_profile";
    }
    for (size_t i = 0; i < message->n_second_disks; i++) {
        if (!read_second_disk(message->second_disks[i], manifest)) {
            return "second_disks";
        }
    }
    field = image_manifest_set_size(manifest, message->vcpu_count, message->memory_size);
    if (field) {
        return field;
    }
    manifest->platform =
        (struct guest_platform){(enum guest_firmware)message->firmware,
                                (enum cpu_level)message->cpu, (enum board_type)message->board};
    return guest_platform_is_valid(&manifest->platform) ? NULL : "firmware, cpu or board";
}

enum status image_manifest_parse(struct view document, struct image_manifest *ret_manifest,
                                 struct refusal *refusal)
{
    OWN(message) Tccp__ImageManifest *message = NULL;
    struct image_manifest manifest = {.vcpu_count = 0};
    const char *wrong;

    if (document.size > IMAGE_MANIFEST_SIZE_MAX) {
        return refuse(refusal, REFUSAL_TOO_LARGE, "image manifest of %zu bytes", document.size);
    }
    message = (Tccp__ImageManifest *)protobuf_unpack_strict(&tccp__image_manifest__descriptor,
                                                            document, IMAGE_MANIFEST_SIZE_MAX);
    if (!message) {
        return refuse(refusal, REFUSAL_MALFORMED, "image manifest");
    }
    wrong = read_fields(message, &manifest);
    if (wrong) {
        return refuse(refusal, REFUSAL_MALFORMED, "image manifest: %s", wrong);
    }
    *ret_manifest = manifest;
    return STATUS_OK;
}

enum status image_manifest_sign(struct view document, const struct digest *perimeter_id,
                                const struct signer *cust_sign, struct bytes *ret_signature)
{
    struct scope scope = {.perimeter_id = *perimeter_id, .epoch = 0};

    return document_signature_make(SIGNED_IMAGE_MANIFEST, &scope, document, cust_sign,
                                   ret_signature);
}

enum status image_manifest_check(struct view document, struct view signature,
                                 const struct digest *perimeter_id,
                                 const struct public_key *cust_sign, struct refusal *refusal)
{
    struct scope scope = {.perimeter_id = *perimeter_id, .epoch = 0};

    return document_signature_check(SIGNED_IMAGE_MANIFEST, &scope, document, signature, cust_sign,
                                    refusal);
}
