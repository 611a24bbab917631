#include "nodeagent/image/image_source.h"

#include "nodeagent/image/fetch_call.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/protocol/vm/launch_request.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { COPY_STEP_SIZE = 4 << 20, INTEREST_POLL_MS = 100, WORDS_SIZE = 200 };
enum {
    ANSWER_WAIT_MS = 30000, /* A leader of an earlier release never names its store. */
    STORE_RETRY_MS = 3000,
};

const char *image_location_folder(const char *location)
{
    static const char scheme[] = "file://";

    if (strncmp(location, scheme, strlen(scheme)) == 0) {
        location += strlen(scheme);
    }
    return location[0] == '/' ? location : NULL;
}

bool image_location_is_url(const char *location)
{
    return strncasecmp(location, "http://", strlen("http://")) == 0 ||
           strncasecmp(location, "https://", strlen("https://")) == 0;
}

/* --- a folder --- */

static enum status file_append(int source_fd, const char *path, const struct image_blob *blob,
                               int fd, const struct image_interest *interest,
                               struct refusal *ret_refusal)
{
    off_t offset = lseek(fd, 0, SEEK_END);
    struct stat info;
    uint64_t size;

    if (fstat(source_fd, &info) != 0 || !S_ISREG(info.st_mode)) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "%.150s is not a regular file", path);
    }
    size = (uint64_t)info.st_size;
    if (size < blob->size || size > image_blob_size_max(blob)) {
        return refuse(ret_refusal, REFUSAL_IMAGE_DIGEST,
                      "the image is %s than the %" PRIu64 " bytes of its manifest",
                      size < blob->size ? "shorter" : "longer", image_blob_size_max(blob));
    }
    while ((uint64_t)offset < size) {
        const uint64_t left = size - (uint64_t)offset;
        const ssize_t sent =
            sendfile(fd, source_fd, &offset, left < COPY_STEP_SIZE ? left : COPY_STEP_SIZE);

        if (sent == 0 || (sent < 0 && errno != EINTR)) {
            return refuse(ret_refusal, REFUSAL_NOT_FOUND, "the image cannot be copied: %s",
                          sent ? strerror(errno) : "it has become shorter");
        }
        if (!interest->lasts(interest->argument)) {
            return STATUS_CLOSED;
        }
    }
    return STATUS_OK;
}

static enum status folder_read(const char *folder, const struct image_blob *blob, int fd,
                               const struct image_interest *interest, struct refusal *ret_refusal)
{
    char path[PATH_MAX];
    OWN(fd) int source_fd = -1;

    if (snprintf(path, sizeof path, "%s/%s", folder, hex_digest(&blob->digest).text) >=
        (int)sizeof path) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the image's directory has too long a name");
    }
    /* A pipe or a device with that name would hold us up. */
    source_fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (source_fd < 0) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "%.150s: %s", path, strerror(errno));
    }
    return file_append(source_fd, path, blob, fd, interest, ret_refusal);
}

/* --- a server --- */

/* Each input goes first to a number above all that are involved, so that none overwrites another.
 * An errno. */
static int inputs_place(const struct fetcher_call *call, posix_spawn_file_actions_t *actions)
{
    const int count = (int)call->input_count;
    int spare = FETCH_INPUT_FD + count, error = 0;

    for (int i = 0; i < count; i++) {
        spare = call->input_fds[i] >= spare ? call->input_fds[i] + 1 : spare;
    }
    for (int i = 0; i < count; i++) {
        error = error ?: posix_spawn_file_actions_adddup2(actions, call->input_fds[i], spare + i);
    }
    for (int i = 0; i < count; i++) {
        error = error ?: posix_spawn_file_actions_adddup2(actions, spare + i, FETCH_INPUT_FD + i);
    }
    return error ?: posix_spawn_file_actions_addclosefrom_np(actions, FETCH_INPUT_FD + count);
}

int image_source_spawn(const char *const *arguments, const struct fetcher_call *call, int words_fd,
                       pid_t *ret_pid)
{
    const int output_fd = call->output_fd >= 0 ? call->output_fd : words_fd;
    char *const environment[] = {call->variable, NULL};
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): posix_spawn() only reads it, but has no const. */
    char *const *words = (char *const *)(uintptr_t)arguments;
    posix_spawn_file_actions_t actions;
    int error = posix_spawn_file_actions_init(&actions);

    if (error != 0) {
        return error;
    }
    error = posix_spawn_file_actions_adddup2(&actions, output_fd, STDOUT_FILENO);
    error = error ?: posix_spawn_file_actions_adddup2(&actions, words_fd, STDERR_FILENO);
    error =
        error ?: posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    error = error ?: inputs_place(call, &actions);
    error = error ?: posix_spawn(ret_pid, arguments[0], &actions, NULL, words, environment);
    (void)posix_spawn_file_actions_destroy(&actions);
    return error;
}

