#include "lib/base/text.h"
#include "lib/profile/btf.h"
#include "lib/profile/profile_maker.h"

#include "tests/support/base/test.h"
#include "tests/support/health/fake_kernel.h"

#include <elf.h>

#define SLIDE UINT64_C(0x1de00000)

struct sample {
    struct bytes kernel, file;
    struct kernel_profile profile;
    uint8_t *image; /* in `kernel`; a test may make a guest's memory of it */
};

static void sample_free(struct sample *sample)
{
    bytes_free(&sample->kernel);
    bytes_free(&sample->file);
}
DEFINE_OWN_VALUE(sample, sample_free)

static struct sample sample_of(struct bytes kernel)
{
    struct sample sample = {.kernel = kernel, .image = kernel.data + FAKE_IMAGE_AT};
    struct kernel_profiles profiles;

    assert_ok(kernel_profile_make(bytes_view(&kernel), &sample.file, NULL));
    assert_ok(kernel_profiles_parse(bytes_view(&sample.file), &profiles));
    assert_int_equal(profiles.count, 1);
    sample.profile = profiles.kernels[0];
    return sample;
}
#define SAMPLE(...) sample_of(fake_kernel_make((struct fake_kernel){__VA_ARGS__}))

static uint64_t offset_of(const struct sample *sample, const char *name)
{
    uint64_t address;

    assert_true(kernel_symbol_address(&sample->profile, name, &address));
    return address - FAKE_BASE;
}

static void assert_named(const struct sample *sample, uint64_t address, const char *name)
{
    struct kernel_symbol symbol;

    assert_true(kernel_symbol_at(&sample->profile, address, &symbol));
    assert_true(view_equal(symbol.name, view_string(name)));
}

/* --- kernels that are refused, or not wholly covered --- */

static void assert_no_profile(size_t at, uint64_t value, size_t size, const char *words)
{
    OWN(bytes) struct bytes kernel = fake_kernel_make((struct fake_kernel){.release = FAKE_6_12});
    struct refusal refusal;
    struct bytes file;

    fake_put(kernel.data + (at < kernel.size ? at : kernel.size - size), value, size);
    assert_refused(kernel_profile_make(bytes_view(&kernel), &file, &refusal), refusal,
                   REFUSAL_MALFORMED);
    assert_non_null(strstr(refusal.detail, words));
}

TEST(a_kernel_that_cannot_be_read_is_refused_with_the_reason)
{
    assert_no_profile(offsetof(Elf64_Ehdr, e_machine), EM_AARCH64, 2, "x86-64");
    assert_no_profile(offsetof(Elf64_Ehdr, e_shoff), UINT64_MAX, 8, "ELF headers");
    assert_no_profile(offsetof(Elf64_Ehdr, e_phnum), 17, 2, "ELF headers");
    assert_no_profile(sizeof(Elf64_Ehdr) + offsetof(Elf64_Phdr, p_filesz), 1 << 20, 8, "ELF");
    assert_no_profile(SIZE_MAX, 0, 4, "relocations");
    assert_no_profile(FAKE_IMAGE_AT + FAKE_KALLSYMS, 400, 4, "CONFIG_KALLSYMS");
    assert_no_profile(FAKE_IMAGE_AT + FAKE_RODATA, 'M', 1, "do not lie");
    assert_no_profile(sizeof(Elf64_Ehdr) + offsetof(Elf64_Phdr, p_filesz), 16, 8, "do not lie");
}

TEST(a_kernel_without_btf_has_a_profile_that_says_so)
{
    OWN(sample) struct sample sample = SAMPLE(.lacks_btf = true);
    struct kernel_member member;

    assert_int_equal(sample.profile.gaps, 1 << KERNEL_GAP_TYPES);
    assert_false(kernel_member_find(&sample.profile, "task", "pid", &member));
}

TEST(a_kernel_that_names_no_variables_keeps_its_banner_bounds_and_exports)
{
    OWN(sample) struct sample sample = SAMPLE(.lacks_variables = true);

    assert_int_equal(sample.profile.gaps, 1 << KERNEL_GAP_DATA_SYMBOLS);
    assert_int_equal(sample.profile.banner_address, FAKE_BASE + FAKE_RODATA);
    assert_int_equal(sample.profile.sealed.end, FAKE_BASE + FAKE_SEALED_END);
    assert_int_equal(offset_of(&sample, "init_task"), FAKE_DATA);
}

