/* `vm attest`, `vm health` and `vm resume`. */
#include "cli/commands.h"
#include "cli/common/output.h"
#include "cli/common/settings.h"
#include "cli/common/vm_command.h"
#include "cli/health/health_options.h"
#include "cli/health/health_show.h"
#include "cli/vm/vm_suspend.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/vm/health_text.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/crypto/entropy.h"

/* What the command line asks for. */
struct question {
    unsigned property_count; /* 0: the usual ones; with --stop, all */
    char *properties[PROPERTY_COUNT];
    uint64_t period_s;
    struct digest nonce;
};

/* --- the command line --- */

static void property_add(struct question *question, enum health_property property)
{
    char *name = protobuf_string(health_property_name(property));

    for (unsigned i = 0; i < question->property_count; i++) {
        if (strcmp(question->properties[i], name) == 0) {
            return;
        }
    }
    question->properties[question->property_count++] = name;
}

static enum exit_code properties_read(const struct cli *cli, struct question *question)
{
    const char *text;

    for (size_t i = 0; (text = option_value_at(cli, "property", i)); i++) {
        do {
            const struct view word = {(const uint8_t *)text, strcspn(text, ",")};
            enum health_property property;
            struct refusal refusal;

            if (health_property_read(word, &property, &refusal) != STATUS_OK) {
                return report_usage(cli, "--property %s", refusal.detail);
            }
            property_add(question, property);
            text += word.size;
        } while (*text++ == ',');
    }
    return EXIT_DONE;
}

/* It stays as it is where none is given. */
static enum exit_code nonce_read(const struct cli *cli, struct digest *nonce)
{
    const char *text = option_value(cli, "nonce");

    return !text || (hex_decode(text, nonce->bytes, sizeof nonce->bytes) == STATUS_OK &&
                     !digest_is_zero(nonce))
               ? EXIT_DONE
               : report_usage(cli, "--nonce takes 64 random hexadecimal digits, as from "
                                   "`openssl rand -hex 32`");
}

static enum exit_code question_read(const struct cli *cli, struct question *question)
{
    CLI_TRY(properties_read(cli, question));
    entropy_fill(question->nonce.bytes, sizeof question->nonce.bytes);
    CLI_TRY(nonce_read(cli, &question->nonce));
    CLI_TRY(option_duration(cli, "every", HEALTH_PERIOD_MAX_S, &question->period_s));
    if (option_is_set(cli, "stop") && (option_is_set(cli, "every") || option_is_set(cli, "out"))) {
        return report_usage(cli, "--stop cannot be combined with --every or --out");
    }
    return EXIT_DONE;
}

/* --- asking --- */

static enum exit_code subscribe(const struct cli *cli, struct client_session *session,
                                const struct owned_vm *owned, struct question *question,
                                Tccp__AdminResponse **ret_response)
{
    Tccp__VmHealthWatch watch = TCCP__VM_HEALTH_WATCH__INIT;

    watch.vm = protobuf_data(digest_view(&owned->id));
    watch.properties = question->properties;
    watch.n_properties = question->property_count;
    watch.nonce = protobuf_data(digest_view(&question->nonce));
    watch.period_s = (uint32_t)question->period_s;
    CLI_TRY(vm_ask(session, SESSION_CHANGE, "change the VM's periodic health checks",
                   argument_at(cli, 0), owned->status, ADMIN_REQUEST(vm_health_watch, &watch),
                   ret_response));
    if (question->period_s > 0) {
        note(cli, "%s is checked every %s while it runs: `tccpctl vm health %s` shows the verdicts",
             owned->name, duration_show(question->period_s).text, vm_argument(cli).text);
    } else {
        note(cli,
             "the periodic checks have ended; the properties that the policy of %s responds to are "
             "still checked",
             owned->name);
    }
    return EXIT_DONE;
}

/* A kernel's integrity says little without that of its start. */
static void add_what_goes_along(struct question *question)
{
    for (unsigned i = 0; i < question->property_count; i++) {
        if (wire_property_of(question->properties[i]) == PROPERTY_RUNTIME) {
            property_add(question, PROPERTY_STARTUP);
        }
    }
}

static enum exit_code look(const struct cli *cli, struct client_session *session,
                           const struct owned_vm *owned, struct question *question, bool waits,
                           Tccp__AdminResponse **ret_response)
{
    Tccp__VmAttest attest = TCCP__VM_ATTEST__INIT;

    add_what_goes_along(question);
    attest.vm = protobuf_data(digest_view(&owned->id));
    attest.properties = question->properties;
    attest.n_properties = question->property_count;
    attest.nonce = protobuf_data(digest_view(&question->nonce));
    attest.wait = waits;
    return vm_ask(session, SESSION_READ, "check the VM's health", argument_at(cli, 0),
                  owned->status, ADMIN_REQUEST(vm_attest, &attest), ret_response);
}

