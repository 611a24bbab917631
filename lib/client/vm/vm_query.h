/*
 * Asks a VM's node for what only the VM's owners may see. The query and its answer travel in the
 * console's encrypted channel, so the coordinator neither reads nor records them.
 *
 * Both operations fail at once if the VM has ended or is paused. They wait for one that is about to
 * run, and through a migration or a restart of the node's agent.
 */
#ifndef TCCP_CLIENT_VM_QUERY_H
#define TCCP_CLIENT_VM_QUERY_H

#include "lib/client/vm/vm_find.h"
#include "lib/protocol/console/screenshot.h"
#include "lib/protocol/console/vm_usage.h"

/* `word` is a name or an id. */
enum exit_code client_vm_usage(struct client_session *session, const char *word,
                               struct vm_subject *ret_subject, struct vm_usage *ret_usage);

struct vm_screenshot {
    struct vm_subject subject;
    struct screenshot_size size;
    struct bytes png; /* The caller frees it, also after a failure. */
};
/* *screenshot starts out as zeroes. */
enum exit_code client_vm_screenshot(struct client_session *session, const char *word,
                                    struct vm_screenshot *screenshot);

#endif
