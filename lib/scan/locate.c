#include "lib/scan/locate.h"

#include "lib/scan/code_pages.h"

#include <string.h>

#define CR0_PAGING (UINT64_C(1) << 31)
enum {
    CR4_FIVE_LEVELS = 1 << 12,
    EFER_LONG_MODE = 1 << 10,
    SLIDE_STEP = 2 << 20,
    SLIDE_END = 1 << 30,
    SAMPLE_COUNT = 16,
    SAMPLE_MATCH_COUNT = 12,
    CPU_TRY_COUNT_MAX = 8,
};

bool locate_runs_a_kernel(const struct scan_cpu *cpu)
{
    return (cpu->cr0 & CR0_PAGING) && (cpu->efer & EFER_LONG_MODE) && cpu->lstar &&
           !cpu->is_elsewhere;
}

unsigned locate_levels(const struct scan_cpu *cpu)
{
    return cpu->cr4 & CR4_FIVE_LEVELS ? 5 : 4;
}

struct address_space locate_space(const struct guest_memory *memory,
                                  const struct location *location)
{
    return (struct address_space){memory, (const uint8_t *)location->top, location->place.levels};
}

static bool has_banner(const struct address_space *space, const struct kernel_place *place)
{
    uint8_t banner[KERNEL_BANNER_LENGTH_MAX];
    struct view expected = place->profile->banner;

    return expected.size <= sizeof banner &&
           address_space_read(space, place->profile->banner_address + place->slide, banner,
                              expected.size) &&
           memcmp(banner, expected.data, expected.size) == 0;
}

/* A guest that changes its banner does not run another kernel by that. */
static bool has_pages(const struct address_space *space, const struct kernel_place *place)
{
    size_t count = kernel_page_count(place->profile), matches = 0;
    struct kernel_window window;

    for (size_t i = 0; i < SAMPLE_COUNT && count > 0; i++) {
        size_t index = count * i / SAMPLE_COUNT;

        if (code_page_read(space, place, index, &window)) {
            kernel_page_normalize(place->profile, index, place->slide, &window);
            matches += kernel_page_matches(place->profile, index, &window);
        }
    }
    return matches >= SAMPLE_MATCH_COUNT;
}

static bool copy_top(const struct guest_memory *memory, uint64_t physical,
                     struct location *location)
{
    const uint8_t *top = guest_memory_at(memory, physical, sizeof location->top);

    if (top) {
        memcpy(location->top, top, sizeof location->top);
    }
    return top != NULL;
}

bool locate_again(const struct guest_memory *memory, struct location *location)
{
    struct kernel_place *place = &location->place;
    struct address_space space = locate_space(memory, location);
    bool has_own = place->facts->has_symbol[SYMBOL_init_top_pgt];
    /* Variables cannot be copied while the kernel runs, so they say where it was loaded. The table
     * of user mode does not have them. */
    uint64_t anchor = place->facts->symbols[has_own ? SYMBOL_init_top_pgt : SYMBOL_init_task];
    struct guest_mapping mapping = address_space_find(&space, anchor + place->slide);

    if (!mapping.is_present || (has_own && !copy_top(memory, mapping.physical, location))) {
        return false;
    }
    place->physical = mapping.physical - (anchor - place->profile->text.begin);
    return has_banner(&space, place) || has_pages(&space, place);
}

/* location: with its kernel, levels and table. */
static bool find_slide(const struct guest_memory *memory, uint64_t entry, struct location *location)
{
    struct kernel_place *place = &location->place;
    struct address_space space = locate_space(memory, location);

    place->slide = entry - place->facts->symbols[SYMBOL_entry_SYSCALL_64];
    if (place->slide % SLIDE_STEP == 0 && place->slide < SLIDE_END &&
        (has_banner(&space, place) || has_pages(&space, place))) {
        return true;
    }
    /* The entry may be what was changed. */
    for (place->slide = 0; place->slide < SLIDE_END; place->slide += SLIDE_STEP) {
        if (has_banner(&space, place)) {
            return true;
        }
    }
    return false;
}

static bool find_from(const struct guest_memory *memory, const struct scan_cpu *cpu,
                      struct kernel_place kernel, struct location *location)
{
    uint64_t table = cpu->cr3 & GUEST_FRAME_MASK;
    /* With page-table isolation, user mode has the page behind the kernel's table. */
    const uint64_t tables[] = {table, table & ~(uint64_t)GUEST_PAGE_SIZE};

    for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
        struct location found = {.place = kernel};

        if (copy_top(memory, tables[i], &found) && find_slide(memory, cpu->lstar, &found) &&
            locate_again(memory, &found)) {
            *location = found;
            return true;
        }
    }
    return false;
}

enum locate_outcome locate_kernel(const struct guest_memory *memory, const struct scan_guest *guest,
                                  const struct kernel_profiles *profiles,
                                  const struct kernel_facts *facts, struct location *location)
{
    enum locate_outcome outcome = LOCATE_NO_KERNEL;

    for (size_t i = 0, tries = 0; i < guest->cpu_count && tries < CPU_TRY_COUNT_MAX; i++) {
        const struct scan_cpu *cpu = &guest->cpus[i];
        struct address_space space = address_space_at(memory, cpu->cr3, locate_levels(cpu));

        if (cpu->is_elsewhere && outcome == LOCATE_NO_KERNEL) {
            outcome = LOCATE_STALE;
        }
        if (!locate_runs_a_kernel(cpu)) {
            continue;
        }
        tries++;
        for (size_t k = 0; k < profiles->count; k++) {
            struct kernel_place kernel = {&profiles->kernels[k], &facts[k], .levels = space.levels};

            if (find_from(memory, cpu, kernel, location)) {
                return LOCATE_FOUND;
            }
        }
        if (address_space_find(&space, cpu->lstar).is_executable &&
            address_space_find(&space, cpu->idt_base).is_present) {
            outcome = LOCATE_OTHER_KERNEL;
        } else if (outcome == LOCATE_NO_KERNEL) {
            outcome = LOCATE_STALE;
        }
    }
    return outcome;
}
