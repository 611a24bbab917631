/*
 * The state behind vms.h. Only the files of this directory include it.
 *
 * An entry takes one VM from its order to its end (vm_launch.c). Its disks, its health checker and
 * its migrator are objects of other directories, which see its record and its QEMU session but not
 * the entry. vm_parts.c handles their events.
 *
 * An entry is freed only when its VM is over, or when the agent closes. So a callback may end the
 * VM and go on using the entry.
 */
#ifndef TCCP_NODEAGENT_VMS_INTERNAL_H
#define TCCP_NODEAGENT_VMS_INTERNAL_H

#include "lib/base/table.h"
#include "lib/daemon/worker.h"
#include "lib/protocol/order/launched.h"
#include "nodeagent/common/vm_record.h"
#include "nodeagent/console/console.h"
#include "nodeagent/disk/disk_set.h"
#include "nodeagent/health/health_checker.h"
#include "nodeagent/health/token_port.h"
#include "nodeagent/health/usage_meter.h"
#include "nodeagent/image/file_search.h"
#include "nodeagent/image/image_jobs.h"
#include "nodeagent/migration/migrator.h"
#include "nodeagent/net/port_client.h"
#include "nodeagent/qemu/boot_watch.h"
#include "nodeagent/qemu/cpu_probe.h"
#include "nodeagent/qemu/launcher_client.h"
#include "nodeagent/qemu/power.h"
#include "nodeagent/qemu/run_watch.h"
#include "nodeagent/qemu/screen_dump.h"
#include "nodeagent/share/shares.h"
#include "nodeagent/vm/vm_owners.h"
#include "nodeagent/vm/vms.h"

/* See vm_tenancy.h. */
struct node_tenancy {
    struct tenancy_errand *errand; /* NULL unless the TPM is being asked */
    /* The tenant for whom the PCR accounts. The stranger stands for all, and zero for none. */
    struct digest recorded;
    bool has_had_guests;
};

struct guest_tenancy {
    struct digest tenant;
    uint64_t is_dedicated;
};

struct vms {
    struct vms_config config;
    struct uplink uplink;
    char *folder;
    struct launcher_client *launcher; /* NULL: there is none */
    struct image_jobs *image_jobs;    /* with a launcher */
    struct worker *worker;            /* removes shared overlays, does tasks of disks */
    /* It allocates and frees guest memory. The other one may wait for storage that hangs. */
    struct worker *memory_worker;
    struct migration_port *port; /* NULL: this node takes no migrations */
    struct port_client *cards;   /* NULL: this node has no networks */
    struct cpu_probe *cpu_probe; /* NULL: there is no launcher, or it is too old */
    struct consoles *consoles;
    struct node_shares *shares;
    struct health_service *health;
    struct disk_service *disks;
    struct disk_transfers *transfers;
    struct file_searches *searches;
    struct node_tenancy tenancy;
    struct table table;   /* struct vm_entry */
    uint64_t ended_count; /* VMs, since the agent started */
    bool is_listed;       /* what the launcher held when this agent started is known */
    bool owes_inventory;
    bool is_bond_degraded; /* as of the last renewal */
    /* A VM has a new grant, before which the coordinator may have refused its checkpoints. */
    bool owes_checkpoints;
    /* The host shuts down. The VMs that this ends are not reported, or they would stay down. */
    bool is_shutting_down;
};

/* What a VM was started from. No later order can change it (SHARE-5). */
struct guest_origin {
    uint64_t format;       /* 0: an earlier release started it, and it has had no order since */
    struct digest request; /* SHA-256 of the document that its owner signed */
};

/* What one agent leaves the next of a guest, in the launcher's VM_FD_NOTES. A later release may add
 * fields behind the numbers, and finds them zero. */
struct guest_notes {
    uint64_t reboot_begun, reboot_done; /* numbers of the coordinator */
    uint64_t panicked_at_s;
    uint64_t panic_words_size;
    struct policy_version policy; /* under which it was started */
    struct digest rescue; /* SHA-256 of the rescue boot with which it was started, or zeroes */
    struct guest_origin origin;
    uint64_t needs_keys; /* Not 0 from a grant that QEMU needs keys for until the guest runs. */
    struct guest_tenancy tenancy;
    _Alignas(256) uint8_t panic_words[3840]; /* the end of the log, then */
    uint8_t console[CONSOLE_AREA_SIZE];
};
_Static_assert(sizeof(struct guest_notes) == VM_NOTES_SIZE, "the notes fill their file");

