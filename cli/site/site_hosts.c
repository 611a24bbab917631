#include "cli/site/site_hosts.h"

#include "cli/host/host_client.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/approval.h"
#include "lib/perimeter/cluster_trust.h"
#include "lib/predict/boot_path.h"

#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { STATUS_TIMEOUT_S = 20, EVIDENCE_TIMEOUT_S = 120, PCR_OF_SECURE_BOOT = 7 };

void site_hosts_list(const struct site *site, struct site_hosts *ret_hosts)
{
    for (size_t i = 0; i < site->file.section_count; i++) {
        const struct site_section *section = &site->file.sections[i];
        struct site_host *host = &ret_hosts->items[ret_hosts->count];

        if (site_section_is_host(section)) {
            char epoch[24] = "";

            *host = (struct site_host){.section = section};
            (void)sscanf(site_recall(phrase_of("%s.seen", section->name).text).text,
                         "%63s %31s %23s", host->version, host->model, epoch);
            host->epoch = strtoull(epoch, NULL, 10);
            ret_hosts->count++;
        }
    }
}

const struct site_host *site_hosts_member(const struct site_hosts *hosts, const char *name)
{
    for (size_t i = 0; i < hosts->count; i++) {
        const struct site_section *section = hosts->items[i].section;

        if (section->kind == SITE_SECTION_MEMBER && (!*name || strcmp(section->name, name) == 0)) {
            return &hosts->items[i];
        }
    }
    return NULL;
}

void site_hosts_forget(const struct site_hosts *hosts, const struct manifest *manifest)
{
    static const char *const suffixes[] = {"seen", "conf", "request", "zone", "drive"};
    glob_t found = {0};

    (void)glob("state/*.drive", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        char *name = strchr(found.gl_pathv[i], '/') + 1;
        bool is_known;

        *strrchr(name, '.') = '\0';
        is_known = manifest && (manifest_node_by_name(manifest, name) ||
                                manifest_member_by_name(manifest, name));
        for (size_t k = 0; k < hosts->count; k++) {
            is_known |= strcmp(hosts->items[k].section->name, name) == 0;
        }
        for (size_t k = 0; !is_known && k < ARRAY_SIZE(suffixes); k++) {
            (void)unlink(phrase_of("state/%s.%s", name, suffixes[k]).text);
        }
    }
    globfree(&found);
}

enum exit_code site_hosts_retire(const struct site *site, uint64_t epoch)
{
    return site_remember(site, "retired-before", phrase_of("%" PRIu64, epoch).text);
}

static bool is_retired(const struct site_host *host)
{
    return host->section->kind == SITE_SECTION_MEMBER && *host->version &&
           host->epoch < strtoull(site_recall("retired-before").text, NULL, 10);
}

bool site_host_needs_drive(const struct site_host *host)
{
    return !host->answers && (!*host->version || is_retired(host));
}

/* --- the configuration --- */

static const char *up_from(const char *path)
{
    return *path == '/' ? "" : "../";
}

