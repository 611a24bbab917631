#include "lib/client/vm/vm_protection.h"

#include "lib/protocol/vm/launch_request.h"

static const struct {
    const char *code, *word, *word_with_share;
} levels[] = {
    [PROTECTION_UNVERIFIED] = {"unverified", "unverified", "key share"},
    [PROTECTION_FAILED] = {"failed", "PROOF FAILED"},
    [PROTECTION_DEVELOPMENT] = {"development", "root can read"},
    [PROTECTION_ORDINARY] = {"ordinary", "root can read"},
    [PROTECTION_CLOSED] = {"closed", "closed hosts", "closed, share"},
    [PROTECTION_STRICT] = {"strict", "strict", "strict, share"},
};

static const struct {
    const char *code, *reason;
} gaps[] = {
    [PROTECTION_GAP_NO_KEY] = {"no-key", "only an owner with its key can check that"},
    [PROTECTION_GAP_OLD_FORMAT] = {"old-format", "a VM of format 1 needs its launch record"},
    [PROTECTION_GAP_NOT_RUNNING] = {"not-running", "only a running VM has a proof"},
    [PROTECTION_GAP_NO_PROOF] = {"no-proof", "there is no proof of its current run yet"},
    [PROTECTION_GAP_MANIFEST_EXPIRED] = {"manifest-expired",
                                         "the perimeter's manifest has expired"},
};

struct vm_protection vm_protection_of_verdict(const struct launch_verdict *verdict)
{
    const struct launch_report *report = &verdict->report;
    struct vm_protection protection = {
        .level = PROTECTION_ORDINARY,
        .has_share = verdict->has_share,
        .generation = report->fields.generation,
        .is_rescue = !digest_is_zero(&report->fields.rescue_image),
    };

    if (report->development) {
        protection.level = PROTECTION_DEVELOPMENT;
    } else if (report->closed_hosts) {
        protection.level = report->strict ? PROTECTION_STRICT : PROTECTION_CLOSED;
        protection.is_dedicated = report->fields.is_dedicated;
    }
    return protection;
}

bool vm_protection_is_protected(const struct vm_protection *protection)
{
    return protection->level == PROTECTION_CLOSED || protection->level == PROTECTION_STRICT;
}

const char *vm_protection_word(const struct vm_protection *protection)
{
    const char *with_share = levels[protection->level].word_with_share;

    return protection->has_share && with_share ? with_share : levels[protection->level].word;
}

const char *vm_protection_code(const struct vm_protection *protection)
{
    return levels[protection->level].code;
}

const char *vm_protection_gap_code(const struct vm_protection *protection)
{
    return protection->level == PROTECTION_UNVERIFIED ? gaps[protection->gap].code : NULL;
}

static struct phrase hosts_sentence(const struct vm_protection *protection, const char *name)
{
    const bool is_past = protection->has_ended || protection->is_saved;
    const char *runs = is_past ? "ran" : "runs";
    const char *rescue = protection->is_rescue ? " a rescue image" : "";
    const char *when = protection->has_ended ? "When last verified, " : "";

    /* The name of an unverified VM is the coordinator's word, and must not hide the rest. */
    if (!protocol_text_good(name, REQUEST_NAME_LENGTH_MAX)) {
        name = "this VM";
    }
    switch (protection->level) {
    case PROTECTION_STRICT:
        return phrase_of("%s%s %s%s on closed hosts in strict mode: their operator %s read it.",
                         when, name, runs, rescue, is_past ? "could not" : "cannot");
    case PROTECTION_CLOSED:
        /* Outside strict mode, the threat model's known gaps forbid a plain "cannot". */
        return phrase_of("%s%s %s%s on closed hosts, which are built to keep their operator out.",
                         when, name, runs, rescue);
    case PROTECTION_ORDINARY:
        /* The VM may be on a closed host, but nothing has kept its key from the others. */
        return phrase_of("%s is not proved to be on closed hosts: assume that root on its hosts "
                         "can read it.",
                         name);
    case PROTECTION_DEVELOPMENT:
        return phrase_of("%s is in a development perimeter: root on its hosts can read it.", name);
    case PROTECTION_FAILED:
        return phrase_of("%s FAILED verification: assume that others can read it.", name);
    case PROTECTION_UNVERIFIED:
        break;
    }
    return phrase_of("Who can read %s is not verified: %s.", name, gaps[protection->gap].reason);
}

struct phrase vm_protection_sentence(const struct vm_protection *protection, const char *name)
{
    return phrase_of("%s%s%s", hosts_sentence(protection, name).text,
                     protection->is_dedicated ? " No other customer's VM has shared its node." : "",
                     protection->has_share
                         ? " With its key share, the coordinator alone cannot open this VM."
                         : "");
}
