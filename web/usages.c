#include "web/usages.h"

#include "lib/base/text.h"
#include "lib/client/vm/vm_query.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <stdlib.h>

/* The rest of the page waits for this, so nodes that are down may delay it only briefly. */
enum { VM_TIMEOUT_S = 2, ALL_TIMEOUT_MS = 8000 };

static enum exit_code usage_ask(struct client_session *session, struct web_usage *usage)
{
    struct vm_subject subject;

    session_set_timeout(session, VM_TIMEOUT_S);
    CLIENT_TRY(vm_subject_of(session_context(session), "read the VM's usage", usage->vm, &subject));
    return client_vm_usage(session, hex_digest(&subject.vm).text, &subject, &usage->content);
}

enum exit_code web_usages_ask(struct client_session *session, const Tccp__VmsReply *vms,
                              struct web_usage **ret_usages, size_t *ret_count)
{
    const struct client_context *client = session_context(session);
    const uint64_t until_ms = time_boot_ms() + ALL_TIMEOUT_MS;
    struct web_usage *usages = calloc(WEB_VERIFIED_VM_COUNT_MAX, sizeof *usages);

    *ret_usages = usages;
    *ret_count = 0;
    if (!usages) {
        return client_fail_status(client, "read the VMs' usage", STATUS_NO_MEMORY);
    }
    for (size_t i = 0; i < vms->n_vms && *ret_count < WEB_VERIFIED_VM_COUNT_MAX; i++) {
        const char *failure = "";
        struct web_usage *usage;

        if (!vm_is_in(vms->vms[i], WIRE_VM_RUNNING) && !vm_is_in(vms->vms[i], WIRE_VM_MIGRATING)) {
            continue;
        }
        usage = &usages[(*ret_count)++];
        usage->vm = vms->vms[i];
        if (time_boot_ms() >= until_ms) {
            failure = "there was no time left to ask its node";
        } else if (usage_ask(session, usage) != EXIT_DONE) {
            failure = client->failure->text;
        }
        (void)snprintf(usage->failure, sizeof usage->failure, "%.*s",
                       (int)sizeof usage->failure - 1, failure);
    }
    return EXIT_DONE;
}
