/* `tccpctl token`: what a service needs in order to accept the tokens of guests. */
#include "cli/common/connect.h"
#include "cli/common/output.h"
#include "cli/common/settings.h"
#include "cli/perimeter/perimeter.h"

#include "lib/client/base/files.h"
#include "lib/client/session/trust.h"
#include "lib/client/vm/name_scope.h"
#include "lib/client/vm/vm_owner.h"
#include "lib/crypto/jwt.h"
#include "lib/protocol/token/token_claims.h"

enum { KEY_COUNT_MAX = 2, PEM_LINE_LENGTH = 64 };

/* These documents are for other programs, so they have no table form. */
static enum exit_code document_print(const struct cli *cli, const struct value *document)
{
    (cli->format == FORMAT_YAML ? value_print_yaml : value_print_json)(document, stdout);
    return output_end(cli);
}

static enum exit_code bundle_fetch(const struct cli *cli, struct client_session *session,
                                   struct bundle **ret_bundle)
{
    OWN(bytes) struct bytes bytes = {0};

    CLI_TRY(bundle_ask(session, &bytes));
    return bundle_verify(cli, "verify the coordinator's key", bytes_view(&bytes), ret_bundle);
}

/* --- token keys --- */

/* The file may be of an epoch that has not begun. Remembering it, as bundle_verify() would, would
 * make this client refuse the present coordinator. */
static enum exit_code bundle_load(const struct cli *cli, const char *path,
                                  struct bundle **ret_bundle)
{
    struct bundle_expectation expectation = {.now_s = now_s()};
    OWN(bytes) struct bytes bytes = {0};
    struct refusal refusal = {0};
    enum status status;

    CLI_TRY(setting_expectation(cli, &expectation));
    CLI_TRY(file_load(&cli->client, path, BUNDLE_SIZE_MAX, &bytes));
    status = bundle_check(bytes_view(&bytes), &expectation, ret_bundle, &refusal);
    return status == STATUS_OK ? EXIT_DONE : report_about(cli, "verify", path, status, &refusal);
}

/* Asks the coordinator if `path` is NULL. */
static enum exit_code endorsement_get(const struct cli *cli, const char *path,
                                      struct endorsement *ret_endorsement)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(bundle) struct bundle *bundle = NULL;

    if (path) {
        CLI_TRY(bundle_load(cli, path, &bundle));
    } else {
        CLI_TRY(cli_session_open(cli, false, &session));
        CLI_TRY(bundle_fetch(cli, session, &bundle));
    }
    ASSERT(bundle);
    *ret_endorsement = bundle->endorsement;
    return EXIT_DONE;
}

static enum exit_code jwks_print(const struct cli *cli, const struct endorsement *endorsements,
                                 size_t count)
{
    OWN(value) struct value *set = value_object();
    struct value *keys = value_list();

    for (size_t i = 0; i < count; i++) {
        const struct jwt_key key = jwt_key_of(perimeter_key_view(&endorsements[i].tc_sign));
        struct value *object = value_object();

        value_set_string(object, "kty", "EC");
        value_set_string(object, "crv", "P-256");
        value_set_string(object, "alg", "ES256");
        value_set_string(object, "use", "sig");
        value_set_string(object, "kid", key.kid);
        value_set_string(object, "x", key.x);
        value_set_string(object, "y", key.y);
        value_add(keys, object);
    }
    value_set(set, "keys", keys);
    return document_print(cli, set);
}

static enum exit_code pem_print(const struct cli *cli, const struct endorsement *endorsement)
{
    char body[BASE64_SIZE(P256_SPKI_SIZE)], text[2 * sizeof body];

    base64_encode(perimeter_key_view(&endorsement->tc_sign), body);
    (void)snprintf(text, sizeof text,
                   "-----BEGIN PUBLIC KEY-----\n%.*s\n%s\n-----END PUBLIC KEY-----\n",
                   PEM_LINE_LENGTH, body, body + PEM_LINE_LENGTH);
    return output_text(cli, "pem", view_string(text));
}

static enum exit_code token_keys_run(struct cli *cli)
{
    struct endorsement endorsements[KEY_COUNT_MAX];
    const char *next = option_value(cli, "next");

    if (next && option_is_set(cli, "pem")) {
        return report_usage(cli,
                            "services read one key from a PEM file: make a second file with "
                            "`tccpctl token keys --pem %s`",
                            next);
    }
    CLI_TRY(endorsement_get(cli, argument_at(cli, 0), &endorsements[0]));
    if (!next) {
        return option_is_set(cli, "pem") ? pem_print(cli, endorsements)
                                         : jwks_print(cli, endorsements, 1);
    }
    CLI_TRY(endorsement_get(cli, next, &endorsements[1]));
    if (endorsements[1].epoch <= endorsements[0].epoch) {
        return report(cli, EXIT_FAILED, "leave out --next once the rotation is over",
                      "%s is not of a later epoch", next);
    }
    return jwks_print(cli, endorsements, KEY_COUNT_MAX);
}

