/*
 * The TPM of this machine: the only door to tss2 (TCG Feature API and ESYS, TPM 2.0 Library parts 1
 * to 3). The agent and a coordinator's member share it.
 *
 * Every call blocks, from a millisecond on a software TPM to seconds on a hardware one: call them
 * on a worker thread, never on an event loop. One `struct tpm` is used by one thread at a time.
 *
 * A command that the TPM puts off (TPM_RC_RETRY, YIELDED, TESTING, NV_RATE, NV_UNAVAILABLE) is
 * asked again with backoff, for at most TPM_RETRY_MS_MAX. Whatever else fails returns STATUS_TPM,
 * and tpm_failure() has tss2's text for it. After STATUS_TPM the state of the connection is not
 * known (the TPM may have been reset, or be gone): close it and open it again.
 *
 * No call leaves a session or a transient object behind, on any path. Where the TPM's answer to a
 * command that makes one was lost, nobody knows its handle: it goes with the connection, at the
 * latest when the next one is made.
 *
 * Nothing but tss2's own log would be printed by tss2; it is silenced unless the environment says
 * TSS2_LOG.
 */
#ifndef TCCP_TPM_TPM_H
#define TCCP_TPM_TPM_H

#include "lib/attest/certificate_list.h"
#include "lib/attest/pcr_policy.h"
#include "lib/base/secret.h"
#include "lib/base/sha256.h"

enum {
    TPM_RETRY_MS_MAX = 5000,
    TPM_COMMAND_MS_MAX = 500, /* With slower commands, a registration runs out of time. */
    TPM_SLOW_EK_MS = 5000,    /* A key that takes this long is worth a write to NV memory. */
    TPM_FAILURE_SIZE = 192,   /* characters of tpm_failure() */
    TPM_EK_COUNT_MAX = 6,     /* one of each kind */
    TPM_SEALED_SECRET_SIZE_MAX = 128, /* What a TPM must be able to seal (part 2, MAX_SYM_DATA). */
    /* Of a policy that is as large as can be: 256 values for each of 24 PCRs. */
    TPM_SEALED_BLOB_SIZE_MAX = 200 * 1024,
};

struct tpm;

/*
 * Connects to the TPM that `tcti` names as tss2 does ("device:/dev/tpmrm0", "swtpm:path=/run/x/s"),
 * and makes the attestation key (AK): a restricted P-256 ECDSA-SHA256 primary of the endorsement
 * hierarchy. It has the same name at every open until the TPM is cleared, so nothing is stored.
 *
 * On a raw socket ("swtpm:", "mssim:") nobody else manages the TPM: it is started if it was not
 * (TPM2_Startup), and objects and sessions that a dead program left in its few slots are flushed.
 * A device is the platform's to start and the resource manager's to share: neither is done there.
 *
 * STATUS_MALFORMED when `tcti` is nothing that tcti.h takes, STATUS_NOT_FOUND when there is no TPM
 * there, STATUS_UNSUPPORTED when its SHA-256 bank of PCRs is off, STATUS_DENIED when its
 * endorsement hierarchy wants a password, STATUS_TPM otherwise.
 *
 * tpm_new() only checks the name, and tpm_connect() does the rest, on a TPM that is not connected.
 * Failures are not logged: the owner reports them.
 */
WARN_UNUSED enum status tpm_new(const char *tcti, struct tpm **ret_tpm);
WARN_UNUSED enum status tpm_connect(struct tpm *tpm);
/* Flushes what it holds and disconnects. */
void tpm_close(struct tpm *tpm);
DEFINE_OWN_POINTER(tpm, tpm_close)

/* Idempotent. Only tpm_connect() and tpm_close() may follow. */
void tpm_disconnect(struct tpm *tpm);
bool tpm_is_connected(const struct tpm *tpm);
/* What failed first since the last tpm_connect(), "Quote: ...", one line; "" when nothing did. A
 * call can succeed and yet have failed to tidy up: what it left goes with the connection. */
const char *tpm_failure(const struct tpm *tpm);
/* What an administrator can do about it, static; "" when there is no more to say. */
const char *tpm_failure_hint(const struct tpm *tpm);