struct fetcher_output {
    char line[WORDS_SIZE], error[WORDS_SIZE];
    size_t length;
};

/* Passes the notifications on, and keeps the first other line. */
static void output_add(struct fetcher_output *output, char byte, struct transfer_watch *watch)
{
    if (byte != '\n') {
        if (output->length < WORDS_SIZE - 1) {
            output->line[output->length++] = (char)(byte >= ' ' && byte <= '~' ? byte : '?');
        }
        return;
    }
    output->line[TAKE(output->length)] = '\0';
    if (view_begins_with(view_string(output->line), FETCH_WAITING_PREFIX)) {
        transfer_watch_set_reason(watch, output->line + strlen(FETCH_WAITING_PREFIX));
    } else if (!*output->error) {
        memcpy(output->error, output->line, WORDS_SIZE);
    }
}

/* Reads until the pipe is closed; false if the interest ends. */
static bool fetcher_listen(int fd, const struct image_interest *interest,
                           struct fetcher_output *output)
{
    struct transfer_watch *watch = interest ? interest->watch : NULL;

    while (!interest || interest->lasts(interest->argument)) {
        char chunk[WORDS_SIZE];
        ssize_t size;

        if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, INTEREST_POLL_MS) <= 0) {
            continue;
        }
        size = read(fd, chunk, sizeof chunk);
        if (size <= 0) {
            output_add(output, '\n', watch);
            return true;
        }
        for (ssize_t i = 0; i < size; i++) {
            output_add(output, chunk[i], watch);
        }
    }
    return false;
}

/* With an output_fd of -1, the output goes with its words. *exit_status is set if it fails. */
static enum status fetcher_run(const char *const *arguments, const struct fetcher_call *call,
                               int *exit_status, struct refusal *ret_refusal)
{
    struct fetcher_output output = {.length = 0};
    int ends[2], error, wait_status = -1;
    bool has_ended;
    pid_t pid = 0;

    if (pipe2(ends, O_CLOEXEC) != 0) {
        return STATUS_IO;
    }
    error = image_source_spawn(arguments, call, ends[1], &pid);
    (void)close(ends[1]);
    if (error != 0) {
        (void)close(ends[0]);
        return refuse(ret_refusal, REFUSAL_IMAGE_SOURCE, "this node cannot run %.120s: %s",
                      arguments[0], strerror(error));
    }
    has_ended = fetcher_listen(ends[0], call->interest, &output);
    (void)close(ends[0]);
    /* One that is on its way out has its status already; one that has only closed the pipe must
     * not keep us waiting, nor write when the file has been hashed. */
    (void)kill(pid, SIGKILL);
    while (waitpid(pid, &wait_status, 0) < 0 && errno == EINTR) {
    }
    if (!has_ended || wait_status == 0) {
        return has_ended ? STATUS_OK : STATUS_CLOSED;
    }
    *exit_status = WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : FETCH_FAILED;
    return refuse(ret_refusal,
                  *exit_status == FETCH_OTHER_SIZE ? REFUSAL_IMAGE_DIGEST : REFUSAL_IMAGE_SOURCE,
                  "%s", *output.error ? output.error : FETCH_PROGRAM " has ended without a word");
}

static enum status fetcher_call_run(const struct download_settings *settings,
                                    const struct fetcher_call *call, int *exit_status,
                                    struct refusal *ret_refusal)
{
    char patience[32];
    const char *arguments[11] = {settings->program, call->name,   call->mode,        patience,
                                 "--notify",        "--networks", settings->networks};
    size_t count = 7;

    if (settings->ca_path) {
        arguments[count++] = "--ca";
        arguments[count++] = settings->ca_path;
    }
    arguments[count] = call->option;
    if (settings->networks[0] == '\0') {
        return refuse(ret_refusal, REFUSAL_IMAGE_SOURCE,
                      "this node fetches from no server: its image-networks is empty");
    }
    (void)snprintf(patience, sizeof patience, "--patience=%u", settings->patience_s);
    return fetcher_run(arguments, call, exit_status, ret_refusal);
}

enum status image_source_call(const struct download_settings *settings,
                              const struct fetcher_call *call, struct refusal *ret_refusal)
{
    return fetcher_call_run(settings, call, call->ret_exit_status ?: &(int){0}, ret_refusal);
}

int image_source_store_input(const struct image_store *store)
{
    OWN(fd) int fd = memfd_create("store", MFD_CLOEXEC);

    return fd >= 0 && dprintf(fd, "%s\n%s\n%s %s\n", store->url, store->region, store->login,
                              store->token) > 0
               ? fd_take(&fd)
               : -1;
}

