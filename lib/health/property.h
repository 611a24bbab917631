/* The properties that a VM's owners can ask about (docs/PROPERTIES.md). */
#ifndef TCCP_HEALTH_PROPERTY_H
#define TCCP_HEALTH_PROPERTY_H

#include <stdbool.h>

/* kind, stable name, whether another node can mend it, the question. The state keeps the place in
 * this list: add at the end, with a command level. */
#define HEALTH_PROPERTY_LIST(X)                                                                    \
    X(STARTUP, "startup-integrity", true, "was it started from its image, on an approved host?")   \
    X(RUNTIME, "runtime-integrity", false, "is its kernel as it was shipped?")                     \
    X(CPU, "cpu-availability", true, "do its CPUs run when they want to?")                         \
    X(MEMORY, "memory-isolation", true, "does its memory stay with its QEMU?")                     \
    X(MIGRATION, "migration-confidentiality", false, "has it moved between good nodes only?")

enum health_property {
#define X(kind, name, is_the_hosts, question) PROPERTY_##kind,
    HEALTH_PROPERTY_LIST(X)
#undef X
        PROPERTY_COUNT
};

/* As it stands in commands and reports. */
const char *health_property_name(enum health_property property);
/* Whether another node can mend it. */
bool health_property_is_the_hosts(enum health_property property);
/* False for a name that this version does not know. */
bool health_property_by_name(const char *name, enum health_property *ret_property);

#endif
