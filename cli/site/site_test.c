/*
 * `tccpctl site test`, the acceptance test of a running site (ADR 217).
 *
 * Invariants:
 * - It has only the rights of the operator and of the customer whose keys it is given.
 * - It changes only what has the run's random name. It records that name first, and forgets it
 *   last, so the next run can remove what a killed one has left.
 * - The report gets only constants, numbers and fields that the code names one by one. It never
 *   gets a message, because those can contain names and addresses.
 */
#include "cli/common/output.h"
#include "cli/site/site_step.h"
#include "cli/site/site_survey.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/base/version.h"
#include "lib/client/base/files.h"
#include "lib/client/health/health_reports.h"
#include "lib/client/image/store_client.h"
#include "lib/crypto/entropy.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <uv.h>

#define COPY_SUFFIX "-restored"
#define ON_DISK " is on the disk"

enum { PATIENCE_S = 300, PAUSE_MIN_MS = 200, PAUSE_MAX_MS = 3000, TEXT_SIZE_MAX = 2 << 20 };

enum step { TPMS, LAUNCH, PROOF, HEALTH, MIGRATION, LEADER, BACKUP, RESTORE, CLEANUP, STEP_COUNT };

struct site_test {
    struct cli cli; /* During the steps, this copy puts its failures into `failure`. */
    struct client_failure failure;
    struct site_survey survey;
    struct private_key *key;  /* the customer's */
    struct secret passphrase; /* of that key */
    unsigned patience_s;
    struct phrase home;    /* It is the same for all runs of one customer on one site. */
    struct phrase name;    /* of the first VM */
    struct phrase command; /* the last one, without its arguments */
    bool has_store, has_passed[STEP_COUNT];
};

static struct phrase run_file(const struct site_test *test, const char *file)
{
    return phrase_of("%srun/%s", test->home.text, file);
}

static struct phrase guest_file(const struct site_test *test, const char *file)
{
    return phrase_of("%s/%s", argument_at(&test->cli, 0), file);
}

/* Runs tccpctl as the customer. Its output goes to the run's file "output". */
PRINTF_LIKE(2, 3) static enum exit_code customer(struct site_test *test, const char *format, ...)
{
    static const char *const settings[] = {"addr", "perimeter", "context"};
    const struct phrase output = run_file(test, "output");
    const struct step_setup setup = {output.text, false, secret_view(&test->passphrase)};
    OWN(site_step) struct site_step step = {0};
    va_list arguments;
    const char *value;

    site_step_add(&step, "tccpctl");
    va_start(arguments, format);
    site_step_add_list(&step, format, arguments);
    va_end(arguments);
    test->command = phrase_of("%s %s", step.words[1], step.words[2]);
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
        for (size_t k = 0; (value = option_value_at(&test->cli, settings[i], k)); k++) {
            site_step_add(&step, "--%s %s", settings[i], value);
        }
    }
    site_step_add(&step, "--identity %s --output table --quiet --yes --wait --timeout %s",
                  option_value(&test->cli, "customer"), phrase_of("%us", test->patience_s).text);
    return site_step_run(&test->cli, &step, &setup);
}

/* Pauses between two tries, for longer on a slow site. Fails if there is no time for another. */
static enum exit_code retry_pause(struct site_test *test, uint64_t start_ms, const char *fault)
{
    const uint64_t past_ms = time_boot_ms() - start_ms;

    if (client_is_cancelled(&test->cli.client) || past_ms / 1000 >= test->patience_s) {
        return report(&test->cli, EXIT_TIMED_OUT, "a slow site needs a longer --timeout",
                      "%s after %u s", fault, test->patience_s);
    }
    uv_sleep((unsigned)min_u64(PAUSE_MIN_MS + past_ms / 10, PAUSE_MAX_MS));
    return EXIT_DONE;
}

/* --- the guest --- */

/* A node that is busy with its guest may not answer, so the callers try again after a failure. */
static bool log_read(struct site_test *test, const char *vm, struct bytes *ret_log)
{
    return customer(test, "vm log %s", vm) == EXIT_DONE &&
           file_load(&test->cli.client, run_file(test, "output").text, TEXT_SIZE_MAX, ret_log) ==
               EXIT_DONE;
}

