#include "nodeagent/registration/registrant_internal.h"

#include "nodeagent/registration/memory_files.h"
#include "nodeagent/registration/volume_pin.h"

#include "lib/base/log.h"
#include "lib/daemon/file.h"
#include "lib/protocol/registration/renewal.h"

#include <stdio.h>

static enum status file_keep(const char *path, struct view content)
{
    return path[0] ? file_replace(path, content) : STATUS_OK;
}

/* What was verified is remembered before anything is done that rests on it. */
static enum status remember(struct registrant *registrant, const struct bundle *bundle)
{
    struct perimeter_memory memory = registrant->memory;

    if (!perimeter_memory_raise(&memory, &bundle->seen)) {
        return STATUS_OK;
    }
    /* What could not be written is not remembered, however often it is tried. */
    TRY(memory_files_store(registrant->memory_path, &memory));
    registrant->memory = memory;
    return STATUS_OK;
}

static bool owes_volume_key(const struct registrant *registrant, const struct bundle *bundle)
{
    const struct volume_pin *pin = registrant->config.volume_pin;
    const struct digest tc_sign = sha256(perimeter_key_view(&bundle->endorsement.tc_sign));

    return pin && !digest_equal(&pin->tc_sign, &tc_sign);
}

/* Remembering an epoch that is then refused would shut the node out of its own for good. */
static enum status on_verified(void *argument, const struct bundle *bundle)
{
    return owes_volume_key(argument, bundle) ? STATUS_OK : remember(argument, bundle);
}

/* This is CLOSED-18 in section 9 of docs/internals/protocol.md. */
static enum status seed_accept(struct registrant *registrant, const struct bundle *bundle,
                               const struct admission *admission, struct refusal *ret_refusal)
{
    struct volume_pin *pin = registrant->config.volume_pin;

    if (!owes_volume_key(registrant, bundle)) {
        return STATUS_OK;
    }
    TRY(volume_pin_check(pin, bytes_view(&admission->sealed_volume_keys),
                         registrant->attempt.key.kem, ret_refusal));
    TRY(remember(registrant, bundle));
    pin->tc_sign = sha256(perimeter_key_view(&bundle->endorsement.tc_sign));
    return volume_pin_store(pin, registrant->config.volume_pin_path);
}

/* From now on connections are made under the certificate that names the registration. */
static enum status use_certificate(struct registrant *registrant, const struct admission *admission)
{
    static const char *const protocols[] = {ALPN_NODE, NULL};
    const struct view chain = bytes_view(&admission->certificate);
    struct tls_context *context;

    TRY(tls_context_new(&(struct tls_config){.role = TLS_CLIENT,
                                             .chain = &chain,
                                             .chain_count = 1,
                                             .private_key = registrant->attempt.key.sign,
                                             .alpn = protocols,
                                             .verify = registrant_verify_member,
                                             .verify_argument = registrant},
                        &context));
    client_set_tls(registrant->client, context);
    tls_context_release(context);
    return STATUS_OK;
}

/* Without memory or disk for it, it is sent again. */
static void keep_bundle(struct registrant *registrant)
{
    struct view bundle = attester_bundle_bytes(registrant->attempt.attester);
    struct bytes copy = {0};

    if (bundle.data != registrant->bundle.data && bytes_copy(bundle, &copy) == STATUS_OK) {
        bytes_free(&registrant->bundle);
        registrant->bundle = copy;
        (void)file_keep(registrant->bundle_path, bytes_view(&copy));
    }
}

static enum status on_accepted(void *argument, struct admission *admission)
{
    struct registrant *registrant = argument;
    struct own_registration *own = &registrant->own;
    const struct bundle *bundle = attester_bundle(registrant->attempt.attester);
    const struct manifest *manifest = bundle->manifest;
    const struct manifest_node *node =
        manifest_node_by_ek(manifest, bytes_view(&host_ek(registrant->config.host)->name));
    const uint64_t sent_ms = registrant->attempt.outbox.sent_ms;
    struct digest key_id; /* as public_key_id() */
    struct refusal refusal = {0};
    const enum status status = seed_accept(registrant, bundle, admission, &refusal);

    if (status == STATUS_REFUSED) {
        registrant_refused(registrant, &refusal, true);
        return STATUS_OK;
    }
    TRY(status);
    TRY(use_certificate(registrant, admission));
    registrant->return_spread_ms = renewal_return_spread_ms(manifest->node_count);
    *own = (struct own_registration){
        .id = admission->registration_id,
        .key = TAKE(registrant->attempt.key),
        .lease_max_ms = (uint64_t)manifest->lease_s * 1000,
        .scope = bundle_scope(bundle),
        .tc_sign = registrant->trust.endorsement.tc_sign,
        .ca_certificate = TAKE(admission->ca_certificate),
        .certificate = TAKE(admission->certificate),
        .sealed_volume_keys = TAKE(admission->sealed_volume_keys),
        .boot = registrant->attempt.boot,
    };
    (void)snprintf(own->name, sizeof own->name, "%s", node ? node->name : "");
    registrant->is_known = true;
    keep_bundle(registrant);
    registration_attempt_end(&registrant->attempt);
    key_id = sha256(private_key_spki(own->key.sign));
    log_event(LOG_NOTICE, "registered", "node=%s registration=%llu key=%s coordinator=%s",
              own->name, (unsigned long long)own->id, hex_short(digest_view(&key_id)).text,
              client_address(registrant->client));
    registrant_lease_given(registrant, sent_ms, admission->lease_ms);
    if (own->id != 0 && registrant->config.callbacks.on_registered) {
        registrant->config.callbacks.on_registered(registrant->config.argument, own->id, own->name);
    }
    return STATUS_OK;
}

static void on_failure(void *argument, enum status reason, const struct refusal *refusal,
                       const char *detail)
{
    if (refusal) {
        registrant_refused(argument, refusal, true);
    } else {
        registrant_fail(argument, reason, "%s", detail);
    }
}

void registrant_registration_begin(struct registrant *registrant)
{
    const struct registrant_config *config = &registrant->config;

    /* After the machine slept it may be, and the timer has not said so yet. */
    registrant_forget_registration(registrant, "the lease is over");
    registrant->state = REGISTRANT_REGISTERING;
    registration_attempt_begin(&registrant->attempt,
                               &(struct registration_attempt_config){
                                   .role = ATTESTER_NODE,
                                   .perimeter_id = registrant->config.perimeter_id,
                                   .memory = registrant->memory,
                                   .memory_is_locked = registrant->config.memory_is_locked,
                                   .host = registrant->config.host,
                                   .client = registrant->client,
                                   .channel = registrant->channel,
                                   .trust = &registrant->trust,
                                   .bundle = bytes_view(&registrant->bundle),
                                   .holds_vms = config->callbacks.holds_vms &&
                                                config->callbacks.holds_vms(config->argument),
                                   .callbacks = {on_verified, on_accepted, on_failure},
                                   .argument = registrant,
                               });
}
