#include "tests/support/web/sample.h"

#include "web/page_lists.h"

#include <stdio.h>
#include <stdlib.h>

static void *block_new(struct web_sample *sample, size_t size)
{
    void *block = calloc(1, size);

    ASSERT(block && sample->block_count < ARRAY_SIZE(sample->blocks));
    sample->blocks[sample->block_count++] = block;
    return block;
}

/* NOLINTNEXTLINE(misc-no-recursion): the schema has no cycles. */
static void *message_new(struct web_sample *sample, const ProtobufCMessageDescriptor *descriptor,
                         const char *text, uint64_t number)
{
    char *message = block_new(sample, descriptor->sizeof_message);

    protobuf_c_message_init(descriptor, message);
    for (unsigned i = 0; i < descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &descriptor->fields[i];
        void *value = message + field->offset;

        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            void **items = value;

            *(size_t *)(message + field->quantifier_offset) = 1;
            value = *items = block_new(sample, sizeof(ProtobufCBinaryData));
        }
        if (field->type == PROTOBUF_C_TYPE_STRING) {
            *(const char **)value = text;
        } else if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
            *(void **)value = message_new(sample, field->descriptor, text, number);
        } else if (field->type == PROTOBUF_C_TYPE_UINT64) {
            *(uint64_t *)value = number;
        } else if (field->type == PROTOBUF_C_TYPE_UINT32) {
            *(uint32_t *)value = (uint32_t)number;
        } else if (field->type == PROTOBUF_C_TYPE_BOOL) {
            *(protobuf_c_boolean *)value = number % 2 == 1;
        }
    }
    return message;
}

#define REPLY(name) message_new(sample, &tccp__##name##_reply__descriptor, text, number)

static void detail_make(struct web_sample *sample, const char *text, uint64_t number)
{
    struct web_detail *detail = &sample->detail;
    struct key_release *release = &detail->releases.items[0];
    struct web_check held = {.outcome = OUTCOME_HELD};

    (void)snprintf(held.reason, sizeof held.reason, "%s", text);
    *detail = (struct web_detail){
        .at_s = 1,
        .vm = sample->snapshot.vms->vms[0],
        .verification.protection.level = PROTECTION_CLOSED,
        .releases = {.count = 1, .verified_count = 1, .signed_count = 1},
        .backups = message_new(sample, &tccp__vm_backups__descriptor, text, number),
        .reports = &sample->report,
        .report_count = 1,
        .usage = &sample->usages[number % 2],
        .usage_count = 1,
    };
    detail->session = detail->manifest = detail->proof = detail->audit = held;
    detail->backup = detail->health = held;
    release->index = release->time_s = number;
    (void)snprintf(release->kind, sizeof release->kind, "%s", text);
    (void)snprintf(release->node, sizeof release->node, "%s", text);
}

void web_sample_make(struct web_sample *sample, const char *text, uint64_t number, bool is_staff)
{
    sample->snapshot = (struct web_snapshot){
        .polled_at_s = 1,
        .is_staff = is_staff,
        .members = {{text, text, REPLY(status), REPLY(metrics), text}},
        .member_count = 1,
        .status = REPLY(status),
        .membership = REPLY(members),
        .nodes = REPLY(nodes),
        .networks = REPLY(networks),
        .references = REPLY(references),
        .vms = REPLY(vms),
        .verifications = is_staff ? NULL : &sample->verification,
        .disks = REPLY(disks),
        .quotas = REPLY(quotas),
        .events = REPLY(events),
        .reports = &sample->report,
        .report_count = !is_staff,
        .usages = sample->usages,
        .usage_count = is_staff ? 0 : ARRAY_SIZE(sample->usages),
    };
    for (size_t i = 0; i < ARRAY_SIZE(sample->usages); i++) {
        sample->usages[i] = (struct web_usage){
            .vm = sample->snapshot.vms->vms[0],
            .content = {(unsigned)number, 2, {{.age_ms = number | 1}, {0, {number, number, 1}}}},
        };
    }
    (void)snprintf(sample->usages[0].failure, sizeof sample->usages[0].failure, "%s", text);
    sample->report.vm = sample->snapshot.vms->vms[0];
    (void)snprintf(sample->report.failure, sizeof sample->report.failure, "%s", text);
    detail_make(sample, text, number);
}

void web_sample_free(struct web_sample *sample)
{
    while (sample->block_count > 0) {
        free(sample->blocks[--sample->block_count]);
    }
}

static void vm_pages_write(struct writer *out, const struct web_sample *sample, const char *view)
{
    const struct page_query query = {view, "", ""};
    struct web_detail detail = sample->detail;

    page_write_for_vm(out, &sample->snapshot, &query, NULL, NULL);
    page_write_for_vm(out, &sample->snapshot, &query, detail.vm, NULL);
    for (enum web_outcome outcome = 0; outcome <= OUTCOME_FAILED; outcome++) {
        detail.manifest.outcome = detail.proof.outcome = detail.audit.outcome = outcome;
        detail.backup.outcome = detail.health.outcome = outcome;
        page_write_for_vm(out, &sample->snapshot, &query, detail.vm, &detail);
    }
    detail.session.outcome = OUTCOME_FAILED;
    page_write_for_vm(out, &sample->snapshot, &query, detail.vm, &detail);
}

struct writer web_sample_pages(const struct web_sample *sample, const char *search)
{
    struct writer out = writer_new(SIZE_MAX);
    const struct page_list *list;

    page_write(&out, &sample->snapshot, &(struct page_query){"", "", ""});
    for (size_t i = 0; (list = page_list_at(&sample->snapshot, i)); i++) {
        page_write(&out, &sample->snapshot, &(struct page_query){list->key, search, search});
    }
    vm_pages_write(&out, sample, search);
    writer_u8(&out, 0);
    ASSERT(out.status == STATUS_OK);
    return out;
}
