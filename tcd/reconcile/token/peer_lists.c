#include "tcd/reconcile/token/peer_lists.h"

#include "lib/base/table.h"
#include "lib/base/text.h"
#include "lib/crypto/curve25519.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/net/private_networks.h"
#include "tcd/core/tenant/accounts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    VERSION_SIZE = 16,
    KEY_TEXT_SIZE = BASE64_SIZE(CURVE25519_SIZE),
    ADDRESS_TEXT_SIZE = sizeof "255.255.255.255",
    HEAD_SIZE_MAX = HEX_SIZE(VERSION_SIZE) + KEY_TEXT_SIZE + ADDRESS_TEXT_SIZE,
    MEMBERS_SIZE_MAX =
        PRIVATE_MEMBER_COUNT_MAX * (NAME_LENGTH_MAX + 1 + ADDRESS_TEXT_SIZE + KEY_TEXT_SIZE),
    UNUSED_LIFETIME_S = 600,
};
_Static_assert(HEAD_SIZE_MAX + MEMBERS_SIZE_MAX + 128 < TOKEN_REPLY_SIZE_MAX,
               "a reply needs room for the longest list, the VM's id and the request's id");

/* All that a member's part of the list follows from. */
struct peer_facts {
    struct digest vm;
    uint64_t start_generation; /* 0: it is not listed */
    struct core_name name;
    uint8_t address[IP4_SIZE];
};

struct peer {
    struct peer_facts facts;
    char public_key[KEY_TEXT_SIZE];
};

struct peer_list {
    struct owned_name network;
    uint64_t checked_s; /* when it was last compared with the registry */
    bool is_settling, is_held_back;
    uint64_t settling_since_s;
    size_t count;
    struct peer *peers; /* by rising id */
    struct bytes members;
    char version[HEX_SIZE(VERSION_SIZE)];
};

struct peer_lists {
    struct table table; /* by the time of their last comparison */
};

struct peer_lists *peer_lists_new(void)
{
    struct peer_lists *lists = malloc(sizeof *lists);

    ASSERT(lists);
    TABLE_INIT(&lists->table, struct peer_list, network);
    return lists;
}

static void list_drop(struct peer_lists *lists, struct peer_list *list)
{
    table_remove(&lists->table, &list->network);
    bytes_free(&list->members);
    free(list->peers);
    free(list);
}

void peer_lists_free(struct peer_lists *lists)
{
    while (lists->table.count > 0) {
        list_drop(lists, table_first(&lists->table));
    }
    table_free(&lists->table);
    free(lists);
}

enum token_decision peer_list_decide(const struct registry *registry, const struct vm *vm,
                                     uint64_t registration)
{
    const struct node *node = registry_node_by_registration(registry, registration);

    if (!node || registry_node_keeps_vms(registry, node) != REFUSAL_NONE) {
        return TOKEN_NODE_NOT_GOOD;
    }
    if (!vm || vm->owner.registration != registration ||
        private_condition_of(registry, vm) != PRIVATE_LISTED) {
        return TOKEN_NOT_RUNNING;
    }
    return private_is_member(vm) ? TOKEN_GRANTED : TOKEN_NOT_ENABLED;
}

/* --- making a list --- */

static void facts_read(const struct registry *registry, const struct vm *vm,
                       struct peer_facts *ret_facts)
{
    *ret_facts = (struct peer_facts){.vm = vm->id, .name = vm->name};
    if (private_condition_of(registry, vm) == PRIVATE_LISTED) {
        ret_facts->start_generation = vm->start_generation;
    }
    memcpy(ret_facts->address, vm->guest.cards[0].addresses[FAMILY_IP4].bytes, IP4_SIZE);
}

static int peer_compare(const void *vm, const void *peer)
{
    return memcmp(vm, &((const struct peer *)peer)->facts.vm, sizeof(struct digest));
}

/* Returns the list's entry if it has these very facts. */
static const struct peer *peer_find(const struct peer_list *list, const struct peer_facts *facts)
{
    const struct peer *peer =
        list->count > 0 ? bsearch(&facts->vm, list->peers, list->count, sizeof *peer, peer_compare)
                        : NULL;
    const bool is_same = peer && peer->facts.start_generation == facts->start_generation &&
                         strcmp(peer->facts.name.text, facts->name.text) == 0 &&
                         memcmp(peer->facts.address, facts->address, IP4_SIZE) == 0;

    return is_same ? peer : NULL;
}

static enum status public_key_derive(const struct authority *authority, struct peer *peer)
{
    OWN(secret) struct secret key = {0};
    uint8_t point[CURVE25519_SIZE];

    if (peer->facts.start_generation == 0) {
        strcpy(peer->public_key, "-");
        return STATUS_OK;
    }
    TRY(authority_peer_key(authority, &peer->facts.vm, peer->facts.start_generation, &key));
    TRY(x25519_public(secret_view(&key), point));
    base64_encode(VIEW_OF_ARRAY(point), peer->public_key);
    return STATUS_OK;
}

static enum status list_replace(struct peer_list *list, const struct peer *peers, size_t count)
{
    OWN(writer) struct writer text = writer_new(MEMBERS_SIZE_MAX);
    struct bytes members;