/* What a VM of guest version 2 has besides. */
struct entry_guest {
    /* Of its order. */
    bool is_ordered;
    uint32_t options; /* a set of enum machine_option */
    struct policy_version policy;
    struct digest rescue; /* as in its notes */
    struct guest_origin origin;
    unsigned version, card_count;
    struct guest_card cards[GUEST_CARD_COUNT_MAX];
    char private_network[NAME_LENGTH_MAX + 1]; /* of its policy */
    uint64_t disk_size;
    struct secret last_words_key;
    struct vm_owners owners;
    /* From its order until its console is open. */
    struct secret key; /* K_VM */

    /* On its way up; closed when QEMU has them. */
    int volume_fd;
    int taps[GUEST_CARD_COUNT_MAX];
    unsigned tap_count;

    struct port_cards *port;   /* NULL: it has no cards, or has ended */
    uint64_t allow_number;     /* in force */
    struct bytes allow_record; /* signed by the coordinator, which needs it after a recovery */
    char problem[REFUSAL_DETAIL_SIZE];

    /* From QEMU's start on, and for a while after its end. */
    struct guest_notes *notes;
    struct console *console;
    struct bytes last_words; /* a box; once it is over */

    struct power *power;      /* while the monitor is ready */
    struct timer *boot_timer; /* likewise */
    struct boot_watch boot_watch;
    struct timer *run_timer;
    struct run_watch run_watch;
    bool is_stopping;
    bool may_wait_for_disk; /* as the last command to stop or reboot has asked */

    /* From when the guest first runs until the monitor is closed. */
    struct usage_meter *meter;
    struct screen_dump *screen; /* NULL until an owner asks */
};

struct entry_tokens {
    bool is_enabled;        /* by the policy in its order */
    struct vm_entry *entry; /* set once the launcher has been asked for the socket */
    struct token_port *port;
};

/* Both descriptions may be empty. See vm_cpu.h. */
struct entry_cpu {
    struct bytes needed; /* by the order that started it here */
    struct bytes actual; /* according to its QEMU */
    bool is_wanted;      /* The last order asked for a report. */
    bool is_queried;
};

struct vm_entry {
    struct vm_record record; /* key: its vm */
    struct vms *vms;
    unsigned calls; /* answers that will still come: the entry must outlive them */
    uint64_t ended; /* in RECORD_OVER: it was the ended-th */

    /* Of the last order; not changed while there is a fetch. */
    struct image_manifest manifest;
    uint64_t start_generation;

    struct opened_order *order; /* its last one, until that has its whole key and is carried out */
    struct share_hold *share;   /* NULL: it has no key share, or has ended */
    struct guest_tenancy tenancy; /* with which it was admitted, or is to be */
    bool is_admitted;             /* by this agent */
    bool lacks_order;             /* This agent has found it running, and has had no order yet. */

    /* Of its disk, as text. Wiped when QEMU has the disk; of a VM that may migrate or be suspended
     * kept, since QEMU wants them again when the guest goes on after a migration, at either end. */
    struct secret image_key, overlay_key;
    bool keeps_keys;
    bool has_stream; /* QEMU may still be sending its memory for a save that was given up. */
    bool needs_keys; /* QEMU gave the disk away, or has not taken it over yet */

    /* On its way up; closed when QEMU has its disk. */
    struct image_job *fetch; /* NULL, or a thread works with these, and with the keys */
    char location[REQUEST_LOCATION_LENGTH_MAX + 1];
    enum overlay_mode overlay_mode; /* OVERLAY_PRIVATE where it has `disks` instead */
    struct image_set images;
    struct entry_rescue *rescue; /* NULL unless it is about to boot a rescue image */

    /* At the launcher. */
    bool is_held;    /* it holds a QEMU for this VM */
    bool is_granted; /* It lets that QEMU run, as far as it has said. */
    bool is_destroyed;
    char gone_detail[EXIT_DETAIL_SIZE + 64];
    int qmp_fd; /* -1 once the monitor is open */
    int memory_fd, secrets_fd;
    struct qemu_session qemu;
    bool monitor_closed;

    struct bytes grant;        /* the last that came, signed */
    uint64_t grant_generation; /* of it */
    unsigned run_attempts;     /* in a row that failed */
    bool runs_when_ready;      /* the launcher took the grant before the monitor was ready, or
                                  before the keys or the disk's state were there */

