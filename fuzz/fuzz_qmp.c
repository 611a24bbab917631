/* One line from QEMU. */
#include "lib/base/cpu_description.h"
#include "nodeagent/qemu/cpu_query.h"
#include "nodeagent/qmp/qmp_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void cpu_check(const struct qmp_value *value)
{
    OWN(bytes) struct bytes cpu = {0};
    OWN(bytes) struct bytes flags = {0};

    if (cpu_query_parse(value, &cpu) == STATUS_OK) {
        ASSERT(cpu_description_covers(bytes_view(&cpu), bytes_view(&cpu)));
        ASSERT(cpu_description_flags(bytes_view(&cpu), bytes_view(&cpu), &flags) == STATUS_OK);
        (void)cpu_description_shortfall(view_string("V,aes"), bytes_view(&cpu));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(qmp_message) struct qmp_message *message = NULL;
    int64_t number;
    bool flag;

    if (qmp_message_parse((struct view){data, size}, &message) != STATUS_OK) {
        return 0;
    }
    cpu_check(message->value);
    (void)qmp_value_string(message->value, "status");
    (void)qmp_value_number(message->value, "ram.remaining", &number);
    (void)qmp_value_flag(message->value, "running", &flag);
    for (size_t i = 0; i < qmp_value_count(message->value, ""); i++) {
        (void)qmp_value_string(qmp_value_item(message->value, "", i), "id");
    }
    return 0;
}
