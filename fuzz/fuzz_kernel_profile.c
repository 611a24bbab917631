/* A file of kernel profiles, and all that a scanner asks of one. */
#include "lib/profile/kernel_profile.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void pages_look(const struct kernel_profile *profile)
{
    for (size_t i = 0; i < kernel_page_count(profile); i++) {
        const uint64_t page = kernel_page_address(profile, i);
        struct kernel_window window = {{1}};
        struct kernel_symbol symbol;
        uint64_t changes[4];

        ASSERT(kernel_range_has(profile->text, page) || kernel_range_has(profile->rodata, page));
        kernel_page_normalize(profile, i, 0x200000, &window);
        (void)kernel_page_matches(profile, i, &window);
        for (size_t n = kernel_page_changes(profile, i, &window, changes, ARRAY_SIZE(changes));
             n > 0; n--) {
            ASSERT(changes[n - 1] - page < KERNEL_PAGE_SIZE);
            if (kernel_symbol_at(profile, changes[n - 1], &symbol)) {
                ASSERT(!view_is_zero(symbol.name));
            }
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kernel_profiles profiles;

    if (kernel_profiles_parse((struct view){data, size}, &profiles) != STATUS_OK) {
        return 0;
    }
    for (size_t k = 0; k < profiles.count; k++) {
        const struct kernel_profile *profile = &profiles.kernels[k];
        struct kernel_member member;
        uint64_t address;
        uint32_t number;

        ASSERT(kernel_profile_release(profile).size < profile->banner.size);
        (void)kernel_symbol_address(profile, "init_task", &address);
        (void)kernel_member_find(profile, "task", "pid", &member);
        (void)kernel_type_size(profile, "task", &number);
        (void)kernel_enumerator(profile, "SYSTEM_RUNNING", &number);
        for (size_t i = 0; i < kernel_site_count(profile); i++) {
            const struct kernel_site site = kernel_site_get(profile, i);

            ASSERT(kernel_range_has(profile->text, site.address + site.length - 1));
        }
        pages_look(profile);
    }
    return 0;
}
