/* Inside vm_orders: what its files share. vm_orders.c carries out what is pending; vm_release.c
 * seals keys; vm_migrations.c leads migrations; vm_reports.c takes what nodes say;
 * vm_hosts.c what they have; vm_guests.c how their guests are; vm_disks.c of their disks,
 * vm_snapshots.c of copies of those; vm_health.c has their health measured. */
#ifndef TCCP_TCD_VM_ORDERS_INTERNAL_H
#define TCCP_TCD_VM_ORDERS_INTERNAL_H

#include "lib/base/table.h"
#include "lib/protocol/disk/disk_export.h"
#include "lib/protocol/health/health_message.h"
#include "lib/protocol/migration/migration_ticket.h"
#include "lib/protocol/vm/launch_proof.h"
#include "lib/protocol/vm/launched.h"
#include "lib/transport/timer.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/vm/pending.h"
#include "tcd/reconcile/schedule.h"
#include "tcd/reconcile/vm_orders.h"

#include "proto/node.pb-c.h"

enum { GUEST_PROBLEM_LENGTH_MAX = 200 };

/* What was sent or proposed last, and when. */
struct told_number {
    uint64_t number, generation, at_ms;
};

struct disk_sighting {
    struct digest id;
    uint64_t size;
    char problem[GUEST_PROBLEM_LENGTH_MAX + 1];
};

/* What the owner's node said last of a guest, and what it was told. */
struct guest_news {
    uint64_t start_generation, generation; /* that it is about */
    uint64_t allow_number, panicked_at_s;
    const char *boot; /* as in struct guest_condition */
    struct bytes last_words;
    char problem[GUEST_PROBLEM_LENGTH_MAX + 1];
    unsigned disk_count;
    struct disk_sighting *disks; /* the first, then the second ones that its node holds */
    struct told_number told_allow, told_reboot, told_stop, told_suspend, told_disks;
    uint64_t rebooted_ms; /* when that was proposed last */
};

struct copy_news {
    uint64_t generation, number; /* that it is about; number 0: a migration */
    struct copy_progress progress;
    uint64_t heard_ms, advanced_ms; /* when its node spoke last, and when of more than before */
};

/* The last progress that the source of a migration has reported. */
struct memory_transfer {
    Tccp__MigrationProgress progress;
    uint64_t advanced_ms; /* when it had last sent more than before */
};

struct export_news {
    uint64_t number, node; /* of its snapshot, or 0; the id of the node that was told */
    uint64_t asked_ms, told_ms;
    struct copy_progress progress;
    bool through_store, has_failed;
    uint64_t stored_size;                       /* of the archive, once the image store has it */
    char text[DISK_EXPORT_PATH_LENGTH_MAX + 1]; /* why; else the folder, once the files are there */
};

/* What this leader knows of a disk beside the state. */
struct disk_news {
    struct digest disk;    /* key */
    struct disk_note note; /* the last one that its node sent */
    /* By the node's id: for each leftover, and at last for the disk itself. */
    struct erasure_news {
        struct told_number told, decided;
    } erasures[DISK_LEFTOVER_COUNT_MAX + 1];
    struct told_number told_snapshot, decided_snapshot, told_tidy, decided_tidy;
    uint64_t inherited_ms; /* when DISK_INHERITED was proposed last */
    struct copy_news copy;
    struct export_news export;
};

/* What this leader knows of a VM beside the state. */
struct order_state {
    struct digest vm;             /* key */
    struct digest order;          /* H(order) that was sent last */
    uint8_t nonce[VM_NONCE_SIZE]; /* n_U, for the customer's report */
    struct policy_version policy; /* that the order carried */
    bool needs_closed_hosts;      /* by the ticket's own policy */
    uint64_t released_generation; /* of the last order that was sent in this leadership */
    uint64_t sent_ms, proposed_ms, told_ms, told_peer_ms;
    uint64_t generation, generation_since_ms; /* when this leader saw the VM at it first */
    uint64_t migration;                       /* the open one that the rest of this line is about */
    uint64_t migration_since_ms, ready_since_ms, failed_ms, reported_ms[SIDE_COUNT];
    bool is_ready;                    /* its destination waits for the source */
    struct memory_transfer *transfer; /* NULL until a source reports progress */
    uint64_t paused_generation;       /* at which its node said that it is frozen */
    uint64_t fence_since_ms;          /* when this leader first saw that its owner has no lease */
    uint64_t fence_registration;
    uint64_t restart_at_ms; /* no earlier is it started anew by itself once more */
    struct backoff restart_backoff;
    struct told_number listed;  /* the new registration whose inventory has the VM */
    struct sighting *sightings; /* vm_search.c */
    size_t sighting_count;
    /* The last launch, for the proof. */
    struct launched launched;
    struct bytes measurement, leaf;
    struct launch_report report;
    struct merkle_proof *inclusion; /* It is larger than all the rest, and most VMs have none. */
    bool has_proof;
    struct guest_news guest;
    struct health_news *health; /* NULL until it is first looked at */
};

