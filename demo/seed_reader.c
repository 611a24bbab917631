/*
 * Reads a VM's files as key holders can who have a backup of the coordinator.
 *
 *     seed_reader BACKUP VM WHAT PATH KEY...
 *
 * It joins the seed with the holders' KEY files, opens the ticket of every VM in the backup, and
 * tries each key that those lead to. A KEY of one of the VM's owners adds the true key, which shows
 * that the files hold what the seed cannot read. WHAT is one of:
 *
 *     disk, disk:NAME   what the guest wrote to its boot disk, or to that data disk
 *     memory            its saved memory
 *     vtpm              the state of its vTPM, whose own encryption follows from the seed alone
 *     image             the image's disk; PATH is then the image's directory
 *     forgery           a manifest with other settings in place of the scheduled backup's at PATH
 *
 * PATH is an export's file in the image store, or how the names of a disk's files begin: DISK-ID/0
 * on a node, or TIME/DISK in a full scheduled backup.
 *
 * The plaintext goes to the standard output. The exit status is 3 if no key opens the files, and 1
 * if anything else fails.
 */
#include "lib/base/descriptor.h"
#include "lib/base/message.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/disk/store_part.h"
#include "lib/image/qcow2_reader.h"
#include "lib/perimeter/recovery.h"
#include "lib/perimeter/seed_shares.h"
#include "lib/protocol/disk/backup_lineage.h"
#include "lib/protocol/disk/disk_layer_key.h"
#include "lib/protocol/disk/disk_layout.h"
#include "lib/protocol/vm/ticket.h"
#include "lib/protocol/vm/vm_spec_forms.h"
#include "tcd/backup/backup_file.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/core/registry.h"
#include "tcd/keys/former_seeds.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { EXIT_CLOSED = 3, KEY_COUNT_MAX = 1024, FIRST_KEY_ARGUMENT = 5 };

static struct cluster_backup backup;
static struct registry *registry;
static struct authority *authority;
static struct refusal refusal;

static uint8_t keys[KEY_COUNT_MAX][VM_KEY_SIZE];
static size_t key_count, ticket_count;

static int files[STORE_FILE_COUNT];

static void require(bool holds, const char *what)
{
    if (!holds) {
        (void)fprintf(stderr, "seed_reader: cannot %s\n", what);
        _exit(EXIT_FAILURE);
    }
}

static void must(enum status status, const char *what)
{
    if (status != STATUS_OK) {
        (void)fprintf(stderr, "seed_reader: %s\n",
                      status == STATUS_REFUSED ? refusal.detail : status_text(status));
    }
    require(status == STATUS_OK, what);
}

/* The view is empty if there is no such file. */
static struct view file_map(const char *path)
{
    OWN(fd) int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct stat about;
    void *data;

    if (fd < 0 || fstat(fd, &about) != 0) {
        return (struct view){0};
    }
    data = mmap(NULL, (size_t)about.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    require(data != MAP_FAILED, "read a file");
    return (struct view){data, (size_t)about.st_size};
}

static struct private_key *key_load(const char *path)
{
    struct private_key *key = NULL;

