/*
 * What a key of the ETE has signed, in a file beside it (KEY.ledger): so that it never signs two
 * different manifests of one version, two seeds for one epoch, or two recoveries into one era. It
 * is written before the signature leaves the program.
 */
#ifndef TCCP_CLI_LEDGER_H
#define TCCP_CLI_LEDGER_H

#include "cli/common/cli.h"

enum { LEDGER_SIZE_MAX = 1 << 20 };

enum ledger_kind {
    LEDGER_MANIFEST,
    LEDGER_ENDORSEMENT,
    LEDGER_RECOVERY,
    LEDGER_CLOSED, /* the seed of an epoch whose members the key has stated to be closed */
    /* Policies that the key has approved in an epoch, with and without the checks of
     * cli/perimeter/closed_review.h. An epoch can have many of these. */
    LEDGER_CHECKED,
    LEDGER_UNCHECKED,
    /* These belong to cli/perimeter/tpm_review.h. */
    LEDGER_LOCKED,   /* the oldest succession whose endorsement shows that an epoch has begun */
    LEDGER_VERIFIED, /* the seed of an epoch that only members with genuine TPMs can run */
    LEDGER_PROBE,    /* a probe of `ete verify`, with the EK and AK to which it was locked */
    /* A member that has confirmed a manifest (cli/perimeter/confirmations.h). */
    LEDGER_CONFIRMED,
    /* A second one of a number is only warned of. A mistaken succession could otherwise never be
     * corrected, because its number cannot be skipped. */
    LEDGER_SUCCESSION,
    /* These belong to cli/perimeter/strict_rules.h. */
    LEDGER_STRICT,  /* a manifest of this epoch that the key has stated to be strict */
    LEDGER_LAPSED,  /* one for which it has stated the lapse */
    LEDGER_PINNED,  /* a succession that all images of such a manifest have pinned */
    LEDGER_MEMBER,  /* a member that may have this epoch's seed */
    LEDGER_BOOT,    /* a PCR value that members were allowed since the withdrawal of this number */
    LEDGER_RETIRED, /* a member that has no copy of the seed from before that withdrawal */
};

/* The text is empty if the key has no ledger yet. */
enum exit_code ledger_load(const struct cli *cli, const char *key_path, struct bytes *ret_text);
/* Reads on to the next entry of this kind and number. A damaged digest reads as zero. */
bool ledger_next(struct reader *text, enum ledger_kind kind, uint64_t number,
                 struct digest *ret_what);
/* With NULL for `what`, any entry of this kind and number counts. */
bool ledger_has(struct view text, enum ledger_kind kind, uint64_t number,
                const struct digest *what);
/* Whether there is an entry of this kind, with any number. */
bool ledger_has_kind(struct view text, enum ledger_kind kind);

/* Whether the key has ever signed a statement on strict mode. */
static inline bool ledger_has_strict_mode(struct view text)
{
    return ledger_has_kind(text, LEDGER_STRICT) || ledger_has_kind(text, LEDGER_LAPSED);
}

/* The highest number of this kind, or 0. */
uint64_t ledger_highest(struct view text, enum ledger_kind kind);

/* Notes that the key signs `what` under this number (version, epoch, era); the same again is fine.
 * Reports a refusal where it signed something else under it. */
enum exit_code ledger_note(const struct cli *cli, const char *key_path, enum ledger_kind kind,
                           uint64_t number, const struct digest *what);

#endif
