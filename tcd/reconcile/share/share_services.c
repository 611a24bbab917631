#include "tcd/reconcile/share/share_services.h"

#include "tcd/core/tenant/owner_lists.h"

#include <stdlib.h>

enum {
    INDEX_AGE_MAX_MS = 2000, /* A stranger must not be able to have all VMs searched at will. */
    SILENCE_MAX_MS = 30000,  /* A service does not watch while it appraises a node. */
};

struct named_service {
    struct digest key_id, customer;
};

struct listener_count {
    struct digest key_id;
    unsigned count;
    uint64_t heard_ms;
};

struct share_services {
    struct reconcile_context *context;
    struct table named, listeners;
    uint64_t indexed_ms;
};

struct share_services *share_services_new(struct reconcile_context *context)
{
    struct share_services *services = context_allocate(context, sizeof *services);

    *services = (struct share_services){.context = context};
    TABLE_INIT(&services->named, struct named_service, key_id);
    TABLE_INIT(&services->listeners, struct listener_count, key_id);
    return services;
}

static void index_empty(struct share_services *services)
{
    const struct named_service *service;

    while ((service = table_first(&services->named))) {
        free(table_remove(&services->named, &service->key_id));
    }
}

void share_services_free(struct share_services *services)
{
    index_empty(services);
    table_free(&services->named);
    table_free(&services->listeners);
}

static bool is_served(const struct registry *registry, const struct vm *vm)
{
    struct owner_table owners;

    if (!vm_has_share(vm) || vm->state == VM_DELETED) {
        return false;
    }
    owners = disk_owner_table(&vm->disk);
    for (unsigned i = 0; i < owners.count; i++) {
        const struct user *user = registry_user_by_key(registry, &owners.owners[i].key_id);

        if (owners.owners[i].role == OWNER_ADMIN && user && user->role == USER_CUSTOMER) {
            return true;
        }
    }
    return false;
}

bool share_caller_may_answer(const struct registry *registry, const struct share_caller *caller,
                             const struct vm *vm)
{
    return (digest_equal(&vm->guest.traits.share_service, &caller->key_id) ||
            (caller->is_customer && vm_is_owned_by(vm, &caller->key_id))) &&
           is_served(registry, vm);
}

void share_services_note(struct share_services *services, const struct vm *vm)
{
    struct named_service *service;

    if (is_served(context_registry(services->context), vm) &&
        !table_find(&services->named, &vm->guest.traits.share_service)) {
        service = malloc(sizeof *service);
        ASSERT(service);
        *service = (struct named_service){vm->guest.traits.share_service, vm->customer};
        table_insert(&services->named, service);
    }
}

const struct digest *share_services_customer(struct share_services *services,
                                             const struct digest *key_id)
{
    const uint64_t now_ms = services->context->clock_ms();
    const struct named_service *service;

    if (services->indexed_ms == 0 || now_ms - services->indexed_ms >= INDEX_AGE_MAX_MS) {
        const struct vm *vm;
        size_t cursor = 0;

        services->indexed_ms = now_ms;
        index_empty(services);
        while ((vm = registry_vm_next(context_registry(services->context), &cursor))) {
            share_services_note(services, vm);
        }
    }
    service = table_find(&services->named, key_id);
    return service ? &service->customer : NULL;
}

void share_services_join(struct share_services *services, const struct digest *key_id)
{
    struct listener_count *listener = table_find(&services->listeners, key_id);

    if (!listener) {
        listener = calloc(1, sizeof *listener);
        ASSERT(listener);
        listener->key_id = *key_id;
        table_insert(&services->listeners, listener);
    }
    listener->count++;
}

void share_services_heard(struct share_services *services, const struct digest *key_id)
{
    struct listener_count *listener = table_find(&services->listeners, key_id);

    listener->heard_ms = services->context->clock_ms();
}

void share_services_leave(struct share_services *services, const struct digest *key_id)
{
    struct listener_count *listener = table_find(&services->listeners, key_id);

    if (--listener->count == 0) {
        free(table_remove(&services->listeners, key_id));
    }
}

static bool is_listening(const struct share_services *services, const struct digest *key_id)
{
    const struct listener_count *listener = table_find(&services->listeners, key_id);

    return listener && services->context->clock_ms() - listener->heard_ms < SILENCE_MAX_MS;
}

bool share_services_attend(const struct share_services *services, const struct vm *vm)
{
    const struct owner_table owners = disk_owner_table(&vm->disk);
    bool is_attended = is_listening(services, &vm->guest.traits.share_service);

    for (unsigned i = 0; i < owners.count; i++) {
        is_attended |= owners.owners[i].role == OWNER_ADMIN &&
                       is_listening(services, &owners.owners[i].key_id);
    }
    return is_attended && is_served(context_registry(services->context), vm);
}
