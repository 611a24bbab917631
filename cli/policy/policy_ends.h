/* Reference sets that end: nobody should learn of it by the nodes that are refused afterwards. */
#ifndef TCCP_CLI_POLICY_ENDS_H
#define TCCP_CLI_POLICY_ENDS_H

#include "cli/common/value.h"

#include "proto/admin.pb-c.h"

/* So long before its end something needs attention. */
enum { ENDS_SOON_S = 5 * 86400 };

/*
 * Adds a text for each policy with nodes that enforces the set only for a short while, or did until
 * it ended: when, how many nodes rest on that, and whether another set is enforced after it.
 * `references`: the answer of which the set is a part.
 */
void policy_ends_add(const Tccp__ReferencesReply *references, const Tccp__ReferenceStatus *set,
                     struct value *texts);

#endif
