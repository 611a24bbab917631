#include "tcd/state/event.h"

#include "lib/base/text.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/tenant/owner_lists.h"

#include <string.h>

/* A kind without a row is described by the words of its name. */
static const struct {
    const char *phrase;
    enum { NORMAL, WARNING, ROUTINE } weight;
} kinds[COMMAND_KIND_COUNT + 1] = {
    [COMMAND_PERIMETER_ADOPTED] = {"the cluster was founded", NORMAL},
    [COMMAND_MANIFEST_APPLIED] = {"a manifest was applied", NORMAL},
    [COMMAND_ENDORSEMENT_APPLIED] = {"an endorsement was applied", NORMAL},
    [COMMAND_SUCCESSION_APPLIED] = {"the key holders have changed", NORMAL},
    [COMMAND_MANIFEST_EXPIRED] = {"the manifest has expired", WARNING},
    [COMMAND_MEMBER_JOINED] = {"joined the coordinator", NORMAL},
    [COMMAND_MEMBER_REMOVED] = {"left the coordinator", NORMAL},
    [COMMAND_AUDIT_NOTE] = {"note", NORMAL},
    [COMMAND_AUDIT_PRUNED] = {"the audit log was pruned", WARNING},
    [COMMAND_USER_ADDED] = {"added", NORMAL},
    [COMMAND_USER_REMOVED] = {"removed", NORMAL},
    [COMMAND_NODE_CORDONED] = {"placement changed", NORMAL},
    [COMMAND_NODE_REVOKED] = {"revoked", WARNING},
    [COMMAND_REFERENCE_CHUNK] = {"a reference set was uploaded", NORMAL},
    [COMMAND_LEVEL_RAISED] = {"the command level was raised", NORMAL},
    [COMMAND_RECOVERED] = {"the cluster was recovered", WARNING},
    [COMMAND_FACTS_RECALLED] = {"a decision that the recovery had lost was restored", WARNING},
    [COMMAND_RECOVERY_ACKNOWLEDGED] = {"acknowledged the recovery", NORMAL},
    [COMMAND_ROLLBACK_SUSPECTED] = {"the members may have been rolled back", WARNING},
    [COMMAND_NETWORK_ADDED] = {"added", NORMAL},
    [COMMAND_NETWORK_REMOVED] = {"removed", NORMAL},
    [COMMAND_NODE_REGISTERED] = {"attested and registered", NORMAL},
    [COMMAND_LEASE_EXPIRED] = {"lost its lease", WARNING},
    [COMMAND_NODE_QUARANTINED] = {"quarantined", WARNING},
    [COMMAND_LAUNCH_AUTHORIZED] = {"launching", NORMAL},
    [COMMAND_RESTART_AUTHORIZED] = {"starting", NORMAL},
    [COMMAND_LAUNCHED] = {"running", NORMAL},
    [COMMAND_VM_STOP_REQUESTED] = {"stopping", NORMAL},
    [COMMAND_VM_STOPPED] = {"stopped", NORMAL},
    [COMMAND_VM_FENCED] = {"its node did not return in time", WARNING},
    [COMMAND_VM_DELETED] = {"deleted", NORMAL},
    [COMMAND_VM_READOPTED] = {"its node has registered again", NORMAL},
    [COMMAND_GRANT_WITHDRAWN] = {"paused", WARNING},
    [COMMAND_VM_LOCATED] = {"located after the recovery", NORMAL},
    [COMMAND_VM_RUN_RECALLED] = {"its node knows of a run that a rollback has undone", WARNING},
    [COMMAND_VM_NUMBERS_RECALLED] = {"a rollback has undone a firewall change or a reboot",
                                     WARNING},
    [COMMAND_DISK_LOCATED] = {NULL, ROUTINE},
    [COMMAND_VM_REBOOT_REQUESTED] = {"rebooting", NORMAL},
    [COMMAND_VM_REBOOTED] = {"rebooted", NORMAL},
    [COMMAND_VM_ALLOWED] = {"firewall changed", NORMAL},
    [COMMAND_VM_LABELED] = {"labels changed", NORMAL},
    [COMMAND_TEAM_DOCUMENT_SET] = {NULL, ROUTINE},
    [COMMAND_POLICY_CHANGED] = {"policy changed", NORMAL},
    [COMMAND_OWNERS_CHANGED] = {"owners changed", NORMAL},
    [COMMAND_KEY_REPLACED] = {"has a new key", NORMAL},
    [COMMAND_VM_REKEYED] = {"rekey", NORMAL},
    [COMMAND_VM_RESIZED] = {"resized", NORMAL},
    [COMMAND_VM_SUSPEND_REQUESTED] = {"suspending", NORMAL},
    [COMMAND_VM_SUSPEND_FAILED] = {"the suspension failed", WARNING},
    [COMMAND_VM_MEMORY_FOUND] = {"resuming from the memory that was found on its disk", NORMAL},
    [COMMAND_SHUTDOWN_ANNOUNCED] = {"a shutdown for maintenance was announced", WARNING},
    [COMMAND_SHUTDOWN_CANCELLED] = {"the announced shutdown was cancelled", NORMAL},
    [COMMAND_SHUTDOWN_BEGUN] = {"shutting down for maintenance", NORMAL},
    [COMMAND_MIGRATION_AUTHORIZED] = {"migrating", NORMAL},
    [COMMAND_MIGRATION_DONE] = {"migrated", NORMAL},
    [COMMAND_MIGRATION_ABORTED] = {"migration aborted", WARNING},
    [COMMAND_RESUMED] = {"running again", NORMAL},
    [COMMAND_OWNERSHIP_REVERTED] = {"returned to the source of its migration", WARNING},
    [COMMAND_SNAPSHOT_FAILED] = {"snapshot failed", WARNING},
    [COMMAND_VM_BACKUP_SCHEDULED] = {"backup schedule changed", NORMAL},
    [COMMAND_VM_BACKUP_REQUESTED] = {NULL, ROUTINE},
    [COMMAND_VM_BACKUP_BEGUN] = {"backup due", NORMAL},
    [COMMAND_VM_BACKUP_KEYS_RELEASED] = {NULL, ROUTINE},
    [COMMAND_VM_BACKUP_MADE] = {"backed up", NORMAL},
    [COMMAND_VM_BACKUP_FAILED] = {"backup failed", WARNING},
    [COMMAND_VM_BACKUP_REMOVED] = {"old backup expired", NORMAL},
    [COMMAND_IN_PLACE_REQUESTED] = {"restoring a backup in place", NORMAL},
    [COMMAND_IN_PLACE_ENDED] = {"the restore in place has ended", NORMAL},
    [COMMAND_SNAPSHOTS_EXPIRED] = {"replaced disk expired", NORMAL},
    [COMMAND_VM_BACKUPS_REVIEWED] = {"backups need attention", WARNING},
    [COMMAND_ATTACH_FAILED] = {"the disk could not be attached", WARNING},
    [COMMAND_DETACH_REQUESTED] = {"detaching a disk", NORMAL},
    [COMMAND_DISK_RELEASED] = {"disk detached", NORMAL},
    [COMMAND_DETACH_FAILED] = {"the disk could not be detached", WARNING},
    [COMMAND_DISK_MOVE_REQUESTED] = {"moving to another node", NORMAL},
    [COMMAND_DISK_MOVE_ENDED] = {"the move has ended", NORMAL},
    [COMMAND_DISKS_MOVED_TO_POOL] = {"disks moved into the Ceph pool", NORMAL},
    [COMMAND_SECOND_DISK_ERASED] = {"erased", NORMAL},
    [COMMAND_HEALTH_WATCHED] = {"health subscription changed", NORMAL},
    [COMMAND_HEALTH_JUDGED] = {"health checked", NORMAL},
    [COMMAND_HEALTH_RESUMED] = {"resumed by an owner", NORMAL},
    [COMMAND_HEALTH_PROFILED] = {"kernel profile set", NORMAL},
    [COMMAND_KEY_REISSUED] = {NULL, ROUTINE},
    [COMMAND_GRANT_ISSUED] = {NULL, ROUTINE},
    [COMMAND_COPY_DESTROYED] = {NULL, ROUTINE},
    [COMMAND_TOMBSTONES_PURGED] = {NULL, ROUTINE},
    [COMMAND_MIGRATION_REPORTED] = {NULL, ROUTINE},
    [COMMAND_DISKS_OPENED] = {NULL, ROUTINE},
    [COMMAND_SNAPSHOT_ASSIGNED] = {NULL, ROUTINE},
    [COMMAND_DISK_TIDIED] = {NULL, ROUTINE},
    [COMMAND_DISK_INHERITED] = {NULL, ROUTINE},
};

