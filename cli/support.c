/*
 * `tccpctl support`: an archive for a bug report.
 *
 * Only what the tables below name is collected, and every entry passes through redact(). No table
 * may name a key, a state directory, a console or the environment. A part that fails is recorded
 * and does not stop the others, because the archive is needed most when something is broken.
 */
#include "cli/commands.h"
#include "cli/common/known_hosts.h"
#include "cli/common/output.h"
#include "cli/common/passphrase.h"
#include "cli/common/settings.h"
#include "cli/doctor/capture.h"
#include "cli/doctor/redact.h"

#include "lib/base/descriptor.h"
#include "lib/checkup/checkup.h"
#include "lib/client/base/files.h"

#include <archive.h>
#include <archive_entry.h>
#include <string.h>

enum { ARCHIVE_SIZE_MAX = 256 << 20 };

static const struct own_part {
    const char *name, *noun, *verb;
    enum redaction redaction;
} local_parts[] =
    {
        {"version.json", "version", NULL, REDACT_URLS},
        {"doctor.json", "doctor", NULL, REDACT_URLS},
},
  cluster_parts[] = {
      {"member.json", "cluster", "status", REDACT_URLS},
      {"status.json", "status", NULL, REDACT_URLS},
      {"members.json", "cluster", "members", REDACT_URLS},
      {"nodes.json", "node", "list", REDACT_URLS},
      {"policies.json", "policy", "list", REDACT_URLS},
      {"networks.json", "network", "list", REDACT_URLS},
      {"vms.json", "vm", "list", REDACT_VM_DETAILS},
};

static const struct host_part {
    const char *name, *command;
} host_parts[] = {
    {"kernel.txt", "uname -srvm"},
    {"packages.txt",
     "dpkg-query --show tccp-* qemu-system-x86* ovmf* libssl3* libtss2-esys* base-files"},
    {"space.txt", "df --local --human-readable --output=fstype,size,avail,target"},
    {"units.txt",
     "systemctl show --property=Id,UnitFileState,ActiveState,SubState,Result,NRestarts tcd "
     "tccp-launcher nodeagent tccp-web"},
    {"journal.txt", "journalctl --quiet --utc --output=short-iso --lines=20000 --unit=tcd "
                    "--unit=tccp-launcher --unit=nodeagent --unit=tccp-web"},
};

static const char *const config_names[] = {"tcd.conf", "launcher.conf", "nodeagent.conf",
                                           "tccp-web.conf"};

struct support {
    const struct cli *cli;
    struct archive *archive;
    struct writer compressed;
    struct value *collected, *missing;
    bool has_failed;
};

static void support_free(struct support *support)
{
    (void)archive_write_free(support->archive);
    writer_free(&support->compressed);
}
DEFINE_OWN_VALUE(support, support_free)
DEFINE_OWN_POINTER(archive_entry, archive_entry_free)

static void entry_add(struct support *support, const char *name, enum redaction redaction,
                      struct view text)
{
    OWN(archive_entry) struct archive_entry *entry = archive_entry_new();
    OWN(writer) struct writer writer = writer_new(ARCHIVE_SIZE_MAX);
    OWN(bytes) struct bytes clean = {0};

    redact(redaction, text, &writer);
    if (!entry || writer_take(&writer, &clean) != STATUS_OK) {
        support->has_failed = true;
        return;
    }
    archive_entry_set_pathname(entry, CHECKUP_TEXT("tccp-support/%s", name));
    archive_entry_set_mode(entry, S_IFREG | 0600);
    archive_entry_set_mtime(entry, (time_t)now_s(), 0);
    archive_entry_set_size(entry, (la_int64_t)clean.size);
    support->has_failed |=
        archive_write_header(support->archive, entry) != ARCHIVE_OK ||
        archive_write_data(support->archive, clean.data, clean.size) != (la_ssize_t)clean.size;
}

