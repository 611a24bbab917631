/* Makes a backup from the directories of disks, without a coordinator (backup.h). */
#include "lib/client/backup/backup_disk.h"
#include "lib/client/backup/rescue_keys.h"
#include "lib/client/base/remember.h"
#include "lib/client/image/image_protection.h"

struct rescue {
    const struct rescue_request *request;
    struct rescued_disk disks[DISK_SLOT_COUNT]; /* in the order of the request */
    const struct owned_vm *vm;                  /* whose image the backup boots */
    struct backup_sources sources;
    /* The files of each source. The boot disk has none if only data disks are rescued. */
    const struct rescued_disk *files[DISK_SLOT_COUNT];
};

static void rescue_free(struct rescue *rescue)
{
    backup_sources_free(&rescue->sources);
    for (size_t i = 0; i < ARRAY_SIZE(rescue->disks); i++) {
        rescued_disk_free(&rescue->disks[i]);
    }
}
DEFINE_OWN_VALUE(rescue, rescue_free)

static enum exit_code disks_unlock(const struct client_context *client, struct rescue *rescue)
{
    for (size_t i = 0; i < rescue->request->disk_count; i++) {
        struct rescued_disk *disk = &rescue->disks[i];
        const char *name = disk->keys.name;

        disk->directory = rescue->request->disks[i];
        disk->request = rescue->request;
        CLIENT_TRY(rescued_disk_unlock(client, disk));
        for (const struct rescued_disk *other = rescue->disks; other < disk; other++) {
            if (strcmp(other->keys.name, name) == 0) {
                return client_fail_usage(client, "%s and %s are both %s%s: rescue them separately",
                                         other->directory, disk->directory,
                                         *name ? "called " : "boot disks", name);
            }
        }
        if (!*name) {
            rescue->files[0] = disk;
        }
    }
    return rescue->files[0] || rescue->request->disk_count <= SECOND_DISK_COUNT_MAX
               ? EXIT_DONE
               : client_fail_usage(client, "a backup holds at most %d data disks",
                                   SECOND_DISK_COUNT_MAX);
}

static enum exit_code sources_open(const struct client_context *client, struct rescue *rescue)
{
    const struct rescued_disk *first = rescue->files[0] ?: &rescue->disks[0];

    rescue->vm = &first->vm;
    rescue->sources.store.client = client;
    if (rescue->request->session) {
        CLIENT_TRY(store_client_open(rescue->request->session, &rescue->sources.store));
    }
    if (backup_sources_add_boot(&rescue->sources, rescue->vm) != STATUS_OK) {
        return rescued_disk_report_changed(client, first);
    }
    for (size_t i = 0; i < rescue->request->disk_count; i++) {
        const struct rescued_disk *disk = &rescue->disks[i];

        if (disk == rescue->files[0]) {
            continue;
        }
        rescue->files[rescue->sources.count] = disk;
        if (backup_sources_add_data(&rescue->sources, &disk->vm, &disk->keys) != STATUS_OK) {
            return rescued_disk_report_changed(client, disk);
        }
    }
    return EXIT_DONE;
}

/* A VM's launch record says whether it required the host profile. Without the record, any sign of
 * closed hosts counts. The disk's label is no help, because the operator can leave it out. */
static bool rescue_is_protected(const struct client_context *client, const struct rescue *rescue)
{
    const bool is_likely =
        rescue->request->image &&
        image_protection_of_launches(rescue->request->image, rescue->request->image_key) >=
            PROTECTION_REQUIRED;

    for (size_t i = 0; i < rescue->request->disk_count; i++) {
        const struct rescued_disk *disk = &rescue->disks[i];

        if (disk->record.request.size > 0
                ? disk->record.closed_members.size > 0
                : is_likely || remember_was_closed(client, &disk->keys.scope.perimeter_id)) {
            return true;
        }
    }
    return rescue->request->needs_host_profile;
}

static enum exit_code backup_write(const struct client_context *client, struct rescue *rescue,
                                   struct backup_result *ret_result)
{
    OWN(image_work)
    struct image_work work = {.key_file = rescue->request->key_file,
                              .manifest = rescue->vm->request.manifest};
    /* The VM's own policy is in its ticket, which only the lost coordinator could open. This is the
     * default for a persistent disk. */
    struct vm_spec spec = {
        .settings.policy = {.after_ms = POLICY_AFTER_MS_DEFAULT, .may_restart = true},
        .machine.options = rescue->vm->request.guest->machine.options};

    CLIENT_TRY(image_work_begin(client, "rescue the VM", rescue->request->out, &work));
    for (size_t i = 0; i < rescue->request->disk_count && !spec.has_share; i++) {
        const struct guest_setup *setup = rescue->disks[i].vm.request.guest;

        if (guest_setup_has_share(setup)) {
            vm_spec_set_share(&spec, bytes_view(&setup->share.service));
        }
    }
    if (spec.has_share || rescue_is_protected(client, rescue)) {
        spec.settings.policy.health.host_traits |= 1U << TRAIT_HOST_PROFILE;
        image_key_protect(&work.key, image_protection_of_spec(&spec));
        client_note(client, "the backup will be reserved for %s",
                    spec.has_share ? "VMs with a key share" : "closed hosts");
    }
    work.manifest.second_disk_count = 0;
    CLIENT_TRY(
        backup_sources_fetch(client, rescue->vm, rescue->request->image, &rescue->sources, &work));
    for (unsigned i = 0; i < rescue->sources.count; i++) {
        CLIENT_TRY(backup_seal_rescued(client, &rescue->sources.at[i], rescue->files[i], &work));
    }
    CLIENT_TRY(
        image_work_sign(client, &work, rescue->request->identity, &rescue->request->perimeter_id));
    spec.machine.options |= work.had_vtpm ? MACHINE_VTPM : 0;
    return backup_finish(client, rescue->vm, &spec, &work, ret_result);
}

enum exit_code backup_rescue(const struct client_context *client,
                             const struct rescue_request *request, struct backup_result *ret_result)
{
    OWN(rescue) struct rescue rescue = {.request = request};

    ASSERT(request->disk_count > 0 && request->disk_count <= DISK_SLOT_COUNT);
    CLIENT_TRY(disks_unlock(client, &rescue));
    CLIENT_TRY(sources_open(client, &rescue));
    CLIENT_TRY(backup_write(client, &rescue, ret_result));
    ret_result->lacks_boot_disk = !rescue.files[0];
    client_warn(client, "freshness-unproven",
                "every block is authentic, but nothing proves that these files were the latest");
    client_note(client,
                "the backup has the default policy, no network, and the image's memory and CPUs: "
                "give `tccpctl vm import` the VM's options again, or --default-policy");
    return EXIT_DONE;
}
