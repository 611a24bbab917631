#include "lib/attest/ek_certificate.h"
#include "lib/tpm/nv.h"
#include "lib/tpm/saved_key.h"
#include "lib/tpm/templates.h"

#include <string.h>
#include <tss2/tss2_mu.h>

/* CAs in NV memory, which may run from one index into the next (EK Credential Profile 2.5,
 * 2.2.1.5.2). */
enum { CHAIN_INDEX_FIRST = 0x01c00100, CHAIN_INDEX_LAST = 0x01c001ff };

static void tpm_ek_free(struct tpm_ek *ek)
{
    bytes_free(&ek->certificate);
    bytes_free(&ek->issuers);
    bytes_free(&ek->public_area);
    bytes_free(&ek->name);
    bytes_free(&ek->template);
}
DEFINE_OWN_VALUE(tpm_ek, tpm_ek_free)

void tpm_identity_free(struct tpm_identity *identity)
{
    while (identity->ek_count > 0) {
        tpm_ek_free(&identity->eks[--identity->ek_count]);
    }
    bytes_free(&identity->ak_public);
    bytes_free(&identity->ak_name);
}

const struct tpm_ek *tpm_identity_ek(const struct tpm_identity *identity, struct view name)
{
    for (size_t i = 0; i < identity->ek_count; i++) {
        if (view_equal(bytes_view(&identity->eks[i].name), name)) {
            return &identity->eks[i];
        }
    }
    return NULL;
}

/* --- public areas --- */

static enum status area_write(const TPMT_PUBLIC *area, struct bytes *ret_bytes)
{
    uint8_t data[sizeof *area];
    size_t size = 0;

    return Tss2_MU_TPMT_PUBLIC_Marshal(area, data, sizeof data, &size) == TSS2_RC_SUCCESS
               ? bytes_copy((struct view){data, size}, ret_bytes)
               : STATUS_UNSUPPORTED;
}

static enum status area_describe(const TPMT_PUBLIC *area, struct bytes *ret_public,
                                 struct bytes *ret_name)
{
    struct tpm_public key;

    TRY(area_write(area, ret_public));
    return tpm_public_parse(bytes_view(ret_public), &key) == STATUS_OK
               ? bytes_copy(tpm_name_view(&key.name), ret_name)
               : STATUS_UNSUPPORTED;
}

/* --- templates --- */

/* What a key may have been made from, the likeliest first: only its certificate can tell. */
struct templates {
    size_t count;
    TPM2B_PUBLIC items[3]; /* with the nonce; the manufacturer's; the profile's */
};

/* The nonce, filled up with zeroes, takes the place of the standard's zeroes. False: too long. */
static bool nonce_put(TPMT_PUBLIC *area, const TPMT_PUBLIC *standard, struct view nonce)
{
    bool is_rsa = area->type == TPM2_ALG_RSA;

    area->unique = standard->unique;
    if (nonce.size > (is_rsa ? area->unique.rsa.size : area->unique.ecc.x.size)) {
        return false;
    }
    memcpy(is_rsa ? area->unique.rsa.buffer : area->unique.ecc.x.buffer, nonce.data, nonce.size);
    return true;
}

static enum status templates_read(struct tpm *tpm, const struct ek_kind *kind,
                                  struct templates *ret_templates)
{
    OWN(bytes) struct bytes stored = {0}, nonce = {0};
    TPM2B_PUBLIC standard = kind->template(), own = {0}, with_nonce;
    bool has_own;

    TRY(tpm_nv_read(tpm, kind->template_index, kind->template_index, &stored));
    if (kind->nonce_index != 0) {
        TRY(tpm_nv_read(tpm, kind->nonce_index, kind->nonce_index, &nonce));
    }
    has_own = stored.size > 0 &&
              Tss2_MU_TPMT_PUBLIC_Unmarshal(stored.data, stored.size, NULL, &own.publicArea) ==
                  TSS2_RC_SUCCESS &&
              own.publicArea.type == standard.publicArea.type;
    with_nonce = has_own ? own : standard;
    ret_templates->count = 0;
    if (nonce.size > 0 &&
        nonce_put(&with_nonce.publicArea, &standard.publicArea, bytes_view(&nonce))) {
        ret_templates->items[ret_templates->count++] = with_nonce;
    }
    if (has_own) {
        ret_templates->items[ret_templates->count++] = own;
    }
    ret_templates->items[ret_templates->count++] = standard;
    return STATUS_OK;
}

