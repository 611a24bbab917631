/* Each page of text and constants, read through the page tables as a CPU would. */
#include "lib/scan/changes.h"
#include "lib/scan/checks.h"
#include "lib/scan/code_pages.h"
#include "lib/scan/probes.h"

#include <string.h>

bool code_page_read(const struct address_space *space, const struct kernel_place *place,
                    size_t index, struct kernel_window *ret_window)
{
    uint64_t page = kernel_page_address(place->profile, index) + place->slide;
    uint8_t *middle = ret_window->bytes + KERNEL_PAGE_MARGIN;

    (void)address_space_read(space, page - KERNEL_PAGE_MARGIN, ret_window->bytes,
                             KERNEL_PAGE_MARGIN);
    (void)address_space_read(space, page + KERNEL_PAGE_SIZE, middle + KERNEL_PAGE_SIZE,
                             KERNEL_PAGE_MARGIN);
    return address_space_read(space, page, middle, KERNEL_PAGE_SIZE);
}

static bool has_tag(struct code_pages *pages, const struct code_page *known, const uint8_t *window,
                    struct ghash_tag *ret_tag)
{
    *ret_tag = ghash_compute(pages->ghash, (struct view){window, sizeof(struct kernel_window)});
    return known->has_tag && memcmp(ret_tag, &known->tag, sizeof *ret_tag) == 0;
}

/* The part of a page that the kernel has written at boot, and made read-only then. */
static struct view sealed_part(const struct kernel_profile *profile, uint64_t page,
                               const struct kernel_window *window, uint64_t *ret_begin)
{
    uint64_t begin = page > profile->sealed.begin ? page : profile->sealed.begin;
    uint64_t end = page + KERNEL_PAGE_SIZE < profile->sealed.end ? page + KERNEL_PAGE_SIZE
                                                                 : profile->sealed.end;

    *ret_begin = begin;
    return begin < end
               ? (struct view){window->bytes + KERNEL_PAGE_MARGIN + (begin - page), end - begin}
               : (struct view){window->bytes, 0};
}

/* That happens before any module is loaded, so nothing there points to a module's code. But not all
 * that looks like a pointer is one: whole pages are bounds of the area, and "raw_data" is the code
 * of the vDSO. True as for check_sites(). */
static bool judge_sealed(struct look *look, uint64_t page, const struct kernel_window *window)
{
    uint64_t at;
    struct reader reader = reader_of(sealed_part(look->place.profile, page, window, &at));
    bool is_lasting = true;

    for (at += look->place.slide; reader.left >= sizeof(uint64_t); at += sizeof(uint64_t)) {
        uint64_t target = reader_u64_le(&reader);
        const struct owner *owner;

        if (!look_is_beyond_image(look, target) || target % GUEST_PAGE_SIZE == 0 ||
            strcmp(look_name_of(look, at).text, "raw_data") == 0) {
            continue;
        }
        is_lasting = false;
        owner = owners_find(look->owners, target);
        if (owner && owner->kind == OWNER_MODULE) {
            look_suspect(look, FOUND_TABLE_PATCHED, SUSPICION_FIRM, at, "%s -> %s",
                         look_name_of(look, at).text, look_name_of(look, target).text);
        }
    }
    return is_lasting;
}

static void examine(struct look *look, size_t index, uint64_t page, bool is_text)
{
    const struct kernel_profile *profile = look->place.profile;
    struct code_page *known = &look->pages->items[index];
    struct kernel_window window;
    struct ghash_tag tag;
    bool is_new, has_probes;
    uint64_t begin;

    (void)code_page_read(&look->space, &look->place, index, &window);
    has_probes = is_text && probes_undo(look->probes, page + look->place.slide, &window);
    /* A probe that calls itself disabled is in no list of check_probes.c. */
    look->sighting->listed.has[FOUND_TRACED] |= has_probes;
    is_new = !has_tag(look->pages, known, window.bytes, &tag);
    known->is_lasting =
        is_text ? check_sites(look, page, &window) : judge_sealed(look, page, &window);
    known->is_lasting = known->is_lasting && !has_probes;
    if (is_new) {
        struct view sealed = sealed_part(profile, page, &window, &begin);

        known->booted = is_text       ? check_sites_digest(look, page, &window)
                        : sealed.size ? sha256(sealed)
                                      : (struct digest){0};
        known->tag = tag;
        known->has_tag = true;
        look->pages->has_constants = false;
    } else if (known->matches || look->sighting->count == SUSPICION_COUNT_MAX) {
        look->sighting->is_incomplete |= !known->matches;
        return;
    }
    kernel_page_normalize(profile, index, look->place.slide, &window);
    if (is_new) {
        known->matches = kernel_page_matches(profile, index, &window);
    }
    if (!known->matches && look->sighting->count == SUSPICION_COUNT_MAX) {
        look->sighting->is_incomplete = true;
    } else if (!known->matches) {
        changes_suspect_page(look, index, &window,
                             is_text && !look->knows_probes ? SUSPICION_EXCUSED : SUSPICION_FIRM);
    }
}

/* With retbleed=stuff the kernel rewrites all calls, and no table names them. */
static bool can_check_text(struct look *look)
{
    uint8_t has_thunks = 0;

    if (kernel_profile_lacks(look->place.profile, KERNEL_GAP_PATCHES)) {
        look_list(look, FOUND_NO_TYPES, "code: it patches itself in an unknown way");
        return false;
    }
    if (look_has_symbol(look, SYMBOL_thunks_initialized) &&
        address_space_read(&look->space, look_symbol(look, SYMBOL_thunks_initialized), &has_thunks,
                           1) &&
        has_thunks) {
        look_list(look, FOUND_UNPROTECTED, "call depth tracking");
    }
    return !has_thunks;
}

void check_code(struct look *look)
{
    const struct kernel_profile *profile = look->place.profile;
    struct code_pages *pages = look->pages;
    size_t count = kernel_page_count(profile);
    bool checks_text = can_check_text(look);

    for (size_t i = 0; i < count; i++) {
        uint64_t page = kernel_page_address(profile, i);
        uint64_t physical = look->place.physical + (page - profile->text.begin);
        struct guest_mapping mapping = address_space_find(&look->space, page + look->place.slide);
        const uint8_t *bytes = guest_memory_at(look->space.memory, physical - KERNEL_PAGE_MARGIN,
                                               sizeof(struct kernel_window));
        const struct code_page *known = &pages->items[i];
        bool is_text = page < profile->text.end;
        struct ghash_tag tag;

        if (!mapping.is_present || mapping.physical != physical) {
            look_suspect(look, FOUND_KERNEL_REMAPPED, SUSPICION_FIRM, 0, "from %s on",
                         look_name_of(look, page + look->place.slide).text);
            bytes = NULL;
        }
        if ((checks_text || !is_text) &&
            !(bytes && known->matches && known->is_lasting && has_tag(pages, known, bytes, &tag))) {
            examine(look, i, page, is_text);
        }
    }
    if (!pages->has_constants) {
        struct sha256 hash;

        sha256_init(&hash);
        for (size_t i = 0; i < count; i++) {
            sha256_update(&hash, digest_view(&pages->items[i].booted));
        }
        pages->constants = sha256_final(&hash);
        pages->has_constants = true;
    }
    /* The profile bounds this check, and what it says rests on no list. So a guest cannot get rid
     * of it by using up the steps. */
    look->sighting->is_incomplete |= look->is_broken || (!look->knows_probes && look->is_in_doubt);
    look->is_broken = false;
    look->lacks = NULL;
}
