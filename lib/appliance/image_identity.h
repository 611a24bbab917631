/*
 * What a closed host's image says about itself in its measured sections. This is only a label: key
 * holders learn what an image does by building it themselves and comparing digests.
 *
 *     .osrel     ID=tccp-node or tccp-member, VARIANT_ID, VERSION_ID, TCCP_TIME (Unix time)
 *     .cmdline   the words of appliance/cmdline, then tccp.perimeter=ID and tccp.epoch=N
 *
 * Since release 0.5, .osrel also has TCCP_RELEASE and TCCP_LOCK=SHA256, and
 * TCCP_DEVIATIONS=WORD,... unless the image is a plain build of the sources. No value is quoted.
 *
 * The command line may also have tccp.succession=PIN, and tccp.nts=HOST[:PORT],... together with
 * tccp.nts_ca=SHA256.
 */
#ifndef TCCP_APPLIANCE_IMAGE_IDENTITY_H
#define TCCP_APPLIANCE_IMAGE_IDENTITY_H

#include "lib/perimeter/memory.h"

enum image_role { IMAGE_NODE, IMAGE_MEMBER };

enum { NTS_SERVER_COUNT_MAX = 4, NTS_HOST_SIZE = 101, NTS_LIST_SIZE = 432 };

/* The only time servers that a host believes. It is all zeros if the operator chooses them. */
struct nts_pin {
    unsigned count;
    struct nts_server {
        char host[NTS_HOST_SIZE];
        unsigned port; /* The port for key establishment. */
    } servers[NTS_SERVER_COUNT_MAX];
    char list[NTS_LIST_SIZE]; /* The servers as the command line has them, for messages. */
    char ca_sha256[2 * SHA256_SIZE + 1]; /* It covers the CA certificates in DER. */
};

enum { IMAGE_DEVIATION_COUNT_MAX = 8, IMAGE_DEVIATION_SIZE = 80 };

struct image_identity {
    enum image_role role;
    char variant[16];
    char version[64];
    uint64_t time_s; /* The time of its sources. A host's clock cannot be older. */
    struct digest perimeter_id;
    uint64_t epoch_min;
    struct succession_pin succession_pin;
    struct nts_pin nts;
    /* The release of TCCP. It is empty for an image of 0.4 or earlier, which records neither its
     * lock file nor its deviations, and so may have any. */
    char release[32];
    char lock_sha256[2 * SHA256_SIZE + 1];
    /* How the build differed from a plain one, in the words that appliance/README.md lists. A word
     * changes whenever its input does. Later releases may add words. */
    unsigned deviation_count;
    char deviations[IMAGE_DEVIATION_COUNT_MAX][IMAGE_DEVIATION_SIZE];
    bool is_diagnostic;           /* It shows the kernel's console, and is therefore not closed. */
    bool allows_early_dma;        /* Devices can reach all memory until the IOMMU is set up. */
    bool allows_uncleared_memory; /* Init does not check that a reset clears the memory. */
};

/* Returns STATUS_NOT_FOUND for an image that does not claim to be ours. Returns STATUS_MALFORMED if
 * it does, but a value is missing or repeated, or its command line leaves the kernel open. */
WARN_UNUSED enum status image_identity_parse(struct view os_release, struct view command_line,
                                             struct image_identity *ret_identity);

static inline const char *image_role_name(enum image_role role)
{
    return role == IMAGE_NODE ? "node" : "member";
}

#endif
