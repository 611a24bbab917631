#include "lib/transport/tls_internal.h"

#include <openssl/err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { RECORD_SIZE_MAX = 16384, RECORD_OVERHEAD_MAX = 64 };

/* --- making one --- */

enum status tls_new(struct tls_context *context, struct tls **ret_tls)
{
    OWN(tls) struct tls *tls = calloc(1, sizeof *tls);
    BIO *bio;

    if (!tls) {
        return STATUS_NO_MEMORY;
    }
    tls->context = tls_context_hold(context);
    tls->verify = context->verify;
    tls->verify_argument = context->verify_argument;
    tls->ssl = SSL_new(context->ssl);
    bio = BIO_new(context->bio_method);
    if (!tls->ssl || !bio) {
        BIO_free(bio);
        return STATUS_NO_MEMORY;
    }
    BIO_set_data(bio, tls);
    BIO_set_init(bio, 1);
    SSL_set_bio(tls->ssl, bio, bio);
    SSL_set_app_data(tls->ssl, tls);
    if (context->role == TLS_SERVER) {
        SSL_set_accept_state(tls->ssl);
    } else {
        SSL_set_connect_state(tls->ssl);
    }
    *ret_tls = TAKE(tls);
    return STATUS_OK;
}

void tls_free(struct tls *tls)
{
    SSL_free(tls->ssl);
    tls_buffer_free(&tls->in);
    tls_buffer_free(&tls->out);
    bytes_free(&tls->peer_leaf);
    free(tls->refusal);
    free(tls->error);
    tls_context_release(tls->context);
    free(tls);
}

void tls_set_verify(struct tls *tls, tls_verify verify, void *argument)
{
    ASSERT(verify);
    tls->verify = verify;
    tls->verify_argument = argument;
}

/* --- handshake --- */

static enum status fail(struct tls *tls, enum status status, const char *what)
{
    tls->status = status;
    if (!tls->error) {
        tls->error = strdup(what);
    }
    return status;
}

#define OTHER_SERVICE "the other side is of another service: check address and port"

/* What an error of OpenSSL means to people; NULL where its own words are the best that we have. */
static const char *meaning_of(unsigned long error)
{
    static const struct {
        int reason;
        const char *meaning;
    } meanings[] = {
        {SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED,
         "our certificate has expired by the other side's clock: compare the clocks"},
        {SSL_R_SSLV3_ALERT_BAD_CERTIFICATE,
         "our certificate is not valid yet by the other side's clock: compare the clocks"},
        {SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE, "the other side does not accept our certificate: "
                                              "compare perimeter ids and clocks; its log says why"},
        {SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED,
         "the other side wants a certificate, and we have none for it: check address and port"},
        {SSL_R_TLSV1_ALERT_NO_APPLICATION_PROTOCOL, OTHER_SERVICE},
        {SSL_R_TLSV1_ALERT_PROTOCOL_VERSION, OTHER_SERVICE},
        {SSL_R_NO_APPLICATION_PROTOCOL, OTHER_SERVICE},
        {SSL_R_UNSUPPORTED_PROTOCOL, OTHER_SERVICE},
        {SSL_R_WRONG_VERSION_NUMBER, OTHER_SERVICE},
        {SSL_R_HTTP_REQUEST, OTHER_SERVICE},
    };
    int reason = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0;

    for (size_t i = 0; i < ARRAY_SIZE(meanings); i++) {
        if (meanings[i].reason == reason) {
            return meanings[i].meaning;
        }
    }
    return reason >= SSL_AD_REASON_OFFSET && reason <= SSL_AD_REASON_OFFSET + UINT8_MAX
               ? "the other side broke the connection off: its log says why"
               : NULL;
}

static enum status fail_from_openssl(struct tls *tls)
{
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    const char *meaning = meaning_of(ERR_peek_error());
    char text[TLS_ERROR_SIZE];

    ERR_clear_error();
    if (tls->refusal) {
        (void)snprintf(text, sizeof text, "%s%s%s", refusal_sentence(tls->refusal->code),
                       tls->refusal->detail[0] ? ": " : "", tls->refusal->detail);
        return fail(tls, STATUS_REFUSED, text);
    }
    (void)snprintf(text, sizeof text, "TLS: %s", reason ? reason : "protocol error");
    return fail(tls, STATUS_UNTRUSTED, meaning ? meaning : text);
}

static enum status handshake_finish(struct tls *tls)
{
    const unsigned char *name;
    unsigned length;

