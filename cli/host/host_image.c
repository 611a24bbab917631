/* `tccpctl host image`: writes the first content of a closed host's drive to a sparse file. */
#include "cli/common/known_hosts.h"
#include "cli/host/drive_format.h"
#include "cli/host/host_commands.h"
#include "cli/host/host_conf.h"
#include "cli/host/host_uki.h"

#include "lib/appliance/signed_variable.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/size_text.h"
#include "lib/crypto/entropy.h"
#include "lib/crypto/keys.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct drive_plan {
    const char *path;
    uint64_t size, sector_size;
    struct view program, record;
};

static enum exit_code options_read(const struct cli *cli, struct drive_plan *plan)
{
    const char *size = option_value(cli, "size"), *sector_size = option_value(cli, "sector-size");

    if (!plan->path || !option_is_set(cli, "config")) {
        return report_usage(cli, "--config and --out are required");
    }
    if (size && (size_parse(size, &plan->size) != STATUS_OK || plan->size < DRIVE_SIZE_MIN ||
                 plan->size % DRIVE_MIB != 0)) {
        return report_usage(cli, "--size must be whole MiB and at least 1G, such as 20G");
    }
    if (sector_size && (size_parse(sector_size, &plan->sector_size) != STATUS_OK ||
                        (plan->sector_size != 512 && plan->sector_size != 4096))) {
        return report_usage(cli, "--sector-size must be 512 or 4096");
    }
    if (file_exists(plan->path)) {
        return report(cli, EXIT_FAILED, "name a new file, and then copy that to the drive",
                      "%s exists, and may hold a host's data", plan->path);
    }
    return EXIT_DONE;
}

static enum status part_write(int drive, const struct bytes *part, size_t offset)
{
    errno = ENOSPC; /* A short write sets no error. */
    return pwrite(drive, part->data, part->size, (off_t)offset) == (ssize_t)part->size ? STATUS_OK
                                                                                       : STATUS_IO;
}

static enum status drive_fill(int drive, const struct drive_plan *plan)
{
    OWN(bytes) struct bytes primary = {0};
    OWN(bytes) struct bytes backup = {0};
    OWN(bytes) struct bytes slot = {0};
    struct drive_guids guids;

    entropy_fill(&guids, sizeof guids);
    if (ftruncate(drive, (off_t)plan->size) != 0) {
        return STATUS_IO;
    }
    TRY(drive_format_table(&guids, plan->sector_size, &primary, &backup));
    TRY(drive_format_slot(plan->program, plan->sector_size, &slot));
    TRY(part_write(drive, &primary, 0));
    TRY(part_write(drive, &backup, DRIVE_VOLUME_OFFSET - backup.size));
    TRY(part_write(drive, &slot, DRIVE_SLOTS_OFFSET));
    TRY(drive_record_write(drive, DRIVE_RECORD_SLOTS, VIEW_OF_ARRAY(guids.slots)));
    TRY(drive_record_write(drive, DRIVE_RECORD_CONFIG, plan->record));
    /* These are written so that even a copy that skips holes blanks them on a used drive. */
    TRY(drive_record_write(drive, DRIVE_RECORD_LABEL, (struct view){0}));
    return drive_record_write(drive, DRIVE_RECORD_SEED, (struct view){0});
}

/* The file gets its name only when it is complete and its key is pinned. */
static enum exit_code drive_store(const struct cli *cli, const struct drive_plan *plan,
                                  const struct known_host *host)
{
    char temporary[PATH_MAX];
    enum exit_code exit_code;
    int drive;

    (void)snprintf(temporary, sizeof temporary, "%s.XXXXXX", plan->path);
    drive = mkostemp(temporary, O_CLOEXEC);
    if (drive < 0) {
        return report_errno(cli, "create", plan->path);
    }
    exit_code = drive_fill(drive, plan) == STATUS_OK ? known_host_store(cli, host)
                                                     : report_errno(cli, "write", plan->path);
    if (exit_code == EXIT_DONE && rename(temporary, plan->path) != 0) {
        exit_code = report_errno(cli, "create", plan->path);
    }
    if (exit_code != EXIT_DONE) {
        (void)unlink(temporary);
    }
    (void)close(drive);
    return exit_code;
}