/* --- endorsement keys --- */

/* The first certified key of this kind's type and size; with NULL, of any. */
static bool key_of_kind(const struct certificate_list *list, const struct ek_kind *kind,
                        struct tpm_public *ret_key)
{
    const TPMT_PUBLIC area = kind ? kind->template().publicArea : (TPMT_PUBLIC){0};

    for (size_t i = 0; i < list->count; i++) {
        if (ek_certificate_key(list->items[i], ret_key) &&
            (!kind || (area.type == TPM2_ALG_RSA
                           ? ret_key->rsa.bits == area.parameters.rsaDetail.keyBits
                           : ret_key->ecc.curve == area.parameters.eccDetail.curveID))) {
            return true;
        }
    }
    return false;
}

/* What ek_make() would yield if the RSA key of a certificate is the TPM's. */
static enum status ek_presume(const TPM2B_PUBLIC *template, const struct tpm_public *key,
                              struct tpm_ek *ek)
{
    TPMT_PUBLIC area = template->publicArea;

    area.unique.rsa.size = (UINT16)key->rsa.size;
    memcpy(area.unique.rsa.buffer, key->rsa.modulus, key->rsa.size);
    return area_describe(&area, &ek->public_area, &ek->name);
}

struct search {
    struct tpm *tpm;
    const struct certificate_list *given;
    struct certificate_list *known; /* all that were given or read: CAs are looked for here */
    struct tpm_identity *identity;
    size_t certified_count; /* the identity's first keys, which fit their certificates */
    const char *given_kind; /* of the last key whose certificate was given; NULL: none was */
};

/* NV memory may hold anything: what is no certificate keeps no other key from serving. */
static enum status certificates_glean(struct certificate_list *list, struct view data)
{
    return certificate_list_parse(list, data) == STATUS_NO_MEMORY ? STATUS_NO_MEMORY : STATUS_OK;
}

/* Takes the key. */
static enum status ek_keep(struct search *search, struct tpm_ek *ek, struct view certificate,
                           bool is_certified)
{
    struct tpm_identity *identity = search->identity;
    size_t place = is_certified ? search->certified_count++ : identity->ek_count;

    TRY(bytes_copy(certificate, &ek->certificate));
    TRY(ek_issuers_select(certificate, search->known, &ek->issuers));
    for (size_t i = identity->ek_count++; i > place; i--) {
        identity->eks[i] = identity->eks[i - 1];
    }
    identity->eks[place] = TAKE(*ek);
    return STATUS_OK;
}

/* STATUS_UNSUPPORTED: the TPM makes no such key, or we know none. */
static enum status ek_make(const struct search *search, const struct certificate_list *stored,
                           const TPM2B_PUBLIC *template, struct tpm_ek *ek)
{
    OWN(tpm_slot) struct tpm_slot slot = {0};
    TPMT_PUBLIC area;
    const enum status status = ek_find_persistent(search->tpm, template, &slot, &area);

    /* Any program may have put a key there, so only a certificate makes it the right one. */
    if (status == STATUS_OK && area_describe(&area, &ek->public_area, &ek->name) == STATUS_OK &&
        (ek_certificate_find(search->given, bytes_view(&ek->public_area)).size > 0 ||
         ek_certificate_find(stored, bytes_view(&ek->public_area)).size > 0)) {
        return STATUS_OK;
    }
    TRY(status == STATUS_NOT_FOUND ? STATUS_OK : status);
    tpm_slot_free(&slot);
    bytes_free(&ek->public_area);
    bytes_free(&ek->name);
    TRY(ek_create(search->tpm, template, &slot, &area));
    return area_describe(&area, &ek->public_area, &ek->name);
}