/* Of the subjects that an entry has, the first in this order is that of its event. */
enum event_subject {
    ABOUT_VM,
    ABOUT_DISK,
    ABOUT_NODE,
    ABOUT_MEMBER,
    ABOUT_USER,
    ABOUT_NETWORK,
    ABOUT_CUSTOMER,
    ABOUT_COUNT
};

/* The subjects come first. Names are padded with zeroes, so that each compares as one word. */
enum { FIELD_NAME_LENGTH_MAX = 8 };
static const struct {
    char name[FIELD_NAME_LENGTH_MAX + 1];
    const char *label; /* The text shows it before the value. */
} known_fields[] = {
    [ABOUT_VM] = {"vm", NULL},
    [ABOUT_DISK] = {"disk", NULL},
    [ABOUT_NODE] = {"node", NULL},
    [ABOUT_MEMBER] = {"member", NULL},
    [ABOUT_USER] = {"user", NULL},
    [ABOUT_NETWORK] = {"network", NULL},
    [ABOUT_CUSTOMER] = {"customer", NULL},
    {"snapshot", NULL},
    {"property", NULL},
    {"verdict", NULL},
    {"response", NULL},
    {"reason", NULL},
    {"cause", NULL},
    {"detail", NULL},
    {"text", NULL},
    {"version", "manifest version"},
    {"epoch", "epoch"},
    {"level", "level"},
    {"role", "role"},
    {"cordoned", "cordoned"},
    {"vcpus", "vcpus"},
    {"period", "period"},
    {"allow", "allow"},
};

