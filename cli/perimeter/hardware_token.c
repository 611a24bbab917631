#include "cli/perimeter/hardware_token.h"

#include "lib/crypto/entropy.h"
#include "lib/crypto/hpke.h"
#include "lib/crypto/key_device.h"
#include "lib/crypto/sign.h"
#include "lib/settings/user_key.h"

#include <p11-kit/p11-kit.h>
#include <p11-kit/uri.h>

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define ATTRIBUTE(type, variable) ((CK_ATTRIBUTE){type, &(variable), sizeof(variable)})
#define FLAG(type, value) ((CK_ATTRIBUTE){type, &(CK_BBOOL){value}, sizeof(CK_BBOOL)})
#define CLASS(value) ((CK_ATTRIBUTE){CKA_CLASS, &(CK_ULONG){value}, sizeof(CK_ULONG)})
#define P256_OID 0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07
#define HINT_NEW "create a P-256 key in the token with `tccpctl ete new-key URI`"

enum { SLOT_COUNT_MAX = 256, VALUE_SIZE_MAX = 256, NEW_ID_SIZE = 16 };

struct hardware_token {
    const struct cli *cli;
    P11KitUri *uri;
    CK_FUNCTION_LIST **registered; /* The modules that p11-kit knows, or NULL. */
    CK_FUNCTION_LIST *loaded;      /* The URI's module-path, or NULL. */
    CK_FUNCTION_LIST *module;      /* The one that has the token. */
    CK_SLOT_ID slot;
    CK_FLAGS flags;
    struct phrase name;
    CK_SESSION_HANDLE session;
    CK_OBJECT_HANDLE public_object, private_object;
    struct public_key *public_key;
    struct key_device device;
};

/* Finalizing a module also closes the sessions that were opened through it. */
void hardware_token_free(struct hardware_token *token)
{
    if (!token) {
        return;
    }
    if (token->registered) {
        p11_kit_modules_finalize_and_release(token->registered);
    }
    if (token->loaded) {
        (void)p11_kit_module_finalize(token->loaded);
        p11_kit_module_release(token->loaded);
    }
    p11_kit_uri_free(token->uri);
    public_key_free(token->public_key);
    free(token);
}

bool hardware_token_is_uri(const char *name)
{
    return strncasecmp(name, "pkcs11:", strlen("pkcs11:")) == 0;
}

static enum exit_code result_check(const struct hardware_token *token, const char *what,
                                   CK_RV result)
{
    return result == CKR_OK ? EXIT_DONE
                            : report(token->cli, EXIT_FAILED, "", "the token %s cannot %s: %s",
                                     token->name.text, what, p11_kit_strerror(result));
}

/* Returns the bytes as a URI has them, so that they are safe to print and can be copied. */
static struct phrase encoded(const uint8_t *bytes, size_t size)
{
    struct phrase text = {""};

    for (size_t i = 0; i < size; i++) {
        const bool is_plain = isalnum(bytes[i]) || bytes[i] == '-' || bytes[i] == '_';

        text = is_plain ? phrase_of("%s%c", text.text, bytes[i])
                        : phrase_of("%s%%%02X", text.text, bytes[i]);
    }
    return text;
}

/* A token pads the fields of its description with spaces. */
static struct phrase field_encoded(const uint8_t *field, size_t size)
{
    while (size > 0 && field[size - 1] == ' ') {
        size--;
    }
    return encoded(field, size);
}

/* --- finding the token --- */

static enum exit_code modules_load(struct hardware_token *token)
{
    const char *path = p11_kit_uri_get_module_path(token->uri);
    const char *name = p11_kit_uri_get_module_name(token->uri);
    const char *hint = "install the token's PKCS #11 module, such as opensc-pkcs11; if p11-kit "
                       "does not know it, add ?module-path=FILE to the URI";

    p11_kit_be_quiet();
    if (path) {
        token->loaded = p11_kit_module_load(path, 0);
        if (token->loaded && p11_kit_module_initialize(token->loaded) == CKR_OK) {
            return EXIT_DONE;
        }
    } else {
        token->registered = p11_kit_modules_load_and_initialize(0);
        if (token->registered && name && !p11_kit_module_for_name(token->registered, name)) {
            return report(token->cli, EXIT_NOT_FOUND, hint,
                          "p11-kit has no working module with the URI's module-name");
        }
        if (token->registered) {
            return EXIT_DONE;
        }
    }
    return report(token->cli, EXIT_NOT_FOUND, hint, "cannot load the PKCS #11 module: %s",
                  p11_kit_message() ?: "it does not start");
}

