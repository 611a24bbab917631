#include "cli/ec2/service/image_maker.h"

#include "cli/apply/apply_survey.h"
#include "cli/ec2/model/team.h"
#include "cli/ec2/service/images.h"
#include "cli/ec2/service/progress.h"
#include "cli/ec2/service/snapshot_disks.h"

#include "lib/base/log.h"
#include "lib/client/backup/backup.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_work.h"
#include "lib/client/vm/vm_change.h"
#include "lib/client/vm/vm_state.h"

#include <dirent.h>
#include <uv.h>

/* How a node says that it has turned a guest off. */
#define FORCED_OFF "had not shut down in time"

enum { PAUSE_MS = 200 };

struct making {
    struct ec2_cloud *cloud;
    const Tccp__Ec2Record *instance; /* may be NULL */
    const char *id;
    Tccp__Ec2Image *progress; /* a copy that owns nothing */
    struct hex_digest word;
    char path[IMAGE_PATH_SIZE];
    struct digest digest;
    struct ec2_error failure;
    const Tccp__VmStatus *vm; /* from the latest list; NULL if it is gone */
};

static void progress_set(UNUSED Tccp__Ec2Records *records, Tccp__Ec2Record *record,
                         const void *argument)
{
    const struct making *making = argument;
    Tccp__Ec2Image *image = record->image;

    image->needs_stop = making->progress->needs_stop;
    image->restarts = making->progress->restarts;
    image->is_settled = making->progress->is_settled;
    image->disk_size = making->progress->disk_size;
    ec2_bytes_set(&image->digest, protobuf_view(making->progress->digest));
    if (*making->failure.code) {
        ec2_failure_set(&image->failure, making->failure.code, making->failure.message);
    }
}

static enum status progress_store(const struct making *making)
{
    return ec2_progress_record(making->cloud, making->id, progress_set, making);
}

/* Records a failure that trying again would not mend. */
static enum status outcome_store(struct making *making, enum status status)
{
    if (status != STATUS_OK && ec2_error_is_transient(making->cloud->error)) {
        return status;
    }
    making->failure = TAKE(*making->cloud->error);
    return progress_store(making);
}

static enum status vm_look(struct making *making)
{
    const Tccp__VmStatus *vm;

    if (!making->instance) {
        return STATUS_OK;
    }
    TRY(ec2_cloud_list_vms(making->cloud, making->instance));
    vm = ec2_cloud_vm(making->cloud, making->instance);
    making->vm = vm && !vm_is_in(vm, WIRE_VM_DELETED) ? vm : NULL;
    return STATUS_OK;
}

static enum status vm_require(struct making *making)
{
    TRY(vm_look(making));
    return making->vm ? STATUS_OK
                      : ec2_fail(making->cloud->error, "IncorrectInstanceState",
                                 "The instance's VM is gone.");
}

static const Tccp__SnapshotStatus *snapshot_of(const struct making *making)
{
    return snapshot_find(listed_disk_at(making->vm, LISTED_BOOT_DISK).status, making->id);
}

/* A stop or a start would end a hold of the VM's policy, and a stop would discard saved memory. */
static enum status power_set(struct making *making, bool runs)
{
    const struct vm_target target = {
        .word = making->word.text, .if_needed = true, .waits = !runs, .refuses_power_cut = true};
    struct ec2_cloud *cloud = making->cloud;
    OWN(vm_result) struct vm_result result = {0};
    OWN(owned_vm) struct owned_vm owned = {0};

    TRY(vm_require(making));
    TRY(ec2_cloud_open_vm(cloud, making->vm, &owned));
    if (apply_power_of(owned.status, &owned.settings.policy) == APPLY_HELD ||
        vm_is_being_saved(owned.status) || vm_is_saved(owned.status)) {
        return ec2_fail(cloud->error, "IncorrectInstanceState",
                        "The instance is suspended, or its policy holds it.");
    }
    return ec2_cloud_check(
        cloud, runs ? client_vm_start(cloud->session, &target, &(struct start_options){0}, &result)
                    : client_vm_stop(cloud->session, &target, cloud->site->grace_ms, &result));
}

