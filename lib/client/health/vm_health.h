/*
 * Requests and reads the health checks of a VM, as its owner.
 *
 * Invariants:
 * - After success, each report in a result has been verified, and is about that VM.
 * - A check that was waited for has a report with its nonce on each requested property.
 */
#ifndef TCCP_CLIENT_VM_HEALTH_H
#define TCCP_CLIENT_VM_HEALTH_H

#include "lib/client/health/health_reports.h"

struct attest_request {
    unsigned property_count; /* 0: the usual ones, or all if it stops */
    char *properties[PROPERTY_COUNT];
    uint64_t period_s;   /* 0: check once */
    struct digest nonce; /* zeroes: a random one */
    bool stops;          /* ends the periodic checks; period_s is then 0 */
    bool waits;          /* for the reports */
};
/* Does nothing if the request already has it. */
void attest_request_add(struct attest_request *request, enum health_property property);

/* Pass it zeroed, and free it even after a failure. */
struct verified_health {
    struct owned_vm vm;
    Tccp__AdminResponse *change;   /* It holds Done if the periodic checks were changed. */
    Tccp__AdminResponse *response; /* It holds VmHealth if reports were requested. */
    struct health_reports reports;
};
void verified_health_free(struct verified_health *result);
DEFINE_OWN_VALUE(verified_health, verified_health_free)

/* An unhealthy verdict is no failure of either function: see health_verdict_in(). */
enum exit_code client_health_attest(struct client_session *session, const char *word,
                                    struct attest_request request, struct verified_health *result);
/* Gets the latest reports and the history. */
enum exit_code client_health_get(struct client_session *session, const char *word,
                                 struct verified_health *result);

#endif
