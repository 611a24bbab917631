/*
 * The agent's configuration, as the launcher hands it over. The launcher's code reads the file as
 * root, in the process that is to become the agent: a kernel that measures what root reads (IMA)
 * measures it, and the agent gets exactly those bytes, in memory that nobody can change any more.
 * It opens no file of its own, and what becomes of this one later is of no effect until an agent is
 * started anew.
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_AGENT_CONFIG_H
#define TCCP_NODEAGENT_LAUNCHER_AGENT_CONFIG_H

#include "lib/base/bytes.h"

enum { AGENT_CONFIG_SIZE_MAX = 1 << 20, AGENT_NETWORKS_MAX = 64 };

/* Where an agent finds it: the number of a descriptor, and what errors call the file. */
#define AGENT_CONFIG_FD_ENVIRONMENT "TCCP_CONFIG_FD"
#define AGENT_CONFIG_PATH_ENVIRONMENT "TCCP_CONFIG_PATH"

/* Of the launcher's own settings, for what the agent reports (nodeagent/host/resources.h): the name
 * of the accelerator, and `memory-mib-max`. An older launcher says neither. */
#define AGENT_ACCELERATOR_ENVIRONMENT "TCCP_ACCELERATOR"
#define AGENT_MEMORY_ENVIRONMENT "TCCP_VM_MEMORY_MIB"
/* From guest version 2 on: the highest that it starts, its highest enum cpu_level, a bit for each
 * enum guest_firmware, and the names of its networks, with a space after each. */
#define AGENT_VERSION_ENVIRONMENT "TCCP_GUEST_VERSION"
#define AGENT_CPU_LEVEL_ENVIRONMENT "TCCP_CPU_LEVEL"
#define AGENT_FIRMWARES_ENVIRONMENT "TCCP_FIRMWARES"
#define AGENT_NETWORKS_ENVIRONMENT "TCCP_NETWORKS"
#define AGENT_VTPM_ENVIRONMENT "TCCP_VTPM" /* 1 if swtpm and tccp-tpm are installed */
/* The path of QEMU. A launcher that does not set this does not know START_FLAG_CPU either. */
#define AGENT_QEMU_ENVIRONMENT "TCCP_QEMU_PATH"
/* What it has for measuring the health of VMs. An older launcher does not say. */
#define AGENT_HEALTH_ENVIRONMENT "TCCP_HEALTH_VERSION"
enum { AGENT_HEALTH_VERSION = 3 };
/* Where there are networks: the number of the socket between agent and tccp-port, for both. */
#define AGENT_PORT_ENVIRONMENT "TCCP_PORT_FD"

/*
 * The agent's side: the bytes that the launcher gave this process, and a name for errors that lasts
 * as long as the environment. The descriptor is closed. STATUS_NOT_FOUND when it was given none;
 * STATUS_UNTRUSTED when they could still be changed, which the launcher's cannot; STATUS_TOO_LARGE,
 * STATUS_IO.
 */
WARN_UNUSED enum status agent_config_take(struct bytes *ret_text, const char **ret_name);

#endif
