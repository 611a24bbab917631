/*
 * Every field of a command or a record, with its member and its bounds: here, and nowhere else.
 * What holds between fields is checked in command_wire.c and records_restore.c. What is new since a
 * release has its level in level.c.
 */
#include "tcd/core/codec/schema.h"

#include "lib/base/cpu_description.h"
#include "lib/perimeter/era.h"
#include "lib/protocol/disk/second_disk_order.h"
#include "tcd/core/codec/layout_rows.h"
#include "tcd/core/tenant/sessions.h"
#include "tcd/core/tenant/team_documents.h"

static const uint32_t user_roles[] = {
    [USER_OPERATOR] = TCCP__LOG__USER_ROLE__USER_ROLE_OPERATOR,
    [USER_CUSTOMER] = TCCP__LOG__USER_ROLE__USER_ROLE_CUSTOMER,
    [USER_AUDITOR] = TCCP__LOG__USER_ROLE__USER_ROLE_AUDITOR,
};
static const uint32_t lost_lease_actions[] = {
    [ON_LOST_LEASE_PAUSE] = TCCP__LOG__LOST_LEASE_ACTION__LOST_LEASE_PAUSE,
    [ON_LOST_LEASE_STOP] = TCCP__LOG__LOST_LEASE_ACTION__LOST_LEASE_STOP,
};
static const uint32_t quarantine_responses[] = {
    [ON_QUARANTINE_FENCE] = TCCP__LOG__QUARANTINE_RESPONSE__QUARANTINE_RESPONSE_UNSPECIFIED,
    [ON_QUARANTINE_PAUSE] = TCCP__LOG__QUARANTINE_RESPONSE__QUARANTINE_RESPONSE_PAUSE,
    [ON_QUARANTINE_STOP] = TCCP__LOG__QUARANTINE_RESPONSE__QUARANTINE_RESPONSE_STOP,
    [ON_QUARANTINE_MIGRATE] = TCCP__LOG__QUARANTINE_RESPONSE__QUARANTINE_RESPONSE_MIGRATE,
};
static const uint32_t stop_causes[] = {
    [STOP_ENDED] = TCCP__LOG__STOP_CAUSE__STOP_CAUSE_ENDED,
    [STOP_LOST] = TCCP__LOG__STOP_CAUSE__STOP_CAUSE_LOST,
    [STOP_FAILED] = TCCP__LOG__STOP_CAUSE__STOP_CAUSE_FAILED,
};
static const uint32_t sides[] = {
    [SIDE_SOURCE] = TCCP__LOG__MIGRATION_ROLE__MIGRATION_ROLE_SOURCE,
    [SIDE_DESTINATION] = TCCP__LOG__MIGRATION_ROLE__MIGRATION_ROLE_DESTINATION,
};
static const uint32_t node_standings[] = {
    [NODE_GOOD] = TCCP__LOG__NODE_STANDING__NODE_STANDING_GOOD,
    [NODE_QUARANTINED] = TCCP__LOG__NODE_STANDING__NODE_STANDING_QUARANTINED,
    [NODE_REVOKED] = TCCP__LOG__NODE_STANDING__NODE_STANDING_REVOKED,
};
static const uint32_t vm_states[] = {
    [VM_LAUNCHING] = TCCP__LOG__VM_STATE__VM_STATE_LAUNCHING,
    [VM_RUNNING] = TCCP__LOG__VM_STATE__VM_STATE_RUNNING,
    [VM_MIGRATING] = TCCP__LOG__VM_STATE__VM_STATE_MIGRATING,
    [VM_PAUSED] = TCCP__LOG__VM_STATE__VM_STATE_PAUSED,
    [VM_RESUMING] = TCCP__LOG__VM_STATE__VM_STATE_RESUMING,
    [VM_STOPPED] = TCCP__LOG__VM_STATE__VM_STATE_STOPPED,
    [VM_LOST] = TCCP__LOG__VM_STATE__VM_STATE_LOST,
    [VM_DELETED] = TCCP__LOG__VM_STATE__VM_STATE_DELETED,
};
static const uint32_t action_kinds[] = {
    [ACTION_START] = TCCP__LOG__VM_ACTION_KIND__VM_ACTION_KIND_START,
    [ACTION_STOP] = TCCP__LOG__VM_ACTION_KIND__VM_ACTION_KIND_STOP,
    [ACTION_REBOOT] = TCCP__LOG__VM_ACTION_KIND__VM_ACTION_KIND_REBOOT,
    [ACTION_MIGRATE] = TCCP__LOG__VM_ACTION_KIND__VM_ACTION_KIND_MIGRATE,
    [ACTION_DELETE] = TCCP__LOG__VM_ACTION_KIND__VM_ACTION_KIND_DELETE,
    [ACTION_SUSPEND] = TCCP__LOG__VM_ACTION_KIND__VM_ACTION_KIND_SUSPEND,
};
static const uint32_t snapshot_statuses[] = {
    [SNAPSHOT_WANTED] = TCCP__LOG__DISK_SNAPSHOT_STATUS__DISK_SNAPSHOT_STATUS_WANTED,
    [SNAPSHOT_READY] = TCCP__LOG__DISK_SNAPSHOT_STATUS__DISK_SNAPSHOT_STATUS_READY,
    [SNAPSHOT_FAILED] = TCCP__LOG__DISK_SNAPSHOT_STATUS__DISK_SNAPSHOT_STATUS_FAILED,
};

static bool finding_is_empty(const void *finding)
{
    return ((const struct finding *)finding)->subject[0] == '\0';
}

static bool host_is_empty(const void *part)
{
    const struct host_resources *host = part;

    return !host->memory_size && !host->cpu_count && !host->accelerator[0] && !host->cpu_model[0] &&
           !host->guest_version && !host->cpu_level && !host->firmwares && !host->network_count &&
           !host->storage[0] && !host->disk_space && !host->capabilities && !host->health_version &&
           !host->unmarked && !host->drive && !host->bond_degraded && !host->version[0] &&
           !host->commit[0];
}

static bool tenancy_is_empty(const void *part)
{
    const struct tenancy_record *record = part;

    return !record->is_quoted && digest_is_zero(&record->value);
}

static bool lost_is_empty(const void *lost)
{
    return ((const struct lost_history *)lost)->end_era == 0;
}

static bool plan_is_empty(const void *part)
{
    return ((const struct backup_plan *)part)->keep == 0;
}

static bool attempt_is_empty(const void *part)
{
    return ((const struct backup_attempt *)part)->time_s == 0;
}

static bool backups_are_empty(const void *part)
{
    const struct vm_backups *backups = part;

    return backups->plan.keep == 0 && backups->last_s == 0;
}

static bool rekey_is_empty(const void *rekey)
{
    return ((const struct vm_rekey *)rekey)->phase == REKEY_NONE;
}

static bool shutdown_is_empty(const void *shutdown)
{
    return ((const struct vm_shutdown *)shutdown)->at.steady_s == 0;
}

static bool in_place_is_empty(const void *part)
{
    return ((const struct in_place_restore *)part)->number == 0;
}

static bool recall_is_empty(const void *part)
{
    const struct vm_recall *recall = part;

    return !recall->policy_decided && !recall->hold_decided && !recall->deletion_decided &&
           !recall->was_deleted && !recall->is_firewall_partial;
}

static bool subnet_is_empty(const void *part)
{
    const struct subnet *subnet = part;

    return subnet->range.first.size == 0 && subnet->gateway.size == 0;
}

static bool limit_is_empty(const void *limit)
{
    return !((const struct quota_limit *)limit)->is_set;
}

static bool guest_launch_is_empty(const void *guest)
{
    return !guest_launch_is_present(guest);
}

static bool guest_is_empty(const void *guest)
{
    return !((const struct vm_guest *)guest)->allow;
}

static bool disk_state_is_empty(const void *part)
{
    const struct disk_state *state = part;

    return !state->writer && !state->sequence && digest_is_zero(&state->chain) && !state->closed;
}

static bool disk_is_empty(const void *part)
{
    const struct disk *disk = part;

    return !disk->storage[0] && !disk->node;
}

static bool snapshots_are_empty(const void *snapshots)
{
    return ((const struct vm_snapshots *)snapshots)->last_number == 0;
}

static bool health_rules_are_empty(const void *policy)
{
    return health_policy_is_empty(policy);
}

static bool result_is_empty(const void *result)
{
    return ((const struct health_result *)result)->verdict == VERDICT_NONE;
}

static bool suspension_is_empty(const void *part)
{
    const struct vm_suspension *suspension = part;

    return suspension->phase == SUSPENSION_NONE && suspension->wake == WAKE_ON_REQUEST &&
           suspension->largest_size == 0 && suspension->former_start == 0 &&
           suspension->former_grant == 0 && suspension->doubt == DOUBT_NONE;
}

static bool baseline_is_empty(const void *baseline)
{
    return ((const struct kernel_baseline *)baseline)->start_generation == 0;
}

static bool profile_is_empty(const void *profile)
{
    return digest_is_zero(&((const struct added_profile *)profile)->digest);
}

static bool health_is_empty(const void *part)
{
    const struct vm_health *health = part;

    return health->watch_count == 0 && health->exposed_generation == 0 &&
           profile_is_empty(&health->profile);
}

static bool hardware_is_empty(const void *hardware)
{
    return ((const struct vm_hardware *)hardware)->generation == 0;
}

static bool place_is_empty(const void *place)
{
    return ((const struct vm_place *)place)->node == 0;
}

/* clang-format off */

/* --- parts of commands and of records --- */

static LAYOUT(boot_counters, struct boot_counters,
    VALUE(reset_count, reset_count),
    VALUE(restart_count, restart_count),
    VALUE(clock_ms, clock_ms));

