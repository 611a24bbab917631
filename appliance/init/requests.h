/*
 * Answers the requests of lib/appliance/init_link.h.
 *
 * Invariant: tccp-host acts for the operator, so its requests give it nothing that the power switch
 * and the drive do not. Above all, it can never choose the volume's key.
 */
#ifndef TCCP_APPLIANCE_REQUESTS_H
#define TCCP_APPLIANCE_REQUESTS_H

#include "appliance/init/crypt_volume.h"
#include "appliance/init/network.h"
#include "appliance/init/services.h"
#include "appliance/init/slots.h"

enum host_ending { ENDING_NONE, ENDING_REBOOT, ENDING_POWEROFF, ENDING_WIPE };

/* The parts of init. Only main.c and requests.c see them together. */
struct closed_host {
    struct panel *panel;
    int kernel_log;
    struct drive_set drives;
    struct boot_slots slots;
    struct bytes config; /* A copy, so that the host stays manageable after its drive has failed. */
    struct booted_network network;
    struct crypt_volume volume;
    struct host_services services;
    struct init_status status; /* It holds the image, the clock's state and the fault. */
    enum host_ending ending;
};

/* Reads one request from this service's link, and replies to it. */
void init_request_serve(struct closed_host *host, enum service_kind kind);

#endif
