/* Quotas, and what customers use of them. */
#include "lib/base/message.h"
#include "lib/base/text.h"
#include "tcd/admin/admin_list.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/quotas.h"

#include <string.h>

/* --- set, remove --- */

/* A quota whose user was removed is known by its key id. */
static enum status take_customer(const struct registry *registry, const char *word,
                                 struct digest *key_id, struct refusal *ret_refusal)
{
    char text[HEX_SIZE(SHA256_SIZE)];
    const struct quota *quota;
    size_t cursor = 0;

    if (*word == '\0') {
        return STATUS_OK;
    }
    while (strlen(word) == sizeof text - 1 && (quota = registry_quota_next(registry, &cursor))) {
        hex_encode(digest_view(&quota->customer), text);
        if (strcmp(text, word) == 0) {
            *key_id = quota->customer;
            return STATUS_OK;
        }
    }
    return admin_find_customer(registry, word, key_id, ret_refusal);
}

static enum status take_limit(const Tccp__QuotaBound *message, struct quota *quota,
                              struct refusal *ret_refusal)
{
    for (enum quota_bound bound = 0; bound < BOUND_COUNT; bound++) {
        if (strcmp(message->name, quota_bound_name(bound)) == 0) {
            quota->limits[bound] =
                (struct quota_limit){true, message->limited ? message->limit : QUOTA_UNLIMITED};
            return STATUS_OK;
        }
    }
    return refuse(ret_refusal, REFUSAL_VERSION,
                  "this member knows quotas of vms, memory, vcpus, disk, addresses and dedicated");
}

static enum status take_quota(const struct registry *registry, const Tccp__QuotaSet *request,
                              struct quota *quota, struct refusal *ret_refusal)
{
    if (request->n_bounds == 0) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "a quota without a limit");
    }
    for (size_t i = 0; i < request->n_bounds; i++) {
        TRY(take_limit(request->bounds[i], quota, ret_refusal));
    }
    return take_customer(registry, request->customer, &quota->customer, ret_refusal);
}

void admin_quota_set(struct admin_call *call)
{
    struct command command = {.kind = COMMAND_QUOTA_SET, .quota = {.customer = {{0}}}};
    struct refusal refusal;

    if (!admin_has_guests(call, "quotas")) {
        return;
    }
    if (take_quota(admin_registry(call->session->admin), call->request->quota_set, &command.quota,
                   &refusal) != STATUS_OK) {
        admin_refuse(call, &refusal);
        return;
    }
    if (!command.quota.limits[BOUND_DEDICATED].is_set ||
        admin_has_level(call, LEVEL_DEDICATED, "dedicated VMs")) {
        admin_propose(call, &command);
    }
}

void admin_quota_remove(struct admin_call *call)
{
    struct command command = {.kind = COMMAND_QUOTA_REMOVED, .quota = {.customer = {{0}}}};
    struct refusal refusal;

    if (!admin_has_guests(call, "quotas")) {
        return;
    }
    if (take_customer(admin_registry(call->session->admin), call->request->quota_remove->customer,
                      &command.quota.customer, &refusal) != STATUS_OK) {
        admin_refuse(call, &refusal);
        return;
    }
    admin_propose(call, &command);
}

/* --- list --- */

struct quota_item {
    Tccp__QuotaStatus message; /* first */
    Tccp__QuotaBound bounds[BOUND_COUNT], *pointers[BOUND_COUNT];
};

/* key_id lasts as long as the answer. */
static void fill_quota(const struct registry *registry, struct quota_item *item,
                       const struct digest *key_id)
{
    const struct user *user = registry_user_by_key(registry, key_id);
    const struct quota *own = registry_quota(registry, key_id);
    const struct account account = registry_account(registry, key_id);

    tccp__quota_status__init(&item->message);
    item->message.customer = protobuf_string(user ? user->name.text : "");
    item->message.key_id = message_optional_digest(key_id);
    item->message.bounds = item->pointers;
    item->message.n_bounds = BOUND_COUNT;
    for (enum quota_bound bound = 0; bound < BOUND_COUNT; bound++) {
        Tccp__QuotaBound *message = item->pointers[bound] = &item->bounds[bound];
        const uint64_t limit = registry_quota_limit(registry, key_id, bound);

        tccp__quota_bound__init(message);
        message->name = protobuf_string(quota_bound_name(bound));
        message->limited = limit != QUOTA_UNLIMITED;
        message->limit = message->limited ? limit : 0;
        message->used = account.used[bound];
        message->own = own && own->limits[bound].is_set;
    }
}

static void add_quota(const struct registry *registry, const struct digest *key_id,
                      struct quota_item *items, size_t *count)
{
    if (items) {
        fill_quota(registry, &items[*count], key_id);
    }
    ++*count;
}

static bool is_customer(const struct user *user)
{
    return user && user->role == USER_CUSTOMER;
}

/* The quotas that are no customer's (the default, those of removed users), then all customers.
 * items NULL: only counts. */
static size_t fill_all(const struct registry *registry, struct quota_item *items)
{
    const struct quota *quota;
    const struct user *user;
    size_t cursor = 0, count = 0;

    while ((quota = registry_quota_next(registry, &cursor))) {
        if (!is_customer(registry_user_by_key(registry, &quota->customer))) {
            add_quota(registry, &quota->customer, items, &count);
        }
    }
    cursor = 0;
    while ((user = registry_user_next(registry, &cursor))) {
        if (is_customer(user)) {
            add_quota(registry, &user->key_id, items, &count);
        }
    }
    return count;
}

void admin_quotas_list(struct admin_call *call)
{
    const struct admin_session *session = call->session;
    const struct registry *registry = admin_registry(session->admin);
    Tccp__QuotasReply reply = TCCP__QUOTAS_REPLY__INIT;
    OWN(admin_list) struct admin_list list = {0};

    reply.n_quotas = session->caller == CALLER_CUSTOMER ? 1 : fill_all(registry, NULL);
    if (!admin_has_guests(call, "quotas") ||
        !admin_list_make(call, reply.n_quotas, sizeof(struct quota_item), &list)) {
        return;
    }
    if (session->caller == CALLER_CUSTOMER) {
        fill_quota(registry, list.items, &session->key_id);
    } else {
        (void)fill_all(registry, list.items);
    }
    reply.quotas = (Tccp__QuotaStatus **)list.pointers;
    admin_answer(call, &reply.base);
}
