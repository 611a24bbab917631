/*
 * Says who can read a VM (docs/reference/threat-model.md, "What a list shows"). Pure.
 * lib/client/vm/vm_verify.h obtains the answer for listed VMs.
 *
 * Invariants:
 * - Only a verdict that this client has verified with the VM's key yields a protected level.
 * - Only a request that this client has made or authenticated shows a key share.
 * - A value of zeroes is not protected.
 */
#ifndef TCCP_CLIENT_VM_PROTECTION_H
#define TCCP_CLIENT_VM_PROTECTION_H

#include "lib/client/base/context.h"
#include "lib/protocol/order/launch_proof.h"

enum protection_level {
    PROTECTION_UNVERIFIED,
    PROTECTION_FAILED, /* What the coordinator showed did not hold. */
    PROTECTION_DEVELOPMENT,
    PROTECTION_ORDINARY, /* The proof holds, but does not show closed hosts. */
    PROTECTION_CLOSED,
    PROTECTION_STRICT,
};

/* Why a VM is unverified. */
enum protection_gap {
    PROTECTION_GAP_NO_KEY, /* The caller is staff, or an owner without the role admin. */
    PROTECTION_GAP_OLD_FORMAT,
    PROTECTION_GAP_NOT_RUNNING,
    PROTECTION_GAP_NO_PROOF,
    PROTECTION_GAP_MANIFEST_EXPIRED,
};

struct vm_protection {
    enum protection_level level;
    enum protection_gap gap; /* only with PROTECTION_UNVERIFIED */
    bool has_share;
    /* The rest is set only if a proof was verified. */
    uint64_t generation;
    uint64_t verified_at_s; /* 0 in the result of vm_protection_of_verdict() */
    bool has_ended;         /* The run that was proved is over. */
    bool is_saved;          /* The proof is from a file, and says nothing about the present. */
    bool is_rescue;         /* That run booted a rescue image. */
    bool is_dedicated;      /* Its closed node had no other customer's guests. */
};

/* The verdict has to come from launch_record_prove() or from lib/client/vm/vm_proof.h. */
struct vm_protection vm_protection_of_verdict(const struct launch_verdict *verdict);

/* Whether the operator is kept out. */
bool vm_protection_is_protected(const struct vm_protection *protection);
/* At most 13 characters for a table, such as "closed hosts" or "root can read". */
const char *vm_protection_word(const struct vm_protection *protection);
/* Stable, for JSON: "strict", "closed", "ordinary", "development", "unverified" or "failed". */
const char *vm_protection_code(const struct vm_protection *protection);
/* Stable, for JSON: "no-key", "old-format", "not-running", "no-proof" or "manifest-expired". NULL
 * unless unverified. */
const char *vm_protection_gap_code(const struct vm_protection *protection);
/* One sentence, with its full stop, and more for a key share and a dedicated node. `name` is the
 * VM's. */
struct phrase vm_protection_sentence(const struct vm_protection *protection, const char *name);

#endif