static enum status key_draw(struct writer *record, struct known_host *host)
{
    OWN(secret) struct secret seed = {0};
    OWN(private_key) struct private_key *key = NULL;
    struct digest id;

    TRY(secret_new(SHA256_SIZE, &seed));
    entropy_fill(seed.data, seed.size);
    TRY(private_key_derive_p256(secret_view(&seed), &key));
    id = sha256(private_key_spki(key));
    known_values_add(&host->keys, hex_digest(&id).text);
    host_settings_write(record, SETTING_HOST_KEY, secret_view(&seed));
    return record->status;
}

static enum exit_code host_prepare(const struct cli *cli, const struct host_settings *settings,
                                   struct known_host *ret_host)
{
    const struct setting_word name = host_settings_word(settings, SETTING_NAME, 0);
    const struct setting_word first = host_settings_reach(settings);
    const char *reach = option_value(cli, "reach");

    (void)snprintf(ret_host->name, sizeof ret_host->name, "%.63s", name.text);
    if (known_host_exists(cli, name.text)) {
        CLI_TRY(known_host_load(cli, name.text, ret_host));
    }
    return known_host_add_address(cli, ret_host, reach ? reach : first.right);
}

/* With another key, the firmware would refuse the host's only image after the enrollment. */
static enum exit_code signer_check(const struct cli *cli, const struct host_uki *uki,
                                   const struct host_settings *settings)
{
    enum { CERTIFICATE_OFFSET = 44 }; /* The signature list's header, and the entry's owner. */
    struct signed_variable keys;

    if (signed_variable_parse(host_settings_value(settings, SETTING_SECURE_BOOT_KEYS, 0), &keys) !=
            STATUS_OK ||
        (keys.lists.size > CERTIFICATE_OFFSET &&
         memmem(uki->content.data, uki->content.size, keys.lists.data + CERTIFICATE_OFFSET,
                keys.lists.size - CERTIFICATE_OFFSET))) {
        return EXIT_DONE;
    }
    return report(cli, EXIT_FAILED, "use the secure-boot.auth of the same build",
                  "%s is not signed with the key in secure-boot-keys", uki->path);
}

enum exit_code host_image_run(struct cli *cli)
{
    struct drive_plan plan = {
        .path = option_value(cli, "out"), .size = DRIVE_SIZE_MIN, .sector_size = 512};
    OWN(host_uki) struct host_uki uki = {0};
    OWN(host_conf) struct host_conf conf = {0};
    OWN(writer) struct writer record = writer_new(HOST_SETTINGS_SIZE_MAX);
    OWN(value) struct value *object = NULL;
    struct known_host host = {.name = ""};

    CLI_TRY(options_read(cli, &plan));
    CLI_TRY(host_uki_load(cli, argument_at(cli, 0), &uki));
    CLI_TRY(host_conf_load(cli, option_value(cli, "config"), &uki.identity, &conf));
    CLI_TRY(signer_check(cli, &uki, &conf.settings));
    CLI_TRY(host_prepare(cli, &conf.settings, &host));
    writer_view(&record, bytes_view(&conf.record));
    CLI_TRY(cli_check(cli, "make the host's key", key_draw(&record, &host)));
    plan.program = bytes_view(&uki.content);
    plan.record = (struct view){record.data, record.size};
    CLI_TRY(drive_store(cli, &plan, &host));
    note(cli,
         "Wrote %s, which holds the host's private key. Copy it to the %s's drive, boot it, and "
         "run `tccpctl host status %s`.",
         plan.path, image_role_name(uki.identity.role), host.name);
    object = known_host_describe(&host);
    return output_object(cli, object, known_host_columns);
}
