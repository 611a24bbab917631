#include "cli/policy/policy_ends.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"

#include <stdio.h>
#include <string.h>

enum { TEXT_SIZE = 512 };

/* Whether the policy enforces a set beyond that time. */
static bool is_enforced_after(const Tccp__ReferencesReply *references, const char *policy,
                              uint64_t time_s)
{
    for (size_t i = 0; i < references->n_references; i++) {
        const Tccp__ReferenceStatus *set = references->references[i];

        for (size_t k = 0; k < set->n_uses; k++) {
            const Tccp__ReferenceUse *use = set->uses[k];

            if (!use->staged && strcmp(use->policy, policy) == 0 &&
                (use->not_after_s == 0 || use->not_after_s > time_s)) {
                return true;
            }
        }
    }
    return false;
}

static struct value *end_text(const Tccp__ReferenceStatus *set, const Tccp__ReferenceUse *use,
                              bool has_ended, bool has_other)
{
    static const char *const consequences[2][2] = {
        {"will be refused: no other set is enforced then",
         "must match another set by then; `tccpctl policy diff OLD NEW --nodes` shows which do "
         "not"},
        {"are refused: no other set is enforced",
         "must match another set; `tccpctl policy rollback` removes this one from the manifest"},
    };
    char text[TEXT_SIZE], end[TIME_TEXT_SIZE];

    time_print(use->not_after_s, end);
    (void)snprintf(text, sizeof text, "reference set %s %s at %s: nodes of policy %s (%u) %s",
                   hex_short(protobuf_view(set->digest)).text, has_ended ? "ended" : "ends", end,
                   use->policy, use->node_count, consequences[has_ended][has_other]);
    return value_string(text);
}

void policy_ends_add(const Tccp__ReferencesReply *references, const Tccp__ReferenceStatus *set,
                     struct value *texts)
{
    uint64_t now_s = references->now_s;

    for (size_t i = 0; i < set->n_uses; i++) {
        const Tccp__ReferenceUse *use = set->uses[i];
        bool has_ended = use->not_after_s < now_s;

        if (use->staged || use->node_count == 0 || use->not_after_s == 0 ||
            use->not_after_s > TIME_TEXT_MAX_S || use->not_after_s > now_s + ENDS_SOON_S) {
            continue;
        }
        value_add(texts, end_text(set, use, has_ended,
                                  is_enforced_after(references, use->policy,
                                                    has_ended ? now_s : use->not_after_s)));
    }
}