struct vm_orders {
    struct vm_orders_config config;
    struct table table;
    struct table disks; /* of struct disk_news */
    struct schedule schedule;
    struct agenda notes;    /* disks with a checkpoint that the state does not have yet */
    bool is_noting;         /* A batch of those has been proposed, and is not decided yet. */
    struct agenda restarts; /* VMs that wait until another one's restart is decided */
    struct table unknown;   /* of struct unknown_vm */
    uint64_t now_ms;        /* of the last tick */
    uint64_t restarted_ms;  /* a new start was proposed then, and has not been decided; 0: none */
    struct table hosts;     /* what nodes reported, until the state has it; vm_hosts.c */
    size_t host_proposal_count; /* HostReported commands that are not decided yet */
    struct host_waiter *host_waiters;
    struct image_search *image_searches;
    /* vm_search.c */
    struct table shown;
    bool all_have_shown;
    uint64_t search_since_ms; /* since when nodes can register; 0: they cannot */
    uint64_t longest_lease_s;
    size_t undecided_label_count; /* proposed as DISK_FOUND; vm_labels.c */
};

static inline const struct registry *vm_orders_registry(const struct vm_orders *orders)
{
    return consensus_registry(orders->config.consensus);
}

/* What is known of this VM; made where there was nothing. Since the caller may change it, a visit
 * to the VM is scheduled. */
struct order_state *vm_orders_state(struct vm_orders *orders, const struct digest *vm);
/* refusal may be NULL. */
void vm_orders_log_failure(const char *event, const struct digest *vm, enum status status,
                           const struct refusal *refusal);
/* Now, or not again before the interval is over. */
bool vm_orders_is_due(const struct vm_orders *orders, uint64_t *last_ms, uint64_t interval_ms);
/* The same; but at once where the number or the generation is another than the last time. */
bool vm_orders_is_due_for(const struct vm_orders *orders, uint64_t generation,
                          struct told_number *told, uint64_t number, uint64_t interval_ms);
/* After so long without a renewal no grant lets the VM run: the lease, D, the drift of a clock, and
 * the time to kill. */
uint64_t vm_orders_fence_ms(const struct vm *vm, uint64_t lease_s);
/* Has the node end its copy. */
void vm_orders_command(struct vm_orders *orders, const struct digest *vm, uint64_t generation,
                       const struct node *node, Tccp__VmAction action);
/* The same with all fields but the VM's id filled in. A failure is logged. */
enum status vm_orders_send_command(struct vm_orders *orders, const struct digest *vm,
                                   const struct node *node, Tccp__VmCommand *message);
/* A proposal_done for what is proposed again until the state has it. */
static inline void vm_orders_ignore_outcome(void *argument, enum status status,
                                            const struct outcome *outcome)
{
    (void)argument;
    (void)status;
    (void)outcome;
}
/* Proposes the command, which rests on the versions of the state now; those of a peer are filled in
 * already where it rests on them. */
void vm_orders_propose_on(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                          struct command *command);
/* The same of a command that names the VM by its id. */
void vm_orders_propose(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                       struct command *command);

/* --- vm_reports.c --- */

/* PENDING_READOPT: once the node has listed its copy, readopts it as soon as the node may run it.
 * Until then the copy can only be stopped. */
void vm_reports_readopt(struct vm_orders *orders, const struct vm *vm, const struct node *node);
/* Does what the state says about a copy that this node has. */
void vm_reports_take_copy(struct vm_orders *orders, const struct digest *id,
                          const struct node *node, const Tccp__VmCopy *copy);

/* --- vm_search.c --- */

