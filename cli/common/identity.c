#include "cli/common/identity.h"

#include "cli/common/files.h"
#include "cli/common/passphrase.h"
#include "cli/common/settings.h"

#include "lib/crypto/x509.h"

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

static enum exit_code certificate_path(const struct cli *cli, const struct identity *identity,
                                       char ret_path[PATH_MAX])
{
    return snprintf(ret_path, PATH_MAX, "%s.crt", identity->path) < PATH_MAX
               ? EXIT_DONE
               : report_usage(cli, "the path %s is too long", identity->path);
}

enum exit_code identity_load(const struct cli *cli, bool bare, struct identity *ret_identity)
{
    const char *path = setting_identity(cli);
    char certificate[PATH_MAX];

    if (!path) {
        return report(cli, EXIT_USAGE,
                      "pass --identity, set TCCP_IDENTITY, or set it in the context; `tccpctl user "
                      "new` creates a key",
                      "no identity is given: tccpctl needs the file with your private key");
    }
    (void)snprintf(ret_identity->path, sizeof ret_identity->path, "%s", path);
    CLI_TRY(certificate_path(cli, ret_identity, certificate));
    if (!bare && file_exists(path) && !file_exists(certificate)) {
        return report(cli, EXIT_DENIED, "run `tccpctl user enroll`",
                      "no certificate was issued for %s yet", path);
    }
    ret_identity->key = cli->unlocked_key;
    ret_identity->borrows_key = cli->unlocked_key != NULL;
    if (!ret_identity->borrows_key) {
        CLI_TRY(key_load(cli, path, &ret_identity->key));
    }
    if (!bare) {
        return file_load(cli, certificate, CERTIFICATE_SIZE_MAX, &ret_identity->certificate);
    }
    return identity_make_bare(cli, ret_identity);
}

enum exit_code identity_make_bare(const struct cli *cli, struct identity *identity)
{
    return certificate_make_bare(identity->key, now_s() - BARE_VALIDITY_S,
                                 now_s() + BARE_VALIDITY_S, &identity->certificate) == STATUS_OK
               ? EXIT_DONE
               : report_status(cli, "make a certificate", STATUS_CRYPTO);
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

enum exit_code identity_store_certificate(const struct cli *cli, const struct identity *identity,
                                          struct view certificate)
{
    char path[PATH_MAX];

    CLI_TRY(certificate_path(cli, identity, path));
    return file_store(cli, path, 0644, certificate);
}

void identity_renew_certificate(const struct cli *cli, struct identity *identity,
                                struct bytes certificate)
{
    char path[PATH_MAX];

    bytes_free(&identity->certificate);
    identity->certificate = certificate;
    if (certificate_path(cli, identity, path) == EXIT_DONE &&
        !file_try_store(path, 0644, bytes_view(&certificate))) {
        note(cli,
             "warning: cannot save the renewed certificate as %s (%s), so each command renews it "
             "again",
             path, strerror(errno));
    }
}
