#include "lib/client/vm/vm_query.h"

#include "lib/client/vm/console_stream.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/client/vm/vm_owner.h"
#include "lib/client/vm/vm_wait.h"

#define HINT_TO_RETRY "try again; if the problem persists, tell the operator"

struct query {
    struct client_session *session;
    enum console_query kind;
    const char *subject; /* "usage" */
    struct phrase what;  /* "read the usage of web" */
    struct bytes *answer;
    enum status status; /* of copying the answer */
};

static void on_answer(void *argument, struct view answer, UNUSED size_t backlog_size)
{
    struct query *query = argument;

    query->status = bytes_copy(answer, query->answer);
}

static void on_notice(void *argument, const char *text, UNUSED enum stream_loss loss)
{
    const struct query *query = argument;

    if (*text) {
        client_note(session_context(query->session), "%s", text);
    }
}

static enum exit_code refuse_state(const struct query *query, const char *state, const char *hint)
{
    const struct refusal refusal = refusal_make(REFUSAL_WRONG_STATE, "it is %s", state);

    return client_refuse_with(session_context(query->session), query->what.text, &refusal, hint);
}

static enum exit_code vm_check(const struct query *query, const Tccp__VmStatus *vm,
                               const char *word)
{
    const struct client_context *client = session_context(query->session);

    if (query->kind == QUERY_SCREENSHOT && !guest_format_has(vm->guest_version, FEATURE_DISPLAY)) {
        return client_fail(
            client, EXIT_FAILED,
            "`tccpctl vm log` shows its serial console; to give it a display, export "
            "and import it, or launch it again if it is ephemeral",
            "cannot %s: it was launched in VM format %u, which has no display", query->what.text,
            vm->guest_version);
    }
    if (vm_has_ended(vm) || vm_is_in(vm, WIRE_VM_PAUSED)) {
        return refuse_state(query, vm_state_word(vm),
                            vm_hint_to_run(vm, scoped_name_of(client, word).text).text);
    }
    return EXIT_DONE;
}

static enum exit_code query_run(struct query *query, const char *word,
                                struct vm_subject *ret_subject)
{
    const struct client_context *client = session_context(query->session);
    OWN(owned_vm) struct owned_vm vm = {0};
    OWN(console_stream) struct console_stream *stream = NULL;
    enum stream_end end;

    CLIENT_TRY(vm_owner_open(query->session, word, &vm));
    query->what = phrase_of("read the %s of %s", query->subject, vm.name);
    CLIENT_TRY(vm_subject_of(client, query->what.text, vm.status, ret_subject));
    CLIENT_TRY(vm_check(query, vm.status, word));
    CLIENT_TRY(vm_wait_for_share(query->session, vm.status));
    CLIENT_TRY(console_stream_open(&(struct console_stream_config){.session = query->session,
                                                                   .vm = vm.id,
                                                                   .name = vm.name,
                                                                   .key = vm.secret.key,
                                                                   .query = query->kind,
                                                                   .on_output = on_answer,
                                                                   .on_notice = on_notice,
                                                                   .argument = query},
                                   &stream));
    CLIENT_TRY(console_stream_run(stream, &end));
    if (end != STREAM_CAUGHT_UP) {
        return refuse_state(query, "no longer running", "`tccpctl vm get` says why it ended");
    }
    CLIENT_TRY(client_check(client, query->what.text, query->status));
    if (query->answer->size == 0) {
        return client_fail(client, EXIT_FAILED, HINT_TO_RETRY,
                           "cannot %s: its node failed to read it", query->what.text);
    }
    return EXIT_DONE;
}

static enum exit_code answer_check(const struct query *query, enum status status)
{
    return status == STATUS_OK
               ? EXIT_DONE
               : client_fail(session_context(query->session), EXIT_FAILED, HINT_TO_RETRY,
                             "cannot %s: its node sent a malformed answer", query->what.text);
}

enum exit_code client_vm_usage(struct client_session *session, const char *word,
                               struct vm_subject *ret_subject, struct vm_usage *ret_usage)
{
    OWN(bytes) struct bytes answer = {0};
    struct query query = {session, QUERY_USAGE, "usage", .answer = &answer};

    CLIENT_TRY(query_run(&query, word, ret_subject));
    return answer_check(&query, vm_usage_parse(bytes_view(&answer), ret_usage));
}

enum exit_code client_vm_screenshot(struct client_session *session, const char *word,
                                    struct vm_screenshot *screenshot)
{
    struct query query = {session, QUERY_SCREENSHOT, "screen", .answer = &screenshot->png};

    CLIENT_TRY(query_run(&query, word, &screenshot->subject));
    return answer_check(&query, screenshot_parse(bytes_view(&screenshot->png), &screenshot->size));
}
