#include "nodeagent/migration/migration.h"

#include "lib/base/arithmetic.h"
#include "lib/base/log.h"
#include "lib/base/secret.h"
#include "lib/base/text.h"
#include "lib/transport/timer.h"

#include "lib/base/descriptor.h"
#include "nodeagent/launcher/command.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

/* gnutls reads the keys from a file of this name; QEMU finds the folder under this number. */
#define KEY_FILE "keys.psk"
/* A server without this file looks for a prime first (a fifth of a second to several, while a guest
 * that was stopped waits), although no key exchange of PRIORITY ever uses it. */
#define GROUP_FILE "dh-params.pem"
#define KEY_USER "migration"
#define CREDENTIALS "migration-tls"
#define SOCKET_NAME "migration-socket"
/* TLS 1.3 with a PSK falls back to CHACHA20 in QEMU's gnutls, and re-keying breaks long
 * migrations: AES-256-GCM under TLS 1.2, with the PSK alone as key exchange. The key is used once.
 */
#define PRIORITY "NORMAL:-VERS-ALL:+VERS-TLS1.2:-CIPHER-ALL:+AES-256-GCM:-KX-ALL:+PSK"

/* ffdhe2048 of RFC 7919. */
static const char group[] = "-----BEGIN DH PARAMETERS-----\n"
                            "MIIBCAKCAQEA//////////+t+FRYortKmq/cViAnPTzx2LnFg84tNpWp4TZBFGQz\n"
                            "+8yTnc4kmz75fS/jY2MMddj2gbICrsRhetPfHtXV/WVhJDP1H18GbtCFY2VVPe0a\n"
                            "87VXE15/V8k1mE8McODmi3fipona8+/och3xWKE2rec1MKzKT0g6eXq8CrGCsyT7\n"
                            "YdEIqUuyyOP7uWrat2DX9GgdT0Kj3jlN9K5W7edjcrsZCwenyO4KbXCeAvzhzffi\n"
                            "7MA0BM0oNC9hkXL+nOmFg/+OTxIy7vKBg8P+OxtMb61zO7X8vC7CIAXFjvGDfRaD\n"
                            "ssbzSibBsu/6iGtCOGEoXJf//////////wIBAg==\n"
                            "-----END DH PARAMETERS-----\n";

enum {
    ASK_TIMEOUT_MS = 5000,
    COMMAND_TIMEOUT_MS = 10000,
    HANG_UP_GRACE_MS = 2000, /* of a destination whose other side is gone: what came may suffice */
    DOWNTIME_LIMIT_MS = 1,   /* so that we stop the guest, not QEMU */
    PROGRESS_INTERVAL_MS = 500,
    COUNTED_PAGE_SIZE = 4096,
    UNSENT_MS = 10, /* What waits in the socket keeps the link busy for about so long. */
    UNSENT_SIZE_MIN = 16 * 1024,
};
#define BANDWIDTH_MAX INT64_C(10000000000) /* bytes a second: no limit */

struct migration {
    struct migration_request request;
    struct migration_steps steps;
    struct qmp *qmp;
    int socket_fd;
    struct timer *timer;
    struct qmp_script *script; /* the one that runs */
    void (*on_finished)(void *argument, const struct migration_result *result);
    void *argument;
    bool is_finished, reported_pause;
    uint64_t report_at_ms;
    uint64_t hung_up_ms; /* when a destination saw that the other side hung up; 0: has not */
};

static void migration_do(struct migration *migration, enum migration_action action);

/* --- the key --- */

/* Files that the VM's group, which is QEMU's, may read. */
static enum status secret_write(int secrets_fd, const char *name, const char *text, size_t size)
{
    OWN(fd) int fd = openat(secrets_fd, name, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0640);
    bool is_whole;

    if (fd < 0) {
        return errno == EEXIST ? STATUS_EXISTS : STATUS_IO;
    }
    is_whole = write(fd, text, size) == (ssize_t)size && fchmod(fd, 0640) == 0;
    if (!is_whole) {
        (void)unlinkat(secrets_fd, name, 0);
    }
    return is_whole ? STATUS_OK : STATUS_IO;
}

static enum status key_write(const struct migration_request *request)
{
    char line[sizeof KEY_USER + 1 + HEX_SIZE(MIGRATION_KEY_SIZE)];
    enum status status;
    size_t size;

