#include "lib/client/base/identity.h"

#include "lib/client/base/files.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

/* A bare certificate serves one connection; clocks may differ. */
enum { BARE_VALIDITY_S = 600 };

void identity_free(struct identity *identity)
{
    if (!identity->borrows_key) {
        private_key_free(identity->key);
    }
    bytes_free(&identity->certificate);
}

enum exit_code identity_locate(const struct client_context *client, const char *path, bool bare,
                               struct identity *ret_identity)
{
    char certificate[PATH_MAX];

    (void)snprintf(ret_identity->path, sizeof ret_identity->path, "%s", path);
    CLIENT_TRY(path_extend(client, ret_identity->path, ".crt", certificate));
    if (!bare && file_exists(path) && !file_exists(certificate)) {
        return client_fail(
            client, EXIT_DENIED,
            "run `tccpctl join` again, or `tccpctl user enroll` for a key from `tccpctl user new`",
            "no certificate was issued for %s yet", path);
    }
    return EXIT_DONE;
}

enum exit_code identity_load_certificate(const struct client_context *client,
                                         struct identity *identity)
{
    char path[PATH_MAX];

    CLIENT_TRY(path_extend(client, identity->path, ".crt", path));
    return file_load(client, path, CERTIFICATE_SIZE_MAX, &identity->certificate);
}

enum exit_code identity_make_bare(const struct client_context *client, struct identity *identity)
{
    return client_check(client, "make a certificate",
                        certificate_make_bare(identity->key, now_s() - BARE_VALIDITY_S,
                                              now_s() + BARE_VALIDITY_S, &identity->certificate));
}

enum status identity_check_certificate(const struct identity *identity,
                                       const struct cluster_trust *trust, struct view der,
                                       struct certificate *ret_certificate,
                                       struct refusal *ret_refusal)
{
    const struct scope scope = {trust->root.id, trust->endorsement.epoch};
    OWN(public_key) struct public_key *tc_sign = NULL;

    TRY(public_key_parse(perimeter_key_view(&trust->endorsement.tc_sign), &tc_sign));
    TRY(certificate_check(der, tc_sign, &scope, now_s(), ret_certificate, ret_refusal));
    return view_equal(certificate_spki(ret_certificate), private_key_spki(identity->key))
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_KEY_POSSESSION, "the certificate is for another key");
}

enum exit_code identity_store_certificate(const struct client_context *client,
                                          const struct identity *identity, struct view certificate)
{
    char path[PATH_MAX];

    CLIENT_TRY(path_extend(client, identity->path, ".crt", path));
    return file_store(client, path, 0644, certificate);
}

void identity_renew_certificate(const struct client_context *client, struct identity *identity,
                                struct bytes certificate)
{
    char path[PATH_MAX];

    bytes_free(&identity->certificate);
    identity->certificate = certificate;
    if (path_extend(client, identity->path, ".crt", path) == EXIT_DONE &&
        !file_try_store(path, 0644, bytes_view(&certificate))) {
        client_warn(client, "certificate-not-saved",
                    "cannot save the renewed certificate as %s (%s), so each command renews it "
                    "again",
                    path, strerror(errno));
    }
}
