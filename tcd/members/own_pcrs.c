#include "tcd/members/own_pcrs.h"

#include "lib/transport/timer.h"
#include "tcd/core/codec/level.h"
#include "tcd/members/peers.h"

#include <stdlib.h>

enum { PROBE_INTERVAL_MS = 60000 };

struct reading {
    bool is_probe; /* its values are not kept */
    struct own_pcrs *own;
    struct pcr_bank bank;
};

static enum status read_pcrs(void *argument, struct tpm *tpm)
{
    struct reading *reading = argument;
    OWN(bytes) struct bytes values = {0};

    TRY(tpm_pcr_read(tpm, PEER_PCR_MASK, &values));
    return pcr_bank_of_view(bytes_view(&values), PEER_PCR_MASK, &reading->bank);
}

static void on_read(void *argument, struct host_report *report)
{
    const struct reading *reading = argument;

    if (report->status == STATUS_OK && !reading->is_probe) {
        reading->own->bank = reading->bank;
    }
}

void own_pcrs_tick(struct own_pcrs *own, struct host *host, const struct registry *registry)
{
    const uint64_t now_ms = time_boot_ms(),
                   version = registry_perimeter(registry)->manifest_version;
    const bool is_needed =
        registry_level(registry) >= LEVEL_MEMBER_PCRS && own->manifest_version != version;
    struct reading *reading;

    /* The TPM was used at the start, and the host itself keeps trying one that has failed. */
    if (own->probe_due_ms == 0 || !host_is_well(host)) {
        own->probe_due_ms = now_ms + PROBE_INTERVAL_MS;
    }
    if (!is_needed && now_ms < own->probe_due_ms) {
        return;
    }
    reading = calloc(1, sizeof *reading);
    if (!reading) {
        return;
    }
    reading->own = own;
    reading->is_probe = !is_needed;
    own->probe_due_ms = now_ms + PROBE_INTERVAL_MS;
    if (host_send(host, &(struct host_work){read_pcrs, free, reading}, on_read, reading) ==
        STATUS_OK) {
        own->manifest_version = is_needed ? version : own->manifest_version;
    } else {
        free(reading);
    }
}