    size = (size_t)snprintf(line, sizeof line, "%s:", KEY_USER);
    hex_encode(request->key, line + size);
    size = strlen(line);
    line[size++] = '\n';
    status = secret_write(request->secrets_fd, KEY_FILE, line, size);
    secret_wipe(line, sizeof line);
    TRY(status);
    /* No secret, and one that is there already serves as well. */
    status = secret_write(request->secrets_fd, GROUP_FILE, group, strlen(group));
    if (status != STATUS_OK && status != STATUS_EXISTS) {
        migration_forget_key(request->secrets_fd);
        return status;
    }
    return STATUS_OK;
}

/* Overwritten first: what is unlinked may stay in memory for a while. */
void migration_forget_key(int secrets_fd)
{
    static const char nothing[sizeof KEY_USER + 1 + HEX_SIZE(MIGRATION_KEY_SIZE)];
    OWN(fd) int fd = openat(secrets_fd, KEY_FILE, O_WRONLY | O_CLOEXEC);

    if (fd >= 0) {
        (void)!write(fd, nothing, sizeof nothing);
    }
    (void)unlinkat(secrets_fd, KEY_FILE, 0);
}

/* --- inputs --- */

/* The pause is reported at once, because a client that waits then watches more closely. */
static void progress_report(struct migration *migration, uint64_t now_ms)
{
    const struct migration_steps *steps = &migration->steps;

    if (steps->side != SIDE_SOURCE || steps->convergence.sample.pass == 0 || steps->is_stopped ||
        (now_ms < migration->report_at_ms && steps->is_settled == migration->reported_pause)) {
        return;
    }
    migration->report_at_ms = now_ms + PROGRESS_INTERVAL_MS;
    migration->reported_pause = steps->is_settled;
    migration->request.on_progress(migration->argument, &steps->convergence, steps->is_settled);
}

static void take(struct migration *migration, const struct migration_input *input)
{
    const uint64_t now_ms = time_boot_ms();
    const bool had_given_up = migration->steps.has_given_up;
    const enum migration_action action = migration_steps_take(&migration->steps, input, now_ms);

    if (migration->steps.has_given_up && !had_given_up) {
        migration->request.on_giving_up(migration->argument, migration->steps.reason);
    }
    progress_report(migration, now_ms);
    migration_do(migration, action);
}

static void take_result(struct migration *migration, enum status status, const char *error)
{
    const struct migration_input input = {
        .kind = status == STATUS_OK ? MIGRATION_DONE : MIGRATION_FAILED_IT, .reason = error};

    take(migration, &input);
}

static void script_done(void *argument, enum status status, const char *error)
{
    struct migration *migration = argument;

    migration->script = NULL;
    take_result(migration, status, error);
}

static void command_done(void *argument, const struct qmp_reply *reply)
{
    struct migration *migration = argument;

    take_result(migration, reply->status, reply->error);
}

static void launcher_done(void *argument, const struct launcher_reply *reply)
{
    struct migration *migration = argument;

    take_result(migration, reply->status,
                reply->status == STATUS_REFUSED ? reply->refusal->detail
                                                : status_text(reply->status));
}

/* A guest may have taken QEMU over, so its numbers are bounded before anything computes with them.
 */
static uint64_t counter_read(const struct qmp_value *value, const char *path, uint64_t max)
{
    int64_t number;

    return qmp_value_number(value, path, &number) && number > 0 ? min_u64((uint64_t)number, max)
                                                                : 0;
}

static struct transfer_sample sample_read(const struct qmp_value *value, int socket_fd)
{
    const uint64_t page_count_max = TRANSFER_SIZE_MAX / COUNTED_PAGE_SIZE / 2;
    const uint64_t page_count = counter_read(value, "ram.normal", page_count_max) +
                                counter_read(value, "ram.duplicate", page_count_max);
    int queued = 0;

    (void)ioctl(socket_fd, SIOCOUTQ, &queued);
    return (struct transfer_sample){
        .pass = (unsigned)counter_read(value, "ram.dirty-sync-count", UINT32_MAX),
        .throttle_percent = (unsigned)counter_read(value, "cpu-throttle-percentage", 100),
        .memory_size = counter_read(value, "ram.total", TRANSFER_SIZE_MAX),
        .remaining_size = counter_read(value, "ram.remaining", TRANSFER_SIZE_MAX),
        .copied_size = page_count * COUNTED_PAGE_SIZE,
        .sent_size = counter_read(value, "ram.transferred", TRANSFER_SIZE_MAX),
        .queued_size = (uint64_t)queued,
    };
}

/* Otherwise megabytes could wait in the socket, and lengthen the pause on a slow link. */
static void unsent_size_limit(const struct migration *migration)
{
    const uint64_t wanted = migration->steps.convergence.bytes_per_s / 1000 * UNSENT_MS;
    const int size = (int)min_u64(max_u64(wanted, UNSENT_SIZE_MIN), INT32_MAX);

    if (migration->request.side == SIDE_SOURCE && !migration->request.stops_first) {
        (void)setsockopt(migration->socket_fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &size, sizeof size);
    }
}

