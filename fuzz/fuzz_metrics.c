/* Whatever a member answers, the metrics are lines of printable ASCII that begin as ours do. */
#include "lib/base/protobuf.h"
#include "web/metrics.h"

enum { ANSWER_SIZE_MAX = 65536 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void lines_check(struct view text)
{
    for (size_t i = 0; i < text.size; i++) {
        const struct view rest = {text.data + i, text.size - i};

        ASSERT(text.data[i] == '\n' || (text.data[i] >= ' ' && text.data[i] <= '~'));
        if (i == 0 || text.data[i - 1] == '\n') {
            ASSERT(view_begins_with(rest, "tccp_") || view_begins_with(rest, "# "));
        }
    }
}

#define REPLY(kind, field)                                                                         \
    (answer->kind_case == TCCP__ADMIN_RESPONSE__KIND_##kind ? answer->field : NULL)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    Tccp__AdminResponse *answer = (Tccp__AdminResponse *)protobuf_unpack(
        &tccp__admin_response__descriptor, (struct view){data, size}, ANSWER_SIZE_MAX);
    Tccp__StatusReply led = TCCP__STATUS_REPLY__INIT;
    const Tccp__VmsReply no_vms = TCCP__VMS_REPLY__INIT;
    OWN(writer) struct writer writer = writer_new(SIZE_MAX);
    const Tccp__StatusReply *status;

    if (!answer) {
        return 0;
    }
    led.leader = protobuf_string("tc1");
    status = REPLY(STATUS, status) ?: &led;
    web_metrics_write(&writer, &(struct web_snapshot){
                                   .members = {{.name = status->member,
                                                .status = status,
                                                .metrics = REPLY(METRICS, metrics)}},
                                   .member_count = 1,
                                   .status = status,
                                   .membership = status->members,
                                   .nodes = REPLY(NODES, nodes),
                                   .networks = REPLY(NETWORKS, networks),
                                   .references = REPLY(REFERENCES, references),
                               });
    web_customer_metrics_write(
        &writer, &(struct web_snapshot){.vms = &no_vms, .quotas = REPLY(QUOTAS, quotas)});
    lines_check((struct view){writer.data, writer.size});
    tccp__admin_response__free_unpacked(answer, NULL);
    return 0;
}
