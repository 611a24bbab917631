#include "cli/ec2/model/history.h"

#include "cli/ec2/model/rules.h"
#include "cli/ec2/model/team.h"

#include "lib/base/arithmetic.h"
#include "lib/client/base/context.h"

#include <string.h>

static Tccp__Ec2Record *record_of(const Tccp__Ec2Records *records, const char *id)
{
    const struct ec2_kind_names *names = ec2_kind_of_id(id);

    return names ? ec2_record_find(records, names->kind, id) : NULL;
}

static void touch(Tccp__Ec2Records *records, const char *id)
{
    ec2_strings_add(&records->n_touched_ids, &records->touched_ids, id);
}

/* Touches each record of `one` that `other` lacks, or has in another form. */
static void differences_touch(const Tccp__Ec2Records *one, const Tccp__Ec2Records *other,
                              Tccp__Ec2Records *next)
{
    for (size_t i = 0; i < one->n_records; i++) {
        const Tccp__Ec2Record *record = one->records[i], *peer = record_of(other, record->id);

        if (!peer || !ec2_record_equal(record, peer)) {
            touch(next, record->id);
        }
    }
}

void ec2_history_advance(const Tccp__Ec2Records *former, Tccp__Ec2Records *next,
                         enum ec2_author author)
{
    if (!next->is_in_doubt) {
        next->change_count++;
    } else if (author == EC2_BY_USER) {
        differences_touch(former, next, next);
        differences_touch(next, former, next);
        /* Members can only leave meanwhile. Their words stand among the ids. */
        for (size_t i = 0; i < former->n_members; i++) {
            const struct hex_short word = ec2_key_word(protobuf_view(former->members[i]));

            if (ec2_member_key(next, word.text).size == 0) {
                touch(next, word.text);
            }
        }
    }
}

void ec2_history_confirm(Tccp__Ec2Records *records, uint64_t time_s)
{
    records->is_in_doubt = false;
    records->confirmed_at_s = max_u64(time_s, records->confirmed_at_s + 1);
    records->change_count = 0;
    ec2_strings_clear(&records->n_touched_ids, records->touched_ids);
}

bool ec2_history_is_ahead(const Tccp__Ec2Records *one, const Tccp__Ec2Records *other)
{
    if (one->confirmed_at_s != other->confirmed_at_s) {
        return one->confirmed_at_s > other->confirmed_at_s;
    }
    if (one->change_count != other->change_count) {
        return one->change_count > other->change_count;
    }
    /* A second recovery can lose changes that were made in doubt. */
    for (size_t i = 0; i < one->n_touched_ids; i++) {
        if (!ec2_strings_have(other->n_touched_ids, other->touched_ids, one->touched_ids[i])) {
            return true;
        }
    }
    return false;
}

void ec2_history_outrank(Tccp__Ec2Records *records, const Tccp__Ec2Records *other)
{
    records->is_in_doubt = true;
    records->confirmed_at_s = max_u64(records->confirmed_at_s, other->confirmed_at_s);
    records->change_count = max_u64(records->change_count, other->change_count) + 1;
}

/* An instance or a volume keeps its later groups, VM and disk, which no request changes in doubt.
 */
static void change_repeat(Tccp__Ec2Records *later, const char *id, const Tccp__Ec2Record *changed)
{
    Tccp__Ec2Record *record = record_of(later, id);
    const enum ec2_kind kind = record && changed ? (enum ec2_kind)record->kind_case : EC2_RULE;

    if (kind != EC2_INSTANCE && kind != EC2_VOLUME) {
        ec2_record_remove(later, record);
        if (changed) {
            (void)ec2_record_put(later, changed);
        }
        return;
    }
    for (size_t i = 0; i < changed->n_tags; i++) {
        ec2_tag_put(record, changed->tags[i]->key, changed->tags[i]->value);
    }
    if (kind == EC2_INSTANCE) {
        record->instance->terminates |= changed->instance->terminates;
    }
}

void ec2_history_restore(Tccp__Ec2Records *later, const Tccp__Ec2Records *set_back)
{
    later->is_in_doubt = true;
    for (size_t i = 0; i < set_back->n_touched_ids; i++) {
        const char *id = set_back->touched_ids[i];
        const struct digest key_id = sha256(ec2_member_key(later, id));

        touch(later, id);
        change_repeat(later, id, record_of(set_back, id));
        ec2_member_remove(later, &key_id);
    }
}

/* Each history has drawn the id of its default group, and cannot delete that group. */
bool ec2_history_includes(const Tccp__Ec2Records *records, const Tccp__Ec2Records *other)
{
    const Tccp__Ec2Record *mark = ec2_record_named(other, EC2_GROUP, EC2_DEFAULT_GROUP);

    return !mark || record_of(records, mark->id);
}

const char *ec2_history_clash(const Tccp__Ec2Records *records, const Tccp__Ec2Records *file)
{
    const Tccp__Ec2Record *pair;

    for (size_t cursor = 0; (pair = ec2_record_next(file, EC2_KEY_PAIR, &cursor));) {
        const Tccp__Ec2Record *other =
            ec2_record_named(records, EC2_KEY_PAIR, pair->key_pair->name);

        if (other && strcmp(other->key_pair->fingerprint, pair->key_pair->fingerprint) != 0) {
            return pair->key_pair->name;
        }
    }
    return NULL;
}

static char **name_of(const Tccp__Ec2Record *record)
{
    const enum ec2_kind kind = (enum ec2_kind)record->kind_case;

    if (kind == EC2_GROUP) {
        return &record->group->name;
    }
    return kind == EC2_KEY_PAIR ? &record->key_pair->name : NULL;
}

void ec2_history_import(Tccp__Ec2Records *records, const Tccp__Ec2Records *file)
{
    /* A copy that is imported again would bring back rules that have been revoked since. */
    if (ec2_history_includes(records, file)) {
        return;
    }
    for (size_t i = 0; i < file->n_records; i++) {
        const Tccp__Ec2Record *record = file->records[i];
        char *const *name = name_of(record);
        const bool is_taken =
            name && ec2_record_named(records, (enum ec2_kind)record->kind_case, *name);
        const Tccp__Ec2Record *copy =
            record_of(records, record->id) ? NULL : ec2_record_put(records, record);

        if (copy && is_taken) {
            ec2_string_set(name_of(copy), phrase_of("%.200s-%s", *name, record->id).text);
        }
    }
}
