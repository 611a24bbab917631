/* Describes the machine's NICs, drives and error counters for people: in `tccpctl host status`, and
 * on the console. */
#ifndef TCCP_APPLIANCE_INVENTORY_H
#define TCCP_APPLIANCE_INVENTORY_H

#include "appliance/host/nic_survey.h"
#include "lib/appliance/init_link.h"

enum { INVENTORY_LINE_SIZE = 128, INVENTORY_LINE_COUNT_MAX = DRIVE_COUNT_MAX };

struct inventory_list {
    size_t count;
    char lines[INVENTORY_LINE_COUNT_MAX][INVENTORY_LINE_SIZE];
};

struct host_inventory {
    struct inventory_list nics;   /* "eth0 52:54:00:12:34:56 up" */
    struct inventory_list drives; /* "nvme0n1 S64GNE0R 1920GB in-use" */
    struct inventory_list errors; /* "nvme0n1=0" */
};

/* `root` is put before every path. */
void inventory_take(const char *root, const struct nic_survey *nics,
                    const struct drive_survey *drives, const struct init_status *init,
                    struct host_inventory *ret_inventory);

#endif
