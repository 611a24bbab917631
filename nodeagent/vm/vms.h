/*
 * The VMs of this node: what the coordinator orders, carried out with the launcher and QEMU
 * (docs/internals/protocol.md, sections 4 and 5). An order with a key starts a VM that does not
 * run; a grant, which goes to the launcher as it is, lets it run; every end and every failure is
 * reported.
 *
 * What runs when a registration is lost is not acted upon here: the launcher's deadlines fence.
 * Keys are wiped as soon as QEMU has its disk, or kept as long as it may want them again; K_VM
 * itself only until QEMU has started.
 */
#ifndef TCCP_NODEAGENT_VMS_H
#define TCCP_NODEAGENT_VMS_H

#include "nodeagent/host/drive_watch.h"
#include "nodeagent/image/image_cache.h"
#include "nodeagent/registration/registrant.h"
#include "nodeagent/storage/storage_watch.h"

/* VMs that ended, the last ones, whose end is told again on every new connection. */
enum { VMS_ENDED_MAX = 1024 };

struct vms;

struct vms_callbacks {
    /* As registrant_identity(), registrant_send_vm(). */
    enum status (*identity)(void *argument, struct registrant_identity *ret_identity);
    enum status (*send)(void *argument, Tccp__NodeMessageKind kind, struct view payload);
    /* The launcher is gone, and the VMs with it: the agent is to end. */
    void (*on_launcher_lost)(void *argument);
};

struct vms_config {
    struct uv_loop_s *loop;
    struct host *host;  /* attests to customers for their key shares; it outlives the vms */
    int launcher_fd;    /* of launcher_client_inherited(), taken on success; -1: no VM is served */
    int port_fd;        /* to tccp-port, and the caller's; -1: this node has no networks */
    const char *folder; /* the agent's own, for overlays: made if missing, and emptied; copied */
    struct image_cache_config images;
    /* Where the disks of VMs lie that may migrate, shared with other nodes, and where this node
     * takes migrations (host:port). NULL: none. They outlive the vms. */
    const char *shared_folder, *migration_address;
    /* Where persistent disks lie, how many bytes the local ones may take (0: they are not counted),
     * and the shared storage's name. Likewise. */
    const struct storage *local_storage, *shared_storage;
    uint64_t disk_space;
    const char *storage_name;
    const char *export_folder; /* for copies of snapshots; NULL: none. Likewise. */
    /* shared_folder is a marked path if it needs a mark (storage_mark.h). The watch outlives the
     * vms, and may be NULL only without an export_folder. */
    struct storage_watch *storage;
    const struct drive_watch *drives;
    bool must_keep_memory; /* no VM is started where its memory may come to lie on a disk */
    bool records_tenants;  /* See vm_tenancy.h. */
    bool tests_qemu;       /* QEMU is probed at the start, even if no guest can move here. */
    struct vms_callbacks callbacks;
    void *argument;
};

/* ret_error (LISTENER_ERROR_SIZE characters) says in a line what is wrong with migration_address
 * when that is it: STATUS_MALFORMED, STATUS_EXISTS (it is in use), STATUS_DENIED, STATUS_IO. It
 * also explains STATUS_UNSUPPORTED, for missing fs-verity. Otherwise it is "". */
WARN_UNUSED enum status vms_open(const struct vms_config *config, struct vms **ret_vms,
                                 char *ret_error);
/* Whether the node has a VM, running or frozen, that a new registration could readopt. */
bool vms_holds_any(const struct vms *vms);
/* A new registration: what survived is reported, the rest of an older one is taken down. */
void vms_registered(struct vms *vms);
/* The registration was lost or ended: what was only being started for it is taken down. */
void vms_registration_lost(struct vms *vms);
/* As registrant_callbacks' on_renewed. */
void vms_renewed(struct vms *vms, uint64_t renewed_ms, bool is_new_connection);
/* storage_watch_unmarked() or drive_watch_condition() has changed. */
void vms_storage_changed(struct vms *vms);
/* As on_vm_message. With vms NULL, what is about VMs is overlooked. */
bool vms_message(struct vms *vms, Tccp__NodeMessageKind kind, struct view payload);
/* The host shuts down: begins to suspend the VMs whose policy allows it, and accepts no more
 * commands. */
void vms_shut_down(struct vms *vms);
/* Whether one of those suspensions is still under way. */
bool vms_delay_shutdown(const struct vms *vms);
/* Writes the records that belong beside the disks. Call it before the pool stops. NULL is fine. */
void vms_flush(struct vms *vms);
/* The VMs go on without this agent. No callback runs afterwards; NULL is fine. */
void vms_close(struct vms *vms);

#endif
