#include "lib/protocol/vm/vm_spec.h"

#include <ctype.h>
#include <stddef.h>
#include <string.h>

#define MEMBER(kind, member) .type = (kind), .offset = offsetof(struct vm_spec, member)
#define MACHINE_OPTION(name, bit)                                                                  \
    .key = (name), .off_key = "no-" name, .type = VM_FIELD_OPTION, .option = (bit)
#define NOT_IN_BACKUPS(sentence) .lost_on = VM_PATH_IMPORT | VM_PATH_COPY, .loss = (sentence)

/* clang-format off */
const struct vm_field vm_fields[] = {
    {"name", "NAME",
     "the VM's name, unique among your VMs; it can have letters, digits and - _ . @",
     .type = VM_FIELD_NAME, .json_key = "name",
     /* There is nothing to tell, because both commands demand a new name. */
     NOT_IN_BACKUPS(NULL)},
    {"network", "NETWORK", "add a NIC on this network; repeatable up to 8 times",
     .off_key = "no-network", .off_help = "give the VM no NIC, even if the exported VM had one",
     .type = VM_FIELD_NETWORKS, .json_key = "networks", .format = FEATURE_SETUP,
     .is_repeatable = true},
    {"allow", "RULES", "the inbound firewall rules, as for `vm allow` (default: tcp/22)",
     .type = VM_FIELD_FIREWALL, .json_key = "allow", .format = FEATURE_SETUP,
     .is_repeatable = true},
    {"ssh-key", "FILE", "SSH public keys that may log in; repeatable",
     MEMBER(VM_FIELD_BYTES, boot.ssh_keys), .format = FEATURE_SETUP, .is_repeatable = true,
     NOT_IN_BACKUPS("a VM from this backup has only the SSH keys that are on its disk, unless you "
                    "give it --ssh-key")},
    {"user-data", "FILE",
     "user data for cloud-init: #cloud-config or a script, up to 16K, optionally compressed with "
     "gzip",
     MEMBER(VM_FIELD_BYTES, boot.user_data), .format = FEATURE_SETUP,
     NOT_IN_BACKUPS("a VM from this backup has no user data, unless you give it --user-data")},
    {"hostname", "HOST", "the guest's host name (default: the VM's name)",
     MEMBER(VM_FIELD_BYTES, boot.host_name), .format = FEATURE_SETUP,
     NOT_IN_BACKUPS("a VM from this backup uses its own name as its host name, unless you give it "
                    "--hostname")},
    {"second-key", "FILE",
     "the public key of a second owner, who gets the same rights to the VM as you",
     MEMBER(VM_FIELD_BYTES, second_key), .json_key = "second_key", .format = FEATURE_SETUP,
     /* It only says how the owners began, so the row "owner" speaks for it. */
     NOT_IN_BACKUPS(NULL)},
    {"share", NULL,
     "keep a share of the VM's key on your side, so that the coordinator alone cannot open the VM; "
     "each start then waits for tccp-share or for this command; implies --needs-host-profile",
     .off_key = "no-share",
     .off_help = "use no key share, even if the source, the image or the context calls for one",
     MEMBER(VM_FIELD_FLAG, has_share), .format = FEATURE_KEY_SHARE},
    {"share-key", "FILE",
     "like --share, for the service whose public key `tccp-share key` has printed to this file "
     "(default: the context's share-key, or this machine's service)",
     .type = VM_FIELD_SHARE_KEY, .format = FEATURE_KEY_SHARE},
    {"memory", "SIZE", "the memory size in whole MiB, such as 4G (default: the image's)",
     MEMBER(VM_FIELD_SIZE, machine.memory_size), .json_key = "memory_size",
     .format = FEATURE_SETUP},
    {"vcpu", "NUMBER", "the number of virtual CPUs (default: the image's)",
     MEMBER(VM_FIELD_NUMBER, machine.vcpu_count), .json_key = "vcpu_count",
     .format = FEATURE_SETUP},
    {"disk-size", "SIZE",
     "the size of the boot disk, such as 20G (default and minimum: the image's size)",
     MEMBER(VM_FIELD_SIZE, disk_size), .json_key = "disk_size", .format = FEATURE_SETUP},
    {"ephemeral", NULL, "use no persistent disk, so that each start begins from the image",
     MEMBER(VM_FIELD_FLAG, is_ephemeral),
     NOT_IN_BACKUPS("a VM with an ephemeral disk cannot be exported")},
    {MACHINE_OPTION("vtpm", MACHINE_VTPM), .format = FEATURE_VTPM,
     .help = "give the VM a TPM 2.0, whose state is kept with its boot disk",
     .off_help = "give the VM no vTPM (default: a new one, if the exported VM had one)",
     .json_key = "vtpm", .column = "VTPM"},
    {MACHINE_OPTION("watchdog", MACHINE_WATCHDOG), .format = FEATURE_OPTIONS,
     .help = "give the VM a watchdog (i6300esb), which resets a guest that arms it and then hangs",
     .off_help = "give the VM no watchdog, even if the exported VM had one",
     .json_key = "watchdog", .column = "WATCHDOG"},
    {"policy", "FILE",
     "read the VM's policy from this file, whose keys are the options from --require to "
     "--unknown-is-bad",
     .type = VM_FIELD_POLICY},
    {"disk", .type = VM_FIELD_DISKS, .json_key = "second_disks", .format = FEATURE_SETUP,
     .is_repeatable = true},
    {"label", .type = VM_FIELD_LABELS, .json_key = "labels", .is_repeatable = true,
     .carry_word = "labels"},
    {"owner", .type = VM_FIELD_OWNERS, .is_repeatable = true, .carry_word = "owners",
     .lost_on = VM_PATH_AGAIN, .loss = "other owners (`tccpctl vm owner add`)"},
    {"backup", .type = VM_FIELD_SCHEDULE, .carry_word = "schedule",
     .lost_on = VM_PATH_AGAIN, .loss = "scheduled backups (`tccpctl vm backup schedule`)"},
    {"kernel-profile", MEMBER(VM_FIELD_DIGEST, kernel_profile)},
    {0},
};
/* clang-format on */
_Static_assert(ARRAY_SIZE(vm_fields) <= VM_FIELD_COUNT_MAX, "callers have room for all rows");