    struct entry_guest *guest; /* NULL: of guest version 1 */
    struct disk_set *disks;    /* NULL: it has an overlay */
    struct migrator *migrator;
    struct suspender *suspender;   /* NULL: it cannot be suspended, or has ended */
    uint64_t saved_generation;     /* at its end, the label of the memory on its disk; 0: none */
    struct health_checker *health; /* NULL: it cannot be measured */
    struct entry_tokens tokens;
    struct entry_cpu cpu;

    /* For the coordinator; `has_launched` once an order with the key came. */
    struct launched launched;
    bool has_launched;
    bool is_adopted; /* it ran under an earlier registration: the coordinator waits for RESUMED */
};

static inline bool entry_runs_rescue(const struct vm_entry *entry)
{
    return entry->guest && !digest_is_zero(&entry->guest->rescue);
}

/* Other nodes reach what it writes, or its disk can go along. */
static inline bool entry_can_move(const struct vm_entry *entry)
{
    return (entry->disks || entry->overlay_mode != OVERLAY_PRIVATE) && !entry_runs_rescue(entry);
}

static inline struct checked_vm entry_checked_vm(const struct vm_entry *entry)
{
    return (struct checked_vm){&entry->record, &entry->qemu, &entry->launched.measurement};
}

/* --- vms.c --- */

struct vm_entry *entry_new(struct vms *vms, const struct vm_record *record);
void entry_forget(struct vm_entry *entry);

/* --- vms_orders.c --- */

void vms_take_order(struct vms *vms, struct view payload,
                    const struct registrant_identity *identity, const struct public_key *tc_sign);
/* Whether its last order has only the coordinator's part of the key. */
bool entry_awaits_share(const struct vm_entry *entry);
/* Carries out the rest of its last order, if the key is whole and its disks are free by now. */
void entry_order_continue(struct vm_entry *entry);
/* Drops an order that waits, and wipes the share. */
void entry_order_close(struct vm_entry *entry);

/* --- vms_reports.c --- */

void vms_report(struct vms *vms, const struct digest *vm, uint64_t generation,
                enum record_outcome outcome, const char *detail);
void vms_tell_paused(struct vm_entry *entry);
void vms_tell_running(struct vm_entry *entry);
/* The states in which its disks were opened, where the coordinator may be waiting for that. */
void vms_tell_opened(struct vm_entry *entry);
/* A GuestStatus, where the VM has one. */
void vms_tell_guest(struct vm_entry *entry);
void vms_send_inventory(struct vms *vms);
/* The same at once, with these labels of disks. */
void vms_send_inventory_with(struct vms *vms, ProtobufCBinaryData *labels, size_t label_count);

/* --- vm_launch.c --- */

/* From an order: keys, manifest and location are set. */
void entry_begin(struct vm_entry *entry);
/* Fetches its image and the files of its disks, as entry->fetch. */
WARN_UNUSED enum status entry_fetch(struct vm_entry *entry);
/* Called when entry->fetch is over. Returns false if the start does not continue. */
bool entry_fetch_done(struct vm_entry *entry);
/* Has QEMU started, if its image, its cards and the files of its disks are there. */
void entry_try_start(struct vm_entry *entry);
/* QEMU, which waits for a migration, has its time at the launcher anew. */
void entry_prolong(struct vm_entry *entry);
/* Gives QEMU its disks, if both the monitor and the disks are ready. */
void entry_try_attach(struct vm_entry *entry);
/* From the launcher's inventory; takes the descriptors. */
void entry_adopt(struct vm_entry *entry, const int fds[VM_FD_COUNT], enum guest_state state);
/* entry->grant goes to the launcher, then the guest runs. */
void entry_apply_grant(struct vm_entry *entry);
/* Lets a guest run that could not be when its grant came; nothing where there is none such. */
void entry_try_again(struct vm_entry *entry);
/* Something has come that a guest with a grant may have waited for: its keys, its disk's state. */
void entry_keyed(struct vm_entry *entry);
/* In RECORD_GRANTING: nothing else is waited for; it cannot be now. */
void entry_let_run(struct vm_entry *entry);
/* Views of the keys that it holds for QEMU. */
struct vm_keys entry_keys(const struct vm_entry *entry);
void entry_does_not_run(struct vm_entry *entry, const char *error);
/* Is it over? To be called whenever something that its end waits for is done. */
void entry_consider(struct vm_entry *entry);
/* One of the calls was answered. */
void entry_answered(struct vm_entry *entry);
/* Ends it, wherever it is; nothing happens where it is ending already. */
PRINTF_LIKE(3, 4)
void entry_end(struct vm_entry *entry, enum record_outcome outcome, const char *format, ...);
/* Ends it as failed: "WHAT: why". */
void entry_fail(struct vm_entry *entry, const char *what, enum status status,
                const struct refusal *refusal);