enum command_kind event_command_of(const struct audit_entry *entry, enum command_kind cause)
{
    enum command_kind kind = 0;

    if (view_equal(entry->kind, view_string(command_kind_name(cause)))) {
        return cause;
    }
    while (kind < COMMAND_KIND_COUNT &&
           !view_equal(entry->kind, view_string(command_kind_name(kind)))) {
        kind++;
    }
    return kind;
}

bool event_is_routine(enum command_kind kind)
{
    return kinds[kind].weight == ROUTINE;
}

static struct core_name name_of(struct view text)
{
    struct core_name name = {0};

    if (text.size > 0) {
        memcpy(name.text, text.data,
               text.size < sizeof name.text ? text.size : sizeof name.text - 1);
    }
    return name;
}

/* A text that is too long is cut between two UTF-8 characters, and ends with dots. */
static void text_add(struct cluster_event *event, const char *separator, struct view more)
{
    const size_t most = EVENT_TEXT_SIZE - sizeof "...";
    size_t used = strlen(event->text), size = more.size;

    if (size == 0 || used + strlen(separator) >= most) {
        return;
    }
    memcpy(event->text + used, separator, strlen(separator) + 1);
    used += strlen(separator);
    if (size > most - used) {
        size = most - used;
        while (size > 0 && (more.data[size] & 0xc0) == 0x80) {
            size--;
        }
        memcpy(event->text + used + size, "...", sizeof "...");
    }
    memcpy(event->text + used, more.data, size);
}

static size_t field_find(struct view name)
{
    char padded[FIELD_NAME_LENGTH_MAX] = {0};
    size_t i = 0;

    if (name.size == 0 || name.size > sizeof padded) {
        return ARRAY_SIZE(known_fields);
    }
    memcpy(padded, name.data, name.size);
    while (i < ARRAY_SIZE(known_fields) &&
           memcmp(padded, known_fields[i].name, sizeof padded) != 0) {
        i++;
    }
    return i;
}

/* Every member does this for every entry, so one pass makes the text and finds the subjects. */
static void fields_read(struct cluster_event *event, const char *phrase,
                        const struct audit_entry *entry, struct view subjects[ABOUT_COUNT])
{
    struct reader fields = reader_of(entry->fields);
    const char *separator = ": ";
    struct view name, value;

    text_add(event, "", phrase ? view_string(phrase) : entry->kind);
    for (char *at = event->text; !phrase && (at = strchr(at, '-'));) {
        *at = ' ';
    }
    while (audit_fields_next(&fields, &name, &value)) {
        const size_t field = field_find(name);

        if (field < ABOUT_COUNT) {
            subjects[field] = subjects[field].size > 0 ? subjects[field] : value;
        } else if (field < ARRAY_SIZE(known_fields) && value.size > 0) {
            if (known_fields[field].label) {
                text_add(event, separator, view_string(known_fields[field].label));
                separator = " ";
            }
            text_add(event, separator, value);
            separator = ", ";
        }
    }
}

/* The beginning of the key id stands for a user who has been removed. */
static struct core_name user_name(const struct registry *registry, const struct digest *key_id)
{
    const struct user *user = registry_user_by_key(registry, key_id);

