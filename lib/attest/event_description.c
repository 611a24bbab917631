#include "lib/attest/event_description.h"

#include "lib/attest/efi_variable.h"
#include "lib/base/format.h"

#include <stdio.h>
#include <string.h>

/* UEFI 2.10, section 10.3: nodes of a device path. */
enum { DEVICE_PATH_MEDIA = 0x04, DEVICE_PATH_MEDIA_FILE = 0x04, DEVICE_PATH_END = 0x7f };
enum { DEVICE_PATH_NODE_SIZE = 4, DEVICE_PATH_MEDIA_FIRMWARE_FILE = 0x06 };
/* Names of sections have eight characters. */
enum { SECTION_NAME_SIZE = 8 + 1 };

PRINTF_LIKE(2, 3)
static void add(struct event_description *description, const char *format, ...)
{
    size_t used = strlen(description->text);

    FORMAT_ARGUMENTS(description->text + used, sizeof description->text - used, format);
}

static const char *separator(const struct event_description *description)
{
    return description->text[0] ? ", " : "";
}

/* --- what was measured --- */

/* All of the bytes, all but the last, or all but the zeroes at their end. */
static struct view vouched_start(const struct event *event, struct view data)
{
    if (data.size == 0 || event_vouches_for(event, data)) {
        return data;
    }
    data.size--;
    if (event_vouches_for(event, data)) {
        return data;
    }
    while (data.size > 0 && data.data[data.size - 1] == 0) {
        data.size--;
    }
    return event_vouches_for(event, data) ? data : (struct view){0};
}

/* GRUB's labels end with a blank: "grub_cmd: ", and Red Hat's "grub_cmd ". */
static struct view without_label(struct view data)
{
    struct reader reader = reader_of(data);

    while (reader.left > 0 && reader_u8(&reader) != ' ') {
    }
    return reader_rest(&reader);
}

struct view event_measured(const struct event *event)
{
    static const uint8_t zero[1];
    struct view measured = vouched_start(event, event->data);
    struct digest completed;

    if (measured.size > 0 || event->type != EVENT_IPL || event->data.size == 0) {
        return measured;
    }
    /* An older systemd-boot logs half of the NUL that ends a command line in UTF-16. */
    completed = sha256_two(event->data, VIEW_OF_ARRAY(zero));
    return digest_equal(&completed, &event->digest)
               ? (struct view){event->data.data, event->data.size - 1}
               : vouched_start(event, without_label(event->data));
}

/* --- characters --- */

static bool is_printable(uint8_t octet)
{
    return octet >= 0x20 && octet < 0x7f;
}

/* Foreign UTF-16, for people. */
static struct event_description wide_text(struct view wide)
{
    struct event_description shown = {""};

    for (size_t i = 0; i + 1 < sizeof shown.text && 2 * i + 1 < wide.size; i++) {
        bool is_ascii = is_printable(wide.data[2 * i]) && wide.data[2 * i + 1] == 0;

        shown.text[i] = is_ascii ? (char)wide.data[2 * i] : '?';
    }
    return shown;
}

/* --- sections of a unified kernel image --- */

/* The log has the name in UTF-16; what was measured is the name in ASCII, with its NUL. */
static bool is_section_name(const struct event *event, char ret_name[SECTION_NAME_SIZE])
{
    size_t size = event->data.size / 2;

    if (event->type != EVENT_IPL || size < 2 || size > SECTION_NAME_SIZE) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        ret_name[i] = (char)event->data.data[2 * i];
        if (i + 1 < size ? !is_printable(event->data.data[2 * i]) : ret_name[i] != 0) {
            return false;
        }
    }
    return ret_name[0] == '.' &&
           event_vouches_for(event, (struct view){(const uint8_t *)ret_name, size});
}

/* --- variables of the firmware --- */

/* Old shims hash the padding of their structure with it. */
static bool measured_variable(const struct event *event, struct efi_variable *ret_variable)
{
    enum { PADDING_SIZE_MAX = 7 };
    struct view data = event_measured(event);

    for (size_t padding = 0; padding <= PADDING_SIZE_MAX && padding < data.size; padding++) {
        if (efi_variable_parse((struct view){data.data, data.size - padding}, ret_variable) ==
            STATUS_OK) {
            return true;
        }
    }
    return false;
}

const char *event_shim_state(const struct event *event)
{
    static const char *const states[][2] = {
        {"SbatLevel", SHIM_STATE_PREFIX "revocation list (SbatLevel)"},
        {"MokListTrusted", SHIM_STATE_PREFIX "trust in the owner's keys (MokListTrusted)"},
        {"MokSBState", SHIM_STATE_PREFIX "switch that turns verification off (MokSBState)"},
    };
    struct efi_variable variable;

    if (event->type != EVENT_EFI_VARIABLE_AUTHORITY || !measured_variable(event, &variable)) {
        return NULL;
    }
    for (size_t i = 0; i < ARRAY_SIZE(states); i++) {
        if (strcmp(variable.name, states[i][0]) == 0) {
            return states[i][1];
        }
    }
    return NULL;
}

/* Returns the content of the next media node of this subtype, which is empty at the path's end. */
static struct view media_node_next(struct reader *path, uint8_t wanted)
{
    uint8_t type = 0;

    while (!path->bad && path->left > 0 && type != DEVICE_PATH_END) {
        uint8_t subtype;
        size_t size;
        struct view content;

        type = reader_u8(path);
        subtype = reader_u8(path);
        size = reader_u16_le(path);
        reader_require(path, size >= DEVICE_PATH_NODE_SIZE);
        content = reader_view(path, size - DEVICE_PATH_NODE_SIZE);
        if (type == DEVICE_PATH_MEDIA && subtype == wanted && content.size > 2) {
            return content;
        }
    }
    return (struct view){0};
}