struct token_search {
    size_t match_count;
    struct phrase present; /* All tokens that have a PIN, for a hint. */
};

static void module_search(struct hardware_token *token, CK_FUNCTION_LIST *module,
                          struct token_search *search)
{
    const CK_SLOT_ID wanted = p11_kit_uri_get_slot_id(token->uri);
    CK_SLOT_ID slots[SLOT_COUNT_MAX];
    CK_ULONG count = ARRAY_SIZE(slots);
    CK_INFO module_info;

    if (module->C_GetInfo(&module_info) != CKR_OK ||
        module->C_GetSlotList(CK_TRUE, slots, &count) != CKR_OK) {
        return;
    }
    for (size_t i = 0; i < count && i < ARRAY_SIZE(slots); i++) {
        CK_SLOT_INFO slot_info;
        CK_TOKEN_INFO info;

        /* This leaves out blank tokens, and the system's store of CA certificates. */
        if (module->C_GetSlotInfo(slots[i], &slot_info) != CKR_OK ||
            module->C_GetTokenInfo(slots[i], &info) != CKR_OK ||
            !(info.flags & CKF_USER_PIN_INITIALIZED)) {
            continue;
        }
        search->present =
            phrase_of("%s 'token=%s;serial=%s'", search->present.text,
                      field_encoded(info.label, sizeof info.label).text,
                      field_encoded(info.serialNumber, sizeof info.serialNumber).text);
        if ((wanted == (CK_SLOT_ID)-1 || wanted == slots[i]) &&
            p11_kit_uri_match_module_info(token->uri, &module_info) &&
            p11_kit_uri_match_slot_info(token->uri, &slot_info) &&
            p11_kit_uri_match_token_info(token->uri, &info)) {
            search->match_count++;
            token->module = module;
            token->slot = slots[i];
            token->flags = info.flags;
            token->name = field_encoded(info.label, sizeof info.label);
        }
    }
}

static enum exit_code session_open(struct hardware_token *token)
{
    const char *name = p11_kit_uri_get_module_name(token->uri);
    struct token_search search = {0};

    if (token->loaded) {
        module_search(token, token->loaded, &search);
    }
    for (CK_FUNCTION_LIST **module = token->registered; module && *module; module++) {
        if (!name || *module == p11_kit_module_for_name(token->registered, name)) {
            module_search(token, *module, &search);
        }
    }
    if (!*search.present.text) {
        return report(token->cli, EXIT_NOT_FOUND,
                      "plug the token in, and set its PIN with its maker's tool; if p11-kit does "
                      "not know its PKCS #11 module, add ?module-path=FILE to the URI",
                      "no token was found");
    }
    if (search.match_count != 1) {
        return report(token->cli, search.match_count == 0 ? EXIT_NOT_FOUND : EXIT_FAILED,
                      phrase_of("name one of these in the URI:%s", search.present.text).text,
                      "%s the URI",
                      search.match_count == 0 ? "no token matches" : "several tokens match");
    }
    ASSERT(token->module);
    return result_check(
        token, "open a session",
        token->module->C_OpenSession(token->slot, CKF_SERIAL_SESSION, NULL, NULL, &token->session));
}

static enum exit_code token_connect(struct hardware_token *token, const char *uri)
{
    token->uri = p11_kit_uri_new();
    if (!token->uri || p11_kit_uri_parse(uri, P11_KIT_URI_FOR_ANY, token->uri) != P11_KIT_URI_OK ||
        p11_kit_uri_any_unrecognized(token->uri)) {
        return report(token->cli, EXIT_USAGE,
                      "write it like 'pkcs11:token=LABEL;object=NAME', in quotes",
                      "the PKCS #11 URI is malformed, or has an unknown attribute");
    }
    CLI_TRY(modules_load(token));
    return session_open(token);
}

enum exit_code hardware_token_open(const struct cli *cli, const char *uri,
                                   struct hardware_token **ret_token)
{
    struct hardware_token *token = calloc(1, sizeof *token);
    enum exit_code exit_code;