    must(private_key_of_pem(file_map(path), (struct view){0}, &key), "read a KEY");
    return key;
}

/* --- the keys --- */

/* The holders release their shares as in a recovery, but to a key of this process. */
static void seed_join(char **key_paths)
{
    struct recovery recovery = {.scope = bundle_scope(backup.bundle),
                                .era = 1,
                                .member = "nobody",
                                .raft_id = backup.content.raft_id,
                                .last_index = backup.content.revision,
                                .state_time_s = backup.content.state_time_s,
                                .manifest_version = backup.bundle->manifest->version,
                                .requested_s = backup.content.state_time_s,
                                .has_backup = true,
                                .backup = backup.id,
                                .documents = backup.id};
    Tccp__ReleasedShare shares[PERIMETER_KEY_COUNT_MAX], *list[PERIMETER_KEY_COUNT_MAX];
    struct bytes sealed[PERIMETER_KEY_COUNT_MAX];
    struct digest ids[PERIMETER_KEY_COUNT_MAX];
    Tccp__RestoreOrder released = {.shares = list};
    OWN(private_key) struct private_key *recipient = NULL;
    OWN(bytes) struct bytes order = {0};
    OWN(secret) struct secret seed = {0};
    uint8_t entropy[HPKE_ENTROPY_SIZE];

    entropy_fill(entropy, sizeof entropy);
    must(private_key_derive_p256(VIEW_OF_ARRAY(entropy), &recipient), "make a key");
    private_key_point(recipient, recovery.recipient);
    must(recovery_build(&recovery, &order), "make an order");
    for (; *key_paths && released.n_shares < PERIMETER_KEY_COUNT_MAX; key_paths++) {
        OWN(private_key) struct private_key *key = key_load(*key_paths);
        const size_t i = released.n_shares;

        ids[i] = sha256(private_key_spki(key));
        if (root_key(&backup.bundle->root, &ids[i])) {
            entropy_fill(entropy, sizeof entropy);
            must(
                seed_share_release(&backup, key, bytes_view(&order), entropy, &sealed[i], &refusal),
                "release a holder's share");
            shares[i] = (Tccp__ReleasedShare){.key_id = protobuf_data(digest_view(&ids[i])),
                                              .sealed = protobuf_data(bytes_view(&sealed[i]))};
            list[released.n_shares++] = &shares[i];
        }
    }
    must(seed_shares_join(&backup, recipient, bytes_view(&order), &released, &seed, &refusal),
         "join the seed");
    must(authority_of_recovered(backup.bundle, &seed, &authority), "use the seed");
    for (size_t i = 0; i < released.n_shares; i++) {
        bytes_free(&sealed[i]);
    }
}

static void key_add(struct view key)
{
    require(key_count < KEY_COUNT_MAX && key.size == VM_KEY_SIZE, "keep a key");
    memcpy(keys[key_count++], key.data, key.size);
}

static void ticket_keep(void *argument, enum status status, struct secret *plaintext)
{
    must(status, "open a ticket");
    must(ticket_parse(plaintext, argument, &refusal), "read a ticket");
}

/* Adds the ticket's key, and those of the VM's predecessors that it opens. */
static void ticket_keys_add(const struct vm *vm)
{
    OWN(launch_request) struct launch_request request = {0};
    OWN(backup_lineage) struct backup_lineage lineage = {0};
    OWN(authority) struct authority *former = NULL;
    OWN(ticket) struct ticket ticket = {0};

    must(launch_request_parse(bytes_view(&vm->request), &request, &refusal), "read a request");
    if (vm->epoch != 0) {
        must(former_seeds_open(bytes_view(&registry_perimeter(registry)->former_seeds), authority,
                               vm->epoch, &former),
             "open an earlier seed");
    }
    authority_open_ticket(former ?: authority, bytes_view(&request.ticket), &request.image,
                          ticket_keep, &ticket);
    ticket_count++;
    must(
        backup_lineage_open_by_ticket(
            bytes_view(&vm->backups.predecessors),
            (struct lineage_holder){&vm->id, request.guest, ticket.secret.nonce, ticket.secret.key},
            &lineage),
        "open a lineage");
    for (size_t i = 0; i < lineage.count; i++) {
        key_add(VIEW_OF_ARRAY(lineage.at[i].key));
    }
}

static void owner_keys_add(const struct disk_keys *vm, const struct guest_setup *setup,
                           char **key_paths)
{
    for (; *key_paths; key_paths++) {
        OWN(private_key) struct private_key *key = key_load(*key_paths);
        OWN(vm_secret) struct vm_secret secret = {0};

        if (guest_setup_open(setup, &vm->scope, &vm->vm, key, &secret, NULL) == STATUS_OK) {
            key_add(secret.key);
        }
    }
}

/* --- the files --- */

static enum status file_read(UNUSED void *argument, enum store_file file, uint64_t offset,
                             void *ret_data, size_t size)
{
    memset(ret_data, 0, size);
    require(pread(files[file], ret_data, size, (off_t)offset) >= 0, "read the disk's files");
    return STATUS_OK;
}

static enum status file_write(UNUSED void *argument, enum store_file file, uint64_t offset,
                              struct view data)
{
    return pwrite(files[file], data.data, data.size, (off_t)offset) == (ssize_t)data.size
               ? STATUS_OK
               : STATUS_IO;
}

static enum status file_sync(UNUSED void *argument, UNUSED enum store_file file)
{
    return STATUS_OK;
}

/* Returns false if the path is not that of a backup's parts. */
static bool parts_unpack(const char *prefix)
{
    char path[PATH_MAX];
    uint32_t index = 0;

    for (;; index++) {
        const char *name;
        struct view part;

        (void)snprintf(path, sizeof path, "%s.%u", prefix, index);
        part = file_map(path);
        if (part.size == 0) {
            return index > 0;
        }
        /* A part's name is the last two components of its path. */
        name = strrchr(path, '/');
        require(name, "name a part without its directory");
        while (name > path && name[-1] != '/') {
            name--;
        }
        must(store_part_unpack(part, name, &(struct store_unpacker){.write = file_write}),
             "unpack a part");
    }
}

static void files_open(const char *prefix)
{
    const struct view archive = file_map(prefix);
    char path[PATH_MAX];

    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        files[i] = memfd_create("disk", MFD_CLOEXEC);
    }
    if (archive.size > 0) {
        must(store_archive_parse(&(struct store_unpacker){.write = file_write}, archive),
             "unpack the export");
        return;
    }
    if (parts_unpack(prefix)) {
        return;
    }
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        (void)snprintf(path, sizeof path, "%s.%s", prefix, store_file_name((enum store_file)i));
        files[i] = open(path, O_RDONLY | O_CLOEXEC);
        require(files[i] >= 0, "open the disk's files");
    }
}

