#include "lib/transport/listener_group.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum status listener_group_add(struct listener_group *group, const struct listener_config *config,
                               char *ret_error)
{
    enum status status;
    char *address;

    for (size_t i = 0; i < group->count; i++) {
        if (strcmp(group->addresses[i], config->address) == 0) {
            return STATUS_OK;
        }
    }
    if (group->count == LISTENER_GROUP_COUNT_MAX) {
        (void)snprintf(ret_error, LISTENER_ERROR_SIZE,
                       "cannot listen on %s before a restart: %d earlier addresses are open",
                       config->address, LISTENER_GROUP_COUNT_MAX);
        return STATUS_TOO_LARGE;
    }
    address = strdup(config->address);
    if (!address) {
        (void)snprintf(ret_error, LISTENER_ERROR_SIZE, "out of memory");
        return STATUS_NO_MEMORY;
    }
    status = listener_open(config, &group->listeners[group->count], ret_error);
    if (status != STATUS_OK) {
        free(address);
        return status;
    }
    group->addresses[group->count++] = address;
    return STATUS_OK;
}

void listener_group_set_tls(struct listener_group *group, struct tls_context *tls)
{
    for (size_t i = 0; i < group->count && !group->on_closed; i++) {
        listener_set_tls(group->listeners[i], tls);
    }
}

static void on_listener_closed(void *argument)
{
    struct listener_group *group = argument;

    free(group->addresses[--group->count]);
    if (group->count == 0) {
        group->on_closed(group->argument);
    }
}

void listener_group_close(struct listener_group *group, void (*on_closed)(void *argument),
                          void *argument)
{
    ASSERT(group->count > 0 && on_closed);
    group->on_closed = on_closed;
    group->argument = argument;
    for (size_t i = group->count; i > 0; i--) {
        listener_close(group->listeners[i - 1], on_listener_closed, group);
    }
}
