/* tcd: a member of the trusted coordinator. */
#include "lib/attest/tpm_structures.h"
#include "lib/attester/inspection.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/daemon/daemon.h"
#include "lib/daemon/service_filter.h"
#include "lib/tpm/host_evidence.h"
#include "lib/transport/timer.h"
#include "tcd/check_command.h"
#include "tcd/server/lifecycle.h"
#include "tcd/server/tcd.h"

#include <config.h>

#include <argp.h>
#include <errno.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <uv.h>

enum {
    SECRET_HEAP_SIZE = 1 << 20,
    JOBS_MAX = 65536,
    HEAP_KEPT_SIZE = 64 << 20,
    HEAP_PIECE_SIZE_MAX = 4 << 20,
};

#define CONFIG_PATH "/etc/tccp/tcd.conf"

const char *argp_program_version = "tcd " PACKAGE_VERSION;

struct arguments {
    const char *config_path; /* NULL: the default */
    bool show_identity, check;
    const char *evidence_folder;     /* NULL: not to be saved */
    const char *tcti;                /* with these two */
    const char *ek_certificate_path; /* likewise */
};

enum { OPTION_CHECK = 0x100 }; /* It has no short form. */

static const struct argp_option options[] = {
    {"config", 'c', "FILE", 0, "Configuration (default " CONFIG_PATH ")", 0},
    {"check", OPTION_CHECK, NULL, 0, "List the misconfigurations of this host, and exit", 0},
    {"show-identity", 'i', NULL, 0,
     "Print this machine's TPM identity as an entry of a manifest, and exit", 0},
    {"save-evidence", 's', "DIR", 0,
     "Save what this machine has measured, for `tccpctl policy learn', and exit", 0},
    {"tcti", 't', "TCTI", 0, "The TPM, with these two (default: the configuration's)", 0},
    {"ek-certificate", 'e', "FILE", 0,
     "Certificates that the TPM lacks, with these two (default: the configuration's)", 0},
    {0},
};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    struct arguments *arguments = state->input;

    switch (key) {
    case 'c':
        arguments->config_path = value;
        return 0;
    case 'i':
        arguments->show_identity = true;
        return 0;
    case 's':
        arguments->evidence_folder = value;
        return 0;
    case 'e':
        arguments->ek_certificate_path = value;
        return 0;
    case 't':
        arguments->tcti = value;
        return 0;
    case OPTION_CHECK:
        arguments->check = true;
        return 0;
    case ARGP_KEY_END:
        if (arguments->check &&
            (arguments->show_identity || arguments->evidence_folder || arguments->tcti)) {
            argp_error(state, "--check can be combined only with --config");
        }
        if (arguments->ek_certificate_path && !arguments->show_identity &&
            !arguments->evidence_folder) {
            argp_error(state, "--ek-certificate goes with -i or -s; otherwise it is "
                              "`ek-certificate` in the configuration");
        }
        return 0;
    case ARGP_KEY_ARG:
        argp_usage(state);
        return 0;
    default: /* a key of argp */
        return ARGP_ERR_UNKNOWN;
    }
}

static int fail(const char *line)
{
    (void)fprintf(stderr, "tcd: %s\n", line);
    return EXIT_FAILURE;
}

static int show_identity(const struct inspection_source *source)
{
    OWN(tpm) struct tpm *tpm = NULL;
    OWN(tpm_identity) struct tpm_identity identity = {0};
    char ak[HEX_SIZE(TPM_NAME_SIZE_MAX)];
    char error[INSPECTION_ERROR_SIZE] = "";

    if (inspection_open(source, &tpm, &identity, error) != STATUS_OK) {
        return fail(error);
    }
    hex_encode(bytes_view(&identity.ak_name), ak);
    (void)printf("member NAME {\n");
    inspection_print_eks(&identity, stdout);
    (void)printf("    ak = %s\n    address = HOST:7440\n    raft_address = HOST:7441\n}\n", ak);
    return EXIT_SUCCESS;
}

static int inspect(const struct arguments *arguments, const struct inspection_source *source)
{
    char error[INSPECTION_ERROR_SIZE] = "";

    if (arguments->show_identity) {
        return show_identity(source);
    }
    return inspection_save(source, arguments->evidence_folder, error) == STATUS_OK ? EXIT_SUCCESS
                                                                                   : fail(error);
}

static void on_stop_signal(void *argument, int signal_number)
{
    struct tcd *tcd = argument;

    log_event(LOG_NOTICE, "stopping", "signal=%d", signal_number);
    notify_stopping();
    tcd->consensus.starts_again = false;
    lifecycle_stop(tcd);
}

static enum status open_parts(struct tcd *tcd)
{
    TRY(signals_open(tcd->loop, on_stop_signal, NULL, tcd, &tcd->signals));
    return worker_open(tcd->loop, tcd->config.verifier_threads, JOBS_MAX, &tcd->verifiers);
}