/* STATUS_DENIED if the owner hierarchy, which members need, has a password or is switched off. */
WARN_UNUSED enum status tpm_require_owner(struct tpm *tpm);

/* What the TPM has taken so far, in milliseconds. 0: not measured. */
struct tpm_times {
    unsigned command_ms; /* the quickest trivial command */
    unsigned quote_ms;   /* the latest quote, with its PCR values */
    unsigned counter_ms; /* the latest increment of a counter */
    unsigned ek_ms;      /* the latest endorsement key that it made */
};
struct tpm_times tpm_times(const struct tpm *tpm);

/* on_answer runs between the commands of a call. It may use the counters, and nothing else. */
void tpm_watch(struct tpm *tpm, void (*on_answer)(void *argument), void *argument);

/* From now on, an RSA endorsement key that is slow to make is stored in the TPM for good. */
void tpm_allow_persistence(struct tpm *tpm);

/* An endorsement key (EK). */
struct tpm_ek {
    const char *kind;         /* for people: "P-256" */
    struct bytes certificate; /* DER */
    struct bytes issuers;     /* CAs above it, as far as they are known: DER, one after the other */
    struct bytes public_area; /* TPMT_PUBLIC */
    struct bytes name;        /* nameAlg (u16), then the digest of the public area: part 1, 16 */
    struct bytes template;    /* TPMT_PUBLIC from which the TPM makes it */
};

/* Who this TPM is. All of it is public. */
struct tpm_identity {
    size_t ek_count;                     /* at least 1 */
    struct tpm_ek eks[TPM_EK_COUNT_MAX]; /* a manifest may name any; a new one takes the first */
    struct bytes ak_public;              /* TPMT_PUBLIC of the attestation key */
    struct bytes ak_name;
};

/*
 * Finds the endorsement keys (TCG EK Credential Profile) that have a certificate, in the order
 * P-256, P-384, RSA-2048, RSA-3072, with the templates, nonces and CAs that the manufacturer left
 * in NV memory. `given` (may be NULL) are certificates from elsewhere: of its keys, which count
 * before those in the TPM, and of CAs. A key that does not fit its certificate in the TPM comes
 * last, for the verifier to refuse.
 *
 * STATUS_NOT_FOUND: no key has a certificate. STATUS_CONFLICT: keys are given, and none is its own.
 */
WARN_UNUSED enum status tpm_identity(struct tpm *tpm, const struct certificate_list *given,
                                     struct tpm_identity *ret_identity);
void tpm_identity_free(struct tpm_identity *identity);
DEFINE_OWN_VALUE(tpm_identity, tpm_identity_free)
/* Its endorsement key of this name, or NULL. */
const struct tpm_ek *tpm_identity_ek(const struct tpm_identity *identity, struct view name);

/*
 * The name of the attestation key alone. It tells one TPM from another as well as all of the
 * identity does, because both keys come from the seed of the endorsement hierarchy; and the
 * endorsement key, which may be RSA and take a hardware TPM tens of seconds, is not made for it.
 */
WARN_UNUSED enum status tpm_ak_name(struct tpm *tpm, struct bytes *ret_name);

/* Which boot of the TPM this is: the counts that its quotes have, unsigned. Either grows when the
 * TPM is reset, with its host or without. */
struct tpm_boot {
    uint32_t reset_count, restart_count;
};
WARN_UNUSED enum status tpm_boot(struct tpm *tpm, struct tpm_boot *ret_boot);
static inline bool tpm_boot_equal(const struct tpm_boot *left, const struct tpm_boot *right)
{
    return left->reset_count == right->reset_count && left->restart_count == right->restart_count;
}

/*
 * TPM2_ActivateCredential: opens a credential that was made for an endorsement key of
 * tpm_identity() and the name of our attestation key. `blob` is the content of a TPM2B_ID_OBJECT,
 * `encrypted_secret` that of a TPM2B_ENCRYPTED_SECRET, both without the outer length. The secret
 * comes back over a salted session and encrypted, so that the wire to the TPM does not carry it.
 * STATUS_REFUSED when the credential is not for this pair of keys, or is malformed.
 */
