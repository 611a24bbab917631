#include "cli/common/host_dial.h"

#include "cli/common/connect.h"

#include "lib/appliance/host_access.h"
#include "lib/base/protobuf.h"

enum { ROUND_COUNT_MAX = 2, RIVAL_MS = 250, BACKOFF_MAX_MS = 1000, SILENCE_MAX_MS = 60000 };

void host_dial_free(struct host_dial *dial)
{
    tls_context_release(TAKE(dial->tls));
}

static enum status verify(void *argument, const struct view *chain, UNUSED size_t count,
                          struct refusal *ret_refusal)
{
    struct host_dial *dial = argument;
    struct digest id;

    TRY(host_access_key_id(chain[0], &id, ret_refusal));
    dial->seen_key = hex_digest(&id);
    dial->is_proven = known_values_contain(&dial->host.keys, dial->seen_key.text);
    return dial->is_proven
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_KEY_POSSESSION, "the host has another key");
}

static enum status tls_make(struct host_dial *dial, const struct private_key *key, const char *alpn)
{
    const char *const protocols[] = {alpn, NULL};
    OWN(bytes) struct bytes certificate = {0};

    TRY(host_access_certificate(key, &certificate));
    return tls_context_new(
        &(struct tls_config){.role = TLS_CLIENT,
                             .chain = &(struct view){certificate.data, certificate.size},
                             .chain_count = 1,
                             .private_key = key,
                             .alpn = protocols,
                             .verify = verify,
                             .verify_argument = dial},
        &dial->tls);
}

enum exit_code host_dial_prepare(struct host_dial *dial, const struct cli *cli, const char *name,
                                 const struct private_key *key, const char *alpn)
{
    OWN(identity) struct identity identity = {.key = NULL};
    enum status status;

    dial->cli = cli;
    CLI_TRY(known_host_load(cli, name, &dial->host));
    if (!key) {
        CLI_TRY(identity_load(cli, true, &identity));
    }
    status = tls_make(dial, key ? key : identity.key, alpn);
    return cli_check(cli, "set up TLS", status);
}

enum exit_code host_dial_start(struct host_dial *dial, struct uv_loop_s *loop,
                               const struct client_callbacks *callbacks, void *argument,
                               struct client **ret_client)
{
    const char *addresses[KNOWN_VALUE_COUNT_MAX];
    const struct client_config config = {
        .loop = loop,
        .addresses = addresses,
        .address_count = dial->host.addresses.count,
        .tls = dial->tls,
        .limits = {.handshake_timeout_ms = HOST_HANDSHAKE_TIMEOUT_MS,
                   .idle_timeout_ms = SILENCE_MAX_MS,
                   .frame_size_max = FRAME_SIZE_MAX},
        .backoff_max_ms = BACKOFF_MAX_MS,
        .rival_ms = RIVAL_MS,
        .callbacks = *callbacks,
        .argument = argument,
    };

    for (size_t i = 0; i < config.address_count; i++) {
        addresses[i] = dial->host.addresses.items[i];
    }
    dial->is_proven = dial->is_greeted = false;
    dial->failures = dial->wrong_keys = 0;
    return cli_check(dial->cli, "connect", client_open(&config, ret_client));
}

static void text_clean(char *text)
{
    for (; *text; text++) {
        if (*text < ' ' || *text > '~') {
            *text = '?';
        }
    }
}

Tccp__HostReply *host_reply_read(struct view frame)
{
    Tccp__HostReply *reply =
        (Tccp__HostReply *)protobuf_unpack(&tccp__host_reply__descriptor, frame, FRAME_SIZE_MAX);
    const Tccp__HostState *state = reply ? reply->state : NULL;

    if (reply) {
        text_clean(reply->error);
    }
    if (state) {
        char *const texts[] = {state->name, state->text, state->role, state->version,
                               state->perimeter};

        for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
            text_clean(texts[i]);
        }
    }
    return reply;
}

bool host_dial_greet(struct host_dial *dial, struct client *client, struct view frame)
{
    Tccp__HostReply *reply = host_reply_read(frame);

    known_host_confirm(dial->cli, &dial->host, client_address(client), dial->seen_key.text);
    dial->is_greeted = reply && reply->status == STATUS_OK;
    if (dial->is_greeted) {
        dial->failures = 0;
    } else {
        connection_abort(client_connection(client), STATUS_NOT_READY,
                         reply ? reply->error : "its greeting is malformed");
    }
    tccp__host_reply__free_unpacked(reply, NULL);
    return dial->is_greeted;
}

bool host_dial_gives_up(struct host_dial *dial, enum status reason, bool waits)
{
    /* In TLS 1.3, a client learns only after its handshake that its own key was refused. */
    dial->was_denied = reason == STATUS_UNTRUSTED && dial->is_proven && !dial->is_greeted;
    dial->was_declined = reason == STATUS_NOT_READY;
    dial->wrong_keys = reason == STATUS_REFUSED ? dial->wrong_keys + 1 : 0;
    dial->is_proven = dial->is_greeted = false;
    dial->failures++;
    return dial->was_denied || dial->wrong_keys >= dial->host.addresses.count ||
           (!waits && dial->failures >= ROUND_COUNT_MAX * dial->host.addresses.count);
}

enum exit_code host_dial_report(const struct host_dial *dial, const char *detail)
{
    if (dial->was_denied) {
        return report(dial->cli, EXIT_DENIED,
                      "one of its operators can add your public key with `tccpctl host configure`",
                      "%s does not accept your key", dial->host.name);
    }
    if (dial->wrong_keys > 0) {
        return report(
            dial->cli, EXIT_UNTRUSTED,
            "if it has a new drive image, pin the key on its console with `tccpctl host trust`",
            "the machine at the address of %s does not have the pinned key", dial->host.name);
    }
    if (dial->was_declined) {
        return report(dial->cli, EXIT_NOT_READY, "`tccpctl host status` shows the host's state",
                      "%s cannot relay: %s", dial->host.name, detail);
    }
    return report(
        dial->cli, EXIT_NOT_READY,
        "if it is booting, pass --wait; otherwise its console shows its address and what is wrong",
        "%s cannot be reached: %s", dial->host.name, detail);
}
