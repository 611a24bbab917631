#include "lib/protocol/vm/vm_spec_forms.h"

#include "lib/base/fields.h"
#include "lib/base/protobuf.h"

#include <stdio.h>
#include <string.h>

/* vCPUs (u32) | memory (u64) | vTPM (u8) | a bit for each of the image's disks left out (u8). The
 * labels follow in the order of their keys, each as KEY=VALUE after its size (u16). */
enum {
    UNSIGNED_SETTINGS_SIZE = 14,
    LABEL_WORD_SIZE_MAX = LABEL_KEY_SIZE_MAX + 1 + LABEL_VALUE_SIZE_MAX,
};
_Static_assert(SECOND_DISK_COUNT_MAX <= 8, "a byte has a bit for each data disk");

static void disk_append(struct vm_spec *spec, const char *name, uint64_t size)
{
    struct vm_spec_disk *disk = &spec->disks[spec->disk_count++];

    (void)snprintf(disk->name, sizeof disk->name, "%s", name);
    disk->size = size;
}

static void image_disks_append(struct vm_spec *spec, const struct image_manifest *manifest,
                               unsigned left_out)
{
    for (unsigned i = 0; i < manifest->second_disk_count; i++) {
        if (!(left_out >> i & 1)) {
            disk_append(spec, manifest->second_disks[i].name, manifest->second_disks[i].size);
        }
    }
}

struct vm_spec vm_spec_of_image(const struct image_manifest *manifest)
{
    struct vm_spec spec = {.kernel_profile = manifest->kernel_profile};

    image_disks_append(&spec, manifest, 0);
    return spec;
}

void vm_spec_to_image(const struct vm_spec *spec, struct image_manifest *manifest)
{
    manifest->vcpu_count = spec->machine.vcpu_count ?: manifest->vcpu_count;
    manifest->memory_size = spec->machine.memory_size ?: manifest->memory_size;
    manifest->kernel_profile = spec->kernel_profile;
}

void vm_spec_to_setup(const struct vm_spec *spec, struct guest_setup *setup)
{
    setup->network_count = spec->settings.network_count;
    memcpy(setup->networks, spec->settings.networks, sizeof setup->networks);
    memcpy(setup->allow, firewall_show(&spec->firewall).text, sizeof setup->allow);
    setup->disk_size = spec->disk_size;
    setup->disk_lasts = !spec->is_ephemeral;
    setup->machine = vm_machine_is_signed(&spec->machine) ? spec->machine : (struct vm_machine){0};
}

static struct vm_machine unsigned_machine(const struct vm_spec *spec)
{
    return vm_machine_is_signed(&spec->machine) ? (struct vm_machine){0} : spec->machine;
}

static struct vm_machine machine_choose(const struct launch_request *request, uint32_t vcpu_count,
                                        uint64_t memory_size, bool has_vtpm)
{
    if (request->guest && vm_machine_is_signed(&request->guest->machine)) {
        return request->guest->machine;
    }
    return (struct vm_machine){.vcpu_count = vcpu_count,
                               .memory_size = memory_size,
                               .options = has_vtpm ? MACHINE_VTPM : 0};
}

void vm_spec_to_launch(const struct vm_spec *spec, Tccp__VmLaunch *launch)
{
    const struct vm_machine machine = unsigned_machine(spec);

    launch->vcpu_count = machine.vcpu_count;
    launch->memory_size = machine.memory_size;
    launch->vtpm = machine.options == MACHINE_VTPM;
    launch->guest_version_max = GUEST_VERSION_LATEST;
}

struct vm_machine vm_machine_of_launch(const struct launch_request *request,
                                       const Tccp__VmLaunch *launch)
{
    return machine_choose(request, launch->vcpu_count, launch->memory_size, launch->vtpm);
}

enum status vm_spec_to_record(const struct vm_spec *spec, const struct image_manifest *manifest,
                              struct bytes *ret_unsigned)
{
    OWN(writer) struct writer writer = writer_new(UNSIGNED_SETTINGS_SIZE + SIGNED_LABELS_SIZE_MAX);
    const struct vm_machine machine = unsigned_machine(spec);
    unsigned left_out = 0;

    for (unsigned i = 0; i < manifest->second_disk_count; i++) {
        left_out |= vm_spec_find_disk(spec, manifest->second_disks[i].name) ? 0 : 1U << i;
    }
    if (!machine.vcpu_count && !machine.memory_size && !machine.options && !left_out &&
        spec->labels.count == 0) {
        *ret_unsigned = (struct bytes){0};
        return STATUS_OK;
    }
    writer_u32(&writer, machine.vcpu_count);
    writer_u64(&writer, machine.memory_size);
    writer_u8(&writer, machine.options == MACHINE_VTPM);
    writer_u8(&writer, (uint8_t)left_out);
    for (unsigned i = 0; i < spec->labels.count; i++) {
        const struct vm_label *label = &spec->labels.items[i];
        char word[LABEL_WORD_SIZE_MAX + 1];

        (void)snprintf(word, sizeof word, "%s=%s", label->key, label->value);
        writer_sized16(&writer, view_string(word));
    }
    return writer_take(&writer, ret_unsigned);
}

