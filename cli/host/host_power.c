/* `tccpctl host reboot`, `poweroff` and `wipe`, which first say what would be lost. */
#include "cli/common/settings.h"
#include "cli/common/vm_command.h"
#include "cli/host/host_client.h"
#include "cli/host/host_commands.h"

#include "lib/protocol/cluster/problems.h"

#include <string.h>

enum { BOOT_TIMEOUT_S = 600, NAMED_COUNT_MAX = 8, NAMES_SIZE = 1024 };

/* These commands have to work without a coordinator, so they ask it only if it should be there. */
static bool coordinator_open(const struct cli *cli, const struct host_client *host,
                             struct client_session **ret_session)
{
    return host->state->serving && setting_perimeter(cli) &&
           cli_session_open(cli, false, ret_session) == EXIT_DONE;
}

static void vms_name(const Tccp__VmsReply *vms, const char *node, bool with_stopped,
                     struct writer *names)
{
    size_t count = 0;

    for (size_t i = 0; i < vms->n_vms; i++) {
        const Tccp__VmStatus *vm = vms->vms[i];

        if (strcmp(vm->node, node) == 0 &&
            !(with_stopped ? vm_is_in(vm, WIRE_VM_DELETED) : vm_has_ended(vm)) &&
            count++ < NAMED_COUNT_MAX) {
            writer_format(names, "%s%.63s", count > 1 ? ", " : "", vm->name);
        }
    }
    if (count > NAMED_COUNT_MAX) {
        writer_format(names, " and %zu more", count - NAMED_COUNT_MAX);
    }
}

/* These two return whether they have warned. */
static bool node_warn(const struct cli *cli, const struct host_client *host, bool wipes)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(writer) struct writer names = writer_new(NAMES_SIZE);

    if (coordinator_open(cli, host, &session) && vms_ask(session, &response) == EXIT_DONE) {
        vms_name(response->vms, host->state->name, wipes, &names);
    } else if (host->state->volume_mounted || wipes) {
        writer_format(&names, "not known without the coordinator");
    }
    if (wipes) {
        note(cli,
             "All disks and snapshots on %s will be lost for good, including detached disks and "
             "those of stopped VMs.",
             host->name);
    } else if (names.size > 0) {
        note(cli,
             "The VMs on %s will stop, and lose their memory and their ephemeral disks, unless "
             "their policy lets them be suspended. `tccpctl "
             "node drain %s` moves them away first.",
             host->name, host->name);
    }
    if (names.size > 0) {
        note(cli, "VMs on %s: %.*s.", host->name, (int)names.size, (const char *)names.data);
    }
    return wipes || names.size > 0;
}

static bool member_warn(const struct cli *cli, const struct host_client *host, bool wipes)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const bool is_known = coordinator_open(cli, host, &session) &&
                          session_ask(session, SESSION_READ, "list the members",
                                      ADMIN_EMPTY(members_list), &response) == EXIT_DONE;
    const bool is_needed =
        is_known ? quorum_of(response->members).tolerance == 0 : host->state->serving;

    if (wipes) {
        note(cli,
             "%s will lose its copy of the seed and of the cluster's state. If no other member has "
             "them and there is no backup, all VMs and disks of the perimeter are lost for good.",
             host->name);
    }
    if (is_needed) {
        note(cli,
             "The coordinator %s no majority without %s. VMs are paused or stopped if their leases "
             "run out meanwhile.",
             is_known ? "has" : "may have", host->name);
    }
    return wipes || is_needed;
}

/* --timeout allows for a boot. A coordinator without a leader must not use it up for a warning. */
static bool host_warn(struct cli *cli, const struct host_client *host, bool wipes)
{
    enum { ADVICE_TIMEOUT_S = 20 };
    const unsigned timeout_s = cli->client.timeout_s;
    bool has_warned;

    cli->client.timeout_s = timeout_s < ADVICE_TIMEOUT_S ? timeout_s : ADVICE_TIMEOUT_S;
    has_warned = (host->image.role == IMAGE_NODE ? node_warn : member_warn)(cli, host, wipes);
    cli->client.timeout_s = timeout_s;
    return has_warned;
}

static enum exit_code power_run(struct cli *cli, Tccp__HostVerb verb, const char *what)
{
    static const struct column columns[] = {
        {"NAME", "name", 0}, {"ACTION", "action", 0}, {NULL, NULL, 0}};
    const bool returns = verb != TCCP__HOST_VERB__HOST_POWEROFF;
    const struct host_question question = {
        .verb = verb, .what = what, .tolerates_reboot = verb == TCCP__HOST_VERB__HOST_REBOOT};
    OWN(host_client) struct host_client host = {0};
    OWN(value) struct value *object = value_object();

    CLI_TRY(host_client_open(&host, cli, argument_at(cli, 0), NULL));
    if (host.state->trial_left_s > 0) {
        note(cli, "The image of %s is on trial, so the previous one boots next.", host.name);
    }
    if (host_warn(cli, &host, verb == TCCP__HOST_VERB__HOST_WIPE) || !returns) {
        CLI_TRY(confirm(cli, "Do you want to %s %s", what, host.name));
    }
    CLI_TRY(host_client_ask(&host, &question, NULL));
    if (returns && !option_is_set(cli, "no-wait")) {
        cli->client.timeout_s =
            option_is_set(cli, "timeout") ? cli->client.timeout_s : BOOT_TIMEOUT_S;
        note(cli, "Waiting for %s to boot.", host.name);
        CLI_TRY(host_client_await_boot(&host));
    }
    value_set_string(object, "name", host.name);
    value_set_string(object, "action", cli->command->verb);
    return output_object(cli, object, columns);
}

enum exit_code host_reboot_run(struct cli *cli)
{
    return power_run(cli, TCCP__HOST_VERB__HOST_REBOOT, "reboot");
}

enum exit_code host_poweroff_run(struct cli *cli)
{
    return power_run(cli, TCCP__HOST_VERB__HOST_POWEROFF, "power off");
}

enum exit_code host_wipe_run(struct cli *cli)
{
    return power_run(cli, TCCP__HOST_VERB__HOST_WIPE, "wipe");
}
