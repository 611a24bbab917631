/*
 * Data disks (docs/internals/disk-protocol.md, "Data disks (second disks)"): how they are made,
 * attached, detached and removed. Every disk that a function here takes is a data disk. While one
 * is attached, disks.h, disk_snapshots.h and disk_moves.h treat it as they treat the boot disk.
 *
 * It is attached to one VM at most, and leaves it only when no copy of that VM can write it any
 * more. So it is never open twice.
 */
#ifndef TCCP_CORE_SECOND_DISKS_H
#define TCCP_CORE_SECOND_DISKS_H

#include "lib/protocol/disk/second_disk_order.h"
#include "tcd/core/registry.h"

/* With those that are removed and not yet forgotten. */
const struct disk *registry_second_disk_next(const struct registry *registry, size_t *cursor);
const struct disk *registry_second_disk(const struct registry *registry, const struct digest *id);
/* The one that reserves this name. */
const struct disk *registry_second_disk_by_name(const struct registry *registry,
                                                const struct digest *customer, const char *name);
/* One that is removed, and may be forgotten at this horizon. */
bool registry_second_disk_is_purgeable(const struct registry *registry, const struct disk *disk,
                                       uint64_t horizon_s);
/* What a node is told of one that is attached; of all that are attached to this VM. */
struct second_disk_order second_disk_order_of(const struct disk *disk);
struct second_disk_orders second_disk_orders_of(const struct vm *vm);
/* Is the node of its VM, which runs, to open it now, under this generation of the disk? */
bool second_disk_awaits(const struct disk *disk, uint64_t generation);
/* Bytes of all the disks that a LAUNCH_AUTHORIZED makes. */
uint64_t launch_disk_size(const struct command *launch);

/* --- internal to the core --- */

enum refusal_code second_disk_add(struct registry *registry, const struct command *command);
enum refusal_code second_disk_attach(struct registry *registry, const struct command *command);
enum refusal_code second_disk_not_attached(struct registry *registry,
                                           const struct command *command);
enum refusal_code second_disk_detach(struct registry *registry, const struct command *command);
enum refusal_code second_disk_remove(struct registry *registry, const struct command *command);
/* Removes a detached disk. The caller has made all checks. */
void second_disk_delete(struct registry *registry, struct disk *disk, bool keeps_files);

/* The checks of DISK_ATTACHED. For DISK_MOVE_REQUESTED a local disk may lie on another node. */
enum refusal_code second_disk_check_attach(struct registry *registry,
                                           const struct command *command);
/* For what has to wait until it is attached. */
enum refusal_code second_disk_refuse_meanwhile(struct registry *registry, const struct disk *disk);

/* Each is the part of another command. May a launch make the second disks that it names? */
WARN_UNUSED enum status second_disks_check_launch(const struct registry *registry,
                                                  const struct command *launch,
                                                  struct refusal *ret_refusal);
/* It does, after its own leaf: the VM's first start opens them. */
void second_disks_launch(struct registry *registry, struct vm *vm, const struct command *launch);
/* May the VM, which has ended, lose its second disks? */
enum refusal_code second_disks_check_parting(struct registry *registry, const struct vm *vm);
/* It is deleted: they are detached. */
void second_disks_outlive(struct registry *registry, struct vm *vm);
/* Those that are being attached are detached again. */
void second_disks_give_up_attaching(struct registry *registry, struct vm *vm, const char *detail);
void second_disks_purge(struct registry *registry, uint64_t horizon_s);
/* Detaches it, and begins the audit leaf of the command. */
void second_disk_detach_and_note(struct registry *registry, struct disk *disk, const char *detail);
/* Detaches it, with an audit leaf of its own. */
void second_disk_detach_as_effect(struct registry *registry, struct disk *disk, const char *detail);
/* An attached disk counts for its VM's first owner. Returns whether this one does, or can begin to.
 */
bool second_disk_may_count_for(const struct registry *registry, const struct disk *disk,
                               const struct vm *vm);
/* The label (disk_labels.h) is of a data disk that the state lacks, and has room for. */
bool second_disk_may_reappear(const struct registry *registry, const struct disk_label *label);
/* Makes its record, detached. A local one lies on this node. */
struct disk *second_disk_reappear(struct registry *registry, const struct disk_label *label,
                                  uint64_t node);
/* Repeats an attachment that a recovery has forgotten, taking the disk from any other VM. */
void second_disk_reattach(struct registry *registry, struct disk *disk, struct vm *vm,
                          const struct disk_attachment *attachment);

/* --- second_disk_records.c --- */

/* Of a record that is being restored, after its VM's: what disk_is_consistent() does not know of.
 */
bool second_disk_is_consistent(const struct registry *registry, const struct disk *disk);
/* Takes such a record, or a new one. */
void second_disk_insert(struct registry *registry, struct disk *disk);
/* Its VM's list, by its `slot`. */
bool second_disks_have_slot(const struct vm *vm, uint32_t slot);
bool second_disks_have_name(const struct vm *vm, const char *name);
void second_disks_enlist(struct vm *vm, struct disk *disk);
void second_disks_delist(struct vm *vm, const struct disk *disk);
/* On one node, or in one shared folder. */
bool disks_lie_together(const struct disk *one, const struct disk *other);
void second_disk_free(struct disk *disk);

#endif
