/*
 * When a thing that one look has seen becomes a finding. An honest kernel always has something in
 * transit, and lists change while they are walked; stopping the guest would not help, since those
 * states are real and need time to pass. So, for each check:
 *
 *   - What it sees up to its first complete look is suspect. Later things wait for the next scan.
 *   - A complete look that does not see a suspect thing clears it.
 *   - What SUSPICION_FIRM_LOOKS looks have seen, with no excuse, is a finding.
 *   - What is still there when the scan ends is `unsettled`: not healthy, and no accusation.
 */
#ifndef TCCP_SCAN_SUSPICION_H
#define TCCP_SCAN_SUSPICION_H

#include "lib/health/finding.h"

#include <stdint.h>

enum {
    SUSPICION_FIRM_LOOKS = 16,
    SUSPICION_SLOW_LOOKS = 32, /* of those that a scan may take */
    SUSPICION_COUNT_MAX = 32,  /* of one check */
};

enum suspicion_kind {
    SUSPICION_FIRM,
    /* An honest kernel shows this for a while, and does not say so: a finding if it lasts until the
     * scan ends, and SUSPICION_SLOW_LOOKS looks have seen it. */
    SUSPICION_SLOW,
    /* The kernel says that it is at work on this. A rootkit can say so too. */
    SUSPICION_EXCUSED,
};

struct suspicion {
    struct finding_item item;
    uint64_t key; /* with the finding, what makes it the same in the next look */
    enum suspicion_kind kind;
    unsigned looks, firm_looks;
};

/* What one check has seen in one look. All zeroes: nothing, in a complete look. */
struct scan_sighting {
    bool is_incomplete;
    unsigned count;
    struct suspicion items[SUSPICION_COUNT_MAX];
    struct health_findings listed; /* what accuses nobody, and needs no second look */
};
/* Room for its subject; NULL where it is there already, or there is no room, which makes the look
 * incomplete. */
char *sighting_add(struct scan_sighting *sighting, enum health_finding finding,
                   enum suspicion_kind kind, uint64_t key);

/* What one check has seen in a scan so far. All zeroes: it has not looked. */
struct suspicions {
    bool is_closed; /* it has had a complete look */
    struct scan_sighting kept;
};
/* Applies the rule above to one more look. */
void suspicions_take(struct suspicions *suspicions, const struct scan_sighting *sighting);

struct suspicion_state {
    bool is_pending;  /* another look would tell more */
    bool is_pressing; /* ... about something that is firm */
    bool is_imminent; /* ... and may confirm an accusation */
    bool is_guilty;   /* an accusation is confirmed */
};
/* Adds what holds for these to `state`. */
void suspicions_judge(const struct suspicions *suspicions, struct suspicion_state *state);

enum suspicion_end {
    SUSPICION_END_EARLY,  /* nothing is pending, the steps are used up, or the guest was starved */
    SUSPICION_END_GUILTY, /* the guest stands accused anyway */
    SUSPICION_END_LATE,   /* all looks are taken */
};
/* Adds the findings. `what` names the check where it never had a complete look. */
void suspicions_conclude(const struct suspicions *suspicions, enum suspicion_end end,
                         const char *what, struct health_findings *findings);

#endif
