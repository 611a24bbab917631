#include "tcd/keys/credentials.h"

#include "lib/crypto/entropy.h"
#include "lib/perimeter/member_chain.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SERIAL_SIZE = 16 };

enum status credentials_identify(const struct credentials *credentials, struct view certificate,
                                 uint64_t now_s, struct certificate *ret_certificate,
                                 struct refusal *ret_refusal)
{
    const struct digest digest = sha256(certificate);
    struct refusal bare = {0};

    if (certificate.size == 0) {
        *ret_certificate = (struct certificate){.role = ROLE_NONE};
        return STATUS_OK;
    }
    if (now_s == credentials->last_peer.at_s &&
        digest_equal(&digest, &credentials->last_peer.digest)) {
        *ret_certificate = credentials->last_peer.content;
        return STATUS_OK;
    }
    if (certificate_check(certificate, credentials->tc_sign, &credentials->scope, now_s,
                          ret_certificate, ret_refusal) == STATUS_OK) {
        return STATUS_OK;
    }
    /* A bare certificate proves a key and no role; what was refused above is the better answer
     * otherwise, unless it is a bare one from a wrong clock. */
    if (certificate_check_bare(certificate, now_s, ret_certificate, &bare) == STATUS_OK) {
        return STATUS_OK;
    }
    return bare.code == REFUSAL_NOT_YET_VALID || bare.code == REFUSAL_CERTIFICATE_EXPIRED
               ? refuse(ret_refusal, bare.code, "%s", bare.detail)
               : STATUS_REFUSED;
}

static enum status verify_api_peer(void *argument, const struct view *chain, size_t count,
                                   struct refusal *ret_refusal)
{
    struct credentials *credentials = argument;
    const uint64_t now_s = time_wall_s();
    struct certificate certificate;

    (void)count;
    TRY(credentials_identify(credentials, chain[0], now_s, &certificate, ret_refusal));
    credentials->last_peer.digest = sha256(chain[0]);
    credentials->last_peer.at_s = now_s;
    credentials->last_peer.content = certificate;
    return STATUS_OK;
}

static void later_epoch_note(struct credentials *credentials, const struct view *chain,
                             size_t count)
{
    const struct bundle_expectation expectation = {
        .perimeter_id = credentials->scope.perimeter_id,
        .memory = {.succession = credentials->succession, .epoch = credentials->scope.epoch + 1},
        .now_s = time_wall_s(),
    };
    struct certificate certificate;
    struct cluster_trust trust;
    struct refusal refusal;

    if (member_chain_check(chain, count, &expectation, &trust, &certificate, &refusal) ==
        STATUS_OK) {
        credentials->later_epoch = trust.endorsement;
    }
}

static enum status verify_member(void *argument, const struct view *chain, size_t count,
                                 struct refusal *ret_refusal)
{
    struct credentials *credentials = argument;
    struct certificate certificate;
    const enum status status =
        certificate_check(chain[0], credentials->tc_sign, &credentials->scope, time_wall_s(),
                          &certificate, ret_refusal);

    if (status != STATUS_OK) {
        later_epoch_note(credentials, chain, count);
        return status;
    }
    return certificate_require_role(&certificate, ROLE_MEMBER, ret_refusal);
}

enum status credentials_issue(const struct authority *authority, uint64_t endorsed_until_s,
                              enum certificate_role role, const char *subject, struct view spki,
                              struct view kem_point, uint64_t registration_id, uint64_t now_s,
                              struct bytes *ret_der)
{
    struct certificate content = {
        .role = role,
        .serial_size = SERIAL_SIZE,
        .spki_size = spki.size,
        .registration_id = registration_id,
        .has_kem = kem_point.size == P256_POINT_SIZE,
        .not_before_s = now_s - CLOCK_SKEW_S,
        .not_after_s = endorsed_until_s,
    };

