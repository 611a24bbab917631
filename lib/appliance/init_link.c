#include "lib/appliance/init_link.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

int init_link_inherited(void)
{
    const char *text = getenv(INIT_LINK_ENVIRONMENT);
    const long fd = text ? strtol(text, NULL, 10) : -1;

    if (fd <= STDERR_FILENO || fd > INT_MAX || fcntl((int)fd, F_SETFD, FD_CLOEXEC) != 0) {
        return -1;
    }
    return (int)fd;
}

static enum status send_all(int link, struct view view)
{
    for (size_t done = 0; done < view.size;) {
        const ssize_t sent =
            TEMP_FAILURE_RETRY(send(link, view.data + done, view.size - done, MSG_NOSIGNAL));

        if (sent <= 0) {
            return STATUS_CLOSED;
        }
        done += (size_t)sent;
    }
    return STATUS_OK;
}

static enum status receive_all(int link, void *data, size_t size)
{
    for (size_t done = 0; done < size;) {
        const ssize_t got = TEMP_FAILURE_RETRY(recv(link, (uint8_t *)data + done, size - done, 0));

        if (got <= 0) {
            return STATUS_CLOSED;
        }
        done += (size_t)got;
    }
    return STATUS_OK;
}

enum status init_link_send(int link, uint32_t code, struct view payload)
{
    const uint32_t header[] = {htonl(code), htonl((uint32_t)payload.size)};

    if (payload.size > INIT_PAYLOAD_SIZE_MAX) {
        return STATUS_TOO_LARGE;
    }
    TRY(send_all(link, VIEW_OF_ARRAY(header)));
    return send_all(link, payload);
}

enum status init_link_receive(int link, uint32_t *ret_code, struct bytes *ret_payload)
{
    OWN(bytes) struct bytes payload = {0};
    uint32_t header[2];

    TRY(receive_all(link, header, sizeof header));
    if (ntohl(header[1]) > INIT_PAYLOAD_SIZE_MAX ||
        bytes_new(ntohl(header[1]), &payload) != STATUS_OK) {
        /* The payload stays unread, and must not be mistaken for the next frame. */
        (void)shutdown(link, SHUT_RDWR);
        return STATUS_CLOSED;
    }
    TRY(receive_all(link, payload.data, payload.size));
    *ret_code = ntohl(header[0]);
    *ret_payload = TAKE(payload);
    return STATUS_OK;
}

enum status init_link_call(int link, enum init_request request, struct view payload,
                           struct bytes *ret_reply, char *ret_sentence)
{
    OWN(bytes) struct bytes reply = {0};
    enum status status = init_link_send(link, request, payload);
    uint32_t code = STATUS_OK;

    if (status == STATUS_OK) {
        status = init_link_receive(link, &code, &reply);
    }
    if (status == STATUS_OK) {
        status = code < STATUS_COUNT ? (enum status)code : STATUS_MALFORMED;
    }
    if (status == STATUS_OK && ret_reply) {
        *ret_reply = TAKE(reply);
    } else if (status != STATUS_OK && ret_sentence) {
        const struct view text = reply.size ? bytes_view(&reply) : view_string(status_text(status));

        (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE, "%.*s", (int)text.size, text.data);
    }
    return status;
}