/* The same for a failure of its boot disk. */
void entry_fail_disk(struct vm_entry *entry, enum status status, const struct refusal *refusal);
/* The launcher says that its QEMU has ended. */
void entry_gone(struct vm_entry *entry, const struct launcher_notice *notice);
/* At once, without a word to anybody: the agent ends, or the entry is over. */
void entry_free(struct vm_entry *entry);

/* --- vm_guest.c; what takes no order does nothing for a VM of guest version 1 --- */

/* What guest_notes.rescue is for a VM that this order has started. */
struct digest entry_rescue_digest(const struct launch_order *order);
/* What the order says of it; its cards are made, or looked after from now on. */
WARN_UNUSED enum status entry_guest_ordered(struct vm_entry *entry,
                                            const struct launch_order *order,
                                            const struct launch_policy *policy,
                                            struct refusal *refusal);
/* Follows that once K_VM is known, for all that needs the key. */
WARN_UNUSED enum status entry_guest_keyed(struct vm_entry *entry, const struct launch_order *order,
                                          struct view key, struct refusal *refusal);
struct guest_origin guest_origin_of(const struct ordered_guest *ordered);
/* The machine of its manifest and cards. */
struct guest_machine entry_machine(const struct vm_entry *entry,
                                   const struct image_manifest *manifest);
/* Its QEMU was started, by this agent or another; closes the descriptors. */
WARN_UNUSED enum status entry_guest_started(struct vm_entry *entry, int console_fd, int notes_fd);
/* VM_ACTION_ALLOW. */
void entry_allow(struct vm_entry *entry, const Tccp__VmCommand *command);
void entry_set_owners(struct vm_entry *entry, const Tccp__VmCommand *command);
/* A box of these bytes of its log; empty where there are none, or no key. */
struct bytes entry_last_words(const struct vm_entry *entry, struct view words);
/* It is being taken down; nothing is left of it but its log; not even that. */
void entry_guest_ending(struct vm_entry *entry);
void entry_guest_over(struct vm_entry *entry);
void entry_guest_drop_log(struct vm_entry *entry);
void entry_guest_free(struct vm_entry *entry);

/* --- vm_power.c; likewise --- */

/* The monitor is ready, has an event, is to be closed. */
WARN_UNUSED enum status entry_power_open(struct vm_entry *entry, enum qmp_start start);
void entry_power_event(struct vm_entry *entry, const char *name);
void entry_power_close(struct vm_entry *entry);
Tccp__BootCondition entry_boot_condition(const struct vm_entry *entry);
/* VM_ACTION_STOP and VM_ACTION_REBOOT. The first ends a VM of either version. */
void entry_stop(struct vm_entry *entry, uint64_t grace_ms, bool may_wait_for_disk);
void entry_reboot(struct vm_entry *entry, const Tccp__VmCommand *command);
bool entry_is_rebooting(const struct vm_entry *entry);

/* --- vm_queries.c; likewise --- */

/* The guest runs, so its owners can ask for its usage and its screen. It may be called again. */
void entry_queries_open(struct vm_entry *entry);
void entry_queries_close(struct vm_entry *entry);

/* --- vm_parts.c --- */

/* Its disk set, which is made if it has none. */
struct disk_set *entry_disks(struct vm_entry *entry);
struct migrator *entry_migrator_new(struct vm_entry *entry);

/* --- vm_tokens.c --- */

/* Opens the token port once both the order and QEMU are there, which come in either sequence. */
void entry_tokens_open(struct vm_entry *entry);
void entry_tokens_close(struct vm_entry *entry);
void vms_take_token(struct vms *vms, struct view payload,
                    const struct registrant_identity *identity, const struct public_key *tc_sign);

/* --- vm_pause.c --- */

/* Frozen by the launcher until a grant above this generation comes, and reported so. */
void entry_pause(struct vm_entry *entry, uint64_t generation);

/* --- vms_migrations.c --- */

/* From the coordinator. */
void vms_take_ticket(struct vms *vms, struct view payload,
                     const struct registrant_identity *identity, const struct public_key *tc_sign);
void vms_take_ready(struct vms *vms, struct view payload,
                    const struct registrant_identity *identity, const struct public_key *tc_sign);
void vms_take_decision(struct vms *vms, struct view payload,
                       const struct registrant_identity *identity,
                       const struct public_key *tc_sign);

#endif
