#include "cli/ec2/model/history.h"

#include "cli/ec2/model/rules.h"
#include "cli/ec2/model/team.h"

#include "lib/base/arithmetic.h"
#include "lib/client/base/context.h"

/* Stands for the list of members among the ids of changed records. */
#define MEMBERS_ID "members"

static Tccp__Ec2Record *record_of(const Tccp__Ec2Records *records, const char *id)
{
    const struct ec2_kind_names *names = ec2_kind_of_id(id);

    return names ? ec2_record_find(records, names->kind, id) : NULL;
}

static void touch(Tccp__Ec2Records *records, const char *id)
{
    ec2_strings_add(&records->n_touched_ids, &records->touched_ids, id);
}

static bool have_same_members(const Tccp__Ec2Records *one, const Tccp__Ec2Records *other)
{
    bool is_same = one->n_members == other->n_members;

    for (size_t i = 0; is_same && i < one->n_members; i++) {
        is_same = view_equal(protobuf_view(one->members[i]), protobuf_view(other->members[i]));
    }
    return is_same;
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
        if (!have_same_members(former, next)) {
            touch(next, MEMBERS_ID);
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
    return one->confirmed_at_s == other->confirmed_at_s
               ? one->change_count > other->change_count
               : one->confirmed_at_s > other->confirmed_at_s;
}

static void members_replace(Tccp__Ec2Records *records, const Tccp__Ec2Records *model)
{
    while (records->n_members > 0) {
        const struct digest key_id = sha256(protobuf_view(records->members[0]));

        ec2_member_remove(records, &key_id);
    }
    for (size_t i = 0; i < model->n_members; i++) {
        ec2_member_add(records, protobuf_view(model->members[i]));
    }
}

void ec2_history_restore(Tccp__Ec2Records *later, const Tccp__Ec2Records *set_back)
{
    later->is_in_doubt = true;
    for (size_t i = 0; i < set_back->n_touched_ids; i++) {
        const char *id = set_back->touched_ids[i];
        const Tccp__Ec2Record *changed = record_of(set_back, id);

        touch(later, id);
        ec2_record_remove(later, record_of(later, id));
        if (changed) {
            (void)ec2_record_put(later, changed);
        }
    }
    if (ec2_strings_have(set_back->n_touched_ids, set_back->touched_ids, MEMBERS_ID)) {
        members_replace(later, set_back);
    }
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
    /* Each state file has drawn the id of its default group, and cannot delete that group. A copy
     * that is imported again would bring back rules that have been revoked since. */
    const Tccp__Ec2Record *mark = ec2_record_named(file, EC2_GROUP, EC2_DEFAULT_GROUP);

    if (!mark || record_of(records, mark->id)) {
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
