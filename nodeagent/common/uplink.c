#include "nodeagent/common/uplink.h"

#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"

#include <stdio.h>

enum status uplink_identity(const struct uplink *uplink, struct registrant_identity *ret_identity)
{
    return uplink->identity(uplink->argument, ret_identity);
}

void uplink_send(const struct uplink *uplink, Tccp__NodeMessageKind kind, struct view payload)
{
    enum status status = uplink->send(uplink->argument, kind, payload);

    if (status != STATUS_OK) {
        log_event(LOG_INFO, "vm-message-not-sent", "kind=%d reason=\"%s\"", (int)kind,
                  status_text(status));
    }
}

void uplink_send_message(const struct uplink *uplink, Tccp__NodeMessageKind kind,
                         const ProtobufCMessage *message, size_t size_max)
{
    OWN(bytes) struct bytes bytes = {0};

    if (protobuf_pack(message, size_max, &bytes) == STATUS_OK) {
        uplink_send(uplink, kind, bytes_view(&bytes));
    }
}

void uplink_report(const struct uplink *uplink, const struct digest *vm, uint64_t generation,
                   Tccp__VmReport *report)
{
    report->vm = protobuf_data(digest_view(vm));
    report->generation = generation;
    uplink_send_message(uplink, TCCP__NODE_MESSAGE_KIND__VM_REPORT, &report->base,
                        UPLINK_REPORT_SIZE_MAX);
}

void log_vm_refusal(const char *event, const struct digest *vm, enum status status,
                    const struct refusal *refusal)
{
    log_event(LOG_WARNING, event, "vm=%s reason=%s detail=\"%s\"", hex_short(digest_view(vm)).text,
              status == STATUS_REFUSED ? refusal_name(refusal->code) : status_text(status),
              refusal->detail);
}

struct failure_words failure_words(enum status status, const struct refusal *refusal)
{
    struct failure_words words;

    if (status == STATUS_REFUSED && refusal) {
        (void)snprintf(words.text, sizeof words.text, "%s: %.150s", refusal_name(refusal->code),
                       refusal->detail[0] ? refusal->detail : refusal_sentence(refusal->code));
    } else {
        (void)snprintf(words.text, sizeof words.text, "%s", status_text(status));
    }
    return words;
}
