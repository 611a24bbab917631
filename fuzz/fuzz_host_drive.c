/* What a closed host reads from its drive, firmware and kernel, and what an image says about
 * itself. */
#include "appliance/init/drive_mark.h"
#include "appliance/init/efi_boot.h"
#include "appliance/init/kernel_message.h"
#include "lib/appliance/image_identity.h"
#include "lib/appliance/signed_variable.h"
#include "lib/appliance/volume.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};
    OWN(writer) struct writer order = writer_new(EFI_VARIABLE_SIZE_MAX);
    struct image_identity image;
    struct volume_label label;
    struct kernel_message message;
    struct drive_mark mark;
    struct signed_variable keys;
    struct view content;
    uint8_t guid[DRIVE_GUID_SIZE];

    if (drive_copy_parse(input, DRIVE_RECORD_LABEL, &content) == STATUS_OK) {
        ASSERT(content.data + content.size + SHA256_SIZE == data + size);
    }
    if (volume_label_parse(input, &label) == STATUS_OK) {
        ASSERT(label.header.size + label.wrapped_key.size == size);
    }
    if (image_identity_parse(input, input, &image) == STATUS_OK) {
        ASSERT(view_contains(input, "lockdown=confidentiality"));
        ASSERT((image.nts.count > 0) == view_contains(input, "tccp.nts"));
        ASSERT(!strpbrk(image.nts.list, "\" #\n\033\233"));
        ASSERT(strlen(image.version) < sizeof image.version && !strpbrk(image.version, "\" \033"));
        ASSERT((image.deviation_count > 0) == view_contains(input, "TCCP_DEVIATIONS"));
        ASSERT(strlen(image.lock_sha256) == (image.release[0] ? 2 * SHA256_SIZE : 0));
        for (unsigned i = 0; i < image.deviation_count; i++) {
            ASSERT(image.release[0] && image.deviations[i][0]);
            ASSERT(!strpbrk(image.deviations[i], "\", \n\033\233"));
        }
    }
    if (drive_mark_parse(input, &mark) == STATUS_OK) {
        OWN(writer) struct writer again = writer_new(size);

        drive_mark_write(&mark, &again);
        ASSERT(view_equal(input, (struct view){again.data, again.size}));
    }
    if (kernel_message_parse(input, &message)) {
        ASSERT(message.text && !strpbrk(message.device, "\" \n\033"));
    }
    if (signed_variable_parse(input, &keys) == STATUS_OK) {
        ASSERT(keys.header.size + keys.lists.size == size);
    }
    (void)!efi_guid_parse(input, guid);
    efi_boot_order_write(&order, 0, input);
    return 0;
}