/* Output counts even after a failure: doctor fails exactly when it has something to say. */
static void part_add(struct support *support, const char *name, enum redaction redaction,
                     const struct capture *capture)
{
    if (capture->status == STATUS_OK || capture->output.size > 0) {
        entry_add(support, name, redaction, bytes_view(&capture->output));
        value_add(support->collected, value_string(name));
    } else {
        const char *reason = *capture->errors ? capture->errors : status_text(capture->status);

        entry_add(support, CHECKUP_TEXT("%s.error", name), REDACT_URLS,
                  view_string(capture->errors));
        value_add(support->missing, value_string(name));
        /* Our own commands report their errors as JSON. */
        if (*reason == '{') {
            note(support->cli, "%s is missing: the reason is in %s.error in the archive", name,
                 name);
        } else {
            note(support->cli, "%s is missing: %.*s", name, (int)strcspn(reason, "\n"), reason);
        }
    }
}

static bool streams_redirect(int output, int errors)
{
    return fflush(NULL) == 0 && dup2(output, STDOUT_FILENO) >= 0 &&
           dup2(errors, STDERR_FILENO) >= 0;
}

/* The command runs in this process, so that the user's key is unlocked only once. `host`
 * is its argument, or NULL. */
static enum exit_code own_part_add(struct support *support, const struct cli *cli,
                                   const struct own_part *part, const char *host)
{
    OWN(fd) int output = memfd_create("output", MFD_CLOEXEC);
    OWN(fd) int errors = memfd_create("errors", MFD_CLOEXEC);
    OWN(fd) int saved_output = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
    OWN(fd) int saved_errors = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0);
    OWN(capture) struct capture capture = {0};
    enum exit_code exit_code = EXIT_FAILED;
    struct cli inner = *cli;

    inner.command = command_find(part->noun, part->verb);
    inner.arguments[0] = host;
    inner.argument_count = host != NULL;
    inner.held = NULL;
    cli_connect_terminal(&inner);
    inner.format = strstr(part->name, ".json") ? FORMAT_JSON : FORMAT_TABLE;
    if (streams_redirect(output, errors)) {
        exit_code = inner.command->run(&inner);
    }
    support->has_failed |= !streams_redirect(saved_output, saved_errors) ||
                           capture_read(output, &capture.output) != STATUS_OK ||
                           pread(errors, capture.errors, sizeof capture.errors - 1, 0) < 0;
    capture.status = exit_code == EXIT_DONE ? STATUS_OK : STATUS_IO;
    part_add(support, host ? CHECKUP_TEXT("hosts/%s/%s", host, part->name) : part->name,
             part->redaction, &capture);
    return exit_code;
}

static void host_collect(struct support *support, const struct cli *cli)
{
    for (size_t i = 0; i < ARRAY_SIZE(local_parts); i++) {
        (void)own_part_add(support, cli, &local_parts[i], NULL);
    }
    for (size_t i = 0; i < ARRAY_SIZE(host_parts); i++) {
        OWN(capture) struct capture capture = capture_run(cli, host_parts[i].command);

        part_add(support, host_parts[i].name, REDACT_VM_DETAILS, &capture);
    }
    for (size_t i = 0; i < ARRAY_SIZE(config_names); i++) {
        if (file_exists(CHECKUP_TEXT("/etc/tccp/%s", config_names[i]))) {
            OWN(capture)
            struct capture capture =
                capture_run(cli, CHECKUP_TEXT("head --bytes=1M /etc/tccp/%s", config_names[i]));

            part_add(support, config_names[i], REDACT_CONFIG, &capture);
        }
    }
}

static void cluster_collect(struct support *support, const struct cli *cli)
{
    bool answers = true;

    /* Once the coordinator does not answer, each further part would only wait for the timeout. */
    for (size_t i = 0; i < ARRAY_SIZE(cluster_parts); i++) {
        if (answers) {
            const enum exit_code exit_code = own_part_add(support, cli, &cluster_parts[i], NULL);

            answers = exit_code != EXIT_NOT_READY && exit_code != EXIT_TIMED_OUT;
        } else {
            value_add(support->missing, value_string(cluster_parts[i].name));
            note(cli, "%s is missing: the coordinator does not answer", cluster_parts[i].name);
        }
    }
}