/* The script runs `first`, and then prints what the disk holds. guest/init explains /run/idle. */
static enum exit_code script_store(struct site_test *test, const char *first)
{
    const struct phrase script = phrase_of(
        "#!/bin/sh\n: >/run/idle\n%s\nsync\necho \"$(cat /data/greeting)" ON_DISK "\"\n", first);

    return file_store(&test->cli.client, run_file(test, "script").text, 0600,
                      view_string(script.text));
}

static enum exit_code disk_check(struct site_test *test, const char *vm)
{
    for (const uint64_t start_ms = time_boot_ms();;) {
        OWN(bytes) struct bytes log = {0};

        if (log_read(test, vm, &log) && view_contains(bytes_view(&log), ON_DISK)) {
            return view_contains(bytes_view(&log), phrase_of("%s" ON_DISK, test->name.text).text)
                       ? EXIT_DONE
                       : report(&test->cli, EXIT_FAILED, "", "the disk lacks what the guest wrote");
        }
        CLI_TRY(retry_pause(test, start_ms, "the console shows no booted guest"));
    }
}

/* --- the steps --- */

static enum exit_code unless_missing(enum exit_code exit_code)
{
    return exit_code == EXIT_NOT_FOUND ? EXIT_DONE : exit_code;
}

static enum exit_code vm_remove(struct site_test *test, const char *image, const char *suffix)
{
    OWN(bytes) struct bytes name = {0};
    struct phrase vm;

    /* No VM is launched before its image is complete. */
    if (!file_exists(image)) {
        return EXIT_DONE;
    }
    CLI_TRY(file_load(&test->cli.client, run_file(test, "name").text, NAME_LENGTH_MAX, &name));
    vm = phrase_of("%.*s%s", (int)name.size, (const char *)name.data, suffix);
    note(&test->cli, "  Removing %s.", vm.text);
    CLI_TRY(unless_missing(customer(test, "vm stop %s --force --if-needed", vm.text)));
    CLI_TRY(unless_missing(customer(test, "vm backup delete %s", vm.text)));
    CLI_TRY(unless_missing(customer(test, "vm delete %s --erase-now --if-needed", vm.text)));
    if (test->has_store) {
        CLI_TRY(unless_missing(customer(test, "image remove %s", image)));
    }
    return EXIT_DONE;
}

static enum exit_code cleanup_try(struct site_test *test)
{
    OWN(site_step) struct site_step removal = {0};

    CLI_TRY(vm_remove(test, run_file(test, "backup").text, COPY_SUFFIX));
    CLI_TRY(vm_remove(test, run_file(test, "image").text, ""));
    /* The images go first, so a removal that is killed leaves none without its name. */
    site_step_add(&removal, "rm -rf -- %s %s %s", run_file(test, "backup").text,
                  run_file(test, "image").text, run_file(test, "").text);
    return site_step_run(&test->cli, &removal, &(struct step_setup){0});
}

static enum exit_code tpms_try(struct site_test *test)
{
    return site_survey_tpms(&test->cli, &test->survey);
}

static enum exit_code launch_try(struct site_test *test)
{
    const struct client_context *client = &test->cli.client;
    OWN(bytes) struct bytes line = {0};

    /* An earlier run may have been killed. */
    CLI_TRY(cleanup_try(test));
    CLI_TRY(folder_make(client, run_file(test, "").text));
    CLI_TRY(file_load(client, guest_file(test, "user-cmdline").text, TEXT_SIZE_MAX, &line));
    CLI_TRY(file_store(client, run_file(test, "name").text, 0600, view_string(test->name.text)));
    CLI_TRY(script_store(test, phrase_of("echo %s >/data/greeting", test->name.text).text));
    CLI_TRY(customer(
        test, "image seal %s --out %s --kernel %s --initrd %s --append %s --vcpu 1 --memory 96M",
        guest_file(test, "disk.raw").text, run_file(test, "image").text,
        guest_file(test, "kernel").text, guest_file(test, "initrd").text,
        phrase_of("%.*s", (int)line.size, (const char *)line.data).text));
    CLI_TRY(customer(
        test, "vm launch %s --name %s --user-data %s --may-migrate --no-network --no-ssh-key",
        run_file(test, "image").text, test->name.text, run_file(test, "script").text));
    return disk_check(test, test->name.text);
}

