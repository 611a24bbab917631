/*
 * An operator who changes a member's request for the next seed on its way to the member that has
 * it.
 *
 *     seed_relay PERIMETER IDENTITY MANIFEST ENDORSEMENT ASKING-ADDRESS HOLDING-ADDRESS CHANGE
 *
 * CHANGE is `nothing`, `recipient`, `signature`, `pcrs`, `evidence` (it is left out), or the member
 * name to claim. The exit status is 0 only if a sealed seed came back.
 */
#include "cli/common/connect.h"
#include "cli/common/documents.h"

#include "lib/base/message.h"
#include "lib/base/protobuf.h"

#include <string.h>
#include <unistd.h>

static enum exit_code ask(const struct cli *cli, const char *address, const char *what,
                          Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response)
{
    OWN(client_session) struct client_session *session = NULL;
    enum exit_code exit_code;

    CLI_TRY(cli_session_open_at(cli, address, &session));
    /* During an election a member is not ready, which says nothing about the request. */
    session_set_waiting(session, "the member did not become ready", "");
    while ((exit_code = session_ask(session, SESSION_READ, what, request, ret_response)) ==
               EXIT_NOT_READY &&
           session_refusal(session) == REFUSAL_NOT_READY) {
        (void)usleep(100 * 1000);
    }
    return exit_code;
}

static void request_change(Tccp__SeedRequest *request, char *change)
{
    if (strcmp(change, "recipient") == 0) {
        OWN(private_key) struct private_key *own = NULL;

        ASSERT(private_key_generate(KEY_ECDSA_P256, &own) == STATUS_OK);
        private_key_point(own, request->recipient.data);
    } else if (strcmp(change, "signature") == 0) {
        request->evidence->signature.data[request->evidence->signature.len - 1] ^= 1;
    } else if (strcmp(change, "pcrs") == 0) {
        request->evidence->pcr_values.data[0] ^= 1;
    } else if (strcmp(change, "evidence") == 0) {
        request->evidence = NULL;
    } else if (strcmp(change, "nothing") != 0) {
        request->member = change;
    }
}

static enum exit_code relay(const struct cli *cli, char **arguments)
{
    OWN(message) Tccp__SignedDocument *manifest = NULL, *endorsement = NULL;
    OWN(admin_response) Tccp__AdminResponse *asked = NULL, *shared = NULL;
    Tccp__RotationStep step = TCCP__ROTATION_STEP__INIT;
    Tccp__SeedRequest request;

    CLI_TRY(signed_document_load(cli, arguments[0], &manifest));
    CLI_TRY(signed_document_load(cli, arguments[1], &endorsement));
    step.manifest = manifest;
    step.endorsement = endorsement;
    CLI_TRY(
        ask(cli, arguments[2], "get a request", ADMIN_REQUEST(rotation_prepare, &step), &asked));
    ASSERT(asked->rotation->seed_request);
    request = *asked->rotation->seed_request;
    request_change(&request, arguments[4]);
    step.seed_request = &request;
    CLI_TRY(ask(cli, arguments[3], "get the seed", ADMIN_REQUEST(rotation_share, &step), &shared));
    return shared->rotation->sealed.len > 0 ? EXIT_DONE : EXIT_FAILED;
}

int main(int argc, char **argv)
{
    static const struct option_spec specs[] = {{"perimeter", 0, "ID", ""},
                                               {"identity", 0, "FILE", ""}};
    struct cli cli = {.client.timeout_s = 30, .option_count = ARRAY_SIZE(specs)};

    if (argc != 8) {
        return EXIT_USAGE;
    }
    cli_connect_terminal(&cli);
    for (unsigned i = 0; i < ARRAY_SIZE(specs); i++) {
        cli.options[i].spec = &specs[i];
        cli.options[i].value = argv[i + 1];
    }
    return (int)relay(&cli, argv + 3);
}
