#include "lib/client/vm/vm_share.h"

#include "lib/client/vm/vm_find.h"

void share_turn_free(struct share_turn *turn)
{
    share_answerer_cleanup(&turn->answerer);
}

static bool may_answer(const struct client_session *session, const Tccp__VmStatus *vm)
{
    const struct owner_table owners = listed_vm_owners(vm);
    const struct digest caller = session_caller(session);

    return session_trust(session) && !session_is_staff(session) &&
           owner_table_find(&owners, &caller).role == OWNER_ADMIN;
}

enum exit_code share_turn_take(struct share_turn *turn, struct client_session *session,
                               const Tccp__VmStatus *vm)
{
    const struct client_context *client = session_context(session);
    struct share_outcome outcome = {0};
    struct vm_subject subject;

    if (!vm_waits_for_share(vm)) {
        return EXIT_DONE;
    }
    if (!may_answer(session, vm)) {
        const struct phrase news =
            phrase_of("only the customer's side can let %s continue: %s%s%s", vm->name, vm->detail,
                      *vm->share_denial ? ": " : "", vm->share_denial);

        if (strcmp(news.text, turn->announced.text) != 0) {
            client_note(client, "%s", news.text);
        }
        turn->announced = news;
        return EXIT_DONE;
    }
    CLIENT_TRY(vm_subject_of(client, "answer for the VM", vm, &subject));
    if (!turn->answerer) {
        CLIENT_TRY(share_answerer_new(client, &turn->answerer));
    }
    CLIENT_TRY(share_answerer_step(turn->answerer, session, &subject.vm, 0, &outcome));
    if (outcome.released_count > 0) {
        client_note(client, "verified the node of %s, and sent it the key share", vm->name);
        turn->released_count++;
        turn->denial.code = REFUSAL_NONE;
    }
    if (outcome.denied_count > 0 && outcome.denial.code != turn->denial.code) {
        /* A VM that is being stopped is not meant to get it any more. */
        if (!vm->stop_pending) {
            client_alert(client, "share-withheld",
                         "the node of %s does not get the key share: %s (%s)", vm->name,
                         refusal_sentence(outcome.denial.code), outcome.denial.detail);
        }
        turn->denial = outcome.denial;
    }
    return EXIT_DONE;
}

enum exit_code share_service_report(struct client_session *session, const struct digest *vm)
{
    const struct client_context *client = session_context(session);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLIENT_TRY(vms_ask_about(session, hex_digest(vm).text, false, &response));
    if (response->vms->n_vms == 1 && response->vms->vms[0]->share_service_connected) {
        client_note(client, "its key-share service is connected");
    } else {
        client_warn(client, "no-share-service",
                    "its key-share service is not connected: keep `tccp-share` running, or the VM "
                    "starts and moves only while a command of yours waits for it");
    }
    return EXIT_DONE;
}