static enum status stop_check(const struct making *making)
{
    if (making->progress->needs_stop && !vm_is_in(making->vm, WIRE_VM_STOPPED)) {
        return ec2_fail(making->cloud->error, "IncorrectInstanceState",
                        "The instance has not stayed stopped until its disk was copied.");
    }
    return making->progress->needs_stop && making->progress->restarts &&
                   strstr(making->vm->detail, FORCED_OFF)
               ? ec2_fail(making->cloud->error, "IncorrectInstanceState",
                          "The guest has not shut down in time, and was turned off. Try again when "
                          "it has booted, give the endpoint a longer --grace, or use NoReboot.")
               : STATUS_OK;
}

static bool is_wanted(const struct making *making)
{
    OWN(ec2_snapshot) struct ec2_snapshot *latest = ec2_snapshot_take(making->cloud->site->store);
    const Tccp__Ec2Record *record = ec2_record_find(latest->records, EC2_IMAGE, making->id);

    return record && !record->image->is_deregistered;
}

static enum status capture(struct making *making)
{
    struct ec2_cloud *cloud = making->cloud;
    const Tccp__SnapshotStatus *snapshot;

    TRY(making->progress->needs_stop && making->progress->restarts ? power_set(making, false)
                                                                   : STATUS_OK);
    TRY(vm_require(making));
    TRY(stop_check(making));
    if (!snapshot_of(making)) {
        const struct snapshot_set set = {.count = 1,
                                         .disks = {listed_disk_at(making->vm, LISTED_BOOT_DISK)}};

        TRY(ec2_cloud_check(cloud, snapshots_create(cloud->session, "take the image's snapshot",
                                                    making->vm->name, &set, making->id)));
        TRY(vm_require(making));
    }
    while ((snapshot = snapshot_of(making)) && snapshot_is_in(snapshot, WIRE_SNAPSHOT_TAKING) &&
           is_wanted(making)) {
        uv_sleep(PAUSE_MS);
        TRY(vm_require(making));
        TRY(stop_check(making));
    }
    if (!snapshot || !snapshot_is_in(snapshot, WIRE_SNAPSHOT_READY)) {
        return ec2_fail(cloud->error, "IncorrectState", "The boot disk's snapshot has failed: %s",
                        snapshot ? snapshot->detail : "it was deleted");
    }
    making->progress->needs_stop = false;
    making->progress->disk_size = snapshot->size;
    return STATUS_OK;
}

static enum status restart(struct making *making)
{
    struct ec2_error *error = making->cloud->error;

    if (!making->progress->restarts) {
        return STATUS_OK;
    }
    if (making->instance && !making->instance->instance->terminates &&
        power_set(making, true) != STATUS_OK) {
        if (ec2_error_is_transient(error)) {
            return STATUS_REFUSED;
        }
        log_event(LOG_WARNING, "restart-failed", "instance=%s image=%s detail=\"%s\"",
                  making->instance->id, making->id, error->message);
        *error = (struct ec2_error){.code = ""};
    }
    making->progress->restarts = false;
    return progress_store(making);
}

static enum status backup_write(struct making *making)
{
    struct ec2_cloud *cloud = making->cloud;
    const char *data_disks[SECOND_DISK_COUNT_MAX];
    struct export_request request = {.word = making->word.text,
                                     .out = making->path,
                                     .snapshot = making->id,
                                     .left_out = data_disks,
                                     .must_be_complete = true};
    OWN(vm_file) struct vm_file source = {.name = ""};
    OWN(backup_export) struct backup_export *backup = NULL;
    struct backup_result result;

