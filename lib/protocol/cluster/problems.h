/*
 * What somebody has to do something about, from what the coordinator answers to people
 * (proto/admin.proto). For a terminal, a page or an alert alike: each problem has a stable code and
 * the next command.
 *
 * Members of older releases say less: what is not known is no problem.
 */
#ifndef TCCP_PROTOCOL_PROBLEMS_H
#define TCCP_PROTOCOL_PROBLEMS_H

#include "lib/base/bytes.h"

#include "proto/admin.pb-c.h"

enum {
    PROBLEM_TEXT_SIZE = 512,
    /* So long before its end the perimeter's documents need somebody: key holders take time. */
    DOCUMENT_ENDS_SOON_S = 14 * 86400,
};

struct problem {
    const char *code;             /* stable: "member-silent" */
    const char *subject;          /* which member or network, or "". Lasts as the answers do */
    char text[PROBLEM_TEXT_SIZE]; /* what is wrong */
    char next[PROBLEM_TEXT_SIZE]; /* what to do */
};

/* members: of the leader, or as the status has them. Each problem lasts for the call of `found`. */
void problems_find(const Tccp__StatusReply *status, const Tccp__MembersReply *members,
                   void (*found)(void *argument, const struct problem *problem), void *argument);

/* How many voters there are and how many of them are not known to be silent or behind; how many
 * may fail now before nothing is decided any more. */
struct quorum {
    unsigned voters, answering, tolerance;
};
struct quorum quorum_of(const Tccp__MembersReply *members);

#endif
