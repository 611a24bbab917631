#include "cli/audit/audit_vms.h"

#include "cli/common/vm_command.h"

#include "lib/client/base/files.h"
#include "lib/protocol/audit/audit_slice.h"

#include <inttypes.h>
#include <stdlib.h>

void audit_vms_free(struct audit_vms *vms)
{
    free(vms->items);
}

static void vms_add(struct audit_vms *vms, struct audit_vm vm)
{
    struct audit_vm *items = reallocarray(vms->items, vms->count + 1, sizeof *items);

    ASSERT(items);
    items[vms->count++] = vm;
    vms->items = items;
}

static bool is_meant(const struct name_scope *scope, const char *word,
                     const struct audit_entry *entry)
{
    const struct digest customer = audit_entry_digest(entry, "customer");
    const struct listed_owner owner = {digest_view(&customer), ""};
    const bool has_name = view_equal(audit_entry_text(entry, "name"), view_string(word));

    return *word ? name_scope_matches(scope, word, has_name ? word : "", digest_view(&entry->vm),
                                      owner)
                 : name_scope_lists(scope, owner);
}

/* This only finds ids, as `vm list` does. The entries are verified later, as part of a history. */
static enum exit_code add_purged(const struct cli *cli, struct client_session *session,
                                 const char *word, struct audit_vms *vms)
{
    Tccp__AuditPurgedList list = TCCP__AUDIT_PURGED_LIST__INIT;
    struct name_scope scope;
    struct audit_slice slice;
    struct audit_entry entry;

    CLI_TRY(name_scope_read(session, &scope));
    list.word = protobuf_string(word);
    do {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        const Tccp__AuditReply *reply;

        CLI_TRY(audit_ask(session, ADMIN_REQUEST(audit_purged_list, &list), &response));
        reply = response->audit;
        for (size_t i = 0; i < reply->n_slices; i++) {
            if (audit_slice_parse(protobuf_view(reply->slices[i]), &slice) != STATUS_OK ||
                slice.count != 1 || audit_entry_parse(slice.entries[0], &entry) != STATUS_OK) {
                return audit_report_unexpected(&cli->client);
            }
            if (is_meant(&scope, word, &entry)) {
                vms_add(vms, (struct audit_vm){entry.vm, entry.index});
            }
        }
        if (reply->next_is_missing) {
            client_warn(&cli->client, "audit-gap",
                        "entry %" PRIu64 " %s, so VMs deleted before it are not found", reply->next,
                        reply->next < reply->pruned_before ? "was pruned" : "is missing");
            break;
        }
        if (list.from != 0 && reply->next >= list.from) {
            return audit_report_unexpected(&cli->client);
        }
        list.from = reply->next;
    } while (list.from != 0);
    return EXIT_DONE;
}

enum exit_code audit_vms_list(const struct cli *cli, struct client_session *session,
                              struct audit_vms *vms)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct vm_subject subject;
    struct name_scope scope;

    CLI_TRY(vms_ask(session, &response));
    CLI_TRY(name_scope_read(session, &scope));
    CLI_TRY(add_purged(cli, session, "", vms));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        if (name_scope_lists(&scope, vm_listed_owner(response->vms->vms[i]))) {
            CLI_TRY(
                vm_subject_of(&cli->client, "read the audit log", response->vms->vms[i], &subject));
            vms_add(vms, (struct audit_vm){.id = subject.vm});
        }
    }
    return EXIT_DONE;
}

enum exit_code audit_vm_find(const struct cli *cli, struct client_session *session,
                             const char *word, struct audit_vm *ret_vm)
{
    static const char hint[] = "`tccpctl audit list --kind launch-authorized -o wide` shows the "
                               "ids of all VMs, including deleted ones";
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(audit_vms) struct audit_vms purged = {0};
    const Tccp__VmStatus *listed;
    struct vm_subject subject;

    CLI_TRY(vm_look_up_if_any(session, word, false, &response, &listed));
    if (listed) {
        CLI_TRY(vm_subject_of(&cli->client, "read the audit log", listed, &subject));
        *ret_vm = (struct audit_vm){.id = subject.vm};
        return EXIT_DONE;
    }
    if (word_may_name(word)) {
        CLI_TRY(add_purged(cli, session, word, &purged));
    }
    if (purged.count == 0) {
        return report(cli, EXIT_NOT_FOUND,
                      file_exists(word) ? "to read an export, name it with --file" : hint,
                      "there is no VM %s", word);
    }
    if (purged.count > 1) {
        return report(cli, EXIT_USAGE, hint, "%zu deleted VMs were named %s: give the id of one",
                      purged.count, word);
    }
    *ret_vm = purged.items[0];
    return EXIT_DONE;
}
