#include "cli/backup/vm_rescue.h"

#include "cli/backup/backup_disk.h"
#include "cli/backup/rescue_keys.h"
#include "cli/common/output.h"
#include "cli/common/passphrase.h"
#include "cli/common/settings.h"
#include "cli/vm/policy_options.h"

#include "lib/client/base/remember.h"
#include "lib/client/image/image_protection.h"

struct rescue {
    struct private_key *identity;
    struct digest perimeter_id;                 /* into which the backup will be imported */
    struct rescued_disk disks[DISK_SLOT_COUNT]; /* in the order of the arguments */
    const struct owned_vm *vm;                  /* whose image the backup boots */
    struct backup_sources sources;
    /* The files of each source. The boot disk has none if only data disks are rescued. */
    const struct rescued_disk *files[DISK_SLOT_COUNT];
};

static void rescue_free(struct rescue *rescue)
{
    private_key_free(rescue->identity);
    backup_sources_free(&rescue->sources);
    for (size_t i = 0; i < ARRAY_SIZE(rescue->disks); i++) {
        rescued_disk_free(&rescue->disks[i]);
    }
}
DEFINE_OWN_VALUE(rescue, rescue_free)

static enum exit_code options_read(const struct cli *cli, struct rescue *rescue)
{
    if (!*(option_value(cli, "image") ?: "")) {
        return report_usage(cli, "--image is missing: the directory of the VM's image");
    }
    if (!*(option_value(cli, "out") ?: "")) {
        return report_usage(cli, "--out is missing: the directory to create for the backup");
    }
    if (!setting_identity(cli)) {
        return report_usage(cli, "--identity is missing: the key that will import the backup");
    }
    CLI_TRY(setting_perimeter_id(cli, &rescue->perimeter_id));
    return key_load(cli, setting_identity(cli), &rescue->identity);
}

static enum exit_code disks_unlock(const struct cli *cli, struct rescue *rescue)
{
    for (size_t i = 0; i < cli->argument_count; i++) {
        struct rescued_disk *disk = &rescue->disks[i];
        const char *name = disk->keys.name;

        disk->directory = argument_at(cli, i);
        CLI_TRY(rescued_disk_unlock(cli, rescue->identity, disk));
        for (const struct rescued_disk *other = rescue->disks; other < disk; other++) {
            if (strcmp(other->keys.name, name) == 0) {
                return report_usage(cli, "%s and %s are both %s%s: rescue them separately",
                                    other->directory, disk->directory,
                                    *name ? "called " : "boot disks", name);
            }
        }
        if (!*name) {
            rescue->files[0] = disk;
        }
    }
    return rescue->files[0] || cli->argument_count <= SECOND_DISK_COUNT_MAX
               ? EXIT_DONE
               : report_usage(cli, "a backup holds at most %d data disks", SECOND_DISK_COUNT_MAX);
}

static enum exit_code sources_open(const struct cli *cli, struct rescue *rescue)
{
    const struct rescued_disk *first = rescue->files[0] ?: &rescue->disks[0];

    rescue->vm = &first->vm;
    rescue->sources.store.client = &cli->client;
    if (backup_sources_add_boot(&rescue->sources, rescue->vm) != STATUS_OK) {
        return rescued_disk_report_changed(cli, first);
    }
    for (size_t i = 0; i < cli->argument_count; i++) {
        const struct rescued_disk *disk = &rescue->disks[i];

        if (disk == rescue->files[0]) {
            continue;
        }
        rescue->files[rescue->sources.count] = disk;
        if (backup_sources_add_data(&rescue->sources, &disk->vm, &disk->keys) != STATUS_OK) {
            return rescued_disk_report_changed(cli, disk);
        }
    }
    return EXIT_DONE;
}

