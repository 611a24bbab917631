/* The requests of proto/admin.proto: who may ask for each, and what answers it. */
#ifndef TCCP_TCD_ADMIN_REQUESTS_H
#define TCCP_TCD_ADMIN_REQUESTS_H

/* When a handler is called. */
enum admin_when {
    ADMIN_AT_ONCE,
    ADMIN_CONFIRMED, /* it reads the state: after this member was confirmed as the leader */
};

/* kind, who may ask (CALLER_...; ENROLLED: customer, operator and auditor), when, handler */
#define ADMIN_REQUEST_LIST(X)                                                                      \
    X(STATUS, ENROLLED | LOCAL, AT_ONCE, admin_status)                                             \
    X(PERIMETER_GET, ENROLLED | LOCAL | SERVICE, AT_ONCE, admin_perimeter_get)                     \
    X(CLOSED_MEMBERS_GET, ENROLLED | LOCAL, CONFIRMED, admin_closed_members_get)                   \
    X(MEMBERS_LIST, ENROLLED | LOCAL, CONFIRMED, admin_members_list)                               \
    /* What the manifest names by digest: whoever may read the one may read the other. */          \
    X(REFERENCES_LIST, ENROLLED | LOCAL, CONFIRMED, admin_references_list)                         \
    X(REFERENCE_GET, ENROLLED | LOCAL | SERVICE, CONFIRMED, admin_reference_get)                   \
    X(NODES_LIST, OPERATOR | AUDITOR | LOCAL, CONFIRMED, admin_nodes_list)                         \
    X(NODE_GET, OPERATOR | AUDITOR | LOCAL, CONFIRMED, admin_node_get)                             \
    /* Logs name every program that ran on a host: who looks at them has a name. */                \
    X(EVIDENCE_GET, OPERATOR | AUDITOR, CONFIRMED, admin_evidence_get)                             \
    X(EVIDENCE_PART, OPERATOR | AUDITOR, AT_ONCE, admin_evidence_part)                             \
    X(METRICS_GET, OPERATOR | AUDITOR | LOCAL, AT_ONCE, admin_metrics_get)                         \
    /* Like the list of VMs, events say where VMs run, so the local socket gets none. */           \
    X(EVENTS_GET, ENROLLED, CONFIRMED, admin_events_get)                                           \
    X(USERS_LIST, OPERATOR | AUDITOR | LOCAL, CONFIRMED, admin_users_list)                         \
    X(ENROLL, UNKNOWN | SERVICE, CONFIRMED, admin_enroll)                                          \
    /* Every change has a user's name on it in the audit log: none can be asked for on the local   \
       socket. */                                                                                  \
    X(SESSION_OPEN, ENROLLED, AT_ONCE, admin_session_open)                                         \
    X(AUDIT_HEAD_GET, ENROLLED, CONFIRMED, admin_audit_head_get)                                   \
    X(AUDIT_HISTORY_GET, ENROLLED, CONFIRMED, admin_audit_history_get)                             \
    X(AUDIT_PURGED_LIST, ENROLLED, CONFIRMED, admin_audit_purged_list)                             \
    X(AUDIT_READ, OPERATOR | AUDITOR | MEMBER, AT_ONCE, admin_audit_read)                          \
    X(AUDIT_IMPORT, OPERATOR, AT_ONCE, admin_audit_import)                                         \
    X(AUDIT_PRUNE, OPERATOR, AT_ONCE, admin_audit_prune)                                           \
    X(AUDIT_NOTE, ENROLLED, AT_ONCE, admin_audit_note)                                             \
    /* The documents carry the ETE's signatures, and name reference sets by their digests;         \
       whoever brings them adds nothing. */                                                        \
    X(PERIMETER_APPLY, OPERATOR, AT_ONCE, admin_perimeter_apply)                                   \
    X(ROTATION_BEGIN, OPERATOR, AT_ONCE, admin_rotation_begin)                                     \
    X(ROTATION_PREPARE, OPERATOR, AT_ONCE, admin_rotation_prepare)                                 \
    X(ROTATION_SHARE, OPERATOR, AT_ONCE, admin_rotation_share)                                     \
    X(HANDOVER_GIVE, OPERATOR, CONFIRMED, admin_handover_give)                                     \
    X(PERIMETER_PREVIEW, OPERATOR, CONFIRMED, admin_perimeter_preview)                             \
    /* A quote takes the TPM's time. On the socket too: nobody trusts a member whose endorsement   \
       has ended over the network. */                                                              \
    X(ENDORSEMENT_ASK, OPERATOR | LOCAL, AT_ONCE, admin_endorsement_ask)                           \
    X(REFERENCE_ADD, OPERATOR, AT_ONCE, admin_reference_add)                                       \
    X(USER_ADD, OPERATOR, AT_ONCE, admin_user_add)                                                 \
    X(USER_REMOVE, OPERATOR, AT_ONCE, admin_user_remove)                                           \
    X(STEP_DOWN, OPERATOR, AT_ONCE, admin_step_down)                                               \
    /* Changes no state, and is asked on a member's machine during an upgrade. */                  \
    X(LEVEL_HOLD, OPERATOR | LOCAL, AT_ONCE, admin_level_hold)                                     \
    X(LEVEL_RAISE, OPERATOR, AT_ONCE, admin_level_raise)                                           \
    X(NODE_REVOKE, OPERATOR, AT_ONCE, admin_node_revoke)                                           \
    X(NODE_REVOKE_PREVIEW, OPERATOR, CONFIRMED, admin_node_revoke_preview)                         \
    X(NODE_CORDON, OPERATOR, AT_ONCE, admin_node_cordon)                                           \
    X(NETWORK_ADD, OPERATOR, AT_ONCE, admin_network_add)                                           \
    X(NETWORK_REMOVE, OPERATOR, AT_ONCE, admin_network_remove)                                     \
    X(NETWORKS_LIST, ENROLLED | LOCAL, CONFIRMED, admin_networks_list)                             \
    X(QUOTA_SET, OPERATOR, AT_ONCE, admin_quota_set)                                               \
    X(QUOTA_REMOVE, OPERATOR, AT_ONCE, admin_quota_remove)                                         \
    X(QUOTAS_LIST, ENROLLED | LOCAL, CONFIRMED, admin_quotas_list)                                 \
    /* Only who sealed the ticket launches with it; the state checks whose VM it is too. */        \
    X(VM_LAUNCH, CUSTOMER, AT_ONCE, admin_vm_launch)                                               \
    X(VM_LAUNCH_CHECK, CUSTOMER, CONFIRMED, admin_vm_launch_check)                                 \
    X(PLAN_CHECK, CUSTOMER, CONFIRMED, admin_plan_check)                                           \
    X(IMAGE_STORE_GET, CUSTOMER, CONFIRMED, admin_image_store_get)                                 \
    X(IMAGE_SEARCH, CUSTOMER, CONFIRMED, admin_image_search)                                       \
    X(VM_STOP, CUSTOMER | OPERATOR, AT_ONCE, admin_vm_stop)                                        \
    X(VM_DELETE, CUSTOMER | OPERATOR, AT_ONCE, admin_vm_delete)                                    \
    X(VM_MIGRATE, CUSTOMER | OPERATOR, AT_ONCE, admin_vm_migrate)                                  \
    X(VM_MIGRATE_CANCEL, CUSTOMER | OPERATOR, AT_ONCE, admin_vm_migrate_cancel)                    \
    X(VM_START, CUSTOMER | OPERATOR, AT_ONCE, admin_vm_start)                                      \
    X(VM_REBOOT, CUSTOMER | OPERATOR, AT_ONCE, admin_vm_reboot)                                    \
    X(VM_SUSPEND, CUSTOMER | OPERATOR, AT_ONCE, admin_vm_suspend)                                  \
    X(VM_SHUTDOWN_ANNOUNCE, OPERATOR, AT_ONCE, admin_vm_shutdown_announce)                         \
    /* Who reaches a guest is its owners' business alone. */                                       \
    X(VM_ALLOW, CUSTOMER, AT_ONCE, admin_vm_allow)                                                 \
    /* An operator who could accept a disk, or restore one, could turn it back. */                 \
    X(VM_DISK_ACCEPT, CUSTOMER, AT_ONCE, admin_vm_disk_accept)                                     \
    X(VM_POLICY_SET, CUSTOMER, AT_ONCE, admin_vm_policy_set)                                       \
    X(OWNERS_SET, CUSTOMER, CONFIRMED, admin_owners_set)                                           \
    X(KEY_REPLACE, CUSTOMER, CONFIRMED, admin_key_replace)                                         \
    X(VM_LABELS_SET, CUSTOMER, AT_ONCE, admin_vm_labels_set)                                       \
    X(TEAM_DOCUMENT_GET, CUSTOMER, CONFIRMED, admin_team_document_get)                             \
    X(TEAM_DOCUMENT_SET, CUSTOMER, AT_ONCE, admin_team_document_set)                               \
    X(VM_REKEY, CUSTOMER, AT_ONCE, admin_vm_rekey)                                                 \
    X(VM_RESIZE, CUSTOMER, AT_ONCE, admin_vm_resize)                                               \
    X(VM_DISK_RESIZE, CUSTOMER, AT_ONCE, admin_vm_disk_resize)                                     \
    X(VM_DISK_ADD, CUSTOMER, AT_ONCE, admin_vm_disk_add)                                           \
    X(VM_DISK_ATTACH, CUSTOMER, AT_ONCE, admin_vm_disk_attach)                                     \
    X(VM_POOL_MOVE, CUSTOMER, AT_ONCE, admin_vm_pool_move)                                         \
    X(VM_DISK_MOVE, CUSTOMER, AT_ONCE, admin_vm_disk_move)                                         \
    X(VM_DISK_DETACH, CUSTOMER, AT_ONCE, admin_vm_disk_detach)                                     \
    /* The state lets an operator remove only what a former customer has left. */                  \
    X(DISK_REMOVE, CUSTOMER | OPERATOR, AT_ONCE, admin_disk_remove)                                \
    X(DISKS_LIST, ENROLLED, CONFIRMED, admin_disks_list)                                           \
    X(DISK_COPIES_LIST, ENROLLED, CONFIRMED, admin_disk_copies_list)                               \
    X(DISK_COPY_READ, CUSTOMER, CONFIRMED, admin_disk_copy_read)                                   \
    X(DISK_COPY_DISCARD, CUSTOMER | OPERATOR, CONFIRMED, admin_disk_copy_discard)                  \
    X(VM_SNAPSHOT_CREATE, CUSTOMER, AT_ONCE, admin_vm_snapshot_create)                             \
    X(VM_SNAPSHOTS_CREATE, CUSTOMER, AT_ONCE, admin_vm_snapshots_create)                           \
    X(VM_SNAPSHOT_RESTORE, CUSTOMER, AT_ONCE, admin_vm_snapshot_restore)                           \
    X(VM_SNAPSHOT_DELETE, CUSTOMER, AT_ONCE, admin_vm_snapshot_delete)                             \
    X(VM_RESTORE_CANCEL, CUSTOMER, AT_ONCE, admin_vm_restore_cancel)                               \
    X(VM_EXPORT, CUSTOMER, CONFIRMED, admin_vm_export)                                             \
    X(VM_BACKUP_SCHEDULE, CUSTOMER, AT_ONCE, admin_vm_backup_schedule)                             \
    X(VM_BACKUP_CREATE, CUSTOMER, AT_ONCE, admin_vm_backup_create)                                 \
    X(VM_BACKUP_RESTORE, CUSTOMER, AT_ONCE, admin_vm_backup_restore)                               \
    X(VM_BACKUPS_GET, CUSTOMER, CONFIRMED, admin_vm_backups_get)                                   \
    /* What goes on inside a guest is its owners' business, and so is whether it runs on. */       \
    X(VM_ATTEST, CUSTOMER, CONFIRMED, admin_vm_attest)                                             \
    X(VM_HEALTH_WATCH, CUSTOMER, AT_ONCE, admin_vm_health_watch)                                   \
    X(VM_HEALTH_GET, CUSTOMER, CONFIRMED, admin_vm_health_get)                                     \
    X(VM_PROFILE_SET, CUSTOMER, AT_ONCE, admin_vm_profile_set)                                     \
    X(VM_RESUME, CUSTOMER, AT_ONCE, admin_vm_resume)                                               \
    X(VM_PROOF_GET, CUSTOMER, CONFIRMED, admin_vm_proof_get)                                       \
    X(VM_TPM_CA_GET, CUSTOMER, CONFIRMED, admin_vm_tpm_ca_get)                                     \
    X(CONSOLE, CUSTOMER, AT_ONCE, admin_console)                                                   \
    /* A service may connect before a VM names it. The handlers check its right to each VM. */     \
    X(SHARE_WATCH, CUSTOMER | SERVICE | UNKNOWN, AT_ONCE, admin_share_watch)                       \
    X(SHARE_QUOTE, CUSTOMER | SERVICE | UNKNOWN, AT_ONCE, admin_share_quote)                       \
    X(SHARE_ANSWER, CUSTOMER | SERVICE | UNKNOWN, AT_ONCE, admin_share_answer)                     \
    X(VMS_LIST, ENROLLED, CONFIRMED, admin_vms_list)                                               \
    /* The lost coordinator has signed these decisions, so their sender needs no name. */          \
    X(AUDIT_RECALL, OPERATOR | LOCAL, CONFIRMED, admin_audit_recall)                               \
    X(RECOVERY_ACKNOWLEDGE, CUSTOMER | OPERATOR, AT_ONCE, admin_recovery_acknowledge)              \
    /* A backup is encrypted, and the record of a fetch only silences a warning. */                \
    X(BACKUP_GET, OPERATOR | AUDITOR | LOCAL, AT_ONCE, admin_backup_get)                           \
    X(BACKUP_FETCHED, OPERATOR | AUDITOR | LOCAL, AT_ONCE, admin_backup_fetched)                   \
    X(BOOTSTRAP_BEGIN, LOCAL, AT_ONCE, admin_bootstrap_begin)                                      \
    X(BOOTSTRAP_COMPLETE, LOCAL, AT_ONCE, admin_bootstrap_complete)                                \
    /* Without a majority nobody can say who is an operator. */                                    \
    X(TPM_UNLOCK, LOCAL, AT_ONCE, admin_tpm_unlock)                                                \
    X(HANDOVER_TAKE, LOCAL, AT_ONCE, admin_handover_take)                                          \
    X(RECOVERY_EXCERPT, LOCAL, AT_ONCE, admin_recovery_excerpt)                                    \
    X(RESTORE_UPLOAD, LOCAL, AT_ONCE, admin_restore_upload)                                        \
    X(RESTORE_ASK, LOCAL, AT_ONCE, admin_restore_ask)                                              \
    X(RESTORE_ORDER, LOCAL, AT_ONCE, admin_restore_order)                                          \
    X(RECOVERY_ASK, LOCAL, AT_ONCE, admin_recovery_ask)                                            \
    X(RECOVERY_ORDER, LOCAL, AT_ONCE, admin_recovery_order)

/* Each handler ends the call, now or later. */
struct admin_call;
#define X(request, callers, when, take) void take(struct admin_call *call);
ADMIN_REQUEST_LIST(X)
#undef X

#endif
