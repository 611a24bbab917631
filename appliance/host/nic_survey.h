/* The machine's NICs as sysfs shows them, and whether they are those that a network needs. */
#ifndef TCCP_APPLIANCE_NIC_SURVEY_H
#define TCCP_APPLIANCE_NIC_SURVEY_H

#include "lib/appliance/host_network.h"
#include "lib/appliance/nic_link.h"

enum { NIC_SENTENCE_SIZE = 300 };

struct surveyed_nic {
    char name[INTERFACE_NAME_SIZE];
    uint8_t mac[MAC_SIZE]; /* Its own, which a bond hides. */
    enum nic_link link;
    uint64_t errors; /* Of receiving and sending, since the boot. */
};

struct nic_survey {
    size_t count;
    struct surveyed_nic nics[HOST_NIC_COUNT_MAX];
};

/* `root` is put before every path. */
void nic_survey_take(const char *root, struct nic_survey *ret_survey);
const char *nic_link_name(enum nic_link link);

/* Each text is empty unless that problem exists. */
struct nic_findings {
    char mismatch[NIC_SENTENCE_SIZE]; /* A NIC is missing, or is used under two names. */
    char outage[NIC_SENTENCE_SIZE];   /* A NIC or a whole bond has no link. */
    char weakness[NIC_SENTENCE_SIZE]; /* A bond works, but not with all its members. */
};
/* The network need not be the one of this boot. */
struct nic_findings nic_survey_judge(const struct nic_survey *survey,
                                     const struct host_network *network);

#endif
