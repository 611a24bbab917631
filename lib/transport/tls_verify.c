/* The chain that a peer shows, from OpenSSL to whoever decides about it. */
#include "lib/transport/tls_internal.h"

#include <openssl/x509.h>
#include <stdlib.h>

static enum status certificate_to_der(X509 *certificate, struct bytes *ret_der)
{
    unsigned char *encoded = NULL;
    int size = i2d_X509(certificate, &encoded);

    if (size <= 0) {
        return STATUS_MALFORMED;
    }
    *ret_der = (struct bytes){0};
    if (bytes_copy((struct view){encoded, (size_t)size}, ret_der) != STATUS_OK) {
        OPENSSL_free(encoded);
        return STATUS_NO_MEMORY;
    }
    OPENSSL_free(encoded);
    return STATUS_OK;
}

static enum status chain_decide(struct tls *tls, STACK_OF(X509) * stack, struct refusal *refusal)
{
    int count = sk_X509_num(stack);
    struct bytes ders[TLS_CHAIN_MAX] = {{0}};
    struct view chain[TLS_CHAIN_MAX];
    enum status status = STATUS_OK;

    if (count < 1 || count > TLS_CHAIN_MAX) {
        return refuse(refusal, REFUSAL_CERTIFICATE_CHAIN, "%d certificates shown, at most %d",
                      count, TLS_CHAIN_MAX);
    }
    for (int i = 0; i < count && status == STATUS_OK; i++) {
        status = certificate_to_der(sk_X509_value(stack, i), &ders[i]);
        chain[i] = bytes_view(&ders[i]);
    }
    if (status == STATUS_OK) {
        status = tls->verify(tls->verify_argument, chain, (size_t)count, refusal);
    }
    if (status == STATUS_OK) {
        bytes_free(&tls->peer_leaf);
        tls->peer_leaf = TAKE(ders[0]);
    }
    for (int i = 0; i < count; i++) {
        bytes_free(&ders[i]);
    }
    return status;
}

int tls_verify_chain(X509_STORE_CTX *store, void *argument)
{
    SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls *tls = SSL_get_app_data(ssl);
    struct refusal refusal = {0};
    enum status status;

    (void)argument;
    status = chain_decide(tls, X509_STORE_CTX_get0_untrusted(store), &refusal);
    if (status == STATUS_OK) {
        X509_STORE_CTX_set_error(store, X509_V_OK);
        return 1;
    }
    if (refusal.code == REFUSAL_NONE) {
        status = refuse(&refusal, REFUSAL_CERTIFICATE_CHAIN, "%s", status_text(status));
    }
    tls->refusal = malloc(sizeof *tls->refusal);
    if (tls->refusal) {
        *tls->refusal = refusal;
    }
    /* This chooses the alert, which is all that the other side learns. */
    X509_STORE_CTX_set_error(
        store, refusal.code == REFUSAL_CERTIFICATE_EXPIRED ? X509_V_ERR_CERT_HAS_EXPIRED
               : refusal.code == REFUSAL_NOT_YET_VALID     ? X509_V_ERR_CERT_NOT_YET_VALID
                                                           : X509_V_ERR_APPLICATION_VERIFICATION);
    return 0;
}
