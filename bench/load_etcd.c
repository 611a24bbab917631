/*
 * bench/commit's load on etcd (bench/meter.h): Put of its gRPC interface, one key for each slot.
 * Like the load on a coordinator it is one thread of C that sends what is ready in one write, so
 * that neither system shares its cores with a dearer client than the other.
 */
#include "bench/meter.h"

#include <nghttp2/nghttp2.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>

enum {
    KEY_SIZE = 8,
    PUT_SIZE = 2 + KEY_SIZE + 3 + METER_VALUE_SIZE,
    GRPC_HEADER_SIZE = 5,
    BUFFER_SIZE = 1024 * 1024,
};

struct slot {
    size_t index, sent;
    uint8_t body[GRPC_HEADER_SIZE + PUT_SIZE];
    bool is_stored;
};

struct load {
    struct meter meter;
    struct slot slots[METER_SLOT_MAX];
    nghttp2_session *session;
    uint8_t buffer[BUFFER_SIZE];
};

/* gRPC's header, then PutRequest { bytes key = 1; bytes value = 2; }. */
static void body_make(size_t index, uint8_t *at)
{
    static const uint8_t before_key[] = {0, 0, 0, PUT_SIZE >> 8, PUT_SIZE & 255, 0x0a, KEY_SIZE};
    static const uint8_t before_value[] = {0x12, 0x80 | (METER_VALUE_SIZE & 127),
                                           METER_VALUE_SIZE >> 7};

    at = mempcpy(at, before_key, sizeof before_key);
    at += sprintf((char *)at, "%0*zu", KEY_SIZE, index);
    at = mempcpy(at, before_value, sizeof before_value);
    memset(at, 'n', METER_VALUE_SIZE);
}

static ssize_t body_read(nghttp2_session *session, int32_t stream, uint8_t *piece, size_t room,
                         uint32_t *flags, nghttp2_data_source *source, void *argument)
{
    struct slot *slot = source->ptr;
    size_t size = sizeof slot->body - slot->sent;

    (void)session, (void)stream, (void)argument;
    if (size <= room) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    } else {
        size = room;
    }
    memcpy(piece, slot->body + slot->sent, size);
    slot->sent += size;
    return (ssize_t)size;
}

static nghttp2_nv header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name),
                        strlen(value), NGHTTP2_NV_FLAG_NONE};
}

static void put(struct load *load, size_t index)
{
    const nghttp2_nv headers[] = {
        header(":method", "POST"),
        header(":scheme", "https"),
        header(":path", "/etcdserverpb.KV/Put"),
        header(":authority", load->meter.address),
        header("content-type", "application/grpc"),
        header("te", "trailers"),
    };
    struct slot *slot = &load->slots[index];
    const nghttp2_data_provider body = {{.ptr = slot}, body_read};

    *slot = (struct slot){.index = index};
    body_make(index, slot->body);
    meter_called(&load->meter, index);
    if (nghttp2_submit_request(load->session, NULL, headers, sizeof headers / sizeof *headers,
                               &body, slot) < 0) {
        meter_fail("a request", "cannot be sent");
    }
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                     void *argument)
{
    struct slot *slot = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);

    (void)name_size, (void)flags, (void)argument;
    if (strcmp((const char *)name, "grpc-status") == 0) {
        slot->is_stored = strcmp((const char *)value, "0") == 0;
    } else if (strcmp((const char *)name, "grpc-message") == 0 && value_size > 0) {
        meter_fail("refused", (const char *)value);
    }
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t stream, uint32_t error, void *argument)
{
    const struct slot *slot = nghttp2_session_get_stream_user_data(session, stream);
    struct load *load = argument;

    if (!slot->is_stored) {
        meter_fail("a request was not stored", nghttp2_http2_strerror(error));
    }
    meter_answered(&load->meter, slot->index);
    put(load, slot->index);
    return 0;
}

static BIO *leader_connect(const struct meter *meter)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    BIO *connection = NULL;

    if (context && SSL_CTX_use_certificate_file(context, meter->identity, SSL_FILETYPE_PEM) == 1 &&
        SSL_CTX_use_PrivateKey_file(context, meter->identity, SSL_FILETYPE_PEM) == 1 &&
        SSL_CTX_set_alpn_protos(context, (const uint8_t *)"\2h2", 3) == 0) {
        SSL_CTX_set_read_ahead(context, 1);
        connection = BIO_new_ssl_connect(context);
    }
    if (!connection || BIO_set_conn_hostname(connection, (char *)(uintptr_t)meter->address) != 1 ||
        BIO_set_conn_mode(connection, BIO_SOCK_NODELAY) != 1 || BIO_do_handshake(connection) != 1) {
        meter_fail("cannot connect", ERR_error_string(ERR_get_error(), NULL));
    }
    return connection;
}

static void session_open(struct load *load)
{
    nghttp2_session_callbacks *callbacks;

    if (nghttp2_session_callbacks_new(&callbacks) != 0) {
        meter_fail("cannot start", "out of memory");
    }
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    if (nghttp2_session_client_new(&load->session, callbacks, load) != 0 ||
        nghttp2_submit_settings(load->session, NGHTTP2_FLAG_NONE, NULL, 0) != 0) {
        meter_fail("cannot start", "out of memory");
    }
}

static void send_all(struct load *load, BIO *connection)
{
    const uint8_t *piece;
    size_t size = 0;
    ssize_t more;

    while ((more = nghttp2_session_mem_send(load->session, &piece)) > 0 &&
           (size_t)more <= sizeof load->buffer - size) {
        memcpy(load->buffer + size, piece, (size_t)more);
        size += (size_t)more;
    }
    if (more != 0 || (size > 0 && BIO_write(connection, load->buffer, (int)size) != (int)size)) {
        meter_fail("requests", "cannot be sent");
    }
}

/* Waits for something, then takes all that has come. */
static void receive_all(struct load *load, BIO *connection)
{
    SSL *ssl = NULL;

    (void)BIO_get_ssl(connection, &ssl);
    do {
        int size = BIO_read(connection, load->buffer, sizeof load->buffer);

        if (size <= 0 || nghttp2_session_mem_recv(load->session, load->buffer, (size_t)size) < 0) {
            meter_fail("the connection", "was lost");
        }
    } while (SSL_has_pending(ssl));
}

int main(int argc, char **argv)
{
    static struct load load;
    BIO *connection;

    meter_open(&load.meter, argc, argv);
    connection = leader_connect(&load.meter);
    session_open(&load);
    for (size_t index = 0; index < load.meter.outstanding; index++) {
        put(&load, index);
    }
    for (;;) {
        send_all(&load, connection);
        receive_all(&load, connection);
    }
}
