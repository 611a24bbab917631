#include "cli/perimeter/effect.h"

#include "cli/common/connect.h"
#include "cli/common/output.h"
#include "cli/common/result.h"

#include "lib/base/protobuf.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { HINT_SIZE_MAX = 8192 };

enum exit_code accepted_read(const struct cli *cli, struct accepted *ret_accepted)
{
    const char *name;

    ret_accepted->count = 0;
    while ((name = option_value_at(cli, "accept", ret_accepted->count))) {
        const enum refusal_code code = refusal_of_name(name);

        if (code != REFUSAL_STRANDED_DISKS && code != REFUSAL_QUORUM_LOSS &&
            code != REFUSAL_DISPLACED_CUSTOMERS) {
            return report_usage(cli, "--accept takes " CONSEQUENCE_NAMES ", not %s", name);
        }
        ret_accepted->names[ret_accepted->count++] = protobuf_string(name);
    }
    return EXIT_DONE;
}

static bool is_accepted(const struct accepted *accepted, const Tccp__Consequence *consequence)
{
    for (size_t i = 0; i < accepted->count; i++) {
        if (strcmp(accepted->names[i], consequence->name) == 0) {
            return true;
        }
    }
    return false;
}

/* --- showing it --- */

static unsigned failures_tolerated(unsigned members, unsigned replicating)
{
    const unsigned majority = members / 2 + 1;

    return replicating > majority ? replicating - majority : 0;
}

/* A line for people about each thing that changes. */
static struct value *effect_lines(const Tccp__ChangeEffect *effect)
{
    struct value *lines = value_list();

    if (effect->members_after != effect->members_before ||
        effect->replicating_after != effect->replicating_before) {
        value_add(lines, value_format(
                             "%u of %u members count now, and %u of %u afterwards; failures "
                             "tolerated then: %u",
                             effect->replicating_before, effect->members_before,
                             effect->replicating_after, effect->members_after,
                             failures_tolerated(effect->members_after, effect->replicating_after)));
    }
    for (size_t i = 0; i < effect->n_items; i++) {
        const Tccp__EffectItem *item = effect->items[i];

        value_add(lines,
                  value_format("%s %s is %s: %s", strcmp(item->kind, "vm") == 0 ? "VM" : item->kind,
                               item->name, item->change, item->detail));
    }
    if (effect->items_omitted > 0) {
        value_add(lines, value_format("and %" PRIu64
                                      " more; in all %u disks are stranded and %u VMs interrupted",
                                      effect->items_omitted, effect->disks_stranded,
                                      effect->vms_interrupted));
    }
    if (value_count(lines) == 0) {
        value_add(lines, value_string("no member, node, VM, disk or user is affected"));
    }
    return lines;
}

static struct value *effect_value(const Tccp__ChangeEffect *effect)
{
    static const struct answer_rule item_rules[] = {{"id", .show = SHOW_OR_NULL}, {0}};
    static const struct answer_rule rules[] = {{"items", .rules = item_rules}, {0}};
    struct value *object = answer_value(&effect->base, rules);

    value_set_number(object, "failures_tolerated_after",
                     failures_tolerated(effect->members_after, effect->replicating_after));
    return object;
}

/* `done` is NULL if nothing was changed, and `effect` if the leader did not work it out. */
static enum exit_code show(const struct cli *cli, const Tccp__Done *done,
                           const Tccp__ChangeEffect *effect)
{
    static const struct column columns[] = {
        {"REVISION", "revision", COLUMN_WIDE},
        {"AUDIT LEAF", "audit_leaf", COLUMN_WIDE},
        {"EFFECT", "effect", 0},
        {NULL, NULL, 0},
    };
    const bool is_structured = cli->format == FORMAT_JSON || cli->format == FORMAT_YAML;
    OWN(value) struct value *object = value_object();

    if (done) {
        value_set_number(object, "revision", done->revision);
        value_set_number(object, "audit_leaf", done->leaf_index);
    }
    value_set_bool(object, "applied", done != NULL);
    if (effect) {
        value_set(object, "effect", is_structured ? effect_value(effect) : effect_lines(effect));
    }
    CLI_TRY(output_object(cli, object, columns));
    if (done) {
        result_print_usual(cli);
    }
    return output_end(cli);
}

/* --- refusing it --- */

/* The command line of this run, for a shell, with all consequences accepted. */
static void command_write(struct writer *writer, const struct cli *cli,
                          const struct accepted *accepted, const Tccp__ChangeEffect *effect)
{
    writer_format(writer, "tccpctl %s %s", cli->command->noun, cli->command->verb);
    for (size_t i = 0; i < cli->argument_count; i++) {
        shell_word_write(writer, cli->arguments[i]);
    }
    for (size_t i = 0; i < cli->option_count; i++) {
        if (strcmp(cli->options[i].spec->name, "dry-run") == 0) {
            continue;
        }
        writer_format(writer, " --%s", cli->options[i].spec->name);
        if (cli->options[i].value) {
            shell_word_write(writer, cli->options[i].value);
        }
    }
    for (size_t i = 0; i < effect->n_consequences; i++) {
        if (!is_accepted(accepted, effect->consequences[i])) {
            writer_format(writer, " --accept");
            shell_word_write(writer, effect->consequences[i]->name);
        }
    }
}

