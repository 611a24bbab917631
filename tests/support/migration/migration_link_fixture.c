#include "tests/support/migration/migration_link_fixture.h"

#include "lib/transport/timer.h"
#include "tests/support/transport/loop.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum { WAIT_MS = 15000 }; /* far more than any of it takes */

/* --- owners --- */

static void on_ready(void *argument, int channel_fd, struct view secret,
                     const struct digest *session)
{
    struct owner *owner = argument;

    assert_false(owner->is_ready || owner->is_failed);
    owner->is_ready = true;
    owner->fd = channel_fd;
    owner->session = *session;
    assert_ok(bytes_copy(secret, &owner->secret));
    if (owner->closes_when_ready) {
        migration_link_close(TAKE(owner->link));
    }
}

static void on_failed(void *argument, const char *reason)
{
    struct owner *owner = argument;

    assert_false(owner->is_failed);
    if (owner->closes_when_failed) {
        migration_link_close(TAKE(owner->link));
    }
    owner->is_failed = true;
    (void)snprintf(owner->reason, sizeof owner->reason, "%s", reason);
}

struct migration_link_config config_of(struct fixture *fixture, struct owner *owner)
{
    return (struct migration_link_config){
        .loop = &fixture->loop,
        .ticket = &fixture->ticket,
        .received_ms = time_boot_ms(),
        .scope = fixture->vm->scope,
        .tc_sign = public_key_spki(fixture->vm->tc_public),
        .certificate = bytes_view(&fixture->source_certificate),
        .tk_sign = fixture->vm->tk_sign,
        .vm_subkey = digest_view(&fixture->vm_subkey),
        .vm_format = fixture->vm_format,
        .callbacks = {on_ready, on_failed},
        .argument = owner,
    };
}

void expect(struct fixture *fixture)
{
    const struct migration_link_config config = config_of(fixture, &fixture->destination);

    assert_ok(migration_link_expect(fixture->port, &config, &fixture->destination.link));
}

void dial(struct fixture *fixture)
{
    const struct migration_link_config config = config_of(fixture, &fixture->source);

    assert_ok(migration_link_dial(&config, fixture->address, &fixture->source.link));
}

void turn_until(struct fixture *fixture, const bool *flag)
{
    assert_true(loop_until(&fixture->loop, flag, WAIT_MS));
}

void become_ready(struct fixture *fixture)
{
    turn_until(fixture, &fixture->source.is_ready);
    turn_until(fixture, &fixture->destination.is_ready);
}

void owner_free(struct owner *owner)
{
    migration_link_close(TAKE(owner->link));
    if (owner->fd >= 0) {
        (void)close(owner->fd);
    }
    bytes_free(&owner->secret);
}

/* --- agents made by hand --- */

static enum status accept_all(void *argument, const struct view *chain, size_t count,
                              struct refusal *ret_refusal)
{
    (void)argument, (void)chain, (void)count, (void)ret_refusal;
    return STATUS_OK;
}

static struct tls_context *context_of(enum tls_role role, struct view certificate,
                                      const struct private_key *key, const char *alpn)
{
    const char *const protocols[] = {alpn, NULL};
    struct tls_context *context;

    assert_ok(tls_context_new(&(struct tls_config){.role = role,
                                                   .chain = &certificate,
                                                   .chain_count = certificate.size > 0,
                                                   .private_key = key,
                                                   .alpn = protocols,
                                                   .verify = accept_all},
                              &context));
    return context;
}

static const char *agent_alpn(const struct fixture *fixture)
{
    return fixture->agent_is_old ? "tccp-migration/1" : "tccp-migration/2";
}

static void agent_say(struct agent *agent, uint64_t migration, const struct digest *session)
{
    OWN(bytes) struct bytes frame = {0};

    assert_ok(migration_hello_pack(&(struct migration_hello){migration, *session}, &frame));
    assert_ok(connection_send(agent->connection, bytes_view(&frame)));
}

struct digest agent_secret(const struct agent *agent, const struct migration_ticket *ticket)
{
    const struct fixture *fixture = agent->fixture;
    OWN(secret) struct secret keyed = {0};
    struct digest secret;

    assert_ok(tls_exporter(connection_tls(agent->connection), MIGRATION_EXPORTER_LABEL,
                           digest_view(&ticket->digest), &secret));
    if (!fixture->agent_is_old) {
        assert_ok(migration_session_secret(&fixture->vm->scope, KEYING_VM_KEY,
                                           digest_view(&fixture->vm_subkey), &secret, &keyed));
        assert_ok(digest_of_view(secret_view(&keyed), &secret));
    }
    return secret;
}