TEST(an_unknown_table_of_patches_is_a_gap_and_no_accusation)
{
    OWN(sample) struct sample cfi = SAMPLE(.extra_section = ".cfi_sites");
    OWN(sample) struct sample constant = SAMPLE(.extra_section = "runtime_rotate_x");
    OWN(sample) struct sample calls = SAMPLE(.extra_section = ".call_sites");
    OWN(sample) struct sample form = {.image = NULL};
    const struct bytes kernel = fake_kernel_make((struct fake_kernel){.release = FAKE_6_1});

    fake_put(kernel.data + FAKE_IMAGE_AT + FAKE_TABLES + 4, 0,
             4); /* an alternative's replacement */
    form = sample_of(kernel);
    assert_int_equal(cfi.profile.gaps, 1 << KERNEL_GAP_PATCHES);
    assert_int_equal(constant.profile.gaps, 1 << KERNEL_GAP_PATCHES);
    assert_int_equal(form.profile.gaps, 1 << KERNEL_GAP_PATCHES);
    assert_int_equal(calls.profile.gaps, 0);
}

/* A struct whose 8 unnamed members are itself has 8^16 of them at the depth that is followed. */
TEST(types_that_contain_themselves_cost_a_bounded_time)
{
    enum { MEMBER_COUNT = 8, TYPES_SIZE = 12 + 12 * MEMBER_COUNT };
    uint32_t btf[(24 + TYPES_SIZE + 4) / 4] = {
        0x1eb9f, 24, 0, TYPES_SIZE, TYPES_SIZE, 4, 1, 4 << 24 | MEMBER_COUNT, 8};
    OWN(writer) struct writer members = writer_new(1 << 20), enumerators = writer_new(1 << 20);

    for (size_t i = 0; i < MEMBER_COUNT; i++) {
        btf[9 + 3 * i + 1] = 1;
    }
    assert_status(btf_parse(VIEW_OF_ARRAY(btf), &members, &enumerators), STATUS_TOO_LARGE);
}

/* --- names --- */

TEST(symbols_are_found_in_the_forms_of_five_releases)
{
    for (enum fake_release release = 0; release < FAKE_RELEASE_COUNT; release++) {
        OWN(sample) struct sample sample = SAMPLE(.release = release);
        uint64_t address;

        assert_int_equal(sample.profile.gaps, 0);
        assert_int_equal(offset_of(&sample, "f0"), 0);
        assert_int_equal(offset_of(&sample, "f299"), 299 * FAKE_FUNCTION_SIZE);
        assert_int_equal(offset_of(&sample, "counter"), FAKE_END - 8);
        assert_false(kernel_symbol_address(&sample.profile, "f300", &address));
        if (release < FAKE_6_18) {
            assert_int_equal(offset_of(&sample, "current_task") + FAKE_BASE, FAKE_PER_CPU);
        }
    }
}

TEST(an_address_has_the_name_of_its_symbol)
{
    OWN(sample) struct sample sample = SAMPLE(.release = FAKE_6_1);
    struct kernel_symbol symbol;

    assert_true(view_equal(kernel_profile_release(&sample.profile), view_string("6.1.0-fake")));
    assert_named(&sample, FAKE_BASE + FAKE_FUNCTION_SIZE - 1, "f0");
    assert_named(&sample, FAKE_BASE + FAKE_FUNCTION_SIZE, "f1");
    assert_named(&sample, FAKE_BASE + FAKE_SYSTEM_CALL, "__x64_sys_getpid");
    assert_named(&sample, FAKE_BASE + FAKE_SYSTEM_CALL - 1, "twice");
    assert_named(&sample, FAKE_BASE + FAKE_END - 1, "counter");
    assert_false(kernel_symbol_at(&sample.profile, FAKE_BASE + FAKE_END, &symbol));
    assert_false(kernel_symbol_at(&sample.profile, (uint32_t)FAKE_BASE, &symbol));
    assert_int_equal(offset_of(&sample, "__do_sys_getpid"), FAKE_SYSTEM_CALL);
    assert_int_equal(offset_of(&sample, "twice"), FAKE_SYSTEM_CALL - 0x20); /* the global one */
}

