#include "cli/ec2/service/store.h"

#include "lib/base/descriptor.h"
#include "lib/client/base/files.h"
#include "lib/crypto/entropy.h"
#include "lib/daemon/file.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>

struct ec2_store {
    char path[PATH_MAX];
    pthread_mutex_t change_lock, snapshot_lock;
    struct ec2_snapshot *current;
};

static void snapshot_publish(struct ec2_store *store, Tccp__Ec2Records *records)
{
    struct ec2_snapshot *snapshot = malloc(sizeof *snapshot);
    OWN(ec2_snapshot) struct ec2_snapshot *former = store->current;

    ASSERT(snapshot);
    *snapshot = (struct ec2_snapshot){store, records, 1};
    pthread_mutex_lock(&store->snapshot_lock);
    store->current = snapshot;
    pthread_mutex_unlock(&store->snapshot_lock);
}

/* The descriptor stays open, and the lock held, until the process ends. */
static enum exit_code lock_take(const struct client_context *client, const char *path)
{
    char lock_path[PATH_MAX];
    OWN(fd) int fd = -1;

    CLIENT_TRY(path_extend(client, path, ".lock", lock_path));
    folders_make(lock_path);
    fd = open(lock_path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        return client_fail_errno(client, "create", lock_path);
    }
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        return client_fail(client, EXIT_FAILED, "use that one, or stop it first",
                           "another tccp-ec2 is running with the state file %s", path);
    }
    (void)fd_take(&fd);
    return EXIT_DONE;
}

static enum exit_code records_load(const struct client_context *client, const char *path,
                                   const struct digest *perimeter_id, Tccp__Ec2Records **records)
{
    Tccp__Ec2Records empty = TCCP__EC2_RECORDS__INIT;
    OWN(wiped_bytes) struct bytes bytes = {0};
    const enum status status = file_read(path, EC2_RECORDS_SIZE_MAX, &bytes);

    if (status == STATUS_NOT_FOUND) {
        empty.format = EC2_RECORDS_FORMAT;
        empty.perimeter = protobuf_data(digest_view(perimeter_id));
        *records = ec2_records_copy(&empty);
        return EXIT_DONE;
    }
    CLIENT_TRY(client_check(client, phrase_of("read %s", path).text, status));
    *records = ec2_records_parse(bytes_view(&bytes));
    if (!*records) {
        return client_fail(client, EXIT_FAILED,
                           "move it away, and pass --adopt to rebuild it from the VMs",
                           "%s is damaged, or is not a state file of this release", path);
    }
    return view_equal(protobuf_view((*records)->perimeter), digest_view(perimeter_id))
               ? EXIT_DONE
               : client_fail(client, EXIT_FAILED, "name another file with --state",
                             "%s belongs to another perimeter", path);
}

enum exit_code ec2_store_open(const struct client_context *client, const char *path,
                              const struct digest *perimeter_id, struct ec2_store **ret_store)
{
    OWN(ec2_records) Tccp__Ec2Records *records = NULL;
    struct ec2_store *store;

    CLIENT_TRY(lock_take(client, path));
    CLIENT_TRY(records_load(client, path, perimeter_id, &records));
    store = malloc(sizeof *store);
    ASSERT(store);
    *store = (struct ec2_store){.change_lock = PTHREAD_MUTEX_INITIALIZER,
                                .snapshot_lock = PTHREAD_MUTEX_INITIALIZER};
    memcpy(store->path, path, strlen(path) + 1);
    snapshot_publish(store, TAKE(records));
    *ret_store = store;
    return EXIT_DONE;
}

struct ec2_snapshot *ec2_snapshot_take(struct ec2_store *store)
{
    struct ec2_snapshot *snapshot;

    pthread_mutex_lock(&store->snapshot_lock);
    snapshot = store->current;
    snapshot->user_count++;
    pthread_mutex_unlock(&store->snapshot_lock);
    return snapshot;
}

void ec2_snapshot_release(struct ec2_snapshot *snapshot)
{
    bool is_last;

    pthread_mutex_lock(&snapshot->store->snapshot_lock);
    is_last = --snapshot->user_count == 0;
    pthread_mutex_unlock(&snapshot->store->snapshot_lock);
    if (is_last) {
        ec2_records_cleanup(&snapshot->records);
        free(snapshot);
    }
}

struct ec2_change ec2_change_begin(struct ec2_store *store)
{
    pthread_mutex_lock(&store->change_lock);
    return (struct ec2_change){store, ec2_records_copy(store->current->records)};
}

static enum status records_save(const struct ec2_store *store, const Tccp__Ec2Records *records,
                                struct ec2_error *error)
{
    OWN(wiped_bytes) struct bytes bytes = {0};

    if (records->n_records > EC2_RECORD_COUNT_MAX ||
        protobuf_pack(&records->base, EC2_RECORDS_SIZE_MAX, &bytes) != STATUS_OK) {
        return ec2_fail(error, "ResourceLimitExceeded",
                        "The endpoint holds at most %d resources, in %d MiB.", EC2_RECORD_COUNT_MAX,
                        EC2_RECORDS_SIZE_MAX >> 20);
    }
    return file_replace(store->path, bytes_view(&bytes)) == STATUS_OK
               ? STATUS_OK
               : ec2_fail(error, EC2_INTERNAL, "The endpoint cannot write %s: %s", store->path,
                          strerror(errno));
}

enum status ec2_change_commit(struct ec2_change *change, struct ec2_error *error)
{
    const enum status status = records_save(change->store, change->records, error);

    if (status == STATUS_OK) {
        snapshot_publish(change->store, TAKE(change->records));
    }
    ec2_change_abandon(change);
    return status;
}

void ec2_change_abandon(struct ec2_change *change)
{
    if (change->store) {
        ec2_records_cleanup(&change->records);
        pthread_mutex_unlock(&TAKE(change->store)->change_lock);
    }
}

struct digest ec2_id_seed(void)
{
    struct digest seed;

    entropy_fill(seed.bytes, sizeof seed.bytes);
    return seed;
}