const struct vm_spec_disk *vm_spec_find_disk(const struct vm_spec *spec, const char *name)
{
    for (unsigned i = 0; i < spec->disk_count; i++) {
        if (strcmp(spec->disks[i].name, name) == 0) {
            return &spec->disks[i];
        }
    }
    return NULL;
}

void vm_spec_set_share(struct vm_spec *spec, struct view service)
{
    ASSERT(service.size > 0 && service.size <= sizeof spec->share_key);
    spec->has_share = true;
    spec->share_key_size = (unsigned)service.size;
    memcpy(spec->share_key, service.data, service.size);
}

static bool disks_equal(const struct vm_spec *one, const struct vm_spec *other)
{
    for (unsigned i = 0; i < one->disk_count; i++) {
        const struct vm_spec_disk *disk = vm_spec_find_disk(other, one->disks[i].name);

        if (!disk || disk->size != one->disks[i].size) {
            return false;
        }
    }
    return one->disk_count == other->disk_count;
}

static bool owners_equal(const struct vm_spec *one, const struct vm_spec *other)
{
    unsigned same_count = 0;

    for (unsigned i = 0; i < one->owner_count; i++) {
        for (unsigned k = 0; k < other->owner_count; k++) {
            same_count += digest_equal(&one->owners[i].key_id, &other->owners[k].key_id) &&
                          one->owners[i].role == other->owners[k].role;
        }
    }
    return same_count == one->owner_count && same_count == other->owner_count;
}

static bool schedules_equal(const struct vm_spec_schedule *one,
                            const struct vm_spec_schedule *other)
{
    struct backup_plan plan = one->plan;

    plan.place = other->plan.place;
    return memcmp(&plan, &other->plan, sizeof plan) == 0 && one->has_bucket == other->has_bucket;
}

static struct view line_next(struct reader *lines)
{
    const struct view rest = reader_rest(lines);
    const uint8_t *end = memchr(rest.data, '\n', rest.size);
    const size_t size = end ? (size_t)(end - rest.data) : rest.size;

    *lines = reader_of(rest);
    (void)reader_view(lines, size + (end != NULL));
    return (struct view){rest.data, size};
}

