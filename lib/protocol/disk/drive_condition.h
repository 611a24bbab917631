/* What a node says about the drives that hold its own directories. */
#ifndef TCCP_PROTOCOL_DRIVE_CONDITION_H
#define TCCP_PROTOCOL_DRIVE_CONDITION_H

/* The numbers are in HostReport.drive and in the replicated state. */
enum drive_condition {
    DRIVE_WORKS = 0,
    DRIVE_DEGRADED = 1, /* A closed host's mirror has only one complete drive. */
    DRIVE_FAILED = 2,   /* Writes fail or hang. The node is given no VMs. */
    DRIVE_CONDITION_COUNT
};

/* The name is empty for a drive that works. */
static inline const char *drive_condition_name(enum drive_condition condition)
{
    if (condition == DRIVE_WORKS) {
        return "";
    }
    return condition == DRIVE_DEGRADED ? "degraded" : "failed";
}

#endif
