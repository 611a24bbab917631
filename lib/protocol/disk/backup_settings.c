#include "lib/protocol/disk/backup_settings.h"

#include "lib/base/fields.h"

enum { FORMAT = 1, FORMAT_WITH_VTPM = 2, FORMAT_WITH_OPTIONS = 3, FORMAT_WITH_SHARE = 4 };

/* The oldest format that can hold it, so that released clients read all backups that they can. */
static uint8_t format_of(const struct vm_spec *spec)
{
    const struct vm_machine *machine = &spec->machine;

    if (spec->has_share) {
        return FORMAT_WITH_SHARE;
    }
    if (vm_machine_is_signed(machine)) {
        return FORMAT_WITH_OPTIONS;
    }
    return machine->options ? FORMAT_WITH_VTPM : FORMAT;
}

enum status backup_spec_seal(const struct vm_spec *spec, struct view image_key,
                             const struct digest *image, const uint8_t nonce[AEAD_NONCE_SIZE],
                             struct bytes *ret_box)
{
    const struct vm_settings *settings = &spec->settings;
    const uint8_t format = format_of(spec);
    OWN(writer) struct writer writer = writer_new(BACKUP_SETTINGS_SIZE_MAX - VM_BOX_OVERHEAD);
    OWN(bytes) struct bytes policy = {0}, plaintext = {0};
    OWN(secret) struct secret key = {0};

    TRY(launch_policy_build(&settings->policy, &policy));
    writer_u8(&writer, format);
    writer_sized16(&writer, bytes_view(&policy));
    writer_sized16(&writer, view_string(firewall_show(&spec->firewall).text));
    writer_u8(&writer, (uint8_t)settings->network_count);
    for (unsigned i = 0; i < settings->network_count; i++) {
        writer_sized16(&writer, view_string(settings->networks[i]));
    }
    if (format >= FORMAT_WITH_OPTIONS) {
        writer_u32(&writer, spec->machine.options);
    }
    if (format == FORMAT_WITH_SHARE) {
        writer_sized16(&writer, vm_spec_share_key(spec));
    }
    TRY(writer_take(&writer, &plaintext));
    TRY(vm_box_key(image_key, BOX_BACKUP, image, &key));
    return vm_box_seal(secret_view(&key), nonce, bytes_view(&plaintext), ret_box);
}

enum status backup_spec_parse(struct view bytes, struct vm_spec *spec)
{
    struct reader reader = reader_of(bytes);
    const uint8_t format = reader_u8(&reader);
    struct vm_spec parsed = *spec;
    struct vm_settings *settings = &parsed.settings;
    char allow[FIREWALL_TEXT_LENGTH_MAX + 1];
    struct refusal refusal;
    struct view policy, service = {0};

    policy = reader_sized16(&reader, POLICY_SIZE_MAX);
    reader_text16(&reader, allow, sizeof allow);
    settings->network_count = reader_u8(&reader);
    reader_require(&reader, settings->network_count <= GUEST_CARD_COUNT_MAX);
    for (unsigned i = 0; !reader.bad && i < settings->network_count; i++) {
        reader_text16(&reader, settings->networks[i], sizeof settings->networks[i]);
        reader_require(&reader, typed_is_valid(TYPED_NAME, settings->networks[i], NULL));
    }
    parsed.machine.options = format == FORMAT_WITH_VTPM ? MACHINE_VTPM : 0;
    if (format >= FORMAT_WITH_OPTIONS) {
        parsed.machine.options = reader_u32(&reader);
    }
    if (format == FORMAT_WITH_SHARE) {
        service = reader_sized16(&reader, SPKI_SIZE_MAX);
    }
    if (service.size > 0) {
        vm_spec_set_share(&parsed, service);
    }
    reader_require(&reader, format == format_of(&parsed));
    reader_require(&reader,
                   !(parsed.machine.options & ~guest_format_options(GUEST_VERSION_LATEST)));
    if (!reader_done(&reader) ||
        launch_policy_parse(policy, &settings->policy, &refusal) != STATUS_OK ||
        firewall_parse(allow, &parsed.firewall, &refusal) != STATUS_OK) {
        return STATUS_MALFORMED;
    }
    *spec = parsed;
    return STATUS_OK;
}

enum status backup_spec_open(struct view box, struct view image_key, const struct digest *image,
                             struct vm_spec *spec)
{
    OWN(bytes) struct bytes plaintext = {0};

    TRY(vm_box_open(image_key, BOX_BACKUP, image, box, &plaintext));
    return backup_spec_parse(bytes_view(&plaintext), spec);
}