/* Returns NULL if this key does not open the files. The first opening only finds their state. */
static struct store *store_try(const struct disk_keys *disk, struct view key)
{
    OWN(secret) struct secret disk_key = {0}, layer_key = {0};
    OWN(disk_origin) struct disk_origin origin = {.location = ""};
    struct store_config config = {.files = {.read = file_read, .sync = file_sync}};
    OWN(store) struct store *empty = NULL;
    struct disk_state found = {0};
    struct store *store = NULL;

    if (disk_keys_open(disk, key, &disk_key, &origin) != STATUS_OK) {
        return NULL;
    }
    must(disk_layer_key(secret_view(&disk_key), &layer_key), "derive a key");
    config.key = secret_view(&layer_key);
    (void)!store_open(&config, &empty, &found, &refusal);
    if (found.sequence == 0) {
        return NULL;
    }
    config.remembered = found;
    must(store_open(&config, &store, &found, &refusal), "open the disk");
    return store;
}

/* --- the plaintext --- */

static void output(const uint8_t *data, size_t size)
{
    require(fd_write_all(STDOUT_FILENO, (struct view){data, size}), "write the output");
}

static void range_output(struct store *store, uint64_t offset, uint64_t size)
{
    uint8_t block[STORE_BLOCK_SIZE];

    for (uint64_t done = 0; done < size; done += sizeof block) {
        must(store_read(store, offset + done, block, sizeof block), "read the disk");
        output(block, min_u64(sizeof block, size - done));
    }
}

static enum status overlay_read(void *argument, uint64_t offset,
                                uint8_t ret_data[QCOW2_CLUSTER_SIZE])
{
    return store_read(argument, DISK_IMAGE_OFFSET + offset, ret_data, QCOW2_CLUSTER_SIZE);
}

static enum status image_read(UNUSED void *argument, uint64_t offset,
                              uint8_t ret_data[QCOW2_CLUSTER_SIZE])
{
    return file_read(NULL, STORE_FILE_DATA, offset, ret_data, QCOW2_CLUSTER_SIZE);
}

/* Returns false if the passphrase is wrong. */
static bool qcow2_output(struct qcow2_source source, struct view passphrase)
{
    static uint8_t cluster[QCOW2_CLUSTER_SIZE];
    OWN(qcow2_reader) struct qcow2_reader *reader = NULL;
    enum qcow2_content content;

    if (qcow2_reader_open(&source, passphrase, &reader, &refusal) != STATUS_OK) {
        return false;
    }
    for (uint64_t i = 0; i * sizeof cluster < qcow2_reader_disk_size(reader); i++) {
        must(qcow2_reader_read(reader, i, cluster, &content, &refusal), "read a cluster");
        output(cluster, content == QCOW2_DATA ? sizeof cluster : 0);
    }
    return true;
}