/* --- answering --- */

static enum exit_code verdict_demand(const struct cli *cli, const char *name,
                                     enum health_verdict verdict)
{
    if (verdict == VERDICT_HEALTHY) {
        return EXIT_DONE;
    }
    note(cli, verdict == VERDICT_UNHEALTHY ? "%s is UNHEALTHY" : "%s is not known to be healthy",
         name);
    return verdict == VERDICT_UNHEALTHY ? EXIT_UNTRUSTED : EXIT_NOT_READY;
}

static void warn(const struct cli *cli, const struct health_reports *reports)
{
    if (reports->reports[0].development) {
        note(cli, "warning: this is a DEVELOPMENT perimeter: its PCRs protect nothing");
    }
}

static enum exit_code keep(const struct cli *cli, const Tccp__VmStatus *vm,
                           const struct health_reports *reports)
{
    const char *path = option_value(cli, "out");

    if (path && reports->file.count == 0) {
        return report(cli, EXIT_NOT_FOUND,
                      vm_is_in(vm, WIRE_VM_RUNNING)
                          ? "`tccpctl vm attest --wait` creates reports"
                          : vm_hint_to_run(vm, vm_argument(cli).text).text,
                      "cannot write %s: there are no reports yet", path);
    }
    return path ? health_reports_store(&cli->client, path, reports) : EXIT_DONE;
}

/* The answer to a question has a report for all that was asked for. */
static enum exit_code check_whole(const struct cli *cli, const struct question *question,
                                  const struct health_reports *reports)
{
    bool is_whole = reports->file.count > 0;

    for (unsigned i = 0; i < question->property_count; i++) {
        is_whole &= health_reports_find(reports, question->properties[i]) < reports->file.count;
    }
    return is_whole ? EXIT_DONE
                    : report(cli, EXIT_UNTRUSTED, "",
                             "cannot trust the answer: it lacks a report that was asked for");
}

/* question: NULL for the last verdicts, which come with their past. */
static enum exit_code answer_show(const struct cli *cli, struct client_session *session,
                                  const struct owned_vm *owned, const struct question *question,
                                  const Tccp__VmHealth *answer)
{
    OWN(health_reports) struct health_reports reports = {0};
    OWN(value) struct value *object = NULL;

    CLI_TRY(
        health_reports_take(session, owned, answer, question ? &question->nonce : NULL, &reports));
    if (question) {
        CLI_TRY(check_whole(cli, question, &reports));
    }
    CLI_TRY(keep(cli, owned->status, &reports));
    warn(cli, &reports);
    object = health_value(owned->name, &reports, answer);
    value_set_hex(object, "vm", digest_view(&owned->id));
    if (!question) {
        value_set_string(object, "state", vm_state_word(owned->status));
        value_set_bool(object, "stale", health_has_stale(answer));
        value_set_time(object, "grace_ends_at", owned->status->health_grace_ends_at_s);
        health_value_add_past(object, answer);
    }
    CLI_TRY(health_print(cli, object));
    return (question || option_is_set(cli, "healthy"))
               ? verdict_demand(cli, owned->name, health_verdict_in(&reports, answer))
               : EXIT_DONE;
}

/* --- the verbs --- */

static enum exit_code vm_attest(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm owned = {0};
    OWN(admin_response) Tccp__AdminResponse *subscribed = NULL;
    OWN(admin_response) Tccp__AdminResponse *looked = NULL;
    const bool stops = option_is_set(cli, "stop");
    const bool waits = !stops && (option_is_set(cli, "wait") || option_is_set(cli, "out"));
    struct question question = {0};

    CLI_TRY(question_read(cli, &question));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &owned));
    if (stops || question.period_s > 0) {
        CLI_TRY(subscribe(cli, session, &owned, &question, &subscribed));
    }
    if (subscribed && !waits) {
        return done_show(cli, subscribed->done);
    }
    if (waits) {
        vm_wait_patiently(session);
    }
    CLI_TRY(look(cli, session, &owned, &question, waits, &looked));
    if (!waits) {
        static const struct column columns[] = {
            {"NAME", "name", 0}, {"VM", "vm", 0}, {NULL, NULL, 0}};
        OWN(value) struct value *object = value_object();

        value_set_string(object, "name", owned.name);
        value_set_hex(object, "vm", digest_view(&owned.id));
        note(cli, "%s is being checked: `tccpctl vm health %s` shows the verdicts", owned.name,
             vm_argument(cli).text);
        return output_object(cli, object, columns);
    }
    return answer_show(cli, session, &owned, &question, looked->vm_health);
}

static enum exit_code health_verify(const struct cli *cli, const char *path)
{
    OWN(health_reports) struct health_reports reports = {0};
    OWN(value) struct value *object = NULL;
    struct digest nonce = {{0}}, perimeter_id;
    enum exit_code exit_code;
    enum exit_code demanded;

