#include "nodeagent/helpers/port/ruleset.h"

#include "nodeagent/helpers/port/netlink.h"

#include "lib/base/log.h"

#include <endian.h>
#include <inttypes.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <nftables/libnftables.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { COMMAND_SIZE_MAX = 128 };

struct ruleset {
    struct nft_ctx *nft;
    struct netlink *requests, *news;
    char probe[32]; /* the name of a table that exists for a moment */
    uint32_t self;  /* the address of libnftables' socket: in news, who made the change */
};

/* Every object of nftables names its table first. */
static const char *table_of(const struct nlmsghdr *message)
{
    return netlink_text(netlink_find(message, sizeof(struct nfgenmsg), NFTA_TABLE_NAME));
}

static uint32_t owner_of(const struct nlmsghdr *table)
{
    return be32toh(netlink_u32(netlink_find(table, sizeof(struct nfgenmsg), NFTA_TABLE_OWNER)));
}

static enum status tables_ask(struct netlink *netlink, netlink_visit visit, void *argument)
{
    const struct nfgenmsg head = {.nfgen_family = NFPROTO_NETDEV};

    (void)netlink_begin(netlink, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETTABLE, NLM_F_DUMP, &head,
                        sizeof head);
    return netlink_ask(netlink, visit, argument);
}

static enum status text_run(struct ruleset *ruleset, const char *text, enum log_level level)
{
    const bool is_done = nft_run_cmd_from_buffer(ruleset->nft, text) == 0;
    /* Asking for it empties it. */
    const char *error = nft_ctx_get_error_buffer(ruleset->nft);

    if (!is_done) {
        log_event(level, "nftables-failed", "error=\"%.400s\"", error);
    }
    return is_done ? STATUS_OK : STATUS_IO;
}

static void probe_visit(const struct nlmsghdr *table, void *argument)
{
    struct ruleset *ruleset = argument;

    if (strcmp(table_of(table), ruleset->probe) == 0) {
        ruleset->self = owner_of(table);
    }
}

/* libnftables does not show its socket, but a table that it owns does. */
static enum status self_find(struct ruleset *ruleset)
{
    char command[COMMAND_SIZE_MAX];

    (void)snprintf(command, sizeof command, "table netdev %s { flags owner; }", ruleset->probe);
    TRY(text_run(ruleset, command, LOG_ERROR));
    TRY(tables_ask(ruleset->requests, probe_visit, ruleset));
    (void)snprintf(command, sizeof command, "delete table netdev %s", ruleset->probe);
    TRY(text_run(ruleset, command, LOG_ERROR));
    return ruleset->self != 0 ? STATUS_OK : STATUS_NOT_FOUND;
}

static enum status ruleset_start(struct ruleset *ruleset)
{
    TRY(netlink_open(NETLINK_NETFILTER, 0, &ruleset->requests));
    TRY(netlink_open(NETLINK_NETFILTER, 1U << (NFNLGRP_NFTABLES - 1), &ruleset->news));
    ruleset->nft = nft_ctx_new(NFT_CTX_DEFAULT);
    if (!ruleset->nft || nft_ctx_buffer_error(ruleset->nft) != 0) {
        return STATUS_NO_MEMORY;
    }
    return self_find(ruleset);
}

enum status ruleset_open(uint32_t instance, struct ruleset **ret_ruleset)
{
    struct ruleset *ruleset = calloc(1, sizeof *ruleset);
    enum status status;

    if (!ruleset) {
        return STATUS_NO_MEMORY;
    }
    (void)snprintf(ruleset->probe, sizeof ruleset->probe, "tccp_probe_%" PRIu32, instance);
    status = ruleset_start(ruleset);
    if (status != STATUS_OK) {
        log_event(LOG_ERROR, "nftables-missing", "status=\"%s\"", status_text(status));
        ruleset_close(ruleset);
        return status;
    }
    *ret_ruleset = ruleset;
    return STATUS_OK;
}

void ruleset_close(struct ruleset *ruleset)
{
    if (ruleset) {
        if (ruleset->nft) {
            nft_ctx_free(ruleset->nft);
        }
        netlink_close(ruleset->requests);
        netlink_close(ruleset->news);
        free(ruleset);
    }
}

enum status ruleset_run(struct ruleset *ruleset, struct writer *commands)
{
    OWN(bytes) struct bytes text = {0};

    writer_u8(commands, 0);
    TRY(writer_take(commands, &text));
    return text_run(ruleset, (const char *)text.data, LOG_WARNING);
}

struct listing {
    uint32_t self;
    void (*visit)(const struct ruleset_table *, void *);
    void *argument;
};

static void listing_visit(const struct nlmsghdr *message, void *argument)
{
    const struct listing *listing = argument;
    const struct nlattr *handle = netlink_find(message, sizeof(struct nfgenmsg), NFTA_TABLE_HANDLE);
    const uint32_t owner = owner_of(message);

    if (handle && (owner == 0 || owner == listing->self)) {
        const struct ruleset_table table = {table_of(message), be64toh(mnl_attr_get_u64(handle))};

        listing->visit(&table, listing->argument);
    }
}

enum status ruleset_list(struct ruleset *ruleset,
                         void (*visit)(const struct ruleset_table *, void *), void *argument)
{
    return tables_ask(ruleset->requests, listing_visit,
                      &(struct listing){ruleset->self, visit, argument});
}

void ruleset_delete(struct ruleset *ruleset, const struct ruleset_table *table)
{
    char command[COMMAND_SIZE_MAX];

    (void)snprintf(command, sizeof command, "delete table netdev handle %" PRIu64, table->handle);
    (void)text_run(ruleset, command, LOG_DEBUG);
}

int ruleset_news_fd(const struct ruleset *ruleset)
{
    return netlink_fd(ruleset->news);
}

struct hearing {
    uint32_t self;
    void (*on_change)(const char *table, void *);
    void *argument;
};

static void hearing_visit(const struct nlmsghdr *message, void *argument)
{
    const struct hearing *hearing = argument;
    const struct nfgenmsg *head = mnl_nlmsg_get_payload(message);

    if (message->nlmsg_pid != hearing->self && head->nfgen_family == NFPROTO_NETDEV) {
        hearing->on_change(table_of(message), hearing->argument);
    }
}

void ruleset_read_news(struct ruleset *ruleset, void (*on_change)(const char *table, void *),
                       void *argument)
{
    struct hearing hearing = {ruleset->self, on_change, argument};

    if (netlink_read_news(ruleset->news, hearing_visit, &hearing) != STATUS_OK) {
        on_change(NULL, argument);
    }
}
