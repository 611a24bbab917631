#include "nodeagent/pool/ceph_pool.h"

#include "lib/appliance/ceph_names.h"
#include "lib/base/descriptor.h"
#include "lib/base/secret.h"
#include "lib/transport/timer.h"
#include "nodeagent/launcher/channel.h"

#include <pthread.h>
#include <spawn.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

enum {
    IDLE_COUNT_MAX = 2,
    RECONNECT_MS = 3000, /* Starting tccp-rbd costs about a tenth of a second of CPU. */
    MEASURE_MS = 30000,  /* The monitors write each of these requests to their audit log. */
    LONG_PATIENCE_MS = 24 * 3600 * 1000,
};

struct pool_session {
    struct ceph_pool *pool;
    int fds[STORE_FILE_COUNT];
    struct pool_link *link; /* NULL once it has been passed on */
    struct pool_reply reply;
    bool has_image;
    bool (*lasts)(void *argument);
    void *argument;
};

struct ceph_pool {
    const struct pool_settings *settings;
    const char *program;
    char mark[POOL_NAME_SIZE];
    atomic_bool is_stopped;
    /* The mutex guards the rest. */
    pthread_mutex_t mutex;
    struct pool_session *idle[IDLE_COUNT_MAX];
    unsigned idle_count;
    struct refusal outage; /* why the last check failed; REFUSAL_NONE if it did not */
    uint64_t check_after_ms, measure_after_ms;
    struct directory_space space;
};

/* Customers read this, so it names neither the pool nor its addresses. */
static const char *error_words(int error)
{
    switch (error) {
    case ETIMEDOUT:
        return "the Ceph pool does not answer";
    case ESHUTDOWN:
        return "the connection to the Ceph pool was lost";
    case ENOENT:
        return "it is not in the Ceph pool";
    case EBUSY:
        return "another client of the Ceph pool is using it";
    case EACCES:
    case EPERM:
        return "Ceph denies this node access";
    case EMEDIUMTYPE:
        return "Ceph's settings give it a cache, or it lacks the feature exclusive-lock";
    default: /* an errno, not an enum */
        return strerror(error);
    }
}

enum status pool_outcome(int error, const char *what, struct refusal *ret_refusal)
{
    if (error == 0 || error == ENOSPC || error == EDQUOT) {
        return error == 0 ? STATUS_OK : STATUS_FULL;
    }
    return refuse(ret_refusal, error == ENOENT ? REFUSAL_DISK_MISSING : REFUSAL_STORAGE_UNAVAILABLE,
                  "%s: %s", what, error_words(error));
}

/* --- one session --- */

static uint64_t patience_of(enum pool_request_kind kind)
{
    if (kind == POOL_REQUEST_ROLL_BACK || kind == POOL_REQUEST_COPY ||
        kind == POOL_REQUEST_REMOVE) {
        return LONG_PATIENCE_MS;
    }
    return kind == POOL_REQUEST_GET || kind == POOL_REQUEST_SPACE || kind == POOL_REQUEST_CONNECT
               ? POOL_PATIENCE_MS
               : POOL_LOCK_PATIENCE_MS;
}

int pool_session_call(struct pool_session *session, struct pool_call call)
{
    struct pool_request request = {
        .kind = call.kind, .number = call.number, .size = call.data.size};

    (void)snprintf(request.name, sizeof request.name, "%s", call.name ?: "");
    if (call.kind == POOL_REQUEST_OPEN || call.kind == POOL_REQUEST_INSPECT ||
        call.kind == POOL_REQUEST_CLOSE) {
        session->has_image = call.kind != POOL_REQUEST_CLOSE;
    }
    return pool_link_call(session->link, &request, call.data, patience_of(call.kind),
                          &session->reply);
}

uint64_t pool_session_value(const struct pool_session *session, unsigned index)
{
    return session->reply.values[index];
}

void pool_session_copy(const struct pool_session *session, size_t offset, void *ret_data,
                       size_t size)
{
    ASSERT(size <= POOL_CALL_SIZE && offset <= POOL_CALL_SIZE - size);
    memcpy(ret_data, pool_link_data(session->link) + offset, size);
}

struct pool_link *pool_session_link(const struct pool_session *session)
{
    return session->link;
}

int pool_session_pass(struct pool_session *session, int ret_fds[STORE_FILE_COUNT])
{
    const int error = pool_session_call(session, (struct pool_call){.kind = POOL_REQUEST_SEAL});

    if (error == 0) {
        pool_link_free(TAKE(session->link));
        for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
            ret_fds[i] = fd_take(&session->fds[i]);
        }
    }
    return error;
}

void pool_session_set_interest(struct pool_session *session, bool (*lasts)(void *argument),
                               void *argument)
{
    session->lasts = lasts;
    session->argument = argument;
}

static bool session_lasts(void *argument)
{
    const struct pool_session *session = argument;

    return !atomic_load(&session->pool->is_stopped) &&
           (!session->lasts || session->lasts(session->argument));
}