static bool store_output(const struct disk_keys *disk, const char *what, struct view key)
{
    OWN(store) struct store *store = store_try(disk, key);
    uint8_t block[STORE_BLOCK_SIZE];
    struct reader head = reader_of(VIEW_OF_ARRAY(block));

    if (!store) {
        return false;
    }
    if (strcmp(what, "memory") == 0) {
        uint64_t offset;

        must(store_read(store, DISK_MEMORY_HEAD_OFFSET, block, sizeof block), "find the memory");
        offset = reader_u64(&head);
        range_output(store, offset, reader_u64(&head));
    } else if (strcmp(what, "vtpm") == 0) {
        uint32_t size;

        must(store_read(store, DISK_TPM_OFFSET, block, sizeof block), "find the vTPM");
        size = reader_u32(&head);
        range_output(store, DISK_TPM_OFFSET, size > 0 ? sizeof size + size : 0);
    } else {
        require(qcow2_output(
                    (struct qcow2_source){overlay_read, store, STORE_SIZE_MAX - DISK_IMAGE_OFFSET},
                    (struct view){0}),
                "read the overlay");
    }
    return true;
}

/* The key may be the image's own, or open the passphrase in the request of any VM of that image. */
static bool image_output(const struct image_blob *blob, struct view key)
{
    const struct qcow2_source source = {image_read, NULL, blob->size};
    OWN(secret) struct secret derived = {0};
    const struct vm *vm;

    for (size_t cursor = 0; (vm = registry_vm_next(registry, &cursor));) {
        OWN(launch_request) struct launch_request request = {0};
        OWN(secret) struct secret passphrase = {0};

        if (launch_request_parse(bytes_view(&vm->request), &request, &refusal) == STATUS_OK &&
            request.guest &&
            vm_box_open_secret(key, BOX_IMAGE_KEY, &vm->id, bytes_view(&request.guest->image_key),
                               &passphrase) == STATUS_OK &&
            qcow2_output(source, secret_view(&passphrase))) {
            return true;
        }
    }
    must(vm_image_key(key, &derived), "derive a passphrase");
    return qcow2_output(source, secret_view(&derived));
}

/* Changes every setting that a restore could take from the manifest. */
static bool forgery_output(const char *path, struct view key)
{
    static const uint8_t nonce[AEAD_NONCE_SIZE];
    const struct view file = file_map(path);
    const struct digest profile = sha256(view_string("forged"));
    struct vm_spec spec = {.labels = {.count = 1, .items = {{"forged", "yes"}}}};
    OWN(bytes) struct bytes plaintext = {0}, policy = {0}, extras = {0}, forged = {0};
    OWN(message) Tccp__VmBackupManifest *genuine = NULL;
    Tccp__VmBackupManifest manifest;
    struct disk_keys vm;
    struct view box;

    must(backup_manifest_split(file, &vm, &box), "read the manifest");
    if (vm_box_open(key, BOX_BACKUP_MANIFEST, &vm.vm, box, &plaintext) != STATUS_OK) {
        return false;
    }
    genuine = backup_manifest_parse(bytes_view(&plaintext), &vm.vm);
    require(genuine, "parse the manifest");
    must(launch_policy_build(&(struct launch_policy){.may_migrate = true}, &policy),
         "make a policy");
    must(vm_spec_extras_build(&spec, &extras), "make labels");
    manifest = *genuine;
    manifest.name = protobuf_string("forged");
    manifest.policy = protobuf_data(bytes_view(&policy));
    manifest.extras = protobuf_data(bytes_view(&extras));
    manifest.kernel_profile = protobuf_data(digest_view(&profile));
    /* The signature is the last field of both documents. */
    if (manifest.policy_change.len > 0) {
        manifest.policy_change.data[manifest.policy_change.len - 1] ^= 1;
    }
    if (manifest.signed_labels.len > 0) {
        manifest.signed_labels.data[manifest.signed_labels.len - 1] ^= 1;
    }
    must(backup_manifest_seal(&manifest, &vm, key, nonce, &forged), "seal the manifest");
    output(forged.data, forged.size);
    return true;
}