enum exit_code site_host_conf_store(const struct site *site, const struct site_section *host,
                                    const char *version, struct digest *ret_digest)
{
    /* A dry run may have no operator's key yet, and needs any public key for its checks. */
    const struct phrase first =
        site->key ? phrase_of("%s.pub", site_string(site, "identity"))
                  : phrase_of("%s", config_list_item(site->file.keys, "key-holders", 0));
    const struct phrase keys = phrase_of("images/%s/secure-boot.auth", version);
    OWN(writer) struct writer defaults = writer_new(CONFIG_FILE_SIZE_MAX);
    OWN(writer) struct writer text = writer_new(CONFIG_FILE_SIZE_MAX);

    writer_format(&defaults, "operators = {\"%s%s\"", up_from(first.text), first.text);
    for (size_t i = 0; i < config_list_size(site->file.keys, "operators"); i++) {
        const char *path = config_list_item(site->file.keys, "operators", i);

        writer_format(&defaults, ", \"%s%s\"", up_from(path), path);
    }
    writer_format(&defaults, "}\n");
    if (file_exists(keys.text)) {
        writer_format(&defaults, "secure-boot-keys = \"../%s\"\n", keys.text);
    }
    if (host->kind == SITE_SECTION_MEMBER && file_exists(SITE_BUNDLE)) {
        writer_format(&defaults, "bundle = \"../" SITE_BUNDLE "\"\n");
    }
    writer_u8(&defaults, '\0');
    CLI_TRY(cli_check(site->cli, "write a configuration", defaults.status));
    site_host_conf_write(&site->file, host, (const char *)defaults.data, &text);
    CLI_TRY(cli_check(site->cli, "write a configuration", text.status));
    *ret_digest = sha256((struct view){text.data, text.size});
    return file_store(&site->cli->client, phrase_of("state/%s.conf", host->name).text, 0644,
                      (struct view){text.data, text.size});
}

/* A drive that has not booted yet may have had a wrong address, so a changed one is made anew. */
enum exit_code site_host_make_drive(const struct site *site, const struct site_section *host)
{
    const char *sector_size = site_host_string(&site->file, host, "sector-size");
    const struct phrase record = phrase_of("%s.drive", host->name);
    const struct phrase path = phrase_of("drives/%s.img", host->name);
    struct digest digest;
    struct phrase inputs;

    CLI_TRY(site_host_conf_store(site, host, site_string(site, "version"), &digest));
    inputs = phrase_of("%s %s %" PRIu64, hex_digest(&digest).text, sector_size,
                       host->kind == SITE_SECTION_MEMBER ? site_epoch(site) : 1);
    if (strcmp(site_recall(record.text).text, inputs.text) == 0) {
        return EXIT_DONE;
    }
    if (site->plan) {
        (void)site_will(site, "write %s", path.text);
        return EXIT_DONE;
    }
    CLI_TRY(folder_make(&site->cli->client, "drives"));
    (void)unlink("state/drive.new");
    CLI_TRY(site_run(site,
                     "host image images/%s/%s.efi --config state/%s.conf --sector-size %s --reach "
                     "%s --out state/drive.new",
                     site_string(site, "version"), image_role_name(site_host_role(host)),
                     host->name, *sector_size ? sector_size : "512",
                     site_host_address(&site->file, host, 0).text));
    if (rename("state/drive.new", path.text) != 0) {
        return report_errno(site->cli, "create", path.text);
    }
    note(site->cli, "Wrote %s%s.", path.text,
         *site_recall(record.text).text ? " again, with a new host key; the earlier one is void"
                                        : "");
    return site_remember(site, record.text, inputs.text);
}

enum exit_code site_hosts_make_drives(const struct site *site, const struct site_hosts *hosts)
{
    for (size_t i = 0; i < hosts->count; i++) {
        if (site_host_needs_drive(&hosts->items[i])) {
            CLI_TRY(site_host_make_drive(site, hosts->items[i].section));
        }
    }
    return EXIT_DONE;
}

static enum exit_code changes_plan(const struct site *site, const char *name,
                                   struct site_step *step)
{
    OWN(bytes) struct bytes shown = {0};

    site_step_add(step, "--dry-run --output yaml");
    CLI_TRY(site_run_step(site, step, "state/shown", false));
    CLI_TRY(file_load(&site->cli->client, "state/shown", APPROVAL_SIZE_MAX, &shown));
    if (!view_contains(bytes_view(&shown), "\nchanged: []")) {
        (void)site_will(site, "give %s its changed configuration%s", name,
                        view_contains(bytes_view(&shown), "\nafter_reboot: []")
                            ? ""
                            : ", which needs a reboot");
    }
    return EXIT_DONE;
}

