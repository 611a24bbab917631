#include "tcd/reconcile/disk/backup_orders.h"

#include "lib/base/message.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/disk/disk_message.h"
#include "lib/protocol/vm/vm_spec_forms.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/core/disk/backup_places.h"
#include "tcd/core/disk/vm_backups.h"

/* An order, and all that it points to. */
struct order_draft {
    const struct vm *vm;
    struct launch_request request;
    uint64_t epoch; /* of the request */
    bool has_share;
    struct ticket ticket;
    struct backup_destination destination;
    struct image_store image_store;
    struct object_path directory;
    struct bytes manifest;
    struct disk_origin origins[DISK_SLOT_COUNT];
    uint64_t bases[2];

    Tccp__VmBackupOrder order;
    Tccp__ImageStore store_message, image_store_message;
    Tccp__VmBackupSource disks[DISK_SLOT_COUNT], *disk_list[DISK_SLOT_COUNT];
    Tccp__DiskState states[DISK_SLOT_COUNT];
    Tccp__VmBackupStored chain[BACKUP_FULL_EVERY_MAX], *chain_list[BACKUP_FULL_EVERY_MAX];
    Tccp__VmBackupBlob blobs[BACKUP_BLOB_COUNT_MAX], *blob_list[BACKUP_BLOB_COUNT_MAX];
};

static void order_draft_free(struct order_draft *draft)
{
    launch_request_free(&draft->request);
    ticket_free(&draft->ticket);
    backup_destination_free(&draft->destination);
    image_store_wipe(&draft->image_store);
    bytes_free(&draft->manifest);
    message_cleanup(&draft->order.restored);
    for (size_t i = 0; i < ARRAY_SIZE(draft->origins); i++) {
        disk_origin_free(&draft->origins[i]);
    }
}
DEFINE_OWN_VALUE(order_draft, order_draft_free)

struct object_path backup_place_directory(const struct backup_place *place)
{
    const struct object_path root =
        backup_salted_root(place->destination.size > 0 ? "" : backup_store_root(&place->id).text,
                           &place->vm, &place->salt);

    return backup_vm_directory(root.text, place->name, &place->vm);
}

struct object_path backup_orders_directory(const struct vm *vm)
{
    const struct backup_place place = backup_place_get(vm, vm->backups.place);

    return backup_place_directory(&place);
}

/* Finds the URL and the login of one of the VM's places. */
static enum status place_open(const struct store_logins *logins, const struct backup_place *place,
                              struct order_draft *draft, struct refusal *ret_refusal)
{
    const struct lineage_holder vm = {&draft->vm->id, draft->request.guest,
                                      draft->ticket.secret.nonce, draft->ticket.secret.key};
    struct backup_destination *destination = &draft->destination;
    OWN(backup_lineage) struct backup_lineage lineage = {0};

    if (place->destination.size > 0) {
        TRY(backup_lineage_open_by_ticket(bytes_view(&draft->vm->backups.predecessors), vm,
                                          &lineage));
        return backup_lineage_open_destination(&lineage, bytes_view(&place->destination),
                                               destination) == STATUS_OK
                   ? STATUS_OK
                   : refuse(ret_refusal, REFUSAL_MALFORMED,
                            "the VM's key does not open its destination: set that again");
    }
    TRY(store_logins_of_customer(logins, &place->id, &destination->store, ret_refusal));
    return *destination->store.login
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_IMAGE_STORE,
                        "the leader has no login to an image store for the key %s",
                        hex_short(digest_view(&place->id)).text);
}

/* Only a backup that is removed or restored can be in an earlier place. */
static struct backup_place place_of(const struct backup_step *step)
{
    const struct vm_backups *backups = &step->vm->backups;
    const bool restores = step->kind == TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_RESTORE;
    const uint64_t time_s = restores ? step->vm->in_place.time_s : step->time_s;

    for (unsigned i = 0; restores && i < backups->kept_count; i++) {
        if (backups->kept[i].time_s == time_s) {
            return backup_place_get(step->vm, backups->kept[i].place);
        }
    }
    for (unsigned i = 0; i < backups->expired_count; i++) {
        if (backups->expired[i].time_s == time_s &&
            (restores || step->kind == TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_REMOVE)) {
            return backup_place_get(step->vm, backups->expired[i].place);
        }
    }
    return backup_place_get(step->vm, backups->place);
}

