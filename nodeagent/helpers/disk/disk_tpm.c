#include "nodeagent/helpers/disk/disk_tpm.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/protocol/disk/disk_layout.h"
#include "nodeagent/helpers/disk/disk_layer.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

_Static_assert((int)DISK_TPM_RECORD_SIZE_MAX <= (int)STORE_WRITE_SIZE_MAX &&
                   DISK_TPM_OFFSET + DISK_TPM_RECORD_SIZE_MAX <= DISK_TPM_END,
               "a record fits into one write and into its place");
_Static_assert((int)VTPM_SECRET_SIZE == (int)DISK_KEY_SIZE, "the secret is a request's key");

struct disk_tpm {
    int fd; /* -1 once tccp-tpm has ended or misbehaved */
    const char *name;
    struct disk_layer *layer;
    uint8_t record[DISK_TPM_RECORD_SIZE_MAX];
    size_t received_size;
    struct view output; /* what is still to be sent, inside `record` */
};

static size_t stored_size(size_t state_size)
{
    return (DISK_TPM_HEAD_SIZE + state_size + STORE_BLOCK_SIZE - 1) / STORE_BLOCK_SIZE *
           STORE_BLOCK_SIZE;
}

static enum status record_load(struct disk_tpm *tpm, size_t *ret_size)
{
    TRY(disk_layer_read_tpm(tpm->layer, tpm->record, STORE_BLOCK_SIZE));
    TRY(disk_tpm_head_parse(tpm->record, ret_size));
    return disk_layer_read_tpm(tpm->layer, tpm->record, stored_size(*ret_size));
}

static enum status greeting_begin(struct disk_tpm *tpm, struct view secret,
                                  struct refusal *ret_refusal)
{
    const uint8_t is_incoming = disk_layer_is_incoming(tpm->layer);
    size_t size = 0;
    const enum status status = is_incoming ? STATUS_OK : record_load(tpm, &size);

    if (status == STATUS_UNTRUSTED || status == STATUS_MALFORMED) {
        return refuse(ret_refusal, REFUSAL_DISK_CHANGED, "its vTPM's state was changed or damaged");
    }
    TRY(status);
    /* An empty socket has room for these, so the secret is not kept here. */
    if (send(tpm->fd, secret.data, secret.size, MSG_DONTWAIT | MSG_NOSIGNAL) !=
            (ssize_t)secret.size ||
        send(tpm->fd, &is_incoming, 1, MSG_DONTWAIT | MSG_NOSIGNAL) != 1) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "tccp-tpm has ended");
    }
    tpm->output = (struct view){tpm->record, DISK_TPM_HEAD_SIZE + size};
    return STATUS_OK;
}

enum status disk_tpm_new(int fd, struct view secret, struct disk_layer *layer, const char *name,
                         struct disk_tpm **ret_tpm, struct refusal *ret_refusal)
{
    struct disk_tpm *tpm = calloc(1, sizeof *tpm);
    enum status status;

    if (!tpm) {
        return STATUS_NO_MEMORY;
    }
    tpm->fd = fd;
    tpm->name = name;
    tpm->layer = layer;
    status = greeting_begin(tpm, secret, ret_refusal);
    if (status != STATUS_OK) {
        free(tpm);
        return status;
    }
    disk_layer_add_tpm(layer);
    *ret_tpm = tpm;
    return STATUS_OK;
}

void disk_tpm_free(struct disk_tpm *tpm)
{
    if (tpm) {
        fd_close(&tpm->fd);
        free(tpm);
    }
}

struct pollfd disk_tpm_watch(const struct disk_tpm *tpm)
{
    if (!tpm || (tpm->output.size == 0 && disk_layer_is_on_hold(tpm->layer))) {
        return (struct pollfd){.fd = -1};
    }
    return (struct pollfd){.fd = tpm->fd, .events = tpm->output.size > 0 ? POLLOUT : POLLIN};
}

static void record_save(struct disk_tpm *tpm, size_t state_size)
{
    const size_t size = stored_size(state_size);
    enum status status;

    memset(tpm->record + tpm->received_size, 0, size - tpm->received_size);
    status = disk_layer_write_tpm(tpm->layer, (struct view){tpm->record, size});
    if (status != STATUS_OK) {
        log_event(LOG_WARNING, "vtpm-not-stored", "%s error=\"%s\"", tpm->name,
                  status_text(status));
    }
    tpm->received_size = 0;
    tpm->record[0] = status == STATUS_OK;
    tpm->output = (struct view){tpm->record, 1};
}

static enum status socket_status(ssize_t count)
{
    if (count > 0) {
        return STATUS_OK;
    }
    return count < 0 && (errno == EAGAIN || errno == EINTR) ? STATUS_BUSY : STATUS_CLOSED;
}

enum status disk_tpm_change_parse(struct view received, size_t *ret_size)
{
    if (received.size < DISK_TPM_HEAD_SIZE) {
        return STATUS_BUSY;
    }
    TRY(disk_tpm_head_parse(received.data, ret_size));
    if (*ret_size == 0 || received.size > DISK_TPM_HEAD_SIZE + *ret_size) {
        return STATUS_MALFORMED;
    }
    return received.size < DISK_TPM_HEAD_SIZE + *ret_size ? STATUS_BUSY : STATUS_OK;
}

static enum status change_receive(struct disk_tpm *tpm)
{
    const ssize_t count = recv(tpm->fd, tpm->record + tpm->received_size,
                               sizeof tpm->record - tpm->received_size, MSG_DONTWAIT);
    size_t size;

    TRY(socket_status(count));
    tpm->received_size += (size_t)count;
    TRY(disk_tpm_change_parse((struct view){tpm->record, tpm->received_size}, &size));
    record_save(tpm, size);
    return STATUS_OK;
}

static enum status exchange(struct disk_tpm *tpm)
{
    ssize_t count;

    if (tpm->output.size == 0) {
        TRY(change_receive(tpm));
    }
    count = send(tpm->fd, tpm->output.data, tpm->output.size, MSG_DONTWAIT | MSG_NOSIGNAL);
    TRY(socket_status(count));
    tpm->output = (struct view){tpm->output.data + count, tpm->output.size - (size_t)count};
    return STATUS_OK;
}

void disk_tpm_step(struct disk_tpm *tpm)
{
    const enum status status = exchange(tpm);

    if (status == STATUS_MALFORMED) {
        log_event(LOG_WARNING, "vtpm-misbehaved", "%s", tpm->name);
    }
    if (status != STATUS_OK && status != STATUS_BUSY) {
        fd_close(&tpm->fd);
    }
}
