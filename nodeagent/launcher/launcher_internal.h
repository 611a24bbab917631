/* Between the launcher's loop (launcher.c) and its dealings with the agent (launcher_requests.c).
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_LAUNCHER_INTERNAL_H
#define TCCP_NODEAGENT_LAUNCHER_LAUNCHER_INTERNAL_H

#include "nodeagent/launcher/helper_process.h"
#include "nodeagent/launcher/launcher.h"

struct launcher {
    const struct launcher_settings *settings;
    const struct grant_verifier *verifier;
    int epoll_fd, timer_fd, signal_fd;
    struct child agent, port;
    struct lease_mark lease;
    struct guest *guests;
    unsigned guest_count;
    uint64_t memory_mib;
    struct helper_process *helpers;                 /* also those whose guests have ended */
    uint8_t slot_users[GUESTS_MAX];                 /* how many of a guest and its helpers */
    struct grant_record remembered[REMEMBERED_MAX]; /* a ring, oldest overwritten */
    size_t remembered_count;
    struct channel_message message;
    /* From the first SIGTERM on. */
    bool is_stopping;
    uint64_t stopping_since_ms, end_at_ms, latest_end_ms;
    uint64_t button_at_ms; /* 0: not pressed yet */
};

/* CLOCK_BOOTTIME. */
uint64_t launcher_now_ms(void);
/* The descriptor in an event says whose it is: owners are looked up, so that an event for something
 * that has just ended finds nothing. */
WARN_UNUSED enum status launcher_watch(struct launcher *launcher, int fd);

/* One request of the agent, carried out and answered. */
void launcher_read_request(struct launcher *launcher);
/* Tells the agent of what the guest's fence did by itself, if it did anything. */
void launcher_tell_fenced(struct launcher *launcher, struct guest *guest);
/* Reads the guest's witness, and stops one that runs without a grant. */
void launcher_look(struct launcher *launcher, struct guest *guest);
/* If its QEMU has ended: tells the agent, and removes the guest. */
void launcher_collect(struct launcher *launcher, struct guest *guest);
void launcher_remove_guest(struct launcher *launcher, struct guest *guest);
/* If it is the pidfd of a helper that has ended: removes that. */
void launcher_collect_helper(struct launcher *launcher, int fd);

#endif