static int run(struct tcd *tcd)
{
    struct refusal refusal = {0};
    char error[HOST_ERROR_SIZE];
    enum status status;

    if (!tcd->drive && mkdir(tcd->config.state_directory, 0700) != 0 && errno != EEXIST) {
        (void)fprintf(stderr, "tcd: %s: %s\n", tcd->config.state_directory, strerror(errno));
        return EXIT_FAILURE;
    }
    if (lifecycle_open_host(tcd, error) != STATUS_OK) {
        return fail(error);
    }
    status = open_parts(tcd);
    if (status == STATUS_OK) {
        status = lifecycle_start(tcd, &refusal);
    }
    if (status != STATUS_OK) {
        (void)fprintf(stderr, "tcd: %s\n",
                      refusal.detail[0] ? refusal.detail : status_text(status));
        return EXIT_FAILURE;
    }
    log_event(LOG_NOTICE, "started", "member=%s phase=%s", tcd->config.member,
              tcd_phase_name(tcd->phase));
    notify_ready();
    (void)uv_run(tcd->loop, UV_RUN_DEFAULT);
    return EXIT_SUCCESS;
}

/* `fresh`: the member before any of its parts is there. */
static int run_until_stopped(struct tcd *fresh)
{
    struct tcd tcd;

    do {
        tcd = *fresh;
        tcd.started_wall_s = time_wall_s();
        tcd.started_boot_ms = time_boot_ms();
        if (run(&tcd) != EXIT_SUCCESS) {
            return EXIT_FAILURE;
        }
        memcpy(fresh->log_fault, tcd.log_fault, sizeof fresh->log_fault);
    } while (tcd.consensus.starts_again);
    config_free(&fresh->config);
    return uv_loop_close(fresh->loop) == 0 ? EXIT_SUCCESS : fail("handles were left open");
}

/* The log's entries fill the heap and are freed at each snapshot. Given back to the kernel, every
 * page of them would be a fault on the loop again. */
static void heap_keep(void)
{
    (void)mallopt(M_TRIM_THRESHOLD, HEAP_KEPT_SIZE);
    (void)mallopt(M_MMAP_THRESHOLD, HEAP_PIECE_SIZE_MAX);
}

int main(int argc, char **argv)
{
    static const struct argp argp = {
        .options = options,
        .parser = parse_option,
        .doc = "A member of TCCP's trusted coordinator.\vSee tcd(8) and tcd.conf(5).",
    };
    struct arguments arguments = {.config_path = NULL};
    char error[CONFIG_ERROR_SIZE] = "", harden_error[DAEMON_ERROR_SIZE] = "";
    struct member_drive drive = {.link = init_link_inherited(), .lock = PTHREAD_MUTEX_INITIALIZER};
    struct tcd tcd = {.drive = drive.link >= 0 ? &drive : NULL};
    uv_loop_t loop;
    bool inspects;

    arguments_refuse_secrets(argc, argv);
    (void)argp_parse(&argp, argc, argv, 0, NULL, &arguments);
    if (arguments.check) {
        return member_checkup_run(arguments.config_path ?: CONFIG_PATH) ? EXIT_SUCCESS
                                                                        : EXIT_FAILURE;
    }
    inspects = arguments.show_identity || arguments.evidence_folder;
    if (inspects && !arguments.tcti && !arguments.config_path) {
        arguments.tcti = inspection_tcti(CONFIG_PATH);
    }
    if (inspects && arguments.tcti) {
        return inspect(&arguments,
                       &(struct inspection_source){arguments.tcti, EVENT_LOG_PATH, IMA_LOG_PATH,
                                                   arguments.ek_certificate_path});
    }
    if (config_read(arguments.config_path ? arguments.config_path : CONFIG_PATH, &tcd.config,
                    error) != STATUS_OK) {
        return fail(error);
    }
    if (inspects) {
        return inspect(&arguments,
                       &(struct inspection_source){
                           tcd.config.tcti, tcd.config.event_log_path, tcd.config.ima_log_path,
                           arguments.ek_certificate_path ?: tcd.config.ek_certificate_path});
    }
    if (daemon_harden(&(struct daemon_hardening){.secret_heap_size = SECRET_HEAP_SIZE,
                                                 .must_lock_memory = !tcd.config.development,
                                                 .keep_fds = &drive.link,
                                                 .keep_fd_count = tcd.drive ? 1 : 0},
                      &tcd.memory_is_locked, harden_error) != STATUS_OK) {
        return fail(harden_error);
    }
    if (service_filter_enter(FILTER_FOR_MEMBER) != STATUS_OK) {
        return fail(SERVICE_FILTER_ERROR);
    }
    heap_keep();
    daemon_log_start(tcd.config.log_level);
    if (uv_loop_init(&loop) != 0) {
        return fail("no event loop");
    }
    tcd.loop = &loop;
    return run_until_stopped(&tcd);
}
