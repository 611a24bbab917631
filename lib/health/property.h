/* The properties that a VM's owners can ask about (docs/reference/health-properties.md). */
#ifndef TCCP_HEALTH_PROPERTY_H
#define TCCP_HEALTH_PROPERTY_H

#include "lib/base/capability.h"

#include <stdbool.h>

/* What a node's agent and launcher can measure, as they report it. 0: nothing. */
enum {
    HEALTH_VERSION_FIRST = 1,
    HEALTH_VERSION_SWITCHES = 2,
    HEALTH_VERSION_SNAPSHOTS = 3, /* they also take snapshots of a suspended VM */
};

/* A row has the kind, the stable name, whether a move to another node can fix a finding, the
 * capability that it needs, and the question. The state stores a row's position, so add new ones at
 * the end, with a command level. */
#define HEALTH_PROPERTY_LIST(X)                                                                    \
    X(STARTUP, "startup-integrity", true, HEALTH_CHECKS,                                           \
      "was it started from its image, on an approved host?")                                       \
    X(RUNTIME, "runtime-integrity", false, HEALTH_CHECKS, "is its kernel as it was shipped?")      \
    X(CPU, "cpu-availability", true, HEALTH_CHECKS, "do its CPUs run when they want to?")          \
    X(MEMORY, "memory-isolation", true, HEALTH_CHECKS, "does its memory stay with its QEMU?")      \
    X(MIGRATION, "migration-confidentiality", false, HEALTH_CHECKS,                                \
      "has it moved between good nodes only?")                                                     \
    X(COVERT, "cpu-covert-channel", true, COVERT_CHANNEL_CHECKS,                                   \
      "is it free of signals in how long its CPUs run?")

enum health_property {
#define X(kind, name, is_the_hosts, needs, question) PROPERTY_##kind,
    HEALTH_PROPERTY_LIST(X)
#undef X
        PROPERTY_COUNT
};

/* As it stands in commands and reports. */
const char *health_property_name(enum health_property property);
/* Whether another node can mend it. */
bool health_property_is_the_hosts(enum health_property property);
/* The capability that a node needs for it. */
uint64_t health_property_needs(enum health_property property);
/* Whether a request that names no property means this one. Later ones are looked at only by name:
 * they would change what such a request takes, and ends with. */
bool health_property_is_usual(enum health_property property);
/* False for a name that this version does not know. */
bool health_property_by_name(const char *name, enum health_property *ret_property);

#endif