static enum exit_code host_configure(const struct site *site, const struct site_host *host)
{
    OWN(site_step) struct site_step step = {0};
    const char *name = host->section->name;
    struct digest digest;

    CLI_TRY(site_host_conf_store(site, host->section, host->version, &digest));
    site_step_add(&step, "host configure %s state/%s.conf --reach %s --wait --timeout 2m", name,
                  name, site_host_address(&site->file, host->section, 0).text);
    return site->plan ? changes_plan(site, name, &step) : site_run_step(site, &step, NULL, false);
}

enum exit_code site_hosts_configure(const struct site *site, struct site_hosts *hosts)
{
    OWN(bytes) struct bytes bundle = {0};

    CLI_TRY(file_load(&site->cli->client, SITE_BUNDLE, BUNDLE_SIZE_MAX, &bundle));
    for (size_t i = 0; i < hosts->count; i++) {
        struct site_host *host = &hosts->items[i];
        const struct digest wanted = sha256(
            host->section->kind == SITE_SECTION_MEMBER ? bytes_view(&bundle) : (struct view){0});

        if (host->answers && !host->is_on_trial && *host->version &&
            !digest_equal(&host->configured, &wanted)) {
            CLI_TRY(host_configure(site, host));
            host->configured = wanted;
        }
    }
    return EXIT_DONE;
}

/* --- the survey --- */

static struct hex_short hash_end(struct sha256 *hash)
{
    const struct digest digest = sha256_final(hash);

    return hex_short(digest_view(&digest));
}

/* Servers are of one model if they agree in the PCRs that no image changes, and in what precedes
 * the image. An update changes the boot option, but every policy allows those of the slots, so a
 * host keeps its model as long as its firmware stays. */
static struct phrase model_of(const struct evidence_folder *evidence, const char *present)
{
    struct reader values = reader_of(bytes_view(&evidence->pcr_values));
    struct hex_short firmware;
    struct event_log log;
    struct event event;
    struct boot_path path;
    struct sha256 hash;

    sha256_init(&hash);
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        const struct view value =
            reader_view(&values, evidence->pcr_mask >> pcr & 1 ? SHA256_SIZE : 0);

        if ((PCR_MASK_VENDOR | 1U << PCR_OF_SECURE_BOOT) >> pcr & 1) {
            sha256_update(&hash, value);
        }
    }
    firmware = hash_end(&hash);
    if (strncmp(present, firmware.text, strlen(firmware.text)) == 0) {
        return phrase_of("%s", present);
    }
    sha256_init(&hash);
    if (boot_path_read(bytes_view(&evidence->event_log), &path, NULL) == STATUS_OK &&
        event_log_open(bytes_view(&evidence->event_log), &log, NULL) == STATUS_OK) {
        while (event_log_next(&log, &event, NULL) == STATUS_OK &&
               event.number < path.loader_event) {
            sha256_update(&hash, event.pcr == PCR_BOOT_PATH ? digest_view(&event.digest)
                                                            : (struct view){0});
        }
    }
    return phrase_of("%s.%.8s", firmware.text, hash_end(&hash).text);
}

/* The first good boot of a model stays its evidence, so that its policies do not change. */
static enum exit_code model_learn(const struct site *site, struct host_client *client,
                                  struct site_host *host)
{
    const struct cli *cli = client->dial.cli;
    OWN(evidence_folder) struct evidence_folder evidence = {0};
    struct phrase model, directory, candidate;

    CLI_TRY(host_client_evidence(client, &evidence));
    model = model_of(&evidence, host->model);
    directory = phrase_of("state/models/%s", model.text);
    candidate = phrase_of("state/models/%s-%s", host->section->name,
                          hex_short(protobuf_view(client->state->boot)).text);
    if (!file_exists(directory.text)) {
        if (!file_exists(candidate.text)) {
            CLI_TRY(evidence_folder_store(cli, candidate.text, &evidence));
        }
        if (!site_try(site, phrase_of("host check %s", candidate.text).text, cli->client.failure)) {
            return report(cli, EXIT_FAILED, "",
                          "this boot cannot be approved; `tccpctl host check %s` says why",
                          candidate.text);
        }
        if (rename(candidate.text, directory.text) != 0) {
            return report_errno(cli, "create", directory.text);
        }
    }
    (void)snprintf(host->model, sizeof host->model, "%.31s", model.text);
    return EXIT_DONE;
}

