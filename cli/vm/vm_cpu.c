#include "cli/vm/vm_cpu.h"

#include "lib/base/cpu_description.h"
#include "lib/base/protobuf.h"

#include <stdio.h>

static struct value *name_value(struct view name)
{
    char text[CPU_NAME_LENGTH_MAX + 1];

    (void)snprintf(text, sizeof text, "%.*s", (int)name.size, (const char *)name.data);
    return value_string(text);
}

void cpu_values_set(struct value *object, ProtobufCBinaryData description)
{
    struct view rest = protobuf_view(description);
    struct value *features;

    if (!cpu_description_is_valid(rest)) {
        return;
    }
    value_set(object, "cpu_vendor", name_value(cpu_description_next(&rest)));
    features = value_list();
    while (rest.size > 0) {
        value_add(features, name_value(cpu_description_next(&rest)));
    }
    value_set(object, "cpu_features", features);
}

void vm_cpu_warn_if_unchecked(const struct cli *cli, const char *name, const Tccp__Done *done)
{
    struct cli loud = *cli;

    if (!done->cpu_checked) {
        loud.client.quiet = false;
        note(&loud,
             "warning: the CPU features of %s are not checked, because there is no record of them "
             "or its new node is older than release 0.4; if its programs fail with illegal "
             "instructions, stop and start it",
             name);
    }
}