    if (!token) {
        return report_status(cli, "open the token", STATUS_NO_MEMORY);
    }
    token->cli = cli;
    exit_code = token_connect(token, uri);
    if (exit_code == EXIT_DONE) {
        *ret_token = token;
    } else {
        hardware_token_free(token);
    }
    return exit_code;
}

/* --- finding the key --- */

/* An attribute that the object lacks is empty. */
static CK_ATTRIBUTE attribute_read(const struct hardware_token *token, CK_OBJECT_HANDLE object,
                                   CK_ATTRIBUTE_TYPE type, void *buffer, size_t size)
{
    CK_ATTRIBUTE attribute = {type, buffer, size};

    if (token->module->C_GetAttributeValue(token->session, object, &attribute, 1) != CKR_OK ||
        attribute.ulValueLen > size) {
        attribute.ulValueLen = 0;
    }
    return attribute;
}

/* Counts up to two objects of the class. A NULL label or id matches any. */
static size_t objects_find(const struct hardware_token *token, CK_OBJECT_CLASS class,
                           const CK_ATTRIBUTE *label, const CK_ATTRIBUTE *id,
                           CK_OBJECT_HANDLE *ret_first)
{
    CK_ATTRIBUTE wanted[3] = {ATTRIBUTE(CKA_CLASS, class)};
    CK_ULONG wanted_count = 1, count = 0;
    CK_OBJECT_HANDLE found[2] = {0};

    if (label) {
        wanted[wanted_count++] = *label;
    }
    if (id) {
        wanted[wanted_count++] = *id;
    }
    if (token->module->C_FindObjectsInit(token->session, wanted, wanted_count) == CKR_OK) {
        if (token->module->C_FindObjects(token->session, found, 2, &count) != CKR_OK) {
            count = 0;
        }
        (void)token->module->C_FindObjectsFinal(token->session);
    }
    *ret_first = found[0];
    return count;
}

static enum exit_code public_key_read(struct hardware_token *token)
{
    static const uint8_t p256[] = {P256_OID}, octet_string[] = {0x04, P256_POINT_SIZE};
    uint8_t curve[sizeof p256] = {0}, bytes[sizeof octet_string + P256_POINT_SIZE];
    const size_t size =
        attribute_read(token, token->public_object, CKA_EC_POINT, bytes, sizeof bytes).ulValueLen;
    struct view point = {bytes, size};

    /* The standard wraps the point in DER, but some modules do not. */
    if (size == sizeof bytes && memcmp(bytes, octet_string, sizeof octet_string) == 0) {
        point = (struct view){bytes + sizeof octet_string, P256_POINT_SIZE};
    }
    (void)attribute_read(token, token->public_object, CKA_EC_PARAMS, curve, sizeof curve);
    if (memcmp(curve, p256, sizeof p256) != 0 ||
        public_key_parse_point(point, &token->public_key) != STATUS_OK) {
        return report(token->cli, EXIT_FAILED, HINT_NEW,
                      "the key in the token %s is not a P-256 key; in a token, no other kind can "
                      "open its share of the seed in a recovery",
                      token->name.text);
    }
    return EXIT_DONE;
}

enum exit_code hardware_token_find(struct hardware_token *token, const struct public_key **ret_key)
{
    const CK_ATTRIBUTE *label = p11_kit_uri_get_attribute(token->uri, CKA_LABEL);
    const CK_ATTRIBUTE *id = p11_kit_uri_get_attribute(token->uri, CKA_ID);
    size_t count = objects_find(token, CKO_PUBLIC_KEY, label, id, &token->public_object);

    /* The URI may have the private key's label, and some tokens label the two halves differently.
     */
    if (count == 0 && id && p11_kit_uri_get_attribute(token->uri, CKA_CLASS)) {
        count = objects_find(token, CKO_PUBLIC_KEY, NULL, id, &token->public_object);
    }
    if (count != 1) {
        return report(token->cli, count == 0 ? EXIT_NOT_FOUND : EXIT_FAILED,
                      "name one key with object= or id=, and put the URI in quotes; `p11tool "
                      "--list-all URI` lists the public keys that can be read without a PIN",
                      "%s the URI in the token %s",
                      count == 0 ? "no public key matches" : "several keys match",
                      token->name.text);
    }
    CLI_TRY(public_key_read(token));
    *ret_key = token->public_key;
    return EXIT_DONE;
}

