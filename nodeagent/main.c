/* nodeagent: the agent of a compute node. docs/man/nodeagent.8 */
#include "nodeagent/check_command.h"
#include "nodeagent/config.h"
#include "nodeagent/image/fetch_call.h"
#include "nodeagent/image/pack_call.h"
#include "nodeagent/launcher/agent_config.h"
#include "nodeagent/mark_command.h"
#include "nodeagent/qemu/launcher_client.h"
#include "nodeagent/registration/registrant.h"
#include "nodeagent/registration/volume_pin.h"
#include "nodeagent/software_list.h"
#include "nodeagent/unlock.h"
#include "nodeagent/vm/vms.h"

#include "lib/appliance/init_link.h"
#include "lib/attester/inspection.h"
#include "lib/daemon/daemon.h"
#include "lib/daemon/file.h"
#include "lib/daemon/service_filter.h"
#include "lib/tpm/host_evidence.h"
#include "lib/transport/connection.h"
#include "lib/transport/timer.h"
#include "nodeagent/helper_path.h"
#include "nodeagent/storage/directory_driver.h"
#include "nodeagent/storage/pool_disks.h"

#include <config.h>

#include <argp.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

/* As tccpctl's (docs/man/tccpctl.1). */
enum exit_code {
    EXIT_DONE = 0,
    EXIT_FAILED = 1,
    EXIT_NOT_READY = 2,
    EXIT_UNTRUSTED = 3,
    EXIT_USAGE = 64,
};

enum {
    SECRET_HEAP_SIZE = 1 << 20,
    SHUTDOWN_POLL_MS = 100,
    TRY_ROUNDS = 2,     /* how often `--try` asks each member */
    TPM_PATIENCE_S = 3, /* at the end; less than what a launcher has (launcher.h) */
    /* A closed node that gave up on its RSA key would begin it again at each attempt. */
    UNLOCK_TPM_PATIENCE_S = 300,
};
#define CONFIG_PATH "/etc/tccp/nodeagent.conf"
#define MEMORY_NAME "perimeter-memory"
#define BUNDLE_NAME "perimeter-bundle"
#define VMS_NAME "vms"
#define IMAGES_NAME "images"
#define DISKS_NAME "disks"

const char *argp_program_version = "nodeagent " PACKAGE_VERSION;

struct options {
    const char *config_path; /* NULL: the default, or the launcher's */
    bool show_identity, try_once, check;
    const char *evidence_folder;     /* NULL: not to be saved */
    const char *tcti;                /* with that and show_identity */
    const char *ek_certificate_path; /* likewise */
    const char *directory_to_mark;   /* NULL: none */
    int init_link;                   /* -1 unless this run is to unlock a closed node's volume. */
};

enum { OPTION_TRY = 0x100, OPTION_CHECK, OPTION_MARK_STORAGE }; /* beyond the short options */

static const struct argp_option option_list[] = {
    {"config", 'c', "FILE", 0, "Configuration (default " CONFIG_PATH ")", 0},
    {"check", OPTION_CHECK, NULL, 0, "List the misconfigurations of this host, and exit", 0},
    {"show-identity", 'i', NULL, 0,
     "Print this machine's TPM identity as an entry of a manifest, and exit", 0},
    {"save-evidence", 's', "FOLDER", 0,
     "Save what this machine has measured, for `tccpctl policy learn', and exit", 0},
    {"tcti", 't', "TCTI", 0, "The TPM, with these two (default: the configuration's)", 0},
    {"ek-certificate", 'e', "FILE", 0,
     "Certificates that the TPM lacks, with these two (default: the configuration's)", 0},
    {"try", OPTION_TRY, NULL, 0, "Register once, tell what came of it, and exit", 0},
    {"mark-storage", OPTION_MARK_STORAGE, "DIRECTORY", 0,
     "Mark a new, mounted directory for disks or exports that the configuration names, and exit",
     0},
    {0},
};