static LAYOUT(appraisal_progress, struct appraisal_progress,
    VALUE(ima_count, ima_count),
    OPTIONAL_DIGEST(ima_aggregate, ima_aggregate),
    OPTIONAL_DIGEST(boot_pcrs, boot_pcrs),
    OPTIONAL_DIGEST(references, references),
    VALUE(boot_pcr_mask, boot_pcr_mask));

static LAYOUT(host_resources, struct host_resources,
    VALUE(memory_size, memory_size),
    VALUE(cpu_count, cpu_count),
    TEXT(accelerator, accelerator),
    TEXT(cpu_model, cpu_model),
    VALUE(guest_version, guest_version),
    VALUE_IN(cpu_level, cpu_level, 0, CPU_LEVEL_COUNT - 1),
    VALUE_IN(firmwares, firmwares, 0, (1U << FIRMWARE_COUNT) - 1),
    NAME_LIST(networks, networks, network_count, CORE_HOST_NETWORK_COUNT_MAX),
    TEXT(storage, storage),
    VALUE(disk_space, disk_space),
    VALUE(health_version, health_version),
    BIT(second_disks, capabilities, CAPABILITY_DATA_DISKS),
    BIT(disk_backups, capabilities, CAPABILITY_DATA_DISK_EXPORTS),
    BIT(vtpm, capabilities, CAPABILITY_VTPM),
    BIT(checks_cpu, capabilities, CAPABILITY_CPU_CHECKS),
    BIT(has_pool, capabilities, CAPABILITY_CEPH_POOL),
    BITS(capabilities, capabilities, CAPABILITY_BITS),
    TEXT(version, version),
    TEXT(commit, commit),
    VALUE_IN(drive, drive, 0, DRIVE_CONDITION_COUNT - 1),
    VALUE(bond_degraded, bond_degraded),
    VALUE_IN(unmarked, unmarked, 0, STORAGE_ROLES_ALL));

static LAYOUT(subnet, struct subnet,
    IP_ADDRESS(first, range.first),
    IP_ADDRESS(last, range.last),
    VALUE(prefix_length, range.prefix_length),
    IP_ADDRESS(gateway, gateway));

static LAYOUT(network_settings, struct network_settings,
    NAME(name, name),
    OPTIONAL_PART(ip4, subnets[FAMILY_IP4], subnet, subnet_is_empty),
    OPTIONAL_PART(ip6, subnets[FAMILY_IP6], subnet, subnet_is_empty),
    IP_ADDRESS_LIST(dns, dns, dns_count),
    VALUE(rate, rate),
    VALUE(mtu, mtu),
    VALUE(open, is_open),
    DIGEST_LIST(customers, customers, customer_count));

static LAYOUT(quota_limit, struct quota_limit,
    VALUE(set, is_set),
    VALUE(most, most));

LAYOUT(team_document_record, struct team_document,
    DIGEST(founder, founder),
    DIGEST_LIST(members, members, member_count),
    BYTES(content, content, 1, CORE_TEAM_DOCUMENT_SIZE_MAX));

LAYOUT(quota, struct quota,
    OPTIONAL_DIGEST(customer, customer),
    OPTIONAL_PART(vms, limits[BOUND_VMS], quota_limit, limit_is_empty),
    OPTIONAL_PART(memory, limits[BOUND_MEMORY], quota_limit, limit_is_empty),
    OPTIONAL_PART(vcpus, limits[BOUND_VCPUS], quota_limit, limit_is_empty),
    OPTIONAL_PART(disk, limits[BOUND_DISK], quota_limit, limit_is_empty),
    OPTIONAL_PART(addresses, limits[BOUND_ADDRESSES], quota_limit, limit_is_empty),
    OPTIONAL_PART(dedicated, limits[BOUND_DEDICATED], quota_limit, limit_is_empty));

static LAYOUT(guest_traits, struct guest_traits,
    VALUE(firmware, platform.firmware),
    VALUE(cpu, platform.cpu),
    VALUE(board, platform.board),
    OPTIONAL_DIGEST(second_key, second_key),
    VALUE_IN(disk_size, disk_size, 0, CORE_DISK_SIZE_MAX),
    VALUE(disk_lasts, disk_lasts),
    VALUE(image_has_disks, image_has_disks),
    VALUE(vtpm, vtpm),
    VALUE(machine_options, later_options),
    OPTIONAL_DIGEST(share_service, share_service),
    VALUE_IN(guest_version, version, 0, GUEST_VERSION_LATEST));

static LAYOUT(disk_state, struct disk_state,
    VALUE(writer, writer),
    VALUE(sequence, sequence),
    OPTIONAL_DIGEST(chain, chain),
    VALUE(closed, closed));

static LAYOUT(finding, struct finding,
    TEXT(subject, subject),
    TEXT(expected, expected),
    TEXT(seen, seen));

static LAYOUT(attribute_rule, struct policy_rule,
    NONEMPTY_TEXT(key, key),
    TEXT_LIST(values, values, value_count, 1));

#define PROPERTY(f, m) VALUE_IN(f, m, 0, PROPERTY_COUNT - 1)
#define RESPONSE(f, m) VALUE_IN(f, m, 0, HEALTH_RESPONSE_COUNT - 1)
#define VERDICT(f, m) VALUE_IN(f, m, VERDICT_NONE + 1, VERDICT_COUNT - 1)

static LAYOUT(health_rule, struct health_rule,
    PROPERTY(property, property),
    RESPONSE(response, response),
    VALUE(in_a_row, in_a_row));

static LAYOUT(health_policy, struct health_policy,
    PART_LIST(rules, rules, rule_count, health_rule, 0, HEALTH_RULE_COUNT_MAX),
    VALUE(period_s, period_s),
    VALUE(cpu_percent, cpu_percent),
    VALUE(forbids_tracing, forbids_tracing),
    VALUE(counts_unknown, counts_unknown),
    VALUE(host_traits, host_traits),
    VALUE(token_needs, token_needs));

static LAYOUT(health_result, struct health_result,
    VERDICT(verdict, verdict),
    TEXT(findings, findings.text),
    OPTIONAL_DIGEST(details, details),
    VALUE_IN(cpu_percent, cpu_percent, 0, 100),
    OPTIONAL_DIGEST(nonce, nonce),
    VALUE_IN(period_s, period_s, 0, HEALTH_PERIOD_MAX_S));

static LAYOUT(added_profile, struct added_profile,
    DIGEST(digest, digest),
    DIGEST(mac, mac));

static LAYOUT(kernel_baseline, struct kernel_baseline,
    VALUE(reset_count, boot.reset_count),
    DIGEST(place, boot.place),
    DIGEST(constants, boot.constants),
    VALUE_IN(start_generation, start_generation, 1, UINT64_MAX),
    VALUE(node, node),
    VALUE(last_migration, last_migration));

#define SETTING(type, name, most) VALUE_IN(name, name, 0, most),
static LAYOUT(vm_policy, struct launch_policy,
    PART_LIST(attributes, rules, rule_count, attribute_rule, 0, POLICY_RULE_COUNT_MAX),
    ENUM(on_lost_lease, on_lost_lease, lost_lease_actions),
    ENUM(on_quarantine, on_quarantine, quarantine_responses),
    OPTIONAL_PART(health, health, health_policy, health_rules_are_empty),
    TEXT(token_issuer, token_issuer),
    TEXT(spread, spread),
    TEXT(private_network, private_network),
    POLICY_SETTING_LIST(SETTING));

/* --- commands --- */

static LAYOUT(rests, struct rests,
    VALUE(manifest_version, manifest_version),
    VALUE(succession, succession),
    VALUE(epoch, epoch),
    VALUE(registration, registration),
    VALUE(renewal, renewal),
    OPTIONAL_DIGEST(policy, policy),
    VALUE(generation, generation),
    VALUE(peer_registration, peer_registration),
    VALUE(peer_renewal, peer_renewal),
    OPTIONAL_DIGEST(peer_policy, peer_policy));

LAYOUT(command, struct command,
    VALUE(steady_s, steady_s),
    VALUE(time_s, time_s),
    VALUE(session, session),
    VALUE(number, number),
    OPTIONAL_DIGEST(actor, actor),
    OPTIONAL_PART(rests, rests, rests, NULL));

static LAYOUT(lost_history, struct lost_history,
    VALUE(since_s, since_s),
    VALUE(revision, revision),
    VALUE(epoch, epoch),
    VALUE_IN(first_era, first_era, 0, ERA_MAX),
    VALUE_IN(end_era, end_era, 1, ERA_MAX));

static LAYOUT(fact, struct audit_fact,
    VALUE_IN(kind, kind, 0, FACT_MANUAL),
    OPTIONAL_DIGEST(id, id),
    TEXT(name, name),
    VALUE(number, number),
    VIEW(allow, allow, 0, FIREWALL_TEXT_LENGTH_MAX),
    VALUE(position, position),
    VALUE(trusted, is_trusted));

static LAYOUT(tenancy, struct tenancy_record,
    VALUE(quoted, is_quoted),
    OPTIONAL_DIGEST(value, value));

static LAYOUT(renewal, struct renewal,
    VALUE(registration, registration),
    VALUE(renewal, number),
    DIGEST(policy, policy),
    PART(boot, boot, boot_counters),
    OPTIONAL_PART(progress, progress, appraisal_progress, NULL),
    OPTIONAL_PART(tenancy, tenancy, tenancy, tenancy_is_empty),
    VALUE_IN(traits_changed, traits_changed, 0, TRAITS_OF_SET));

static LAYOUT(disk_note, struct disk_note,
    DIGEST(vm, disk),
    VALUE(registration, registration),
    PART(state, state, disk_state));