WARN_UNUSED enum status tpm_activate_credential(struct tpm *tpm, const struct tpm_ek *ek,
                                                struct view blob, struct view encrypted_secret,
                                                struct secret *ret_secret);

/*
 * TPM2_Quote with the attestation key, over the SHA-256 bank. Bit n of `pcr_mask` stands for PCR n;
 * at least one, none above 23. Results are a marshalled TPMS_ATTEST and TPMT_SIGNATURE.
 */
WARN_UNUSED enum status tpm_quote(struct tpm *tpm, const struct digest *qualifying,
                                  uint32_t pcr_mask, struct bytes *ret_attest,
                                  struct bytes *ret_signature);

/*
 * The values of the SHA-256 bank's PCRs in the mask, 32 bytes each, in ascending order. They are
 * not read in one go: a PCR may be extended in between (then they do not hash to a quote's
 * pcrDigest).
 */
WARN_UNUSED enum status tpm_pcr_read(struct tpm *tpm, uint32_t pcr_mask, struct bytes *ret_values);

/* Extends a PCR of the SHA-256 bank. */
WARN_UNUSED enum status tpm_pcr_extend(struct tpm *tpm, uint32_t pcr, const struct digest *digest);

/* Allows the present value of each PCR in the mask. */
WARN_UNUSED enum status tpm_pcr_allow_present(struct tpm *tpm, uint32_t pcr_mask,
                                              struct pcr_policy *pcrs);

/*
 * Seals a secret of 1 to TPM_SEALED_SECRET_SIZE_MAX bytes to this TPM and to every combination of
 * the values that `pcrs` allows its PCRs (a keyed-hash object under the P-256 storage root key of
 * the owner hierarchy; what else `pcrs` asks for does not matter). The blob is public: it opens
 * only in this TPM, and only while each of those PCRs has one of its values. The secret travels
 * over salted, encrypted sessions. STATUS_TOO_LARGE for a longer secret, STATUS_REFUSED where
 * nothing is allowed.
 */
WARN_UNUSED enum status tpm_seal(struct tpm *tpm, const struct secret *secret,
                                 const struct pcr_policy *pcrs, struct bytes *ret_blob);
/* The same, but the blob also opens only while the seal counter, which must exist, is at most
 * `limit`. A limit of 0 means none. Releases before 0.4 cannot read a blob with a limit. */
WARN_UNUSED enum status tpm_seal_until(struct tpm *tpm, const struct secret *secret,
                                       const struct pcr_policy *pcrs, uint64_t limit,
                                       struct bytes *ret_blob);
/* Whether tpm_seal() with these PCRs would make the blob's policy again. */
bool tpm_is_sealed_to(struct view blob, const struct pcr_policy *pcrs);
/*
 * STATUS_REFUSED when a PCR has another value, or the blob is of another TPM; STATUS_MALFORMED when
 * it is no blob of tpm_seal(), of this or of an earlier version. STATUS_EXPIRED when the seal
 * counter has passed the blob's limit, or was removed.
 */
WARN_UNUSED enum status tpm_unseal(struct tpm *tpm, struct view blob, struct secret *ret_secret);

/*
 * A number that only grows, whatever the owner of this machine does: a counter in the TPM's NV
 * memory. Each raise wears that memory, which stands some ten thousand at least: for rare events.
 * tpm_counter_read(): STATUS_NOT_FOUND while there is none. tpm_counter_raise() makes it first,
 * where there is none; it begins above all that this TPM ever had. STATUS_UNSUPPORTED, logged: the
 * TPM keeps none for us. A raise saves one command if ret_value is NULL.
 */
WARN_UNUSED enum status tpm_counter_read(struct tpm *tpm, uint64_t *ret_value);
WARN_UNUSED enum status tpm_counter_raise(struct tpm *tpm, uint64_t *ret_value);
/* The same for the seal counter, which is a second one. */
WARN_UNUSED enum status tpm_seal_counter_read(struct tpm *tpm, uint64_t *ret_value);
WARN_UNUSED enum status tpm_seal_counter_raise(struct tpm *tpm, uint64_t *ret_value);

#endif