static void session_free(struct pool_session *session)
{
    pool_link_free(session->link);
    fd_close_all(session->fds, STORE_FILE_COUNT);
    free(session);
}

/* --- starting tccp-rbd --- */

/* Returns an errno. The process that is started forks and exits, so nobody has to collect the one
 * that stays. */
static int helper_spawn(const char *program, int socket, int memory)
{
    /* These two copies cannot be overwritten while the descriptors get their numbers. */
    OWN(fd) int high_socket = fcntl(socket, F_DUPFD_CLOEXEC, POOL_MEMORY_FD + 1);
    OWN(fd) int high_memory = fcntl(memory, F_DUPFD_CLOEXEC, POOL_MEMORY_FD + 1);
    char name[] = POOL_PROGRAM;
    posix_spawn_file_actions_t actions;
    int error = posix_spawn_file_actions_init(&actions);
    pid_t pid = 0;

    if (error != 0) {
        return error;
    }
    error = posix_spawn_file_actions_adddup2(&actions, high_socket, POOL_SOCKET_FD);
    error = error ?: posix_spawn_file_actions_adddup2(&actions, high_memory, POOL_MEMORY_FD);
    error = error ?: posix_spawn_file_actions_addclosefrom_np(&actions, POOL_MEMORY_FD + 1);
    /* It could forge lines in the agent's log. */
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        error = error ?: posix_spawn_file_actions_addopen(&actions, fd, "/dev/null", O_RDWR, 0);
    }
    error = error
                ?: posix_spawn(&pid, program, &actions, NULL, (char *const[]){name, NULL},
                               (char *const[]){NULL});
    (void)posix_spawn_file_actions_destroy(&actions);
    if (error == 0) {
        (void)TEMP_FAILURE_RETRY(waitpid(pid, NULL, 0));
    }
    return error;
}

/* The seals keep tccp-rbd from ending its client with SIGBUS. */
static enum status session_start(struct pool_session *session, struct refusal *ret_refusal)
{
    int *fds = session->fds, ends[2], error;

    fds[1] = memfd_create("pool", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (fds[1] < 0 || ftruncate(fds[1], POOL_MEMORY_SIZE) != 0 ||
        fcntl(fds[1], F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) != 0 ||
        (fds[2] = fcntl(fds[1], F_DUPFD_CLOEXEC, 0)) < 0 ||
        (fds[3] = fcntl(fds[1], F_DUPFD_CLOEXEC, 0)) < 0 || channel_pair(ends) != STATUS_OK) {
        error = errno;
    } else {
        fds[0] = ends[0];
        error = helper_spawn(session->pool->program, ends[1], fds[1]);
        (void)close(ends[1]);
    }
    if (error != 0 || pool_link_new(fds[0], fds[1], &session->link) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE,
                      "the node cannot run " POOL_PROGRAM ": %s", strerror(error ?: ENOMEM));
    }
    pool_link_set_interest(session->link, session_lasts, session);
    return STATUS_OK;
}

/* An ordinary node may have libraries that know the new type of key, so it tries such a key first.
 */
static const char *connect_error_words(int error, bool is_aes256k)
{
    if (error == EACCES && is_aes256k) {
        return "the node cannot log in to Ceph. Its key has " CEPH_AES256K_NEEDS;
    }
    if (error == EACCES) {
        return "Ceph does not accept the node's ceph-user and key";
    }
    return error == ENOENT ? "Ceph has no pool of the name in ceph-pool" : error_words(error);
}

static enum status session_connect(struct pool_session *session, struct refusal *ret_refusal)
{
    struct pool_login login;
    bool is_aes256k;
    int error;

    TRY(pool_settings_login(session->pool->settings, &login, ret_refusal));
    is_aes256k = ceph_key_is_aes256k(view_string(login.key));
    error = pool_session_call(session,
                              (struct pool_call){.kind = POOL_REQUEST_CONNECT,
                                                 .data = {(const uint8_t *)&login, sizeof login}});
    secret_wipe(&login, sizeof login);
    /* The memory may be passed on to a program that is not to have the login. */
    secret_wipe(pool_link_data(session->link), sizeof login);
    if (error == 0) {
        return STATUS_OK;
    }
    return refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE, "%s",
                  connect_error_words(error, is_aes256k));
}

static enum status mark_find(struct pool_session *session, struct refusal *ret_refusal)
{
    const int error = pool_session_call(
        session, (struct pool_call){.kind = POOL_REQUEST_GET, .name = session->pool->mark});

    if (error == ENOENT) {
        return refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE,
                      "the Ceph pool lacks its mark, the object %s", session->pool->mark);
    }
    return error == 0 ? STATUS_OK
                      : refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE, "%s", error_words(error));
}

/* --- the pool --- */

static struct pool_session *idle_take(struct ceph_pool *pool)
{
    struct pool_session *session;

