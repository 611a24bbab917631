/*
 * Two of three key holders sign manifests that the operator drafts freely (cli/inventory/allowance.h and
 * cli/perimeter/predecessor_review.h).
 *
 * Claims:
 * - Whatever a manifest allows was supplied by each of its signers, and their screens say that it is allowed.
 * - What a complete manifest has withdrawn returns only in a manifest one of whose signers has restored it since.
 *
 * The rules treat each image, firmware, TPM and CA on its own. So the model follows one entry of any kind, and a
 * manifest is a version with one bit that says whether it allows that entry. The operator gives any manifest to any
 * key, in any order. Holders are honest but confirm every screen, and they add and restore entries at any time.
 *
 * The environment variable WITHOUT names a rule to leave out, so that one verifier serves all variants.
 */
#define KEYS 3
#ifndef VERSIONS
#define VERSIONS 3
#endif

#define DERIVATION 1  /* Nothing counts because it was checked earlier, as it did in the ledger of 0.4. */
#define FIRMWARE 2    /* The firmware's PCRs are derived from the inventory, */
#define TPMS 3        /* and so are TPMs and their CAs. */
#define OWN_BASE 4    /* The screen compares with the key's own last manifest, and not with the operator's. */
#define WITHDRAWAL 5  /* What the key's last manifest allowed and its next one does not is refused from then on. */
#define STAYS 6       /* Adding a withdrawn entry again does not restore it. */
#define MAJORITY 7    /* Any two groups of signers have a key in common. */
#define NO_RIVAL 8    /* A key signs one manifest of each version. */
#define PREDECESSOR 9 /* A key also heeds the withdrawals of the manifest before, which it may have skipped. */
#define COMPLETE 10   /* That manifest has all its signatures, */
#define ADJACENT 11   /* and no version lies between the two, or only an unused one. */
#define ORDER 12      /* A key signs no version below its last one. */
#define NO_PROBE 13   /* This is no rule. Its variant shows that a restored entry can return. */
#define rule(name) (without != name)

#define IMAGE 0
#define FIRMWARE_VALUE 1
#define TPM_OR_CA 2
#define is_examined (kind == IMAGE || kind == FIRMWARE_VALUE && rule(FIRMWARE) || kind == TPM_OR_CA && rule(TPMS))

byte without, kind;

/* The set of keys that have signed each manifest. Version 0 stands for the time before the first one. */
byte signatures[2 * (VERSIONS + 1)];
#define signers(n, bit) signatures[2 * (n) + (bit)]
#define is_complete(n, bit) ((signers(n, bit) & (rule(MAJORITY) -> signers(n, bit) - 1 : 7)) != 0)

/* What each key has stored. */
bool supplied[KEYS], last_allows[KEYS], checked[KEYS];
byte last_version[KEYS], withdrawn_in[KEYS];

/* Only the claims read these. */
bool believed[KEYS];       /* What the screens so far have told the holder about the key's last manifest. */
byte restored[KEYS];       /* The version of the latest withdrawal that the holder has ended. */
byte excuse[VERSIONS + 1]; /* The greatest of those among the signers of a manifest that allows the entry. */

hidden byte derived, shown, n, i, first_in, allowed_in, is_withdrawn;

/* The keys are alike, so they are numbered in the order of their first signatures. */
#define has_turn(k) (k == 0 || last_version[(k + KEYS - 1) % KEYS] != 0)

inline returns_check() {
    first_in = 0;
    allowed_in = 0;
    is_withdrawn = false;
    for (n : 1 .. VERSIONS) {
        if
        :: is_complete(n, 1) ->
           assert(!is_withdrawn || excuse[n] > allowed_in && rule(NO_PROBE));
           first_in = (first_in == 0 -> n : first_in);
           allowed_in = n;
           is_withdrawn = false
        :: else
        fi;
        is_withdrawn = is_withdrawn || first_in != 0 && first_in < n && is_complete(n, 0)
    }
}

inline withdraw(k, since) {
    withdrawn_in[k] = (last_allows[k] && rule(WITHDRAWAL) && withdrawn_in[k] == 0 -> since : withdrawn_in[k]);
    last_allows[k] = false;
    believed[k] = false
}

inline sign(k, allows, before_allows) {
    /* The screen has a line only for a change. Without one, the holder goes by the earlier screens. */
    shown = (derived != (rule(OWN_BASE) -> last_allows[k] : before_allows) -> derived : believed[k]);
    assert(shown == allows && (supplied[k] || !allows));

    signers(version, allows) = signers(version, allows) | 1 << k;
    checked[k] = checked[k] || allows && !rule(DERIVATION);
    excuse[version] = (allows && restored[k] > excuse[version] -> restored[k] : excuse[version]);
    if
    :: version >= last_version[k] ->
       if
       :: !derived -> withdraw(k, version)
       :: else
       fi;
       last_version[k] = version;
       last_allows[k] = derived;
       believed[k] = shown
    :: else
    fi;
    returns_check()
}

/* The operator shows the key a manifest as the one before. With ADJACENT, it can skip a version only if the other
 * holders confirm that nobody has signed that one, and that all have signed the one before. */
#define may_skip(bit) (!rule(ADJACENT) || (signers(version - 1, 0) | signers(version - 1, 1)) == 0 && \
                                              signers(version - 2, bit) == 7)
#define before(bit) (version == 1 || is_complete(version - 1, bit) || !may_skip(bit) -> version - 1 : version - 2)

inline review(k, allows, before_allows) {
    (signers(version, allows) >> k & 1) == 0 && ((signers(version, !allows) >> k & 1) == 0 || !rule(NO_RIVAL)) &&
    (version >= last_version[k] || !rule(ORDER)) &&
    (is_complete(before(before_allows), before_allows) || !rule(COMPLETE) || !rule(PREDECESSOR)) && has_turn(k) ->
    n = before(before_allows);
    if
    :: rule(PREDECESSOR) && n >= last_version[k] && !before_allows && allows -> withdraw(k, n)
    :: else
    fi;
    derived = allows && is_examined && !checked[k];
    if
    :: !derived || supplied[k] && withdrawn_in[k] == 0 -> sign(k, allows, before_allows)
    :: else
    fi
}

proctype approval(byte k; byte version) {
end:
    do
    :: d_step { review(k, 0, 0) }
    :: d_step { review(k, 0, 1) }
    :: d_step { review(k, 1, 0) }
    :: d_step { review(k, 1, 1) }
    od
}

proctype holder(byte k) {
end:
    do
    :: d_step { has_turn(k) -> supplied[k] = true; withdrawn_in[k] = (rule(STAYS) -> withdrawn_in[k] : 0) }
    :: d_step { withdrawn_in[k] != 0 -> restored[k] = withdrawn_in[k]; withdrawn_in[k] = 0 }
    od
}

init {
    c_code { now.without = atoi(getenv("WITHOUT")); };
    atomic {
        /* With all rules the kinds behave alike, so one of them stands for the others. */
        kind = (rule(FIRMWARE) -> (rule(TPMS) -> IMAGE : TPM_OR_CA) : FIRMWARE_VALUE);
        signers(0, 0) = 7;
        for (i : 0 .. KEYS - 1) {
            run holder(i);
            for (n : 1 .. VERSIONS) { run approval(i, n) }
        }
    }
}
