/* Programs and libraries of a root, a package or an initramfs. */
#include "lib/policy/elf_links.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void name_check(struct view name, struct view file)
{
    ASSERT(name.size == 0 ||
           (name.size <= ELF_NAME_SIZE_MAX && name.data >= file.data &&
            name.data + name.size < file.data + file.size && !memchr(name.data, 0, name.size)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view file = {data, size};
    struct elf_links links;

    if (elf_links_parse(file, &links) != STATUS_OK) {
        return 0;
    }
    name_check(links.soname, file);
    name_check(links.search_path, file);
    for (size_t i = 0; i < links.needed_count; i++) {
        ASSERT(links.needed[i].size > 0);
        name_check(links.needed[i], file);
    }
    return 0;
}
