#include "lib/predict/uki.h"

#include "lib/predict/stub_archive.h"

#include <stdio.h>
#include <string.h>

enum { PCR_BOOT_LOADER = 4, PCR_KERNEL_STUB = 9, PCR_UNIFIED_KERNEL = 11 };

/* The sections that systemd-stub knows, in the order in which it measures them. */
enum uki_section {
    UKI_LINUX,
    UKI_OSREL,
    UKI_CMDLINE,
    UKI_INITRD,
    UKI_UCODE,
    UKI_SPLASH,
    UKI_DTB,
    UKI_UNAME,
    UKI_SBAT,
    UKI_PCRSIG, /* signatures of PCR values, so not measured itself */
    UKI_PCRPKEY,
    UKI_PROFILE,
    UKI_DTBAUTO,
    UKI_HWIDS,
};
enum { UKI_SECTION_COUNT = UKI_HWIDS + 1 };
static const char *const section_names[UKI_SECTION_COUNT] = {
    ".linux", ".osrel", ".cmdline", ".initrd",  ".ucode",   ".splash",  ".dtb",
    ".uname", ".sbat",  ".pcrsig",  ".pcrpkey", ".profile", ".dtbauto", ".hwids",
};

/* In what the versions differ. */
static const struct stub {
    unsigned version;
    uint32_t unknown_sections;
    bool matches_prefix;  /* takes .osrel2 for .osrel */
    bool trims_both_ends; /* of the command line; and DEL is a blank there */
    bool hands_on_osrel;
} stubs[] = {
    {.version = 252,
     .unknown_sections = 1 << UKI_UCODE | 1 << UKI_UNAME | 1 << UKI_SBAT | 1 << UKI_PROFILE |
                         1 << UKI_DTBAUTO | 1 << UKI_HWIDS,
     .matches_prefix = true},
    {.version = 257, .trims_both_ends = true, .hands_on_osrel = true},
};

struct uki {
    struct pe_image image;
    struct stub stub;
    struct view sections[UKI_SECTION_COUNT]; /* as they are in memory; empty where there is none */
};

static enum status not_predictable(struct refusal *refusal, const char *why)
{
    return refuse(refusal, REFUSAL_NOT_PREDICTABLE, "%s", why);
}

static bool stub_knows(const struct stub *stub, unsigned section)
{
    return !(stub->unknown_sections >> section & 1);
}

/* Each .profile begins a group of sections; those of the first replace what stands before it. Two
 * of one group that fit are refused: the one that the stub passes over could only mislead. */
static enum status section_find(const struct uki *uki, const char *name, struct view *ret_content,
                                struct refusal *refusal)
{
    size_t compared = uki->stub.matches_prefix ? strlen(name) : PE_SECTION_NAME_SIZE;
    const struct pe_section *found = NULL;
    unsigned group = 0, found_in = 0;

    for (size_t i = 0; i < uki->image.section_count; i++) {
        const struct pe_section *section = &uki->image.sections[i];

        group += stub_knows(&uki->stub, UKI_PROFILE) &&
                 strcmp(section->name, section_names[UKI_PROFILE]) == 0;
        if (group > 1 || strncmp(section->name, name, compared) != 0) {
            continue;
        }
        if (found && found_in == group) {
            return refuse(refusal, REFUSAL_NOT_PREDICTABLE, "two sections %s", name);
        }
        found = section;
        found_in = group;
    }
    *ret_content = (struct view){0};
    if (found && found->memory_size > 0) {
        if (found->memory_size > found->content.size) {
            return refuse(refusal, REFUSAL_NOT_PREDICTABLE,
                          "the section %s is larger in memory than in the file", name);
        }
        *ret_content = (struct view){found->content.data, found->memory_size};
    }
    return STATUS_OK;
}

/* systemd-stub says in .sdmagic of which version it is. */
static enum status stub_find(struct uki *uki, struct refusal *refusal)
{
    enum { VERSION_MAX = 9999 };
    static const char label[] = "#### LoaderInfo: systemd-stub ";
    unsigned version = 0;
    struct reader reader;
    struct view magic;
    uint8_t digit;

    uki->stub = (struct stub){0};
    TRY(section_find(uki, ".sdmagic", &magic, refusal));
    reader = reader_of(magic);
    if (!view_equal(reader_view(&reader, strlen(label)), view_string(label))) {
        return not_predictable(refusal, "not an image of systemd-stub 252 or 257");
    }
    while ((digit = reader_u8(&reader)) >= '0' && digit <= '9' && version <= VERSION_MAX) {
        version = 10 * version + (digit - '0');
    }
    for (size_t i = 0; i < ARRAY_SIZE(stubs); i++) {
        if (stubs[i].version == version) {
            uki->stub = stubs[i];
            return STATUS_OK;
        }
    }
    return refuse(refusal, REFUSAL_NOT_PREDICTABLE,
                  "not an image of systemd-stub 252 or 257, but of %u: boot it once, and use "
                  "`tccpctl policy learn`",
                  version);
}