static LAYOUT(second_disk_state, struct second_disk_state,
    DIGEST(id, id),
    PART(state, state, disk_state));

#define SECOND_STATES(m)                                                                           \
    PART_LIST(second_disks, m.at, m.count, second_disk_state, 0, SECOND_DISK_COUNT_MAX)

static LAYOUT(guest_launch, struct guest_launch,
    PART(traits, traits, guest_traits),
    NAME_LIST(networks, networks, network_count, GUEST_CARD_COUNT_MAX),
    NONEMPTY_TEXT(allow, allow.text));

static LAYOUT(new_disk, struct new_disk,
    DIGEST(id, id),
    NAME(name, name),
    VALUE(size, size),
    VIEW(deed, deed, 1, CORE_DEED_SIZE_MAX),
    VIEW(key_box, key_box, CORE_KEY_BOX_SIZE, CORE_KEY_BOX_SIZE),
    VIEW(origin, origin, 1, CORE_ORIGIN_SIZE_MAX));

static LAYOUT(disk_attachment, struct disk_attachment,
    DIGEST(id, id),
    VALUE_IN(slot, slot, 1, SECOND_DISK_COUNT_MAX),
    VALUE(writer, writer),
    FIXED(key_box, key_box));

static LAYOUT(vm_hardware, struct vm_hardware,
    VALUE(policy_number, policy_number),
    VALUE_IN(generation, generation, 1, UINT64_MAX),
    VALUE(vcpu_count, vcpu_count),
    VALUE(memory_size, memory_size),
    PART_LIST(disks, disks, disk_count, disk_attachment, 0, SECOND_DISK_COUNT_MAX));

static LAYOUT(label_snapshot, struct label_snapshot,
    NAME(name, name),
    VALUE_IN(number, number, 1, UINT64_MAX),
    OPTIONAL_PART(state, state, disk_state, disk_state_is_empty),
    VALUE(size, size),
    VALUE(time_s, time_s));

static LAYOUT(backup_plan, struct backup_plan,
    VALUE(interval_s, interval_s),
    VALUE(offset_s, offset_s),
    VALUE_IN(keep, keep, 1, BACKUP_KEEP_MAX),
    VALUE(keep_daily, keep_periods[BACKUP_DAILY]),
    VALUE(keep_weekly, keep_periods[BACKUP_WEEKLY]),
    VALUE(keep_monthly, keep_periods[BACKUP_MONTHLY]),
    VALUE(full_every, full_every),
    DIGEST(place, place));

static LAYOUT(backup_base, struct backup_base,
    DIGEST(disk, disk),
    VALUE(since, since),
    VALUE(sequence, sequence));

