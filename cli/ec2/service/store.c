#include "cli/ec2/service/store.h"

#include "cli/ec2/model/team.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/client/base/files.h"
#include "lib/client/vm/former_keys.h"
#include "lib/crypto/entropy.h"
#include "lib/daemon/file.h"

#include <ctype.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

struct ec2_store {
    char path[PATH_MAX]; /* empty if the file is only read */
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
static enum exit_code lock_take(const struct client_context *client, const char *path,
                                bool *ret_is_locked)
{
    char lock_path[PATH_MAX];
    OWN(fd) int fd = -1;

    CLIENT_TRY(path_extend(client, path, ".lock", lock_path));
    folders_make(lock_path);
    fd = open(lock_path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        return client_fail_errno(client, "create", lock_path);
    }
    *ret_is_locked = flock(fd, LOCK_EX | LOCK_NB) == 0;
    if (*ret_is_locked) {
        (void)fd_take(&fd);
    }
    return EXIT_DONE;
}

static enum exit_code records_load(const struct client_context *client, const char *path,
                                   const struct digest *perimeter_id, Tccp__Ec2Records **records)
{
    Tccp__Ec2Records empty = TCCP__EC2_RECORDS__INIT;
    OWN(wiped_bytes) struct bytes bytes = {0};
    const enum status status = file_read(path, EC2_RECORDS_SIZE_MAX, &bytes);

    if (status == STATUS_NOT_FOUND) {
        empty.format = EC2_LOCAL_FORMAT;
        empty.perimeter = protobuf_data(digest_view(perimeter_id));
        *records = ec2_records_copy(&empty);
        return EXIT_DONE;
    }
    CLIENT_TRY(client_check(client, phrase_of("read %s", path).text, status));
    *records = ec2_records_parse(bytes_view(&bytes));
    if (!*records) {
        return client_fail(client, EXIT_FAILED,
                           "move it away; if the coordinator lacks the records too, pass --adopt",
                           "%s is damaged, or is not a state file of this release", path);
    }
    return view_equal(protobuf_view((*records)->perimeter), digest_view(perimeter_id))
               ? EXIT_DONE
               : client_fail(client, EXIT_FAILED, "name another file with --state",
                             "%s belongs to another perimeter", path);
}

static void credentials_draw(Tccp__Ec2Records *records)
{
    const struct digest secret = ec2_id_seed();
    struct ec2_id access_key = ec2_id_make("TCP", ec2_id_seed());

    for (char *at = access_key.text; *at; at++) {
        *at = (char)toupper(*at);
    }
    ec2_string_set(&records->access_key, access_key.text);
    ec2_string_set(&records->secret_key, hex_digest(&secret).text);
}

/* A new key cannot read the account of the key that it has replaced, so it founds its own from the
 * file. That file may be outdated. */
static enum exit_code account_follow(const struct client_context *client,
                                     const struct ec2_store_config *config,
                                     Tccp__Ec2Records *records)
{
    const struct digest key_id = sha256(config->own_key);
    struct digest founder;

    if (digest_of_view(protobuf_view(records->founder), &founder) != STATUS_OK ||
        digest_equal(&founder, &config->founder)) {
        return EXIT_DONE;
    }
    if (records->n_members > 1 || digest_equal(&founder, &key_id) ||
        !is_or_was_key_of(client, &key_id, &founder)) {
        return client_fail(client, EXIT_FAILED,
                           "pass that key id with --account, or name another file with --state",
                           "%s belongs to the account of the key %s", config->path,
                           hex_digest(&founder).text);
    }
    records->format = EC2_LOCAL_FORMAT;
    records->is_in_doubt = true;
    ec2_bytes_set(&records->founder, (struct view){0});
    ec2_bytes_set(&records->version, (struct view){0});
    return EXIT_DONE;
}

/* The credentials outlast a restart, so that a client's retry still works. */
static void local_fields_set(const struct ec2_store_config *config, Tccp__Ec2Records *records)
{
    const struct digest seed = ec2_id_seed();

    if (!*records->secret_key || config->renews_credentials) {
        credentials_draw(records);
    }
    if (!*records->endpoint) {
        ec2_string_set(&records->endpoint, hex_short(digest_view(&seed)).text);
    }
    ec2_string_set(&records->own_key, ec2_key_word(config->own_key).text);
    if (records->founder.len == 0) {
        ec2_records_claim(records, config->own_key);
    }
}

enum exit_code ec2_store_open(const struct client_context *client,
                              const struct ec2_store_config *config, struct ec2_store **ret_store)
{
    OWN(ec2_records) Tccp__Ec2Records *records = NULL;
    struct ec2_store *store;
    bool is_locked = false;

    CLIENT_TRY(lock_take(client, config->path, &is_locked));
    CLIENT_TRY(records_load(client, config->path, &config->perimeter_id, &records));
    if (!is_locked && (!config->may_only_read || records->founder.len == 0)) {
        return client_fail(client, EXIT_FAILED, "use that one, or stop it first",
                           "another tccp-ec2 is running with the state file %s", config->path);
    }
    CLIENT_TRY(account_follow(client, config, records));
    local_fields_set(config, records);
    store = malloc(sizeof *store);
    ASSERT(store);
    *store = (struct ec2_store){.change_lock = PTHREAD_MUTEX_INITIALIZER,
                                .snapshot_lock = PTHREAD_MUTEX_INITIALIZER};
    if (is_locked) {
        memcpy(store->path, config->path, strlen(config->path) + 1);
    }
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
    return (struct ec2_change){store, store->current->records,
                               ec2_records_copy(store->current->records)};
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
    return !*store->path || file_replace(store->path, bytes_view(&bytes)) == STATUS_OK
               ? STATUS_OK
               : ec2_fail(error, EC2_INTERNAL, "The endpoint cannot write %s: %s", store->path,
                          strerror(errno));
}

enum status ec2_change_save(struct ec2_change *change, struct ec2_error *error)
{
    enum status status;

    /* The account may have come from an older copy of this file, so its only version is kept. */
    if (change->former->founder.len == 0 && change->former->n_records > 0 &&
        change->records->founder.len > 0) {
        (void)!link(change->store->path, phrase_of("%s.unshared", change->store->path).text);
    }
    status = records_save(change->store, change->records, error);
    /* The coordinator has this version, so the change has happened whatever the file says. */
    if (status != STATUS_OK && change->former->founder.len > 0 &&
        !view_equal(protobuf_view(change->records->version),
                    protobuf_view(change->former->version))) {
        log_event(LOG_WARNING, "state-not-saved", "detail=\"%s\"", error->message);
        *error = (struct ec2_error){.code = ""};
        status = STATUS_OK;
    }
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