static enum exit_code host_learn(const struct site *site, struct cli *cli, struct site_host *host)
{
    const char *name = host->section->name;
    const struct phrase identity = phrase_of("state/identities/%s", name);
    const struct phrase record = phrase_of("%s.seen", name);
    OWN(host_client) struct host_client client = {0};
    OWN(site_step) struct site_step step = {0};

    CLI_TRY(host_client_open(&client, cli, name, site->key));
    host->answers = true;
    if (!digest_equal(&client.image.perimeter_id, &site->perimeter_id) ||
        client.image.role != site_host_role(host->section) ||
        !approval_word_is_valid(client.state->version)) {
        host->answers = false;
        return report(cli, EXIT_FAILED, "", "it runs the image of another perimeter or role");
    }
    host->is_serving = client.state->serving;
    host->is_on_trial = client.state->trial_left_s > 0;
    host->needs_reboot = client.state->reboot_needed;
    host->sealed_manifest = client.state->sealed_manifest;
    host->text = phrase_of("%s", client.state->text);
    host->boot = hex_short(protobuf_view(client.state->boot));
    if (host->is_on_trial || strstr(site_recall(record.text).text, host->boot.text)) {
        return EXIT_DONE;
    }
    cli->client.timeout_s = EVIDENCE_TIMEOUT_S;
    CLI_TRY(model_learn(site, &client, host));
    site_step_add(&step, "host identity %s --timeout 2m", name);
    CLI_TRY(site_run_step(site, &step, identity.text, false));
    (void)snprintf(host->version, sizeof host->version, "%s", client.state->version);
    host->epoch = client.state->epoch_min;
    return site_remember(
        site, record.text,
        phrase_of("%s %s %" PRIu64 " %s", host->version, host->model, host->epoch, host->boot.text)
            .text);
}

enum exit_code site_hosts_survey(const struct site *site, struct site_hosts *hosts)
{
    CLI_TRY(folder_make(&site->cli->client, "state/models"));
    CLI_TRY(folder_make(&site->cli->client, "state/identities"));
    if (!hosts->was_surveyed && file_exists("drives")) {
        note(site->cli,
             "Asking the hosts for their state, which takes up to %d seconds for each that is off.",
             STATUS_TIMEOUT_S);
    }
    for (size_t i = 0; i < hosts->count; i++) {
        struct site_host *host = &hosts->items[i];
        struct client_failure failure = {0};
        const bool was_silent = hosts->was_surveyed && !host->answers;
        struct cli cli = *site->cli;

        /* One host's trouble must not stop the work on the others. */
        cli.client.failure = &failure;
        cli.client.timeout_s = STATUS_TIMEOUT_S;
        host->answers = host->is_serving = host->needs_reboot = false;
        if (!*host->version &&
            !*site_recall(phrase_of("%s.drive", host->section->name).text).text) {
            host->text = phrase_of("no answer so far");
        } else if (host_learn(site, &cli, host) != EXIT_DONE && failure.code) {
            host->text = phrase_of("%s", failure.text);
            if (!was_silent) {
                note(site->cli, "Host %zu of %zu, %s: %s", i + 1, hosts->count, host->section->name,
                     failure.text);
            }
        }
        if (is_retired(host)) {
            host->answers = host->is_serving = false;
            host->text = phrase_of("its drive is from before the rotation");
        }
    }
    hosts->was_surveyed = true;
    return EXIT_DONE;
}