TEST(members_sizes_and_enumerators_are_found_by_name)
{
    static const struct {
        const char *type, *name;
        struct kernel_member member;
    } rows[] = {
        {"task", "pid", {0, 4}},   {"task", "mm", {8, 8}},     {"task", "in", {16, 8}},
        {"task", "in.b", {20, 4}}, {"task", "comm", {24, 16}}, {"task", "flag", {40, 2}},
        {"pair_t", "b", {4, 4}},
    };
    OWN(sample) struct sample sample = SAMPLE(.release = FAKE_6_1);
    struct kernel_member member;
    uint32_t number;

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        assert_true(kernel_member_find(&sample.profile, rows[i].type, rows[i].name, &member));
        assert_memory_equal(&member, &rows[i].member, sizeof member);
    }
    assert_false(kernel_member_find(&sample.profile, "task", "b", &member));
    assert_true(kernel_type_size(&sample.profile, "task", &number));
    assert_int_equal(number, 48);
    assert_true(kernel_enumerator(&sample.profile, "SYSTEM_RUNNING", &number));
    assert_int_equal(number, 3);
    assert_false(kernel_enumerator(&sample.profile, "task", &number));
}

/* --- sites and pages --- */

static const struct {
    uint32_t at, length;
    enum kernel_site_kind kind;
    uint32_t target;
} sites[] = {
    {FAKE_FTRACE, 5, SITE_FTRACE, 0},
    {FAKE_PARAVIRT, 6, SITE_PARAVIRT, 0},
    {FAKE_RETPOLINE, 6, SITE_RETPOLINE, FAKE_RETPOLINE + FAKE_FUNCTION_SIZE},
    {FAKE_RETURN, 5, SITE_RETURN, 0},
    {FAKE_LOCK, 1, SITE_LOCK, 0},
    {FAKE_ENDBR, 4, SITE_ENDBR, 0},
    {FAKE_CONSTANT, 8, SITE_CONSTANT, 0},
    {FAKE_JUMP_LABEL, 2, SITE_JUMP_LABEL, FAKE_JUMP_LABEL + 0x10},
    {FAKE_STATIC_CALL, 5, SITE_STATIC_CALL, FAKE_KEY},
    {FAKE_ALTERNATIVE, 7, SITE_ALTERNATIVE, FAKE_REPLACEMENT},
    {FAKE_TRAMPOLINE, 5, SITE_STATIC_TRAMPOLINE, FAKE_KEY},
};

TEST(each_table_of_each_release_gives_its_site)
{
    for (enum fake_release release = 0; release < FAKE_RELEASE_COUNT; release++) {
        OWN(sample) struct sample sample = SAMPLE(.release = release);

        assert_int_equal(kernel_site_count(&sample.profile), ARRAY_SIZE(sites));
        for (size_t i = 0; i < ARRAY_SIZE(sites); i++) {
            const struct kernel_site site = kernel_site_get(&sample.profile, i);

            assert_int_equal(site.address, FAKE_BASE + sites[i].at);
            assert_int_equal(site.length, sites[i].length);
            assert_int_equal(site.kind, sites[i].kind);
            assert_int_equal(site.target, sites[i].target ? FAKE_BASE + sites[i].target : 0);
            assert_int_equal(kernel_site_from(&sample.profile, site.address), i);
            assert_int_equal(kernel_site_from(&sample.profile, site.address + 1), i + 1);
        }
    }
}

TEST(an_alternative_has_its_bytes_and_its_replacement_can_be_moved)
{
    OWN(sample) struct sample sample = SAMPLE(.release = FAKE_6_12);
    const struct kernel_site site = kernel_site_get(
        &sample.profile, kernel_site_from(&sample.profile, FAKE_BASE + FAKE_ALTERNATIVE));
    uint8_t moved[5], expected[5];

    assert_true(view_equal(site.original, (struct view){sample.image + FAKE_ALTERNATIVE, 7}));
    assert_int_equal(site.replacement.size, sizeof moved);
    memcpy(moved, site.replacement.data, sizeof moved);
    kernel_relocate(&sample.profile, site.target, SLIDE, moved, sizeof moved - 1);
    assert_memory_equal(moved, site.replacement.data, sizeof moved);
    kernel_relocate(&sample.profile, site.target, SLIDE, moved, sizeof moved);
    fake_put(expected, (FAKE_BASE + FAKE_DATA + SLIDE) << 8 | 0xb8, sizeof expected);
    assert_memory_equal(moved, expected, sizeof moved);
}

