/*
 * The coordinator's order to a node, with the VM's key inside (docs/internals/protocol.md, section
 * 4, steps 4 and 5; section 10).
 *
 *     sealed   = HPKE-Seal(tk_kem, info = sealing_info(SEALING_ORDER), aad = the header's bytes,
 *                          SecretBody {n_U, K_VM, policy})
 *     order    = SignedMessage by tc_sign of LaunchOrder {header, sealed, manifest, location,
 * guest} header   = OrderHeader {order, vm, node, registration, generation, image, pseudonym,
 * purpose, migration, start_generation}
 */
#ifndef TCCP_PROTOCOL_LAUNCH_ORDER_H
#define TCCP_PROTOCOL_LAUNCH_ORDER_H

#include "lib/protocol/disk/second_disk_order.h"
#include "lib/protocol/vm/guest_machine.h"
#include "lib/protocol/vm/policy_change.h"
#include "lib/protocol/vm/rescue_boot.h"

enum {
    ORDER_ID_SIZE = 16,
    NODE_PSEUDONYM_SIZE = 16,
    NODE_IDENTITY_SIZE_MAX = 66, /* a TPM name: nameAlg and at most SHA-512 */
};

enum order_purpose { ORDER_LAUNCH, ORDER_READOPT, ORDER_MIGRATE };

struct order_header {
    uint8_t order[ORDER_ID_SIZE]; /* fresh */
    struct digest vm;
    uint8_t node[NODE_IDENTITY_SIZE_MAX]; /* TPM name of the EK */
    size_t node_size;
    uint64_t registration, generation; /* not 0 */
    struct digest image;               /* H(manifest) */
    uint8_t pseudonym[NODE_PSEUDONYM_SIZE];
    enum order_purpose purpose;
    uint64_t migration; /* ORDER_MIGRATE only; else 0 */
    /* At which the VM was last started from its image: its overlay's key and name are of this. Not
     * 0, and not above `generation`. */
    uint64_t start_generation;
};

/* What an order has besides for a VM of guest version 2. */
struct guest_order {
    struct view request; /* the customer's, signed */
    unsigned card_count;
    struct guest_card cards[GUEST_CARD_COUNT_MAX];
    const char *allow; /* a firewall's text */
    uint64_t allow_number;
    const struct disk_order *disk;          /* NULL: its disk does not last */
    uint32_t vcpu_count;                    /* 0: the manifest's */
    uint64_t memory_size;                   /* bytes; likewise */
    struct second_disk_orders second_disks; /* only with `disk` */
    unsigned version;                       /* the guest version; 0 means 2 */
    uint64_t epoch;                         /* of the request; 0: the order's */
    struct view vtpm_secret;                /* of vtpm_secret_seal(); empty: it has no vTPM */
    struct view policy_change;              /* an owner's latest, signed; empty: there is none */
    struct view owner_list;                 /* empty: there is none */
    struct view rescue; /* of rescue_boot_make(); empty: it boots its own disk */
};

/* The same as a node reads it. The request is believed after launch_order_open(). */
struct ordered_guest {
    struct launch_request request; /* has a GuestSetup */
    uint64_t epoch;                /* in which the request was signed */
    unsigned version;              /* the guest version, from 2 to GUEST_VERSION_LATEST */
    uint32_t options;              /* a set of enum machine_option */
    unsigned card_count;
    struct guest_card cards[GUEST_CARD_COUNT_MAX];
    struct firewall firewall;
    uint64_t allow_number;
    struct disk_order disk;                 /* where the request says that it lasts */
    struct second_disk_orders second_disks; /* only then; their boxes say whose they are */
    struct bytes vtpm_secret;               /* for vtpm_secret_open() */
    struct policy_change change;            /* believed together with the request */
    struct bytes owner_list;                /* likewise */
    struct rescue_boot rescue;              /* likewise */
};

struct order_content {
    struct order_header header;
    struct view nonce, key, policy; /* of the opened ticket */
    struct view image_manifest;
    const char *image_location;
    const struct guest_order *guest; /* NULL: of guest version 1 */
    /* A node that has not reported `checks_cpu` refuses an order with either of these. */
    struct view cpu; /* that the guest had, if it continues from its memory; may be empty */
    bool report_cpu;
};

/* tk_kem: of the very registration that header.registration names. entropy: fresh. */
WARN_UNUSED enum status launch_order_make(const struct order_content *content,
                                          const struct scope *scope, struct view tk_kem,
                                          const struct signer *tc_sign,
                                          const uint8_t entropy[HPKE_ENTROPY_SIZE],
                                          struct bytes *ret_order);

/* An order whose signature held, and which is for this node. */
struct launch_order {
    struct order_header header;
    struct bytes header_bytes, sealed, manifest_bytes;
    struct image_manifest manifest; /* with the CPUs and memory that the order names */
    char image_location[REQUEST_LOCATION_LENGTH_MAX + 1];
    struct digest digest;        /* H(order), for Launched */
    struct ordered_guest *guest; /* NULL: of guest version 1 */
    struct bytes cpu;            /* empty, or a valid description */
    bool report_cpu;
};
void launch_order_free(struct launch_order *order);
DEFINE_OWN_VALUE(launch_order, launch_order_free)
/* It points into the order, and lacks the token port, which depends on the sealed policy. */
struct guest_machine launch_order_machine(const struct launch_order *order);
/* NULL unless the order is for a rescue boot. Its manifest then describes that machine. */
const struct rescue_boot *launch_order_rescue(const struct launch_order *order);

/* Who we are. */
struct order_expectation {
    struct scope scope;
    const struct public_key *tc_sign;
    struct view node; /* TPM name of our EK */
    uint64_t registration;
};

/*
 * Refusals: MALFORMED, BAD_SIGNATURE; ORDER (for another node, or the manifest is not the one that
 * the header names, or cards, disk or options not those that the customer asked for); REGISTRATION
 * (not our present one). Even a refused order sets header.vm, for the log, if it is signed.
 */
WARN_UNUSED enum status launch_order_check(struct view bytes,
                                           const struct order_expectation *expectation,
                                           struct launch_order *ret_order, struct refusal *refusal);

/*
 * Opens the sealed part. generation_seen: the highest that this node (its launcher) saw for the VM,
 * 0 for none; an order of a lower one is refused (GENERATION). ORDER when it does not open. The
 * policy's bytes are the secret's body. The customer's request, where the order has one, is
 * authenticated (launch_request_authenticate()). So is an owner's change, whose policy then
 * replaces the sealed one, and a rescue boot (NOT_AUTHORIZED).
 *
 * SHARE-4: the key has opened a blob of that request (ORDER). For a VM with a share, the secret's
 * key is empty until launch_order_join(), which then makes the checks that need it. The policy of
 * such a VM is always one that an owner has signed.
 */
WARN_UNUSED enum status launch_order_open(const struct launch_order *order,
                                          const struct scope *scope, uint64_t generation_seen,
                                          const struct private_key *tk_kem,
                                          struct vm_secret *ret_secret,
                                          struct launch_policy *ret_policy,
                                          struct refusal *refusal);

static inline bool launch_order_has_share(const struct launch_order *order)
{
    return order->guest && guest_setup_has_share(order->guest->request.guest);
}
/* Completes the key in a secret from launch_order_open(). After a failure, the secret is as it was.
 * STATUS_UNTRUSTED: the share, or the order's part of the key, is not this VM's. A refusal is about
 * the rescue boot, and shows that both parts were right. */
WARN_UNUSED enum status launch_order_join(const struct launch_order *order, struct view share,
                                          struct vm_secret *secret, struct refusal *refusal);

#endif