static void status_done(void *argument, const struct qmp_reply *reply)
{
    struct migration *migration = argument;
    const char *name = qmp_value_string(reply->value, "status");
    struct migration_input input = {.kind = MIGRATION_STATUS, .is_answer = true};

    if (reply->status != STATUS_OK) {
        take_result(migration, reply->status, reply->error);
        return;
    }
    /* Before any migration QEMU answers with an empty object. */
    input.state = name ? migration_state_of_name(name) : MIGRATION_STATE_NONE;
    input.sample = sample_read(reply->value, migration->socket_fd);
    input.reason = qmp_value_string(reply->value, "error-desc");
    unsent_size_limit(migration);
    take(migration, &input);
}

/* A destination's QEMU that has lost the other side before anything was sent says nothing of it. */
static bool was_abandoned(struct migration *migration, uint64_t now)
{
    struct pollfd poll_fd = {.fd = migration->socket_fd, .events = POLLRDHUP};

    if (migration->request.side != SIDE_DESTINATION || poll(&poll_fd, 1, 0) != 1) {
        return false;
    }
    if (migration->hung_up_ms == 0) {
        migration->hung_up_ms = now;
    }
    return now - migration->hung_up_ms >= HANG_UP_GRACE_MS;
}

static void on_timer(void *argument)
{
    struct migration *migration = argument;
    const struct migration_input input = {.kind = MIGRATION_TIME};

    if (was_abandoned(migration, time_boot_ms())) {
        migration_stop(migration, "the other side hung up");
        return;
    }
    take(migration, &input);
}

/* --- actions --- */

/* QEMU has no command that sets the throttle. With these parameters, its next step goes straight to
 * our value and stays there. */
static void throttle_add(struct qmp_arguments *arguments, const struct migration *migration)
{
    const unsigned percent = migration->steps.convergence.limits.throttle_percent;

    qmp_arguments_number(arguments, "cpu-throttle-initial", percent);
    qmp_arguments_number(arguments, "cpu-throttle-increment", percent);
    qmp_arguments_number(arguments, "max-cpu-throttle", percent);
}

static void throttle_raise(struct migration *migration)
{
    const struct convergence_limits *limits = &migration->steps.convergence.limits;
    struct qmp_arguments *arguments = qmp_arguments_new();

    log_event(LOG_NOTICE, "migration-throttles", "vm=%s percent=%u allowed_pause_ms=%u",
              hex_short(digest_view(&migration->request.vm_id)).text, limits->throttle_percent,
              limits->pause_ms);
    throttle_add(arguments, migration);
    qmp_execute(migration->qmp, "migrate-set-parameters", arguments, -1, COMMAND_TIMEOUT_MS,
                command_done, migration);
}

static struct qmp_script *script_prepare(const struct migration *migration)
{
    const bool is_source = migration->request.side == SIDE_SOURCE;
    struct qmp_script *script = qmp_script_new(COMMAND_TIMEOUT_MS);
    struct qmp_arguments *arguments;

    /* What an earlier attempt may have left. */
    qmp_script_add_cleanup(script, "object-del", qmp_arguments_of("id", CREDENTIALS));
    qmp_script_add_cleanup(script, "closefd", qmp_arguments_of("fdname", SOCKET_NAME));
    if (is_source) {
        vm_script_lend_keys(migration->request.vm, script, &migration->request.disk_keys);
    }

    arguments = qmp_arguments_of("qom-type", "tls-creds-psk");
    qmp_arguments_string(arguments, "id", CREDENTIALS);
    qmp_arguments_string(arguments, "endpoint", is_source ? "client" : "server");
    qmp_arguments_format(arguments, "dir", "/proc/self/fd/%d", QEMU_FD_SECRETS);
    qmp_arguments_string(arguments, "priority", PRIORITY);
    if (is_source) {
        qmp_arguments_string(arguments, "username", KEY_USER);
    }
    qmp_script_add(script, "object-add", arguments);

    arguments = qmp_arguments_of("tls-creds", CREDENTIALS);
    if (is_source) {
        qmp_arguments_number(arguments, "max-bandwidth", BANDWIDTH_MAX);
        qmp_arguments_number(arguments, "downtime-limit", DOWNTIME_LIMIT_MS);
        throttle_add(arguments, migration);
    }
    qmp_script_add(script, "migrate-set-parameters", arguments);