static error_t option_parse(int key, char *value, struct argp_state *state)
{
    struct options *options = state->input;

    switch (key) { /* characters, not an enum */
    case 'c':
        options->config_path = value;
        return 0;
    case 'i':
        options->show_identity = true;
        return 0;
    case 's':
        options->evidence_folder = value;
        return 0;
    case 'e':
        options->ek_certificate_path = value;
        return 0;
    case 't':
        options->tcti = value;
        return 0;
    case OPTION_TRY:
        options->try_once = true;
        return 0;
    case OPTION_MARK_STORAGE:
        options->directory_to_mark = value;
        return 0;
    case OPTION_CHECK:
        options->check = true;
        return 0;
    case ARGP_KEY_END:
        if (options->check && (options->show_identity || options->evidence_folder ||
                               options->tcti || options->try_once || options->directory_to_mark)) {
            argp_error(state, "--check can be combined only with --config");
        }
        if (options->directory_to_mark &&
            (options->show_identity || options->evidence_folder || options->try_once)) {
            argp_error(state, "--mark-storage cannot be combined with -i, -s or --try");
        }
        if (options->ek_certificate_path && !options->show_identity && !options->evidence_folder) {
            argp_error(state, "--ek-certificate goes with -i or -s; otherwise it is "
                              "`ek-certificate` in the configuration");
        }
        return 0;
    case ARGP_KEY_ARG:
        argp_usage(state);
        return 0;
    default: /* argp's other keys */
        return ARGP_ERR_UNKNOWN;
    }
}

static enum exit_code complain(const char *what)
{
    (void)fprintf(stderr, "nodeagent: %s\n", what);
    return EXIT_FAILED;
}

/* --- who is this? --- */

static enum exit_code identity_show(const struct inspection_source *source)
{
    OWN(tpm) struct tpm *tpm = NULL;
    OWN(tpm_identity) struct tpm_identity identity = {0};
    char error[INSPECTION_ERROR_SIZE] = "";

    if (inspection_open(source, &tpm, &identity, error) != STATUS_OK) {
        return complain(error);
    }
    (void)printf("node NAME {\n");
    inspection_print_eks(&identity, stdout);
    (void)printf("    policy = POLICY\n}\n");
    return fflush(stdout) == 0 ? EXIT_DONE : complain("standard output cannot be written");
}

static enum exit_code inspect(const struct options *options, const struct inspection_source *source)
{
    char error[INSPECTION_ERROR_SIZE] = "";

    if (options->show_identity) {
        return identity_show(source);
    }
    if (inspection_save(source, options->evidence_folder, error) != STATUS_OK) {
        return complain(error);
    }
    /* A closed node's policy is predicted from its image, which has all its software. */
    if (access(HOST_RELEASE_FILE, F_OK) == 0) {
        return EXIT_DONE;
    }
    return software_list_save(options->evidence_folder) == STATUS_OK
               ? EXIT_DONE
               : complain("the evidence was saved, but without the list of this node's software");
}

/* --- storage --- */

static void directories_init(const struct nodeagent_config *config,
                             struct storage_directory directories[STORAGE_ROLE_COUNT])
{
    const char *const paths[STORAGE_ROLE_COUNT] = {[STORAGE_SHARED] = config->shared_directory,
                                                   [STORAGE_LOCAL] = config->disk_directory,
                                                   [STORAGE_EXPORTS] = config->export_directory};

    for (enum storage_role role = 0; role < STORAGE_ROLE_COUNT; role++) {
        storage_directory_init(&directories[role], role, paths[role], config->storage_name);
    }
}

static enum exit_code mark(const struct nodeagent_config *config, const char *path)
{
    struct storage_directory directories[STORAGE_ROLE_COUNT];

    directories_init(config, directories);
    return mark_command_run(directories, path) ? EXIT_DONE : EXIT_FAILED;
}

/* --- the program --- */

struct program {
    const struct options *options;
    const struct nodeagent_config *config;
    uv_loop_t *loop;
    struct host *host;
    struct registrant *registrant;
    struct volume_pin volume_pin;
    bool memory_is_locked;
    int launcher_fd;        /* -1: not started by a launcher */
    int port_fd;            /* -1: it has no networks */
    struct vms *vms;        /* NULL with --try */
    struct ceph_pool *pool; /* NULL: it has none */
    char fetch_program[PATH_MAX], pack_program[PATH_MAX], pool_program[PATH_MAX], disks[PATH_MAX];
    struct storage_directory directories[STORAGE_ROLE_COUNT];
    struct storage storages[STORAGE_ROLE_COUNT], default_storage;
    struct storage_watch *storage;
    struct drive_watch *drives;
    struct signals *signals;
    struct timer *watchdog, *stop; /* to end: agents are not stopped from inside their callbacks */
    enum exit_code exit_code;
};

