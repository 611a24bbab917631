/*
 * The part of a launch request that makes a VM of guest version 2 (docs/internals/protocol.md,
 * section 4): who owns it, its networks, and what only its node and its owners may read.
 *
 *     envelope = HPKE-Seal(an owner's key, info = sealing_info(SEALING_OWNER), aad = vm,
 *                          SecretBody {n_U, K_VM})
 */
#ifndef TCCP_PROTOCOL_GUEST_SETUP_H
#define TCCP_PROTOCOL_GUEST_SETUP_H

#include "lib/base/canonical.h"
#include "lib/base/net/firewall.h"
#include "lib/crypto/hpke.h"
#include "lib/protocol/net/guest_card.h"
#include "lib/protocol/types/guest_format.h"
#include "lib/protocol/vm/vm_box.h"
#include "lib/protocol/vm/vm_secret.h"

enum { GUEST_OWNER_COUNT_MAX = 2 };

struct guest_owner {
    struct bytes key; /* SubjectPublicKeyInfo */
    struct bytes envelope;
};

/* See lib/protocol/share/share_keys.h. */
struct guest_share {
    struct bytes service; /* SubjectPublicKeyInfo; empty if the VM has no share */
    struct bytes envelope;
    struct bytes policy; /* a valid LaunchPolicy that requires closed hosts */
};

struct vm_machine {
    uint64_t memory_size; /* bytes; 0: the image's */
    uint32_t vcpu_count;  /* 0: the image's */
    uint32_t options;     /* a set of enum machine_option */
};
/* Whether it has an option that release 0.3 lacks, and so belongs in the signed request. */
static inline bool vm_machine_is_signed(const struct vm_machine *machine)
{
    return (machine->options & ~(uint32_t)MACHINE_VTPM) != 0;
}

struct guest_setup {
    unsigned owner_count; /* cust_sign, then the second key if there is one */
    struct guest_owner owners[GUEST_OWNER_COUNT_MAX];
    struct bytes image_key, boot_data; /* boxes */
    unsigned network_count;            /* a card on each */
    char networks[GUEST_CARD_COUNT_MAX][NAME_LENGTH_MAX + 1];
    char allow[FIREWALL_TEXT_LENGTH_MAX + 1]; /* as firewall_show() writes it */
    uint64_t disk_size;                       /* bytes, as the guest sees it; 0: not known */
    bool disk_lasts;                          /* then disk_size_is_good(disk_size) */
    struct vm_machine machine;                /* zeroes unless vm_machine_is_signed() */
    struct guest_share share;
};
/* `setup` may be NULL. */
static inline bool guest_setup_has_share(const struct guest_setup *setup)
{
    return setup && setup->share.service.size > 0;
}
/* Of one on the heap; NULL is ignored. */
void guest_setup_free(struct guest_setup *setup);
DEFINE_OWN_POINTER(guest_setup, guest_setup_free)

/* What the customer seals into it. */
struct guest_secrets {
    struct digest vm;
    struct view nonce, key; /* n_U, K_VM */
    struct view image_key;  /* of vm_image_key() */
    struct view boot_data;  /* of boot_data_build() */
    unsigned owner_count;
    const struct public_key *owners[GUEST_OWNER_COUNT_MAX];
};

struct guest_entropy {
    uint8_t envelopes[GUEST_OWNER_COUNT_MAX][HPKE_ENTROPY_SIZE];
    uint8_t image_key[AEAD_NONCE_SIZE], boot_data[AEAD_NONCE_SIZE];
};

/* Fills in owners and boxes. entropy: fresh. */
WARN_UNUSED enum status guest_setup_seal(struct guest_setup *setup,
                                         const struct guest_secrets *secrets,
                                         const struct scope *scope,
                                         const struct guest_entropy *entropy);

/*
 * n_U and K_VM, for an owner. Anybody can make an envelope: they count only once the request is
 * authenticated (launch_request_authenticate()). Refusals: NOT_AUTHORIZED (the key is no owner's),
 * TICKET (it does not open).
 */
WARN_UNUSED enum status guest_setup_open(const struct guest_setup *setup, const struct scope *scope,
                                         const struct digest *vm, const struct private_key *owner,
                                         struct vm_secret *ret_secret, struct refusal *refusal);

/* Whether this is the K_VM of the VM whose authenticated request has this setup. No other key opens
 * what the customer has sealed into it. STATUS_UNTRUSTED. */
WARN_UNUSED enum status guest_setup_check_key(const struct guest_setup *setup,
                                              const struct digest *vm, struct view key);

#endif
