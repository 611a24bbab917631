/* A GuestSetup as a part of its request's message. For use inside lib/protocol. */
#ifndef TCCP_PROTOCOL_GUEST_SETUP_MESSAGE_H
#define TCCP_PROTOCOL_GUEST_SETUP_MESSAGE_H

#include "lib/protocol/vm/guest_setup.h"

#include "proto/vm.pb-c.h"

/* Room for the message, which points into the setup besides. */
struct guest_setup_message {
    Tccp__GuestSetup message;
    Tccp__Owner owners[GUEST_OWNER_COUNT_MAX], *owner_pointers[GUEST_OWNER_COUNT_MAX];
    Tccp__KeyShare share;
    char *networks[GUEST_CARD_COUNT_MAX];
};
Tccp__GuestSetup *guest_setup_to_message(const struct guest_setup *setup,
                                         struct guest_setup_message *room);

/* REFUSAL_MALFORMED, saying which field. */
WARN_UNUSED enum status guest_setup_of_message(const Tccp__GuestSetup *message,
                                               struct guest_setup **ret_setup,
                                               struct refusal *refusal);

#endif