static struct digest agent_proof(const struct agent *agent, const struct migration_ticket *ticket)
{
    const struct scope *scope = &agent->fixture->vm->scope;
    const struct digest secret = agent_secret(agent, ticket);

    return agent->fixture->agent_is_old
               ? migration_session_id(scope, digest_view(&secret))
               : migration_session_proof(scope, KEYING_VM_KEY, digest_view(&secret), agent->side);
}

static void on_agent_open(struct connection *connection, void *argument,
                          const struct connection_peer *peer)
{
    struct agent *agent = argument;

    (void)peer;
    agent->connection = connection;
    agent->is_open = true;
    agent->is_closed = false;
    agent->opened++;
}

static void agent_answer(struct agent *agent)
{
    struct digest session = agent_proof(agent, &agent->fixture->ticket);
    struct digest other = vm_other_digest(&session);

    switch (agent->answer) {
    case ANSWER_NOTHING:
        break;
    case ANSWER_TRUE:
        agent_say(agent, agent->heard.migration, &session);
        break;
    case ANSWER_ECHO:
        agent_say(agent, agent->heard.migration, &agent->heard.session);
        break;
    case ANSWER_OTHER_SESSION:
        agent_say(agent, agent->heard.migration, &other);
        break;
    case ANSWER_OTHER_MIGRATION:
        agent_say(agent, agent->heard.migration + 1, &session);
        break;
    case ANSWER_GARBAGE:
        assert_ok(connection_send(agent->connection, view_string("nonsense")));
        break;
    case ANSWER_TWICE:
        agent_say(agent, agent->heard.migration, &session);
        agent_say(agent, agent->heard.migration, &session);
        break;
    }
}

static void on_agent_frame(struct connection *connection, void *argument, struct view frame)
{
    struct agent *agent = argument;

    (void)connection;
    assert_ok(migration_hello_parse(frame, &agent->heard));
    agent->has_hello = true;
    if (agent->listener) {
        agent_answer(agent);
    }
}

static void on_agent_close(struct connection *connection, void *argument, enum status reason,
                           const char *detail)
{
    struct agent *agent = argument;

    (void)connection, (void)detail;
    agent->connection = NULL;
    agent->is_closed = true;
    agent->reason = reason;
}

static const struct connection_callbacks agent_callbacks = {on_agent_open, on_agent_frame, NULL,
                                                            on_agent_close};

void agent_dial_as(struct fixture *fixture, struct view certificate, const struct private_key *key,
                   const char *alpn)
{
    struct agent *agent = &fixture->agent;

    tls_context_release(agent->tls);
    *agent = (struct agent){.fixture = fixture,
                            .side = SIDE_SOURCE,
                            .tls = context_of(TLS_CLIENT, certificate, key, alpn)};
    assert_ok(connection_dial(&(struct dial_config){.loop = &fixture->loop,
                                                    .address = fixture->address,
                                                    .tls = agent->tls,
                                                    .callbacks = agent_callbacks,
                                                    .argument = agent},
                              &agent->connection));
}

void agent_dial(struct fixture *fixture)
{
    agent_dial_as(fixture, bytes_view(&fixture->source_certificate), fixture->vm->tk_sign,
                  agent_alpn(fixture));
    turn_until(fixture, &fixture->agent.is_open);
}

void agent_say_hello(struct fixture *fixture, const struct migration_ticket *ticket)
{
    struct digest session = agent_proof(&fixture->agent, ticket);

    agent_say(&fixture->agent, ticket->migration, &session);
}

void agent_listen_as(struct fixture *fixture, struct view certificate,
                     const struct private_key *key, enum answer answer)
{
    struct agent *agent = &fixture->agent;

    *agent = (struct agent){.fixture = fixture,
                            .answer = answer,
                            .side = SIDE_DESTINATION,
                            .tls = context_of(TLS_SERVER, certificate, key, agent_alpn(fixture))};
    assert_ok(listener_open(&(struct listener_config){.loop = &fixture->loop,
                                                      .address = "127.0.0.1:0",
                                                      .tls = agent->tls,
                                                      .callbacks = agent_callbacks,
                                                      .argument = agent},
                            &agent->listener, NULL));
    (void)snprintf(fixture->address, sizeof fixture->address, "127.0.0.1:%u",
                   listener_port(agent->listener));
}