static void field_move(uint8_t *field, size_t size, uint64_t distance)
{
    uint64_t value = 0;

    memcpy(&value, field, size);
    fake_put(field, value + distance, size);
}

/* As the decompressor and the kernel would. */
static void boot(const struct sample *sample, enum fake_release release)
{
    field_move(sample->image + FAKE_FIELD_64, 8, SLIDE);
    field_move(sample->image + FAKE_CALL_TABLE, 8, SLIDE);
    field_move(sample->image + FAKE_FIELD_32, 4, SLIDE);
    field_move(sample->image + FAKE_FIELD_INVERSE, 4, release < FAKE_6_18 ? -SLIDE : 0);
    for (size_t i = 0; i < ARRAY_SIZE(sites); i++) {
        memset(sample->image + sites[i].at, 0xcc, sites[i].length);
    }
    memset(sample->image + FAKE_TEXT_END, 0xcc, FAKE_RODATA - FAKE_TEXT_END);
    memset(sample->image + FAKE_SEALED, 0xcc, FAKE_SEALED_END - FAKE_SEALED);
    memset(sample->image + FAKE_RODATA_END, 0xcc, FAKE_DATA - FAKE_RODATA_END);
}

/* Where the first page that differs was changed; 0 where none does. */
static uint64_t first_change(const struct sample *sample)
{
    for (size_t i = 0; i < kernel_page_count(&sample->profile); i++) {
        const uint64_t at = kernel_page_address(&sample->profile, i) - FAKE_BASE;
        struct kernel_window window;
        uint64_t changes[2];

        memcpy(&window, sample->image + at - KERNEL_PAGE_MARGIN, sizeof window);
        kernel_page_normalize(&sample->profile, i, SLIDE, &window);
        if (!kernel_page_matches(&sample->profile, i, &window)) {
            assert_int_equal(kernel_page_changes(&sample->profile, i, &window, changes, 2), 1);
            return changes[0];
        }
    }
    return 0;
}

TEST(a_kernel_that_has_moved_and_patched_itself_matches)
{
    for (enum fake_release release = 0; release < FAKE_RELEASE_COUNT; release++) {
        OWN(sample) struct sample sample = SAMPLE(.release = release);

        assert_int_equal(kernel_page_count(&sample.profile), 6);
        boot(&sample, release);
        assert_int_equal(first_change(&sample), 0);
    }
}

TEST(a_byte_beside_what_is_blanked_is_found_and_named)
{
    static const struct {
        size_t at;
        const char *name;
    } rows[] = {
        {FAKE_FTRACE - 1, "f7"},
        {FAKE_FTRACE + 5, "f8"},
        {FAKE_ALTERNATIVE + 7, "f128"},
        {FAKE_FIELD_32, "f24"},
        {FAKE_TEXT_END - 1, "__SCT__tick"},
        {FAKE_CALL_TABLE + 1, "sys_call_table"},
        {FAKE_SEALED - 1, "sys_call_table"},
        {FAKE_SEALED_END, "__stop_static_call_sites"},
        {FAKE_RODATA_END - 1, "__stop_static_call_sites"},
    };
    OWN(sample) struct sample sample = SAMPLE(.release = FAKE_6_1);

    boot(&sample, FAKE_6_1);
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        sample.image[rows[i].at] ^= 1;
        assert_named(&sample, first_change(&sample), rows[i].name);
        sample.image[rows[i].at] ^= 1;
    }
}

/* --- the file --- */

static enum status parse_with(const struct sample *sample, const uint8_t *at, uint8_t value)
{
    OWN(bytes) struct bytes file = {0};
    struct kernel_profiles profiles;

    assert_ok(bytes_copy(bytes_view(&sample->file), &file));
    file.data[at - sample->file.data] = value;
    return kernel_profiles_parse(bytes_view(&file), &profiles);
}