static enum exit_code proof_try(struct site_test *test)
{
    return test->survey.is_strict
               ? customer(test, "vm proof get %s --needs-strict", test->name.text)
               : customer(test, "vm proof get %s", test->name.text);
}

/* A verdict can be unknown while the guest boots, and a host can be busy for a moment. */
static enum exit_code health_try(struct site_test *test)
{
    const struct phrase path = run_file(test, "health");
    struct value *verdicts = value_child(test->survey.report, "health");
    struct digest perimeter_id;

    CLI_TRY(setting_perimeter_id(&test->cli, &perimeter_id));
    for (const uint64_t start_ms = time_boot_ms();; (void)unlink(path.text)) {
        OWN(health_reports) struct health_reports reports = {0};
        const enum exit_code result =
            customer(test, "vm attest %s --out %s", test->name.text, path.text);
        struct phrase faults = {""};
        bool is_final = false;

        if (!file_exists(path.text)) {
            return result;
        }
        CLI_TRY(health_reports_load(&test->cli.client, path.text, &perimeter_id, NULL, &reports));
        for (const struct health_report *item = reports.reports;
             item < reports.reports + reports.file.count; item++) {
            const char *verdict = health_verdict_name(item->verdict);

            value_set_string(value_child(verdicts, item->property), "verdict", verdict);
            value_set_string(value_child(verdicts, item->property), "findings",
                             item->findings.text);
            if (item->verdict != VERDICT_HEALTHY) {
                faults = phrase_of("%s%s%s is %s (%s)", faults.text, *faults.text ? ", " : "",
                                   item->property, verdict, item->findings.text);
            }
            is_final |= item->verdict == VERDICT_UNHEALTHY &&
                        !finding_names_have(&item->findings, FOUND_CPU_STARVED);
        }
        if (is_final) {
            return report(&test->cli, EXIT_UNTRUSTED, "see \"Health properties\" in the manual",
                          "%s", faults.text);
        }
        if (!*faults.text) {
            return result;
        }
        CLI_TRY(retry_pause(test, start_ms, faults.text));
    }
}

/* After a disruption, the guest must go on printing, and the VM must still have a proof. */
static enum exit_code survival_check(struct site_test *test)
{
    for (uint64_t start_ms = time_boot_ms(), last_size = UINT64_MAX;;) {
        OWN(bytes) struct bytes log = {0};

        if (log_read(test, test->name.text, &log)) {
            if (log.size > last_size) {
                return proof_try(test);
            }
            last_size = log.size;
        }
        CLI_TRY(retry_pause(test, start_ms, "the guest shows no sign of life"));
    }
}

static enum exit_code migration_try(struct site_test *test)
{
    CLI_TRY(customer(test, "vm migrate %s", test->name.text));
    return survival_check(test);
}

static enum exit_code leader_try(struct site_test *test)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *before = NULL, *done = NULL;

    CLI_TRY(cli_session_open(&test->cli, false, &session));
    session_wait_for_members(session);
    session_heed_interruptions(session, true);
    session_set_timeout(session, test->patience_s);
    CLI_TRY(session_ask_status(session, &before));
    CLI_TRY(session_ask(session, SESSION_ONCE, "change the leader", ADMIN_EMPTY(step_down), &done));
    for (const uint64_t start_ms = time_boot_ms();;) {
        OWN(admin_response) Tccp__AdminResponse *now = NULL;

        CLI_TRY(session_ask_status(session, &now));
        if (*now->status->leader && strcmp(now->status->leader, before->status->leader) != 0) {
            return survival_check(test);
        }
        CLI_TRY(retry_pause(test, start_ms, "no other member leads"));
    }
}

static enum exit_code backup_try(struct site_test *test)
{
    return customer(test, "vm backup create %s", test->name.text);
}

static enum exit_code restore_try(struct site_test *test)
{
    const struct phrase copy = phrase_of("%s" COPY_SUFFIX, test->name.text);