/* --- token role --- */

static void claim_require(struct value *claims, const char *set, const char *name)
{
    char pointer[64];

    (void)snprintf(pointer, sizeof pointer, "/tccp/%s/%s", set, name);
    value_set_bool(claims, pointer, true);
}

/* The role repeats the policy, so that it refuses the VM if an owner weakens that later. */
static void policy_require_claims(struct value *claims, const struct health_policy *policy,
                                  uint32_t traits)
{
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        if (health_policy_token_needs(policy, property)) {
            claim_require(claims, "healthy", health_property_name(property));
        }
    }
    for (enum host_trait trait = 0; trait < TRAIT_COUNT; trait++) {
        if (traits >> trait & 1) {
            claim_require(claims, "host_traits", host_trait_name(trait));
        }
    }
}

static struct value *option_list(const struct cli *cli, const char *name)
{
    struct value *list = value_list();

    for (size_t i = 0; option_value_at(cli, name, i); i++) {
        value_add(list, value_string(option_value_at(cli, name, i)));
    }
    return list;
}

static struct digest first_owner_of(const struct owned_vm *vm)
{
    return sha256(bytes_view(&vm->request.guest->owners[0].key));
}

static struct token_issuer_name issuer_of(const struct owned_vm *vm)
{
    const struct digest customer = first_owner_of(vm);

    return token_issuer_name(vm->settings.policy.token_issuer, &vm->scope.perimeter_id, &customer);
}

static enum exit_code role_print(const struct cli *cli, const struct owned_vm *vm,
                                 bool is_development)
{
    const struct health_policy *policy = &vm->settings.policy.health;
    const struct digest customer = first_owner_of(vm);
    OWN(value) struct value *role = value_object();
    struct value *claims;

    value_set_string(role, "role_type", "jwt");
    value_set_string(role, "user_claim", "sub");
    value_set_string(role, "bound_subject",
                     token_subject(&vm->scope.perimeter_id, &customer, vm->name).text);
    value_set(role, "bound_audiences", option_list(cli, "audience"));
    claims = value_child(role, "bound_claims");
    if (vm->settings.policy.token_issuer[0]) {
        value_set_string(claims, "/iss", issuer_of(vm).text);
    }
    if (!option_is_set(cli, "by-name")) {
        value_set_hex(claims, "/tccp/vm", digest_view(&vm->id));
    }
    value_set_bool(claims, "/tccp/development", is_development);
    policy_require_claims(claims, policy, token_host_traits(policy->host_traits, vm->epoch != 0));
    value_set(role, "token_policies", option_list(cli, "grant"));
    value_set_number(role, "token_ttl", TOKEN_LIFETIME_S);
    value_set_number(role, "token_max_ttl", TOKEN_LIFETIME_S);
    if (is_development) {
        client_warn(&cli->client, "development-perimeter",
                    "this is a development perimeter, so do not give this role real secrets");
    }
    return document_print(cli, role);
}

static enum exit_code audiences_check(const struct cli *cli)
{
    if (!option_is_set(cli, "audience")) {
        return report_usage(cli, "--audience is needed: the name that the guest gives tccp-token");
    }
    for (size_t i = 0; option_value_at(cli, "audience", i); i++) {
        if (!token_audience_is_valid(view_string(option_value_at(cli, "audience", i)))) {
            return report_usage(cli, "--audience takes 1 to %d of the characters A-Za-z0-9._:/@-",
                                TOKEN_AUDIENCE_LENGTH_MAX);
        }
    }
    return EXIT_DONE;
}

static enum exit_code token_role_run(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(bundle) struct bundle *bundle = NULL;
    OWN(owned_vm) struct owned_vm vm = {0};

    CLI_TRY(audiences_check(cli));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &vm));
    if (!vm.settings.policy.health.token_needs || !token_name_is_valid(vm.name)) {
        char hint[256];

        (void)snprintf(hint, sizeof hint,
                       "while it is stopped, run `tccpctl vm policy set %s --tokens "
                       "runtime-integrity`",
                       argument_at(cli, 0));
        return report(cli, EXIT_FAILED, hint, "%s gets no tokens", vm.name);
    }
    CLI_TRY(bundle_fetch(cli, session, &bundle));
    return role_print(cli, &vm, bundle->manifest->development);
}

