/* Reference sets that end: nobody should learn of it by the nodes that are refused afterwards. */
#ifndef TCCP_CLI_POLICY_ENDS_H
#define TCCP_CLI_POLICY_ENDS_H

#include "cli/common/value.h"

#include "lib/protocol/cluster/problems.h"

/* Adds the text of each problem that problems_find_in_reference() finds. */
void policy_ends_add(const Tccp__ReferencesReply *references, const Tccp__ReferenceStatus *set,
                     struct value *texts);

#endif
