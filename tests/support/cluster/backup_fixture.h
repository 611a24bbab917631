/* A member that writes real backups of a fixture's registry into a temporary directory. */
#ifndef TCCP_TESTS_SUPPORT_BACKUP_FIXTURE_H
#define TCCP_TESTS_SUPPORT_BACKUP_FIXTURE_H

#include "tcd/backup/backups.h"
#include "tests/support/cluster/core_fixture.h"
#include "tests/support/cluster/perimeter.h"

#include <uv.h>

struct backup_member {
    struct consensus consensus; /* It comes first, so that its calls can find the rest. */
    struct fixture *fixture;
    struct perimeter_test *perimeter;
    struct keyring keyring;
    struct in_force *in_force;
    uint64_t disk_free;
    uv_loop_t loop;
    struct backups *backups;
    char directory[64], path[80];
};

void backup_member_start(struct backup_member *member, struct fixture *fixture);
void backup_member_stop(struct backup_member *member);

/* Documents of epoch 1 that endorse the member's seed until this time. */
struct in_force *backup_member_documents(const struct backup_member *member, uint64_t version,
                                         uint64_t endorsed_until_s);
/* The same for any seed, in its epoch. */
struct in_force *backup_documents_of(const struct perimeter_test *perimeter,
                                     const struct authority *authority, uint64_t version,
                                     uint64_t endorsed_until_s);
/* Runs the loop until there is a backup of the current state, or a refusal. */
WARN_UNUSED enum status backup_member_write(struct backup_member *member,
                                            struct stored_backup *ret_stored,
                                            struct refusal *ret_refusal);

#endif