    arguments = qmp_arguments_new();
    qmp_arguments_capability(arguments, "capabilities", "events", true);
    /* Without it the source says "completed" while the destination is dead. */
    qmp_arguments_capability(arguments, "capabilities", "return-path", true);
    if (is_source) {
        qmp_arguments_capability(arguments, "capabilities", "pause-before-switchover", true);
        qmp_arguments_capability(arguments, "capabilities", "auto-converge",
                                 !migration->request.stops_first);
    } else {
        /* The source may get the disk back: it is not opened for writing before `cont`. */
        qmp_arguments_capability(arguments, "capabilities", "late-block-activate", true);
    }
    qmp_script_add(script, "migrate-set-capabilities", arguments);
    qmp_script_get_fd(script, migration->socket_fd, SOCKET_NAME);
    return script;
}

static struct qmp_script *script_clean_up(const struct migration *migration)
{
    struct qmp_script *script = qmp_script_new(COMMAND_TIMEOUT_MS);

    /* A complete migration has consumed the socket, and its guest waits for each command. */
    if (!migration->steps.is_complete) {
        qmp_script_add_cleanup(script, "closefd", qmp_arguments_of("fdname", SOCKET_NAME));
    }
    qmp_script_add_cleanup(script, "migrate-set-parameters", qmp_arguments_of("tls-creds", ""));
    qmp_script_add_cleanup(script, "object-del", qmp_arguments_of("id", CREDENTIALS));
    if (migration->request.side == SIDE_SOURCE && !migration->steps.is_settled) {
        vm_script_take_back_keys(script);
    }
    return script;
}

static void run_script(struct migration *migration, struct qmp_script *script)
{
    migration->script = script;
    qmp_script_run(script, migration->qmp, script_done, migration);
}

static void run_command(struct migration *migration, const char *command, const char *key,
                        const char *value)
{
    struct qmp_arguments *arguments = key ? qmp_arguments_of(key, value) : NULL;

    qmp_execute(migration->qmp, command, arguments, -1, COMMAND_TIMEOUT_MS, command_done,
                migration);
}

static void ask_launcher(struct migration *migration, enum launcher_request_kind kind)
{
    struct launcher_request request = {.kind = kind, .vm = migration->request.vm_id};

    launcher_client_request(migration->request.launcher, &request, NULL, launcher_done, migration);
}

/* QEMU waits for the other side, in some places with its main loop: a peer that neither speaks nor
 * hangs up would hold up the guest. */
static void hang_up(const struct migration *migration)
{
    (void)shutdown(migration->socket_fd, SHUT_RDWR);
}

/* No answer comes any more. */
static void forget(struct migration *migration)
{
    qmp_script_cancel(TAKE(migration->script));
    qmp_forget(migration->qmp, migration);
    launcher_client_forget(migration->request.launcher, migration);
}

static void finish(struct migration *migration)
{
    const struct migration_result result = {
        .outcome = migration->steps.outcome,
        .is_complete = migration->steps.is_complete,
        .reason = migration->steps.reason,
    };

    /* QEMU may have ended with a question open. */
    forget(migration);
    migration->is_finished = true;
    if (migration->steps.outcome == MIGRATION_RUNS_ON ||
        migration->steps.outcome == MIGRATION_LOST) {
        hang_up(migration);
    }
    migration_forget_key(migration->request.secrets_fd);
    timer_stop(migration->timer);
    migration->on_finished(migration->argument, &result);
}

static void set_timer(struct migration *migration)
{
    uint64_t next = migration_steps_next_ms(&migration->steps), now = time_boot_ms();

    if (next == UINT64_MAX) {
        timer_stop(migration->timer);
        return;
    }
    timer_start(migration->timer, next > now ? next - now : 0);
}

