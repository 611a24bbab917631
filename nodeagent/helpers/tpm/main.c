/* tccp-tpm: runs one VM's swtpm, and keeps its state on the VM's disk. docs/man/tccp-tpm.8 */
#include "nodeagent/helpers/tpm/manufacture.h"
#include "nodeagent/helpers/tpm/state_keeper.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/daemon/daemon.h"
#include "nodeagent/launcher/sandbox.h"

#include <config.h>

#include <argp.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

enum exit_code { EXIT_DONE = 0, EXIT_FAILED = 1, EXIT_USAGE = 64 };
enum { SECRET_HEAP_SIZE = 64 * 1024 }; /* bytes */

const char *argp_program_version = "tccp-tpm " PACKAGE_VERSION;

static error_t option_parse(int key, char *value, struct argp_state *state)
{
    struct digest *vm = state->input;

    if (key == ARGP_KEY_ARG && hex_decode(value, vm->bytes, sizeof vm->bytes) == STATUS_OK) {
        return 0;
    }
    if (key == ARGP_KEY_ARG ||
        (key == ARGP_KEY_END && (state->arg_num != 1 || fchdir(SANDBOX_FD_TPM_DIRECTORY) != 0 ||
                                 fcntl(SANDBOX_FD_CONTROL, F_SETFL, 0) != 0))) {
        argp_error(state, "tccp-launcher starts this program, for a VM with a vTPM");
    }
    return ARGP_ERR_UNKNOWN;
}

/* swtpm can be dumped if its program is readable, and a core_pattern that is a pipe ignores
 * RLIMIT_CORE. It inherits this filter, which keeps all memory out of such a dump. Only a process
 * that can still be dumped may set it. */
static void core_filter_clear(void)
{
    OWN(fd) int fd = open("/proc/self/coredump_filter", O_WRONLY | O_CLOEXEC);

    (void)!write(fd, "0", 1);
}

static enum status run(const struct digest *vm, const char **step)
{
    OWN(secret) struct secret secret = {0};
    bool is_new;

    *step = "restore";
    TRY(state_keeper_restore(SANDBOX_FD_CONTROL, &secret, &is_new));
    if (is_new) {
        /* The guest's TPM2_Startup is the first change, and stores all of this. */
        *step = "manufacture";
        TRY(manufacture_tpm(vm, secret_view(&secret)));
    }
    *step = "swtpm";
    return state_keeper_run(SANDBOX_FD_CONTROL, SANDBOX_FD_TPM, secret_view(&secret));
}

int main(int argc, char **argv)
{
    const struct argp parser = {.parser = option_parse,
                                .args_doc = "VM",
                                .doc = "Runs one VM's virtual TPM. tccp-launcher starts it."};
    const int fds[] = {SANDBOX_FD_CONTROL, SANDBOX_FD_TPM, SANDBOX_FD_TPM_DIRECTORY};
    const struct daemon_hardening hardening = {
        .secret_heap_size = SECRET_HEAP_SIZE, .keep_fds = fds, .keep_fd_count = ARRAY_SIZE(fds)};
    char error[DAEMON_ERROR_SIZE];
    struct digest vm;
    const char *step;
    enum status status;

    core_filter_clear();
    if (daemon_harden(&hardening, NULL, error) != STATUS_OK) {
        (void)fprintf(stderr, "tccp-tpm: %s\n", error);
        return EXIT_FAILED;
    }
    /* It is started through a descriptor, and would be listed under that number. */
    (void)prctl(PR_SET_NAME, "tccp-tpm", 0, 0, 0);
    argp_err_exit_status = EXIT_USAGE;
    if (argp_parse(&parser, argc, argv, 0, NULL, &vm) != 0) {
        return EXIT_USAGE;
    }
    daemon_log_start(LOG_NOTICE);
    status = run(&vm, &step);
    if (status != STATUS_OK) {
        log_event(LOG_ERROR, "vtpm-failed", "vm=%s step=%s error=\"%s\"",
                  hex_short(digest_view(&vm)).text, step, status_text(status));
        return EXIT_FAILED;
    }
    return EXIT_DONE;
}
