/* The way from an EK certificate to a CA that is trusted, and when it ends. */
#include "lib/attest/ek_x509.h"
#include "lib/base/time_text.h"

#include <stdlib.h>

enum { CHAIN_SECURITY_LEVEL = 2, NAME_TEXT_SIZE = 160 };

/* --- who is trusted --- */

struct ek_authorities {
    X509_STORE *store; /* looks nowhere else */
    struct refusal
        refusal; /* of every certificate; REFUSAL_NONE where the CAs are what they should be */
};

static enum status store_fill(struct ek_authorities *authorities, const struct view *cas,
                              size_t ca_count)
{
    if (ca_count > EK_CA_COUNT_MAX) {
        authorities->refusal = refusal_make(REFUSAL_EK_CHAIN, "more than %d CAs", EK_CA_COUNT_MAX);
        return STATUS_OK;
    }
    for (size_t i = 0; i < ca_count; i++) {
        OWN_X509 X509 *ca = ek_x509_of(cas[i]);

        if (!ca) {
            authorities->refusal =
                refusal_make(REFUSAL_EK_CHAIN, "CA %zu of the manifest is no certificate", i + 1);
            return STATUS_OK;
        }
        if (X509_STORE_add_cert(authorities->store, ca) != 1) {
            return STATUS_NO_MEMORY;
        }
    }
    return STATUS_OK;
}

enum status ek_authorities_new(const struct view *cas, size_t ca_count,
                               struct ek_authorities **ret_authorities)
{
    OWN(ek_authorities) struct ek_authorities *authorities = calloc(1, sizeof *authorities);
    X509_VERIFY_PARAM *parameters;
    enum status status;

    if (!authorities) {
        return STATUS_NO_MEMORY;
    }
    authorities->store = X509_STORE_new();
    if (!authorities->store) {
        return STATUS_NO_MEMORY;
    }
    parameters = X509_STORE_get0_param(authorities->store);
    /* The manifest may name an intermediate without its root. */
    if (X509_VERIFY_PARAM_set_flags(parameters, X509_V_FLAG_PARTIAL_CHAIN) != 1) {
        return STATUS_CRYPTO;
    }
    X509_VERIFY_PARAM_set_depth(parameters, EK_ISSUER_COUNT_MAX);
    X509_VERIFY_PARAM_set_auth_level(parameters, CHAIN_SECURITY_LEVEL);
    status = store_fill(authorities, cas, ca_count);
    ERR_clear_error(); /* What OpenSSL complained about is in the refusal. */
    TRY(status);
    *ret_authorities = TAKE(authorities);
    return STATUS_OK;
}

void ek_authorities_free(struct ek_authorities *authorities)
{
    if (authorities) {
        X509_STORE_free(authorities->store);
        free(authorities);
    }
}

/* --- who is not: the CAs that a host brings --- */

static void stack_cleanup(STACK_OF(X509) * *stack)
{
    sk_X509_pop_free(*stack, X509_free);
}
#define OWN_STACK __attribute__((cleanup(stack_cleanup)))

/* Takes the certificate, whatever comes of it. */
static enum status stack_push(STACK_OF(X509) * stack, X509 *certificate)
{
    if (!stack || !certificate || sk_X509_push(stack, certificate) <= 0) {
        X509_free(certificate);
        return STATUS_NO_MEMORY;
    }
    return STATUS_OK;
}

static enum status issuers_read(struct view issuers, STACK_OF(X509) * stack,
                                struct refusal *refusal)
{
    struct reader reader = reader_of(issuers);

    for (int i = 0; reader.left > 0; i++) {
        X509 *issuer;

        if (i == EK_ISSUER_COUNT_MAX) {
            return refuse(refusal, REFUSAL_EK_CERTIFICATE, "more than %d CAs came with it", i);
        }
        issuer = ek_x509_next(&reader);
        if (!issuer) {
            return refuse(refusal, REFUSAL_EK_CERTIFICATE,
                          "CA %d that came with it is no certificate", i + 1);
        }
        TRY(stack_push(stack, issuer));
    }
    return STATUS_OK;
}

