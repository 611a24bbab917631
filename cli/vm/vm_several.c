#include "cli/vm/vm_several.h"

#include "cli/common/output.h"

#include <stdlib.h>
#include <string.h>

struct item {
    struct cli cli; /* with this VM as its only argument */
    struct vm_result result;
    struct digest id;
    bool is_found, is_stopping, is_repeated;
    enum exit_code exit_code;
    struct client_failure failure; /* for JSON and YAML */
};

struct batch {
    const struct cli *cli;
    const struct vm_verb *verb;
    struct item *items;
    size_t count;
};

static void batch_free(struct batch *batch)
{
    for (size_t i = 0; batch->items && i < batch->count; i++) {
        vm_result_free(&batch->items[i].result);
    }
    free(batch->items);
}
DEFINE_OWN_VALUE(batch, batch_free)

static bool is_structured(const struct cli *cli)
{
    return cli->format == FORMAT_JSON || cli->format == FORMAT_YAML;
}

/* Looks each VM up, and asks the one question. A VM that is not found fails later. */
static enum exit_code batch_review(const struct batch *batch)
{
    OWN(client_session) struct client_session *session = NULL;
    struct phrase names = {""};
    bool needs_consent = false;

    CLI_TRY(cli_session_open(batch->cli, false, &session));
    for (size_t i = 0; i < batch->count; i++) {
        OWN(admin_response) Tccp__AdminResponse *listing = NULL;
        struct item *item = &batch->items[i];
        const Tccp__VmStatus *vm;

        CLI_TRY(vm_look_up_if_any(session, argument_at(&item->cli, 0), false, &listing, &vm));
        item->is_found = vm && digest_of_view(protobuf_view(vm->vm), &item->id) == STATUS_OK;
        for (size_t k = 0; item->is_found && k < i; k++) {
            item->is_repeated |=
                view_equal(digest_view(&batch->items[k].id), digest_view(&item->id));
        }
        if (vm && !item->is_repeated) {
            item->is_stopping = vm->stop_pending || vm_is_being_saved(vm);
            needs_consent |= batch->verb->warn && batch->verb->warn(&item->cli, vm);
            names = phrase_of("%s%s%s", names.text, *names.text ? ", " : "", vm->name);
        }
    }
    client_session_close(TAKE(session)); /* The question may outlast a connection. */
    return needs_consent ? confirm(batch->cli, "%s %s", batch->verb->question, names.text)
                         : EXIT_DONE;
}

/* The consent was for the VM that had the name at the time of the question. */
static enum exit_code item_check_same(struct client_session *session, const struct item *item)
{
    OWN(admin_response) Tccp__AdminResponse *listing = NULL;
    const Tccp__VmStatus *vm;

    CLI_TRY(vm_look_up_if_any(session, argument_at(&item->cli, 0), false, &listing, &vm));
    return !vm || view_equal(protobuf_view(vm->vm), digest_view(&item->id))
               ? EXIT_DONE
               : report(&item->cli, EXIT_FAILED, "repeat the command",
                        "another VM has just got this name, and was left alone");
}

static enum exit_code item_request(const struct vm_verb *verb, struct item *item)
{
    OWN(client_session) struct client_session *session = NULL;
    struct vm_target target = vm_target_of(&item->cli);

    target.waits = false;
    CLI_TRY(cli_session_open(&item->cli, false, &session));
    if (verb->warn) {
        CLI_TRY(item_check_same(session, item));
    }
    return verb->request(&item->cli, session, &target, &item->result);
}

static enum exit_code item_finish(const struct vm_verb *verb, const struct item *item)
{
    OWN(client_session) struct client_session *session = NULL;

    if (verb->await && vm_target_of(&item->cli).waits) {
        CLI_TRY(cli_session_open(&item->cli, false, &session));
        CLI_TRY(verb->await(session, &item->result));
    }
    return is_structured(&item->cli) || item->cli.format == FORMAT_NAME
               ? EXIT_DONE
               : verb->show(&item->cli, &item->result);
}

static struct value *item_value(const struct item *item)
{
    const Tccp__AdminResponse *response = item->result.response;
    struct value *object = response ? done_value(response->done) : value_object();

    value_set_string(object, "name", argument_at(&item->cli, 0));
    value_set_bool(object, "changed", response != NULL);
    if (item->exit_code != EXIT_DONE) {
        struct value *error = value_child(object, "error");

        value_set_string(error, "code", item->failure.code);
        value_set_string(error, "message", item->failure.text);
        value_set_string(error, "hint", item->failure.hint);
    }
    return object;
}

static enum exit_code batch_end(const struct batch *batch)
{
    static const struct column columns[] = {{"NAME", "name", 0}, {NULL, NULL, 0}};
    const struct cli *cli = batch->cli;
    OWN(value) struct value *list = value_list();
    struct phrase failed = {""};
    enum exit_code exit_code = EXIT_DONE;

    for (size_t i = 0; i < batch->count; i++) {
        const struct item *item = &batch->items[i];

        if (item->exit_code != EXIT_DONE) {
            failed = phrase_of("%s%s%s", failed.text, *failed.text ? ", " : "", cli->arguments[i]);
            exit_code = exit_code ?: item->exit_code;
        }
        if (!item->is_repeated && (is_structured(cli) || item->exit_code == EXIT_DONE)) {
            value_add(list, item_value(item));
        }
    }
    if (is_structured(cli) || cli->format == FORMAT_NAME) {
        CLI_TRY(output_list(cli, list, columns));
    }
    return exit_code == EXIT_DONE
               ? EXIT_DONE
               : report(cli, exit_code, "", "the command failed for %s", failed.text);
}

static enum exit_code batch_run(const struct cli *cli, const struct vm_verb *verb)
{
    const size_t count = cli->argument_count;
    OWN(batch) struct batch batch = {cli, verb, calloc(count, sizeof *batch.items), count};

    if (!batch.items) {
        return report_status(cli, "start", STATUS_NO_MEMORY);
    }
    for (size_t i = 0; i < count; i++) {
        struct item *item = &batch.items[i];

        item->cli = *cli;
        item->cli.arguments[0] = item->cli.client.subject = cli->arguments[i];
        item->cli.argument_count = 1;
        item->cli.client.failure = is_structured(cli) ? &item->failure : NULL;
    }
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyzer does not see that OWN frees it. */
    CLI_TRY(batch_review(&batch));
    /* A start has to wait for a VM that is still stopping, so those VMs come in a second round. */
    for (size_t i = 0; i < 2 * count; i++) {
        struct item *item = &batch.items[i % count];

        if (!item->is_repeated && item->is_stopping == (i >= count)) {
            item->exit_code = item_request(verb, item);
        }
    }
    for (size_t i = 0; i < count; i++) {
        struct item *item = &batch.items[i];

        if (!item->is_repeated && item->exit_code == EXIT_DONE) {
            item->exit_code = item_finish(verb, item);
        }
    }
    return batch_end(&batch);
}

enum exit_code vm_verb_run(const struct cli *cli, const struct vm_verb *verb)
{
    OWN(identity) struct identity identity = {.key = NULL};
    struct cli unlocked = *cli;
    struct address_list addresses;

    CLI_TRY(setting_addresses(cli, &addresses));
    if (address_list_needs_identity(&addresses) && !address_relay_host(addresses.items[0])) {
        CLI_TRY(identity_load(cli, false, &identity));
        unlocked.unlocked_key = identity.key;
    }
    return cli->argument_count == 1 ? verb->run_one(&unlocked) : batch_run(&unlocked, verb);
}
