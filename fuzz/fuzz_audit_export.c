/* The records of an audit export account for every byte of the file. */
#include "cli/audit/audit_file.h"
#include "lib/base/descriptor.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct cli cli = {.colorless = true};
    OWN(fd) int fd = fd_of_view("export", (struct view){data, size});
    OWN(audit_file) struct audit_file file = {0};
    size_t total = strlen("tccp-audit-1\n");
    char path[32];

    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    if (audit_file_open(&file, &cli, path) != EXIT_DONE) {
        return 0;
    }
    for (;;) {
        OWN(bytes) struct bytes record = {0};

        if (audit_file_read(&file, &record) != EXIT_DONE) {
            return 0;
        }
        total += sizeof(uint32_t) + record.size;
        if (record.size == 0) {
            ASSERT(total == size);
            return 0;
        }
    }
}