enum status ek_issuers_select(struct view der, const struct certificate_list *list,
                              struct bytes *ret_issuers)
{
    OWN(writer) struct writer writer = writer_new(EK_CHAIN_SIZE_MAX);
    OWN_STACK STACK_OF(X509) *all = sk_X509_new_null();
    OWN_X509 X509 *certificate = ek_x509_of(der);
    X509 *way[1 + EK_ISSUER_COUNT_MAX] = {certificate};
    bool is_taken[CERTIFICATE_LIST_COUNT_MAX] = {false};
    size_t count = certificate ? 1 : 0;

    for (size_t i = 0; i < list->count; i++) {
        TRY(stack_push(all, ek_x509_of(list->items[i])));
    }
    /* A CA may have several certificates: which of them leads on is the verifier's to find. */
    for (size_t step = 0; step < count; step++) {
        for (size_t i = 0; i < list->count && count < ARRAY_SIZE(way); i++) {
            X509 *issuer = sk_X509_value(all, (int)i);

            if (!is_taken[i] && X509_check_issued(issuer, way[step]) == X509_V_OK &&
                der.size + writer.size + list->items[i].size <= EK_CHAIN_SIZE_MAX) {
                is_taken[i] = true;
                way[count++] = issuer;
                writer_view(&writer, list->items[i]);
            }
        }
    }
    ERR_clear_error();
    return writer_take(&writer, ret_issuers);
}

/* --- the chain --- */

struct search {
    X509 *certificate;
    X509 *twin; /* twin_make() */
    STACK_OF(X509) * issuers;
    X509_STORE *store;
};

/* Of the certificate in a chain that ends first. */
struct chain_end {
    uint64_t at_s;
    bool is_issuers;
};

/* OpenSSL builds no chain for a key that is called id-RSAES-OAEP, as the first profiles had it. A
 * twin that calls it rsaEncryption stands in, but for the signature. NULL: none is needed. */
static X509 *twin_make(X509 *certificate)
{
    OWN_X509 X509 *twin = NULL;
    ASN1_OBJECT *algorithm;
    const uint8_t *octets;
    EVP_PKEY *key;
    bool is_made;
    int size;

    if (X509_PUBKEY_get0_param(&algorithm, &octets, &size, NULL,
                               X509_get_X509_PUBKEY(certificate)) != 1 ||
        OBJ_obj2nid(algorithm) != NID_rsaesOaep) {
        return NULL;
    }
    key = d2i_PublicKey(EVP_PKEY_RSA, NULL, &octets, size);
    twin = X509_dup(certificate);
    is_made = key && twin && X509_set_pubkey(twin, key) == 1;
    EVP_PKEY_free(key);
    return is_made ? TAKE(twin) : NULL;
}

/* Lets pass the two faults that chain_find() looks into itself. */
static int on_verdict(int is_good, X509_STORE_CTX *context)
{
    const struct search *search = X509_STORE_CTX_get_app_data(context);
    int error = X509_STORE_CTX_get_error(context);

    return is_good || error == X509_V_ERR_CERT_HAS_EXPIRED ||
           (error == X509_V_ERR_CERT_SIGNATURE_FAILURE && search->twin &&
            X509_STORE_CTX_get_error_depth(context) == 0);
}

static enum status chain_refuse(X509 *at, int error, int depth, struct refusal *refusal)
{
    char issuer[NAME_TEXT_SIZE] = "";

    if (error == X509_V_ERR_OUT_OF_MEM) {
        return STATUS_NO_MEMORY;
    }
    if (error == X509_V_ERR_CERT_NOT_YET_VALID) {
        return refuse(refusal, REFUSAL_NOT_YET_VALID, "%s of the endorsement key is not valid yet",
                      depth ? "the issuer of the certificate" : "the certificate");
    }
    /* Where the chain breaks off: that is the CA to look for. */
    (void)X509_NAME_oneline(X509_get_issuer_name(at), issuer, sizeof issuer);
    return refuse(refusal, REFUSAL_EK_CHAIN, "%sissued by %s: %s", depth ? "a CA above it is " : "",
                  issuer, X509_verify_cert_error_string(error));
}