    SSL_get0_alpn_selected(tls->ssl, &name, &length);
    tls->alpn = tls_context_alpn(tls->context, (struct view){name, length});
    if (!tls->alpn) {
        return fail(tls, STATUS_UNTRUSTED, OTHER_SERVICE);
    }
    /* verify ran, or the policy allows its absence; anything else is a hole in this file. */
    ASSERT(tls->peer_leaf.size > 0 || tls->context->role == TLS_SERVER);
    tls->is_open = true;
    return STATUS_OK;
}

static enum status handshake_advance(struct tls *tls)
{
    int result;

    ERR_clear_error();
    result = SSL_do_handshake(tls->ssl);
    if (result == 1) {
        return handshake_finish(tls);
    }
    return SSL_get_error(tls->ssl, result) == SSL_ERROR_WANT_READ ? STATUS_OK
                                                                  : fail_from_openssl(tls);
}

/* --- data --- */

enum status tls_keep(struct tls *tls, struct view ciphertext)
{
    TRY(tls->status);
    if (tls_buffer_append(&tls->in, ciphertext) != STATUS_OK) {
        return fail(tls, STATUS_NO_MEMORY, "out of memory");
    }
    return STATUS_OK;
}

enum status tls_feed(struct tls *tls, struct view ciphertext)
{
    TRY(tls_keep(tls, ciphertext));
    return tls->is_open ? STATUS_OK : handshake_advance(tls);
}

bool tls_is_open(const struct tls *tls)
{
    return tls->is_open && tls->status == STATUS_OK;
}

enum status tls_read(struct tls *tls, void *buffer, size_t size, size_t *ret_size)
{
    int error;

    *ret_size = 0;
    TRY(tls->status);
    if (tls->is_closed_by_peer) {
        return STATUS_CLOSED;
    }
    if (!tls->is_open) {
        return STATUS_OK;
    }
    ERR_clear_error();
    if (SSL_read_ex(tls->ssl, buffer, size, ret_size) == 1) {
        return STATUS_OK;
    }
    *ret_size = 0;
    error = SSL_get_error(tls->ssl, 0);
    if (error == SSL_ERROR_WANT_READ) {
        return STATUS_OK;
    }
    if (error == SSL_ERROR_ZERO_RETURN) {
        tls->is_closed_by_peer = true;
        return STATUS_CLOSED;
    }
    return fail_from_openssl(tls);
}

enum status tls_write(struct tls *tls, struct view plaintext)
{
    size_t done = 0;

    TRY(tls->status);
    ASSERT(tls->is_open && !tls->is_shut_down);
    if (plaintext.size == 0) {
        return STATUS_OK;
    }
    /* All records at once: growing step by step would copy them again and again. */
    if (tls_buffer_reserve(&tls->out, plaintext.size + (plaintext.size / RECORD_SIZE_MAX + 1) *
                                                           RECORD_OVERHEAD_MAX) != STATUS_OK) {
        return fail(tls, STATUS_NO_MEMORY, "out of memory");
    }
    ERR_clear_error();
    if (SSL_write_ex(tls->ssl, plaintext.data, plaintext.size, &done) != 1) {
        return fail_from_openssl(tls);
    }
    ASSERT(done == plaintext.size);
    return STATUS_OK;
}

struct view tls_output(const struct tls *tls)
{
    return (struct view){tls->out.data + tls->out.start, tls->out.size - tls->out.start};
}

void tls_output_sent(struct tls *tls, size_t size)
{
    tls_buffer_consume(&tls->out, size);
}

void tls_shutdown(struct tls *tls)
{
    if (tls_is_open(tls) && !tls->is_shut_down) {
        ERR_clear_error();
        tls->is_shut_down = true;
        (void)SSL_shutdown(tls->ssl);
    }
}

/* --- questions --- */

const struct refusal *tls_refusal(const struct tls *tls)
{
    static const struct refusal none = {.code = REFUSAL_NONE};

    return tls->refusal ? tls->refusal : &none;
}

const char *tls_error(const struct tls *tls)
{
    return tls->error ? tls->error : "out of memory";
}

const char *tls_alpn(const struct tls *tls)
{
    ASSERT(tls->is_open);
    return tls->alpn;
}

struct view tls_peer_certificate(const struct tls *tls)
{
    return bytes_view(&tls->peer_leaf);
}

struct view tls_own_certificate(const struct tls *tls)
{
    return bytes_view(&tls->context->leaf);
}

enum status tls_exporter(const struct tls *tls, const char *label, struct view context,
                         struct digest *ret_value)
{
    ASSERT(tls->is_open);
    ERR_clear_error();
    if (SSL_export_keying_material(tls->ssl, ret_value->bytes, sizeof ret_value->bytes, label,
                                   strlen(label), context.data, context.size,
                                   context.size > 0) != 1) {
        return STATUS_CRYPTO;
    }
    return STATUS_OK;
}
