#include "cli/vm/vm_cpu.h"

#include "lib/base/cpu_description.h"
#include "lib/base/protobuf.h"

static struct value *name_value(struct view name)
{
    return value_format("%.*s", (int)name.size, (const char *)name.data);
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
