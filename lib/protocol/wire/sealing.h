/*
 * What is sealed with HPKE (RFC 9180) in TCCP, and the `info` that each kind is bound to: the
 * canonical input of its tag, perimeter and epoch, without fields (docs/internals/protocol.md,
 * sections 2 and 4). A text sealed for one purpose, perimeter or epoch opens for no other.
 */
#ifndef TCCP_PROTOCOL_SEALING_H
#define TCCP_PROTOCOL_SEALING_H

#include "lib/base/canonical.h"

enum sealing {
    SEALING_TICKET, /* "tccp-launch": customer to tc_kem; aad: H(image manifest) */
    SEALING_SEED,   /* "tccp-seed": member to a joining member's tk_kem */
    SEALING_ORDER,  /* "tccp-order": coordinator to a node's tk_kem; aad: the order's header */
    SEALING_OWNER,  /* "tccp-owner": customer to the key of a VM's owner; aad: the VM's id */
    SEALING_LISTED, /* "tccp-listed-owner": to an administrator in an owner list; aad: its subject
                     */
    SEALING_DISK,   /* "tccp-disk-owner": to the key of a second disk's owner; aad: the disk's id */
    SEALING_VOLUME, /* "tccp-volume": coordinator to a closed node's tk_kem */
    SEALING_VTPM,   /* "tccp-vtpm": coordinator to a node's tk_kem; aad: the VM's id */
    SEALING_BACKUP, /* "tccp-backup-keys": coordinator to a node's tk_kem; aad: the VM's id */
    SEALING_SHARE,  /* "tccp-share-envelope": customer to the service's key; aad: the VM's id */
    SEALING_SHARE_RELEASE, /* "tccp-share-release": the service to tk_kem; aad: its nonce */
};

WARN_UNUSED enum status sealing_info(enum sealing sealing, const struct scope *scope,
                                     struct bytes *ret_info);

#endif
