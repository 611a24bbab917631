#include "lib/transport/console_tunnel.h"

#include "lib/crypto/x509.h"

enum {
    /* Either way from now. It only says "I hold this key", and TLS proves that afresh. */
    BARE_VALIDITY_S = 7 * 24 * 3600,
    /* Bytes. More is not of our writing: TLS answers a peer who asks and gives no credit. */
    UNSENT_SIZE_MAX = 4 * CONSOLE_DATA_SIZE_MAX,
};

/* --- who is at the other end --- */

static enum status refuse_everybody(void *argument, const struct view *chain, size_t count,
                                    struct refusal *ret_refusal)
{
    (void)argument, (void)chain, (void)count;
    return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "nobody is expected");
}

static enum status context_new(enum tls_role role, struct view certificate,
                               const struct private_key *key, struct tls_context **ret_context)
{
    static const char *const protocols[] = {CONSOLE_ALPN, NULL};

    return tls_context_new(&(struct tls_config){.role = role,
                                                .chain = &certificate,
                                                .chain_count = 1,
                                                .private_key = key,
                                                .alpn = protocols,
                                                .peer_policy = TLS_PEER_REQUIRED,
                                                .verify = refuse_everybody},
                           ret_context);
}

enum status console_tls_of_owner(const struct private_key *identity, uint64_t now_s,
                                 struct tls_context **ret_context)
{
    OWN(bytes) struct bytes certificate = {0};

    TRY(certificate_make_bare(identity, now_s - BARE_VALIDITY_S, now_s + BARE_VALIDITY_S,
                              &certificate));
    return context_new(TLS_CLIENT, bytes_view(&certificate), identity, ret_context);
}

enum status console_tls_of_agent(struct view certificate, const struct private_key *tk_sign,
                                 struct tls_context **ret_context)
{
    return context_new(TLS_SERVER, certificate, tk_sign, ret_context);
}

enum status console_owner_check(const struct view *chain, size_t count, const struct digest *owners,
                                size_t owner_count, uint64_t now_s, struct refusal *ret_refusal)
{
    struct certificate certificate;
    struct digest key;

    ASSERT(count > 0);
    TRY(certificate_check_bare(chain[0], now_s, &certificate, ret_refusal));
    key = sha256(certificate_spki(&certificate));
    for (size_t i = 0; i < owner_count; i++) {
        if (digest_equal(&key, &owners[i])) {
            return STATUS_OK;
        }
    }
    return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "the key is none of the VM's owners");
}

enum status console_agent_check(const struct view *chain, size_t count, struct view tc_sign,
                                const struct scope *scope, struct refusal *ret_refusal)
{
    OWN(public_key) struct public_key *issuer = NULL;
    struct certificate certificate;

    ASSERT(count > 0);
    TRY(public_key_parse(tc_sign, &issuer));
    /* As between two nodes: a registration lasts by its lease, not by these dates. */
    TRY(certificate_check_undated(chain[0], issuer, scope, &certificate, ret_refusal));
    return certificate_require_role(&certificate, ROLE_NODE, ret_refusal);
}

/* --- the tunnel --- */

enum status console_tunnel_open(struct console_tunnel *tunnel, uint64_t channel, enum tls_role role,
                                struct tls_context *context, tls_verify verify, void *argument)
{
    const bool is_owner = role == TLS_CLIENT;

    tunnel->channel = channel;
    tunnel->in.size = is_owner ? CONSOLE_WINDOW_TO_OWNER : CONSOLE_WINDOW_TO_NODE;
    tunnel->out.size = is_owner ? CONSOLE_WINDOW_TO_NODE : CONSOLE_WINDOW_TO_OWNER;
    frame_decoder_init(&tunnel->decoder, CONSOLE_MESSAGE_SIZE_MAX);
    TRY(tls_new(context, &tunnel->tls));
    tls_set_verify(tunnel->tls, verify, argument);
    return is_owner ? tls_feed(tunnel->tls, (struct view){0}) : STATUS_OK;
}

void console_tunnel_free(struct console_tunnel *tunnel)
{
    if (tunnel->tls) {
        tls_free(tunnel->tls);
    }
    frame_decoder_free(&tunnel->decoder);
    bytes_free(&tunnel->storage);
    *tunnel = (struct console_tunnel){0};
}

enum status console_tunnel_take(struct console_tunnel *tunnel, const struct console_frame *frame)
{
    if (frame->kind == CONSOLE_CREDIT) {
        return console_window_credit(&tunnel->out, frame->credit) ? STATUS_OK : STATUS_MALFORMED;
    }
    if (frame->kind != CONSOLE_DATA || !console_window_spend(&tunnel->in, frame->data.size) ||
        tls_output(tunnel->tls).size > UNSENT_SIZE_MAX) {
        return STATUS_MALFORMED;
    }
    return tls_feed(tunnel->tls, frame->data);
}

enum status console_tunnel_next(struct console_tunnel *tunnel, struct console_message *ret_message)
{
    uint8_t plain[CONSOLE_DATA_SIZE_MAX];
    struct view frame;
    enum status status;
    size_t size;

    bytes_free(&tunnel->storage);
    while ((status = frame_decoder_next(&tunnel->decoder, &frame)) == STATUS_NOT_READY) {
        TRY(tls_read(tunnel->tls, plain, sizeof plain, &size));
        if (size == 0) {
            frame_decoder_trim(&tunnel->decoder);
            return STATUS_NOT_READY;
        }
        TRY(frame_decoder_feed(&tunnel->decoder, (struct view){plain, size}));
    }
    TRY(status);
    return console_message_parse(frame, ret_message, &tunnel->storage);
}

enum status console_tunnel_exporter(const struct console_tunnel *tunnel,
                                    struct digest *ret_exporter)
{
    return tls_exporter(tunnel->tls, CONSOLE_EXPORTER_LABEL, (struct view){0}, ret_exporter);
}

enum status console_tunnel_write(struct console_tunnel *tunnel,
                                 const struct console_message *message)
{
    OWN(writer) struct writer writer = writer_new(FRAME_HEADER_SIZE + CONSOLE_MESSAGE_SIZE_MAX);
    OWN(bytes) struct bytes packed = {0};

    TRY(console_message_pack(message, &packed));
    writer_sized32(&writer, bytes_view(&packed));
    TRY(writer.status);
    return tls_write(tunnel->tls, (struct view){writer.data, writer.size});
}

enum status console_tunnel_flush(struct console_tunnel *tunnel, console_sender send, void *argument)
{
    const uint32_t credit = console_window_due(&tunnel->in);

    if (credit > 0) {
        TRY(send(argument, &(struct console_frame){.kind = CONSOLE_CREDIT,
                                                   .channel = tunnel->channel,
                                                   .credit = credit}));
        ASSERT(console_window_credit(&tunnel->in, credit));
    }
    while (!console_tunnel_is_flushed(tunnel) && console_window_room(&tunnel->out) > 0) {
        const size_t room = console_window_room(&tunnel->out);
        struct view data = tls_output(tunnel->tls);

        data.size = data.size < room ? data.size : room;
        TRY(send(argument, &(struct console_frame){
                               .kind = CONSOLE_DATA, .channel = tunnel->channel, .data = data}));
        ASSERT(console_window_spend(&tunnel->out, data.size));
        tls_output_sent(tunnel->tls, data.size);
    }
    return STATUS_OK;
}

bool console_tunnel_is_flushed(const struct console_tunnel *tunnel)
{
    return tls_output(tunnel->tls).size == 0;
}