/* --- downloads, with the image store's outages and logins --- */

/* Waits for so long, or until *flag is cleared. flag may be NULL. */
static enum status wait_while(const atomic_bool *flag, unsigned limit_ms,
                              const struct image_interest *interest)
{
    for (unsigned ms = 0; ms < limit_ms && (!flag || atomic_load(flag)); ms += INTEREST_POLL_MS) {
        if (!interest->lasts(interest->argument)) {
            return STATUS_CLOSED;
        }
        (void)poll(NULL, 0, INTEREST_POLL_MS);
    }
    return STATUS_OK;
}

/* Returns STATUS_OK when a download that was refused is to be repeated, with *login if that has
 * one. Only the image store gets another attempt, since any other URL may simply be wrong. */
static enum status retry_prepare(const char *location, bool is_denied,
                                 const struct image_interest *interest, struct image_store *login,
                                 struct refusal *refusal)
{
    struct transfer_watch *watch = interest->watch;
    OWN(image_store) struct image_store store = {.url = ""};

    atomic_store(&watch->asks_for_store, true);
    TRY(wait_while(&watch->asks_for_store, ANSWER_WAIT_MS, interest));
    transfer_watch_store(watch, &store);
    if (!image_store_directory(&store, location)) {
        return STATUS_REFUSED;
    }
    if (is_denied && !*store.login) {
        return refuse(refusal, REFUSAL_IMAGE_SOURCE,
                      "the image store lacks the file, or is private and image-store-logins has no "
                      "file `nodes`");
    }
    if (is_denied && !image_store_has_same_login(&store, login)) {
        *login = store;
        return STATUS_OK;
    }
    /* A temporary login that is renewed too late is an outage like any other. */
    if (!atomic_load(&watch->is_vital) || (is_denied && !*store.token)) {
        return STATUS_REFUSED;
    }
    transfer_watch_set_reason(watch, refusal->detail);
    return wait_while(NULL, STORE_RETRY_MS, interest);
}

static enum status download_attempt(const struct download_settings *settings,
                                    struct fetcher_call call, const struct image_store *login,
                                    int *exit_status, struct refusal *ret_refusal)
{
    OWN(fd) int input = -1;

    if (*login->login) {
        input = image_source_store_input(login);
        if (input < 0) {
            return STATUS_IO;
        }
        call.option = "--store";
        call.input_fds = &input;
        call.input_count = 1;
    }
    return fetcher_call_run(settings, &call, exit_status, ret_refusal);
}

static enum status server_read(const struct download_settings *settings, const char *location,
                               const struct image_blob *blob, int fd,
                               const struct image_interest *interest, struct refusal *ret_refusal)
{
    const struct hex_digest name = hex_digest(&blob->digest);
    char size[40];
    char variable[sizeof FETCH_LOCATION_ENVIRONMENT "=" + REQUEST_LOCATION_LENGTH_MAX];
    const struct fetcher_call call = {name.text, size, variable, fd, .interest = interest};
    OWN(image_store) struct image_store login = {.url = ""};

    if (lseek(fd, 0, SEEK_END) < 0) {
        return STATUS_IO;
    }
    (void)snprintf(size, sizeof size, "--%s=%" PRIu64, blob->size != 0 ? "size" : "size-max",
                   image_blob_size_max(blob));
    (void)snprintf(variable, sizeof variable, FETCH_LOCATION_ENVIRONMENT "=%s", location);
    for (;;) {
        int exit_status = FETCH_FAILED;
        const enum status status =
            download_attempt(settings, call, &login, &exit_status, ret_refusal);

        if (!interest->watch || (exit_status != FETCH_DENIED && exit_status != FETCH_UNAVAILABLE)) {
            return status;
        }
        TRY(retry_prepare(location, exit_status == FETCH_DENIED, interest, &login, ret_refusal));
    }
}

enum status image_source_read(const struct download_settings *settings, const char *location,
                              const struct image_blob *blob, int fd,
                              const struct image_interest *interest, struct refusal *ret_refusal)
{
    const char *folder = image_location_folder(location);

    return folder ? folder_read(folder, blob, fd, interest, ret_refusal)
                  : server_read(settings, location, blob, fd, interest, ret_refusal);
}

void image_source_rehearse(const struct download_settings *settings)
{
    struct refusal refusal = {.code = REFUSAL_NONE};

    if (settings->networks[0] != '\0' &&
        fetcher_run((const char *const[]){settings->program, "--version", NULL},
                    &(struct fetcher_call){.output_fd = -1}, &(int){0}, &refusal) != STATUS_OK) {
        log_event(LOG_WARNING, "no-downloads", "detail=\"%s\"", refusal.detail);
    }
}