static void closed_host_collect(struct support *support, const struct cli *cli, const char *name)
{
    static const struct own_part status = {"status.json", "host", "status", REDACT_URLS};
    static const struct own_part log = {"log.txt", "host", "log", REDACT_VM_DETAILS};

    note(cli, "Asking the closed host %s...", name);
    /* A host that is down would make the second part wait for the timeout too. */
    if (own_part_add(support, cli, &log, name) == EXIT_DONE) {
        (void)own_part_add(support, cli, &status, name);
    }
}

static void closed_hosts_collect(struct support *support, const struct cli *cli)
{
    OWN(value) struct value *known = value_list();

    for (size_t i = 1; i < cli->argument_count; i++) {
        closed_host_collect(support, cli, argument_at(cli, i));
    }
    if (cli->argument_count == 1 && known_hosts_list(cli, known) != EXIT_DONE) {
        value_add(support->missing, value_string("hosts"));
    }
    for (size_t i = 0; i < value_count(known); i++) {
        closed_host_collect(support, cli, value_string_at(value_at(known, i), "name"));
    }
}

static la_ssize_t on_compressed(struct archive *archive, void *writer, const void *data,
                                size_t size)
{
    (void)archive;
    writer_view(writer, (struct view){data, size});
    return (la_ssize_t)size;
}

static enum status archive_make(struct support *support, const struct cli *cli,
                                struct bytes *ret_content)
{
    support->archive = archive_write_new();
    if (!support->archive || archive_write_set_format_ustar(support->archive) != ARCHIVE_OK ||
        archive_write_add_filter_gzip(support->archive) != ARCHIVE_OK ||
        archive_write_set_bytes_in_last_block(support->archive, 1) != ARCHIVE_OK ||
        archive_write_open(support->archive, &support->compressed, NULL, on_compressed, NULL) !=
            ARCHIVE_OK) {
        return STATUS_NO_MEMORY;
    }
    note(cli, "Examining this host...");
    host_collect(support, cli);
    note(cli, "Asking the coordinator...");
    cluster_collect(support, cli);
    closed_hosts_collect(support, cli);
    if (archive_write_close(support->archive) != ARCHIVE_OK || support->has_failed) {
        return STATUS_IO;
    }
    return writer_take(&support->compressed, ret_content);
}

enum exit_code support_run(struct cli *cli)
{
    static const struct column columns[] = {{"FILE", "file", 0},
                                            {"COLLECTED", "collected", 0},
                                            {"MISSING", "missing", 0},
                                            {NULL, NULL, 0}};
    const char *path = argument_at(cli, 0);
    OWN(value) struct value *result = value_object();
    OWN(support)
    struct support support = {.cli = cli,
                              .compressed = writer_new(ARCHIVE_SIZE_MAX),
                              .collected = value_list(),
                              .missing = value_list()};
    OWN(private_key) struct private_key *key = NULL;
    OWN(bytes) struct bytes content = {0};
    struct cli unlocked = *cli;

    value_set_string(result, "file", path);
    value_set(result, "collected", support.collected);
    value_set(result, "missing", support.missing);
    if (file_exists(path)) {
        return report(cli, EXIT_FAILED, "choose another name, or remove the file",
                      "%s exists already", path);
    }
    for (size_t i = 1; i < cli->argument_count; i++) {
        struct known_host host;

        CLI_TRY(known_host_load(cli, argument_at(cli, i), &host));
    }
    if (setting_identity(cli)) {
        CLI_TRY(key_load(cli, setting_identity(cli), &key));
        unlocked.unlocked_key = key;
    }
    CLI_TRY(cli_check(cli, "make the archive", archive_make(&support, &unlocked, &content)));
    CLI_TRY(file_create(&cli->client, path, 0600, bytes_view(&content)));
    note(cli, "The archive names hosts, users and VMs. Read it before you send it.");
    return output_object(cli, result, columns);
}
