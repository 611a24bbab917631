#include "nodeagent/pool/pool_link.h"

#include "lib/base/arithmetic.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { INTEREST_POLL_MS = 100 };

struct pool_link {
    int socket;
    uint8_t *memory;
    bool is_lost;
    bool (*lasts)(void *argument);
    void *argument;
    struct link_slot {
        enum { SLOT_FREE, SLOT_SENT, SLOT_ANSWERED } state;
        uint64_t deadline_ms;
        struct pool_reply reply;
    } slots[POOL_SLOT_COUNT];
};

static uint64_t monotonic_ms(void)
{
    struct timespec now;

    ASSERT(clock_gettime(CLOCK_MONOTONIC, &now) == 0);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

enum status pool_link_new(int socket, int memory, struct pool_link **ret_link)
{
    void *mapped = mmap(NULL, POOL_MEMORY_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, memory, 0);
    struct pool_link *link;

    if (mapped == MAP_FAILED) {
        return STATUS_NO_MEMORY;
    }
    link = calloc(1, sizeof *link);
    ASSERT(link);
    link->socket = socket;
    link->memory = mapped;
    *ret_link = link;
    return STATUS_OK;
}

void pool_link_free(struct pool_link *link)
{
    if (link) {
        (void)munmap(link->memory, POOL_MEMORY_SIZE);
        free(link);
    }
}

void pool_link_set_interest(struct pool_link *link, bool (*lasts)(void *argument), void *argument)
{
    link->lasts = lasts;
    link->argument = argument;
}

uint8_t *pool_link_ring(const struct pool_link *link)
{
    return link->memory;
}

uint8_t *pool_link_data(const struct pool_link *link)
{
    return link->memory + POOL_RING_SIZE;
}

bool pool_link_is_lost(const struct pool_link *link)
{
    return link->is_lost;
}

/* UINT64_MAX if no request is under way. */
static uint64_t earliest_deadline(const struct pool_link *link)
{
    uint64_t deadline_ms = UINT64_MAX;

    for (unsigned i = 0; i < POOL_SLOT_COUNT; i++) {
        if (link->slots[i].state == SLOT_SENT) {
            deadline_ms = min_u64(deadline_ms, link->slots[i].deadline_ms);
        }
    }
    return deadline_ms;
}

bool pool_link_is_overdue(const struct pool_link *link)
{
    return monotonic_ms() >= earliest_deadline(link);
}

bool pool_link_has_reply(const struct pool_link *link, unsigned slot_count)
{
    for (unsigned i = 0; i < slot_count; i++) {
        if (link->slots[i].state == SLOT_ANSWERED) {
            return true;
        }
    }
    return false;
}

/* The socket has room for a request in every slot, so one that is full has a broken reader. */
bool pool_link_send(struct pool_link *link, const struct pool_request *request,
                    uint64_t patience_ms)
{
    const struct view message = pool_request_view(request);
    struct link_slot *slot = &link->slots[request->slot];

    ASSERT(slot->state == SLOT_FREE);
    if (link->is_lost || send(link->socket, message.data, message.size,
                              MSG_DONTWAIT | MSG_NOSIGNAL) != (ssize_t)message.size) {
        link->is_lost = true;
        return false;
    }
    slot->state = SLOT_SENT;
    slot->deadline_ms = monotonic_ms() + patience_ms;
    return true;
}

static bool reply_receive(struct pool_link *link)
{
    uint8_t message[sizeof(struct pool_reply) + 1];
    const ssize_t size = recv(link->socket, message, sizeof message, MSG_DONTWAIT);
    struct pool_reply reply;

    if (size < 0 && (errno == EAGAIN || errno == EINTR)) {
        return false;
    }
    if (size <= 0 || pool_reply_parse((struct view){message, (size_t)size}, &reply) != STATUS_OK ||
        link->slots[reply.slot].state != SLOT_SENT || reply.error == ESHUTDOWN) {
        link->is_lost = true;
        return false;
    }
    link->slots[reply.slot].state = SLOT_ANSWERED;
    link->slots[reply.slot].reply = reply;
    return true;
}

bool pool_link_receive(struct pool_link *link, bool waits)
{
    bool has_received = false;

    for (;;) {
        while (!link->is_lost && reply_receive(link)) {
            has_received = true;
        }
        if (has_received || !waits || link->is_lost || pool_link_is_overdue(link)) {
            return has_received;
        }
        if (poll(&(struct pollfd){link->socket, POLLIN, 0}, 1, INTEREST_POLL_MS) <= 0 &&
            link->lasts && !link->lasts(link->argument)) {
            link->is_lost = true;
        }
    }
}

bool pool_link_take(struct pool_link *link, unsigned slot, struct pool_reply *ret_reply)
{
    if (link->slots[slot].state != SLOT_ANSWERED) {
        return false;
    }
    link->slots[slot].state = SLOT_FREE;
    *ret_reply = link->slots[slot].reply;
    return true;
}

int pool_link_wait(struct pool_link *link, unsigned slot, struct pool_reply *ret_reply)
{
    *ret_reply = (struct pool_reply){0};
    while (link->slots[slot].state == SLOT_SENT) {
        if (!pool_link_receive(link, true)) {
            return link->is_lost ? ESHUTDOWN : ETIMEDOUT;
        }
    }
    (void)pool_link_take(link, slot, ret_reply);
    return 0;
}

int pool_link_call(struct pool_link *link, struct pool_request *request, struct view data,
                   uint64_t patience_ms, struct pool_reply *ret_reply)
{
    struct pool_reply reply;
    /* The caller of an overdue request was told that it failed, so its reply is dropped. */
    int error = pool_link_wait(link, POOL_SLOT_CALL, &reply);

    ASSERT(data.size <= POOL_CALL_SIZE);
    if (error != 0) {
        return error;
    }
    if (data.size > 0) {
        memcpy(pool_link_data(link), data.data, data.size);
    }
    request->slot = POOL_SLOT_CALL;
    error = pool_link_send(link, request, patience_ms)
                ? pool_link_wait(link, POOL_SLOT_CALL, &reply)
                : ESHUTDOWN;
    if (ret_reply) {
        *ret_reply = reply;
    }
    return error ?: (int)reply.error;
}

/* Exactly one of `from` and `to` is NULL. */
static int transfer(struct pool_link *link, enum store_file file, uint64_t offset,
                    const uint8_t *from, uint8_t *to, size_t size)
{
    for (size_t done = 0; done < size; done += POOL_CALL_SIZE) {
        const size_t part = min_u64(size - done, POOL_CALL_SIZE);
        struct pool_request request = {.kind = from ? POOL_REQUEST_WRITE : POOL_REQUEST_READ,
                                       .file = file,
                                       .number = offset + done,
                                       .piece_count = 1,
                                       .pieces = {{POOL_RING_SIZE, (uint32_t)part}}};
        const int error = pool_link_call(link, &request,
                                         from ? (struct view){from + done, part} : (struct view){0},
                                         POOL_PATIENCE_MS, NULL);

        if (error != 0) {
            return error;
        }
        if (to) {
            memcpy(to + done, pool_link_data(link), part);
        }
    }
    return 0;
}

int pool_link_read(struct pool_link *link, enum store_file file, uint64_t offset, void *ret_data,
                   size_t size)
{
    return transfer(link, file, offset, NULL, ret_data, size);
}

int pool_link_write(struct pool_link *link, enum store_file file, uint64_t offset, struct view data)
{
    return transfer(link, file, offset, data.data, NULL, data.size);
}