/* --- the command --- */

/* A VM that was deleted or replaced is named by its id. Its request is then in its backups. */
static struct disk_keys disk_find(const char *word, const char *what, const char *prefix)
{
    const char *name = strchr(what, ':') ? strchr(what, ':') + 1 : "";
    struct disk_keys found = {.name = ""};
    char path[PATH_MAX];
    const struct vm *vm;
    struct view box;

    for (size_t cursor = 0; (vm = registry_vm_next(registry, &cursor));) {
        for (unsigned i = 0; i < vm->disk_count; i++) {
            const struct disk *disk = vm->disks[i];

            if (vm->state != VM_DELETED && strcmp(vm->name.text, word) == 0 &&
                strcmp(disk->name.text, name) == 0) {
                found = (struct disk_keys){
                    .scope = {registry_perimeter(registry)->id, registry_vm_epoch(registry, vm)},
                    .vm = vm->id,
                    .disk = disk->id,
                    .request = bytes_view(&vm->request),
                    .key_box = bytes_view(&disk->key_box),
                    .origin = bytes_view(&disk->origin)};
                (void)snprintf(found.name, sizeof found.name, "%s", name);
                return found;
            }
        }
    }
    require(strrchr(prefix, '/') && !*name, "find that VM or disk");
    (void)snprintf(path, sizeof path, "%.*s/" BACKUP_MANIFEST_FILE,
                   (int)(strrchr(prefix, '/') - prefix), prefix);
    require(backup_manifest_split(file_map(path), &found, &box) == STATUS_OK &&
                strcmp(hex_digest(&found.vm).text, word) == 0,
            "find that VM");
    return found;
}

static bool key_try(const char *what, const char *path, const struct disk_keys *disk,
                    const struct launch_request *request, struct view key)
{
    if (strcmp(what, "image") == 0) {
        return image_output(&request->manifest.disk, key);
    }
    return strcmp(what, "forgery") == 0 ? forgery_output(path, key) : store_output(disk, what, key);
}

int main(int argc, char **argv)
{
    OWN(launch_request) struct launch_request request = {0};
    OWN(bytes) struct bytes state = {0};
    const char *what, *prefix;
    struct disk_keys disk;
    const struct vm *vm;

    require(argc > FIRST_KEY_ARGUMENT, "run without BACKUP VM WHAT PATH KEY...");
    what = argv[3];
    prefix = argv[4];
    must(cluster_backup_verify(file_map(argv[1]), NULL, &backup, &refusal), "verify the backup");
    seed_join(argv + FIRST_KEY_ARGUMENT);
    must(backup_file_open(&backup, authority, &state), "open the backup");
    must(registry_restore(bytes_view(&state), &registry), "read the state");
    for (size_t cursor = 0; (vm = registry_vm_next(registry, &cursor));) {
        if (vm->request.size > 0) {
            ticket_keys_add(vm);
        }
    }
    (void)fprintf(stderr, "The key holders have joined the seed, and opened %zu tickets.\n",
                  ticket_count);

    disk = disk_find(argv[2], what, prefix);
    must(launch_request_parse(disk.request, &request, &refusal), "read the request");
    require(request.guest, "read a VM of format 1");
    owner_keys_add(&disk, request.guest, argv + FIRST_KEY_ARGUMENT);
    if (strcmp(what, "image") == 0) {
        char path[PATH_MAX];

        (void)snprintf(path, sizeof path, "%s/%s", prefix,
                       hex_digest(&request.manifest.disk.digest).text);
        files[STORE_FILE_DATA] = open(path, O_RDONLY | O_CLOEXEC);
        require(files[STORE_FILE_DATA] >= 0, "open the image's disk");
    } else if (strcmp(what, "forgery") != 0) {
        files_open(prefix);
    }
    for (size_t i = 0; i < key_count; i++) {
        if (key_try(what, prefix, &disk, &request, VIEW_OF_ARRAY(keys[i]))) {
            return EXIT_SUCCESS;
        }
    }
    (void)fprintf(stderr, "None of the %zu keys opens the %s of %s.\n", key_count, what, argv[2]);
    return EXIT_CLOSED;
}
