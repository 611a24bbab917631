/*
 * What a member that joins again had before: its state directory's content, moved into the folder
 * "set-aside" in it when another member has admitted it, and removed when it is whole again. Until
 * then nothing of it is changed: a member that finds back to the boot that its seed is sealed to
 * goes on as it was.
 */
#ifndef TCCP_TCD_SET_ASIDE_H
#define TCCP_TCD_SET_ASIDE_H

#include "lib/base/status.h"

#include <stdbool.h>

/* Durably, in an order in which what is left after a crash is no state that could be taken for
 * whole. Where something is set aside already, that is what the member had: the rest is of a
 * joining that came to nothing, and goes. STATUS_IO, logged. */
WARN_UNUSED enum status set_aside(const char *directory);
bool set_aside_exists(const char *directory);
/* Removes it. What cannot be removed is logged, and stays. */
void set_aside_drop(const char *directory);

#endif
