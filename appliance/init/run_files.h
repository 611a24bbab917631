/* The files under /run: the programs' configuration, and the saved evidence. IMA does not measure
 * them, so one policy fits all hosts. */
#ifndef TCCP_APPLIANCE_RUN_FILES_H
#define TCCP_APPLIANCE_RUN_FILES_H

#include "lib/appliance/host_files.h"
#include "lib/appliance/init_link.h"

#define ETC(name) HOST_ETC_DIRECTORY "/" name

/* Creates the directories. Sets errno on failure. */
bool run_files_prepare(void);

/* Renders a configuration beside the one in use. run_files_switch() then exchanges the two at once.
 * ret_sentence holds INIT_SENTENCE_SIZE characters. */
WARN_UNUSED enum status run_files_render(struct view config, const struct image_identity *image,
                                         const struct dhcp_lease *lease, char *ret_sentence);
WARN_UNUSED enum status run_files_switch(void);
/* Adds a file to the configuration that run_files_switch() has just put in use. */
WARN_UNUSED enum status run_files_add(const char *name, struct view content);

/* Tells the services whether the mirror is degraded. */
void run_files_mark_degraded(bool is_degraded);

void run_files_remove_evidence(void);
/* Lets tccp-host read the evidence that the service's user has saved. */
void run_files_share_evidence(void);

#endif