    CLI_TRY(script_store(test, ""));
    CLI_TRY(customer(test, "vm stop %s --force", test->name.text));
    CLI_TRY(customer(test, "vm backup restore %s --name %s --out %s --user-data %s --carry none",
                     test->name.text, copy.text, run_file(test, "backup").text,
                     run_file(test, "script").text));
    return disk_check(test, copy.text);
}

static const struct {
    const char *name, *title;
    enum exit_code (*run)(struct site_test *test);
} steps[STEP_COUNT] = {
    [TPMS] = {"tpms", "Reading the times of the TPMs", tpms_try},
    [LAUNCH] = {"launch", "Launching a VM that writes to its disk", launch_try},
    [PROOF] = {"proof", "Verifying its proof", proof_try},
    [HEALTH] = {"health", "Checking its health", health_try},
    [MIGRATION] = {"migration", "Migrating it", migration_try},
    [LEADER] = {"leader", "Changing the leader", leader_try},
    [BACKUP] = {"backup", "Backing the VM up", backup_try},
    [RESTORE] = {"restore", "Booting a new VM from the backup", restore_try},
    [CLEANUP] = {"cleanup", "Cleaning up", cleanup_try},
};

/* Returns why the step is skipped, or NULL. */
static const char *obstacle_find(const struct site_test *test, enum step step)
{
    const struct site_survey *site = &test->survey;
    const struct {
        bool applies;
        const char *reason;
    } obstacles[] = {
        {client_is_cancelled(&test->cli.client), "the test was interrupted"},
        {step == TPMS && value_count(site->closed_hosts) == 0, "no closed host is known here"},
        {step == MIGRATION && site->usable_node_count < 2, "fewer than two nodes accept VMs"},
        {step == LEADER && !option_is_set(&test->cli, "change-leader"), "it needs --change-leader"},
        {step == LEADER && site->answering_member_count < 2, "no other member can lead"},
        {step >= BACKUP && !test->has_store, "the site has no image store"},
        {step > LAUNCH && !test->has_passed[LAUNCH], "the launch has failed"},
        {step == RESTORE && !test->has_passed[BACKUP], "the backup has failed"},
    };

    for (size_t i = 0; step != CLEANUP && i < ARRAY_SIZE(obstacles); i++) {
        if (obstacles[i].applies) {
            return obstacles[i].reason;
        }
    }
    return NULL;
}

/* A command's failure arrives as a message, of which only the refusal's code may be reported. */
static const char *failure_code(const struct client_failure *failure)
{
    for (enum refusal_code code = REFUSAL_NONE + 1; code < REFUSAL_CODE_COUNT; code++) {
        if (strstr(failure->text, phrase_of(": %s", refusal_sentence(code)).text)) {
            return refusal_name(code);
        }
    }
    return failure->code;
}

static enum exit_code step_try(struct site_test *test, enum step step, struct value *row)
{
    const struct client_context *client = &test->cli.client;
    const char *obstacle = obstacle_find(test, step);
    const uint64_t start_ms = time_boot_ms();
    enum exit_code result;

    value_set_string(row, "step", steps[step].name);
    value_set_string(row, "result", "skipped");
    value_set_string(row, "reason", obstacle);
    if (obstacle) {
        note(&test->cli, "[%d/%d] %s: skipped, because %s.", step + 1, STEP_COUNT,
             steps[step].title, obstacle);
        return EXIT_DONE;
    }
    note(&test->cli, "[%d/%d] %s.", step + 1, STEP_COUNT, steps[step].title);
    test->command = phrase_of("%s", steps[step].name);
    result = steps[step].run(test);
    test->has_passed[step] = result == EXIT_DONE;
    value_set_string(row, "result", result == EXIT_DONE ? "passed" : "failed");
    value_set_number(row, "duration_ms", time_boot_ms() - start_ms);
    if (result != EXIT_DONE && step != CLEANUP && client_is_cancelled(client)) {
        value_set_string(row, "reason", "interrupted");
    } else if (result != EXIT_DONE) {
        value_set(row, "reason",
                  value_format("%s: %s", test->command.text, failure_code(&test->failure)));
        client_alert(client, "step-failed", "%s%s%s", test->failure.text,
                     *test->failure.hint ? "\nhint: " : "", test->failure.hint);
    }
    return result;
}

