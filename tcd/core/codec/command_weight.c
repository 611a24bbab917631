#include "tcd/core/codec/command.h"

#include "lib/base/envelope.h"
#include "proto/command.pb-c.h"
#include "tcd/core/codec/level.h"

enum { ACTOR_FIELD = 4, KIND_FIELD_MIN = 10, ANCHORED_FIELD = 3 };

static bool has_field(struct view message, uint32_t wanted)
{
    struct reader reader = reader_of(message);
    struct view content;
    uint32_t field;

    do {
        field = envelope_next_field(&reader, &content);
    } while (field != 0 && field != wanted);
    return field != 0;
}

/* Only the heads of the outermost fields are looked at: the command is unpacked when it is applied.
 */
bool command_takes_trust(struct view command)
{
    struct reader reader = reader_of(command);
    bool has_actor = false;
    struct view content;
    uint32_t field;

    while ((field = envelope_next_field(&reader, &content)) != 0) {
        if (field == ACTOR_FIELD) {
            has_actor = content.size > 0;
        } else if (field >= KIND_FIELD_MIN) {
            return field == TCCP__LOG__COMMAND__KIND_MANIFEST_APPLIED ||
                   field == TCCP__LOG__COMMAND__KIND_ENDORSEMENT_APPLIED ||
                   field == TCCP__LOG__COMMAND__KIND_SUCCESSION_APPLIED ||
                   field == TCCP__LOG__COMMAND__KIND_MEMBER_JOINED ||
                   field == TCCP__LOG__COMMAND__KIND_MEMBER_REMOVED ||
                   field == TCCP__LOG__COMMAND__KIND_RECOVERED ||
                   (field == TCCP__LOG__COMMAND__KIND_FACTS_RECALLED && has_actor) ||
                   field == TCCP__LOG__COMMAND__KIND_USER_REMOVED ||
                   (field == TCCP__LOG__COMMAND__KIND_OWNERS_CHANGED &&
                    has_field(content, ANCHORED_FIELD)) ||
                   field == TCCP__LOG__COMMAND__KIND_KEY_REPLACED ||
                   field == TCCP__LOG__COMMAND__KIND_HANDED_OVER ||
                   field == TCCP__LOG__COMMAND__KIND_NODE_REVOKED ||
                   (field == TCCP__LOG__COMMAND__KIND_NODE_QUARANTINED && has_actor);
        }
    }
    return false;
}

/* The operator can hold the level below the one at which saved memory is doubted. Until then no
 * grant may be forgotten, which wears the TPM more, and a rollback must not lower the level. */
bool command_guards_replay(struct view command, uint32_t level)
{
    struct reader reader = reader_of(command);
    struct view content;
    uint32_t field;

    do {
        field = envelope_next_field(&reader, &content);
    } while (field != 0 && field < KIND_FIELD_MIN);
    return field == TCCP__LOG__COMMAND__KIND_LEVEL_RAISED ||
           field == TCCP__LOG__COMMAND__KIND_ROLLBACK_SUSPECTED ||
           (field == TCCP__LOG__COMMAND__KIND_GRANT_ISSUED && level < LEVEL_ROLLBACKS);
}
