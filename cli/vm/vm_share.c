/* `vm share` (docs/guide/key-share.md). */
#include "cli/common/output.h"
#include "cli/common/vm_command.h"

#include "lib/client/vm/vm_owner.h"

/* A node asks a moment after the request for a start or a migration has returned. */
static bool may_need_share(const Tccp__VmStatus *vm)
{
    return vm_waits_for_share(vm) || vm_is_in(vm, WIRE_VM_LAUNCHING) ||
           vm_is_in(vm, WIRE_VM_RESUMING) || vm->migration != 0;
}

static enum exit_code vm_share_answer(struct cli *cli)
{
    static const struct column columns[] = {
        {"NAME", "name", 0}, {"VM", "vm", 0}, {"RELEASED", "released", 0}, {NULL, NULL, 0}};
    OWN(client_session) struct client_session *session = NULL;
    OWN(value) struct value *object = value_object();
    OWN(share_turn) struct share_turn turn = {.mandate = SHARE_ASKED};
    OWN(owned_vm) struct owned_vm vm = {0};

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &vm));
    if (!guest_setup_has_share(vm.request.guest)) {
        return report(cli, EXIT_FAILED,
                      phrase_of("`tccpctl vm rekey %s --share` replaces it by a VM that has one",
                                vm_argument(cli).text)
                          .text,
                      "%s has no key share", vm.name);
    }
    vm_wait_patiently(session);
    CLI_TRY(vm_wait_answering(session, vm.status, may_need_share, &turn));
    if (turn.released_count == 0) {
        note(cli, "no node is waiting for the key share of %s", vm.name);
    }
    value_set_string(object, "name", vm.name);
    value_set_hex(object, "vm", digest_view(&vm.id));
    value_set_bool(object, "released", turn.released_count > 0);
    return output_object(cli, object, columns);
}

const struct cli_command vm_share_commands[] = {
    {"vm", "share answer", "NAME|ID", 1, 1, "give a waiting node a VM's key share",
     "The command does for one VM what tccp-share does at all times: it verifies the node that is "
     "waiting, and sends it the share. Any administrator of the VM can run it, and it does not "
     "need the service's key. It obeys the pin that `tccp-share approve` has set on this machine, "
     "but does not know of the service's pin on another.\n"
     "Commands that wait for the VM therefore answer by themselves only if this machine has a pin, "
     "or the key of the VM's service.\n"
     "If a start or a migration is under way, the command waits until that is over. It fails with "
     "the reason if the node must not get the share.\n"
     "Example:\n"
     "  tccpctl vm share answer vault",
     NULL, vm_share_answer},
    {0},
};