TEST(a_file_that_breaks_a_promise_to_the_scanner_is_refused)
{
    OWN(sample) struct sample sample = SAMPLE(.release = FAKE_6_1);
    const uint8_t *file = sample.file.data, *site = sample.profile.parts[KERNEL_PART_SITES].data;
    const uint8_t *relocation = sample.profile.parts[KERNEL_PART_RELOCATIONS].data;
    const uint8_t *addresses = sample.profile.banner.data + sample.profile.banner.size;
    const struct {
        const uint8_t *at;
        uint8_t value;
    } rows[] = {
        {file, 'X'},
        {file + 15, 0},                           /* no kernel */
        {addresses + 2, 0},                       /* the banner is in the text */
        {addresses + 7, 1},                       /* the text begins within a page */
        {addresses + 18, 0x7c},                   /* more constants than pages */
        {addresses + 26, 0x70},                   /* sealed ends behind the constants */
        {addresses + 28, 0xf0},                   /* too large an image */
        {site + 2, 0x20},                         /* out of order */
        {site + 4, SITE_KIND_COUNT},              /* its kind */
        {site + 5, 0},                            /* its length */
        {site + 9 * SITE_RECORD_SIZE + 9, 200},   /* an alternative without bytes */
        {site + 10 * SITE_RECORD_SIZE + 2, 0x2f}, /* behind the text */
        {relocation + 1, 1},                      /* out of order */
        {relocation + 3, RELOCATION_KIND_COUNT},
    };
    struct kernel_profiles profiles;

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        assert_status(parse_with(&sample, rows[i].at, rows[i].value), STATUS_MALFORMED);
    }
    assert_status(parse_with(&sample, file + 11, PROFILE_VERSION + 1), STATUS_UNSUPPORTED);
    for (size_t size = 0; size < sample.file.size; size += 7) {
        assert_status(kernel_profiles_parse((struct view){file, size}, &profiles),
                      STATUS_MALFORMED);
    }
}

/* The sample's file, with so much of its kernel and then `more`. */
static struct bytes file_varied(const struct sample *sample, size_t size, struct view more)
{
    struct writer writer = writer_new(KERNEL_PROFILES_SIZE_MAX);
    struct bytes file;

    writer_view(&writer, (struct view){sample->file.data, 16});
    writer_u32(&writer, (uint32_t)(size + more.size));
    writer_view(&writer, (struct view){sample->file.data + 20, size});
    writer_view(&writer, more);
    assert_ok(writer_take(&writer, &file));
    return file;
}

TEST(a_part_of_a_later_version_is_skipped_and_a_missing_one_is_empty)
{
    static const uint8_t part[] = {0, 0, 0, 1, 'x'};
    OWN(sample) struct sample sample = SAMPLE(.release = FAKE_6_1);
    const size_t size = sample.file.size - 20;
    OWN(bytes) struct bytes later = file_varied(&sample, size, VIEW_OF_ARRAY(part));
    OWN(bytes)
    struct bytes older = file_varied(&sample, size - 4 - ENUMERATOR_RECORD_SIZE, (struct view){0});
    struct kernel_profiles profiles;
    uint32_t value;

    assert_ok(kernel_profiles_parse(bytes_view(&later), &profiles));
    assert_true(kernel_enumerator(profiles.kernels, "SYSTEM_RUNNING", &value));
    assert_ok(kernel_profiles_parse(bytes_view(&older), &profiles));
    assert_false(kernel_enumerator(profiles.kernels, "SYSTEM_RUNNING", &value));
}

TEST(a_file_holds_several_kernels)
{
    OWN(sample)
    struct sample first = SAMPLE(.lacks_btf = true), second = SAMPLE(.release = FAKE_7_0);
    struct kernel_profiles profiles = {2, {first.profile, second.profile}};
    OWN(bytes) struct bytes file = {0};

    assert_ok(kernel_profiles_build(&profiles, &file));
    assert_ok(kernel_profiles_parse(bytes_view(&file), &profiles));
    assert_int_equal(profiles.count, 2);
    assert_true(kernel_profile_lacks(&profiles.kernels[0], KERNEL_GAP_TYPES));
    assert_false(kernel_profile_lacks(&profiles.kernels[1], KERNEL_GAP_TYPES));
}

/* Images keep their profiles for years: other bytes need another version, or another part. */
TEST(the_format_stays_as_it_is)
{
    OWN(sample) struct sample sample = SAMPLE(.release = FAKE_6_1);
    const struct digest digest = sha256(bytes_view(&sample.file));

    assert_string_equal(hex_short(digest_view(&digest)).text, "7260767db20c67a2");
}