static void program_stop(void *argument)
{
    struct program *program = argument;

    if (program->vms && program->exit_code == EXIT_DONE && vms_delay_shutdown(program->vms)) {
        timer_start(program->stop, SHUTDOWN_POLL_MS);
        return;
    }
    notify_stopping();
    vms_flush(program->vms);
    ceph_pool_stop(program->pool);
    vms_close(TAKE(program->vms));
    if (program->registrant) {
        registrant_stop(program->registrant);
    }
    if (program->host) {
        daemon_end_within(program->options->init_link >= 0 ? UNLOCK_TPM_PATIENCE_S
                                                           : TPM_PATIENCE_S);
        storage_watch_close(TAKE(program->storage)); /* A mount can hang as a TPM can. */
        drive_watch_close(TAKE(program->drives));
        ceph_pool_free(TAKE(program->pool));
        host_close(TAKE(program->host));
        daemon_end_within(0);
    }
    if (program->signals) {
        signals_close(TAKE(program->signals));
    }
    timer_free(TAKE(program->watchdog));
    timer_free(TAKE(program->stop));
}

static void program_end(struct program *program, enum exit_code exit_code)
{
    program->exit_code = exit_code;
    if (program->stop) {
        timer_start(program->stop, 0);
    }
}

static void on_registered(void *argument, uint64_t registration_id, const char *name)
{
    struct program *program = argument;

    notify_status("registered as %s, registration %llu", name, (unsigned long long)registration_id);
    if (program->vms) {
        vms_registered(program->vms);
    }
    if (program->options->init_link >= 0) {
        const bool is_open =
            node_volume_unlock(program->options->init_link, program->config, program->registrant);

        program_end(program, is_open ? EXIT_DONE : EXIT_FAILED);
    } else if (program->options->try_once) {
        (void)printf("registered: node %s, registration %llu\n", name,
                     (unsigned long long)registration_id);
        program_end(program, fflush(stdout) == 0 ? EXIT_DONE : EXIT_FAILED);
    }
}

static void on_registration_lost(void *argument)
{
    struct program *program = argument;

    notify_status("not registered");
    if (program->vms) {
        vms_registration_lost(program->vms);
    }
}

static void on_refused(void *argument, const struct refusal *refusal)
{
    struct program *program = argument;
    const char *hint = refusal_hint(refusal->code);

    notify_status("refused: %s", refusal_sentence(refusal->code));
    if (program->options->try_once) {
        (void)fprintf(stderr, "nodeagent: refused (%s): %s%s%s%s%s\n", refusal_name(refusal->code),
                      refusal_sentence(refusal->code), refusal->detail[0] ? ": " : "",
                      refusal->detail, hint[0] ? "; " : "", hint);
        program_end(program, EXIT_UNTRUSTED);
    }
}

static void on_failure(void *argument, enum status reason, const char *detail, bool is_final)
{
    struct program *program = argument;

    (void)reason;
    notify_status("no coordinator: %s", detail);
    /* After a refusal the connection ends as well: the first verdict counts. */
    if (is_final && program->exit_code == EXIT_DONE) {
        (void)fprintf(stderr, "nodeagent: no coordinator can be reached: %s\n", detail);
        program_end(program, EXIT_NOT_READY);
    }
}

static void on_renewed(void *argument, uint64_t renewed_ms, bool is_new_connection)
{
    struct program *program = argument;

    if (program->vms) {
        vms_renewed(program->vms, renewed_ms, is_new_connection);
    }
}

static void on_tpm(void *argument, bool is_well)
{
    const struct program *program = argument;

    if (!is_well) {
        notify_status("the TPM cannot be used: see the log");
    } else if (!program->registrant || registrant_id(program->registrant) == 0) {
        notify_status("not registered");
    } else {
        notify_status("registration %llu", (unsigned long long)registrant_id(program->registrant));
    }
}

static bool on_vm_message(void *argument, Tccp__NodeMessageKind kind, struct view payload)
{
    struct program *program = argument;

    return vms_message(program->vms, kind, payload);
}

static struct storage_space free_space(void *argument)
{
    const struct program *program = argument;

    return storage_watch_space(program->storage);
}

static bool holds_vms(void *argument)
{
    const struct program *program = argument;

    return program->vms && vms_holds_any(program->vms);
}

/* --- what VMs need of the registrant --- */

static enum status vms_identity(void *argument, struct registrant_identity *ret_identity)
{
    const struct program *program = argument;

    return program->registrant ? registrant_identity(program->registrant, ret_identity)
                               : STATUS_NOT_READY;
}

