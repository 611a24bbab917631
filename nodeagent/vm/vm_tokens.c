/* Connects a VM with its token port. The launcher holds the socket, so it outlives an agent. */
#include "lib/base/message.h"
#include "lib/base/secret.h"
#include "lib/protocol/token/token_line.h"
#include "nodeagent/vm/vms_internal.h"

static void on_socket(void *argument, const struct launcher_reply *reply)
{
    struct entry_tokens *tokens = argument;
    const struct vm_entry *entry = tokens->entry;
    enum status status = reply->status;

    if (status == STATUS_OK) {
        status = token_port_open(entry->vms->config.loop, &entry->vms->uplink, &entry->record.vm,
                                 reply->fds[0], &tokens->port);
    }
    if (status != STATUS_OK) {
        log_vm_refusal("token-port-not-open", &entry->record.vm, status, reply->refusal);
        tokens->entry = NULL;
    }
}

void entry_tokens_open(struct vm_entry *entry)
{
    struct launcher_request request = {.kind = LAUNCHER_TOKEN_PORT, .vm = entry->record.vm};
    struct entry_tokens *tokens = &entry->tokens;

    if (tokens->is_enabled && entry->is_held && !tokens->entry) {
        tokens->entry = entry;
        launcher_client_request(entry->vms->launcher, &request, NULL, on_socket, tokens);
    }
}

void entry_tokens_close(struct vm_entry *entry)
{
    if (TAKE(entry->tokens.entry) && entry->vms->launcher) {
        launcher_client_forget(entry->vms->launcher, &entry->tokens);
    }
    token_port_close(TAKE(entry->tokens.port));
}

void vms_take_token(struct vms *vms, struct view payload,
                    UNUSED const struct registrant_identity *identity,
                    UNUSED const struct public_key *tc_sign)
{
    OWN(message)
    Tccp__TokenReply *reply = (Tccp__TokenReply *)protobuf_unpack(&tccp__token_reply__descriptor,
                                                                  payload, TOKEN_REPLY_SIZE_MAX);
    const struct vm_entry *entry =
        reply && reply->vm.len == SHA256_SIZE ? table_find(&vms->table, reply->vm.data) : NULL;

    if (entry && entry->tokens.port) {
        token_port_reply(entry->tokens.port, reply);
    }
    if (reply && reply->token[0]) {
        secret_wipe(reply->token, strlen(reply->token));
    }
}