    if (option_is_set(cli, "out") || option_is_set(cli, "current")) {
        return report_usage(cli, "--out and --current need a VM, not a file");
    }
    CLI_TRY(nonce_read(cli, &nonce));
    CLI_TRY(setting_perimeter_id(cli, &perimeter_id));
    CLI_TRY(health_reports_load(&cli->client, path, &perimeter_id,
                                digest_is_zero(&nonce) ? NULL : &nonce, &reports));
    warn(cli, &reports);
    note(cli, "the coordinator has signed these reports about the VM %s",
         hex_digest(&reports.reports[0].vm).text);
    object = health_value(NULL, &reports, NULL);
    exit_code = health_print(cli, object);
    demanded = verdict_demand(cli, "according to these reports, the VM",
                              health_verdict_in(&reports, NULL));
    return exit_code == EXIT_DONE && option_is_set(cli, "healthy") ? demanded : exit_code;
}

static enum exit_code stale_tell(const struct cli *cli, const Tccp__VmStatus *vm,
                                 const Tccp__VmHealth *answer)
{
    if (!health_has_stale(answer)) {
        return EXIT_DONE;
    }
    note(cli, "stale verdicts do not describe %s as it is now%s", vm->name,
         vm_is_in(vm, WIRE_VM_RUNNING) ? ": `tccpctl vm attest --wait` checks it again" : "");
    return option_is_set(cli, "current") ? EXIT_NOT_READY : EXIT_DONE;
}

static enum exit_code vm_health(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm owned = {0};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmHealthGet get = TCCP__VM_HEALTH_GET__INIT;

    if (cli->argument_count == 2 && strcmp(argument_at(cli, 0), "verify") == 0) {
        return health_verify(cli, argument_at(cli, 1));
    }
    if (cli->argument_count == 2 || option_is_set(cli, "nonce")) {
        return report_usage(cli, "`vm health NAME` or `vm health verify FILE [--nonce HEX]` is "
                                 "expected");
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &owned));
    get.vm = protobuf_data(digest_view(&owned.id));
    CLI_TRY(vm_ask(session, SESSION_READ, "get the VM's health", argument_at(cli, 0), owned.status,
                   ADMIN_REQUEST(vm_health_get, &get), &response));
    if (!vm_is_in(owned.status, WIRE_VM_RUNNING)) {
        note(cli, "%s is %s%s%s", owned.name, vm_state_word(owned.status),
             *owned.status->detail ? ": " : "", owned.status->detail);
    }
    if (owned.status->health_grace_ends_at_s) {
        note(cli, "%s is %s", owned.name, health_remark(owned.status).text);
    }
    CLI_TRY(answer_show(cli, session, &owned, NULL, response->vm_health));
    return stale_tell(cli, owned.status, response->vm_health);
}

/* Its policy may suspend it again before it is seen to run. */
static enum exit_code look_for_run(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    const struct cli *cli = argument;

    *ret_is_over = vm_is_in(vm, WIRE_VM_RUNNING) || vm_is_in(vm, WIRE_VM_MIGRATING);
    return wire_health_response_of(vm->health_response) == HEALTH_SUSPEND
               ? report(cli, EXIT_UNTRUSTED, vm_hint_to_run(vm, vm_argument(cli).text).text,
                        "%s was resumed, and then suspended again for its %s", vm->name,
                        vm->health_property)
               : EXIT_DONE;
}

/* A leader of an earlier release would ignore the grace period, and resume the VM without it. */
static enum exit_code grace_check_level(struct client_session *session)
{
    enum { GRACE_LEVEL = 7 };

    return session_require_level(session, "resume the VM", GRACE_LEVEL, "--for needs",
                                 "`tccpctl vm resume` works without it");
}

static enum exit_code vm_resume(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    const Tccp__VmStatus *vm;
    Tccp__VmResume resume = TCCP__VM_RESUME__INIT;
    struct vm_subject subject;
    uint64_t grace_s = 0;

    CLI_TRY(option_duration(cli, "for", HEALTH_GRACE_MAX_S, &grace_s));
    resume.grace_s = (uint32_t)grace_s;
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_look_up(session, argument_at(cli, 0), false, &vms, &vm));
    if (*vm->suspension && grace_s > 0) {
        return report_usage(cli, "--for is only for a VM that its health policy has paused");
    }
    if (*vm->suspension || (option_is_set(cli, "if-needed") && vm_is_in(vm, WIRE_VM_RUNNING) &&
                            !vm_is_suspended(vm) && grace_s == 0)) {
        return vm_start_listed(cli, session, vm);
    }
    if (option_is_set(cli, "node") || option_is_set(cli, "accept-replay")) {
        return report_usage(
            cli, "--node and --accept-replay are only for a VM that is suspended to disk");
    }
    if (grace_s > 0) {
        CLI_TRY(grace_check_level(session));
    }
    CLI_TRY(vm_change_listed(session, "resume the VM", argument_at(cli, 0), vm,
                             ADMIN_REQUEST(vm_resume, &resume), &resume.vm, &subject, &response));
    if (grace_s > 0) {
        note(cli,
             "the health policy of %s does not respond for %s; `tccpctl vm resume %s` ends "
             "that early",
             subject.name, duration_show(grace_s).text, vm_argument(cli).text);
    }
    if (option_is_set(cli, "wait")) {
        vm_wait_patiently(session);
        CLI_TRY(vm_wait(session, &(struct vm_wait){.subject = &subject,
                                                   .until = "runs",
                                                   .look = look_for_run,
                                                   .argument = cli}));
    }
    return done_show(cli, response->done);
}