    pthread_mutex_lock(&pool->mutex);
    session = pool->idle_count > 0 ? pool->idle[--pool->idle_count] : NULL;
    pthread_mutex_unlock(&pool->mutex);
    return session;
}

/* An idle session may have been killed or fenced, which the look at the mark finds out. */
static enum status session_get(struct ceph_pool *pool, struct pool_session **ret_session,
                               struct refusal *ret_refusal)
{
    struct pool_session *session;
    enum status status;

    while ((session = idle_take(pool))) {
        status = mark_find(session, ret_refusal);
        if (!pool_link_is_lost(session->link)) {
            break;
        }
        session_free(session);
    }
    if (!session) {
        session = malloc(sizeof *session);
        ASSERT(session);
        *session = (struct pool_session){.pool = pool, .fds = {-1, -1, -1, -1}};
        status = session_start(session, ret_refusal);
        status = status == STATUS_OK ? session_connect(session, ret_refusal) : status;
        status = status == STATUS_OK ? mark_find(session, ret_refusal) : status;
    }
    if (status == STATUS_OK) {
        *ret_session = session;
    } else {
        session_free(session);
    }
    return status;
}

static enum status outage_report(struct ceph_pool *pool, struct refusal *ret_refusal)
{
    struct refusal outage;

    pthread_mutex_lock(&pool->mutex);
    outage = pool->outage;
    pthread_mutex_unlock(&pool->mutex);
    return outage.code == REFUSAL_NONE ? STATUS_OK
                                       : refuse(ret_refusal, outage.code, "%s", outage.detail);
}

enum status pool_session_begin(struct ceph_pool *pool, struct pool_session **ret_session,
                               struct refusal *ret_refusal)
{
    TRY(outage_report(pool, ret_refusal));
    return session_get(pool, ret_session, ret_refusal);
}

void pool_session_end(struct pool_session *session)
{
    struct ceph_pool *pool = session->pool;

    pool_session_set_interest(session, NULL, NULL);
    if (session->link && !pool_link_is_lost(session->link) &&
        !pool_link_is_overdue(session->link) &&
        (!session->has_image ||
         pool_session_call(session, (struct pool_call){.kind = POOL_REQUEST_CLOSE}) == 0)) {
        pthread_mutex_lock(&pool->mutex);
        if (pool->idle_count < IDLE_COUNT_MAX) {
            pool->idle[pool->idle_count++] = TAKE(session);
        }
        pthread_mutex_unlock(&pool->mutex);
    }
    if (session) {
        session_free(session);
    }
}

static void space_update(struct ceph_pool *pool, struct pool_session *session)
{
    if (time_boot_ms() < pool->measure_after_ms) {
        return;
    }
    pool->measure_after_ms = time_boot_ms() + MEASURE_MS;
    pool->space = (struct directory_space){0};
    if (pool_session_call(session, (struct pool_call){.kind = POOL_REQUEST_SPACE}) == 0 &&
        pool_session_value(session, 1) <= pool_session_value(session, 0)) {
        pool->space.size = pool_session_value(session, 0);
        pool->space.free = pool_session_value(session, 1);
    }
}

enum status ceph_pool_check(struct ceph_pool *pool, struct directory_space *ret_space,
                            struct refusal *ret_refusal)
{
    OWN(pool_session) struct pool_session *session = NULL;
    struct refusal outage = {.code = REFUSAL_NONE};

    *ret_space = (struct directory_space){0};
    if (time_boot_ms() < pool->check_after_ms) {
        return outage_report(pool, ret_refusal);
    }
    if (session_get(pool, &session, &outage) == STATUS_OK) {
        outage.code = REFUSAL_NONE;
    } else {
        pool->check_after_ms = time_boot_ms() + RECONNECT_MS;
    }
    pthread_mutex_lock(&pool->mutex);
    pool->outage = outage;
    pthread_mutex_unlock(&pool->mutex);
    if (session) {
        space_update(pool, session);
        *ret_space = pool->space;
    }
    return outage_report(pool, ret_refusal);
}

struct ceph_pool *ceph_pool_new(const struct pool_settings *settings, const char *storage_name,
                                const char *program)
{
    struct ceph_pool *pool = malloc(sizeof *pool);

    ASSERT(pool);
    *pool = (struct ceph_pool){
        .settings = settings, .program = program, .mutex = PTHREAD_MUTEX_INITIALIZER};
    (void)snprintf(pool->mark, sizeof pool->mark, POOL_MARK_PREFIX "%s", storage_name);
    return pool;
}

const char *ceph_pool_name(const struct ceph_pool *pool)
{
    return pool->settings->pool;
}

void ceph_pool_stop(struct ceph_pool *pool)
{
    if (pool) {
        atomic_store(&pool->is_stopped, true);
    }
}

void ceph_pool_free(struct ceph_pool *pool)
{
    if (pool) {
        while (pool->idle_count > 0) {
            session_free(pool->idle[--pool->idle_count]);
        }
        free(pool);
    }
}