    TRY(vm_require(making));
    for (size_t i = 0; i < making->vm->n_second_disks && i < SECOND_DISK_COUNT_MAX; i++) {
        data_disks[request.left_out_count++] = making->vm->second_disks[i]->name;
    }
    /* Without a local copy, the instance's image comes from where its nodes get it. */
    if (ec2_image_open(ec2_cloud_cli(cloud), cloud->site->image_directory,
                       making->instance->instance->image_id, &source) == EXIT_DONE) {
        request.image = source.image;
    }
    TRY(ec2_cloud_check(cloud, backup_export_open(cloud->session, &request, &backup)));
    return ec2_cloud_check(cloud, backup_export_write(backup, &result));
}

/* The directory gets its name only when it is complete. */
static enum status files_make(struct making *making)
{
    OWN(image_folder) struct image_folder folder = {.path = ""};

    TRY(file_exists(making->path) ? STATUS_OK : backup_write(making));
    TRY(ec2_cloud_check(making->cloud, image_folder_load(&ec2_cloud_cli(making->cloud)->client,
                                                         making->path, &folder)));
    making->digest = folder.image;
    making->progress->digest = protobuf_data(digest_view(&making->digest));
    return STATUS_OK;
}

/* A killed export leaves the directory ID.PID.new. */
static void partial_files_discard(const struct making *making)
{
    const char *directory = making->cloud->site->image_directory;
    DIR *entries = opendir(directory);
    char path[IMAGE_PATH_SIZE];

    for (const struct dirent *entry; entries && (entry = readdir(entries));) {
        if (view_begins_with(view_string(entry->d_name), making->id) &&
            strcmp(strrchr(entry->d_name, '.') ?: "", ".new") == 0 &&
            path_in(&ec2_cloud_cli(making->cloud)->client, directory, entry->d_name, path) ==
                EXIT_DONE) {
            image_work_discard(path);
        }
    }
    if (entries) {
        (void)closedir(entries);
    }
}

/* A killed export also leaves the files that the node has handed out. */
static enum status snapshot_discard(struct making *making)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmExport release = TCCP__VM_EXPORT__INIT;
    struct listed_disk disk;

    TRY(vm_look(making));
    if (!making->vm || !snapshot_of(making)) {
        return STATUS_OK;
    }
    disk = listed_disk_at(making->vm, LISTED_BOOT_DISK);
    release.vm = making->vm->vm;
    release.number = snapshot_of(making)->number;
    release.release = release.knows_second_disks = release.through_store = true;
    (void)session_ask(making->cloud->session, SESSION_READ, "have the exported files removed",
                      ADMIN_REQUEST(vm_export, &release), &response);
    return ec2_disk_snapshot_delete(making->cloud, &disk, making->id);
}

enum status ec2_image_make(struct ec2_cloud *cloud, const Tccp__Ec2Records *records,
                           const Tccp__Ec2Record *record)
{
    Tccp__Ec2Image progress = *record->image;
    struct making making = {.cloud = cloud,
                            .instance =
                                ec2_record_find(records, EC2_INSTANCE, progress.instance_id),
                            .id = record->id,
                            .progress = &progress};
    const bool has_work = !progress.failure && progress.digest.len == 0 && is_wanted(&making);

    TRY(ec2_cloud_check(cloud, path_in(&ec2_cloud_cli(cloud)->client, cloud->site->image_directory,
                                       record->id, making.path)));
    TRY(vm_look(&making));
    if (making.instance) {
        making.word = ec2_cloud_word(making.instance->instance->vm);
    }
    if (!making.vm && making.instance && !ec2_is_own_work(records, record) &&
        !ec2_may_conclude(records, making.instance)) {
        return STATUS_OK;
    }
    partial_files_discard(&making);
    TRY(has_work && !file_exists(making.path) ? outcome_store(&making, capture(&making))
                                              : STATUS_OK);
    TRY(restart(&making));
    if (has_work && !*making.failure.code && is_wanted(&making)) {
        TRY(outcome_store(&making, files_make(&making)));
    }
    TRY(snapshot_discard(&making));
    progress.is_settled = true;
    return progress_store(&making);
}
