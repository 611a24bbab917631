/*
 * This endpoint's copy of the records, in memory and in the state file. account.h keeps it current.
 *
 * Invariants:
 * - One process at a time writes the file.
 * - A snapshot never changes. A change edits a copy, and becomes visible only once it is saved.
 * - Changes happen one at a time, so a thread does no long work while it has one.
 */
#ifndef TCCP_CLI_EC2_STORE_H
#define TCCP_CLI_EC2_STORE_H

#include "cli/ec2/model/records.h"
#include "cli/ec2/wire/error.h"

#include "lib/client/base/context.h"

struct ec2_store;

struct ec2_store_config {
    const char *path;
    struct digest perimeter_id, founder;
    struct view own_key;
    bool may_only_read; /* If a running endpoint has the file, changes stay in memory. */
    bool renews_credentials;
};
/* If the file does not exist, the store is empty, and the first change creates the file. The store
 * lasts as long as the process. */
enum exit_code ec2_store_open(const struct client_context *client,
                              const struct ec2_store_config *config, struct ec2_store **ret_store);

struct ec2_snapshot {
    struct ec2_store *store;
    Tccp__Ec2Records *records;
    unsigned user_count;
};
struct ec2_snapshot *ec2_snapshot_take(struct ec2_store *store);
void ec2_snapshot_release(struct ec2_snapshot *snapshot);
DEFINE_OWN_POINTER(ec2_snapshot, ec2_snapshot_release)

struct ec2_change {
    struct ec2_store *store; /* NULL once it has ended */
    const Tccp__Ec2Records *former;
    Tccp__Ec2Records *records;
};
struct ec2_change ec2_change_begin(struct ec2_store *store);
/* Both end the change, and so invalidate all pointers into it. */
WARN_UNUSED enum status ec2_change_save(struct ec2_change *change, struct ec2_error *error);
void ec2_change_abandon(struct ec2_change *change);
DEFINE_OWN_VALUE(ec2_change, ec2_change_abandon)

/* Random bytes for new ids. */
struct digest ec2_id_seed(void);

#endif
