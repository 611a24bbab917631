/* The host's nftables: commands go in through libnftables, and others' changes are heard of. */
#ifndef TCCP_NODEAGENT_PORT_RULESET_H
#define TCCP_NODEAGENT_PORT_RULESET_H

#include "lib/base/bytes.h"

struct ruleset;

/* Fails, and logs why, where the kernel lacks what cards need. */
WARN_UNUSED enum status ruleset_open(uint32_t instance, struct ruleset **ret_ruleset);
/* The tables with the flag `owner` go with it. */
void ruleset_close(struct ruleset *ruleset);

/* Carries out all of the commands or none; logs why not. */
WARN_UNUSED enum status ruleset_run(struct ruleset *ruleset, struct writer *commands);

/* Of the family netdev. */
struct ruleset_table {
    const char *name;
    uint64_t handle; /* which a later table of that name does not have */
};
/* All but those that another process owns. `visit` may run commands. */
WARN_UNUSED enum status ruleset_list(struct ruleset *ruleset,
                                     void (*visit)(const struct ruleset_table *, void *),
                                     void *argument);
/* Not an error where it is gone. */
void ruleset_delete(struct ruleset *ruleset, const struct ruleset_table *table);

/* Readable when there are news. */
int ruleset_news_fd(const struct ruleset *ruleset);
/* Names each table that somebody else has changed; NULL where it is not known which. */
void ruleset_read_news(struct ruleset *ruleset, void (*on_change)(const char *table, void *),
                       void *argument);

#endif