static void migration_do(struct migration *migration, enum migration_action action)
{
    if (action != MIGRATION_NOTHING && action != MIGRATION_ASK) {
        log_event(LOG_DEBUG, "migration-step", "vm=%s side=%s action=%s",
                  hex_short(digest_view(&migration->request.vm_id)).text,
                  migration->request.side == SIDE_SOURCE ? "source" : "destination",
                  migration_action_name(action));
    }
    switch (action) {
    case MIGRATION_NOTHING:
        break;
    case MIGRATION_PREPARE:
        run_script(migration, script_prepare(migration));
        break;
    case MIGRATION_LISTEN:
        run_command(migration, "migrate-incoming", "uri", "fd:" SOCKET_NAME);
        break;
    case MIGRATION_MIGRATE:
        run_command(migration, "migrate", "uri", "fd:" SOCKET_NAME);
        break;
    case MIGRATION_ASK:
        qmp_execute(migration->qmp, "query-migrate", NULL, -1, ASK_TIMEOUT_MS, status_done,
                    migration);
        break;
    case MIGRATION_THROTTLE:
        throttle_raise(migration);
        break;
    case MIGRATION_STOP:
        run_command(migration, "stop", NULL, NULL);
        break;
    case MIGRATION_SETTLE:
        ask_launcher(migration, LAUNCHER_SETTLE);
        break;
    case MIGRATION_CONTINUE:
        run_command(migration, "migrate-continue", "state", "pre-switchover");
        break;
    case MIGRATION_CANCEL:
        hang_up(migration);
        vm_cancel_migration(migration->request.vm, COMMAND_TIMEOUT_MS, command_done, migration);
        break;
    case MIGRATION_CLEAN_UP:
        if (migration->steps.is_failing) {
            hang_up(migration);
        }
        run_script(migration, script_clean_up(migration));
        break;
    case MIGRATION_FREEZE:
        ask_launcher(migration, LAUNCHER_FREEZE);
        break;
    case MIGRATION_DESTROY:
        hang_up(migration);
        ask_launcher(migration, LAUNCHER_DESTROY);
        break;
    case MIGRATION_FINISHED:
        finish(migration);
        return;
    }
    set_timer(migration);
}

/* --- outside --- */

void migration_on_event(struct migration *migration, const char *name, const struct qmp_value *data)
{
    const char *state = qmp_value_string(data, "status");
    struct migration_input input = {.kind = MIGRATION_STATUS};

    if (migration->is_finished) {
        return;
    }
    if (strcmp(name, "MIGRATION") == 0 && state) {
        input.state = migration_state_of_name(state);
        take(migration, &input);
    } else if (strcmp(name, "MIGRATION_PASS") == 0) {
        input.kind = MIGRATION_NEW_PASS;
        take(migration, &input);
    } else if (strcmp(name, "STOP") == 0) {
        log_event(LOG_INFO, "migration-pauses", "vm=%s pass=%u",
                  hex_short(digest_view(&migration->request.vm_id)).text,
                  migration->steps.convergence.sample.pass);
    }
}

void migration_on_gone(struct migration *migration)
{
    const struct migration_input input = {.kind = MIGRATION_GONE};

    if (!migration->is_finished) {
        take(migration, &input);
    }
}

void migration_extend(struct migration *migration, uint64_t lifetime_ms)
{
    migration_steps_extend(&migration->steps, lifetime_ms, time_boot_ms());
    set_timer(migration);
}

void migration_stop(struct migration *migration, const char *reason)
{
    const struct migration_input input = {.kind = MIGRATION_STOP_IT, .reason = reason};

    if (!migration->is_finished) {
        take(migration, &input);
    }
}

enum status migration_start(struct uv_loop_s *loop, const struct migration_request *request,
                            void (*on_finished)(void *argument,
                                                const struct migration_result *result),
                            void *argument, struct migration **ret_migration)
{
    OWN(fd) int socket_fd = fcntl(request->socket_fd, F_DUPFD_CLOEXEC, 0);
    struct migration *migration;

    ASSERT(request->key.size == MIGRATION_KEY_SIZE);
    TRY(key_write(request));
    migration = calloc(1, sizeof *migration);
    if (!migration || socket_fd < 0 ||
        timer_new(loop, on_timer, migration, &migration->timer) != STATUS_OK) {
        migration_forget_key(request->secrets_fd);
        free(migration);
        return socket_fd < 0 ? STATUS_IO : STATUS_NO_MEMORY;
    }
    migration->request = *request;
    migration->request.key = (struct view){0};
    migration->qmp = vm_qmp(request->vm);
    migration->on_finished = on_finished;
    migration->argument = argument;
    migration->socket_fd = fd_take(&socket_fd);
    unsent_size_limit(migration);
    migration_do(migration, migration_steps_start(&migration->steps, request->side,
                                                  request->stops_first, request->max_pause_ms,
                                                  request->lifetime_ms, time_boot_ms()));
    migration->request.disk_keys = (struct vm_keys){0}; /* The first action has copied them. */
    *ret_migration = migration;
    return STATUS_OK;
}

void migration_free(struct migration *migration)
{
    if (!migration) {
        return;
    }
    if (!migration->is_finished) {
        migration_forget_key(migration->request.secrets_fd);
        forget(migration);
    }
    /* Ours is one of two descriptors of the socket: without this the other side would not see that
     * QEMU is gone. */
    hang_up(migration);
    (void)close(migration->socket_fd);
    timer_free(migration->timer);
    free(migration);
}