static const struct digest *profile_of(const struct order_draft *draft)
{
    const struct digest *added = &draft->vm->health.profile.digest;

    return digest_is_zero(added) ? &draft->request.manifest.kernel_profile : added;
}

/* --- the upload --- */

static void blob_add(struct order_draft *draft, const struct digest *digest, uint64_t size,
                     const char *location)
{
    Tccp__VmBackupBlob *blob = &draft->blobs[draft->order.n_blobs];

    if (!digest_is_zero(digest)) {
        tccp__vm_backup_blob__init(blob);
        blob->digest = protobuf_data(digest_view(digest));
        blob->size = size;
        blob->location = protobuf_string(location);
        draft->blob_list[draft->order.n_blobs++] = blob;
    }
}

static enum status origin_add(struct order_draft *draft, const struct disk *disk,
                              struct disk_origin *origin)
{
    const struct disk_keys keys = key_release_disk_keys(disk);
    OWN(secret) struct secret key = {0};

    TRY(disk_keys_open(&keys, draft->ticket.secret.key, &key, origin));
    blob_add(draft, &origin->blob.digest, origin->blob.size, origin->location);
    return STATUS_OK;
}

/* With a share, only the node can open the origins, and it reports them with the archives. The
 * last step then only looks for them, so their location does not matter. */
static enum status blobs_describe(const struct backup_step *step, struct order_draft *draft)
{
    const struct attempt_disks disks = vm_backups_disks(draft->vm);
    const struct image_manifest *image = &draft->request.manifest;
    const char *location = draft->request.image_location;

    blob_add(draft, &image->disk.digest, image->disk.size, location);
    blob_add(draft, &image->kernel.digest, image->kernel.size, location);
    blob_add(draft, &image->initrd.digest, image->initrd.size, location);
    blob_add(draft, profile_of(draft), 0, location);
    for (unsigned i = 0; i < disks.count; i++) {
        if (draft->has_share && disks.at[i].disk->origin.size > 0) {
            blob_add(draft, &step->archives[i].origin.digest, step->archives[i].origin.size,
                     location);
        } else if (disks.at[i].disk->origin.size > 0) {
            TRY(origin_add(draft, disks.at[i].disk, &draft->origins[i]));
        }
    }
    draft->order.blobs = draft->blob_list;
    return STATUS_OK;
}

/* The index of the first kept backup that the attempt continues, or the count for a full one. */
static unsigned chain_start(const struct vm_backups *backups)
{
    unsigned start = backups->kept_count;

    while (backups->base_count > 0 && !backups->kept[--start].is_full) {
    }
    return start;
}

static enum status upload_describe(const struct store_logins *logins,
                                   const struct backup_step *step, struct order_draft *draft)
{
    const struct attempt_disks disks = vm_backups_disks(draft->vm);
    const struct vm_backups *backups = &draft->vm->backups;

    TRY(blobs_describe(step, draft));
    for (unsigned i = 0; i < disks.count; i++) {
        const struct attempt_disk *disk = &disks.at[i];
        Tccp__VmBackupSource *source = draft->disk_list[i] = &draft->disks[i];

        tccp__vm_backup_source__init(source);
        source->id = protobuf_data(digest_view(&disk->disk->id));
        source->number = disk->snapshot->number;
        source->since = disk->since;
        source->sequence = disk->snapshot->state.sequence;
        source->state = disk_state_to_message(&disk->snapshot->state, &draft->states[i]);
        source->name = protobuf_string(disk->disk->name.text);
        if (draft->has_share) {
            source->key_box = protobuf_data(bytes_view(&disk->disk->key_box));
            source->origin = protobuf_data(bytes_view(&disk->disk->origin));
        }
    }
    if (draft->has_share) {
        draft->order.request = protobuf_data(bytes_view(&draft->vm->request));
        draft->order.epoch = draft->epoch;
    }
    draft->order.sealed_keys = protobuf_data(step->sealed_keys);
    /* With keys, the last step checks all of the chain instead. */
    if (backups->base_count > 0 && step->sealed_keys.size == 0) {
        draft->bases[0] = backups->kept[chain_start(backups)].time_s;
        draft->bases[1] = backups->kept[backups->kept_count - 1].time_s;
        draft->order.n_bases = ARRAY_SIZE(draft->bases);
    }
    draft->order.bases = draft->bases;
    draft->order.n_disks = disks.count;
    draft->order.disks = draft->disk_list;
    draft->order.storage = protobuf_string(draft->vm->disk.storage);
    if (store_logins_of_nodes(logins, &draft->image_store, NULL) == STATUS_OK) {
        draft->order.image_store =
            image_store_to_message(&draft->image_store, &draft->image_store_message);
    }
    return STATUS_OK;
}