static enum status kernel_check(struct view linux_image, struct pe_image *ret_kernel,
                                struct refusal *refusal)
{
    if (linux_image.size == 0) {
        return not_predictable(refusal, "no section .linux");
    }
    TRY(pe_image_parse(linux_image, ret_kernel, refusal));
    if (ret_kernel->version_major < 1) {
        return not_predictable(refusal,
                               "the kernel is too old to take its initrd from systemd-stub");
    }
    /* Its EFI stub is not compressed; these are the texts of the events. */
    if (!view_contains(linux_image, "LOADED_IMAGE::LoadOptions") ||
        !view_contains(linux_image, "Linux initrd")) {
        return not_predictable(refusal,
                               "the kernel does not measure its load options and its initrd");
    }
    return STATUS_OK;
}

static enum status uki_open(struct view file, struct uki *ret_uki, struct pe_image *ret_kernel,
                            struct refusal *refusal)
{
    TRY(pe_image_parse(file, &ret_uki->image, refusal));
    TRY(stub_find(ret_uki, refusal));
    for (unsigned section = 0; section < UKI_SECTION_COUNT; section++) {
        ret_uki->sections[section] = (struct view){0};
        if (stub_knows(&ret_uki->stub, section)) {
            TRY(section_find(ret_uki, section_names[section], &ret_uki->sections[section],
                             refusal));
        }
    }
    if (ret_uki->sections[UKI_DTBAUTO].size > 0) {
        return not_predictable(refusal, "whether .dtbauto is measured depends on the machine");
    }
    return kernel_check(ret_uki->sections[UKI_LINUX], ret_kernel, refusal);
}

static enum status add(struct prediction *prediction, uint32_t pcr, uint32_t type,
                       enum event_role role, struct digest digest, const char *name)
{
    struct predicted_event event = {.pcr = pcr, .type = type, .role = role, .digest = digest};

    (void)snprintf(event.name, sizeof event.name, "%s", name);
    return prediction_add(prediction, &event);
}

static enum status add_sections(struct prediction *prediction, const struct uki *uki)
{
    for (unsigned section = 0; section < UKI_SECTION_COUNT; section++) {
        const char *name = section_names[section];
        char title[EVENT_NAME_SIZE];

        if (section == UKI_PCRSIG || uki->sections[section].size == 0) {
            continue;
        }
        (void)snprintf(title, sizeof title, "name of %s", name);
        TRY(add(prediction, PCR_UNIFIED_KERNEL, EVENT_IPL, EVENT_ROLE_NONE,
                sha256((struct view){(const uint8_t *)name, strlen(name) + 1}), title));
        (void)snprintf(title, sizeof title, "contents of %s", name);
        TRY(add(prediction, PCR_UNIFIED_KERNEL, EVENT_IPL, EVENT_ROLE_NONE,
                sha256(uki->sections[section]), title));
    }
    return STATUS_OK;
}

/* The next character of UTF-8 below U+10000, in its shortest form; bad otherwise. systemd-stub
 * skips what it cannot read, and nobody means that. */
static uint16_t character_read(struct reader *reader)
{
    uint8_t first = reader_u8(reader);
    unsigned more = first < 0x80 ? 0 : first >> 5 == 6 ? 1 : 2;
    uint32_t character = first;

    reader_require(reader, first < 0x80 || first >> 5 == 6 || first >> 4 == 14);
    if (more > 0) {
        character = first & (more == 1 ? 0x1f : 0x0f);
    }
    for (unsigned i = 0; i < more; i++) {
        uint8_t next = reader_u8(reader);

        reader_require(reader, next >> 6 == 2);
        character = character << 6 | (next & 0x3f);
    }
    reader_require(reader, more == 0 || character >= (more == 1 ? 0x80 : 0x800));
    reader_require(reader, character < 0xd800 || character > 0xdfff);
    return (uint16_t)character;
}

/* The load options that systemd-stub gives the kernel. */
static enum status load_options_digest(const struct stub *stub, struct view command_line,
                                       struct digest *ret_digest, struct refusal *refusal)
{
    uint8_t text[2 * UKI_COMMAND_LINE_SIZE_MAX + 2];
    const uint8_t *nul = memchr(command_line.data, 0, command_line.size);
    struct reader reader;
    size_t size = 0;