static void context_cleanup(X509_STORE_CTX **context)
{
    X509_STORE_CTX_free(*context);
}

/* A chain that holds in all but its end; of CAs that are valid at time_s, where there are such. */
static enum status chain_find(struct search *search, uint64_t time_s, struct chain_end *ret_end,
                              struct refusal *refusal)
{
    __attribute__((cleanup(context_cleanup))) X509_STORE_CTX *context = X509_STORE_CTX_new();
    X509 *certificate = search->certificate;
    STACK_OF(X509) * chain;

    if (!context ||
        X509_STORE_CTX_init(context, search->store, search->twin ? search->twin : certificate,
                            search->issuers) != 1 ||
        X509_STORE_CTX_set_app_data(context, search) != 1) {
        return STATUS_NO_MEMORY;
    }
    X509_STORE_CTX_set_verify_cb(context, on_verdict);
    X509_VERIFY_PARAM_set_time(X509_STORE_CTX_get0_param(context), (time_t)time_s);
    if (X509_verify_cert(context) != 1) {
        X509 *at = X509_STORE_CTX_get_current_cert(context);

        return chain_refuse(at ? at : certificate, X509_STORE_CTX_get_error(context),
                            X509_STORE_CTX_get_error_depth(context), refusal);
    }
    chain = X509_STORE_CTX_get0_chain(context);
    /* OpenSSL is content with a certificate that is itself listed among the CAs. */
    if (sk_X509_num(chain) < 2 || X509_STORE_CTX_get_num_untrusted(context) == 0) {
        return refuse(refusal, REFUSAL_EK_CHAIN, "the certificate is its own issuer");
    }
    if (search->twin && X509_verify(certificate, X509_get0_pubkey(sk_X509_value(chain, 1))) != 1) {
        return chain_refuse(certificate, X509_V_ERR_CERT_SIGNATURE_FAILURE, 0, refusal);
    }
    *ret_end = (struct chain_end){.at_s = UINT64_MAX};
    for (int i = 0; i < sk_X509_num(chain); i++) {
        uint64_t end_s = ek_x509_end_s(sk_X509_value(chain, i));

        if (end_s < ret_end->at_s) {
            *ret_end = (struct chain_end){end_s, i > 0};
        }
    }
    return STATUS_OK;
}

enum status ek_chain_check(X509 *certificate, struct view issuers, const struct ek_trust *trust,
                           uint64_t *ret_not_after_s, struct refusal *refusal)
{
    const struct ek_authorities *authorities = trust->authorities;
    OWN_STACK STACK_OF(X509) *stack = sk_X509_new_null();
    OWN_X509 X509 *twin = twin_make(certificate);
    struct search search = {certificate, twin, stack, authorities->store};
    struct chain_end end = {0}, later = {0};
    char date[TIME_TEXT_SIZE];

    if (authorities->refusal.code != REFUSAL_NONE) {
        return refuse(refusal, authorities->refusal.code, "%s", authorities->refusal.detail);
    }
    TRY(issuers_read(issuers, stack, refusal));
    TRY(chain_find(&search, trust->now_s, &end, refusal));
    if (end.at_s <= trust->now_s && !trust->accepts_expired) {
        time_print(end.at_s, date);
        return refuse(refusal, REFUSAL_CERTIFICATE_EXPIRED,
                      "%s of the endorsement key has expired, at %s; " EK_EXPIRED_REMEDY,
                      end.is_issuers ? "the issuer of the certificate" : "the certificate", date);
    }
    /* The end of a CA is none where a renewed certificate of it takes over. */
    if (end.is_issuers && chain_find(&search, end.at_s + 1, &later, NULL) == STATUS_OK &&
        later.at_s > end.at_s) {
        end = later;
    }
    *ret_not_after_s = end.at_s;
    return STATUS_OK;
}
