/*
 * The launcher's children that are no VMs, the agent and tccp-port: started with what each needs
 * and no more, started again when they end. They die with the launcher.
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_SUPERVISOR_H
#define TCCP_NODEAGENT_LAUNCHER_SUPERVISOR_H

#include "nodeagent/launcher/agent_config.h"
#include "nodeagent/launcher/channel.h"
#include "nodeagent/launcher/guest.h"

#include <sys/types.h>

enum {
    CHILD_ARGUMENTS_MAX = 32 + AGENT_NETWORKS_MAX,
    CHILD_RESTART_MIN_MS = 100, /* doubles with each end that follows soon after a start */
    CHILD_RESTART_MAX_MS = 10000,
    CHILD_STEADY_MS = 10000, /* one that lived so long is started again at once */
};

struct child_settings {
    /* Of the program, absolute path first; NULL-terminated. */
    char *arguments[CHILD_ARGUMENTS_MAX + 1];
    int network_fd; /* the namespace it lives in, the launcher having none; -1: the launcher's */
    bool is_port;   /* it stays root, with few capabilities, and has nothing of what follows */
    bool changes_user;
    uid_t uid;
    gid_t gid;
    gid_t groups[8];
    size_t group_count;
    const char *config_path; /* what the agent is given (agent_config.h); NULL: nothing */
    /* For what the agent reports. */
    const struct guest_settings *guests; /* NULL: nothing is said */
    uint64_t memory_mib_max;             /* of all guests */
    char networks[AGENT_NETWORKS_MAX * (NAME_LENGTH_MAX + 1) + 1];
};

struct child {
    const struct child_settings *settings;
    pid_t pid;
    int pidfd;   /* -1 while none runs */
    int channel; /* -1 while none runs; only the agent keeps the other end */
    int port_fd; /* its end of the socket between agent and tccp-port; -1: there is none */
    uint64_t started_ms;
    uint64_t restart_at_ms; /* UINT64_MAX while one runs */
    unsigned delay_ms;
};

void child_init(struct child *child, const struct child_settings *settings, int port_fd);
/* Its process reads its configuration anew, and ends after a word in the log where it cannot become
 * the program. STATUS_IO with errno: there is no process. */
WARN_UNUSED enum status child_start(struct child *child, uint64_t now_ms);
/* With errno. */
void child_log_failure(const struct child *child, const char *step);
/* Collects it if it has ended: closes the channel, sets when to start the next. */
bool child_collect(struct child *child, uint64_t now_ms);
/* SIGTERM: another one follows, with the program and the configuration that lie there then. */
void child_replace(struct child *child);
/* SIGINT: the launcher ends, so the agent suspends the VMs that allow it, and exits. */
void child_dismiss(struct child *child);
/* SIGKILL to one that broke the protocol or does not read. */
void child_kill(struct child *child);
/* SIGTERM, some patience, SIGKILL. For the launcher's own end. */
void child_stop(struct child *child, unsigned patience_ms);

#endif
