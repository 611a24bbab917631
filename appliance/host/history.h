/* What the lines in init's log say about the host's service. Pure. */
#ifndef TCCP_APPLIANCE_HISTORY_H
#define TCCP_APPLIANCE_HISTORY_H

#include "lib/base/bytes.h"
#include "lib/base/refusal.h"
#include "lib/tpm/tpm.h"

struct logged_text {
    char text[400];
};

/* Start from all zeroes. A text is empty unless that problem has occurred since the last success.
 */
struct service_history {
    uint64_t registration; /* That of the agent under the launcher, or 0. */
    uint64_t sealed_manifest;
    struct tpm_times tpm_times;
    enum refusal_code refusal;
    uint64_t refusal_s;
    struct logged_text refusal_detail, unreachable, volume_error, tpm_error, failure;
    /* Only the agent's next probe of QEMU changes this. */
    struct qemu_probe_result {
        bool works;
        struct logged_text error;
    } qemu;
    struct logged_text drive_error; /* Only the agent's next test of the drive changes this. */
};

/* `lines` are whole lines. now_s comes from a monotonic clock. */
void service_history_parse(struct service_history *history, struct view lines, uint64_t now_s);
/* Forgets the problems, because the service works or has been configured again. */
void service_history_clear(struct service_history *history);

#endif
