#include "lib/profile/kernel_profile.h"

#include "lib/profile/profile_format.h"

#include <string.h>

enum { RELEASE_LENGTH_MAX = 64 };

static const size_t record_sizes[KERNEL_PART_COUNT] = {
    [KERNEL_PART_PAGES] = PAGE_RECORD_SIZE,
    [KERNEL_PART_RELOCATIONS] = RELOCATION_RECORD_SIZE,
    [KERNEL_PART_SITES] = SITE_RECORD_SIZE,
    [KERNEL_PART_ALTERNATIVES] = 1,
    [KERNEL_PART_SYMBOLS] = SYMBOL_RECORD_SIZE,
    [KERNEL_PART_SYMBOL_INDEX] = INDEX_RECORD_SIZE,
    [KERNEL_PART_SYMBOL_NAMES] = 1,
    [KERNEL_PART_MEMBERS] = MEMBER_RECORD_SIZE,
    [KERNEL_PART_ENUMERATORS] = ENUMERATOR_RECORD_SIZE,
};

/* --- the file --- */

static struct kernel_range range_read(struct reader *reader)
{
    const uint64_t begin = kernel_address(reader_u32(reader));

    return (struct kernel_range){begin, kernel_address(reader_u32(reader))};
}

bool kernel_layout_holds(const struct kernel_profile *profile)
{
    const struct kernel_range text = profile->text, rodata = profile->rodata,
                              sealed = profile->sealed;

    return text.begin >= KERNEL_MAP &&
           text.begin <= UINT64_MAX - UINT64_C(2) * KERNEL_IMAGE_SIZE_MAX &&
           text.begin % KERNEL_PAGE_SIZE == 0 && rodata.begin % KERNEL_PAGE_SIZE == 0 &&
           text.begin < text.end && text.end <= rodata.begin && rodata.begin <= sealed.begin &&
           sealed.begin <= sealed.end && sealed.end <= rodata.end &&
           rodata.end <= profile->image_end &&
           profile->image_end - text.begin <= KERNEL_IMAGE_SIZE_MAX && profile->banner.size > 0 &&
           kernel_range_has(rodata, profile->banner_address) &&
           profile->banner.size <= rodata.end - profile->banner_address;
}

static bool relocations_hold(const struct kernel_profile *profile)
{
    const struct view table = profile->parts[KERNEL_PART_RELOCATIONS];
    uint32_t last = 0;

    for (size_t at = 0; at < table.size; at += RELOCATION_RECORD_SIZE) {
        const uint32_t record = field_at(table, at);

        if (record < last || (record & 3) >= RELOCATION_KIND_COUNT) {
            return false;
        }
        last = record;
    }
    return true;
}

static bool sites_hold(const struct kernel_profile *profile)
{
    uint64_t last = profile->text.begin;

    for (size_t i = 0, count = kernel_site_count(profile); i < count; i++) {
        const struct kernel_site site = kernel_site_get(profile, i);

        if (site.kind >= SITE_KIND_COUNT || site.address < last || site.length == 0 ||
            site.address >= profile->text.end || site.length > profile->text.end - site.address ||
            (site.kind == SITE_ALTERNATIVE &&
             (site.original.size != site.length || site.replacement.size > site.length))) {
            return false;
        }
        last = site.address;
    }
    return true;
}

static bool kernel_read(struct view content, struct kernel_profile *profile)
{
    struct reader reader = reader_of(content);

    *profile = (struct kernel_profile){.banner = reader_sized16(&reader, KERNEL_BANNER_LENGTH_MAX)};
    profile->banner_address = kernel_address(reader_u32(&reader));
    profile->text = range_read(&reader);
    profile->rodata = range_read(&reader);
    profile->sealed = range_read(&reader);
    profile->image_end = kernel_address(reader_u32(&reader));
    profile->gaps = reader_u32(&reader);
    for (size_t i = 0; reader.left > 0 && !reader.bad; i++) {
        const struct view part = reader_sized32(&reader, KERNEL_PROFILES_SIZE_MAX);

        if (i < KERNEL_PART_COUNT) {
            reader_require(&reader, part.size % record_sizes[i] == 0);
            profile->parts[i] = part;
        }
    }
    return reader_done(&reader) && kernel_layout_holds(profile) &&
           profile->parts[KERNEL_PART_PAGES].size / PAGE_RECORD_SIZE ==
               kernel_page_count(profile) &&
           relocations_hold(profile) && sites_hold(profile);
}

