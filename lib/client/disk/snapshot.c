#include "lib/client/disk/snapshot.h"

#include "lib/client/vm/vm_hints.h"

#include <stdio.h>

const Tccp__SnapshotStatus *snapshot_find(const Tccp__LastingDisk *disk, const char *name)
{
    for (size_t i = 0; i < disk->n_snapshots; i++) {
        if (strcmp(disk->snapshots[i]->name, name) == 0) {
            return disk->snapshots[i];
        }
    }
    return NULL;
}

struct name_list snapshot_names_of(const Tccp__LastingDisk *disk)
{
    struct name_list names = {""};

    for (size_t i = 0; i < disk->n_snapshots; i++) {
        name_list_add(&names, disk->snapshots[i]->name);
    }
    return names;
}

enum exit_code report_no_snapshot(const struct client_context *client,
                                  const struct listed_disk *disk, const char *name)
{
    char hint[sizeof(struct name_list) + sizeof "it has none"];

    (void)snprintf(hint, sizeof hint, "it has%s%s", disk->status->n_snapshots ? ": " : " none",
                   snapshot_names_of(disk->status).text);
    (void)client_fail(client, EXIT_NOT_FOUND, hint, "%s has no snapshot %s",
                      listed_disk_holder(disk).text, name);
    return EXIT_NOT_FOUND;
}

enum exit_code snapshots_create(struct client_session *session, const char *what, const char *word,
                                const struct snapshot_set *set, const char *name)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmSnapshotCreate one = TCCP__VM_SNAPSHOT_CREATE__INIT;
    Tccp__VmSnapshotsCreate all = TCCP__VM_SNAPSHOTS_CREATE__INIT;
    ProtobufCBinaryData ids[SECOND_DISK_COUNT_MAX];

    one.vm = all.vm = set->disks[0].vm->vm;
    one.name = all.name = protobuf_string(name);
    one.disk = set->disks[0].status->id;
    all.second_disks = ids;
    for (size_t i = 1; i < set->count; i++) {
        ids[all.n_second_disks++] = set->disks[i].status->id;
    }
    /* A single disk is requested in the form that members of all releases know. */
    return vm_ask(session, SESSION_CHANGE, what, word, set->disks[0].vm,
                  set->count == 1 ? ADMIN_REQUEST(vm_snapshot_create, &one)
                                  : ADMIN_REQUEST(vm_snapshots_create, &all),
                  &response);
}
