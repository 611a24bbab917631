#include "nodeagent/qemu/cpu_query.h"

#include "lib/base/cpu_description.h"
#include "nodeagent/launcher/agent_config.h"
#include "nodeagent/qemu/vm.h"

#include <stdlib.h>
#include <string.h>

enum { FEATURE_COUNT_MAX = 1024 };

/* QEMU applies the flags of its -cpu option, and its machine type's defaults, to the model that it
 * expands. The model's name is therefore enough. A static expansion lists no aliases. */
void cpu_query_send(struct qmp *qmp, const struct guest_machine *machine, qmp_on_reply on_reply,
                    void *argument)
{
    const struct guest_board board = guest_machine_board(machine);
    const char *accelerator = getenv(AGENT_ACCELERATOR_ENVIRONMENT);
    const char *option =
        accelerator && strcmp(accelerator, "kvm") == 0 ? board.cpu_with_kvm : board.cpu_emulated;
    struct qmp_arguments *arguments = qmp_arguments_of("type", "static");

    qmp_arguments_format(arguments, "model.name", "%.*s", (int)strcspn(option, ","), option);
    qmp_execute(qmp, "query-cpu-model-expansion", arguments, -1, VM_COMMAND_TIMEOUT_MS, on_reply,
                argument);
}

static int names_compare(const void *left, const void *right)
{
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

enum status cpu_query_parse(const struct qmp_value *value, struct bytes *ret_description)
{
    OWN(writer) struct writer writer = writer_new(CPU_DESCRIPTION_SIZE_MAX);
    const char *vendor = qmp_value_string(value, "model.props.vendor");
    const char *names[FEATURE_COUNT_MAX];
    const size_t count = qmp_value_true_keys(value, "model.props", ARRAY_SIZE(names), names);

    if (!vendor || count > ARRAY_SIZE(names)) {
        return STATUS_MALFORMED;
    }
    qsort(names, count, sizeof *names, names_compare);
    writer_view(&writer, view_string(vendor));
    for (size_t i = 0; i < count; i++) {
        /* Intel withdrew this instruction before any processor had it. QEMU 7.2 emulates it and
         * QEMU 10 does not, so it alone would keep every emulated guest off an upgraded node. */
        if (strcmp(names[i], "pcommit") != 0) {
            writer_u8(&writer, ',');
            writer_view(&writer, view_string(names[i]));
        }
    }
    if (!cpu_description_is_valid((struct view){writer.data, writer.size})) {
        return STATUS_MALFORMED;
    }
    return writer_take(&writer, ret_description);
}
