/*
 * Turns a closed host's unmeasured configuration into the files that its programs read. Pure.
 *
 * Invariant: the configuration is the operator's, and may be hostile. No value in it chooses a
 * program, user, path, TPM or `development`. The perimeter, the lowest epoch and any NTS servers
 * come from the image.
 */
#ifndef TCCP_APPLIANCE_HOST_FILES_H
#define TCCP_APPLIANCE_HOST_FILES_H

#include "lib/appliance/dhcp_lease.h"
#include "lib/appliance/image_identity.h"

/* init starts a program only if its file was rendered. */
#define HOST_FILE_NETWORK "network" /* Lines for `ip -batch`. */
#define HOST_FILE_LAUNCHER "launcher.conf"
#define HOST_FILE_AGENT "nodeagent.conf"
#define HOST_FILE_TCD "tcd.conf"
#define HOST_FILE_CHRONY "chrony.conf"
/* For --ek-certificate. It is rendered whenever it is configured, even without a service. */
#define HOST_FILE_EK_CERTIFICATE "ek-certificate"

/* How far time servers can change the rate of a host's clocks, including the one that counts
 * leases. A fast and a slow host must together stay within the 5% of fencing_delay_ms(). */
enum {
    HOST_CLOCK_DRIFT_MAX_PPM = 500,
    HOST_CLOCK_SLEW_MAX_PPM = 10000,
    HOST_CLOCK_ERROR_MAX_PPM = HOST_CLOCK_DRIFT_MAX_PPM + HOST_CLOCK_SLEW_MAX_PPM,
};

/* Receives a file for HOST_ETC_DIRECTORY. The name has at most one directory. A private file is
 * readable only by the service's user. */
typedef enum status (*host_file_sink)(void *argument, const char *name, struct view content,
                                      bool is_private);

/* `config` is the content of DRIVE_RECORD_CONFIG. If it is malformed, the sink is never called, and
 * ret_sentence (INIT_SENTENCE_SIZE characters) says why. `lease` may be NULL. */
WARN_UNUSED enum status host_files_render(struct view config, const struct image_identity *image,
                                          const struct dhcp_lease *lease, host_file_sink sink,
                                          void *argument, char *ret_sentence);

#endif
