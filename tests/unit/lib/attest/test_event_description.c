#include "lib/attest/event_description.h"

#include "tests/unit/lib/attest/log_pieces.h"
#include "tests/unit/lib/attest/log_writer.h"

enum { DATA_SIZE_MAX = 4096 };

/* UTF-16 with its NUL. */
static void wide_write(struct writer *writer, const char *text)
{
    do {
        write_u16_le(writer, (uint8_t)*text);
    } while (*text++);
}

static void variable_write(struct writer *writer, const char *name, struct view content)
{
    static const uint8_t guid[16] = {0x61};

    writer_view(writer, VIEW_OF_ARRAY(guid));
    write_u32_le(writer, (uint32_t)strlen(name));
    write_u32_le(writer, 0);
    write_u32_le(writer, (uint32_t)content.size);
    write_u32_le(writer, 0);
    for (; *name; name++) {
        write_u16_le(writer, (uint8_t)*name);
    }
    writer_view(writer, content);
}

/* Boot0001 and so on: "debian", \EFI\debian\shimx64.efi on a partition. */
static void option_write(struct writer *writer, const char *title, const char *file)
{
    size_t file_size = 2 * (strlen(file) + 1);

    write_u32_le(writer, 1);
    write_u16_le(writer, (uint16_t)(4 + 6 + 4 + file_size + 4));
    wide_write(writer, title);
    write_u32_le(writer, 0x000a0101);
    write_u32_le(writer, 0);
    write_u16_le(writer, 0);
    writer_u8(writer, 4);
    writer_u8(writer, 4);
    write_u16_le(writer, (uint16_t)(4 + file_size));
    wide_write(writer, file);
    write_u32_le(writer, 0x0004ff7f);
}

/* An event over `measured`, which says `data`. */
static struct event event_of(uint32_t type, struct view measured, struct view data)
{
    return (struct event){
        .number = 7, .pcr = 1, .type = type, .digest = sha256(measured), .data = data};
}

#define assert_described(event, previous, expected)                                                \
    assert_string_equal(event_describe((event), (previous)).text, (expected))

TEST(claims_that_the_digest_does_not_vouch_for_are_not_repeated)
{
    static const uint32_t types[] = {EVENT_EFI_ACTION,
                                     EVENT_IPL,
                                     EVENT_TAG,
                                     EVENT_EFI_VARIABLE_BOOT,
                                     EVENT_EFI_VARIABLE_BOOT2,
                                     EVENT_EFI_VARIABLE_AUTHORITY,
                                     EVENT_EFI_VARIABLE_DRIVER_CONFIG};
    OWN(writer) struct writer option = writer_new(DATA_SIZE_MAX);
    OWN(writer) struct writer variable = writer_new(DATA_SIZE_MAX);
    OWN(writer) struct writer section = writer_new(DATA_SIZE_MAX);

    option_write(&option, "debian", "\\shim.efi");
    variable_write(&variable, "Boot0001", written(&option));
    wide_write(&section, ".linux");
    for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
        const struct view claims[] = {view_string("Calling EFI Application"),
                                      view_string("grub_cmd: boot"), written(&variable),
                                      written(&section)};

        for (size_t k = 0; k < ARRAY_SIZE(claims); k++) {
            struct event event = event_of(types[i], view_string("something else"), claims[k]);

            assert_described(&event, &event, "");
        }
    }
    /* The content of a variable is no variable of the keys. */
    assert_described(&((struct event){.type = EVENT_EFI_VARIABLE_DRIVER_CONFIG,
                                      .digest = sha256(written(&option)),
                                      .data = written(&variable)}),
                     NULL, "");
}

TEST(what_cannot_be_printed_is_not_shown)
{
    static const char section[] = ".\033[2J";
    OWN(writer) struct writer name = writer_new(DATA_SIZE_MAX);
    OWN(writer) struct writer option = writer_new(DATA_SIZE_MAX);
    OWN(writer) struct writer variable = writer_new(DATA_SIZE_MAX);
    struct event event;

    wide_write(&name, section);
    event = event_of(EVENT_IPL, (struct view){(const uint8_t *)section, sizeof section},
                     written(&name));
    assert_described(&event, NULL, "");
    assert_described(&event, &event, "");
    event = event_of(EVENT_EFI_ACTION, view_string("a\033[2J"), view_string("a\033[2J"));
    assert_described(&event, NULL, "");
    option_write(&option, "a\033[2J\"", "\\b\n");
    variable_write(&variable, "Boot0001", written(&option));
    event = event_of(EVENT_EFI_VARIABLE_BOOT, written(&option), written(&variable));
    assert_described(&event, NULL, "boot option \"a?[2J\"\" \\b?");
}