void vm_search_init(struct vm_orders *orders);
/* The node shows all that it has, in place of what it showed before ... */
void vm_search_inventory(struct vm_orders *orders, const struct node *node);
/* ... among it this copy of a VM that is sought. */
void vm_search_sighted(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                       const Tccp__VmCopy *copy);
/* Once a tick, and then for each VM. */
void vm_search_tick(struct vm_orders *orders);
/* Returns true while copies that nodes have shown are still to be dealt with. */
bool vm_search_look(struct vm_orders *orders, const struct vm *vm);
void vm_search_clear(struct vm_orders *orders);
/* The copy of a sought VM that this node has shown, or NULL. */
struct sighting *vm_search_sighting(const struct vm_orders *orders, const struct digest *vm,
                                    const struct node *node);

/* --- vm_unknown.c --- */

/* A node's inventory has a VM that the state does not know: it is frozen there. */
void vm_unknown_found(struct vm_orders *orders, const struct digest *vm, uint64_t generation,
                      const struct node *node);
/* The node does not have it any more. */
void vm_unknown_gone(struct vm_orders *orders, const struct digest *vm, const struct node *node);
void vm_unknown_clear(struct vm_orders *orders);

/* --- vm_hosts.c --- */

void vm_hosts_init(struct vm_orders *orders);
/* What the node has for VMs, as it says. */
void vm_hosts_take(struct vm_orders *orders, const struct node *node,
                   const Tccp__HostReport *report);
/* Proposes what the state does not have yet. */
void vm_hosts_tick(struct vm_orders *orders);
/* Who waits hears the status. */
void vm_hosts_clear(struct vm_orders *orders, enum status status);

/* --- vm_guests.c --- */

/* Tells its node of a reboot, a firewall, a disk or its size that is still to come. Returns true
 * while there is any. */
bool vm_guests_look(struct vm_orders *orders, const struct vm *vm);
/* PENDING_STOP. */
void vm_guests_stop(struct vm_orders *orders, const struct vm *vm, const struct node *node);
void vm_guests_suspend(struct vm_orders *orders, const struct vm *vm, const struct node *node);

/* --- vm_disks.c --- */

/* What is known of this disk; made where there was nothing. */
struct disk_news *vm_disks_news(struct vm_orders *orders, const struct disk *disk);
/* It is deleted, and no files of it are left to erase. */
bool vm_disks_is_gone(const struct disk *disk);
void vm_disks_clear(struct vm_orders *orders);
/* VM_ACTION_DISK, with what the state remembers of all of its disks. */
enum status vm_disks_tell_all(struct vm_orders *orders, const struct vm *vm,
                              const struct node *node);
/* An action about snapshots, with what the state remembers of this disk, which is attached. */
void vm_disks_tell(struct vm_orders *orders, const struct disk *disk, const struct node *node,
                   Tccp__VmAction action, uint64_t number);
/* The same about an export. store: NULL for the node's export directory. */
void vm_disks_tell_export(struct vm_orders *orders, const struct disk *disk,
                          const struct node *node, Tccp__VmAction action, uint64_t number,
                          const struct image_store *store);
/* vm_orders_propose() of a command about this disk, which is attached. */
void vm_disks_propose(struct vm_orders *orders, const struct disk *disk, const struct node *node,
                      struct command *command);
/* PENDING_ERASE. */
void vm_disks_erase(struct vm_orders *orders, const struct disk *disk, const struct node *node);
/* The disk of this VM that a report is about; NULL: it has no such one. */
const struct disk *vm_disks_named(const struct vm *vm, const Tccp__VmReport *report);
/* DISK_OPENED and ATTACH_FAILED, of the VM's present generation. */
void vm_disks_opened(struct vm_orders *orders, const struct disk *disk, const struct node *node,
                     const Tccp__VmReport *report);
void vm_disks_not_attached(struct vm_orders *orders, const struct disk *disk,
                           const struct node *node, const Tccp__VmReport *report,
                           const char *detail);
/* DISK_ERASED, of the disk's present generation. */
void vm_disks_erased(struct vm_orders *orders, const struct disk *disk, const struct node *node);
/* What ENDED or FAILED says of the disks, into its VM_STOPPED. */
void vm_disks_take_end(const struct vm *vm, const Tccp__VmReport *report, struct command *command);
/* Has an heir inherit the disk, has its files erased if it is detached, and forgets it once it is
 * gone. */
