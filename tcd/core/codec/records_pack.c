#include "tcd/core/codec/records_pack.h"

#include "tcd/core/cluster/nodes.h"
#include "tcd/core/codec/schema.h"
#include "tcd/core/codec/snapshot.h"

#include <stdlib.h>

static struct bytes pack(const Tccp__Log__SnapshotRecord *record)
{
    struct bytes bytes;

    ASSERT(protobuf_pack(&record->base, SNAPSHOT_RECORD_SIZE_MAX, &bytes) == STATUS_OK);
    return bytes;
}

#define PACK(CASE, field, message)                                                                 \
    pack(&(Tccp__Log__SnapshotRecord){                                                             \
        PROTOBUF_C_MESSAGE_INIT(&tccp__log__snapshot_record__descriptor),                          \
        .kind_case = TCCP__LOG__SNAPSHOT_RECORD__KIND_##CASE, .field = (message)})

static void *message_of(const struct layout *layout, const void *object, struct draft *draft)
{
    ProtobufCMessage *message;

    ASSERT(layout_write_new(layout, object, draft, &message) == STATUS_OK);
    return message;
}

static ProtobufCBinaryData data_of_digest(const struct digest *digest)
{
    return protobuf_data(digest_view(digest));
}

struct bytes record_of_header(const struct registry *registry)
{
    OWN(draft) struct draft draft = {0};
    Tccp__Log__SnapshotHeader *message = message_of(snapshot_header_layout(), registry, &draft);
    ProtobufCBinaryData peaks[MERKLE_DEPTH_MAX];

    message->format = SNAPSHOT_FORMAT;
    message->n_audit_peaks = merkle_peak_count(&registry->audit);
    message->audit_peaks = peaks;
    for (size_t i = 0; i < message->n_audit_peaks; i++) {
        peaks[i] = data_of_digest(&registry->audit.peaks[i]);
    }
    message->level = registry->level > LEVEL_FIRST ? registry->level : 0;
    return PACK(HEADER, header, message);
}

struct bytes record_of_perimeter(const struct perimeter *perimeter)
{
    OWN(draft) struct draft draft = {0};

    return PACK(PERIMETER, perimeter, message_of(perimeter_record_layout(), perimeter, &draft));
}

struct bytes record_of_member(const struct member *member)
{
    OWN(draft) struct draft draft = {0};

    return PACK(MEMBER, member, message_of(member_record_layout(), member, &draft));
}

struct bytes record_of_user(const struct user *user)
{
    OWN(draft) struct draft draft = {0};
    Tccp__Log__UserRecord *message = message_of(user_record_layout(), user, &draft);

    message->key = protobuf_data((struct view){user->key, user->key_size});
    return PACK(USER, user, message);
}

struct bytes record_of_cpu(const struct cpu_record *cpu)
{
    Tccp__Log__CpuRecord message = TCCP__LOG__CPU_RECORD__INIT;

    message.description = protobuf_data((struct view){cpu->description, cpu->size});
    return PACK(CPU, cpu, &message);
}

struct bytes record_of_node(const struct node *node)
{
    OWN(draft) struct draft draft = {0};
    Tccp__Log__NodeRecord *message = message_of(node_record_layout(), node, &draft);
    const struct registration *registration = &node->registration;

    if (registration->id != 0) {
        ASSERT(layout_write(registration_layout(), registration, &draft, &message->base) ==
               STATUS_OK);
        message->tk_sign =
            protobuf_data((struct view){registration->tk_sign, registration->tk_sign_size});
    }
    return PACK(NODE, node, message);
}

struct bytes record_of_session(const struct session *session)
{
    OWN(draft) struct draft draft = {0};
    Tccp__Log__SessionRecord *message = message_of(session_record_layout(), session, &draft);
    Tccp__Log__ResultRecord *results[SESSION_RESULT_COUNT_MAX];

    ASSERT(session->slot_count <= ARRAY_SIZE(results));
    message->slot_count = (uint32_t)session->slot_count;
    message->results = results;
    for (size_t i = 0; i < session->slot_count; i++) {
        const struct result *result = &session->slots[i];

        if (result->number != 0 && session_remembers(session, result->number)) {
            Tccp__Log__ResultRecord *item = message_of(result_record_layout(), result, &draft);

            item->kind = protobuf_string(command_kind_name(result->kind));
            item->verdict = protobuf_string(refusal_name(result->verdict));
            results[message->n_results++] = item;
        }
    }
    return PACK(SESSION, session, message);
}

struct bytes record_of_seen(const struct registry *registry)
{
    Tccp__Log__SeenRecord message = TCCP__LOG__SEEN_RECORD__INIT;
    ProtobufCBinaryData *digests = state_alloc(registry->seen.count + 1, sizeof *digests);
    const struct seen_entry *entry;
    struct bytes bytes;
    size_t cursor = 0;

    message.digests = digests;
    while ((entry = table_next(&registry->seen, &cursor))) {
        digests[message.n_digests++] = data_of_digest(&entry->digest);
    }
    bytes = PACK(SEEN, seen, &message);
    free(digests);
    return bytes;
}

struct bytes record_of_network(const struct network *network)
{
    OWN(draft) struct draft draft = {0};

    return PACK(NETWORK, network, message_of(network_record_layout(), network, &draft));
}

struct bytes record_of_quota(const struct quota *quota)
{
    OWN(draft) struct draft draft = {0};

    return PACK(QUOTA, quota, message_of(quota_layout(), quota, &draft));
}

struct bytes record_of_team_document(const struct team_document *document)
{
    OWN(draft) struct draft draft = {0};

    return PACK(TEAM_DOCUMENT, team_document,
                message_of(team_document_record_layout(), document, &draft));
}

struct bytes record_of_vm(const struct vm *vm, bool with_request)
{
    OWN(draft) struct draft draft = {0};
    Tccp__Log__VmRecord *message = message_of(vm_record_layout(), vm, &draft);

    if (!with_request) {
        message->request = (ProtobufCBinaryData){0};
    }
    if (message->guest) {
        message->guest->traits->disk_size = vm->disk.size;
    }
    message->reported =
        (vm->reported[SIDE_SOURCE] ? 1U : 0U) | (vm->reported[SIDE_DESTINATION] ? 2U : 0U);
    return PACK(VM, vm, message);
}

struct bytes record_of_second_disk(const struct disk *disk)
{
    OWN(draft) struct draft draft = {0};

    return PACK(SECOND_DISK, second_disk, message_of(second_disk_record_layout(), disk, &draft));
}

struct bytes record_of_reference(const struct reference_blob *reference)
{
    Tccp__Log__ReferenceRecord message = TCCP__LOG__REFERENCE_RECORD__INIT;
    struct digest prefix = reference_prefix(reference);

    message.digest = data_of_digest(&reference->digest);
    message.size = reference->size;
    message.received = reference->received;
    message.prefix = data_of_digest(&prefix);
    return PACK(REFERENCE, reference, &message);
}

struct bytes record_of_end(uint64_t record_count, const struct digest *digest)
{
    Tccp__Log__SnapshotEnd message = TCCP__LOG__SNAPSHOT_END__INIT;

    message.record_count = record_count;
    message.digest = data_of_digest(digest);
    return PACK(END, end, &message);
}