static enum status kind_search(struct search *search, const struct ek_kind *kind)
{
    OWN(certificate_list) struct certificate_list stored = {0};
    OWN(bytes) struct bytes data = {0};
    struct templates templates;
    struct tpm_public key;
    bool is_presumed;
    bool is_given = !(search->given_kind && strcmp(search->given_kind, kind->name) == 0) &&
                    key_of_kind(search->given, kind, &key);

    TRY(tpm_nv_read(search->tpm, kind->certificate_index, kind->certificate_index, &data));
    if (data.size == 0 && !is_given) {
        return STATUS_OK;
    }
    TRY(certificates_glean(&stored, bytes_view(&data)));
    TRY(certificates_glean(search->known, bytes_view(&data)));
    TRY(templates_read(search->tpm, kind, &templates));
    /* No host waits at each start for an RSA key that it may never be asked for. */
    is_presumed = search->certified_count > 0 && !is_given && templates.count == 1 &&
                  key_of_kind(&stored, kind, &key) && key.type == TPM_ALGORITHM_RSA;
    for (size_t i = 0; i < templates.count; i++) {
        const TPM2B_PUBLIC *template = &templates.items[i];
        OWN(tpm_ek) struct tpm_ek ek = {.kind = kind->name};
        struct view certificate;
        enum status status =
            is_presumed ? ek_presume(template, &key, &ek) : ek_make(search, &stored, template, &ek);

        if (status == STATUS_UNSUPPORTED) {
            continue;
        }
        TRY(status);
        TRY(area_write(&template->publicArea, &ek.template));
        certificate = ek_certificate_find(search->given, bytes_view(&ek.public_area));
        if (certificate.size > 0) {
            search->given_kind = kind->name;
        } else {
            certificate = ek_certificate_find(&stored, bytes_view(&ek.public_area));
        }
        if (certificate.size > 0) {
            ek_persist(search->tpm, &ek);
            return ek_keep(search, &ek, certificate, true);
        }
        if (i + 1 == templates.count && data.size > 0) {
            return ek_keep(search, &ek, stored.count ? stored.items[0] : bytes_view(&data), false);
        }
    }
    return STATUS_OK;
}

enum status tpm_identity(struct tpm *tpm, const struct certificate_list *given,
                         struct tpm_identity *ret_identity)
{
    static const struct certificate_list none;
    OWN(tpm_identity) struct tpm_identity identity = {0};
    OWN(certificate_list) struct certificate_list known = {0};
    OWN(bytes) struct bytes chain = {0};
    struct search search = {
        .tpm = tpm, .given = given ? given : &none, .known = &known, .identity = &identity};
    struct tpm_public key;

    TRY(tpm_nv_read(tpm, CHAIN_INDEX_FIRST, CHAIN_INDEX_LAST, &chain));
    TRY(certificates_glean(&known, bytes_view(&chain)));
    for (size_t i = 0; i < search.given->count; i++) {
        TRY(certificates_glean(&known, search.given->items[i]));
    }
    for (size_t i = 0; i < ARRAY_SIZE(ek_kinds); i++) {
        TRY(kind_search(&search, &ek_kinds[i]));
    }
    if (!search.given_kind && key_of_kind(search.given, NULL, &key)) {
        tpm_failed(tpm, "`tpm2_getekcertificate` on this machine fetches its own",
                   "what `ek-certificate` names is for none of its endorsement keys");
        return STATUS_CONFLICT;
    }
    if (identity.ek_count == 0) {
        tpm_failed(tpm,
                   "ask the manufacturer for one (`tpm2_getekcertificate`), and name the file by "
                   "`ek-certificate` in the configuration, or by --ek-certificate",
                   "it holds no certificate of an endorsement key");
        return STATUS_NOT_FOUND;
    }
    TRY(area_describe(&tpm->ak.area, &identity.ak_public, &identity.ak_name));
    *ret_identity = TAKE(identity);
    return STATUS_OK;
}

enum status tpm_ak_name(struct tpm *tpm, struct bytes *ret_name)
{
    OWN(bytes) struct bytes public_area = {0};

    return area_describe(&tpm->ak.area, &public_area, ret_name);
}
