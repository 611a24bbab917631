#include "lib/client/vm/owner_draft.h"

#include "lib/base/arithmetic.h"
#include "lib/client/vm/owned_labels.h"
#include "lib/client/vm/owner_memory.h"
#include "lib/crypto/entropy.h"

/* --- editing --- */

static void key_add(struct owner_draft *draft, struct view key)
{
    for (unsigned i = 0; i < draft->key_count; i++) {
        if (view_equal(draft->keys[i], key)) {
            return;
        }
    }
    ASSERT(draft->key_count < ARRAY_SIZE(draft->keys));
    draft->keys[draft->key_count++] = key;
}

struct owner_draft owner_draft_begin(const struct owner_list *base, struct view shown,
                                     uint64_t number_floor, struct view secret)
{
    struct owner_draft draft = {
        .base = base, .number_floor = number_floor, .secret = secret, .table = base->table};

    if (owner_table_parse(shown, &draft.shown) != STATUS_OK) {
        draft.shown = base->table;
    }
    for (unsigned i = 0; i < base->table.count; i++) {
        const struct owner_entry *owner = &base->table.owners[i];
        const enum owner_role role = owner_table_find(&draft.shown, &owner->key_id).role;

        if (role < owner->role) {
            (void)owner_table_set(&draft.table, &owner->key_id, role);
        }
        if (owner->role == OWNER_ADMIN) {
            key_add(&draft, base->keys[i]);
        }
    }
    return draft;
}

struct owner_draft owner_draft_of_vm(const struct owned_vm *vm)
{
    struct owner_draft draft =
        owner_draft_begin(&vm->owners, protobuf_view(vm->status->owner_table),
                          vm->status->owner_number_floor, secret_view(&vm->secret.plaintext));

    draft.replaces_memory = vm->has_other_owners;
    draft.has_rival = vm->status->owners_conflict;
    draft.table.labels = owned_labels_digest(vm);
    if (!vm->is_change_void) {
        draft.table.policy_number = vm->change.version.number;
        draft.table.policy = vm->change.version.digest;
    }
    return draft;
}

bool owner_draft_set(struct owner_draft *draft, struct view key, enum owner_role role)
{
    const struct digest key_id = sha256(key);

    if (!owner_table_set(&draft->table, &key_id, role)) {
        return false;
    }
    if (role == OWNER_ADMIN) {
        key_add(draft, key);
    }
    return true;
}

void owner_draft_replace(struct owner_draft *draft, const struct digest *old_key, struct view key)
{
    const struct digest key_id = sha256(key);

    (void)owner_table_set(&draft->table, &key_id, OWNER_NONE);
    for (unsigned i = 0; i < draft->table.count; i++) {
        if (digest_equal(&draft->table.owners[i].key_id, old_key)) {
            draft->table.owners[i].key_id = key_id;
        }
    }
    if (digest_equal(&draft->table.first, old_key)) {
        draft->table.first = key_id;
    }
    key_add(draft, key);
}

void owner_draft_copy(struct owner_draft *draft, const struct owner_draft *other)
{
    draft->table.count = other->table.count;
    memcpy(draft->table.owners, other->table.owners, sizeof draft->table.owners);
    draft->key_count = other->key_count;
    memcpy(draft->keys, other->keys, sizeof draft->keys);
}

bool owner_draft_is_change(const struct owner_draft *draft)
{
    const struct owner_table *base = &draft->base->table;

    return !owner_table_same_roles(&draft->table, base) ||
           !digest_equal(&draft->table.first, &base->first) || draft->shown.number > base->number ||
           draft->replaces_memory || draft->has_rival;
}

/* --- signing --- */

static struct view key_of(const struct owner_draft *draft, const struct digest *key_id)
{
    for (unsigned i = 0; i < draft->key_count; i++) {
        const struct digest candidate = sha256(draft->keys[i]);

        if (digest_equal(&candidate, key_id)) {
            return draft->keys[i];
        }
    }
    return (struct view){0};
}