enum status kernel_profiles_parse(struct view file, struct kernel_profiles *ret_profiles)
{
    struct reader reader = reader_of(file);
    const struct view magic = reader_view(&reader, strlen(PROFILE_MAGIC));
    const uint32_t version = reader_u32(&reader), count = reader_u32(&reader);

    if (file.size > KERNEL_PROFILES_SIZE_MAX) {
        return STATUS_TOO_LARGE;
    }
    if (reader.bad || !view_equal(magic, view_string(PROFILE_MAGIC))) {
        return STATUS_MALFORMED;
    }
    if (version != PROFILE_VERSION) {
        return STATUS_UNSUPPORTED;
    }
    reader_require(&reader, count > 0 && count <= KERNEL_PROFILES_COUNT_MAX);
    for (size_t i = 0; i < count && !reader.bad; i++) {
        const struct view kernel = reader_sized32(&reader, KERNEL_PROFILES_SIZE_MAX);

        reader_require(&reader, kernel_read(kernel, &ret_profiles->kernels[i]));
    }
    ret_profiles->count = count;
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

struct view kernel_profile_release(const struct kernel_profile *profile)
{
    const struct reader rest = reader_from(profile->banner, strlen(KERNEL_BANNER_BEGINNING));
    size_t size = 0;

    while (size < rest.left && size < RELEASE_LENGTH_MAX && rest.at[size] > ' ' &&
           rest.at[size] <= '~') {
        size++;
    }
    return (struct view){size ? rest.at : profile->banner.data, size};
}

/* --- names --- */

/* The rest of the first record with that key; bad where there is none. */
static struct reader record_find(const struct kernel_profile *profile, enum kernel_part part,
                                 uint64_t key)
{
    const size_t index = records_search(profile->parts[part], record_sizes[part], sizeof key, key);
    struct reader record = reader_from(profile->parts[part], index * record_sizes[part]);

    reader_require(&record, reader_u64(&record) == key);
    return record;
}

static uint64_t key_of(const char *name)
{
    return name_key(NAME_KEY_EMPTY, view_string(name));
}

bool kernel_symbol_address(const struct kernel_profile *profile, const char *name,
                           uint64_t *ret_address)
{
    struct reader record = record_find(profile, KERNEL_PART_SYMBOL_INDEX, key_of(name));

    *ret_address = kernel_address(reader_u32(&record));
    return !record.bad;
}

bool kernel_symbol_at(const struct kernel_profile *profile, uint64_t address,
                      struct kernel_symbol *ret_symbol)
{
    const struct view table = profile->parts[KERNEL_PART_SYMBOLS];
    const size_t next =
        records_search(table, SYMBOL_RECORD_SIZE, 4, (uint64_t)(uint32_t)address + 1);
    struct reader record;

    if (address < profile->text.begin || address >= profile->image_end || next == 0) {
        return false;
    }
    record = reader_from(table, (next - 1) * SYMBOL_RECORD_SIZE);
    ret_symbol->range.begin = kernel_address(reader_u32(&record));
    ret_symbol->name = name_at(profile->parts[KERNEL_PART_SYMBOL_NAMES], reader_u32(&record));
    record = reader_from(table, next * SYMBOL_RECORD_SIZE);
    ret_symbol->range.end = record.bad ? profile->image_end : kernel_address(reader_u32(&record));
    return ret_symbol->name.size > 0 && kernel_range_has(ret_symbol->range, address);
}

static bool member_read(const struct kernel_profile *profile, uint64_t key,
                        struct kernel_member *ret_member)
{
    struct reader record = record_find(profile, KERNEL_PART_MEMBERS, key);

    ret_member->offset = reader_u32(&record);
    ret_member->size = reader_u32(&record);
    return !record.bad;
}

bool kernel_member_find(const struct kernel_profile *profile, const char *type, const char *member,
                        struct kernel_member *ret_member)
{
    return member_read(profile,
                       name_key(name_key(key_of(type), view_string(".")), view_string(member)),
                       ret_member);
}

bool kernel_type_size(const struct kernel_profile *profile, const char *type, uint32_t *ret_size)
{
    struct kernel_member whole;
    const bool is_there = member_read(profile, key_of(type), &whole);

    *ret_size = whole.size;
    return is_there;
}

bool kernel_enumerator(const struct kernel_profile *profile, const char *name, uint32_t *ret_value)
{
    struct reader record = record_find(profile, KERNEL_PART_ENUMERATORS, key_of(name));

    *ret_value = reader_u32(&record);
    return !record.bad;
}