void vm_disks_look(struct vm_orders *orders, const struct digest *id);
/* Proposes the notes that the state does not have yet. */
void vm_disks_tick(struct vm_orders *orders);

/* --- vm_labels.c --- */

/* The node, which may be NULL, gets fresh labels for the VM's persistent disks. */
void vm_labels_send(struct vm_orders *orders, const struct vm *vm, const struct node *node);
/* Those of an inventory, after its copies were taken. */
void vm_labels_take(struct vm_orders *orders, const struct node *node,
                    const Tccp__VmInventory *inventory);
/* After a recovery the node may have snapshots that the state has yet to learn from its labels. */
bool vm_labels_are_awaited(const struct vm_orders *orders, const struct node *node);

/* --- vm_snapshots.c --- */

/* PENDING_SNAPSHOT, PENDING_ASSIGN, PENDING_TIDY. */
void vm_snapshots_take(struct vm_orders *orders, const struct disk *disk, const struct node *node);
void vm_snapshots_assign(struct vm_orders *orders, const struct disk *disk,
                         const struct node *node);
void vm_snapshots_tidy(struct vm_orders *orders, const struct disk *disk, const struct node *node);
/* Of the VM's present generation: SNAPSHOT_TAKEN or SNAPSHOT_FAILED, with its detail as the state
 * takes it; DISK_TIDIED; DISK_COPYING. */
void vm_snapshots_ended(struct vm_orders *orders, const struct disk *disk, const struct node *node,
                        const Tccp__VmReport *report, const char *detail);
void vm_snapshots_tidied(struct vm_orders *orders, const struct disk *disk, const struct node *node,
                         const Tccp__VmReport *report);
void vm_snapshots_copying(struct vm_orders *orders, const struct disk *disk,
                          const struct node *node, const Tccp__VmReport *report);
/* Of the copy that is being made; NULL: nothing was heard of one. */
const struct copy_news *vm_snapshots_copy_news(const struct vm_orders *orders,
                                               const struct disk *disk);

/* --- vm_exports.c --- */

/* EXPORTING, EXPORTED or EXPORT_FAILED, with its detail made fit for people. */
void vm_exports_heard(struct vm_orders *orders, const struct disk *disk, const struct node *node,
                      const Tccp__VmReport *report, const char *detail);

/* --- vm_health.c --- */

/* Begins a look that is due, and repeats or gives up one that is open. Returns when it has to be
 * called again, or AGENDA_NEVER. */
uint64_t vm_health_look(struct vm_orders *orders, const struct vm *vm);
/* Who waits hears the status. news may be NULL. */
void vm_health_free(struct health_news *news, enum status status);

/* --- vm_health_verdicts.c --- */

/* What is asked in one look. */
struct health_look {
    struct health_order order;   /* wants: what the node is asked for, which may be nothing */
    bool judges[PROPERTY_COUNT]; /* that, and what the coordinator knows by itself */
    struct digest nonces[PROPERTY_COUNT]; /* of the subscriptions, when it began */
};
/* Is its owner's node to be asked about this? */
bool vm_health_asks_node(const struct node *owner, enum health_property property);
/* The verdicts on a look; they point into the measurement, which is NULL where no node has
 * answered. */
void vm_health_judge(const struct registry *registry, const struct vm *vm,
                     const struct health_look *look, const struct health_measurement *measurement,
                     struct health_judgement *ret_judgement);

/* --- vm_migrations.c --- */

/* A pending step of an open migration. */
void vm_migrations_carry_out(struct vm_orders *orders, struct order_state *state,
                             const struct pending *pending);
/* The owner's node is quarantined, and the VM is to be brought to this one. */
void vm_migrations_evacuate(struct vm_orders *orders, struct order_state *state,
                            const struct vm *vm, const struct node *destination);
/* Both nodes hear how the last migration was decided, as long as the owner has not resumed. */
void vm_migrations_tell(const struct vm_orders *orders, const struct vm *vm);
/* VM_EVENT_MIGRATING. progress may be NULL. */
void vm_migrations_progressed(struct vm_orders *orders, const struct node *node,
                              const struct vm *vm, const Tccp__MigrationProgress *progress);
/* A side says that nothing comes of it. */
void vm_migrations_failed(struct vm_orders *orders, const struct node *node, const struct vm *vm,
                          const char *detail);

#endif