static enum status vms_send(void *argument, Tccp__NodeMessageKind kind, struct view payload)
{
    struct program *program = argument;

    return program->registrant ? registrant_send_vm(program->registrant, kind, payload)
                               : STATUS_NOT_READY;
}

static void on_launcher_lost(void *argument)
{
    program_end(argument, EXIT_FAILED);
}

static void on_signal(void *argument, int signal_number)
{
    struct program *program = argument;

    /* The launcher sends SIGTERM to replace the agent, and SIGINT when it ends the VMs too. */
    if (signal_number == SIGINT && program->vms) {
        vms_shut_down(program->vms);
    }
    program_stop(program);
}

static void on_watchdog(void *argument)
{
    struct program *program = argument;

    notify_watchdog();
    timer_start(program->watchdog, notify_watchdog_interval_ms());
}

static enum status timers_start(struct program *program)
{
    TRY(timer_new(program->loop, program_stop, program, &program->stop));
    TRY(timer_new(program->loop, on_watchdog, program, &program->watchdog));
    if (notify_watchdog_interval_ms() > 0) {
        timer_start(program->watchdog, 0);
    }
    return signals_open(program->loop, on_signal, NULL, program, &program->signals);
}

/* The run that unlocks the volume writes the pin, and all later ones read it. */
static bool needs_volume_pin(const struct program *program)
{
    return program->config->volume_pin_path && program->options->init_link < 0;
}

static enum status registrant_begin(struct program *program)
{
    const struct nodeagent_config *config = program->config;
    char memory_path[PATH_MAX] = "", bundle_path[PATH_MAX] = "";

    /* The state directory is on the volume. */
    if (program->options->init_link < 0) {
        (void)snprintf(memory_path, sizeof memory_path, "%s/" MEMORY_NAME, config->state_directory);
        (void)snprintf(bundle_path, sizeof bundle_path, "%s/" BUNDLE_NAME, config->state_directory);
    }
    return registrant_start(
        &(struct registrant_config){
            .loop = program->loop,
            .host = program->host,
            .perimeter_id = config->perimeter_id,
            .memory_is_locked = program->memory_is_locked,
            .addresses = config->coordinators,
            .address_count = config->coordinator_count,
            .memory_path = memory_path,
            .bundle_path = bundle_path,
            .epoch_min = config->epoch_min,
            .succession_pin = config->succession_pin,
            .volume_pin = needs_volume_pin(program) ? &program->volume_pin : NULL,
            .volume_pin_path = config->volume_pin_path,
            .attempt_max =
                program->options->try_once ? TRY_ROUNDS * (unsigned)config->coordinator_count : 0,
            .callbacks = {on_registered, on_registration_lost, on_refused, on_failure, on_renewed,
                          on_vm_message, on_tpm, holds_vms, free_space},
            .argument = program,
        },
        &program->registrant);
}

static void on_storage_change(void *argument)
{
    const struct program *program = argument;

    if (program->vms) {
        vms_storage_changed(program->vms);
    }
}

/* The default directory of disks is a part of the state directory, and needs no mark. */
static enum status storage_begin(struct program *program)
{
    const struct nodeagent_config *config = program->config;

    directories_init(config, program->directories);
    for (unsigned role = 0; role < STORAGE_ROLE_COUNT; role++) {
        const struct storage_directory *directory = &program->directories[role];

        if (directory->path) {
            program->storages[role] = storage_of_directory(directory->path, directory->marked_path);
        }
    }
    (void)snprintf(program->disks, sizeof program->disks, "%s/" DISKS_NAME,
                   config->state_directory);
    program->default_storage = storage_of_directory(program->disks, NULL);
    /* VMs that run here go on without it, and a launch that needs it says so. */
    if (!config->disk_directory && program->launcher_fd >= 0 &&
        file_make_folder(program->disks) != STATUS_OK) {
        log_event(LOG_WARNING, "no-disk-directory", "text=\"no VM with a local disk starts\"");
    }
    if (config->ceph.pool) {
        helper_path_find(POOL_PROGRAM, program->pool_program);
        program->pool = ceph_pool_new(&config->ceph, config->storage_name, program->pool_program);
        program->storages[STORAGE_SHARED] = storage_of_pool(program->pool);
    }
    TRY(drive_watch_open(
        &(struct drive_watch_config){
            program->loop,
            {config->state_directory,
             config->disk_directory ? program->directories[STORAGE_LOCAL].marked_path : NULL},
            on_storage_change,
            program},
        &program->drives));
    return storage_watch_open(&(struct storage_watch_config){program->loop, program->storages,
                                                             config->state_directory,
                                                             on_storage_change, program},
                              &program->storage);
}