/* --- the chain --- */

static void stored_add(struct order_draft *draft, uint64_t time_s, uint64_t size)
{
    Tccp__VmBackupStored *stored = &draft->chain[draft->order.n_chain];

    tccp__vm_backup_stored__init(stored);
    stored->time_s = time_s;
    stored->size = size;
    draft->chain_list[draft->order.n_chain++] = stored;
}

static enum status chain_describe(const struct backup_step *step, struct order_draft *draft)
{
    const struct vm_backups *backups = &step->vm->backups;
    const unsigned start = chain_start(backups);
    uint64_t size = 0;

    if (backups->kept_count - start >= ARRAY_SIZE(draft->chain)) {
        return STATUS_TOO_LARGE;
    }
    for (unsigned i = start; i < backups->kept_count; i++) {
        stored_add(draft, backups->kept[i].time_s, backups->kept[i].stored_size);
    }
    for (unsigned i = 0; i < backups->attempt.disk_count; i++) {
        size += step->archives[i].stored_size;
    }
    stored_add(draft, step->time_s, size);
    draft->order.chain = draft->chain_list;
    return blobs_describe(step, draft);
}

/* --- the manifest --- */

struct listed_backup_disk {
    Tccp__VmBackupDisk message;
    Tccp__DiskState state;
    Tccp__VmBackupArchive archive;
};

static Tccp__VmBackupDisk *disk_describe(const struct attempt_disk *disk,
                                         const struct backup_archive *archive,
                                         struct listed_backup_disk *room)
{
    Tccp__VmBackupDisk *message = &room->message;

    tccp__vm_backup_archive__init(&room->archive);
    room->archive.part_count = archive->part_count;
    room->archive.stored_size = archive->stored_size;
    room->archive.digest = protobuf_data(digest_view(&archive->digest));
    tccp__vm_backup_disk__init(message);
    message->id = protobuf_data(digest_view(&disk->disk->id));
    message->size = disk->disk->size;
    message->state = disk_state_to_message(&disk->snapshot->state, &room->state);
    message->is_full = disk->since == 0;
    message->archive = &room->archive;
    message->name = protobuf_string(disk->disk->name.text);
    message->key_box = protobuf_data(bytes_view(&disk->disk->key_box));
    message->origin = protobuf_data(bytes_view(&disk->disk->origin));
    return message;
}

/* The owners are in the keys beside the manifest. */
static enum status extras_make(const struct vm *vm, struct bytes *ret_extras)
{
    struct vm_spec spec = {.owner_count = 0};
    struct signed_labels document;

    TRY(signed_labels_parse(bytes_view(&vm->labels), &document, NULL));
    spec.labels = document.labels;
    if (vm->backups.plan.interval_s != 0) {
        spec.schedule.plan = vm->backups.plan;
        spec.schedule.has_bucket = vm->backups.destination.size > 0;
    }
    return vm_spec_extras_build(&spec, ret_extras);
}

