/* Says in one sentence what is wrong with a closed host. tccp-host(8) lists the codes. Pure. */
#ifndef TCCP_APPLIANCE_DIAGNOSIS_H
#define TCCP_APPLIANCE_DIAGNOSIS_H

#include "appliance/host/history.h"
#include "appliance/host/nic_survey.h"
#include "lib/appliance/init_link.h"

#include "proto/admin.pb-c.h"

struct host_facts {
    struct init_status init;
    struct service_history history;
    const Tccp__StatusReply *member; /* What tcd says, or NULL if it does not answer. */
    struct refusal bundle;           /* Why a member's configured bundle is not valid now. */
    struct nic_findings nics;
    uint64_t now_s, uptime_s;
    uint64_t volume_size, volume_free;
    bool is_volume_read_only; /* The kernel does that to a file system that has failed. */
};

struct host_diagnosis {
    const char *code;
    char text[900];
};

/* A node is registered, or a member runs and knows a leader. A node on trial must also have started
 * QEMU, because clients of every release keep an image only when this is true. */
bool host_facts_show_service(const struct host_facts *facts);
/* caller_s is the time on the operator's machine, or 0 for the console. */
struct host_diagnosis host_diagnose(const struct host_facts *facts, uint64_t caller_s);

#endif
