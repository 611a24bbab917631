/* Keeps the three long-running programs of a closed host running. */
#ifndef TCCP_APPLIANCE_SERVICES_H
#define TCCP_APPLIANCE_SERVICES_H

#include "appliance/init/panel.h"
#include "lib/appliance/init_link.h"

#include <sys/types.h>

enum service_kind {
    SERVICE_MAIN, /* tcd; or `nodeagent --try` until that succeeds, and then the launcher. */
    SERVICE_ADMIN,
    SERVICE_CLOCK,
    SERVICE_KIND_COUNT
};

struct host_services {
    struct panel *panel;
    enum image_role role;
    bool is_unlocked, is_halted;
    struct host_service {
        pid_t pid;        /* 0 while it does not run. */
        int link;         /* -1 if it has none. */
        uint64_t start_s; /* When it was started, or will be. */
        unsigned pause_s;
        bool is_restarting; /* init has killed it, so its end is no failure. */
    } all[SERVICE_KIND_COUNT];
};

struct host_services host_services_new(struct panel *panel, enum image_role role);

/* Collects the processes that have ended, and starts the services that are due. */
void host_services_tend(struct host_services *services, bool is_volume_mounted,
                        bool may_start_main);
/* Makes a service read its configuration again. */
void host_services_restart(struct host_services *services, enum service_kind kind);
/* Closes a link that has become unusable. */
void host_services_drop_link(struct host_services *services, enum service_kind kind);
/* Lets guests shut down, and then kills every other process. */
void host_services_stop(struct host_services *services);

enum service_state host_services_state(const struct host_services *services);

#endif
