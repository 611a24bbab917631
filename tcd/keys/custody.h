/*
 * The cluster's seed at rest (docs/internals/protocol.md, section 2): sealed to this member's TPM
 * and to every boot that the manifest allows members, so that a reboot into the next approved one
 * finds it. With a manifest that allows others it is sealed anew.
 *
 * A closed member also retires the copies that it sealed for earlier manifests (ADR 179), with
 * these invariants:
 * - The seal counter is raised only after a copy that survives the raise is durable.
 * - No copy has a limit of more than the counter plus one, so two raises retire every earlier copy.
 * - A seed from a copy with a limit is never sealed without one, nor for an earlier manifest. The
 *   member knows these terms from inside the seal, because the operator can replace the record.
 */
#ifndef TCCP_TCD_CUSTODY_H
#define TCCP_TCD_CUSTODY_H

#include "lib/attester/host.h"
#include "tcd/keys/keyring.h"
#include "tcd/keys/member_drive.h"

/* Where the seed is kept. What it points to has to outlive the host. */
struct custody {
    struct host *host;
    const struct keyring *keyring;
    const char *state_directory;
    const char *member;         /* for the log */
    struct member_drive *drive; /* NULL on an ordinary member */
};

/* What the TPM has to seal a seed, through its troubles. */
enum { CUSTODY_TIMEOUT_MS = 120 * 1000 };

/* Whether the manifest has the seed's perimeter and epoch. A seed is sealed under no other one,
 * because another epoch may allow boots that must never see it. */
bool custody_is_in_scope(const struct authority *authority, const struct manifest *manifest);

/* For a member that begins anew: makes the log's folder, with a number that no older one has, and
 * seals the seed into the state directory. On the TPM's thread. As authority_store(). */
WARN_UNUSED enum status custody_keep(const struct custody *custody,
                                     const struct authority *authority,
                                     const struct manifest *manifest, struct tpm *tpm);
/* Only seals the seed into the state directory. Blocks on the TPM. */
WARN_UNUSED enum status custody_store(const struct custody *custody,
                                      const struct authority *authority,
                                      const struct manifest *manifest, struct tpm *tpm);
/* For a closed member that has just made or received the seed: seals it into this record, and
 * writes that. Blocks on the TPM. */
WARN_UNUSED enum status custody_keep_record(const struct custody *custody,
                                            const struct authority *authority,
                                            const struct manifest *manifest, struct tpm *tpm,
                                            struct seed_record record);
/* As authority_load(), from wherever this member keeps its seed. */
WARN_UNUSED enum status custody_load(const struct custody *custody, const struct scope *scope,
                                     struct tpm *tpm, struct authority **ret_authority);
/* The same at a start, for the seed that the member will run with: it also adopts the seed's terms.
 */
WARN_UNUSED enum status custody_resume(const struct custody *custody, const struct scope *scope,
                                       struct tpm *tpm, struct authority **ret_authority);
/* Refuses, naming the PCR, unless the manifest allows members the boot that the TPM has measured.
 * Blocks on the TPM. */
WARN_UNUSED enum status custody_check_boot(const struct manifest *manifest, struct tpm *tpm,
                                           struct refusal *ret_refusal);
/*
 * These documents are in force, or the command level rose: seals the seed anew where they ask for
 * it, as soon as the TPM can. At LEVEL_FIRST an ordinary member's stays as it is: the first release
 * opens only what it sealed itself, and there may be a way back to it. For the same reason, a seed
 * that release 0.3 has sealed gets a limit only at LEVEL_SEAL_COUNTER.
 */
void custody_follow(const struct custody *custody, uint32_t level, struct in_force *in_force);

#endif
