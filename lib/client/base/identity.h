/*
 * The user's identity: a private key, and beside it the certificate that the coordinator issued for
 * it (IDENTITY.crt, DER; `user enroll` writes it).
 */
#ifndef TCCP_CLIENT_IDENTITY_H
#define TCCP_CLIENT_IDENTITY_H

#include "lib/client/base/context.h"
#include "lib/crypto/x509.h"
#include "lib/perimeter/bundle.h"

struct identity {
    char path[4096];
    struct private_key *key;
    bool borrows_key;
    struct bytes certificate;
};
void identity_free(struct identity *identity);
DEFINE_OWN_VALUE(identity, identity_free)

/* Sets the path of the key, which the caller loads next. Unless the identity is to be bare, a
 * missing certificate fails here, before anybody types a passphrase. */
enum exit_code identity_locate(const struct client_context *client, const char *path, bool bare,
                               struct identity *ret_identity);
enum exit_code identity_load_certificate(const struct client_context *client,
                                         struct identity *identity);
/* Uses a self-signed certificate instead, which only proves possession of the key. */
enum exit_code identity_make_bare(const struct client_context *client, struct identity *identity);
/* The certificate is valid now, for this identity's key, under the authority that was verified. */
WARN_UNUSED enum status identity_check_certificate(const struct identity *identity,
                                                   const struct cluster_trust *trust,
                                                   struct view der,
                                                   struct certificate *ret_certificate,
                                                   struct refusal *ret_refusal);
/* Takes over a new certificate. A key may lie in a read-only directory, so a certificate that
 * cannot be saved is only a warning. */
void identity_renew_certificate(const struct client_context *client, struct identity *identity,
                                struct bytes certificate);
/* Keeps the certificate that was issued. */
enum exit_code identity_store_certificate(const struct client_context *client,
                                          const struct identity *identity, struct view certificate);

#endif