TEST(boot_options_that_are_cut_short_are_read_as_far_as_they_go)
{
    OWN(writer) struct writer option = writer_new(DATA_SIZE_MAX);

    option_write(&option, "debian", "\\shim.efi");
    for (size_t size = 0; size < option.size; size++) {
        OWN(writer) struct writer variable = writer_new(DATA_SIZE_MAX);
        struct event event;

        variable_write(&variable, "Boot0001", (struct view){option.data, size});
        event = event_of(EVENT_EFI_VARIABLE_BOOT2, written(&variable), written(&variable));
        assert_described(&event, NULL,
                         size < 20 ? "variable Boot0001"
                                   : "variable Boot0001, boot option \"debian\"");
    }
}

TEST(long_texts_are_cut)
{
    char text[3 * EVENT_DESCRIPTION_SIZE];
    struct event event;

    memset(text, 'x', sizeof text);
    event = event_of(EVENT_EFI_ACTION, VIEW_OF_ARRAY(text), VIEW_OF_ARRAY(text));
    assert_int_equal(strlen(event_describe(&event, NULL).text), EVENT_DESCRIPTION_SIZE - 1);
    assert_int_equal(strspn(event_describe(&event, NULL).text + 1, "x"),
                     EVENT_DESCRIPTION_SIZE - 2);
}

/* GRUB: the label is not measured. */
TEST(command_of_grub_is_named)
{
    static const char data[] = "grub_cmd: linux /vmlinuz quiet";
    struct event event =
        event_of(EVENT_IPL, view_string("linux /vmlinuz quiet"), VIEW_OF_ARRAY(data));

    assert_described(&event, NULL, "\"linux /vmlinuz quiet\"");
}

TEST(file_of_a_boot_option_is_named)
{
    OWN(writer) struct writer option = writer_new(DATA_SIZE_MAX);
    OWN(writer) struct writer variable = writer_new(DATA_SIZE_MAX);
    struct event event;

    option_write(&option, "debian", "\\EFI\\debian\\shimx64.efi");
    variable_write(&variable, "Boot0001", written(&option));
    event = event_of(EVENT_EFI_VARIABLE_BOOT, written(&option), written(&variable));
    assert_described(&event, NULL, "boot option \"debian\" \\EFI\\debian\\shimx64.efi");
}

/* A boot of OVMF, systemd-stub and Linux. */
TEST(events_of_a_captured_boot_are_named)
{
    static const struct {
        size_t number;
        const char *subject;
    } expected[] = {
        {1, "event 1, PCR 0, S_CRTM_VERSION"},
        {4, "event 4, PCR 7, EFI_VARIABLE_DRIVER_CONFIG, variable SecureBoot"},
        {8, "event 8, PCR 7, EFI_VARIABLE_DRIVER_CONFIG, variable dbx"},
        {9, "event 9, PCR 7, SEPARATOR"},
        {10, "event 10, PCR 1, EFI_VARIABLE_BOOT, boot order 0001,0000,0002"},
        {12, "event 12, PCR 1, EFI_VARIABLE_BOOT, boot option \"UiApp\""},
        {14, "event 14, PCR 4, EFI_ACTION, \"Calling EFI Application from Boot Option\""},
        {22, "event 22, PCR 7, EFI_VARIABLE_AUTHORITY, variable db"},
        /* Of an application the log says the path, for which nothing vouches. */
        {23, "event 23, PCR 4, EFI_BOOT_SERVICES_APPLICATION"},
        {24, "event 24, PCR 11, IPL, name of .linux"},
        {31, "event 31, PCR 11, IPL, contents of .initrd"},
        {33, "event 33, PCR 9, EVENT_TAG"},
    };
    OWN(pieces) struct pieces *log = events_load("uki-sb");

    for (size_t i = 0; i < ARRAY_SIZE(expected); i++) {
        const struct event *event = &log->events[expected[i].number - 1];

        assert_string_equal(event_subject(event, event > log->events ? event - 1 : NULL).text,
                            expected[i].subject);
    }
}
