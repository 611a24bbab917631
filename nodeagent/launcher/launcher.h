/*
 * The launcher: privileged, small, without keys and without network. It starts QEMU and its helpers
 * in sandboxes, holds what must outlive the agent, lets a guest run only under a grant that the
 * coordinator signed, and supervises the agent and tccp-port. Its death kills its VMs.
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_LAUNCHER_H
#define TCCP_NODEAGENT_LAUNCHER_LAUNCHER_H

#include "nodeagent/launcher/guest.h"
#include "nodeagent/launcher/supervisor.h"

enum {
    GUESTS_MAX = 1024,
    REMEMBERED_MAX = 4096, /* VMs that ended here, whose generations are remembered */
    CHILD_PATIENCE_MS = 5000,
    SHUTDOWN_BUTTON_MS = 2000,    /* a guest that boots misses its button: it is pressed so often */
    SHUTDOWN_MAX_MS = 600 * 1000, /* for suspending some guests and shutting the others down */
};

struct launcher_settings {
    struct guest_settings guests;
    struct child_settings agent;
    struct child_settings port; /* without arguments: there are no networks */
    unsigned guest_count_max;   /* up to GUESTS_MAX */
    uint64_t memory_mib_max;    /* of all guests together */
    uint64_t prepare_max_ms;    /* longest time without a grant that an agent may ask for */
    uint64_t shutdown_ms;       /* that guests have to shut down when the launcher ends */
    int switch_fds[LAUNCHER_CPUS_MAX];
    unsigned switch_fd_count;
};

/* Opens `switch_fds`, as far as the kernel lets it: for each CPU an event of perf that records
 * which thread runs when, and nothing else (ADR 111). confinement_enter() ends the right to. */
void launcher_open_switches(struct launcher_settings *settings);

/* Runs until SIGTERM or SIGINT, then ends the agent, lets the guests shut down that have a button,
 * and ends the rest. Signals must be blocked in no other way before; log sink and hardening are the
 * caller's. */
WARN_UNUSED enum status launcher_run(const struct launcher_settings *settings,
                                     const struct grant_verifier *verifier);

#endif