static enum status vms_begin(struct program *program, char *ret_error)
{
    const struct nodeagent_config *config = program->config;
    const struct storage *shared = &program->storages[STORAGE_SHARED];
    char folder[PATH_MAX], images[PATH_MAX];

    ret_error[0] = '\0';
    if (program->options->try_once) {
        return STATUS_OK;
    }
    (void)snprintf(folder, sizeof folder, "%s/" VMS_NAME, config->state_directory);
    (void)snprintf(images, sizeof images, "%s/" IMAGES_NAME, config->state_directory);
    helper_path_find(FETCH_PROGRAM, program->fetch_program);
    helper_path_find(PACK_PROGRAM, program->pack_program);
    TRY(storage_begin(program));
    return vms_open(
        &(struct vms_config){
            .loop = program->loop,
            .host = program->host,
            .launcher_fd = program->launcher_fd,
            .port_fd = program->port_fd,
            .folder = folder,
            .images = {images,
                       config->image_cache_size,
                       {program->fetch_program, config->image_networks, config->image_ca_path,
                        config->image_patience_s, config->state_directory, program->pack_program},
                       config->requires_verity},
            .shared_folder =
                config->shared_directory ? program->directories[STORAGE_SHARED].marked_path : NULL,
            .migration_address = config->migration_address,
            .local_storage = config->disk_directory ? &program->storages[STORAGE_LOCAL]
                                                    : &program->default_storage,
            .shared_storage = shared->driver ? shared : NULL,
            .disk_space = config->disk_space,
            .storage_name = config->storage_name,
            .export_folder = config->export_directory,
            .storage = program->storage,
            .drives = program->drives,
            .must_keep_memory = !config->development,
            .records_tenants = config->records_tenants,
            .tests_qemu = access(HOST_RELEASE_FILE, F_OK) == 0,
            .callbacks = {vms_identity, vms_send, on_launcher_lost},
            .argument = program,
        },
        &program->vms, ret_error);
}

static enum exit_code program_start(struct program *program)
{
    const struct nodeagent_config *config = program->config;
    char error[LISTENER_ERROR_SIZE] = "", tpm_error[HOST_ERROR_SIZE];
    enum status status;

    if (program->options->init_link < 0 && mkdir(config->state_directory, 0700) != 0 &&
        errno != EEXIST) {
        (void)fprintf(stderr, "nodeagent: %s: %s\n", config->state_directory, strerror(errno));
        return EXIT_FAILED;
    }
    if (needs_volume_pin(program) &&
        volume_pin_load(config->volume_pin_path, &program->volume_pin) != STATUS_OK) {
        return complain("the file that `volume-pin` names is missing or damaged: reboot a closed "
                        "node, or remove that key on an ordinary one");
    }
    status = host_open(&(struct host_config){.loop = program->loop,
                                             .tcti = config->tcti,
                                             .is_closed = access(HOST_RELEASE_FILE, F_OK) == 0,
                                             .ek_certificate_path = config->ek_certificate_path,
                                             .event_log_path = config->event_log_path,
                                             .ima_log_path = config->ima_log_path},
                       &program->host, tpm_error);
    if (status != STATUS_OK) {
        return complain(tpm_error);
    }
    status = timers_start(program);
    if (status == STATUS_OK) {
        status = vms_begin(program, error);
    }
    if (status != STATUS_OK && error[0]) {
        return complain(error);
    }
    if (status == STATUS_OK) {
        status = registrant_begin(program);
    }
    if (status == STATUS_MALFORMED) {
        (void)fprintf(stderr, "nodeagent: %s/" MEMORY_NAME " or its .succession file is damaged\n",
                      config->state_directory);
        return EXIT_FAILED;
    }
    return status == STATUS_OK ? EXIT_DONE : complain(status_text(status));
}