static enum exit_code private_key_find(struct hardware_token *token)
{
    uint8_t label_bytes[VALUE_SIZE_MAX], id_bytes[VALUE_SIZE_MAX];
    const CK_ATTRIBUTE label =
        attribute_read(token, token->public_object, CKA_LABEL, label_bytes, sizeof label_bytes);
    const CK_ATTRIBUTE id =
        attribute_read(token, token->public_object, CKA_ID, id_bytes, sizeof id_bytes);

    if (objects_find(token, CKO_PRIVATE_KEY, NULL, &id, &token->private_object) != 1 &&
        objects_find(token, CKO_PRIVATE_KEY, &label, &id, &token->private_object) != 1) {
        return report(token->cli, EXIT_NOT_FOUND, "the two halves of a key must have the same id",
                      "the token %s has the public key, but not exactly one private key for it",
                      token->name.text);
    }
    return EXIT_DONE;
}

/* --- using it --- */

static enum exit_code pin_read(const struct hardware_token *token, const char *path,
                               struct secret *ret_pin)
{
    const char *source = p11_kit_uri_get_pin_source(token->uri);
    struct client_context silent = token->cli->client;
    struct client_failure failure = {0};

    if (source) {
        path = strncmp(source, "file:", strlen("file:")) == 0 ? source + strlen("file:") : source;
    }
    /* The usual messages speak of a passphrase, and would repeat a PIN given in place of a path. */
    silent.failure = &failure;
    if (path && passphrase_of_file(&silent, path, ret_pin) != EXIT_DONE) {
        return report(token->cli, EXIT_FAILED, "give a file whose first line is the PIN",
                      "cannot read a PIN from the file of %s",
                      source ? "the URI's pin-source" : "--passphrase-file");
    }
    if (!path && passphrase_ask(&silent, phrase_of("PIN of the token %s: ", token->name.text).text,
                                ret_pin) != EXIT_DONE) {
        return report(token->cli, EXIT_USAGE, "without a terminal, add ?pin-source=FILE to the URI",
                      "no PIN was entered for the token %s", token->name.text);
    }
    return EXIT_DONE;
}

static enum exit_code login(const struct hardware_token *token, const char *pin_path)
{
    OWN(secret) struct secret pin = {0};
    CK_RV result;

    if (token->flags & (CKF_USER_PIN_COUNT_LOW | CKF_USER_PIN_FINAL_TRY)) {
        client_alert(&token->cli->client, "pin-tries-low",
                     "the token %s has had a wrong PIN, and %s", token->name.text,
                     token->flags & CKF_USER_PIN_FINAL_TRY ? "one more will lock it"
                                                           : "more may lock it");
    }
    CLI_TRY(pin_read(token, pin_path, &pin));
    result = token->module->C_Login(token->session, CKU_USER, pin.data, pin.size);
    if (result == CKR_PIN_INCORRECT || result == CKR_PIN_INVALID || result == CKR_PIN_LEN_RANGE) {
        return report(token->cli, EXIT_DENIED,
                      "it was tried once; most tokens lock themselves after a few wrong PINs",
                      "the PIN of the token %s is wrong", token->name.text);
    }
    if (result == CKR_PIN_LOCKED) {
        return report(token->cli, EXIT_DENIED,
                      "unlock it with its PUK or its security officer's PIN",
                      "the token %s is locked", token->name.text);
    }
    return result_check(token, "log in", result == CKR_USER_ALREADY_LOGGED_IN ? CKR_OK : result);
}

/* The callers of a key report only a status, so the token's own reason goes into a warning. */
static enum status operation_status(const struct hardware_token *token, const char *what,
                                    CK_RV result)
{
    if (result == CKR_OK) {
        return STATUS_OK;
    }
    client_alert(&token->cli->client, "token-failed", "the token %s cannot %s: %s",
                 token->name.text, what, p11_kit_strerror(result));
    return STATUS_IO;
}

