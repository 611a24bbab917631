#include "tcd/members/own_pcrs.h"

#include "tcd/core/codec/level.h"
#include "tcd/members/peers.h"

#include <stdlib.h>

struct reading {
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

    if (report->status == STATUS_OK) {
        reading->own->bank = reading->bank;
    }
}

void own_pcrs_tick(struct own_pcrs *own, struct host *host, const struct registry *registry)
{
    struct reading *reading;

    if (registry_level(registry) < LEVEL_MEMBER_PCRS ||
        own->manifest_version == registry_perimeter(registry)->manifest_version) {
        return;
    }
    reading = calloc(1, sizeof *reading);
    if (!reading) {
        return;
    }
    reading->own = own;
    if (host_send(host, &(struct host_work){read_pcrs, free, reading}, on_read, reading) ==
        STATUS_OK) {
        own->manifest_version = registry_perimeter(registry)->manifest_version;
    } else {
        free(reading);
    }
}
