/*
 * The labels of a VM, and the document in which an owner signs them (docs/internals/protocol.md,
 * "Labels of a VM"). Pure.
 *
 * Invariants:
 * - A struct vm_labels holds only valid keys and values, sorted by key, and no key twice.
 * - A value may be any line of text, so whoever prints one must escape it for its destination.
 * - The document carries its signer's key. A valid signature therefore says who has signed it, and
 *   the caller must still decide whether that key may label the VM.
 */
#ifndef TCCP_PROTOCOL_VM_LABELS_H
#define TCCP_PROTOCOL_VM_LABELS_H

#include "lib/protocol/wire/signed_message.h"

/* The keys with which the EC2 endpoint marks its VMs begin like this. */
#define EC2_LABEL_PREFIX "tccp-ec2/"

enum {
    LABEL_COUNT_MAX = 50,
    LABEL_KEY_SIZE_MAX = 128,      /* bytes */
    LABEL_VALUE_SIZE_MAX = 256,    /* bytes */
    LABELS_TEXT_SIZE_MAX = 2048,   /* bytes, of all keys and values of a VM */
    SIGNED_LABELS_SIZE_MAX = 3584, /* bytes */
};

struct vm_label {
    char key[LABEL_KEY_SIZE_MAX + 1], value[LABEL_VALUE_SIZE_MAX + 1];
};

/* All zeroes is the empty set. */
struct vm_labels {
    unsigned count;
    struct vm_label items[LABEL_COUNT_MAX];
};

/* The value of a key, or NULL. */
const char *vm_labels_get(const struct vm_labels *labels, const char *key);
bool vm_labels_equal(const struct vm_labels *one, const struct vm_labels *other);
/* Adds the label, or replaces its value. Refusal: LIMIT, and then nothing has changed. */
WARN_UNUSED enum status vm_labels_put(struct vm_labels *labels, const struct vm_label *label,
                                      struct refusal *refusal);
/* A key that is absent is no error. */
void vm_labels_remove(struct vm_labels *labels, const char *key);

/* The forms in which people write a label. A set of them is a sum. */
enum label_form {
    LABEL_PAIR = 1,    /* KEY=VALUE */
    LABEL_KEY = 2,     /* KEY */
    LABEL_REMOVAL = 4, /* KEY- */
};
struct label_word {
    enum label_form form;
    struct vm_label label;
};
/* Accepts a pair, and the other `forms`. Refusal: MALFORMED, with a sentence for the user. */
WARN_UNUSED enum status label_word_parse(const char *text, unsigned forms,
                                         struct label_word *ret_word, struct refusal *refusal);
/* Whether the labels have the pair, or for the form LABEL_KEY the key. */
bool label_word_matches(const struct label_word *word, const struct vm_labels *labels);

struct signed_labels {
    struct digest vm;
    uint64_t number;
    struct digest signer; /* key id */
    struct digest digest; /* SHA-256 of the document */
    struct vm_labels labels;
};

/* The signature outlasts rotations, because it names no epoch. */
WARN_UNUSED enum status signed_labels_make(const struct digest *perimeter_id,
                                           const struct digest *vm, uint64_t number,
                                           const struct vm_labels *labels,
                                           const struct private_key *owner,
                                           struct bytes *ret_bytes);
/* Verifies nothing. No bytes give number 0 and no labels. Refusals: MALFORMED, TOO_LARGE. */
WARN_UNUSED enum status signed_labels_parse(struct view bytes, struct signed_labels *ret_document,
                                            struct refusal *refusal);
/* Also verifies that `signer` has signed them for this VM, and refuses no bytes. Further refusals:
 * BAD_SIGNATURE, NOT_AUTHORIZED. */
WARN_UNUSED enum status signed_labels_check(struct view bytes, const struct digest *perimeter_id,
                                            const struct digest *vm,
                                            struct signed_labels *ret_document,
                                            struct refusal *refusal);

#endif
