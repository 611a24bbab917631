/* A compute node, as the coordinator tells of it. */
#ifndef TCCP_CLI_NODE_H
#define TCCP_CLI_NODE_H

#include "cli/common/connect.h"

#include "lib/policy/policy_remedy.h"

/* Asks for the node that is the command's first argument; its status is there. */
enum exit_code node_ask(const struct cli *cli, Tccp__AdminResponse **ret_response);

/* Whether it gets more VMs. The response is Done. */
enum exit_code node_set_cordoned(struct client_session *session, const char *node, bool cordoned,
                                 Tccp__AdminResponse **ret_response);

/* The options of the commands that drain a node, and their check. */
#define SHUTDOWN_OPTIONS                                                                           \
    {"shutdown-at", 0, "TIME", "announce when VMs that cannot move are shut down"},                \
    {                                                                                              \
        "grace", 0, "DURATION", "how long their guests then have to shut down (default: 5m)"       \
    }
enum exit_code node_shutdown_options_check(const struct cli *cli);
/* Cancels the announced shutdowns of the node's VMs that have not begun. */
enum exit_code node_shutdowns_cancel(const struct cli *cli, struct client_session *session,
                                     const char *node);

/* Moves all running VMs away from a cordoned node, or reports those that cannot move. With
 * --skip-blocked, that report is only a warning, and *is_skipped is set. It is still a failure. */
enum exit_code node_empty(const struct cli *cli, struct client_session *session, const char *node,
                          bool *is_skipped);

/* "current" or "older", than the policy that is in force for it; NULL: it never registered. */
const char *node_appraised_by(const Tccp__NodeStatus *node);

/*
 * What an operator has to know of a node that is not trusted, or of one that is: what was found,
 * by which check of docs/reference/appraisal.md, and what would make it acceptable. Pure.
 */
struct node_explanation {
    bool is_good;
    const char *verdict, *reason;          /* stable names; reason NULL: none */
    const char *sentence;                  /* of the reason; NULL: none */
    uint64_t since_s;                      /* 0: not known */
    const char *detail;                    /* NULL: none */
    const char *subject, *expected, *seen; /* NULL: none */
    const char
        *check; /* number and words of the check in docs/reference/appraisal.md; NULL: none */
    char accept[REMEDY_SIZE]; /* the line of the policy that would accept it; "" */
    char next[1024];          /* what to do, a step a line */
    bool is_unproven;         /* it may have been said by somebody else */
    uint64_t attempts;        /* to register, that were refused since */
    const char *address;      /* from where; NULL */
};
struct node_explanation node_explain_detail(const Tccp__NodeDetail *detail);

#endif
