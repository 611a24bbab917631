/* tccp-disk: one VM's disks, between QEMU and their files. docs/man/tccp-disk.8 */
#include "nodeagent/helpers/disk/disk_filter.h"
#include "nodeagent/helpers/disk/disk_pack.h"
#include "nodeagent/helpers/disk/disk_server.h"
#include "nodeagent/helpers/disk/disk_variables.h"

#include "lib/crypto/entropy.h"
#include "lib/daemon/daemon.h"
#include "nodeagent/launcher/sandbox.h"
#include "nodeagent/storage/disk_reader.h"

#include <config.h>

#include <argp.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum exit_code { EXIT_DONE = 0, EXIT_FAILED = 1, EXIT_USAGE = 64 };
enum { SECRET_HEAP_SIZE = 64 * 1024 }; /* bytes */

const char *argp_program_version = "tccp-disk " PACKAGE_VERSION;

struct options {
    const char *vm;
    bool has_uefi;
    enum log_level log_level;
};

static const struct argp_option option_list[] = {
    {"log-level", 'l', "LEVEL", 0, "error, warning, notice (the default), info or debug", 0},
    {"uefi", 'u', NULL, 0, "serve the VM's UEFI variables, too", 0},
    {0},
};

static error_t option_parse(int key, char *value, struct argp_state *state)
{
    struct options *options = state->input;

    switch (key) { /* characters, not an enum */
    case 'l':
        if (log_level_of_name(value, &options->log_level) != STATUS_OK) {
            argp_error(state, "no log level \"%s\"", value);
        }
        return 0;
    case 'u':
        options->has_uefi = true;
        return 0;
    case ARGP_KEY_ARG:
        if (options->vm) {
            argp_usage(state);
        }
        options->vm = value;
        return 0;
    default: /* a key of argp */
        return ARGP_ERR_UNKNOWN;
    }
}

static bool is_socket(int fd, int wanted_type)
{
    int type;
    socklen_t size = sizeof type;

    return getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size) == 0 && type == wanted_type;
}

/* Empty if it is no template. The launcher's copy keeps its size, and stays mapped to the end. */
static struct view initial_variables_map(void)
{
    const off_t size = lseek(QEMU_FD_FLASH_VARIABLES, 0, SEEK_END);
    const void *data = MAP_FAILED;

    if (size > 0 && disk_variables_size_is_good((size_t)size)) {
        data = mmap(NULL, (size_t)size, PROT_READ, MAP_PRIVATE, QEMU_FD_FLASH_VARIABLES, 0);
    }
    (void)close(QEMU_FD_FLASH_VARIABLES);
    return data == MAP_FAILED ? (struct view){0} : (struct view){data, (size_t)size};
}

static int run(const char *vm, bool has_uefi)
{
    const struct view initial_variables = has_uefi ? initial_variables_map() : (struct view){0};
    const int tpm_fd = is_socket(SANDBOX_FD_TPM, SOCK_STREAM) ? SANDBOX_FD_TPM : -1;
    uint8_t byte;
    enum status status;

    if (has_uefi && initial_variables.size == 0) {
        log_event(LOG_ERROR, "disk-failed", "vm=%s error=\"ovmf's variables have a wrong size\"",
                  vm);
        return EXIT_FAILED;
    }
    /* OpenSSL opens its files at its first use, which has to come before the filter. */
    entropy_fill(&byte, sizeof byte);
    if (disk_filter_enter() != STATUS_OK) {
        log_event(LOG_ERROR, "disk-failed", "vm=%s error=\"no system call filter\"", vm);
        return EXIT_FAILED;
    }
    status = disk_server_run(SANDBOX_FD_CONTROL, tpm_fd, has_uefi ? SANDBOX_FD_VARIABLES : -1,
                             initial_variables, vm);
    if (status != STATUS_OK) {
        log_event(LOG_ERROR, "disk-failed", "vm=%s error=\"%s\"", vm, status_text(status));
        return EXIT_FAILED;
    }
    return EXIT_DONE;
}

/* The agent starts this mode, with other descriptors than the launcher's. */
static int pack(void)
{
    int fds[PACK_FD_DISK - PACK_FD_CONTROL + DISK_BACKUP_FD_COUNT];
    const struct daemon_hardening hardening = {
        .secret_heap_size = SECRET_HEAP_SIZE, .keep_fds = fds, .keep_fd_count = ARRAY_SIZE(fds)};
    char error[DAEMON_ERROR_SIZE] = "it cannot confine itself";
    uint8_t byte;

    for (size_t i = 0; i < ARRAY_SIZE(fds); i++) {
        fds[i] = PACK_FD_CONTROL + (int)i;
    }
    if (daemon_harden(&hardening, NULL, error) == STATUS_OK &&
        prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) == 0) {
        entropy_fill(&byte, sizeof byte); /* See run(). */
        if (disk_filter_enter() == STATUS_OK) {
            return disk_pack_run() ? EXIT_DONE : EXIT_FAILED;
        }
    }
    (void)fprintf(stderr, "tccp-disk: %s\n", error);
    return EXIT_FAILED;
}

int main(int argc, char **argv)
{
    const struct argp parser = {
        .options = option_list,
        .parser = option_parse,
        .args_doc = "VM\n--pack",
        .doc = "Encrypts and authenticates one VM's disks. tccp-launcher starts it."};
    const int fds[] = {SANDBOX_FD_CONTROL, SANDBOX_FD_VARIABLES, SANDBOX_FD_TPM,
                       QEMU_FD_FLASH_VARIABLES};
    const struct daemon_hardening hardening = {
        .secret_heap_size = SECRET_HEAP_SIZE, .keep_fds = fds, .keep_fd_count = ARRAY_SIZE(fds)};
    struct options options = {.log_level = LOG_NOTICE};
    char error[DAEMON_ERROR_SIZE];

    if (argc == 2 && strcmp(argv[1], "--pack") == 0) {
        _exit(pack());
    }
    if (daemon_harden(&hardening, NULL, error) != STATUS_OK) {
        (void)fprintf(stderr, "tccp-disk: %s\n", error);
        return EXIT_FAILED;
    }
    /* Started by a descriptor, it would be listed under that one's number. */
    (void)prctl(PR_SET_NAME, "tccp-disk", 0, 0, 0);
    argp_err_exit_status = EXIT_USAGE;
    if (argp_parse(&parser, argc, argv, 0, NULL, &options) != 0) {
        return EXIT_USAGE;
    }
    if (!options.vm || !is_socket(SANDBOX_FD_CONTROL, SOCK_SEQPACKET)) {
        (void)fprintf(stderr, "tccp-disk: tccp-launcher starts it, for each VM\n");
        return EXIT_USAGE;
    }
    daemon_log_start(options.log_level);
    /* What libraries do at exit needs system calls that are gone by then. */
    _exit(run(options.vm, options.has_uefi));
}