static enum status labels_read(struct reader *reader, struct vm_labels *labels)
{
    while (reader->left > 0) {
        const struct view text = reader_sized16(reader, LABEL_WORD_SIZE_MAX);
        char copy[LABEL_WORD_SIZE_MAX + 1] = "";
        struct label_word word;

        if (text.size > 0) {
            memcpy(copy, text.data, text.size);
        }
        if (strlen(copy) != text.size ||
            label_word_parse(copy, LABEL_PAIR, &word, NULL) != STATUS_OK ||
            (labels->count > 0 &&
             strcmp(labels->items[labels->count - 1].key, word.label.key) >= 0) ||
            vm_labels_put(labels, &word.label, NULL) != STATUS_OK) {
            return STATUS_MALFORMED;
        }
    }
    return STATUS_OK;
}

static struct vm_spec spec_of_request(const struct launch_request *request)
{
    const struct guest_setup *setup = request->guest;
    struct vm_spec spec = {.kernel_profile = request->manifest.kernel_profile,
                           .is_ephemeral = !setup || !setup->disk_lasts};

    memcpy(spec.settings.name, request->name, sizeof spec.settings.name);
    if (setup) {
        spec.settings = vm_settings_of_request(request);
        spec.disk_size = setup->disk_size;
        spec.second_key = bytes_view(&setup->owners[1].key);
    }
    return spec;
}

enum status vm_spec_of_record(const struct launch_request *request, struct view unsigned_settings,
                              struct vm_spec *ret_spec)
{
    static const uint8_t none[UNSIGNED_SETTINGS_SIZE];
    struct reader reader =
        reader_of(unsigned_settings.size > 0 ? unsigned_settings : VIEW_OF_ARRAY(none));
    const uint32_t vcpu_count = reader_u32(&reader);
    const uint64_t memory_size = reader_u64(&reader);
    const bool has_vtpm = reader_bool(&reader);
    const unsigned left_out = reader_u8_below(&reader, 1U << request->manifest.second_disk_count);
    struct vm_spec spec = spec_of_request(request);

    if (labels_read(&reader, &spec.labels) != STATUS_OK || !reader_done(&reader) ||
        (request->guest &&
         firewall_parse(request->guest->allow, &spec.firewall, NULL) != STATUS_OK)) {
        return STATUS_MALFORMED;
    }
    spec.machine = machine_choose(request, vcpu_count, memory_size, has_vtpm);
    image_disks_append(&spec, &request->manifest, left_out);
    *ret_spec = spec;
    return STATUS_OK;
}

enum status vm_spec_of_status(const struct launch_request *request,
                              const struct vm_settings *settings, const Tccp__VmStatus *status,
                              struct vm_spec *ret_spec, struct refusal *ret_refusal)
{
    struct vm_spec spec = spec_of_request(request);
    struct signed_labels document;

    if (status->n_second_disks > SECOND_DISK_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the VM has too many data disks");
    }
    if (settings->network_count > 0 || *status->allow) {
        TRY(firewall_parse(status->allow, &spec.firewall, ret_refusal));
    }
    spec.settings = *settings;
    spec.machine = machine_choose(request, 0, 0, status->vtpm);
    /* An owner may have changed the sizes since the launch. */
    spec.machine.vcpu_count = status->vcpu_count;
    spec.machine.memory_size = status->memory_size;
    spec.disk_size = status->disk_size;
    /* These are not verified, and only tell the user what a backup leaves behind. */
    if (signed_labels_parse(protobuf_view(status->signed_labels), &document, NULL) == STATUS_OK) {
        spec.labels = document.labels;
    }
    for (size_t i = 0; i < status->n_second_disks; i++) {
        disk_append(&spec, status->second_disks[i]->name, status->second_disks[i]->size);
    }
    *ret_spec = spec;
    return STATUS_OK;
}

uint32_t vm_options_of_status(const Tccp__VmStatus *status)
{
    return status->machine_options | (status->vtpm ? MACHINE_VTPM : 0);
}

void vm_options_to_status(uint32_t options, Tccp__VmStatus *status)
{
    status->machine_options = options;
    status->vtpm = (options & MACHINE_VTPM) != 0;
}
