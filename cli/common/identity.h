/*
 * The user's identity: a private key, and beside it the certificate that the coordinator issued for
 * it (IDENTITY.crt, DER; `user enroll` writes it).
 */
#ifndef TCCP_CLI_IDENTITY_H
#define TCCP_CLI_IDENTITY_H

#include "cli/common/cli.h"

#include "lib/crypto/x509.h"
#include "lib/perimeter/bundle.h"

struct identity {
    char path[4096];
    struct private_key *key;
    bool borrows_key; /* it is cli->unlocked_key */
    struct bytes certificate;
};
void identity_free(struct identity *identity);
DEFINE_OWN_VALUE(identity, identity_free)

/* By --identity and its like. `bare`: with a self-signed certificate that says nothing but "I hold
 * this key", for enrolling; otherwise reports where no certificate was issued yet. */
enum exit_code identity_load(const struct cli *cli, bool bare, struct identity *ret_identity);
/* Gives an identity that has a key and no certificate a bare one. */
enum exit_code identity_make_bare(const struct cli *cli, struct identity *identity);
/* The certificate is valid now, for this identity's key, under the authority that was verified. */
WARN_UNUSED enum status identity_check_certificate(const struct identity *identity,
                                                   const struct cluster_trust *trust,
                                                   struct view der,
                                                   struct certificate *ret_certificate,
                                                   struct refusal *ret_refusal);
/* Takes over a new certificate. A key may lie in a read-only directory, so a certificate that
 * cannot be saved is only a warning. */
void identity_renew_certificate(const struct cli *cli, struct identity *identity,
                                struct bytes certificate);
/* Keeps the certificate that was issued. */
enum exit_code identity_store_certificate(const struct cli *cli, const struct identity *identity,
                                          struct view certificate);

#endif
