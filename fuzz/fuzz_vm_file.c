/* A VM's file yields valid names and resolved paths, or is refused in one line that names it. */
#include "cli/apply/vm_file.h"

#include "lib/protocol/types/disk_state.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(vm_file) struct vm_file file = {.name = ""};
    OWN(vm_file) struct vm_file template = {.name = ""};
    char error[CONFIG_ERROR_SIZE] = "";

    if (vm_template_parse("/site/a.vm", (struct view){data, size}, &template, error) == STATUS_OK) {
        ASSERT(!*template.name && template.disk_count == 0 && template.owner_count == 0);
    }
    if (vm_file_parse("/site/a.vm", (struct view){data, size}, &file, error) != STATUS_OK) {
        ASSERT(view_begins_with(view_string(error), "/site/a.vm:") && !strchr(error, '\n'));
        return 0;
    }
    ASSERT(typed_is_valid(TYPED_NAME, file.name, NULL) && file.image[0] == '/');
    for (unsigned i = 0; i < file.disk_count; i++) {
        ASSERT(second_disk_name_is_valid(file.disks[i].name));
        ASSERT(disk_size_is_good(file.disks[i].size));
    }
    for (size_t i = 0; i < file.option_count; i++) {
        const char *takes = file.options[i].spec->argument, *value = file.options[i].value;

        ASSERT(takes ? value && *value : !value);
        ASSERT(!takes || strcmp(takes, "FILE") != 0 || value[0] == '/');
    }
    return 0;
}