    if (nul) {
        command_line.size = (size_t)(nul - command_line.data);
    }
    if (command_line.size > UKI_COMMAND_LINE_SIZE_MAX) {
        return refuse(refusal, REFUSAL_TOO_LARGE, ".cmdline has %zu bytes, at most %d are read",
                      command_line.size, UKI_COMMAND_LINE_SIZE_MAX);
    }
    reader = reader_of(command_line);
    while (reader.left > 0 && !reader.bad) {
        uint16_t character = character_read(&reader);

        if (character < 0x20 || (stub->trims_both_ends && character == 0x7f)) {
            character = ' ';
        }
        if (stub->trims_both_ends && size == 0 && character == ' ') {
            continue;
        }
        text[size++] = (uint8_t)character;
        text[size++] = (uint8_t)(character >> 8);
    }
    if (!reader_done(&reader)) {
        return not_predictable(refusal, ".cmdline is not UTF-8 below U+10000");
    }
    while (size > 0 && text[size - 2] == ' ' && text[size - 1] == 0) {
        size -= 2;
    }
    text[size] = text[size + 1] = 0;
    *ret_digest = sha256((struct view){text, size + 2});
    return STATUS_OK;
}

static enum status add_load_options(struct prediction *prediction, const struct uki *uki,
                                    struct refusal *refusal)
{
    struct view command_line = uki->sections[UKI_CMDLINE];
    struct digest digest;

    if (command_line.size == 0) {
        return STATUS_OK;
    }
    TRY(load_options_digest(&uki->stub, command_line, &digest, refusal));
    return add(prediction, PCR_KERNEL_STUB, EVENT_TAG, EVENT_ROLE_LOAD_OPTIONS, digest,
               "load options");
}

static enum status add_initrd(struct prediction *prediction, const struct uki *uki,
                              struct refusal *refusal)
{
    struct view command_line = uki->sections[UKI_CMDLINE];
    const struct stub_initrd parts = {
        .ucode = uki->sections[UKI_UCODE],
        .initrd = uki->sections[UKI_INITRD],
        .pcrsig = uki->sections[UKI_PCRSIG],
        .pcrpkey = uki->sections[UKI_PCRPKEY],
        .osrel = uki->stub.hands_on_osrel ? uki->sections[UKI_OSREL] : (struct view){0},
        .profile = uki->sections[UKI_PROFILE],
    };
    struct digest digest;
    enum status status = stub_initrd_digest(&parts, &digest);

    if (view_contains(command_line, "noinitrd")) {
        return not_predictable(refusal, ".cmdline says noinitrd");
    }
    if (status == STATUS_NOT_FOUND) {
        /* The kernel then loads the files that its command line names, and measures none of them.
         */
        return view_contains(command_line, "initrd=")
                   ? not_predictable(refusal, ".cmdline names an initrd that is not measured")
                   : STATUS_OK;
    }
    TRY(status);
    return add(prediction, PCR_KERNEL_STUB, EVENT_TAG, EVENT_ROLE_INITRD, digest, "initrd");
}

enum status uki_predict(struct view image, bool secure_boot, struct prediction *ret_prediction,
                        struct refusal *refusal)
{
    OWN(prediction) struct prediction prediction = {0};
    struct pe_image kernel;
    struct uki uki;

    TRY(uki_open(image, &uki, &kernel, refusal));
    TRY(add(&prediction, PCR_BOOT_LOADER, EVENT_EFI_BOOT_SERVICES_APPLICATION, EVENT_ROLE_KERNEL,
            pe_image_digest(&uki.image), "unified kernel image"));
    TRY(add_sections(&prediction, &uki));
    if (!secure_boot) {
        TRY(add(&prediction, PCR_BOOT_LOADER, EVENT_EFI_BOOT_SERVICES_APPLICATION,
                EVENT_ROLE_KERNEL, pe_image_digest(&kernel), "kernel"));
    }
    TRY(add_load_options(&prediction, &uki, refusal));
    TRY(add_initrd(&prediction, &uki, refusal));
    *ret_prediction = TAKE(prediction);
    return STATUS_OK;
}

enum status uki_initrd(struct view image, struct view *ret_initrd, struct refusal *refusal)
{
    struct pe_image kernel;
    struct uki uki;

    TRY(uki_open(image, &uki, &kernel, refusal));
    *ret_initrd = uki.sections[UKI_INITRD];
    return STATUS_OK;
}

enum status uki_labels(struct view image, struct view *ret_os_release,
                       struct view *ret_command_line, struct refusal *refusal)
{
    struct pe_image kernel;
    struct uki uki;

    TRY(uki_open(image, &uki, &kernel, refusal));
    *ret_os_release = uki.sections[UKI_OSREL];
    *ret_command_line = uki.sections[UKI_CMDLINE];
    /* The kernel gets nothing after the first NUL. */
    if (ret_command_line->size > 0) {
        ret_command_line->size =
            strnlen((const char *)ret_command_line->data, ret_command_line->size);
    }
    return STATUS_OK;
}