/* --- the commands --- */

OPTIONS(vm_attest_options) = {
    {"property", 0, "PROPERTY",
     "the property to check; repeatable (default: all except cpu-covert-channel)"},
    {"every", 0, "DURATION", "repeat the check at this interval, from 1s to 24h"},
    {"stop", 0, NULL, "stop repeating the check"},
    {"nonce", 0, "HEX", "a nonce of 32 bytes for the reports (default: a random one)"},
    {"out", 0, "FILE", "wait, and save the signed reports to this file"},
    OPTIONS_END,
};
OPTIONS(vm_health_options) = {
    {"healthy", 0, NULL,
     "exit with status 3 if a verdict is unhealthy, and with status 2 if one is unknown"},
    {"current", 0, NULL, "exit with status 2 if a verdict is stale"},
    {"out", 0, "FILE", "save the signed reports to this file"},
    {"nonce", 0, "HEX", "with verify: require this nonce in the reports"},
    OPTIONS_END,
};
OPTIONS(vm_resume_options) = {
    {"for", 0, "DURATION",
     "a grace period of up to 24h, in which the VM's policy does not respond"},
    {"node", 0, "NODE",
     "resume a VM from its disk on this node (default: the coordinator chooses)"},
    {"accept-replay", 0, NULL,
     "after a recovery or a suspected rollback of the coordinator, resume from memory that was "
     "saved before it; if the VM has run since, the guest and its disks are rolled back"},
    IF_NEEDED_OPTION,
    OPTIONS_END,
};

#define PROPERTY_LINE(kind, name, is_the_hosts, version, question) "\n  " name ": " question
const struct cli_command vm_health_commands[] = {
    {"vm", "attest", "NAME|ID", 1, 1, "check a running VM's health, once or regularly",
     "With --wait, the command verifies and shows the signed reports. It exits with status 3 "
     "if a verdict is unhealthy, and with status 2 if one is unknown. Only the VM's owners can "
     "request a check.\n"
     "A check of runtime-integrity includes one of startup-integrity. The check of "
     "cpu-covert-channel takes 3 seconds, and runs only if you name it.\n"
     "The properties answer these questions about the VM:" HEALTH_PROPERTY_LIST(
         PROPERTY_LINE) "\n"
                        "Examples:\n"
                        "  tccpctl vm attest web --wait\n"
                        "  tccpctl vm attest web --property runtime-integrity --every 60s",
     vm_attest_options, vm_attest},
    {"vm", "health", "NAME|ID | verify FILE", 1, 2, "show a VM's health, or verify saved reports",
     "The command shows the latest verdict on each property, the responses of the VM's policy, "
     "and the recent changes. A verdict is stale after 5 minutes, or after two periods of its "
     "checks if that is longer.\n"
     "`vm health verify` checks a file that --out wrote, without contacting the cluster. It "
     "exits with status 3 if the coordinator did not sign the reports.\n"
     "Examples:\n"
     "  tccpctl vm health web --out web.health\n"
     "  tccpctl vm health verify web.health --healthy",
     vm_health_options, vm_health},
    {"vm", "resume", "NAME|ID", 1, 1, "resume a suspended VM",
     "A VM that was suspended to disk continues from its saved memory, on any node that reaches "
     "its disks and has the same kind of CPU. With --wait, the command exits with status 3 if the "
     "files are refused as older, newer or changed.\n"
     "A VM that its health policy has suspended continues on its node. "
     "The policy stays in effect, so a VM that is still unhealthy is suspended again "
     "immediately. Use --for to get a grace period in which you can log in and remove the "
     "cause. During a grace period, this command sets a new end for it, or ends it if you omit "
     "--for.\n"
     "Only its owners can resume such a VM. With --wait, the command waits until the VM runs.\n"
     "Example:\n"
     "  tccpctl vm resume web --for 10m --wait",
     vm_resume_options, vm_resume},
    {0},
};