/* --- token discovery --- */

static struct value *list_of(const char *const *words)
{
    struct value *list = value_list();

    for (; *words; words++) {
        value_add(list, value_string(*words));
    }
    return list;
}

/* OpenID Connect Discovery 1.0, section 3. Nobody logs in here, so there is no
 * authorization_endpoint. */
static enum exit_code discovery_print(const struct cli *cli, const struct token_issuer_name *issuer)
{
    OWN(value) struct value *document = value_object();
    char keys_url[sizeof issuer->text + sizeof "/jwks.json"];

    (void)snprintf(keys_url, sizeof keys_url, "%s/jwks.json", issuer->text);
    value_set_string(document, "issuer", issuer->text);
    value_set_string(document, "jwks_uri", keys_url);
    value_set(document, "response_types_supported", list_of((const char *[]){"id_token", NULL}));
    value_set(document, "subject_types_supported", list_of((const char *[]){"public", NULL}));
    value_set(document, "id_token_signing_alg_values_supported",
              list_of((const char *[]){"ES256", NULL}));
    value_set(
        document, "claims_supported",
        list_of((const char *[]){"iss", "sub", "aud", "iat", "nbf", "exp", "jti", "tccp", NULL}));
    return document_print(cli, document);
}

static enum exit_code token_discovery_run(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm vm = {0};
    struct token_issuer_name issuer;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &vm));
    if (!vm.settings.policy.token_issuer[0]) {
        const struct scoped_name name = scoped_name_of(&cli->client, argument_at(cli, 0));
        const char *tokens =
            vm.settings.policy.health.token_needs ? "" : " --tokens runtime-integrity";
        const struct phrase hint =
            guest_format_has(vm.status->guest_version, FEATURE_TOKEN_ISSUER)
                ? phrase_of("while it is stopped, its first owner runs `tccpctl vm policy set %s%s "
                            "--token-issuer URL`",
                            name.text, tokens)
                : phrase_of("its format is too old for one: `tccpctl vm copy` makes a new VM, and "
                            "takes --token-issuer");

        return report(cli, EXIT_FAILED, hint.text, "%s has no https issuer", vm.name);
    }
    issuer = issuer_of(&vm);
    return discovery_print(cli, &issuer);
}

/* --- the commands --- */

OPTIONS(token_keys_options) = {
    {"pem", 0, NULL, "print the key in PEM format"},
    {"next", 0, "FILE", "also print the key from this bundle of the next epoch, before a rotation"},
    OPTIONS_END,
};
OPTIONS(token_role_options) = {
    {"audience", 0, "NAME", "accept tokens for this audience; required and repeatable"},
    {"grant", 0, "POLICY", "give the VM this Vault policy; repeatable"},
    {"by-name", 0, NULL, "also accept any later VM to which the same owner gives this name"},
    {"owner", 0, "OWNER",
     "select by first owner: a key id, a public key file (*.pub) or a user name"},
    OPTIONS_END,
};
OPTIONS(token_discovery_options) = {
    {"owner", 0, "OWNER",
     "select by first owner: a key id, a public key file (*.pub) or a user name"},
    OPTIONS_END,
};

const struct cli_command token_commands[] = {
    {"token", "keys", "[BUNDLE]", 0, 1, "print the public key that verifies guests' tokens",
     "The key is verified against the perimeter id, and printed as a JSON Web Key Set. With a "
     "bundle file, the command works offline.\n"
     "The same key signs the tokens of all customers, so a service must also check the subject. "
     "The key changes with each `cluster rotate`.\n"
     "Example:\n"
     "  tccpctl token keys >jwks.json",
     token_keys_options, token_keys_run},
    {"token", "role", "VM", 1, 1, "print a Vault role that accepts one VM's tokens",
     "The role requires the VM's subject and id, and the issuer, health properties and host traits "
     "that its present policy names. Other services should check the same claims.\n"
     "Example:\n"
     "  tccpctl token role web --audience vault --grant web |\n"
     "      vault write auth/jwt/role/web -",
     token_role_options, token_role_run},
    {"token", "discovery", "VM", 1, 1,
     "print the OpenID Connect discovery document of a VM's issuer",
     "The VM's policy must have --token-issuer. Serve the document at "
     "ISSUER/.well-known/openid-configuration, and the output of `token keys` at ISSUER/jwks.json. "
     "It holds for all VMs with the same first owner and the same --token-issuer.\n"
     "Example:\n"
     "  tccpctl token discovery web >openid-configuration",
     token_discovery_options, token_discovery_run},
    {0},
};