    ASSERT(count > 0); /* The VM that asks is a member. */
    for (const struct peer *peer = peers; peer < peers + count; peer++) {
        const uint8_t *address = peer->facts.address;

        writer_format(&text, " %s,%u.%u.%u.%u,%s", private_name_of(peer->facts.name.text).text,
                      address[0], address[1], address[2], address[3], peer->public_key);
    }
    TRY(writer_take(&text, &members));
    bytes_free(&list->members);
    list->members = members;
    hex_encode((struct view){sha256(bytes_view(&members)).bytes, VERSION_SIZE}, list->version);
    free(list->peers);
    list->peers = calloc(count, sizeof *peers);
    ASSERT(list->peers);
    memcpy(list->peers, peers, count * sizeof *peers);
    list->count = count;
    return STATUS_OK;
}

/* A public key takes a thousand times longer than a comparison, so those of the old list stay. */
static enum status list_update(struct peer_list *list, const struct registry *registry,
                               const struct authority *authority, const struct vm *vm)
{
    struct peer peers[PRIVATE_MEMBER_COUNT_MAX];
    size_t count = 0, known_count = 0;

    for (const struct group_member *at = private_network_first(registry, vm); at; at = at->next) {
        const struct peer *known;

        if (!private_is_member(at->vm)) {
            continue;
        }
        if (count == ARRAY_SIZE(peers)) {
            return STATUS_TOO_LARGE;
        }
        facts_read(registry, at->vm, &peers[count].facts);
        known = peer_find(list, &peers[count].facts);
        if (known) {
            peers[count] = *known;
            known_count++;
        } else {
            TRY(public_key_derive(authority, &peers[count]));
        }
        count++;
    }
    return count == known_count && count == list->count ? STATUS_OK
                                                        : list_replace(list, peers, count);
}

/* --- when a list is given out --- */

/* Its node has not shown the VM since the last recovery or rotation. */
static bool is_awaited(const struct registry *registry, const struct vm *vm)
{
    const struct perimeter *perimeter = registry_perimeter(registry);

    return recovery_doubts(registry, vm) ||
           (!vm_has_ended(vm) &&
            (era_of(vm->owner.registration) < perimeter->era ||
             registry_node(registry, vm->owner.node)->registration.epoch != perimeter->epoch));
}

static void settling_update(struct peer_list *list, const struct registry *registry,
                            const struct vm *vm, uint64_t steady_s)
{
    const bool was_settling = TAKE(list->is_settling);
    bool has_expelled = false;

    for (const struct group_member *at = private_network_first(registry, vm); at; at = at->next) {
        has_expelled |= private_is_expelled(registry, at->vm);
        list->is_settling |= is_awaited(registry, at->vm);
    }
    if (!was_settling) {
        list->settling_since_s = steady_s;
    }
    list->is_held_back = list->is_settling && !has_expelled &&
                         steady_s - list->settling_since_s < PEER_LIST_SETTLE_MAX_S;
}

/* The registry changes with every renewal, and each member asks every five seconds. So a network is
 * compared with the registry once a second, instead of for each request. */
static bool is_current(const struct peer_list *list, const struct registry *registry,
                       const struct vm *vm, uint64_t steady_s)
{
    struct peer_facts facts;

    facts_read(registry, vm, &facts);
    return list->checked_s == steady_s && peer_find(list, &facts);
}

const struct peer_list *peer_lists_get(struct peer_lists *lists, const struct registry *registry,
                                       const struct authority *authority, const struct vm *vm,
                                       uint64_t steady_s)
{
    struct owned_name network = {.customer = vm->customer};
    struct peer_list *list;

    while ((list = table_first(&lists->table)) && list->checked_s + UNUSED_LIFETIME_S < steady_s) {
        list_drop(lists, list);
    }
    (void)snprintf(network.name.text, sizeof network.name.text, "%s", vm->policy.private_network);
    list = table_find(&lists->table, &network);
    if (!list) {
        list = calloc(1, sizeof *list);
        ASSERT(list);
        list->network = network;
        table_insert(&lists->table, list);
    }
    if (!is_current(list, registry, vm, steady_s)) {
        if (list_update(list, registry, authority, vm) != STATUS_OK) {
            return NULL;
        }
        settling_update(list, registry, vm, steady_s);
        list->checked_s = steady_s;
        table_insert(&lists->table, table_remove(&lists->table, &network));
    }
    return list->is_held_back ? NULL : list;
}

const char *peer_list_version(const struct peer_list *list)
{
    return list->version;
}

enum status peer_list_print(const struct peer_list *list, const struct authority *authority,
                            const struct vm *vm, struct bytes *ret_text)
{
    OWN(secret) struct secret key = {0};
    char key_text[KEY_TEXT_SIZE];

    TRY(authority_peer_key(authority, &vm->id, vm->start_generation, &key));
    TRY(bytes_new(HEAD_SIZE_MAX + list->members.size, ret_text));
    base64_encode(secret_view(&key), key_text);
    (void)snprintf((char *)ret_text->data, ret_text->size, "%s %s %s%.*s", list->version, key_text,
                   ip_address_show(&vm->guest.cards[0].addresses[FAMILY_IP4]).text,
                   (int)list->members.size, (const char *)list->members.data);
    secret_wipe(key_text, sizeof key_text);
    return STATUS_OK;
}