static enum exit_code report_consequence(const struct cli *cli,
                                         const struct reviewed_change *change,
                                         const Tccp__ChangeEffect *effect,
                                         const Tccp__Consequence *consequence)
{
    const enum refusal_code code = refusal_of_name(consequence->name);
    const struct refusal refusal = refusal_make(code == REFUSAL_CODE_COUNT ? REFUSAL_VERSION : code,
                                                "%s", consequence->detail);
    OWN(writer) struct writer hint = writer_new(HINT_SIZE_MAX);
    OWN(bytes) struct bytes text = {0};

    writer_format(&hint, "%s. To go ahead anyway: ", refusal_hint(refusal.code));
    command_write(&hint, cli, change->accepted, effect);
    writer_u8(&hint, 0);
    return writer_take(&hint, &text) == STATUS_OK
               ? report_refusal_with(cli, change->what, &refusal, (const char *)text.data)
               : report_refusal(cli, change->what, &refusal);
}

static const Tccp__Consequence *first_unaccepted(const struct accepted *accepted,
                                                 const Tccp__ChangeEffect *effect)
{
    for (size_t i = 0; accepted && effect && i < effect->n_consequences; i++) {
        if (!is_accepted(accepted, effect->consequences[i])) {
            return effect->consequences[i];
        }
    }
    return NULL;
}

/* --- asking --- */

static enum exit_code ask(const struct cli *cli, struct client_session *session,
                          const struct reviewed_change *change, Tccp__AdminResponse **ret_response)
{
    const bool is_dry_run = option_is_set(cli, "dry-run");
    enum exit_code exit_code;

    session_keep_refusals(session, change->signatures_hint != NULL);
    exit_code = session_ask(session, is_dry_run ? SESSION_READ : SESSION_CHANGE, change->what,
                            is_dry_run ? change->preview : change->request, ret_response);
    session_keep_refusals(session, false);
    if (!change->signatures_hint || session_refusal(session) == REFUSAL_NONE) {
        return exit_code;
    }
    return session_refusal(session) == REFUSAL_TOO_FEW_SIGNATURES
               ? report_refusal_with(cli, change->what, session_refusal_said(session),
                                     change->signatures_hint)
               : report_refusal(cli, change->what, session_refusal_said(session));
}

/* If the preview is refused, the request itself is sent all the same: the leader may be too old for
 * previews, and otherwise it refuses the request too, and records that. */
static enum exit_code preview(const struct cli *cli, struct client_session *session,
                              const struct reviewed_change *change,
                              Tccp__AdminResponse **ret_response)
{
    enum exit_code exit_code;

    if (option_is_set(cli, "dry-run")) {
        return ask(cli, session, change, ret_response);
    }
    session_keep_refusals(session, true);
    exit_code = session_ask(session, SESSION_READ, change->what, change->preview, ret_response);
    session_keep_refusals(session, false);
    return session_refusal(session) != REFUSAL_NONE ? EXIT_DONE : exit_code;
}

static enum exit_code confirm_effect(const struct cli *cli, const char *question,
                                     const Tccp__ChangeEffect *effect)
{
    OWN(value) struct value *lines = effect ? effect_lines(effect) : value_list();

    for (size_t i = 0; i < value_count(lines); i++) {
        char *text = value_text(value_at(lines, i));

        note(cli, "%s", text);
        free(text);
    }
    return confirm(cli, "%s", question);
}

static enum exit_code review(const struct cli *cli, struct client_session *session,
                             const struct reviewed_change *change, const Tccp__ChangeEffect *effect)
{
    const Tccp__Consequence *consequence = first_unaccepted(change->accepted, effect);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    if (consequence || option_is_set(cli, "dry-run")) {
        const enum exit_code exit_code = show(cli, NULL, effect);

        if (!consequence) {
            note(cli, "This was a dry run: nothing was changed.");
        }
        return consequence ? report_consequence(cli, change, effect, consequence) : exit_code;
    }
    if (change->question && can_ask(cli)) {
        CLI_TRY(confirm_effect(cli, change->question, effect));
        session_restart_timeout(session);
    }
    CLI_TRY(ask(cli, session, change, &response));
    if (!effect) {
        client_warn(&cli->client, "effect-unknown",
                    "the leader did not report the effect of this change");
    }
    return show(cli, response->done, effect);
}

enum exit_code reviewed_change_run(const struct cli *cli, const struct reviewed_change *change)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    /* A script without --yes fails before anything is sent. A person sees the effect first. */
    if (change->question && !can_ask(cli) && !option_is_set(cli, "dry-run")) {
        CLI_TRY(confirm(cli, "%s", change->question));
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(preview(cli, session, change, &response));
    return review(cli, session, change, response ? response->change_effect : NULL);
}
