/* tccp-fetch: downloads one blob of an image for a node's agent, or uploads an export or a
 * backup. docs/man/tccp-fetch.8 */
#include "nodeagent/helpers/fetch/backup.h"
#include "nodeagent/helpers/fetch/download.h"
#include "nodeagent/helpers/fetch/fetch_filter.h"
#include "nodeagent/helpers/fetch/store_link.h"
#include "nodeagent/helpers/fetch/upload.h"

#include <config.h>

#include <argp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

const char *argp_program_version = FETCH_PROGRAM " " PACKAGE_VERSION;

enum { PATIENCE_S_DEFAULT = 60 };

struct fetch_job {
    struct download_order order;
    bool exports, unexports, uses_store;
    enum backup_mode backup;
    uint64_t backup_number;
};

static const struct argp_option option_list[] = {
    {"size", 's', "BYTES", 0, "Of the whole blob", 0},
    {"size-max", 'm', "BYTES", 0, "Instead, where only a bound is known", 0},
    {"export", 'e', NULL, 0, "Instead, upload a snapshot to the image store as NAME", 0},
    {"unexport", 'u', NULL, 0, "Instead, remove NAME from the image store", 0},
    {"changes", 'C', "SINCE", 0, "Instead, upload a snapshot's writes after SINCE as NAME.0 ...",
     0},
    {"parts", 'A', NULL, 0, "Instead, upload the parts that tccp-disk packs as NAME.0 ...", 0},
    {"check", 'K', NULL, 0, "Instead, check that a list of files is in the directory NAME", 0},
    {"put", 'P', NULL, 0, "Instead, upload a file of a backup as NAME", 0},
    {"get", 'G', "BYTES", 0, "Instead, download a file of a backup of at most this size", 0},
    {"has", 'H', "BYTES", 0, "Instead, check that NAME exists, and has this size unless it is 0",
     0},
    {"remove-backup", 'R', NULL, 0, "Instead, remove the backup NAME", 0},
    {"store", 'l', NULL, 0, "Download with a login to the image store", 0},
    {"notify", 'w', NULL, 0, "Say why the transfer is waiting, and classify its failure", 0},
    {"networks", 'n', "LIST", 0, "Addresses that may be connected to (default: none)", 0},
    {"ca", 'c', "FILE", 0, "Trust these CAs, and not the system's", 0},
    {"patience", 'p', "SECONDS", 0, "Give up after so long without progress (default 60)", 0},
    {0},
};

static uint64_t number_of(struct argp_state *state, const char *text, uint64_t max)
{
    char *end;
    const uint64_t number = strtoull(text, &end, 10);

    if (text[0] < '1' || text[0] > '9' || *end || number > max) {
        argp_error(state, "a number is malformed or out of range");
    }
    return number;
}

static void backup_choose(struct argp_state *state, enum backup_mode mode, const char *number)
{
    struct fetch_job *job = state->input;

    job->backup = mode;
    job->backup_number =
        number && strcmp(number, "0") != 0 ? number_of(state, number, INT64_MAX) : 0;
    job->order.size = sizeof(struct fetch_backup);
    job->order.location = "";
}