static enum status manifest_make(const struct registry *registry, const struct backup_step *step,
                                 struct order_draft *draft)
{
    const struct vm *vm = step->vm;
    const struct attempt_disks disks = vm_backups_disks(vm);
    const struct disk_keys keys = {.scope = {registry_perimeter(registry)->id, draft->epoch},
                                   .vm = vm->id,
                                   .disk = vm->id,
                                   .request = bytes_view(&vm->request),
                                   .owner_list = bytes_view(&vm->disk.owners.list)};
    Tccp__VmBackupManifest manifest = TCCP__VM_BACKUP_MANIFEST__INIT;
    struct listed_backup_disk rooms[DISK_SLOT_COUNT];
    Tccp__VmBackupDisk *disk_list[DISK_SLOT_COUNT];
    char *networks[GUEST_CARD_COUNT_MAX];
    OWN(bytes) struct bytes policy = {0}, extras = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];

    TRY(launch_policy_build(&vm->policy, &policy));
    TRY(extras_make(vm, &extras));
    manifest.extras = protobuf_data(bytes_view(&extras));
    manifest.time_s = step->time_s;
    manifest.date_s = vm->backups.attempt.began.date_s;
    if (vm->backups.base_count > 0) {
        manifest.base_s = vm->backups.kept[vm->backups.kept_count - 1].time_s;
    }
    manifest.name = protobuf_string(vm->name.text);
    manifest.policy = protobuf_data(bytes_view(&policy));
    for (unsigned i = 0; i < vm->guest.card_count; i++) {
        networks[manifest.n_networks++] = protobuf_string(vm->guest.cards[i].network.text);
    }
    manifest.networks = networks;
    manifest.allow = vm->guest.allow;
    manifest.vcpu_count = vm->vcpu_count;
    manifest.memory_size = vm->memory_size;
    manifest.is_authenticated = step->is_authenticated;
    manifest.vtpm = vm->guest.traits.vtpm;
    manifest.kernel_profile = message_optional_digest(profile_of(draft));
    for (unsigned i = 0; i < disks.count; i++) {
        disk_list[manifest.n_disks++] = disk_describe(&disks.at[i], &step->archives[i], &rooms[i]);
    }
    manifest.disks = disk_list;
    manifest.predecessors = protobuf_data(bytes_view(&vm->backups.predecessors));
    if (draft->has_share) {
        manifest.policy_change = protobuf_data(bytes_view(&vm->policy_change));
        manifest.signed_labels = protobuf_data(bytes_view(&vm->labels));
        manifest.kernel_profile_mac = message_optional_digest(&vm->health.profile.mac);
    }
    entropy_fill(nonce, sizeof nonce);
    TRY(backup_manifest_seal(&manifest, &keys, draft->ticket.secret.key, nonce, &draft->manifest));
    draft->order.manifest = protobuf_data(bytes_view(&draft->manifest));
    return STATUS_OK;
}

enum status backup_orders_build(const struct reconcile_context *context,
                                const struct key_release *keys, const struct store_logins *logins,
                                const struct backup_step *step, struct bytes *ret_order,
                                struct refusal *ret_refusal)
{
    const struct backup_place place = place_of(step);
    OWN(order_draft)
    struct order_draft draft = {.vm = step->vm,
                                .directory = backup_place_directory(&place),
                                .order = TCCP__VM_BACKUP_ORDER__INIT};

    TRY(launch_request_parse(bytes_view(&step->vm->request), &draft.request, ret_refusal));
    if (key_release_open_ticket(keys, step->vm, &draft.request, &draft.ticket) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_TICKET, "the coordinator cannot open the VM's ticket");
    }
    TRY(place_open(logins, &place, &draft, ret_refusal));
    draft.order.vm = protobuf_data(digest_view(&step->vm->id));
    draft.order.time_s = step->time_s;
    draft.order.step = step->kind;
    draft.epoch = registry_vm_epoch(context_registry(context), step->vm);
    draft.has_share = guest_setup_has_share(draft.request.guest);
    draft.order.store = image_store_to_message(&draft.destination.store, &draft.store_message);
    draft.order.store->ca = protobuf_data(bytes_view(&draft.destination.ca));
    draft.order.is_image_store = place.destination.size == 0;
    draft.order.directory = draft.directory.text;
    if (step->kind == TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_UPLOAD) {
        TRY(upload_describe(logins, step, &draft));
    } else if (step->kind == TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_FINISH) {
        TRY(manifest_make(context_registry(context), step, &draft));
        TRY(step->is_authenticated ? chain_describe(step, &draft) : STATUS_OK);
    } else if (step->kind == TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_RESTORE) {
        draft.order.storage = protobuf_string(step->vm->disk.storage);
        draft.order.restored = (Tccp__VmBackupChain *)protobuf_unpack(
            &tccp__vm_backup_chain__descriptor, bytes_view(&step->vm->in_place.chain),
            BACKUP_CHAIN_SIZE_MAX);
    }
    return protobuf_pack(&draft.order.base, BACKUP_ORDER_SIZE_MAX, ret_order);
}