    ASSERT(spki.size <= sizeof content.spki);
    (void)snprintf(content.subject, sizeof content.subject, "%s", subject);
    memcpy(content.spki, spki.data, spki.size);
    if (content.has_kem) {
        memcpy(content.kem_point, kem_point.data, P256_POINT_SIZE);
    }
    entropy_fill(content.serial, SERIAL_SIZE);
    content.serial[0] = (uint8_t)(1 + content.serial[0] % 0x7f);
    return authority_issue_certificate(authority, &content, ret_der);
}

static enum status make_contexts(struct credentials *credentials, struct private_key *key)
{
    static const char *const api_protocols[] = {ALPN_NODE, ALPN_ADMIN, NULL};
    static const char *const raft_protocols[] = {ALPN_RAFT, NULL};
    static const char *const admin_protocols[] = {ALPN_ADMIN, NULL};
    struct view chain[] = {bytes_view(&credentials->certificate),
                           bytes_view(&credentials->ca_certificate)};
    struct tls_config config = {
        .role = TLS_SERVER,
        .chain = chain,
        .chain_count = ARRAY_SIZE(chain),
        .private_key = key,
        .alpn = api_protocols,
        .peer_policy = TLS_PEER_OPTIONAL,
        .verify = verify_api_peer,
        .verify_argument = credentials,
    };

    TRY(tls_context_new(&config, &credentials->api));
    config.alpn = raft_protocols;
    config.peer_policy = TLS_PEER_REQUIRED;
    config.verify = verify_member;
    TRY(tls_context_new(&config, &credentials->raft_server));
    config.role = TLS_CLIENT;
    TRY(tls_context_new(&config, &credentials->raft_client));
    config.alpn = admin_protocols;
    return tls_context_new(&config, &credentials->admin_client);
}

enum status credentials_new(const struct authority *authority, const struct in_force *in_force,
                            const char *member, uint64_t raft_id, uint64_t now_s,
                            struct credentials **ret_credentials)
{
    const struct endorsement *endorsement = &in_force->bundle->endorsement;
    OWN(credentials) struct credentials *credentials = calloc(1, sizeof *credentials);
    OWN(private_key) struct private_key *key = NULL;

    if (!credentials) {
        return STATUS_NO_MEMORY;
    }
    credentials->scope = *authority_scope(authority);
    TRY(public_key_parse(authority_tc_sign_public(authority), &credentials->tc_sign));
    TRY(private_key_generate(KEY_ECDSA_P256, &key));
    TRY(authority_make_ca_certificate(authority, bytes_view(&in_force->ca_extension),
                                      endorsement->not_before_s, endorsement->not_after_s,
                                      &credentials->ca_certificate));
    credentials->endorsed_until_s = endorsement->not_after_s;
    credentials->succession = in_force->bundle->seen.succession;
    TRY(credentials_issue(authority, endorsement->not_after_s, ROLE_MEMBER, member,
                          private_key_spki(key), (struct view){0}, raft_id, now_s,
                          &credentials->certificate));
    credentials->certificate_digest = sha256(bytes_view(&credentials->certificate));
    TRY(make_contexts(credentials, key));
    *ret_credentials = TAKE(credentials);
    return STATUS_OK;
}

bool credentials_are_outdated(const struct credentials *credentials,
                              const struct in_force *in_force)
{
    const struct bundle *bundle = in_force->bundle;

    return bundle->seen.succession == credentials->succession
               ? bundle->endorsement.not_after_s > credentials->endorsed_until_s
               : bundle->seen.succession > credentials->succession;
}

void credentials_free(struct credentials *credentials)
{
    tls_context_release(credentials->api);
    tls_context_release(credentials->raft_server);
    tls_context_release(credentials->raft_client);
    tls_context_release(credentials->admin_client);
    public_key_free(credentials->tc_sign);
    bytes_free(&credentials->ca_certificate);
    bytes_free(&credentials->certificate);
    free(credentials);
}
