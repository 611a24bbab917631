#include "lib/client/base/request.h"

#include "lib/base/status.h"

#include <string.h>

#define REQUEST(kind) TCCP__ADMIN_REQUEST__KIND_##kind
#define RESPONSE(kind) TCCP__ADMIN_RESPONSE__KIND_##kind

/* Every request that is not listed here is answered with Done. */
static const struct {
    Tccp__AdminRequest__KindCase request;
    Tccp__AdminResponse__KindCase response;
} responses[] = {
    {REQUEST(STATUS), RESPONSE(STATUS)},
    {REQUEST(SESSION_OPEN), RESPONSE(SESSION_OPENED)},
    {REQUEST(PERIMETER_GET), RESPONSE(PERIMETER)},
    {REQUEST(CLOSED_MEMBERS_GET), RESPONSE(CLOSED_MEMBERS)},
    {REQUEST(PERIMETER_PREVIEW), RESPONSE(CHANGE_EFFECT)},
    {REQUEST(BOOTSTRAP_BEGIN), RESPONSE(ENDORSEMENT_REQUEST)},
    {REQUEST(ENDORSEMENT_ASK), RESPONSE(ENDORSEMENT_REQUEST)},
    {REQUEST(BACKUP_GET), RESPONSE(BACKUP_PIECE)},
    {REQUEST(ROTATION_BEGIN), RESPONSE(ENDORSEMENT_REQUEST)},
    {REQUEST(ROTATION_PREPARE), RESPONSE(ROTATION)},
    {REQUEST(ROTATION_SHARE), RESPONSE(ROTATION)},
    {REQUEST(HANDOVER_GIVE), RESPONSE(ROTATION)},
    {REQUEST(RESTORE_ASK), RESPONSE(RECOVERY_REQUEST)},
    {REQUEST(RECOVERY_ASK), RESPONSE(RECOVERY_REQUEST)},
    {REQUEST(AUDIT_RECALL), RESPONSE(RECALL)},
    {REQUEST(TPM_UNLOCK), RESPONSE(TPM_UNLOCKED)},
    {REQUEST(MEMBERS_LIST), RESPONSE(MEMBERS)},
    {REQUEST(METRICS_GET), RESPONSE(METRICS)},
    {REQUEST(EVENTS_GET), RESPONSE(EVENTS)},
    {REQUEST(NODES_LIST), RESPONSE(NODES)},
    {REQUEST(NODE_GET), RESPONSE(NODE)},
    {REQUEST(NODE_REVOKE_PREVIEW), RESPONSE(CHANGE_EFFECT)},
    {REQUEST(EVIDENCE_GET), RESPONSE(EVIDENCE_TAP)},
    {REQUEST(EVIDENCE_PART), RESPONSE(EVIDENCE_PIECE)},
    {REQUEST(REFERENCES_LIST), RESPONSE(REFERENCES)},
    {REQUEST(REFERENCE_GET), RESPONSE(REFERENCE_PIECE)},
    {REQUEST(ENROLL), RESPONSE(ENROLLED)},
    {REQUEST(USERS_LIST), RESPONSE(USERS)},
    {REQUEST(NETWORKS_LIST), RESPONSE(NETWORKS)},
    {REQUEST(QUOTAS_LIST), RESPONSE(QUOTAS)},
    {REQUEST(IMAGE_STORE_GET), RESPONSE(IMAGE_STORE)},
    {REQUEST(IMAGE_SEARCH), RESPONSE(IMAGE_SEARCH)},
    {REQUEST(VMS_LIST), RESPONSE(VMS)},
    {REQUEST(VM_LAUNCH_CHECK), RESPONSE(LAUNCH_PLACES)},
    {REQUEST(VM_PROOF_GET), RESPONSE(VM_PROOF)},
    {REQUEST(VM_TPM_CA_GET), RESPONSE(VM_TPM_CA)},
    {REQUEST(VM_HEALTH_GET), RESPONSE(VM_HEALTH)},
    {REQUEST(VM_EXPORT), RESPONSE(VM_EXPORT)},
    {REQUEST(VM_BACKUPS_GET), RESPONSE(VM_BACKUPS)},
    {REQUEST(DISKS_LIST), RESPONSE(DISKS)},
    {REQUEST(DISK_COPIES_LIST), RESPONSE(DISK_COPIES)},
    {REQUEST(DISK_COPY_READ), RESPONSE(DISK_COPY_PIECE)},
    {REQUEST(AUDIT_HEAD_GET), RESPONSE(AUDIT)},
    {REQUEST(AUDIT_READ), RESPONSE(AUDIT)},
    {REQUEST(AUDIT_HISTORY_GET), RESPONSE(AUDIT)},
    {REQUEST(AUDIT_PURGED_LIST), RESPONSE(AUDIT)},
    {REQUEST(AUDIT_IMPORT), RESPONSE(AUDIT)},
    {REQUEST(CONSOLE), RESPONSE(CONSOLE)},
    {REQUEST(SHARE_WATCH), RESPONSE(SHARE_WAITING)},
    {REQUEST(SHARE_QUOTE), RESPONSE(SHARE_QUOTED)},
    {REQUEST(TEAM_DOCUMENT_GET), RESPONSE(TEAM_DOCUMENT)},
};

Tccp__AdminRequest *admin_request_init(Tccp__AdminRequest *request, const char *field)
{
    const ProtobufCFieldDescriptor *descriptor =
        protobuf_c_message_descriptor_get_field_by_name(&tccp__admin_request__descriptor, field);
    ProtobufCMessage *message;

    ASSERT(descriptor && (descriptor->flags & PROTOBUF_C_FIELD_FLAG_ONEOF));
    request->base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&tccp__admin_request__descriptor);
    /* protobuf-c numbers the cases of a oneof by their field numbers. */
    request->kind_case = (Tccp__AdminRequest__KindCase)descriptor->id;
    memcpy(&message, (char *)request + descriptor->offset, sizeof(ProtobufCMessage *));
    if (!message->descriptor) {
        protobuf_c_message_init(descriptor->descriptor, message);
    }
    return request;
}

Tccp__AdminResponse__KindCase admin_request_response_kind(const Tccp__AdminRequest *request)
{
    if (request->kind_case == REQUEST(VM_ATTEST) && request->vm_attest->wait) {
        return RESPONSE(VM_HEALTH);
    }
    if (request->kind_case == REQUEST(VM_EXPORT) && request->vm_export->release) {
        return RESPONSE(DONE);
    }
    for (size_t i = 0; i < ARRAY_SIZE(responses); i++) {
        if (responses[i].request == request->kind_case) {
            return responses[i].response;
        }
    }
    return RESPONSE(DONE);
}