static enum status device_sign(void *argument, const struct digest *digest,
                               uint8_t ret_signature[2 * P256_NUMBER_SIZE])
{
    const struct hardware_token *token = argument;
    CK_MECHANISM mechanism = {CKM_ECDSA, NULL, 0};
    CK_ULONG size = 2UL * P256_NUMBER_SIZE;
    struct digest input = *digest;
    CK_RV result = token->module->C_SignInit(token->session, &mechanism, token->private_object);

    if (result == CKR_OK) {
        result = token->module->C_Sign(token->session, input.bytes, sizeof input.bytes,
                                       ret_signature, &size);
    }
    return operation_status(token, "sign", result);
}

static enum status device_agree(void *argument, const uint8_t peer[P256_POINT_SIZE],
                                uint8_t ret_shared[P256_NUMBER_SIZE])
{
    const struct hardware_token *token = argument;
    uint8_t point[P256_POINT_SIZE];
    CK_ECDH1_DERIVE_PARAMS parameters = {CKD_NULL, 0, NULL, sizeof point, point};
    CK_MECHANISM mechanism = {CKM_ECDH1_DERIVE, &parameters, sizeof parameters};
    CK_ULONG type = CKK_GENERIC_SECRET, size = P256_NUMBER_SIZE;
    CK_ATTRIBUTE shared[] = {CLASS(CKO_SECRET_KEY),          ATTRIBUTE(CKA_KEY_TYPE, type),
                             ATTRIBUTE(CKA_VALUE_LEN, size), FLAG(CKA_TOKEN, CK_FALSE),
                             FLAG(CKA_SENSITIVE, CK_FALSE),  FLAG(CKA_EXTRACTABLE, CK_TRUE)};
    CK_ATTRIBUTE value = {CKA_VALUE, NULL, P256_NUMBER_SIZE};
    CK_OBJECT_HANDLE object;
    CK_RV result;

    memcpy(point, peer, sizeof point);
    value.pValue = ret_shared;
    result = token->module->C_DeriveKey(token->session, &mechanism, token->private_object, shared,
                                        ARRAY_SIZE(shared), &object);
    if (result == CKR_OK) {
        result = token->module->C_GetAttributeValue(token->session, object, &value, 1);
        (void)token->module->C_DestroyObject(token->session, object);
    }
    return operation_status(token, "derive a secret (ECDH)", result);
}

static enum exit_code private_key_make(struct hardware_token *token, struct private_key **ret_key)
{
    token->device = (struct key_device){device_sign, device_agree, token};
    return cli_check(token->cli, "use the token's key",
                     private_key_of_device(token->public_key, &token->device, ret_key));
}

enum exit_code hardware_token_unlock(struct hardware_token *token, const char *pin_path,
                                     struct private_key **ret_key)
{
    CLI_TRY(login(token, pin_path));
    CLI_TRY(private_key_find(token));
    return private_key_make(token, ret_key);
}

/* A token's attributes do not tell whether it will hand out the result of ECDH, so this tries. */
static enum exit_code key_test(const struct hardware_token *token, const struct private_key *key)
{
    const uint8_t entropy[HPKE_ENTROPY_SIZE] = {0};
    const struct view text = view_string("tccp-token-test");
    OWN(bytes) struct bytes signature = {0}, sealed = {0};
    OWN(secret) struct secret opened = {0};

    if (sign_message(key, text, &signature) != STATUS_OK) {
        return report(token->cli, EXIT_FAILED, HINT_NEW,
                      "the key in the token %s makes no signature that its public key verifies",
                      token->name.text);
    }
    if (hpke_seal_to_identity(token->public_key, text, text, text, entropy, &sealed) != STATUS_OK ||
        hpke_open_by_identity(key, text, text, bytes_view(&sealed), &opened) != STATUS_OK) {
        return report(token->cli, EXIT_FAILED,
                      "use a key that allows ECDH (CKA_DERIVE), in a token that supports it",
                      "the key in the token %s can sign, but could not open its share of the seed "
                      "in a recovery",
                      token->name.text);
    }
    return EXIT_DONE;
}

enum exit_code hardware_token_test(struct hardware_token *token, const char *pin_path)
{
    OWN(private_key) struct private_key *key = NULL;
    CK_BBOOL is_extractable = CK_FALSE;

    CLI_TRY(hardware_token_unlock(token, pin_path, &key));
    (void)attribute_read(token, token->private_object, CKA_EXTRACTABLE, &is_extractable, 1);
    if (is_extractable) {
        client_alert(&token->cli->client, "key-extractable",
                     "whoever has the PIN can copy this key out of the token %s", token->name.text);
    }
    return key_test(token, key);
}

