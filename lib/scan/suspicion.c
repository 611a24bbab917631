#include "lib/scan/suspicion.h"

#include <stddef.h>

static const struct suspicion *find(const struct scan_sighting *sighting,
                                    enum health_finding finding, uint64_t key)
{
    for (unsigned i = 0; i < sighting->count; i++) {
        if (sighting->items[i].item.finding == finding && sighting->items[i].key == key) {
            return &sighting->items[i];
        }
    }
    return NULL;
}

char *sighting_add(struct scan_sighting *sighting, enum health_finding finding,
                   enum suspicion_kind kind, uint64_t key)
{
    struct suspicion *added = sighting->items + sighting->count;

    if (find(sighting, finding, key)) {
        return NULL;
    }
    if (sighting->count == SUSPICION_COUNT_MAX) {
        sighting->is_incomplete = true;
        return NULL;
    }
    sighting->count++;
    *added = (struct suspicion){.item.finding = finding, .key = key, .kind = kind};
    return added->item.subject;
}

static struct suspicion seen_again(struct suspicion before, struct suspicion now)
{
    now.looks = before.looks + 1;
    now.firm_looks = before.firm_looks + (now.kind == SUSPICION_FIRM);
    return now;
}

void suspicions_take(struct suspicions *suspicions, const struct scan_sighting *sighting)
{
    struct scan_sighting *kept = &suspicions->kept;
    unsigned count = 0;

    for (unsigned i = 0; i < kept->count; i++) {
        struct suspicion old = kept->items[i];
        const struct suspicion *now = find(sighting, old.item.finding, old.key);

        if (now || sighting->is_incomplete) {
            kept->items[count++] = now ? seen_again(old, *now) : old;
        }
    }
    kept->count = count;
    if (suspicions->is_closed) {
        return;
    }
    kept->is_incomplete = sighting->is_incomplete;
    for (const struct suspicion *now = sighting->items; now < sighting->items + sighting->count;
         now++) {
        if (sighting_add(kept, now->item.finding, now->kind, now->key)) {
            kept->items[kept->count - 1] = seen_again((struct suspicion){0}, *now);
        }
    }
    kept->listed = sighting->listed;
    suspicions->is_closed = !kept->is_incomplete;
}

static bool is_confirmed(const struct suspicion *suspicion)
{
    return suspicion->firm_looks >= SUSPICION_FIRM_LOOKS;
}

static bool has_confirmed(const struct scan_sighting *kept)
{
    for (unsigned i = 0; i < kept->count; i++) {
        if (is_confirmed(&kept->items[i])) {
            return true;
        }
    }
    return false;
}

void suspicions_judge(const struct suspicions *suspicions, struct suspicion_state *state)
{
    const struct scan_sighting *kept = &suspicions->kept;

    state->is_pending |= !suspicions->is_closed && !has_confirmed(kept);
    for (const struct suspicion *one = kept->items; one < kept->items + kept->count; one++) {
        bool is_bad = health_finding_weight(one->item.finding) == WEIGHT_BAD;

        state->is_pending |= !is_confirmed(one);
        state->is_pressing |= !is_confirmed(one) && one->kind == SUSPICION_FIRM;
        state->is_imminent |= is_bad && one->firm_looks == SUSPICION_FIRM_LOOKS - 1;
        state->is_guilty |= is_bad && is_confirmed(one);
    }
}

void suspicions_conclude(const struct suspicions *suspicions, enum suspicion_end end,
                         const char *what, struct health_findings *findings)
{
    const struct scan_sighting *kept = &suspicions->kept;

    for (const struct suspicion *one = kept->items; one < kept->items + kept->count; one++) {
        bool has_lasted =
            one->kind == SUSPICION_SLOW && end != SUSPICION_END_EARLY &&
            one->looks >= (end == SUSPICION_END_LATE ? SUSPICION_SLOW_LOOKS : SUSPICION_FIRM_LOOKS);

        health_findings_add(findings,
                            is_confirmed(one) || has_lasted ? one->item.finding : FOUND_UNSETTLED,
                            one->item.subject);
    }
    if (!suspicions->is_closed && !has_confirmed(kept)) {
        health_findings_add(findings, FOUND_UNSETTLED, what);
    }
    for (unsigned i = 0; i < FOUND_COUNT; i++) {
        findings->has[i] |= kept->listed.has[i];
    }
    for (unsigned i = 0; i < kept->listed.count; i++) {
        health_findings_add(findings, kept->listed.items[i].finding, kept->listed.items[i].subject);
    }
    findings->left_out += kept->listed.left_out;
}
