#include "appliance/init/kernel_log.h"

#include "appliance/init/kernel_message.h"
#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/secret.h"

#include <string.h>

/* A read fails unless the whole record fits. */
enum { RECORD_SIZE_MAX = 8192, RECORDS_PER_CALL = 4096 };

int kernel_log_open(void)
{
    return open("/dev/kmsg", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
}

static void error_count(struct drive_errors counters[DRIVE_ERRORS_COUNT_MAX], const char *name)
{
    for (size_t i = 0; i < DRIVE_ERRORS_COUNT_MAX; i++) {
        if (counters[i].count == 0 || strcmp(counters[i].name, name) == 0) {
            (void)snprintf(counters[i].name, sizeof counters[i].name, "%s", name);
            counters[i].count++;
            return;
        }
    }
}

void kernel_log_read(int log, struct drive_errors counters[DRIVE_ERRORS_COUNT_MAX])
{
    uint8_t record[RECORD_SIZE_MAX];

    for (unsigned i = 0; i < RECORDS_PER_CALL; i++) {
        const ssize_t size = read(log, record, sizeof record);
        struct kernel_message message;

        /* EPIPE means that the kernel has overwritten unread records. */
        if (size < 0 && errno != EPIPE) {
            break;
        }
        if (size > 0 && kernel_message_parse((struct view){record, (size_t)size}, &message)) {
            log_event(LOG_WARNING, "kernel", "%s%s%stext=\"%s\"", *message.device ? "device=" : "",
                      message.device, *message.device ? " " : "", message.text);
            if (message.is_drive_error) {
                error_count(counters, message.device);
            }
        }
    }
    secret_wipe(record, sizeof record);
}