static enum exit_code result_show(const struct cli *cli, const struct rescue *rescue,
                                  const struct image_work *work)
{
    static const struct column columns[] = {
        {"DIRECTORY", "folder", 0},
        {"IMAGE", "image", 0},
        {"NAME", "name", 0},
        {"VM", "vm", 0},
        {"KEY", "key_file", 0},
        {"BOOT DISK", "boot_disk", 0},
        {"DATA DISKS", "second_disks", 0},
        {NULL, NULL, 0},
    };
    OWN(value) struct value *object = value_object();
    struct value *data_disks = value_list();

    for (unsigned i = 0; i < work->manifest.second_disk_count; i++) {
        value_add(data_disks, value_string(work->manifest.second_disks[i].name));
    }
    value_set_string(object, "folder", work->out);
    value_set_hex(object, "image", digest_view(&work->image));
    value_set_string(object, "name", rescue->vm->name);
    value_set_hex(object, "vm", digest_view(&rescue->vm->id));
    value_set_string(object, "key_file", work->key_path);
    value_set_string(object, "boot_disk", rescue->files[0] ? "rescued" : "from-image");
    value_set(object, "second_disks", data_disks);
    note(cli, "warning: every block is authentic, but without the coordinator nothing proves that "
              "these files were the latest");
    note(cli, "the backup has the default policy, no network, and the image's memory and CPUs: "
              "pass the options that you need to `tccpctl vm import`");
    return output_object(cli, object, columns);
}

/* A VM's launch record says whether it required the host profile. Without the record, any sign of
 * closed hosts counts. The disk's label is no help, because the operator can leave it out. */
static bool rescue_is_protected(const struct cli *cli, const struct rescue *rescue)
{
    const bool is_likely =
        image_protection_of_launches(option_value(cli, "image"), option_value(cli, "image-key")) ==
        PROTECTION_REQUIRED;

    for (size_t i = 0; i < cli->argument_count; i++) {
        const struct rescued_disk *disk = &rescue->disks[i];

        if (disk->record.request.size > 0
                ? disk->record.closed_members.size > 0
                : is_likely || remember_was_closed(&cli->client, &disk->keys.scope.perimeter_id)) {
            return true;
        }
    }
    return option_is_set(cli, "needs-host-profile");
}

static enum exit_code backup_write(const struct cli *cli, struct rescue *rescue)
{
    OWN(image_work)
    struct image_work work = {.key_file = option_value(cli, "key-file"),
                              .manifest = rescue->vm->request.manifest};
    struct backup_settings settings = {.network_count = 0};

    /* The VM's own policy is in its ticket, which only the lost coordinator could open. */
    settings.policy.after_ms = POLICY_AFTER_MS_DEFAULT;
    settings.policy.may_restart = true; /* This is the default for a persistent disk. */
    CLI_TRY(image_work_begin(&cli->client, "rescue the VM", option_value(cli, "out"), &work));
    if (rescue_is_protected(cli, rescue)) {
        settings.policy.health.host_traits |= 1U << TRAIT_HOST_PROFILE;
        image_key_protect(&work.key);
        note(cli, "the backup will be reserved for closed hosts");
    }
    work.manifest.second_disk_count = 0;
    CLI_TRY(backup_sources_fetch(cli, rescue->vm, &rescue->sources, &work));
    for (unsigned i = 0; i < rescue->sources.count; i++) {
        CLI_TRY(backup_seal_rescued(cli, &rescue->sources.at[i], rescue->files[i], &work));
    }
    CLI_TRY(image_work_sign(&cli->client, &work, rescue->identity, &rescue->perimeter_id));
    settings.had_vtpm = work.had_vtpm;
    CLI_TRY(backup_seal_settings(cli, &settings, &work));
    CLI_TRY(image_work_end(&cli->client, &work));
    return result_show(cli, rescue, &work);
}

enum exit_code vm_rescue(struct cli *cli)
{
    OWN(rescue) struct rescue rescue = {0};
    enum exit_code exit_code;
    sigset_t before;

    CLI_TRY(options_read(cli, &rescue));
    CLI_TRY(disks_unlock(cli, &rescue));
    CLI_TRY(sources_open(cli, &rescue));
    before = interruptions_hold();
    exit_code = backup_write(cli, &rescue);
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    return exit_code;
}