static enum exit_code program_run(const struct options *options,
                                  const struct nodeagent_config *config, int launcher_fd,
                                  int port_fd, bool memory_is_locked)
{
    struct program program = {.options = options,
                              .config = config,
                              .loop = uv_default_loop(),
                              .launcher_fd = launcher_fd,
                              .port_fd = port_fd,
                              .memory_is_locked = memory_is_locked,
                              .exit_code = EXIT_DONE};
    enum exit_code started = program_start(&program);

    if (started != EXIT_DONE) {
        program.exit_code = started;
        program_stop(&program);
    } else {
        notify_ready();
    }
    (void)uv_run(program.loop, UV_RUN_DEFAULT);
    if (program.registrant) {
        registrant_free(program.registrant);
    }
    (void)uv_loop_close(program.loop);
    return program.exit_code;
}

/* Closed on exec from here on; -1 where the launcher gave none. */
static int port_fd_inherited(void)
{
    const char *text = getenv(AGENT_PORT_ENVIRONMENT);
    const long fd = text ? strtol(text, NULL, 10) : -1;

    return fd > STDERR_FILENO && fd <= INT_MAX && fcntl((int)fd, F_SETFD, FD_CLOEXEC) == 0 ? (int)fd
                                                                                           : -1;
}

/* Exactly the bytes that the launcher read. */
static enum status config_of_launcher(struct nodeagent_config *ret_config, char *ret_error)
{
    OWN(bytes) struct bytes text = {0};
    const char *name;
    enum status status = agent_config_take(&text, &name);

    if (status != STATUS_OK) {
        (void)snprintf(ret_error, CONFIG_ERROR_SIZE, "no configuration came from the launcher: %s",
                       status_text(status));
        return status;
    }
    return nodeagent_config_parse(name, bytes_view(&text), ret_config, ret_error);
}

int main(int argc, char **argv)
{
    static const struct argp parser = {
        .options = option_list,
        .parser = option_parse,
        .doc = "The agent of a compute node: registers it with the coordinator and keeps its "
               "lease.\vSee nodeagent(8) and nodeagent.conf(5).",
    };
    struct options options = {0};
    OWN(nodeagent_config) struct nodeagent_config config = {0};
    char error[CONFIG_ERROR_SIZE] = "", harden_error[DAEMON_ERROR_SIZE] = "";
    int launcher_fd = -1, port_fd = port_fd_inherited();
    bool is_locked, inspects;

    argp_err_exit_status = EXIT_USAGE;
    arguments_refuse_secrets(argc, argv);
    (void)argp_parse(&parser, argc, argv, 0, NULL, &options);
    if (options.check) {
        return node_checkup_run(options.config_path, CONFIG_PATH) ? EXIT_DONE : EXIT_FAILED;
    }
    options.init_link = options.try_once ? init_link_inherited() : -1;
    inspects = options.show_identity || options.evidence_folder;
    if (inspects && !options.tcti && !options.config_path) {
        options.tcti = inspection_tcti(CONFIG_PATH);
    }
    if (inspects && options.tcti) {
        return inspect(&options,
                       &(struct inspection_source){options.tcti, EVENT_LOG_PATH, IMA_LOG_PATH,
                                                   options.ek_certificate_path});
    }
    if (launcher_client_inherited(&launcher_fd) != STATUS_OK) {
        launcher_fd = -1;
    }
    if (launcher_fd >= 0 && options.config_path) {
        (void)complain("started by a launcher, it has the configuration from there, and takes no "
                       "--config");
        return EXIT_USAGE;
    }
    if ((launcher_fd >= 0
             ? config_of_launcher(&config, error)
             : nodeagent_config_read(options.config_path ? options.config_path : CONFIG_PATH,
                                     &config, error)) != STATUS_OK) {
        return complain(error);
    }
    if (options.directory_to_mark) {
        return mark(&config, options.directory_to_mark);
    }
    if (inspects) {
        return inspect(&options, &(struct inspection_source){
                                     config.tcti, config.event_log_path, config.ima_log_path,
                                     options.ek_certificate_path ?: config.ek_certificate_path});
    }
    if (daemon_harden(
            &(struct daemon_hardening){.keep_fds = (int[]){launcher_fd, port_fd, options.init_link},
                                       .keep_fd_count = 3,
                                       .secret_heap_size = SECRET_HEAP_SIZE,
                                       .must_lock_memory = !config.development},
            &is_locked, harden_error) != STATUS_OK) {
        return complain(harden_error);
    }
    if (service_filter_enter(FILTER_FOR_AGENT) != STATUS_OK) {
        return complain(SERVICE_FILTER_ERROR);
    }
    daemon_log_start(config.log_level);
    return program_run(&options, &config, launcher_fd, port_fd, is_locked);
}
