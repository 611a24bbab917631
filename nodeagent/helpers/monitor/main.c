/* tccp-monitor: looks into one guest's memory for the agent. docs/man/tccp-monitor.8 */
#include "nodeagent/helpers/monitor/monitor_filter.h"
#include "nodeagent/helpers/monitor/monitor_server.h"

#include "lib/crypto/entropy.h"
#include "lib/scan/scan.h"
#include "nodeagent/launcher/sandbox.h"

#include <config.h>

#include <argp.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

enum exit_code {
    EXIT_DONE = 0,
    EXIT_FAILED = 1,
    EXIT_OVER_BUDGET = 2,
    EXIT_UNCONFINED = 3,
    EXIT_USAGE = 64
};

const char *argp_program_version = "tccp-monitor " PACKAGE_VERSION;

static error_t option_parse(int key, UNUSED char *value, struct argp_state *state)
{
    struct view *memory = state->input;

    switch (key) { /* characters, not an enum */
    case ARGP_KEY_ARG:
        return 0; /* The VM is named for lists of processes. */
    case ARGP_KEY_END:
        *memory = monitor_map(SANDBOX_FD_MEMORY);
        if (state->arg_num != 1 || memory->size == 0) {
            argp_error(state, "tccp-launcher starts it, with a guest's memory");
        }
        return 0;
    default: /* a key of argp */
        return ARGP_ERR_UNKNOWN;
    }
}

/* The first process of a namespace ignores a signal that it has no handler for. */
static void on_budget_spent(UNUSED int signal_number)
{
    _exit(EXIT_OVER_BUDGET);
}

/* Only its socket stays open: a guest that took it over would write to the host's log. */
static bool confine(void)
{
    return prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) == 0 && signal(SIGPROF, on_budget_spent) != SIG_ERR &&
           close_range(0, SANDBOX_FD_CONTROL - 1, 0) == 0 &&
           close_range(SANDBOX_FD_CONTROL + 1, ~0U, 0) == 0 && monitor_filter_enter() == STATUS_OK;
}

int main(int argc, char **argv)
{
    const struct argp parser = {.parser = option_parse,
                                .args_doc = "VM",
                                .doc = "Checks one guest's kernel. tccp-launcher starts it."};
    uint8_t key[SCAN_KEY_SIZE];
    struct view memory = {0};

    /* Started by a descriptor, it would be listed under that one's number. */
    (void)prctl(PR_SET_NAME, "tccp-monitor", 0, 0, 0);
    argp_err_exit_status = EXIT_USAGE;
    if (argp_parse(&parser, argc, argv, 0, NULL, &memory) != 0) {
        return EXIT_USAGE;
    }
    /* Also OpenSSL's first use, at which it opens its files. */
    entropy_fill(key, sizeof key);
    if (!confine()) {
        return EXIT_UNCONFINED;
    }
    /* What libraries do at exit needs system calls that are gone by then. */
    _exit(monitor_server_run(SANDBOX_FD_CONTROL, memory, VIEW_OF_ARRAY(key)) == STATUS_OK
              ? EXIT_DONE
              : EXIT_FAILED);
}
