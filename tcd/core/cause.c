#include "tcd/core/cause.h"

#include "lib/base/cpu_description.h"

#include <string.h>

static const struct {
    enum refusal_code code;
    bool may_follow_text;
    const char *phrase, *name;
} causes[] = {
    {REFUSAL_NONE, false, PHRASE_QUARANTINE, "quarantine"},
    {REFUSAL_NONE, false, PHRASE_REVOCATION, "quarantine"},
    {REFUSAL_NONE, false, PHRASE_UNCONFIRMED, "unconfirmed"},
    {REFUSAL_UNDECLARED_REPLACEMENT, false, PHRASE_MEMBER_REPLACED, "member-replaced"},
    {REFUSAL_NO_PLACEMENT, false, PHRASE_MIGRATION_FORBIDDEN, "migration-forbidden"},
    {REFUSAL_NO_PLACEMENT, false, PHRASE_RESTART_FORBIDDEN, "restart-forbidden"},
    {REFUSAL_WRONG_STATE, false, PHRASE_COPY_REMAINS, "transient"},
    {REFUSAL_WRONG_STATE, false, PHRASE_GRANT_PENDING, "transient"},
    {REFUSAL_REGISTRATION, true, PHRASE_REGISTRATION_REPLACED, "transient"},
    {REFUSAL_NO_PLACEMENT, true, PHRASE_DISK_COPY_REMAINS, "transient"},
    {REFUSAL_NO_PLACEMENT, true, PHRASE_CPU_VENDOR, "cpu-lacking"},
    {REFUSAL_NO_PLACEMENT, true, PHRASE_CPU_FEATURE, "cpu-lacking"},
};

const char *cause_name(enum refusal_code code, const char *detail)
{
    for (size_t i = 0; i < ARRAY_SIZE(causes); i++) {
        const char *found = causes[i].code == code ? strstr(detail, causes[i].phrase) : NULL;

        if (found && (found == detail || causes[i].may_follow_text)) {
            return causes[i].name;
        }
    }
    return "other";
}