/* --- generating a key --- */

static enum exit_code pair_generate(struct hardware_token *token, CK_ATTRIBUTE label,
                                    CK_ATTRIBUTE id)
{
    uint8_t curve[] = {P256_OID};
    CK_MECHANISM mechanism = {CKM_EC_KEY_PAIR_GEN, NULL, 0};
    /* clang-format off */
    CK_ATTRIBUTE public_half[] = {label, id, FLAG(CKA_TOKEN, CK_TRUE), FLAG(CKA_PRIVATE, CK_FALSE),
        FLAG(CKA_VERIFY, CK_TRUE), ATTRIBUTE(CKA_EC_PARAMS, curve)};
    CK_ATTRIBUTE private_half[] = {label, id, FLAG(CKA_TOKEN, CK_TRUE), FLAG(CKA_PRIVATE, CK_TRUE),
        FLAG(CKA_SENSITIVE, CK_TRUE), FLAG(CKA_EXTRACTABLE, CK_FALSE), FLAG(CKA_SIGN, CK_TRUE),
        FLAG(CKA_DERIVE, CK_TRUE)};
    /* clang-format on */
    CK_RV result = token->module->C_OpenSession(token->slot, CKF_SERIAL_SESSION | CKF_RW_SESSION,
                                                NULL, NULL, &token->session);

    if (result == CKR_OK) {
        result = token->module->C_GenerateKeyPair(
            token->session, &mechanism, public_half, ARRAY_SIZE(public_half), private_half,
            ARRAY_SIZE(private_half), &token->public_object, &token->private_object);
    }
    return result == CKR_OK
               ? EXIT_DONE
               : report(token->cli, EXIT_FAILED,
                        "create a P-256 key with the maker's tool, and then add --existing",
                        "the token %s cannot generate a key: %s", token->name.text,
                        p11_kit_strerror(result));
}

static enum exit_code pair_test(struct hardware_token *token)
{
    OWN(private_key) struct private_key *key = NULL;

    CLI_TRY(public_key_read(token));
    CLI_TRY(private_key_make(token, &key));
    return key_test(token, key);
}

/* Some tokens overwrite a key that has the same id, and a second label would be ambiguous. */
static bool name_is_taken(const struct hardware_token *token, CK_OBJECT_CLASS class,
                          const CK_ATTRIBUTE *label, const CK_ATTRIBUTE *id)
{
    CK_OBJECT_HANDLE object;

    return objects_find(token, class, label, NULL, &object) > 0 ||
           objects_find(token, class, NULL, id, &object) > 0;
}

enum exit_code hardware_token_generate(struct hardware_token *token, const char *pin_path,
                                       const struct public_key **ret_key)
{
    uint8_t random[NEW_ID_SIZE];
    const CK_ATTRIBUTE *label = p11_kit_uri_get_attribute(token->uri, CKA_LABEL);
    const CK_ATTRIBUTE *given_id = p11_kit_uri_get_attribute(token->uri, CKA_ID);
    const CK_ATTRIBUTE id = given_id ? *given_id : ATTRIBUTE(CKA_ID, random);
    enum exit_code exit_code;

    if (!label || label->ulValueLen == 0) {
        return report(token->cli, EXIT_USAGE, "add ;object=NAME, and put the URI in quotes",
                      "the URI has no name for the new key");
    }
    entropy_fill(random, sizeof random);
    CLI_TRY(login(token, pin_path));
    if (name_is_taken(token, CKO_PUBLIC_KEY, label, &id) ||
        name_is_taken(token, CKO_PRIVATE_KEY, label, &id)) {
        return report(token->cli, EXIT_FAILED, "choose another, or add --existing to use that key",
                      "the token %s already has a key with this name or id", token->name.text);
    }
    CLI_TRY(pair_generate(token, *label, id));
    exit_code = pair_test(token);
    if (exit_code != EXIT_DONE) {
        (void)token->module->C_DestroyObject(token->session, token->private_object);
        (void)token->module->C_DestroyObject(token->session, token->public_object);
    }
    *ret_key = token->public_key;
    return exit_code;
}
