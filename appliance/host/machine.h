/* The machine as tccp-host sees it: its link to init, its configuration, and what it observes. */
#ifndef TCCP_APPLIANCE_MACHINE_H
#define TCCP_APPLIANCE_MACHINE_H

#include "appliance/host/diagnosis.h"
#include "appliance/host/inventory.h"

#include <limits.h>

struct host_machine {
    int link;
    const char *root; /* It is put before every path. */
    unsigned network_trial_s;
    struct digest boot;
    struct bytes record;
    struct host_settings settings;
    bool needs_reboot;
    uint64_t log_position;
    struct host_facts facts;
    struct nic_survey nics;
    struct drive_survey drives;
    struct host_inventory inventory;
};

/* The caller has set the first three fields. Sentences have INIT_SENTENCE_SIZE characters. */
WARN_UNUSED enum status host_machine_open(struct host_machine *machine, char *ret_sentence);
/* Like init_link_call(), but ends the program if the link is lost. init then starts it again. */
WARN_UNUSED enum status host_machine_ask(const struct host_machine *machine,
                                         enum init_request request, struct view payload,
                                         struct bytes *ret_reply, char *ret_sentence);
/* Returns the lines from *position on, which point into ret_reply, and advances the position. */
struct view host_machine_read_log(const struct host_machine *machine, uint64_t *position,
                                  struct bytes *ret_reply);
/* Brings the facts up to date, except for what tcd says. */
void host_machine_observe(struct host_machine *machine);

/* Has init store the record, and uses it from now on. */
WARN_UNUSED enum status host_machine_store(struct host_machine *machine, struct writer *record,
                                           char *ret_sentence);
/* If the network is on trial, keeps it, or restores the previous one and reboots. */
void host_machine_end_network_trial(struct host_machine *machine, bool falls_back);
/* Whether the machine lacks NICs or drives that a new configuration needs, and if so, which. */
bool host_machine_lacks_devices(const struct host_machine *machine,
                                const struct host_settings *wanted, char *ret_sentence);

struct machine_path {
    char text[PATH_MAX];
};
struct machine_path host_machine_path(const struct host_machine *machine, const char *path);

#endif
