#include "lib/client/launch/launch_forgotten.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/vm/disk_copies.h"
#include "lib/client/vm/vm_find.h"

#include <string.h>

static const char what[] = "launch the VM";

static enum exit_code refuse_copy(const struct launch_job *launch, const struct stored_copy *copy)
{
    const struct refusal refusal = refusal_make(
        REFUSAL_DISK_MAY_EXIST, "a node has the boot disk of an earlier VM %s", copy->vm_name);

    return client_refuse_with(
        launch->client, what, &refusal,
        phrase_of("`tccpctl vm rescue --from-nodes %s --out DIR` and `tccpctl vm import DIR` "
                  "bring its data back, and `tccpctl vm disk discard %s` gives it up",
                  hex_short(digest_view(&copy->vm)).text, hex_short(digest_view(&copy->id)).text)
            .text);
}

/* The launch record is the only sign of a VM whose node has not come back. */
static enum exit_code record_check(const struct launch_job *launch, const char *path)
{
    const struct refusal refusal = refusal_make(
        REFUSAL_DISK_MAY_EXIST,
        "a VM of this name was launched from here, and a node has not listed its disks");
    OWN(launch_record) struct launch_record record = {.name = ""};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLIENT_TRY(launch_record_load(launch->client, path, &record));
    CLIENT_TRY(vms_ask_about(launch->session, hex_digest(&record.vm).text, false, &response));
    if (response->vms->n_vms > 0) {
        return EXIT_DONE;
    }
    return client_refuse_with(launch->client, what, &refusal,
                              phrase_of("try again when the node is back; if you do not need that "
                                        "VM's data, move %s away",
                                        path)
                                  .text);
}

/* A file does not say whether its VM is new. Only the owner knows. */
static enum exit_code review_check(const struct launch_job *launch)
{
    const char *name = launch->spec.settings.name;
    const struct refusal refusal =
        refusal_make(REFUSAL_DISK_MAY_EXIST,
                     "the coordinator was recovered, and a node has not listed its disks");
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLIENT_TRY(session_ask_status(launch->session, &response));
    if (response->status->unreviewed_since_s != 0) {
        return client_refuse_with(
            launch->client, what, &refusal,
            phrase_of(
                "try again when the node is back; if %s is new or may start blank, check your "
                "other VMs and run `tccpctl cluster acknowledge` first",
                name)
                .text);
    }
    client_alert(
        launch->client, "nodes-not-listed",
        "%s. If %s existed before, `tccpctl vm disk copies` shows its disk when the node is back",
        refusal.detail, name);
    return EXIT_DONE;
}

enum exit_code launch_forgotten_check(const struct launch_job *launch)
{
    const struct digest customer = session_caller(launch->session);
    const char *name = launch->spec.settings.name;
    OWN(disk_copies) struct disk_copies copies = {0};

    /* An import is how the rescued data comes back. */
    if (launch->source->is_backup) {
        return EXIT_DONE;
    }
    CLIENT_TRY(disk_copies_list_forgotten(launch->session, &copies));
    for (size_t i = 0; i < copies.count; i++) {
        const struct stored_copy *copy = &copies.items[i].stored;

        if (digest_equal(&copy->disk, &copy->vm) && digest_equal(&copy->customer, &customer) &&
            strcmp(copy->vm_name, name) == 0) {
            return refuse_copy(launch, copy);
        }
    }
    if (copies.is_incomplete && file_exists(launch->record_path)) {
        CLIENT_TRY(record_check(launch, launch->record_path));
    }
    if (copies.is_incomplete && *launch->former_record_path) {
        CLIENT_TRY(record_check(launch, launch->former_record_path));
    }
    return copies.is_incomplete && launch->request->is_declared && !launch->spec.is_ephemeral
               ? review_check(launch)
               : EXIT_DONE;
}