/* A kind of COMMAND_LIST, its message, the rows. */
#define BODY(kind, message, ...)                                                                   \
    static LAYOUT_OF(kind, tccp__log__##message, struct command, __VA_ARGS__)

/* The parsers of the documents have narrower bounds. */
#define CHANGE_ROWS                                                                                \
    VIEW_LIST(successions, manifest_applied.successions, manifest_applied.succession_count,        \
              COMMAND_SIZE_MAX),                                                                   \
    VALUE(catches_up, manifest_applied.catches_up),                                                \
    VIEW(manifest, manifest_applied.manifest, 0, COMMAND_SIZE_MAX),                                \
    VIEW(endorsement, manifest_applied.endorsement, 0, COMMAND_SIZE_MAX),                          \
    VIEW(former_seeds, manifest_applied.former_seeds, 0, COMMAND_SIZE_MAX),                        \
    VIEW(strict, manifest_applied.strict, 0, COMMAND_SIZE_MAX),                                    \
    VIEW(closed_members, manifest_applied.closed_members, 0, COMMAND_SIZE_MAX)

BODY(PERIMETER_ADOPTED, perimeter_adopted,
    VIEW(root, perimeter_adopted.root, 1, CORE_ROOT_SIZE_MAX));
BODY(MANIFEST_APPLIED, perimeter_change, CHANGE_ROWS);
BODY(ENDORSEMENT_APPLIED, perimeter_change, CHANGE_ROWS);
BODY(SUCCESSION_APPLIED, perimeter_change, CHANGE_ROWS);
BODY(MANIFEST_EXPIRED, manifest_expired);
BODY(MEMBER_JOINED, member_joined,
    NAME(name, member_joined.name),
    TPM_NAME(ek_name, member_joined.ek_name),
    TPM_NAME(ak_name, member_joined.ak_name),
    DIGEST(key, member_joined.key),
    OPTIONAL_DIGEST(nonce, member_joined.nonce),
    PART(boot, member_joined.boot, boot_counters));
BODY(MEMBER_REMOVED, member_removed,
    VALUE(raft_id, member_removed.raft_id),
    TEXT(reason, member_removed.reason));
BODY(SESSION_OPENED, session_opened_command);
BODY(AUDIT_NOTE, audit_note_command,
    TEXT(text, audit_note.text));
BODY(AUDIT_PRUNED, audit_pruned,
    VALUE(before, audit_pruned.before),
    VALUE(export_size, audit_pruned.export_size),
    DIGEST(export_root, audit_pruned.export_root));
BODY(USER_ADDED, user_added,
    NAME(name, user_added.name),
    ENUM(role, user_added.role, user_roles),
    VIEW(key, user_added.key, 1, CORE_KEY_SIZE_MAX));
BODY(USER_REMOVED, user_removed,
    NAME(name, user_removed.name));
BODY(NODE_CORDONED, node_cordoned,
    NAME(node, node_cordoned.node),
    VALUE(cordoned, node_cordoned.cordoned));
BODY(NODE_REVOKED, node_revoked,
    NAME(node, node_revoked.node),
    TEXT(reason, node_revoked.reason));
BODY(REFERENCE_CHUNK, reference_chunk,
    DIGEST(digest, reference_chunk.digest),
    VALUE_IN(size, reference_chunk.size, 1, REFERENCE_SIZE_MAX),
    VALUE(offset, reference_chunk.offset),
    VIEW(data, reference_chunk.data, 1, REFERENCE_CHUNK_SIZE_MAX));
BODY(LEVEL_RAISED, level_raised,
    VALUE(level, level_raised.level),
    OPTIONAL_DIGEST(audit_salt, level_raised.audit_salt));
BODY(HANDED_OVER, handed_over,
    VALUE(epoch, handed_over.epoch),
    VIEW(former_seeds, handed_over.former_seeds, 1, COMMAND_SIZE_MAX),
    VIEW(strict, handed_over.strict, 0, COMMAND_SIZE_MAX),
    VIEW(closed_members, handed_over.closed_members, 0, COMMAND_SIZE_MAX));
BODY(BACKUP_FETCHED, backup_fetched,
    DIGEST(id, backup_fetched.id),
    VALUE(epoch, backup_fetched.epoch),
    VALUE(succession, backup_fetched.succession));
BODY(ROLLBACK_SUSPECTED, rollback_suspected,
    VALUE(term, rollback_suspected.term));
BODY(RECOVERED, recovered,
    VALUE_IN(era, recovered.era, 0, ERA_MAX),
    OPTIONAL_PART(lost, recovered.lost, lost_history, lost_is_empty),
    PART_LIST(facts, recovered.facts.items, recovered.facts.count, fact, 0, EXCERPT_COUNT_MAX),
    NAME(member, recovered.member),
    VALUE(manifest_version, recovered.manifest_version),
    VALUE(lost_epoch, recovered.lost_epoch),
    DIGEST(order, recovered.order),
    VIEW(signed_order, recovered.signed_order, 0, COMMAND_SIZE_MAX));
BODY(FACTS_RECALLED, facts_recalled,
    PART_LIST(facts, facts_recalled.items, facts_recalled.count, fact, 1, EXCERPT_COUNT_MAX));
BODY(RECOVERY_ACKNOWLEDGED, recovery_acknowledged);
BODY(NETWORK_ADDED, network_added,
    PART(network, network_added, network_settings));
BODY(NETWORK_REMOVED, network_removed,
    NAME(name, network_removed.name));
BODY(QUOTA_SET, quota_change,
    PART(quota, quota, quota));
BODY(QUOTA_REMOVED, quota_change,
    PART(quota, quota, quota));

BODY(NODE_REGISTERED, node_registered,
    NAME(node, node_registered.node),
    TPM_NAME(ek_name, node_registered.ek_name),
    TPM_NAME(ak_name, node_registered.ak_name),
    VIEW(tk_sign, node_registered.tk_sign, 1, CORE_KEY_SIZE_MAX),
    VIEW(tk_kem, node_registered.tk_kem, CORE_KEM_KEY_SIZE, CORE_KEM_KEY_SIZE),
    DIGEST(nonce, node_registered.nonce),
    PART(boot, node_registered.boot, boot_counters),
    VALUE(firmware_version, node_registered.firmware_version),
    OPTIONAL_PART(progress, node_registered.progress, appraisal_progress, NULL),
    DIGEST(evidence, node_registered.evidence),
    VALUE(ek_not_after_s, node_registered.ek_not_after_s),
    BIT(keyed_migration, node_registered.capabilities, CAPABILITY_KEYED_MIGRATION),
    OPTIONAL_PART(tenancy, node_registered.tenancy, tenancy, tenancy_is_empty),
    VALUE_IN(traits, node_registered.traits, 0, TRAITS_ALL));
BODY(RENEWAL_BATCH, renewal_batch,
    PART_LIST(renewals, renewal_batch.items, renewal_batch.count, renewal, 1, RENEWAL_COUNT_MAX));
BODY(LEASE_EXPIRED, lease_expired);
BODY(NODE_QUARANTINED, node_quarantined,
    TEXT(reason, node_quarantined.reason),
    TEXT(detail, node_quarantined.detail),
    OPTIONAL_PART(finding, node_quarantined.finding, finding, finding_is_empty));
BODY(HOST_REPORTED, host_reported,
    OPTIONAL_PART(host, host_reported, host_resources, host_is_empty),
    VIEW(cpu, host_reported.cpu.description, 0, CPU_DESCRIPTION_SIZE_MAX));

BODY(LAUNCH_AUTHORIZED, launch_authorized,
    DIGEST(vm, launch_authorized.vm),
    NAME(name, launch_authorized.name),
    DIGEST(customer, launch_authorized.customer),
    VIEW(request, launch_authorized.request, 1, CORE_GUEST_REQUEST_SIZE_MAX),
    DIGEST(image, launch_authorized.image),
    PART(policy, launch_authorized.policy, vm_policy),
    FIXED(pseudonym, launch_authorized.pseudonym),
    VALUE(ticket_expiry_s, launch_authorized.ticket_expiry_s),
    VALUE(vcpu_count, launch_authorized.vcpu_count),
    VALUE(memory_size, launch_authorized.memory_size),
    VALUE(stays_stopped, launch_authorized.stays_stopped),
    VALUE(local_disk, launch_authorized.has_local_disk),
    VALUE(strict, launch_authorized.is_strict),
    OPTIONAL_DIGEST(predecessor, launch_authorized.predecessor),
    VALUE(exported_generation, launch_authorized.exported_generation),
    OPTIONAL_PART(guest, launch_authorized.guest, guest_launch, guest_launch_is_empty),
    PART_LIST(second_disks, launch_authorized.disks, launch_authorized.disk_count, new_disk, 0,
              SECOND_DISK_COUNT_MAX));
BODY(RESTART_AUTHORIZED, restart_authorized,
    DIGEST(vm, vm.vm),
    VALUE(accepts_rollback, vm.accepts_rollback),
    VIEW(rescue, vm.rescue, 0, CORE_RESCUE_BOOT_SIZE_MAX),
    OPTIONAL_DIGEST(rescue_image, vm.rescue_image),
    VALUE(start_generation, vm.start_generation),
    FIXED(pseudonym, vm.pseudonym));
BODY(KEY_REISSUED, key_reissued,
    DIGEST(vm, vm.vm),
    VALUE(destination, vm.destination));
BODY(LAUNCHED, launched,
    DIGEST(vm, vm.vm),
    DIGEST(measurement, vm.measurement),
    DIGEST(proof, vm.proof));
BODY(VM_STOP_REQUESTED, vm_stop_requested,
    DIGEST(vm, vm.vm),
    VALUE_IN(grace_ms, vm.grace_ms, 0, CORE_GRACE_MAX_MS),
    VALUE(waits_for_disk, vm.waits_for_disk));
BODY(VM_STOPPED, vm_stopped,
    DIGEST(vm, vm.vm),
    ENUM(cause, vm.cause, stop_causes),
    VALUE(saved_generation, vm.saved_generation),
    TEXT(detail, vm.detail),
    OPTIONAL_DIGEST(refused_disk, vm.refused.disk),
    TEXT(disk_refusal, vm.refused.name),
    VIEW(last_words, vm.last_words, 0, CORE_LAST_WORDS_SIZE_MAX),
    OPTIONAL_PART(disk, vm.disk, disk_state, disk_state_is_empty),
    OPTIONAL_PART(found, vm.found, disk_state, disk_state_is_empty),
    SECOND_STATES(vm.seconds),
    OPTIONAL_DIGEST(disk_id, vm.disk_id));
BODY(VM_SUSPEND_REQUESTED, vm_suspend_requested,
    DIGEST(vm, vm.vm),
    VALUE(resumes_by_itself, vm.resumes_by_itself));
BODY(SHUTDOWN_ANNOUNCED, shutdown_announced,
    DIGEST(vm, vm.vm),
    VALUE_IN(notice_s, vm.notice_s, 1, CORE_NOTICE_MAX_S),
    VALUE_IN(grace_ms, vm.grace_ms, 1, CORE_GRACE_MAX_MS));
BODY(SHUTDOWN_CANCELLED, shutdown_cancelled,
    DIGEST(vm, vm.vm));
BODY(SHUTDOWN_BEGUN, shutdown_begun,
    DIGEST(vm, vm.vm));
BODY(VM_SUSPEND_FAILED, vm_suspend_failed,
    DIGEST(vm, vm.vm),
    TEXT(detail, vm.detail));
BODY(VM_MEMORY_FOUND, vm_memory_found,
    DIGEST(vm, vm.vm),
    VALUE(saved_generation, vm.saved_generation));
BODY(VM_CPU_REPORTED, vm_cpu_reported,
    DIGEST(vm, vm.vm),
    VIEW(cpu, vm.cpu, 1, CPU_DESCRIPTION_SIZE_MAX));
BODY(VM_FENCED, vm_fenced,
    DIGEST(vm, vm.vm));
BODY(VM_DELETED, vm_deleted,
    DIGEST(vm, vm.vm),
    VALUE(keep_files, vm.keeps_files));
BODY(VM_READOPTED, vm_readopted,
    DIGEST(vm, vm.vm),
    FIXED(pseudonym, vm.pseudonym));
BODY(GRANT_ISSUED, grant_issued,
    DIGEST(vm, vm.vm));
BODY(GRANT_WITHDRAWN, grant_withdrawn,
    DIGEST(vm, vm.vm));
BODY(VM_LOCATED, vm_located,
    DIGEST(vm, vm.vm),
    VALUE(node, vm.node),
    FIXED(pseudonym, vm.pseudonym),
    VALUE(start_generation, vm.start_generation),
    OPTIONAL_PART(hardware, vm.hardware, vm_hardware, hardware_is_empty));
BODY(VM_RUN_RECALLED, vm_run_recalled,
    DIGEST(vm, vm.vm),
    FIXED(pseudonym, vm.pseudonym),
    VALUE(generation, vm.run.generation),
    VALUE(runs, vm.run.runs),
    VALUE(grant_generation, vm.run.grant_generation),
    VALUE(start_generation, vm.run.start_generation),
    VALUE(vcpu_count, vm.run.vcpu_count),
    VALUE(memory_size, vm.run.memory_size),
    VALUE(precedes_start, vm.run.precedes_start));
BODY(VM_NUMBERS_RECALLED, vm_numbers_recalled,
    DIGEST(vm, vm.vm),
    VALUE(allow_number, vm.allow_number),
    VALUE(reboot_number, vm.reboot_number));
BODY(VM_REBOOT_REQUESTED, vm_reboot_requested,
    DIGEST(vm, vm.vm),
    VALUE_IN(grace_ms, vm.grace_ms, 0, CORE_GRACE_MAX_MS),
    VALUE(waits_for_disk, vm.waits_for_disk));
BODY(VM_REBOOTED, vm_rebooted,
    DIGEST(vm, vm.vm),
    VALUE(number, vm.reboot_number));
BODY(VM_ALLOWED, vm_allowed,
    DIGEST(vm, vm.vm),
    NONEMPTY_TEXT(allow, vm.allow.text),
    OPTIONAL_DIGEST(team, vm.team),
    OPTIONAL_DIGEST(team_version, vm.team_version));
BODY(TEAM_DOCUMENT_SET, team_document_set,
    DIGEST(founder, team_document.founder),
    DIGEST_LIST(members, team_document.members, team_document.member_count),
    VIEW(content, team_document.content, 1, CORE_TEAM_DOCUMENT_SIZE_MAX),
    OPTIONAL_DIGEST(replaces, team_document.replaces));
BODY(POLICY_CHANGED, policy_changed,
    DIGEST(vm, policy_changed.vm),
    VALUE(number, policy_changed.number),
    VALUE(replaces, policy_changed.replaces),
    VIEW(signed_change, policy_changed.signed_change, 1, CORE_POLICY_CHANGE_SIZE_MAX),
    DIGEST(digest, policy_changed.digest),
    VALUE(has_boot_data, policy_changed.has_boot_data),
    NAME(name, policy_changed.name),
    PART(policy, policy_changed.policy, vm_policy),
    NAME_LIST(networks, policy_changed.networks, policy_changed.network_count,
              GUEST_CARD_COUNT_MAX));
BODY(OWNERS_CHANGED, owners_changed,
    VIEW(list, owners_changed.list, 1, OWNER_LIST_SIZE_MAX),
    VALUE(replaces, owners_changed.replaces),
    VALUE(is_anchored, owners_changed.is_anchored));
BODY(KEY_REPLACED, key_replaced,
    DIGEST(new_key, key_replaced.new_key));
BODY(VM_LABELED, vm_labeled,
    DIGEST(vm, vm.vm),
    VALUE(number, vm.labels_number),
    VIEW(labels, vm.labels, 1, CORE_LABELS_SIZE_MAX));
BODY(VM_REKEYED, vm_rekeyed,
    DIGEST(vm, vm.vm),
    VALUE_IN(step, vm.rekey_step, REKEY_BEGIN, REKEY_CANCEL),
    OPTIONAL_DIGEST(successor, vm.successor),
    VALUE_IN(grace_ms, vm.grace_ms, 0, CORE_GRACE_MAX_MS),
    VALUE(keep_files, vm.keeps_files),
    VIEW(origin, vm.origin, 0, VM_ORIGIN_BOX_SIZE),
    VIEW(heritage, vm.heritage, 0, BACKUP_HERITAGE_SIZE_MAX));
BODY(VM_RESIZED, vm_resized,
    DIGEST(vm, vm.vm),
    VALUE(vcpu_count, vm.vcpu_count),
    VALUE(memory_size, vm.memory_size));
BODY(COPY_DESTROYED, copy_destroyed,
    DIGEST(vm, vm.vm));
BODY(TOMBSTONES_PURGED, tombstones_purged,
    VALUE(horizon_s, tombstones_purged.horizon_s));

BODY(MIGRATION_AUTHORIZED, migration_authorized,
    DIGEST(vm, vm.vm),
    DIGEST(source_nonce, vm.source_nonce),
    DIGEST(destination_nonce, vm.destination_nonce),
    FIXED(pseudonym, vm.pseudonym),
    VALUE(lifetime_ms, vm.lifetime_ms),
    TEXT(cause, vm.detail));
BODY(MIGRATION_REPORTED, migration_reported,
    VALUE(migration, migration.migration),
    ENUM(role, migration.side, sides),
    DIGEST(session, migration.session),
    DIGEST(configuration, migration.configuration),
    OPTIONAL_PART(disk, migration.disk, disk_state, disk_state_is_empty),
    SECOND_STATES(migration.seconds));
BODY(MIGRATION_DONE, migration_done,
    VALUE(migration, migration.migration));
BODY(MIGRATION_ABORTED, migration_aborted,
    VALUE(migration, migration.migration),
    TEXT(reason, migration.reason));
BODY(RESUMED, resumed,
    DIGEST(vm, vm.vm));
BODY(OWNERSHIP_REVERTED, ownership_reverted,
    DIGEST(vm, vm.vm),
    FIXED(pseudonym, vm.pseudonym));

BODY(DISKS_OPENED, disks_opened,
    DIGEST(vm, vm.vm),
    PART(disk, vm.disk, disk_state),
    SECOND_STATES(vm.seconds),
    OPTIONAL_DIGEST(disk_id, vm.disk_id),
    VALUE(disk_generation, vm.disk_generation));
BODY(DISKS_NOTED, disks_noted,
    PART_LIST(notes, disks_noted.items, disks_noted.count, disk_note, 1, CORE_DISK_NOTE_COUNT_MAX));
BODY(DISK_ACCEPTED, disk_accepted,
    DIGEST(vm, vm.vm),
    PART(found, vm.found, disk_state),
    OPTIONAL_DIGEST(disk_id, vm.disk_id));
BODY(DISK_RESIZED, disk_resized,
    DIGEST(vm, vm.vm),
    VALUE(size, vm.disk_size),
    OPTIONAL_DIGEST(disk_id, vm.disk_id));
BODY(DISK_ERASED, disk_erased,
    DIGEST(vm, vm.vm));

BODY(SNAPSHOT_REQUESTED, snapshot_named,
    DIGEST(vm, vm.vm),
    NAME(name, vm.snapshot),
    OPTIONAL_DIGEST(disk_id, vm.disk_id),
    DIGEST_LIST(more_disk_ids, vm.more_disk_ids, vm.more_count));
BODY(SNAPSHOTS_REQUESTED, snapshots_requested,
    DIGEST(vm, vm.vm),
    NAME(name, vm.snapshot),
    DIGEST_LIST(disk_ids, vm.disk_ids, vm.disk_count));
BODY(VM_BACKUP_SCHEDULED, vm_backup_scheduled,
    DIGEST(vm, backup.vm),
    OPTIONAL_PART(plan, backup.plan, backup_plan, plan_is_empty),
    VIEW(destination, backup.destination, 0, BACKUP_DESTINATION_SIZE_MAX),
    OPTIONAL_DIGEST(salt, backup.salt),
    OPTIONAL_DIGEST(forgotten_place, backup.forgotten_place),
    VALUE(deletes_at_once, backup.deletes_at_once),
    VALUE(keeps_destination, backup.keeps_destination));
BODY(VM_BACKUP_REQUESTED, vm_backup_requested,
    DIGEST(vm, backup.vm),
    VALUE(is_full, backup.is_full));
BODY(VM_BACKUPS_REVIEWED, vm_backups_reviewed,
    DIGEST(vm, backup.vm),
    VALUE_IN(problem, backup.problem, 0, BACKUP_PROBLEM_COUNT - 1),
    TEXT(detail, backup.detail));
BODY(VM_BACKUP_BEGUN, vm_backup_begun,
    DIGEST(vm, backup.vm),
    OPTIONAL_DIGEST(salt, backup.salt));
BODY(VM_BACKUP_KEYS_RELEASED, vm_backup_keys_released,
    DIGEST(vm, backup.vm),
    VALUE_IN(time_s, backup.time_s, 1, UINT64_MAX));
BODY(VM_BACKUP_MADE, vm_backup_made,
    DIGEST(vm, backup.vm),
    VALUE_IN(time_s, backup.time_s, 1, UINT64_MAX),
    VALUE(stored_size, backup.stored_size),
    VALUE(is_authenticated, backup.is_authenticated),
    PART_LIST(bases, backup.bases, backup.base_count, backup_base, 1, DISK_SLOT_COUNT));
BODY(VM_BACKUP_FAILED, vm_backup_ended,
    DIGEST(vm, backup.vm),
    VALUE_IN(time_s, backup.time_s, 1, UINT64_MAX),
    NONEMPTY_TEXT(detail, backup.detail),
    VALUE(damaged_s, backup.damaged_s),
    VALUE(lacks_base, backup.is_full));
BODY(VM_BACKUP_REMOVED, vm_backup_ended,
    DIGEST(vm, backup.vm),
    VALUE_IN(time_s, backup.time_s, 1, UINT64_MAX),
    TEXT(detail, backup.detail),
    VALUE(damaged_s, backup.damaged_s),
    VALUE(lacks_base, backup.is_full));
static LAYOUT(restored_disk, struct restored_disk,
    DIGEST(id, id),
    PART(state, state, disk_state));
BODY(IN_PLACE_REQUESTED, in_place_requested,
    DIGEST(vm, in_place.vm),
    VALUE(time_s, in_place.time_s),
    NAME(snapshot, in_place.snapshot),
    PART_LIST(disks, in_place.disks, in_place.disk_count, restored_disk, 1, DISK_SLOT_COUNT),
    VIEW(chain, in_place.chain, 1, BACKUP_CHAIN_SIZE_MAX));
BODY(IN_PLACE_ENDED, in_place_ended,
    DIGEST(vm, in_place.vm),
    VALUE(number, in_place.number),
    TEXT(failure, in_place.failure));
BODY(SNAPSHOTS_EXPIRED, snapshots_expired,
    DIGEST(vm, in_place.vm));
BODY(SNAPSHOT_ASSIGNED, snapshot_numbered,
    DIGEST(vm, vm.vm),
    VALUE(number, vm.snapshot_number),
    OPTIONAL_DIGEST(disk_id, vm.disk_id));
BODY(SNAPSHOT_TAKEN, snapshot_taken,
    DIGEST(vm, vm.vm),
    VALUE(number, vm.snapshot_number),
    OPTIONAL_PART(disk, vm.disk, disk_state, disk_state_is_empty),
    OPTIONAL_DIGEST(disk_id, vm.disk_id));
BODY(SNAPSHOT_FAILED, snapshot_failed,
    DIGEST(vm, vm.vm),
    VALUE(number, vm.snapshot_number),
    TEXT(detail, vm.detail),
    OPTIONAL_DIGEST(disk_id, vm.disk_id));
BODY(SNAPSHOT_DELETED, snapshot_named,
    DIGEST(vm, vm.vm),
    NAME(name, vm.snapshot),
    OPTIONAL_DIGEST(disk_id, vm.disk_id),
    DIGEST_LIST(more_disk_ids, vm.more_disk_ids, vm.more_count));
BODY(SNAPSHOT_RESTORED, snapshot_named,
    DIGEST(vm, vm.vm),
    NAME(name, vm.snapshot),
    OPTIONAL_DIGEST(disk_id, vm.disk_id),
    DIGEST_LIST(more_disk_ids, vm.more_disk_ids, vm.more_count));
BODY(RESTORE_CANCELLED, restore_cancelled,
    DIGEST(vm, vm.vm),
    OPTIONAL_DIGEST(disk_id, vm.disk_id),
    DIGEST_LIST(more_disk_ids, vm.more_disk_ids, vm.more_count));
BODY(DISK_TIDIED, snapshot_numbered,
    DIGEST(vm, vm.vm),
    VALUE(number, vm.snapshot_number),
    OPTIONAL_DIGEST(disk_id, vm.disk_id));

BODY(DISK_ADDED, disk_added,
    DIGEST(vm, vm.vm),
    DIGEST(disk_id, vm.disk_id),
    NAME(name, vm.disk_name),
    VALUE(size, vm.disk_size),
    VIEW(deed, vm.deed, 1, CORE_DEED_SIZE_MAX),
    VIEW(owner_list, vm.owner_list, 0, OWNER_LIST_SIZE_MAX),
    VIEW(key_box, vm.key_box, CORE_KEY_BOX_SIZE, CORE_KEY_BOX_SIZE));
BODY(DISK_ATTACHED, disk_attached,
    DIGEST(vm, vm.vm),
    VALUE(accepts_rollback, vm.accepts_rollback),
    DIGEST(disk_id, vm.disk_id),
    VIEW(key_box, vm.key_box, CORE_KEY_BOX_SIZE, CORE_KEY_BOX_SIZE));
BODY(DISK_MOVE_REQUESTED, disk_move_requested,
    DIGEST(vm, vm.vm),
    DIGEST(disk_id, vm.disk_id));
BODY(DISK_MOVE_ENDED, disk_move_ended,
    DIGEST(disk_id, vm.disk_id),
    VALUE(disk_generation, vm.disk_generation),
    TEXT(detail, vm.detail));
BODY(DISKS_MOVED_TO_POOL, disks_moved_to_pool,
    DIGEST(vm, vm.vm),
    VALUE(move_number, vm.move_number));
BODY(ATTACH_FAILED, attach_failed,
    DIGEST(vm, vm.vm),
    DIGEST(disk_id, vm.disk_id),
    VALUE(disk_generation, vm.disk_generation),
    TEXT(detail, vm.detail));
BODY(DISK_DETACHED, disk_detached,
    DIGEST(vm, vm.vm),
    DIGEST(disk_id, vm.disk_id));
BODY(DETACH_REQUESTED, detach_requested,
    DIGEST(vm, vm.vm),
    DIGEST(disk_id, vm.disk_id),
    VALUE_IN(grace_ms, vm.grace_ms, 1, DETACH_GRACE_MAX_MS));
BODY(DISK_RELEASED, disk_released,
    DIGEST(vm, vm.vm),
    DIGEST(disk_id, vm.disk_id),
    VALUE(disk_generation, vm.disk_generation),
    OPTIONAL_PART(disk, vm.disk, disk_state, disk_state_is_empty));
BODY(DETACH_FAILED, detach_failed,
    DIGEST(vm, vm.vm),
    DIGEST(disk_id, vm.disk_id),
    VALUE(disk_generation, vm.disk_generation),
    TEXT(detail, vm.detail));
BODY(DISK_REMOVED, disk_removed,
    DIGEST(disk_id, vm.disk_id),
    VALUE(keep_files, vm.keeps_files));
BODY(SECOND_DISK_ERASED, second_disk_erased,
    DIGEST(disk_id, vm.disk_id),
    VALUE(disk_generation, vm.disk_generation));
BODY(DISK_INHERITED, disk_inherited,
    DIGEST(disk_id, vm.disk_id));
BODY(DISK_LOCATED, disk_located,
    DIGEST(id, disk_located.id),
    OPTIONAL_PART(state, disk_located.state, disk_state, disk_state_is_empty),
    OPTIONAL_PART(hardware, disk_located.hardware, vm_hardware, hardware_is_empty));
BODY(DISK_FOUND, disk_found,
    DIGEST(id, disk_found.id),
    VALUE(generation, disk_found.generation),
    VALUE(size, disk_found.size),
    OPTIONAL_PART(state, disk_found.state, disk_state, disk_state_is_empty),
    TEXT(storage, disk_found.storage),
    VIEW(allow, disk_found.allow, 0, FIREWALL_TEXT_LENGTH_MAX),
    VALUE(allow_number, disk_found.allow_number),
    VIEW(owner_list, disk_found.owner_list, 0, OWNER_LIST_SIZE_MAX),
    PART_LIST(snapshots, disk_found.snapshots, disk_found.snapshot_count, label_snapshot, 0,
              DISK_SNAPSHOT_COUNT_MAX),
    OPTIONAL_PART(hardware, disk_found.hardware, vm_hardware, hardware_is_empty),
    TEXT(name, disk_found.name.text),
    OPTIONAL_DIGEST(customer, disk_found.customer),
    OPTIONAL_DIGEST(second_key, disk_found.second_key),
    VIEW(deed, disk_found.deed, 0, CORE_DEED_SIZE_MAX),
    VIEW(origin, disk_found.origin, 0, CORE_ORIGIN_SIZE_MAX),
    VALUE(may_have_discards, disk_found.may_have_discards),
    VALUE(needs_closed_hosts, disk_found.needs_closed_hosts));

static LAYOUT(health_item, struct health_item,
    PROPERTY(property, property),
    PART(result, result, health_result),
    VIEW(details, details, 0, CORE_HEALTH_DETAILS_SIZE_MAX));

BODY(HEALTH_WATCHED, health_watched,
    DIGEST(vm, health_watched.vm),
    VALUE_IN(properties, health_watched.properties, 1, (1U << PROPERTY_COUNT) - 1),
    VALUE_IN(period_s, health_watched.period_s, 0, HEALTH_PERIOD_MAX_S),
    OPTIONAL_DIGEST(nonce, health_watched.nonce));
BODY(HEALTH_JUDGED, health_judged,
    DIGEST(vm, health_judged.vm),
    PART_LIST(items, health_judged.items, health_judged.count, health_item, 1, PROPERTY_COUNT),
    OPTIONAL_DIGEST(measurement, health_judged.measurement),
    VALUE(registration, health_judged.registration),
    OPTIONAL_PART(baseline, health_judged.baseline, kernel_baseline, baseline_is_empty));
BODY(HEALTH_PROFILED, health_profiled,
    DIGEST(vm, health_profiled.vm),
    PART(profile, health_profiled.profile, added_profile));
BODY(HEALTH_RESUMED, health_resumed,
    DIGEST(vm, vm.vm),
    VALUE_IN(grace_ms, vm.grace_ms, 0, HEALTH_GRACE_MAX_S * UINT64_C(1000)));

const struct command_body command_bodies[COMMAND_KIND_COUNT] = {
#define X(kind, name, rests, roles) {TCCP__LOG__COMMAND__KIND_##kind, kind##_layout},
    COMMAND_LIST(X)
#undef X
};

/* --- records --- */

LAYOUT(snapshot_header, struct registry,
    BY_HAND(format),
    VALUE(revision, revision),
    DIGEST(digest, digest),
    VALUE(time_s, time_s),
    VALUE(date_s, clock.now.date_s),
    VALUE(steady_s, clock.now.steady_s),
    VALUE(date_offset_s, clock.offset_s),
    VALUE(date_fell_at_s, clock.fell_at_s),
    VALUE(audit_size, audit.size),
    BY_HAND(audit_peaks),
    VALUE(next_raft_id, next_raft_id),
    VALUE(next_session, next_session),
    VALUE(next_node, next_node),
    VALUE(next_registration, next_registration),
    VALUE(next_migration, next_migration),
    VALUE(tombstone_horizon_s, tombstone_horizon_s),
    VALUE(stale_count, counters.stale),
    VALUE(renewal_count, counters.renewals),
    VALUE(refused_renewal_count, counters.refused_renewals),
    BY_HAND(level),
    VALUE(network_turn, network_turn),
    OPTIONAL_DIGEST(audit_salt, audit_salt),
    VALUE(audit_linked_from, audit_linked_from),
    VALUE(audit_pruned_before, audit_pruning.before),
    VALUE(audit_last_prune, audit_pruning.entry),
    VALUE(audit_last_purge, audit_last_purge));

LAYOUT(perimeter_record, struct perimeter,
    BYTES(root, root, 1, CORE_ROOT_SIZE_MAX),
    BYTES_LIST(successions, successions, succession_count, SNAPSHOT_RECORD_SIZE_MAX),
    BYTES(manifest, manifest, 0, SNAPSHOT_RECORD_SIZE_MAX),
    BYTES(endorsement, endorsement, 0, SNAPSHOT_RECORD_SIZE_MAX),
    VALUE(expired, expired),
    OPTIONAL_PART(lost, lost, lost_history, lost_is_empty),
    VALUE(unreviewed_s, unreviewed_s),
    VALUE(era, era),
    VALUE(manifest_version_min, manifest_version_min),
    VALUE(lost_epoch, lost_epoch),
    VALUE(handover_era, handover_era),
    VALUE(rollback_suspected_s, rollback_suspected_s),
    VALUE(backup_fetched_s, backup.fetched_s),
    VALUE(backup_epoch, backup.epoch),
    VALUE(backup_succession, backup.succession),
    VALUE(succession_epoch, succession_epoch),
    BYTES(former_seeds, former_seeds, 0, SNAPSHOT_RECORD_SIZE_MAX),
    VALUE(successor_epoch, successor.epoch),
    BYTES(successor_former_seeds, successor.former_seeds, 0, SNAPSHOT_RECORD_SIZE_MAX),
    BYTES(successor_closed_members, successor.closed_members, 0, SNAPSHOT_RECORD_SIZE_MAX),
    BYTES(closed_members, closed_members, 0, SNAPSHOT_RECORD_SIZE_MAX),
    BYTES(strict, strict, 0, SNAPSHOT_RECORD_SIZE_MAX),
    VALUE(strict_lapsed_epoch, strict_lapsed_epoch),
    BYTES(successor_strict, successor.strict, 0, SNAPSHOT_RECORD_SIZE_MAX),
    BYTES(recovery_order, recovery_order, 0, SNAPSHOT_RECORD_SIZE_MAX));

LAYOUT(member_record, struct member,
    VALUE_IN(raft_id, raft_id, 1, UINT64_MAX),
    NAME(name, name),
    TPM_NAME(ek_name, ek_name),
    TPM_NAME(ak_name, ak_name),
    DIGEST(key, key),
    PART(boot, boot, boot_counters),
    VALUE(joined_at_s, joined_at_s));

LAYOUT(user_record, struct user,
    NAME(name, name),
    ENUM(role, role, user_roles),
    BY_HAND(key),
    VALUE(from_manifest, from_manifest),
    VALUE(added_at_s, added_at_s),
    VALUE(decided, decided),
    VALUE(unreviewed_s, unreviewed_s),
    OPTIONAL_DIGEST(sponsor, sponsor));

static LAYOUT_OF(attribute, tccp__attribute, struct core_attribute,
    TEXT(key, key),
    TEXT(value, value));

LAYOUT(node_record, struct node,
    VALUE_IN(id, id, 1, UINT64_MAX),
    NAME(name, name),
    TPM_NAME(ek_name, ek_name),
    VALUE(in_manifest, in_manifest),
    NAME(policy_name, policy_name),
    DIGEST(policy, policy),
    VALUE(policy_since_s, policy_since_s),
    PART_LIST(attributes, attributes, attribute_count, attribute, 0, CORE_ATTRIBUTE_COUNT_MAX),
    VALUE(host_profile, host_profile),
    ENUM(standing, standing, node_standings),
    VALUE(cordoned, cordoned),
    TEXT(reason, reason),
    TEXT(detail, detail),
    OPTIONAL_PART(finding, finding, finding, finding_is_empty),
    VALUE(standing_since_s, standing_since_s),
    VALUE(standing_decided, standing_decided),
    VALUE(cordon_decided, cordon_decided),
    OPTIONAL_PART(host, host, host_resources, host_is_empty),
    OPTIONAL_DIGEST(cpu_id, host.cpu.id));

LAYOUT_OF(registration, tccp__log__node_record, struct registration,
    VALUE(registration, id),
    VALUE(lease_live, live),
    VALUE(lease_s, lease_s),
    VALUE(renewal, renewal),
    VALUE(registration_epoch, epoch),
    VALUE(registration_manifest_version, manifest_version),
    DIGEST(appraised_policy, policy),
    TPM_NAME(ak_name, ak_name),
    BY_HAND(tk_sign),
    FIXED(tk_kem, tk_kem),
    PART(boot, boot, boot_counters),
    VALUE(firmware_version, firmware_version),
    VALUE(ek_not_after_s, ek_not_after_s),
    VALUE_IN(traits, traits, 0, TRAITS_ALL),
    VALUE(failed_isolation, failed_isolation),
    OPTIONAL_PART(tenancy, tenancy, tenancy, tenancy_is_empty),
    BIT(keyed_migration, capabilities, CAPABILITY_KEYED_MIGRATION),
    OPTIONAL_PART(progress, progress, appraisal_progress, NULL),
    DIGEST(evidence, evidence),
    VALUE(registered_at_s, registered_at_s),
    VALUE(renewed_at_s, renewed_at_s));

LAYOUT(session_record, struct session,
    VALUE_IN(id, id, 1, UINT64_MAX),
    OPTIONAL_DIGEST(actor, actor),
    VALUE(highest, highest),
    BY_HAND(results),
    BY_HAND(slot_count));

LAYOUT(result_record, struct result,
    VALUE_IN(number, number, 1, UINT64_MAX),
    BY_HAND(kind),
    BY_HAND(verdict),
    VALUE(revision, revision),
    VALUE(leaf_index, leaf_index),
    VALUE(id, id),
    VALUE(generation, generation));

static LAYOUT(vm_place, struct vm_place,
    VALUE_IN(node, node, 1, UINT64_MAX),
    VALUE_IN(registration, registration, 1, UINT64_MAX));

static LAYOUT(card_record, struct vm_card,
    NAME(network, network),
    FIXED(mac, mac),
    IP_ADDRESS(ip4, addresses[FAMILY_IP4]),
    IP_ADDRESS(ip6, addresses[FAMILY_IP6]));

static LAYOUT(guest_record, struct vm_guest,
    PART(traits, traits, guest_traits),
    PART_LIST(cards, cards, card_count, card_record, 0, GUEST_CARD_COUNT_MAX),
    VALUE(cards_held_until_s, cards_held_until_s),
    STRING(allow, allow, FIREWALL_TEXT_LENGTH_MAX),
    VALUE(allow_number, allow_number),
    VALUE_IN(stop_grace_ms, stop_grace_ms, 0, CORE_GRACE_MAX_MS),
    VALUE(reboot_requested, reboot_requested),
    VALUE(reboot_number, reboot_number),
    VALUE_IN(reboot_grace_ms, reboot_grace_ms, 0, CORE_GRACE_MAX_MS),
    VALUE(waits_for_disk, waits_for_disk),
    VALUE(rebooted_at_s, rebooted_at_s),
    BYTES(last_words, last_words, 0, CORE_LAST_WORDS_SIZE_MAX));

static LAYOUT(disk_leftover, struct disk_leftover,
    VALUE_IN(node, node, 1, UINT64_MAX),
    VALUE_IN(size, size, 1, (DISK_SNAPSHOT_COUNT_MAX + 1) * DISK_SIZE_MAX),
    VALUE(generation, generation));

static LAYOUT(disk_record, struct disk,
    TEXT(storage, storage),
    VALUE(node, node),
    OPTIONAL_PART(state, state, disk_state, disk_state_is_empty),
    VALUE(opening, is_opening),
    OPTIONAL_PART(found, found, disk_state, disk_state_is_empty),
    VALUE(to_erase, is_to_erase),
    PART_LIST(leftovers, leftovers, leftover_count, disk_leftover, 0, DISK_LEFTOVER_COUNT_MAX),
    VALUE(spare, spare),
    VALUE(keep_files, keeps_files));

static LAYOUT(suspension_record, struct vm_suspension,
    VALUE_IN(phase, phase, 0, SUSPENSION_DISCARDED),
    VALUE_IN(wake, wake, 0, WAKE_AFTER_SHUTDOWN),
    VALUE(size, size),
    VALUE_IN(largest_size, largest_size, 0, DISK_SIZE_MAX),
    VALUE_IN(doubt, doubt, 0, DOUBT_LAST_RUN),
    VALUE(former_start, former_start),
    VALUE(former_grant, former_grant));

static LAYOUT(disk_snapshot, struct vm_snapshot,
    NAME(name, name),
    ENUM(status, status, snapshot_statuses),
    VALUE_IN(number, number, 1, UINT64_MAX),
    VALUE(taker, taker),
    OPTIONAL_PART(state, state, disk_state, disk_state_is_empty),
    VALUE(size, size),
    VALUE(time_s, time_s),
    TEXT(detail, detail),
    VALUE(expires_s, expires_s),
    VALUE(is_thin, is_thin));

static LAYOUT(deleted_snapshot, struct deleted_snapshot,
    VALUE_IN(number, number, 1, UINT64_MAX));

static LAYOUT(disk_snapshots, struct vm_snapshots,
    PART_LIST(items, items, count, disk_snapshot, 0, DISK_SNAPSHOT_COUNT_MAX),
    VALUE(last_number, last_number),
    VALUE(untidy_below, untidy_below),
    VALUE(tidy_below, tidy_below),
    VALUE(restore, restore),
    VALUE(unconfirmed_below, unconfirmed_below),
    VALUE(begun_restore, begun_restore),
    VALUE(tpm_snapshot, tpm_snapshot),
    VALUE(tpm_sequence, tpm_sequence),
    PART_LIST(deleted, deleted, deleted_count, deleted_snapshot, 0, DISK_SNAPSHOT_COUNT_MAX),
    OPTIONAL_PART(before_restore, before_restore, disk_state, disk_state_is_empty));

static LAYOUT(health_watch, struct health_watch,
    PROPERTY(property, property),
    VALUE_IN(period_s, period_s, 0, HEALTH_PERIOD_MAX_S),
    OPTIONAL_DIGEST(nonce, nonce),
    VALUE(in_a_row, in_a_row),
    OPTIONAL_PART(last, last, health_result, result_is_empty),
    BYTES(details, details, 0, CORE_HEALTH_DETAILS_SIZE_MAX),
    VALUE(sequence, sequence),
    VALUE(generation, generation),
    VALUE(time_s, time_s),
    OPTIONAL_DIGEST(measurement, measurement),
    FIXED(pseudonym, pseudonym));

static LAYOUT(health_event, struct health_event,
    PROPERTY(property, property),
    VERDICT(verdict, verdict),
    RESPONSE(response, response),
    VALUE(sequence, sequence),
    VALUE(time_s, time_s),
    TEXT(findings, findings));

static LAYOUT(health_record, struct vm_health,
    VALUE(sequence, sequence),
    PART_LIST(watches, watches, watch_count, health_watch, 0, PROPERTY_COUNT),
    PART_LIST(events, events, event_count, health_event, 0, HEALTH_EVENT_COUNT_MAX),
    RESPONSE(response, response),
    PROPERTY(cause, cause),
    VALUE(grace_until_s, grace_until_s),
    OPTIONAL_PART(baseline, baseline, kernel_baseline, baseline_is_empty),
    OPTIONAL_PART(profile, profile, added_profile, profile_is_empty),
    VALUE(exposed_generation, exposed_generation));

static LAYOUT(vm_action, struct vm_action,
    ENUM(kind, kind, action_kinds),
    VALUE(time_s, time_s),
    OPTIONAL_DIGEST(actor, actor),
    TEXT(user, user),
    VALUE(by_operator, by_operator));

static LAYOUT(vm_rekey_record, struct vm_rekey,
    VALUE_IN(phase, phase, REKEY_OLD_FROZEN, REKEY_NEW_ACTIVE),
    OPTIONAL_DIGEST(peer, peer),
    VALUE(was_running, was_running));

static LAYOUT(shutdown_record, struct vm_shutdown,
    VALUE(date_s, at.date_s),
    VALUE_IN(steady_s, at.steady_s, 1, UINT64_MAX),
    VALUE_IN(grace_ms, grace_ms, 1, CORE_GRACE_MAX_MS),
    VALUE(has_begun, has_begun));

static LAYOUT(vm_recall, struct vm_recall,
    VALUE(policy_decided, policy_decided),
    VALUE(hold_decided, hold_decided),
    VALUE(deletion_decided, deletion_decided),
    VALUE(was_deleted, was_deleted),
    VALUE(firewall_partial, is_firewall_partial));

static LAYOUT(kept_backup, struct kept_backup,
    VALUE(date_s, began.date_s),
    VALUE(steady_s, began.steady_s),
    VALUE(lag_s, lag_s),
    VALUE(spared_until_s, spared_until_s),
    VALUE(was_requested, was_requested),
    VALUE(is_authenticated, is_authenticated),
    VALUE(is_damaged, is_damaged),
    VALUE(place, place),
    VALUE(time_s, time_s),
    VALUE(stored_size, stored_size),
    VALUE(is_full, is_full));

static LAYOUT(backup_place, struct backup_place,
    VALUE(number, number),
    DIGEST(id, id),
    BYTES(destination, destination, 0, BACKUP_DESTINATION_SIZE_MAX),
    TEXT(name, name),
    OPTIONAL_DIGEST(salt, salt),
    DIGEST(vm, vm),
    VALUE(is_login_exposed, is_login_exposed),
    VALUE(removal_has_failed, removal_has_failed));

static LAYOUT(expired_backup, struct expired_backup,
    VALUE(place, place),
    VALUE_IN(time_s, time_s, 1, UINT64_MAX));

static LAYOUT(backup_attempt, struct backup_attempt,
    VALUE(date_s, began.date_s),
    VALUE(steady_s, began.steady_s),
    VALUE_IN(time_s, time_s, 1, UINT64_MAX),
    VALUE(answers, answers),
    VALUE_IN(disk_count, disk_count, 1, DISK_SLOT_COUNT),
    VALUE(cut_generation, cut_generation),
    VALUE(keyed_registration, keyed_registration),
    VALUE(is_interrupted, is_interrupted));

static LAYOUT(vm_backups_record, struct vm_backups,
    OPTIONAL_PART(plan, plan, backup_plan, plan_is_empty),
    BYTES(destination, destination, 0, BACKUP_DESTINATION_SIZE_MAX),
    OPTIONAL_DIGEST(chosen_by, chosen_by),
    TEXT(name, name),
    VALUE(place, place),
    OPTIONAL_DIGEST(salt, salt),
    VALUE(needs_salt, needs_salt),
    PART_LIST(earlier, earlier, earlier_count, backup_place, 0, BACKUP_EARLIER_PLACE_COUNT_MAX),
    BYTES(predecessors, predecessors, 0, BACKUP_PREDECESSORS_SIZE_MAX),
    VALUE(planned_at_s, planned_at_s),
    VALUE_IN(reported_problem, reported_problem, 0, BACKUP_PROBLEM_COUNT - 1),
    PART_LIST(kept, kept, kept_count, kept_backup, 0, CORE_BACKUP_COUNT_MAX),
    PART_LIST(expired, expired, expired_count, expired_backup, 0, CORE_BACKUP_COUNT_MAX),
    VALUE(removal_has_failed, removal_has_failed),
    PART_LIST(bases, bases, base_count, backup_base, 0, DISK_SLOT_COUNT),
    OPTIONAL_PART(attempt, attempt, backup_attempt, attempt_is_empty),
    VALUE(last_s, last_s),
    VALUE(requested, requested),
    VALUE(answered, answered),
    VALUE(wants_full, wants_full),
    VALUE(needs_copies, needs_copies),
    VALUE(failure_count, failure_count),
    VALUE(failed_at_s, failed_at_s),
    TEXT(failure, failure));

static LAYOUT(in_place_record, struct in_place_restore,
    VALUE_IN(number, number, 1, UINT64_MAX),
    VALUE(time_s, time_s),
    TEXT(snapshot, snapshot),
    PART_LIST(disks, disks, disk_count, restored_disk, 0, DISK_SLOT_COUNT),
    BYTES(chain, chain, 0, BACKUP_CHAIN_SIZE_MAX),
    TEXT(failure, failure));

LAYOUT(vm_record, struct vm,
    DIGEST(id, id),
    ENUM(state, state, vm_states),
    VALUE(generation, generation),
    VALUE(granted_generation, granted_generation),
    VALUE(start_generation, start_generation),
    VALUE(missed_generation, missed_generation),
    BYTES(labels, labels, 0, CORE_LABELS_SIZE_MAX),
    VALUE(labels_number, labels_number),
    OPTIONAL_PART(rekey, rekey, vm_rekey_record, rekey_is_empty),
    OPTIONAL_PART(shutdown, shutdown, shutdown_record, shutdown_is_empty),
    BYTES(origin, origin, 0, VM_ORIGIN_BOX_SIZE),
    OPTIONAL_PART(backups, backups, vm_backups_record, backups_are_empty),
    OPTIONAL_PART(in_place, in_place, in_place_record, in_place_is_empty),
    NAME(name, name),
    DIGEST(customer, customer),
    DIGEST(image, image),
    OPTIONAL_DIGEST(launch_key, launch_key),
    BYTES(owner_list, disk.owners.list, 0, OWNER_LIST_SIZE_MAX),
    BYTES(owner_table, disk.owners.table, 0, OWNER_TABLE_SIZE_MAX),
    BYTES(former_owners, disk.owners.former, 0, FORMER_OWNERS_SIZE_MAX),
    BYTES(request, request, 0, CORE_GUEST_REQUEST_SIZE_MAX),
    PART(policy, policy, vm_policy),
    BYTES(policy_change, policy_change, 0, CORE_POLICY_CHANGE_SIZE_MAX),
    VALUE(policy_number, policy_number),
    VALUE(forgotten_policy_number, forgotten_policy_number),
    VALUE(has_changed_boot_data, has_changed_boot_data),
    OPTIONAL_DIGEST(refused_disk, refused.disk),
    TEXT(disk_refusal, refused.name),
    VALUE(made_mark, disk.marks.made),
    VALUE(accepted_mark, disk.marks.accepted),
    BYTES(rescue, rescue, 0, CORE_RESCUE_BOOT_SIZE_MAX),
    OPTIONAL_DIGEST(rescue_image, rescue_image),
    OPTIONAL_PART(recall, recall, vm_recall, recall_is_empty),
    FIXED(pseudonym, pseudonym),
    VALUE(ticket_expiry_s, ticket_expiry_s),
    VALUE(vcpu_count, vcpu_count),
    VALUE(memory_size, memory_size),
    OPTIONAL_PART(owner, owner, vm_place, place_is_empty),
    OPTIONAL_PART(peer, peer, vm_place, place_is_empty),
    VALUE(peer_complete, peer_complete),
    FIXED(peer_pseudonym, peer_pseudonym),
    VALUE(stop_requested, stop_requested),
    VALUE(release_count, release_count),
    VALUE(last_entry, last_entry),
    VALUE(deletion_rank, deletion_rank),
    VALUE(epoch, epoch),
    OPTIONAL_DIGEST(measurement, measurement),
    OPTIONAL_DIGEST(proof, proof),
    VALUE(changed_at_s, changed_at_s),
    VALUE(lost_with_node, lost_with_node),
    VALUE(failure_count, failure_count),
    VALUE(strict, disk.is_strict),
    TEXT(detail, detail),
    VALUE(migration, migration),
    BY_HAND(reported),
    OPTIONAL_DIGEST(session, session),
    OPTIONAL_DIGEST(configuration, configuration),
    OPTIONAL_DIGEST(source_nonce, source_nonce),
    OPTIONAL_DIGEST(destination_nonce, destination_nonce),
    VALUE(lifetime_ms, lifetime_ms),
    VALUE(last_migration, last_migration),
    VALUE(last_migration_done, last_migration_done),
    OPTIONAL_PART(health, health, health_record, health_is_empty),
    OPTIONAL_PART(suspension, suspension, suspension_record, suspension_is_empty),
    OPTIONAL_DIGEST(cpu_id, cpu.id),
    PART_LIST(actions, actions, action_count, vm_action, 0, ACTION_KIND_COUNT),
    OPTIONAL_PART(guest, guest, guest_record, guest_is_empty),
    OPTIONAL_PART(disk, disk, disk_record, disk_is_empty),
    OPTIONAL_PART(snapshots, disk.snapshots, disk_snapshots, snapshots_are_empty));

LAYOUT(second_disk_record, struct disk,
    DIGEST(id, id),
    NAME(name, name),
    DIGEST(customer, customer),
    OPTIONAL_DIGEST(second_key, second_key),
    BYTES(owner_list, owners.list, 0, OWNER_LIST_SIZE_MAX),
    BYTES(owner_table, owners.table, 0, OWNER_TABLE_SIZE_MAX),
    BYTES(former_owners, owners.former, 0, FORMER_OWNERS_SIZE_MAX),
    BYTES(deed, deed, 0, CORE_DEED_SIZE_MAX),
    VALUE(size, size),
    VALUE_IN(generation, generation, 1, UINT64_MAX),
    FLAT_PART(disk, disk_record),
    OPTIONAL_PART(snapshots, snapshots, disk_snapshots, snapshots_are_empty),
    OPTIONAL_DIGEST(vm, vm_id),
    VALUE_IN(slot, slot, 0, SECOND_DISK_COUNT_MAX),
    BYTES(key_box, key_box, 0, CORE_KEY_BOX_SIZE),
    VALUE(held_until_s, held_until_s),
    VALUE(changed_at_s, changed_at_s),
    TEXT(detail, detail),
    BYTES(origin, origin, 0, CORE_ORIGIN_SIZE_MAX),
    VALUE(destination, destination),
    VALUE_IN(detach_grace_ms, detach_grace_ms, 0, DETACH_GRACE_MAX_MS),
    VALUE(shares_name, shares_name),
    TEXT(last_vm_name, last_vm_name),
    VALUE(made_mark, marks.made),
    VALUE(accepted_mark, marks.accepted),
    VALUE(may_have_discards, may_have_discards),
    VALUE(strict, is_strict),
    VALUE_IN(hosts, hosts, 0, DISK_HOSTS_CLOSED));

LAYOUT(network_record, struct network,
    PART(settings, settings, network_settings),
    VALUE_IN(number, number, 0, UINT16_MAX),
    VALUE_IN(last_card, last_card, 0, NETWORK_CARD_COUNT_MAX),
    IP_ADDRESS(last_ip4, last_addresses[FAMILY_IP4]),
    IP_ADDRESS(last_ip6, last_addresses[FAMILY_IP6]));

/* clang-format on */
