/*
 * One VM's part in live migrations, as source or destination (docs/internals/protocol.md, section
 * 5). The migrator checks the coordinator's ticket, links up with the other agent, transfers memory
 * and local disks, reports the result and applies the coordinator's decision.
 *
 * Invariants:
 * - A VM takes part in one migration at a time. Its outcome is kept until the next ticket, so a
 *   ticket that comes again is answered as the first was.
 * - Both sides end frozen. The migrator never lets a guest run: that takes a grant.
 * - A copy with the complete state may be the last one, so an aborted migration does not end it.
 * - The migrator takes the migration's steps in the VM's record, and raises its generation. It asks
 *   for every other change by an event.
 * - The owner may end the VM from inside any callback, but must not free the migrator there.
 */
#ifndef TCCP_NODEAGENT_MIGRATOR_H
#define TCCP_NODEAGENT_MIGRATOR_H

#include "nodeagent/disk/disk_set.h"
#include "nodeagent/migration/migration_port.h"
#include "nodeagent/qemu/launcher_client.h"

enum { MIGRATION_READY_SIZE_MAX = 512 }; /* bytes of a MigrationReady */

struct console;
struct migrator;

enum migrator_event {
    /* At the source. */
    MIGRATOR_FROZEN, /* QEMU has given up its disks, and needs their keys before it runs again */
    /* At the destination. */
    MIGRATOR_PROLONG, /* disks or memory are still arriving: QEMU needs more time from the launcher
                       */
    MIGRATOR_FAILED,  /* the VM has to end here, and be reported as not moved; `detail` says why */
    MIGRATOR_ABORTED, /* the VM has to end here, without a report */
    /* At either end. */
    MIGRATOR_MAY_RUN, /* a grant that has waited for the migration can be applied */
};

/* What the migrator needs of the rest of the VM. It asks each time, because a VM that an earlier
 * agent started learns some of this late. */
struct migrating_vm {
    struct disk_set *disks;      /* NULL: its disk is ephemeral */
    struct console *console;     /* NULL: it has none */
    int secrets_fd;              /* its VM_FD_SECRETS */
    struct digest configuration; /* of its startup measurement */
    bool can_move;               /* other nodes reach its disk, or the disk can be copied */
    bool is_rebooting;
    bool awaits_key; /* Its order waits for the customer's share, or for the TPM. */
};

/* What it points to outlives the migrator. */
struct migrator_config {
    struct uv_loop_s *loop;
    const struct uplink *uplink;
    struct launcher_client *launcher;
    struct migration_port *port; /* NULL: this node accepts no migrations */
    const char *address;         /* of that port */
    struct vm_record *record;
    const struct qemu_session *qemu;
    struct migrating_vm (*describe)(void *argument);
    struct vm_keys (*disk_keys)(void *argument);
    void (*on_event)(void *argument, enum migrator_event event, const char *detail);
    /* Tells the coordinator that the migration at this generation has failed. */
    void (*report_failure)(void *argument, uint64_t generation, const char *reason);
    void *argument;
};

struct migrator *migrator_new(const struct migrator_config *config);
/* Reports nothing. Call it before the QEMU session is closed and the disks are freed. */
void migrator_free(struct migrator *migrator);

/* Call this with K_VM and the VM format of each launch order. The migrator keeps a subkey until the
 * VM ends, and fails every migration while it has none. */
WARN_UNUSED enum status migrator_set_key(struct migrator *migrator, struct view vm_key,
                                         unsigned vm_format);

/* Whether the last ticket was for this migration. */
bool migrator_has_ticket(const struct migrator *migrator, uint64_t migration);
/* True from a ticket until the migration has failed, or this side is complete. */
bool migrator_is_active(const struct migrator *migrator);

/* Messages of the coordinator. `migration` is what the ticket claims; it is verified here. The
 * other two are for the migration whose ticket the migrator has. */
void migrator_on_ticket(struct migrator *migrator, struct view payload, uint64_t migration,
                        const struct registrant_identity *identity,
                        const struct public_key *tc_sign);
void migrator_on_ready(struct migrator *migrator, const Tccp__MigrationReady *ready,
                       const struct registrant_identity *identity);
void migrator_on_decision(struct migrator *migrator, struct view payload,
                          const struct registrant_identity *identity,
                          const struct public_key *tc_sign);

/* The destination's QEMU has its disks, and can wait for the source. */
void migrator_expect(struct migrator *migrator);
/* QEMU has sent a QMP event, or has ended. */
void migrator_on_event(struct migrator *migrator, const char *name, const struct qmp_value *data);
void migrator_on_gone(struct migrator *migrator);
/* Ends a migration that is under way as soon as possible. */
void migrator_stop(struct migrator *migrator, const char *reason);
/* The VM is ending, and its QEMU session is about to be closed. Leaves QEMU as it is, and keeps the
 * outcome for tickets that come again. NULL is fine. */
void migrator_drop(struct migrator *migrator);

#endif
