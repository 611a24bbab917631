/*
 * Who may answer for a VM's key share, and who of them is connected.
 *
 * Invariants:
 * - A service acts for the VM's administrators, so it has no rights once none of them is a user.
 * - These rights only protect the cloud's availability and the privacy of its hosts. No key depends
 *   on them.
 */
#ifndef TCCP_TCD_SHARE_SERVICES_H
#define TCCP_TCD_SHARE_SERVICES_H

#include "tcd/reconcile/base/context.h"

struct share_caller {
    struct digest key_id;
    bool is_customer; /* Otherwise it can only be a service. */
};

bool share_caller_may_answer(const struct registry *registry, const struct share_caller *caller,
                             const struct vm *vm);

struct share_services *share_services_new(struct reconcile_context *context);
/* Call it after the last share_services_leave(). */
void share_services_free(struct share_services *services);

/* Returns the key id of a customer with a VM that names this service, or NULL. The answer can be
 * two seconds old, except for the VMs that were passed to share_services_note(). */
const struct digest *share_services_customer(struct share_services *services,
                                             const struct digest *key_id);
void share_services_note(struct share_services *services, const struct vm *vm);

/* These count the connections on which a key watches for all of its VMs. */
void share_services_join(struct share_services *services, const struct digest *key_id);
void share_services_heard(struct share_services *services, const struct digest *key_id);
void share_services_leave(struct share_services *services, const struct digest *key_id);
/* Whether somebody would answer if a node asked for this VM's share now. */
bool share_services_attend(const struct share_services *services, const struct vm *vm);

#endif