enum status owner_draft_sign(const struct owner_draft *draft, const struct digest *perimeter_id,
                             const struct private_key *signer, struct bytes *ret_list)
{
    const struct owner_table *base = &draft->base->table;
    struct owner_step step = {.perimeter_id = *perimeter_id,
                              .previous = draft->base,
                              .table = draft->table,
                              .secret = draft->secret,
                              .signer = signer};
    struct owner_table *table = &step.table;
    enum status status;

    table->number = max_u64(base->number, draft->number_floor) + 1;
    if (!digest_equal(&table->first, &base->first)) {
        table->first_since = table->number;
    }
    for (unsigned i = 0; i < table->count; i++) {
        struct owner_entry *owner = &table->owners[i];
        const struct owner_entry before = owner_table_find(base, &owner->key_id);
        const struct owner_entry shown = owner_table_find(&draft->shown, &owner->key_id);

        owner->since = before.role == owner->role && shown.role == owner->role
                           ? max_u64(before.since, shown.since)
                           : table->number;
        step.keys[i] = key_of(draft, &owner->key_id);
    }
    entropy_fill(step.entropy, sizeof step.entropy);
    status = owner_list_make(&step, ret_list);
    secret_wipe(step.entropy, sizeof step.entropy);
    return status;
}

/* --- sending --- */

static enum exit_code refusal_report(const struct client_session *session, const char *what)
{
    const struct refusal *refusal = session_refusal_said(session);

    if (refusal->code == REFUSAL_OWNERS_OUTDATED || refusal->code == REFUSAL_STALE_VERSION) {
        return client_fail(session_context(session), EXIT_FAILED, "repeat the command",
                           "cannot %s: another administrator has changed them meanwhile", what);
    }
    return refusal->code == REFUSAL_VERSION
               ? client_refuse_with(session_context(session), what, refusal,
                                    "ask the operator to upgrade the coordinator")
               : client_refuse(session_context(session), what, refusal);
}

enum exit_code owner_draft_send(struct client_session *session, const struct owner_draft *draft,
                                const char *title)
{
    const struct client_context *client = session_context(session);
    const struct phrase what = phrase_of("change the owners of %s", title);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__OwnersSet request = TCCP__OWNERS_SET__INIT;
    OWN(bytes) struct bytes list = {0};
    enum exit_code exit_code;
    enum status status;

    if (!owner_draft_is_change(draft)) {
        return EXIT_DONE;
    }
    if (owner_table_admin_count(&draft->table) == 0) {
        return client_fail(client, EXIT_FAILED, "first add another one with `tccpctl vm owner add`",
                           "%s would be left without an administrator", title);
    }
    status = owner_draft_sign(draft, &session_trust(session)->root.id,
                              session_identity(session)->key, &list);
    if (status == STATUS_TOO_LARGE) {
        return client_fail(client, EXIT_FAILED,
                           "let the longest-serving administrator make the change, which shortens "
                           "the list; or move the data to a new VM with `tccpctl vm copy`",
                           "cannot %s: the list has too many generations of administrators",
                           what.text);
    }
    CLIENT_TRY(client_check(client, what.text, status));
    request.list = protobuf_data(bytes_view(&list));
    exit_code = session_try(session, SESSION_CHANGE, what.text, ADMIN_REQUEST(owners_set, &request),
                            &response);
    if (session_refusal(session) != REFUSAL_NONE) {
        return refusal_report(session, what.text);
    }
    CLIENT_TRY(exit_code);
    if (draft->shown.number > draft->base->table.number) {
        client_alert(client, "owners-lost",
                     "a recovery had lost the last owner list of %s, so add again the owners that "
                     "only that list had",
                     title);
    }
    if (!owner_memory_store(client, &draft->table.subject, bytes_view(&list))) {
        client_alert(client, "owners-not-remembered",
                     "the list could not be stored in tccpctl's state directory, so this machine "
                     "cannot detect a return to the earlier owners");
    }
    return EXIT_DONE;
}
