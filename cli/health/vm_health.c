/* `vm attest` and `vm health`. */
#include "cli/common/output.h"
#include "cli/common/settings.h"
#include "cli/common/vm_command.h"
#include "cli/health/health_options.h"
#include "cli/health/health_show.h"

#include "lib/base/text.h"
#include "lib/client/health/health_text.h"
#include "lib/client/health/vm_health.h"
#include "lib/client/vm/vm_hints.h"

/* --- the command line --- */

static enum exit_code properties_read(const struct cli *cli, struct attest_request *request)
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
            attest_request_add(request, property);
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

static enum exit_code request_read(const struct cli *cli, struct attest_request *request)
{
    CLI_TRY(properties_read(cli, request));
    request->stops = option_is_set(cli, "stop");
    request->waits = !request->stops && (setting_waits(cli) || option_is_set(cli, "out"));
    CLI_TRY(nonce_read(cli, &request->nonce));
    CLI_TRY(option_duration(cli, "every", HEALTH_PERIOD_MAX_S, &request->period_s));
    if (option_is_set(cli, "stop") && (option_is_set(cli, "every") || option_is_set(cli, "out"))) {
        return report_usage(cli, "--stop cannot be combined with --every or --out");
    }
    return EXIT_DONE;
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

/* Verdicts that are not from a fresh check come with their history. */
static enum exit_code answer_show(const struct cli *cli, const struct verified_health *result,
                                  bool is_fresh)
{
    const struct owned_vm *owned = &result->vm;
    const Tccp__VmHealth *answer = result->response->vm_health;
    OWN(value) struct value *object = health_value(owned->name, &result->reports, answer);

    CLI_TRY(keep(cli, owned->status, &result->reports));
    value_set_hex(object, "vm", digest_view(&owned->id));
    if (!is_fresh) {
        value_set_string(object, "state", vm_state_word(owned->status));
        value_set_bool(object, "stale", health_has_stale(answer));
        value_set_time(object, "grace_ends_at", owned->status->health_grace_ends_at_s);
        health_value_add_past(object, answer);
    }
    CLI_TRY(health_print(cli, object));
    return (is_fresh || option_is_set(cli, "healthy"))
               ? verdict_demand(cli, owned->name, health_verdict_in(&result->reports, answer))
               : EXIT_DONE;
}

/* --- the verbs --- */

static enum exit_code vm_attest(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(verified_health) struct verified_health result = {0};
    struct attest_request request = {0};

    CLI_TRY(request_read(cli, &request));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_health_attest(session, argument_at(cli, 0), request, &result));
    if (!request.waits && result.change) {
        return done_show(cli, result.change->done);
    }
    if (!request.waits) {
        static const struct column columns[] = {
            {"NAME", "name", 0}, {"VM", "vm", 0}, {NULL, NULL, 0}};
        OWN(value) struct value *object = value_object();

        value_set_string(object, "name", result.vm.name);
        value_set_hex(object, "vm", digest_view(&result.vm.id));
        note(cli, "%s is being checked: `tccpctl vm health %s` shows the verdicts", result.vm.name,
             vm_argument(cli).text);
        return output_object(cli, object, columns);
    }
    return answer_show(cli, &result, true);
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
    OWN(verified_health) struct verified_health result = {0};

    if (cli->argument_count == 2 && strcmp(argument_at(cli, 0), "verify") == 0) {
        return health_verify(cli, argument_at(cli, 1));
    }
    if (cli->argument_count == 2 || option_is_set(cli, "nonce")) {
        return report_usage(cli, "`vm health NAME` or `vm health verify FILE [--nonce HEX]` is "
                                 "expected");
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_health_get(session, argument_at(cli, 0), &result));
    if (!vm_is_in(result.vm.status, WIRE_VM_RUNNING)) {
        note(cli, "%s is %s%s%s", result.vm.name, vm_state_word(result.vm.status),
             *result.vm.status->detail ? ": " : "", result.vm.status->detail);
    }
    if (result.vm.status->health_grace_ends_at_s) {
        note(cli, "%s is %s", result.vm.name, health_remark(result.vm.status).text);
    }
    CLI_TRY(answer_show(cli, &result, false));
    return stale_tell(cli, result.vm.status, result.response->vm_health);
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
    {0},
};
