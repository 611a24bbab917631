#include "nodeagent/qemu/memory_stream.h"

#define SOCKET_NAME "memory-socket"
#define BANDWIDTH_MAX INT64_C(10000000000) /* bytes a second, which is no limit */

void memory_stream_script(struct qmp_script *script, int fd, bool is_saving)
{
    /* An earlier migration may have left these on. */
    static const char *const unwanted[] = {"return-path", "pause-before-switchover",
                                           "auto-converge"};
    struct qmp_arguments *arguments = qmp_arguments_of("tls-creds", "");

    qmp_arguments_number(arguments, "max-bandwidth", BANDWIDTH_MAX);
    /* QEMU answers no command while it sends what it expects to take this many milliseconds. */
    qmp_arguments_number(arguments, "downtime-limit", 1);
    qmp_script_add(script, "migrate-set-parameters", arguments);

    arguments = qmp_arguments_new();
    for (size_t i = 0; i < ARRAY_SIZE(unwanted); i++) {
        qmp_arguments_capability(arguments, "capabilities", unwanted[i], false);
    }
    qmp_arguments_capability(arguments, "capabilities", "late-block-activate", true);
    qmp_script_add(script, "migrate-set-capabilities", arguments);

    qmp_script_get_fd(script, fd, SOCKET_NAME);
    qmp_script_add(script, is_saving ? "migrate" : "migrate-incoming",
                   qmp_arguments_of("uri", "fd:" SOCKET_NAME));
}
