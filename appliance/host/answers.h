/* Carries out an operator's request (proto/host.proto). It blocks while init works. */
#ifndef TCCP_APPLIANCE_ANSWERS_H
#define TCCP_APPLIANCE_ANSWERS_H

#include "appliance/host/machine.h"

/* `caller` is an operator's key id. A request that fails still gets a reply. */
WARN_UNUSED enum status host_request_answer(struct host_machine *machine,
                                            const struct digest *caller, struct view frame,
                                            struct bytes *ret_reply);
/* Packs a reply that has only a status and a sentence. */
WARN_UNUSED enum status host_reply_pack_status(enum status status, const char *sentence,
                                               struct bytes *ret_reply);

#endif
