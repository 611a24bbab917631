#include "lib/protocol/vm/vm_spec_forms.h"

#include "lib/base/fields.h"
#include "lib/base/protobuf.h"

#include <stdio.h>
#include <string.h>

/* vCPUs (u32) | memory (u64) | vTPM (u8) | a bit for each of the image's disks left out (u8). The
 * labels follow in the order of their keys, each as KEY=VALUE after its size (u16). */
enum {
    UNSIGNED_SETTINGS_SIZE = 14,
    EXTRAS_FORMAT = 1,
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

static void labels_write(struct writer *writer, const struct vm_labels *labels)
{
    for (unsigned i = 0; i < labels->count; i++) {
        const struct vm_label *label = &labels->items[i];
        char word[LABEL_WORD_SIZE_MAX + 1];

        (void)snprintf(word, sizeof word, "%s=%s", label->key, label->value);
        writer_sized16(writer, view_string(word));
    }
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
    labels_write(&writer, &spec->labels);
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
    if (guest_setup_has_share(setup)) {
        vm_spec_set_share(&spec, bytes_view(&setup->share.service));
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
    for (size_t i = 0; i < status->n_second_disks; i++) {
        disk_append(&spec, status->second_disks[i]->name, status->second_disks[i]->size);
    }
    *ret_spec = spec;
    return STATUS_OK;
}

void vm_spec_set_owners(struct vm_spec *spec, const struct owner_table *table,
                        const struct owner_list *list)
{
    spec->second_key = (struct view){0};
    spec->owner_count = table->count;
    for (unsigned i = 0; i < table->count; i++) {
        const struct owner_entry *owner = &table->owners[i];

        spec->owners[i] = (struct vm_spec_owner){owner->key_id, owner->role,
                                                 owner_list_key(list, &owner->key_id)};
    }
}

struct backup_plan backup_plan_of_message(const Tccp__VmBackupPlan *message)
{
    return (struct backup_plan){
        .interval_s = message->interval_s,
        .offset_s = message->offset_s,
        .keep = message->keep,
        .full_every = message->full_every,
        .keep_periods = {message->keep_daily, message->keep_weekly, message->keep_monthly},
    };
}

enum status vm_spec_extras_build(const struct vm_spec *spec, struct bytes *ret_bytes)
{
    OWN(writer) struct writer writer = writer_new(VM_EXTRAS_SIZE_MAX);
    const struct backup_plan *plan = &spec->schedule.plan;

    writer_u8(&writer, EXTRAS_FORMAT);
    writer_u32(&writer, plan->interval_s);
    writer_u32(&writer, plan->offset_s);
    writer_u32(&writer, plan->keep);
    writer_u32(&writer, plan->full_every);
    for (unsigned i = 0; i < BACKUP_PERIOD_COUNT; i++) {
        writer_u32(&writer, plan->keep_periods[i]);
    }
    writer_u8(&writer, spec->schedule.has_bucket);
    writer_u8(&writer, (uint8_t)spec->owner_count);
    for (unsigned i = 0; i < spec->owner_count; i++) {
        writer_view(&writer, digest_view(&spec->owners[i].key_id));
        writer_u8(&writer, (uint8_t)spec->owners[i].role);
        writer_sized16(&writer, spec->owners[i].key);
    }
    labels_write(&writer, &spec->labels);
    return writer_take(&writer, ret_bytes);
}

/* The coordinator checks the bounds of a schedule when a VM gets it. */
enum status vm_spec_extras_parse(struct view bytes, struct vm_spec *spec)
{
    struct reader reader = reader_of(bytes);
    struct backup_plan *plan = &spec->schedule.plan;

    spec->schedule = (struct vm_spec_schedule){.has_bucket = false};
    reader_require(&reader, reader_u8(&reader) == EXTRAS_FORMAT);
    plan->interval_s = reader_u32(&reader);
    plan->offset_s = reader_u32(&reader);
    plan->keep = reader_u32(&reader);
    plan->full_every = reader_u32(&reader);
    for (unsigned i = 0; i < BACKUP_PERIOD_COUNT; i++) {
        plan->keep_periods[i] = reader_u32(&reader);
    }
    spec->schedule.has_bucket = reader_bool(&reader);
    spec->owner_count = reader_u8_below(&reader, OWNER_COUNT_MAX + 1);
    for (unsigned i = 0; !reader.bad && i < spec->owner_count; i++) {
        struct vm_spec_owner *owner = &spec->owners[i];
        struct digest key_id;

        reader_copy(&reader, owner->key_id.bytes, SHA256_SIZE);
        owner->role = reader_u8_below(&reader, OWNER_ADMIN + 1);
        owner->key = reader_sized16(&reader, SPKI_SIZE_MAX);
        key_id = sha256(owner->key);
        reader_require(&reader,
                       owner->role != OWNER_ADMIN || digest_equal(&key_id, &owner->key_id));
    }
    spec->labels.count = 0;
    return !reader.bad && labels_read(&reader, &spec->labels) == STATUS_OK && reader_done(&reader)
               ? STATUS_OK
               : STATUS_MALFORMED;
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
