/* `cluster backup`, and what `status` says about backups. */
#ifndef TCCP_TCD_ADMIN_BACKUPS_H
#define TCCP_TCD_ADMIN_BACKUPS_H

#include "tcd/core/registry.h"

#include "proto/admin.pb-c.h"

/* reply->now_s must be set. */
void admin_backups_describe(const struct registry *registry, Tccp__StatusReply *reply);

#endif
