#include "lib/client/vm/vm_share.h"

#include "lib/client/vm/name_scope.h"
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

/* The way around the service is not suggested once that has denied the share. */
static struct phrase advice_of(const struct client_context *client, const Tccp__VmStatus *vm)
{
    if (*vm->share_denial) {
        return phrase_of("its key-share service has denied it (%s): %s", vm->share_denial,
                         vm->share_denial_detail);
    }
    return phrase_of(
        "`tccpctl vm share answer %s` answers in the service's place, and ignores its pin",
        scoped_name_of(client, hex_short(protobuf_view(vm->vm)).text).text);
}

enum exit_code share_turn_take(struct share_turn *turn, struct client_session *session,
                               const Tccp__VmStatus *vm)
{
    const struct client_context *client = session_context(session);
    struct share_outcome outcome = {0};
    struct vm_subject subject;

    if (!vm_waits_for_share(vm)) {
        turn->advice = (struct phrase){""};
        return EXIT_DONE;
    }
    if (share_turn_has_deferred(turn)) {
        turn->advice = advice_of(client, vm);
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
        CLIENT_TRY(share_answerer_new(client, turn->mandate, &turn->answerer));
    }
    CLIENT_TRY(share_answerer_step(turn->answerer, session, &subject.vm, 0, &outcome));
    if (outcome.deferred_count > 0) {
        turn->advice = advice_of(client, vm);
        client_note(client, "%s waits for its key-share service, whose key is not on this machine",
                    vm->name);
        if (!vm->share_service_connected) {
            client_warn(client, "no-share-service", "that service is not connected; %s",
                        turn->advice.text);
        }
    }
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

const char *share_turn_hint(const struct share_turn *turn, const char *otherwise)
{
    if (*refusal_hint(turn->denial.code)) {
        return refusal_hint(turn->denial.code);
    }
    return share_turn_has_deferred(turn) ? turn->advice.text : otherwise;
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
                    "starts and moves only when a command of yours answers for it");
    }
    return EXIT_DONE;
}