static error_t option_parse(int key, char *value, struct argp_state *state)
{
    struct fetch_job *job = state->input;
    struct download_order *order = &job->order;

    switch (key) { /* characters, not an enum */
    case 's':
    case 'm':
        order->may_be_shorter = key == 'm';
        order->size = number_of(state, value, INT64_MAX);
        return 0;
    case 'e':
    case 'u':
        *(key == 'e' ? &job->exports : &job->unexports) = true;
        order->size = sizeof(struct fetch_progress);
        order->location = "";
        return 0;
    case 'C':
    case 'H':
        backup_choose(state, key == 'C' ? BACKUP_MODE_CHANGES : BACKUP_MODE_HAS, value);
        return 0;
    case 'G':
        backup_choose(state, BACKUP_MODE_GET, value);
        order->size = job->backup_number;
        return 0;
    case 'A':
    case 'K':
        backup_choose(state, key == 'A' ? BACKUP_MODE_PARTS : BACKUP_MODE_CHECK, NULL);
        return 0;
    case 'P':
    case 'R':
        backup_choose(state, key == 'P' ? BACKUP_MODE_PUT : BACKUP_MODE_REMOVE, NULL);
        return 0;
    case 'l':
        job->uses_store = true;
        return 0;
    case 'w':
        order->notifies = true;
        return 0;
    case 'n':
        if (!reach_parse(view_string(value), &order->reach)) {
            argp_error(state, "--networks needs a list of networks");
        }
        return 0;
    case 'c':
        order->ca_path = value;
        return 0;
    case 'p':
        order->patience_s = (unsigned)number_of(state, value, INT32_MAX);
        return 0;
    case ARGP_KEY_ARG:
        order->name = value;
        return 0;
    case ARGP_KEY_END:
        if (state->arg_num != 1 || order->size == 0 || !order->location) {
            argp_error(state, "one NAME, --size and $" FETCH_LOCATION_ENVIRONMENT " are needed");
        }
        return 0;
    default: /* argp's other keys */
        return ARGP_ERR_UNKNOWN;
    }
}

/* The next agent goes on with the same file, so this must not outlive its own. One that has ended
 * before it could be asked for has left nobody to read standard error. */
static bool ends_with_agent(void)
{
    struct pollfd errors = {.fd = STDERR_FILENO};

    return prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) == 0 && poll(&errors, 1, 0) == 0;
}

static enum fetch_exit run(struct fetch_job *job, char ret_why[DOWNLOAD_WHY_SIZE])
{
    struct download_order *order = &job->order;
    struct stat output;

    if (fstat(order->fd, &output) != 0 || !S_ISREG(output.st_mode) ||
        (uint64_t)output.st_size > order->size) {
        (void)snprintf(ret_why, DOWNLOAD_WHY_SIZE, "the output is not a file, or is beyond --size");
        return FETCH_USAGE;
    }
    order->present = (uint64_t)output.st_size;
    if (signal(SIGPIPE, SIG_IGN) == SIG_ERR || !ends_with_agent() ||
        fetch_filter_enter(order->size) != STATUS_OK) {
        (void)snprintf(ret_why, DOWNLOAD_WHY_SIZE, FETCH_PROGRAM " cannot confine itself");
        return FETCH_FAILED;
    }
    if (job->backup != BACKUP_MODE_NONE) {
        return backup_run(order, job->backup, job->backup_number, ret_why);
    }
    if (job->exports || job->unexports) {
        return upload_run(order, job->unexports, ret_why);
    }
    return order->present == order->size
               ? FETCH_WHOLE
               : (job->uses_store ? store_link_download : download_run)(order, ret_why);
}

int main(int argc, char **argv)
{
    static const struct argp parser = {
        .options = option_list,
        .parser = option_parse,
        .args_doc = "NAME",
        .doc = "Appends what it lacks of the blob NAME, in the directory at the URL "
               "$" FETCH_LOCATION_ENVIRONMENT ", to the file that is standard output."
               "\vThe agent starts it; see tccp-fetch(8).",
    };
    struct fetch_job job = {.order = {.location = getenv(FETCH_LOCATION_ENVIRONMENT),
                                      .fd = STDOUT_FILENO,
                                      .patience_s = PATIENCE_S_DEFAULT}};
    char why[DOWNLOAD_WHY_SIZE] = "";
    enum fetch_exit exit_code;

    argp_err_exit_status = FETCH_USAGE;
    (void)argp_parse(&parser, argc, argv, 0, NULL, &job);
    exit_code = run(&job, why);
    if (exit_code != FETCH_WHOLE) {
        (void)fprintf(stderr, "%s\n", why);
    }
    if (!job.order.notifies && (exit_code == FETCH_UNAVAILABLE || exit_code == FETCH_DENIED)) {
        exit_code = FETCH_FAILED;
    }
    /* Handlers that run at an exit would meet the filter. */
    _exit(exit_code);
}
