/*
 * How the programs of a closed host ask init for the few things that need privilege.
 *
 * init hands a service one end of a stream socket. Both a request and its reply are a frame,
 *
 *     u32 code | u32 size | payload
 *
 * whose code is an `enum init_request` or an `enum status`. Both ends come from one image, so
 * structures are sent as they lie in memory. A reply that is not STATUS_OK may carry a sentence.
 */
#ifndef TCCP_APPLIANCE_INIT_LINK_H
#define TCCP_APPLIANCE_INIT_LINK_H

#include "lib/appliance/dhcp_lease.h"
#include "lib/appliance/drive.h"
#include "lib/appliance/drive_survey.h"
#include "lib/appliance/image_identity.h"

#define INIT_LINK_ENVIRONMENT "TCCP_INIT_FD"
#define HOST_RELEASE_FILE "/run/tccp-release" /* The image's .osrel. Only closed hosts have it. */
#define HOST_DEGRADED_FILE "/run/tccp-mirror-degraded" /* It exists while that is true. */
#define HOST_ETC_DIRECTORY "/run/etc"
#define HOST_EVIDENCE_DIRECTORY "/run/evidence/saved"
#define HOST_VOLUME_DIRECTORY "/var/lib/tccp"
#define HOST_MEMBER_SOCKET "/run/tccp/tcd.sock"

enum {
    INIT_PAYLOAD_SIZE_MAX = DRIVE_RECORD_SIZE_MAX,
    INIT_SENTENCE_SIZE = 512,
    /* A slot that boots on trial is given up after this time, unless it is kept. */
    INIT_TRIAL_S = 600,
    HOST_SERVICE_UID = 990, /* The user "tccp": tcd, or the agent. */
    HOST_ADMIN_UID = 991,   /* The user "tccp-host". */
};

enum init_request {
    /* Only for tcd and `nodeagent --try`. A blank record is STATUS_NOT_FOUND. */
    INIT_LABEL_READ,
    INIT_LABEL_WRITE,
    INIT_SEED_READ,
    INIT_SEED_WRITE,
    INIT_VOLUME_FORMAT, /* The payload is a new key. The label must be blank. Also mounts. */
    INIT_VOLUME_MOUNT,  /* The payload is the key. Succeeds if it is mounted with that key. */

    /* Only for tccp-host. */
    INIT_STATUS,   /* Replies with a `struct init_status`. */
    INIT_LOG,      /* Takes a u64 position. Replies with the next u64 position and whole lines. */
    INIT_IDENTITY, /* Replies with the output of --show-identity. */
    INIT_EVIDENCE, /* Runs --save-evidence into HOST_EVIDENCE_DIRECTORY, for tccp-host to read. */
    INIT_CONFIG_READ,
    /* Stores the configuration and renders it again. While the volume is locked, this restarts the
     * service. The network changes only at the next boot. */
    INIT_CONFIG_WRITE,
    INIT_SLOT_WRITE, /* Takes a u64 offset and bytes for the other slot. Refused on trial. */
    INIT_SLOT_TRY,   /* Takes a u64 size and the SHA-256 of what was written. Sets BootNext. */
    INIT_SLOT_KEEP,  /* Makes the running slot the default. Refused while the volume is locked. */
    INIT_REBOOT,     /* These three reply first, and then stop the services. */
    INIT_POWEROFF,
    INIT_WIPE,  /* Blanks the label and the seed, and reboots. */
    INIT_LEASE, /* Takes a `struct dhcp_lease`. Refused unless this boot uses DHCP. */
    INIT_REQUEST_COUNT
};

enum service_state {
    SERVICE_UNCONFIGURED, /* The configuration lacks what the service needs. */
    SERVICE_UNLOCKING,    /* A node tries to register, to get its volume's key. */
    SERVICE_RUNNING,      /* The launcher or tcd runs, or is about to be restarted. */
    SERVICE_HALTED,       /* tcd exited with status 2, and is not restarted. */
};

enum { MIRROR_SENTENCE_SIZE = 200, DRIVE_ERRORS_COUNT_MAX = 16 };

enum mirror_state { MIRROR_NONE, MIRROR_DEGRADED, MIRROR_REBUILDING, MIRROR_COMPLETE };

struct mirror_status {
    enum mirror_state state;
    unsigned percent;                   /* Of a rebuild. */
    uint64_t volume_size;               /* A drive needs room for this to join. */
    char drives[2][DRIVE_NAME_SIZE];    /* Those in use. The second may be empty. */
    char problem[MIRROR_SENTENCE_SIZE]; /* Why a degraded mirror is not being rebuilt. */
};

/* The failed reads and writes of a block device since the boot. */
struct drive_errors {
    char name[DRIVE_NAME_SIZE];
    uint64_t count;
};

struct init_status {
    struct image_identity image;
    unsigned slot;
    unsigned trial_left_s; /* 0 unless the running slot is on trial. */
    unsigned sector_size;
    uint64_t drive_size;
    struct mirror_status mirror;
    struct drive_errors drive_errors[DRIVE_ERRORS_COUNT_MAX];
    char dhcp_interface[16]; /* It is empty unless this boot uses DHCP. */
    struct dhcp_lease lease;
    bool is_volume_mounted;
    bool was_clock_behind; /* The clock was older than the image at boot, and was set forward. */
    bool awaits_time; /* The service is held back until the image's NTS servers set the clock. */
    bool reset_clears_memory; /* The firmware has stored init's request to do so. */
    enum service_state service;
    char fault[INIT_SENTENCE_SIZE];       /* A problem that init itself has met, or empty. */
    char iommu_fault[INIT_SENTENCE_SIZE]; /* The service starts only if this is empty. */
};

/* The service starts only if this is false. */
static inline bool init_status_has_reset_fault(const struct init_status *status)
{
    return !status->reset_clears_memory && !status->image.allows_uncleared_memory;
}

/* The descriptor that init has passed, now closed on exec. Returns -1 on an ordinary host. */
int init_link_inherited(void);

/* Sends a request and blocks until its reply. One thread may use a link at a time. ret_reply may
 * be NULL. So may ret_sentence, which holds INIT_SENTENCE_SIZE characters and is set on failure. */
WARN_UNUSED enum status init_link_call(int link, enum init_request request, struct view payload,
                                       struct bytes *ret_reply, char *ret_sentence);

/* One frame in either direction. STATUS_CLOSED means that the link is no longer usable. */
WARN_UNUSED enum status init_link_send(int link, uint32_t code, struct view payload);
WARN_UNUSED enum status init_link_receive(int link, uint32_t *ret_code, struct bytes *ret_payload);

#endif