/* --- the command --- */

static enum exit_code steps_try(struct site_test *test, const struct cli *cli, const char *out)
{
    static const struct column columns[] = {{"STEP", "step", 0},
                                            {"RESULT", "result", 0},
                                            {"MS", "duration_ms", 0},
                                            {"REASON", "reason", 0},
                                            {NULL, NULL, 0}};
    /* A signal ends the program only after the cleanup and the report. */
    OWN(interruptions) const struct interruptions held = interruptions_hold(cli);
    struct value *document = test->survey.report, *rows = value_list();
    enum exit_code first = EXIT_DONE, stored;
    char *text = NULL;
    FILE *stream = open_memstream(&text, &(size_t){0});

    ASSERT(stream);
    test->cli.client.failure = &test->failure;
    for (enum step step = 0; step < STEP_COUNT; step++) {
        struct value *row = value_object();
        const enum exit_code result = step_try(test, step, row);

        value_add(rows, row);
        first = first ?: result;
    }
    value_set(document, "steps", rows);
    value_set_bool(document, "passed", first == EXIT_DONE && !client_is_cancelled(&cli->client));
    value_print_json(document, stream);
    (void)fclose(stream);
    stored = file_create(&cli->client, out, 0644, view_string(text));
    free(text);
    value_set_string(document, "file", out);
    CLI_TRY(cli->format == FORMAT_JSON || cli->format == FORMAT_YAML
                ? output_object(cli, document, columns)
                : output_list(cli, rows, columns));
    CLI_TRY(stored);
    note(cli, "Please send %s to the project. It has no keys, names or addresses.", out);
    if (first == EXIT_DONE) {
        return EXIT_DONE;
    }
    return report(cli, first, test->has_passed[CLEANUP] ? "" : "run it again to remove its VMs",
                  "the test has not passed");
}

/* The passphrase is asked for once, and is then handed to each command. This also sets `home`. */
static enum exit_code customer_open(struct site_test *test, const char *path)
{
    const struct client_context *client = &test->cli.client;
    const char *file = option_value(&test->cli, "passphrase-file");
    OWN(secret) struct secret pem = {0};
    struct digest key_id;

    CLI_TRY(user_key_check(client, path));
    CLI_TRY(file_load_secret(client, path, &pem));
    if (view_contains(secret_view(&pem), "ENCRYPTED")) {
        CLI_TRY(file ? passphrase_of_file(client, file, &test->passphrase)
                     : passphrase_ask(client, phrase_of("Passphrase of %s: ", path).text,
                                      &test->passphrase));
    }
    if (private_key_of_pem(secret_view(&pem), secret_view(&test->passphrase), &test->key) !=
        STATUS_OK) {
        return report(&test->cli, EXIT_DENIED, "check its passphrase", "cannot open %s", path);
    }
    key_id = sha256(private_key_spki(test->key));
    test->home = phrase_of("%ssite-test/%.22s.%s/", client->state_directory,
                           setting_perimeter(&test->cli), hex_short(digest_view(&key_id)).text);
    /* The cleanup must never get a path that was cut off. */
    if (!*client->state_directory || strlen(test->home.text) > CLIENT_TEXT_SIZE / 2) {
        return report_usage(&test->cli, "set XDG_STATE_HOME to a directory with a short path");
    }
    folders_make(run_file(test, "").text);
    return EXIT_DONE;
}

/* Only a customer may ask for the image store. A listing then shows that the login works. */
static enum exit_code store_find(struct site_test *test)
{
    struct user_settings settings = cli_settings(&test->cli);
    OWN(client_session) struct client_session *session = NULL;
    OWN(store_client) struct store_client store = {0};
    struct session_config config = {.waits_for_members = true};