    return user ? user->name : name_of(view_string(hex_short(digest_view(key_id)).text));
}

static void owners_set(struct cluster_event *event, const struct disk *disk)
{
    if (disk->owners.table.size == 0) {
        event->owners[0] = disk->customer;
        event->owners[1] = disk->second_key;
    }
}

static void subject_set_vm(struct cluster_event *event, const struct registry *registry,
                           const struct vm *vm)
{
    const struct node *node = registry_node(registry, vm->owner.node);

    event->subject_type = "vm";
    event->subject = vm->name;
    event->subject_id = vm->id;
    owners_set(event, &vm->disk);
    if (node) {
        event->node = node->name;
    }
}

static void subject_set_disk(struct cluster_event *event, const struct disk *disk)
{
    event->subject_type = "disk";
    event->subject = disk->name;
    event->subject_id = disk->id;
    owners_set(event, disk);
}

static void subject_set_other(struct cluster_event *event, const struct registry *registry,
                              const struct audit_entry *entry,
                              const struct view subjects[ABOUT_COUNT])
{
    struct digest customer;

    for (enum event_subject about = ABOUT_VM; about < ABOUT_CUSTOMER; about++) {
        if (subjects[about].size > 0) {
            event->subject_type = known_fields[about].name;
            event->subject = name_of(subjects[about]);
            return;
        }
    }
    if (subjects[ABOUT_CUSTOMER].size == 0) {
        return;
    }
    customer = audit_entry_digest(entry, "customer");
    if (!digest_is_zero(&customer)) {
        event->subject_type = "user";
        event->subject = user_name(registry, &customer);
    }
}

void event_from_entry(const struct registry *registry, const struct audit_entry *entry,
                      enum command_kind kind, enum refusal_code verdict,
                      struct cluster_event *ret_event)
{
    const struct vm *vm = digest_is_zero(&entry->vm) ? NULL : registry_vm(registry, &entry->vm);
    const bool is_loss =
        (kind == COMMAND_VM_STOPPED || kind == COMMAND_VM_LOCATED) && vm && vm->state == VM_LOST;
    struct view subjects[ABOUT_COUNT] = {{0}};
    const struct disk *disk = NULL;
    struct digest actor;

    *ret_event = (struct cluster_event){
        .era = registry_perimeter(registry)->era,
        .index = entry->index,
        .revision = entry->revision,
        .time_s = audit_entry_number(entry, "date") ?: entry->time_s,
        .kind = name_of(entry->kind),
        .refusal = verdict,
        .subject_type = "perimeter",
    };
    if (digest_of_view(entry->actor, &actor) == STATUS_OK) {
        ret_event->actor = user_name(registry, &actor);
    }
    /* The detail of a refusal may name a node, so a refusal has no owners. */
    if (verdict != REFUSAL_NONE) {
        text_add(ret_event, "refused ", entry->kind);
        text_add(ret_event, ": ", view_string(refusal_name(verdict)));
        text_add(ret_event, ": ", audit_entry_text(entry, "detail"));
        return;
    }
    fields_read(ret_event, is_loss ? "lost" : kinds[kind].phrase, entry, subjects);
    /* These two kinds list all disks that were closed, but are not about one of them. */
    if (subjects[ABOUT_DISK].size > 0 && kind != COMMAND_VM_STOPPED &&
        kind != COMMAND_MIGRATION_DONE) {
        const struct digest id = audit_entry_digest(entry, "disk");

        disk = registry_second_disk(registry, &id);
    }
    ret_event->is_warning = is_loss || kinds[kind].weight == WARNING ||
                            (vm && view_equal(audit_entry_text(entry, "verdict"),
                                              view_string(health_verdict_name(VERDICT_UNHEALTHY))));
    if (vm) {
        subject_set_vm(ret_event, registry, vm);
        text_add(ret_event, "; disk ", view_string(disk ? disk->name.text : ""));
    } else if (disk) {
        subject_set_disk(ret_event, disk);
    } else {
        subject_set_other(ret_event, registry, entry, subjects);
    }
}

bool event_is_owned_by(const struct registry *registry, const struct cluster_event *event,
                       const struct digest *key_id)
{
    const struct disk *disk = registry_disk(registry, &event->subject_id);

    if (disk) {
        return disk_role_of(disk, key_id) != OWNER_NONE;
    }
    return !digest_is_zero(key_id) &&
           (digest_equal(&event->owners[0], key_id) || digest_equal(&event->owners[1], key_id));
}