static bool has_lines(struct view text, struct view wanted)
{
    bool is_found = true;

    for (struct reader needles = reader_of(wanted); is_found && !reader_done(&needles);) {
        const struct view needle = line_next(&needles);

        is_found = false;
        for (struct reader lines = reader_of(text); !is_found && !reader_done(&lines);) {
            is_found = view_equal(line_next(&lines), needle);
        }
    }
    return is_found;
}

static bool has_same_lines(struct view one, struct view other)
{
    return has_lines(one, other) && has_lines(other, one);
}

bool vm_boot_equal(const struct boot_data *one, const struct boot_data *other)
{
    return has_same_lines(one->ssh_keys, other->ssh_keys) &&
           view_equal(one->user_data, other->user_data);
}

/* The values of a repeatable field are lines, whose order means nothing. */
static bool texts_equal(const struct vm_field *field, const struct view *one,
                        const struct view *other)
{
    return field->is_repeatable ? has_same_lines(*one, *other) : view_equal(*one, *other);
}

bool vm_field_equal(const struct vm_field *field, const struct vm_spec *one,
                    const struct vm_spec *other)
{
    const void *left = (const char *)one + field->offset;
    const void *right = (const char *)other + field->offset;

    switch (field->type) {
    case VM_FIELD_OPTION:
        return ((one->machine.options ^ other->machine.options) & field->option) == 0;
    case VM_FIELD_FLAG:
        return *(const bool *)left == *(const bool *)right;
    case VM_FIELD_NUMBER:
        return *(const uint32_t *)left == *(const uint32_t *)right;
    case VM_FIELD_SIZE:
        return *(const uint64_t *)left == *(const uint64_t *)right;
    case VM_FIELD_BYTES:
        return texts_equal(field, left, right);
    case VM_FIELD_DIGEST:
        return digest_equal(left, right);
    case VM_FIELD_NAME:
        return strcmp(one->settings.name, other->settings.name) == 0;
    case VM_FIELD_POLICY:
        return launch_policy_equal(&one->settings.policy, &other->settings.policy);
    case VM_FIELD_NETWORKS:
        return vm_settings_same_networks(&one->settings, &other->settings);
    case VM_FIELD_FIREWALL:
        return (one->settings.network_count == 0 && other->settings.network_count == 0) ||
               firewall_equal(&one->firewall, &other->firewall);
    case VM_FIELD_SHARE_KEY:
        return view_equal(vm_spec_share_key(one), vm_spec_share_key(other));
    case VM_FIELD_DISKS:
        return disks_equal(one, other);
    case VM_FIELD_LABELS:
        return vm_labels_equal(&one->labels, &other->labels);
    case VM_FIELD_OWNERS:
        return owners_equal(one, other);
    case VM_FIELD_SCHEDULE:
        return schedules_equal(&one->schedule, &other->schedule);
    }
    return false;
}

bool vm_field_is_set(const struct vm_field *field, const struct vm_spec *spec)
{
    return !vm_field_equal(field, spec, &(const struct vm_spec){0});
}

const char *vm_field_loss(const struct vm_field *field, const struct vm_spec *spec,
                          enum vm_path path)
{
    struct vm_spec plain = {.settings = spec->settings};
    char host_name[NAME_LENGTH_MAX + 1];

    if (!(field->lost_on & path) || !vm_field_is_set(field, spec)) {
        return NULL;
    }
    /* Every launched VM has a host name, but nobody misses one that was only the default. */
    plain = (struct vm_spec){.boot.host_name = vm_spec_host_name(&plain, host_name)};
    return vm_field_equal(field, spec, &plain) ? NULL : field->loss;
}

const struct vm_field *vm_option_beyond_format(uint32_t options, unsigned format)
{
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        if ((options & field->option) && field->format > format) {
            return field;
        }
    }
    return NULL;
}

struct view vm_spec_host_name(const struct vm_spec *spec, char buffer[NAME_LENGTH_MAX + 1])
{
    size_t length = 0, end = 0;

    if (spec->boot.host_name.size > 0) {
        return spec->boot.host_name;
    }
    for (const char *at = spec->settings.name; *at && length < NAME_LENGTH_MAX; at++) {
        if (isalnum((unsigned char)*at)) {
            buffer[length++] = *at;
            end = length;
        } else if (length > 0) {
            buffer[length++] = '-';
        }
    }
    return end ? (struct view){(const uint8_t *)buffer, end} : view_string("vm");
}