    settings.identity = option_value(&test->cli, "customer");
    settings.unlocked_key = test->key;
    CLI_TRY(user_addresses(&settings, &config.addresses));
    CLI_TRY(user_credentials_load(&settings, false, &config));
    CLI_TRY(client_session_open(&test->cli.client, &config, &session));
    CLI_TRY(store_client_open(session, &store));
    test->has_store = store.objects != NULL;
    value_set_bool(test->survey.report, "s3", *store.config.region);
    return test->has_store ? customer(test, "image list") : EXIT_DONE;
}

static enum exit_code site_test(struct site_test *test, const struct cli *cli, const char *out)
{
    const struct private_key *key;
    char directory[PATH_MAX];
    OWN(fd) int lock = -1;

    if (!option_is_set(cli, "customer")) {
        return report_usage(cli, "--customer is needed: the key of the customer who owns the VMs");
    }
    if (!file_exists(guest_file(test, "user-cmdline").text)) {
        return report(cli, EXIT_NOT_FOUND, "`guest/build-guest DIR` in TCCP's sources builds one",
                      "there is no test guest in %s", argument_at(cli, 0));
    }
    if (file_exists(out)) {
        return report(cli, EXIT_FAILED, "name another file with --out", "%s exists already", out);
    }
    path_beside(out, ".", sizeof directory, directory);
    if (access(directory, W_OK) != 0) {
        return report_errno(cli, "write", out);
    }
    CLI_TRY(cli_identity_key(cli, &key));
    test->cli = *cli;
    CLI_TRY(site_survey_take(cli, &test->survey));
    CLI_TRY(customer_open(test, option_value(cli, "customer")));
    /* The commands inherit the lock, because one of them can outlive a run that was killed. */
    lock = open(test->home.text, O_RDONLY | O_DIRECTORY);
    if (lock < 0 || flock(lock, LOCK_EX | LOCK_NB) != 0) {
        return lock < 0 ? report_errno(cli, "open", test->home.text)
                        : report(cli, EXIT_NOT_READY, "wait for it, or interrupt it",
                                 "another `tccpctl site test`, or its last command, still runs");
    }
    CLI_TRY(customer(test, "user enroll"));
    CLI_TRY(store_find(test));
    return steps_try(test, cli, out);
}

static enum exit_code site_test_run(struct cli *cli)
{
    OWN(value) struct value *report = value_object(), *hosts = value_list();
    struct site_test test = {.cli = *cli, .survey = {.report = report, .closed_hosts = hosts}};
    enum exit_code result;
    uint8_t random[8];

    entropy_fill(random, sizeof random);
    test.name = phrase_of("site-test-%s", hex_short(VIEW_OF_ARRAY(random)).text);
    test.patience_s = option_is_set(cli, "timeout") ? cli->client.timeout_s : PATIENCE_S;
    value_set_string(report, "version", version_number());
    value_set_string(report, "commit", version_commit());
    value_set_time(report, "started_at", now_s());
    result = site_test(&test, cli,
                       option_value(cli, "out") ?: phrase_of("%s.json", test.name.text).text);
    private_key_cleanup(&test.key);
    secret_free(&test.passphrase);
    return result;
}

OPTIONS(test_options) = {
    {"customer", 0, "FILE", "the private key of the customer who owns the test's VMs (required)"},
    {"change-leader", 0, NULL, "also make the coordinator's leader step down"},
    {"out", 0, "FILE", "the report to create (default: site-test-RUN.json)"},
    OPTIONS_END,
};

const struct cli_command site_test_commands[] = {
    {"site", "test", "DIR", 1, 1, "test a running site, and write a report for the project",
     "Run it as an operator. DIR is the guest that `guest/build-guest DIR` builds. The customer "
     "needs a login to the image store. Without a store, the nodes must be able to read your state "
     "directory.\n"
     "The test reads the times of closed hosts' TPMs, launches a VM, verifies its proof and "
     "health, migrates it, backs it up, and boots the backup. It touches no other VM, and removes "
     "what it has made, also after Ctrl-C. If it is killed, the next run does that.\n"
     "Each step is passed, failed or skipped, and -o json prints the whole report. The exit status "
     "is that of the first failure. --timeout limits each wait (default: 5m).\n"
     "Example:\n"
     "  tccpctl site test guest --customer tester.key --change-leader",
     test_options, site_test_run},
    {0},
};