/* " \EFI\BOOT\BOOTX64.EFI", where the device path names a file. */
static void add_file(struct event_description *description, struct view path)
{
    struct reader reader = reader_of(path);
    struct view content;

    while ((content = media_node_next(&reader, DEVICE_PATH_MEDIA_FILE)).size > 0) {
        content.size -= 2; /* its NUL */
        add(description, "%s%s", description->text[0] ? " " : "", wide_text(content).text);
    }
}

/* The data are a UEFI_IMAGE_LOAD_EVENT: four addresses and sizes, and then the path. */
struct event_description event_claimed_file(const struct event *event)
{
    struct event_description description = {""};
    struct reader data = reader_of(event->data), path;
    struct view guid;

    (void)reader_view(&data, 4 * sizeof(uint64_t));
    path = data;
    guid = media_node_next(&path, DEVICE_PATH_MEDIA_FIRMWARE_FILE);
    if (guid.size == EFI_GUID_SIZE) {
        static const uint8_t order[] = {3, 2, 1, 0, 5, 4, 7, 6, 8, 9, 10, 11, 12, 13, 14, 15};

        add(&description, "firmware file ");
        for (size_t i = 0; i < EFI_GUID_SIZE; i++) {
            add(&description, "%s%02x", i >= 4 && i <= 10 && i % 2 == 0 ? "-" : "",
                guid.data[order[i]]);
        }
    } else {
        add_file(&description, reader_rest(&data));
    }
    return description;
}

/* EFI_LOAD_OPTION (section 3.1.3): {u32 attributes, u16 size of the path, title, path, more}. */
static void add_boot_option(struct event_description *description, struct view content)
{
    struct reader reader = reader_of(content);
    struct view title;
    size_t path_size;

    (void)reader_u32_le(&reader);
    path_size = reader_u16_le(&reader);
    title = (struct view){reader.at, 0};
    while (reader_u16_le(&reader) != 0) {
        title.size += 2;
    }
    if (!reader.bad) {
        add(description, "%sboot option \"%s\"", separator(description), wide_text(title).text);
        add_file(description, reader_view(&reader, path_size));
    }
}

static void add_boot_order(struct event_description *description, struct view content)
{
    struct reader reader = reader_of(content);

    add(description, "%sboot order", separator(description));
    for (char between = ' '; reader.left >= 2; between = ',') {
        add(description, "%c%04x", between, reader_u16_le(&reader));
    }
}

/* Of a boot option or the boot order firmware measures either the whole variable or its content
 * alone. Then nothing vouches for the name, which only says how to read what was measured. */
static void add_variable(struct event_description *description, const struct event *event)
{
    bool is_boot =
        event->type == EVENT_EFI_VARIABLE_BOOT || event->type == EVENT_EFI_VARIABLE_BOOT2;
    struct efi_variable variable;

    if (measured_variable(event, &variable)) {
        add(description, "variable %s", variable.name);
    } else if (!is_boot || efi_variable_parse(event->data, &variable) != STATUS_OK ||
               !event_vouches_for(event, variable.content)) {
        return;
    }
    if (is_boot && strcmp(variable.name, "BootOrder") == 0) {
        add_boot_order(description, variable.content);
    } else if (is_boot) {
        add_boot_option(description, variable.content);
    }
}

/* --- texts --- */

/* ASCII, or UTF-16 that is ASCII. Its NUL may have been measured too. */
static void add_text(struct event_description *description, struct view data)
{
    size_t width = data.size >= 2 && data.data[1] == 0 ? 2 : 1;

    if (data.size >= width && view_is_zero((struct view){data.data + data.size - width, width})) {
        data.size -= width;
    }
    for (size_t i = 0; i < data.size; i++) {
        bool is_high = width == 2 && i % 2 == 1;

        if (is_high ? data.data[i] != 0 : !is_printable(data.data[i])) {
            return; /* no text */
        }
    }
    if (data.size > 0 && width == 2) {
        add(description, "\"%s\"", wide_text(data).text);
    } else if (data.size > 0) {
        add(description, "\"%.*s\"", (int)data.size, (const char *)data.data);
    }
}

static bool is_variable(uint32_t type)
{
    return type == EVENT_EFI_VARIABLE_DRIVER_CONFIG || type == EVENT_EFI_VARIABLE_BOOT ||
           type == EVENT_EFI_VARIABLE_BOOT2 || type == EVENT_EFI_VARIABLE_AUTHORITY;
}

struct event_description event_describe(const struct event *event, const struct event *previous)
{
    struct event_description description = {""};
    const char *shim_state = event_shim_state(event);
    char section[SECTION_NAME_SIZE];

    if (is_section_name(event, section)) {
        add(&description, "name of %s", section);
    } else if (previous && is_section_name(previous, section)) {
        add(&description, "contents of %s", section);
    } else if (shim_state) {
        add(&description, "%s", shim_state);
    } else if (is_variable(event->type)) {
        add_variable(&description, event);
    } else {
        add_text(&description, event_measured(event));
    }
    return description;
}

struct event_subject event_subject(const struct event *event, const struct event *previous)
{
    struct event_description description = event_describe(event, previous);
    struct event_subject subject;

    (void)snprintf(subject.text, sizeof subject.text, "event %u, PCR %u, %s%s%s", event->number,
                   event->pcr, event_type_text(event->type).text, separator(&description),
                   description.text);
    return subject;
}