void agent_listen(struct fixture *fixture, enum answer answer)
{
    agent_listen_as(fixture, bytes_view(&fixture->destination_certificate), fixture->vm->peer_sign,
                    answer);
}

void agent_accept(struct fixture *fixture, int listening)
{
    struct agent *agent = &fixture->agent;
    int fd = -1;

    *agent =
        (struct agent){.fixture = fixture,
                       .side = SIDE_DESTINATION,
                       .tls = context_of(TLS_SERVER, bytes_view(&fixture->destination_certificate),
                                         fixture->vm->peer_sign, agent_alpn(fixture))};
    while (fd < 0) {
        loop_for(&fixture->loop, 1);
        fd = accept4(listening, NULL, NULL, SOCK_CLOEXEC);
    }
    assert_ok(connection_adopt(&(struct adopt_config){.loop = &fixture->loop,
                                                      .fd = fd,
                                                      .tls = agent->tls,
                                                      .callbacks = agent_callbacks,
                                                      .argument = agent},
                               &agent->connection));
    turn_until(fixture, &agent->has_hello);
}

static void on_agent_listener_closed(void *argument)
{
    ((struct agent *)argument)->listener_is_closed = true;
}

void agent_free(struct agent *agent)
{
    if (agent->connection) {
        connection_abort(agent->connection, STATUS_OK, "the end of the test");
    }
    if (agent->listener) {
        listener_close(agent->listener, on_agent_listener_closed, agent);
    }
}

int raw_dial(struct fixture *fixture, const void *bytes, size_t size)
{
    struct sockaddr_in name = {.sin_family = AF_INET,
                               .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                               .sin_port = htons(migration_port_number(fixture->port))};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_int_equal(connect(fd, (struct sockaddr *)&name, sizeof name), 0);
    assert_int_equal(send(fd, bytes, size, MSG_NOSIGNAL), size);
    return fd;
}

int agent_channel(struct fixture *fixture, const struct digest *secret,
                  enum migration_channel channel, enum migration_side receiver)
{
    uint8_t greeting[MIGRATION_CHANNEL_GREETING_SIZE] = MIGRATION_CHANNEL_MAGIC;
    struct digest token;

    migration_channel_token(&fixture->vm->scope, digest_view(secret), channel, receiver, &token);
    memcpy(greeting + MIGRATION_CHANNEL_MAGIC_SIZE, token.bytes, sizeof token.bytes);
    return raw_dial(fixture, greeting, sizeof greeting);
}

/* --- the fixture --- */

static void open_port(struct fixture *fixture)
{
    char error[LISTENER_ERROR_SIZE];

    assert_ok(migration_port_open(&fixture->loop, "127.0.0.1:0", &fixture->port, error));
    assert_ok(migration_port_set_identity(
        fixture->port, bytes_view(&fixture->destination_certificate), fixture->vm->peer_sign));
    (void)snprintf(fixture->address, sizeof fixture->address, "127.0.0.1:%u",
                   migration_port_number(fixture->port));
}

static struct vm_fixture *the_vm(void **state)
{
    return *state;
}

struct fixture *fixture_new(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);
    struct vm_fixture *vm = the_vm(state);

    assert_non_null(fixture);
    fixture->vm = vm;
    assert_int_equal(uv_loop_init(&fixture->loop), 0);
    fixture->ticket = vm_migration_ticket(vm);
    fixture->ticket.digest = sha256(view_string("the ticket"));
    fixture->vm_subkey = sha256(view_string("the subkey"));
    fixture->vm_format = 3;
    fixture->source_certificate =
        vm_certificate(vm, ROLE_NODE, 5, vm->tk_public, vm->tk_point, vm->tc_sign);
    fixture->destination_certificate =
        vm_certificate(vm, ROLE_NODE, 6, vm->peer_public, vm->peer_point, vm->tc_sign);
    fixture->source.fd = fixture->destination.fd = -1;
    fixture->agent.fixture = fixture;
    open_port(fixture);
    return fixture;
}

void fixture_free(struct fixture *fixture)
{
    owner_free(&fixture->source);
    owner_free(&fixture->destination);
    agent_free(&fixture->agent);
    migration_port_close(fixture->port);
    assert_true(loop_finish(&fixture->loop)); /* No handle is left. */
    tls_context_release(fixture->agent.tls);
    bytes_free(&fixture->source_certificate);
    bytes_free(&fixture->destination_certificate);
    free(fixture);
}
