/* A migration's two ends, each with its owner, and agents that are made by hand: they take the
 * place of one end and say what a test wants. The certificates of all of them are long out of date:
 * nobody is to look at dates. */
#ifndef TCCP_TESTS_SUPPORT_MIGRATION_LINK_FIXTURE_H
#define TCCP_TESTS_SUPPORT_MIGRATION_LINK_FIXTURE_H

#include "nodeagent/migration/migration_link.h"

#include "lib/protocol/migration/migration_session.h"
#include "tests/support/vm/vm.h"

#include <uv.h>

enum {
    SHORT_MS = 150,
    SHORT_LIFE_MS = 1200,
    SILENCE_MS = 5000, /* how long a link waits for the next step */
};

/* One side's owner. */
struct owner {
    struct migration_link *link;
    bool is_ready, is_failed;
    bool closes_when_ready, closes_when_failed;
    int fd;
    struct bytes secret; /* K_S: tests have no secrets */
    struct digest session;
    char reason[400];
};

/* An agent made by hand: one end of a session. */
struct agent {
    struct fixture *fixture;
    enum migration_side side;
    struct tls_context *tls;
    struct connection *connection;
    bool is_open, is_closed, has_hello;
    unsigned opened;
    struct migration_hello heard;
    /* as a destination: how it answers */
    enum answer {
        ANSWER_TRUE,
        ANSWER_NOTHING,
        ANSWER_ECHO,
        ANSWER_OTHER_SESSION,
        ANSWER_OTHER_MIGRATION,
        ANSWER_GARBAGE,
        ANSWER_TWICE
    } answer;
    struct listener *listener;
    bool listener_is_closed;
    enum status reason;
};

struct fixture {
    struct vm_fixture *vm;
    uv_loop_t loop;
    struct migration_port *port;
    char address[ADDRESS_TEXT_SIZE];
    struct migration_ticket ticket;
    struct digest vm_subkey; /* K_M */
    unsigned vm_format;
    bool agent_is_old; /* The agent made by hand speaks only the protocol of release 0.3. */
    struct bytes source_certificate, destination_certificate;
    struct owner source, destination;
    struct agent agent;
};

/* `state` is that of vm_set_up(). The destination's port is open. */
struct fixture *fixture_new(void **state);
/* Fails the test where a handle is left on the loop. */
void fixture_free(struct fixture *fixture);
void turn_until(struct fixture *fixture, const bool *flag);

/* --- owners --- */

/* What a link of this owner takes. */
struct migration_link_config config_of(struct fixture *fixture, struct owner *owner);
/* The destination waits for the source; the source dials the destination. */
void expect(struct fixture *fixture);
void dial(struct fixture *fixture);
void become_ready(struct fixture *fixture);
void owner_free(struct owner *owner);

/* --- agents made by hand --- */

/* As a source that shows this; agent_dial() shows what the true one does, and waits until it is let
 * in. */
void agent_dial_as(struct fixture *fixture, struct view certificate, const struct private_key *key,
                   const char *alpn);
void agent_dial(struct fixture *fixture);
void agent_say_hello(struct fixture *fixture, const struct migration_ticket *ticket);
/* As a destination, which the source dials; agent_listen() shows what the true one does. */
void agent_listen_as(struct fixture *fixture, struct view certificate,
                     const struct private_key *key, enum answer answer);
void agent_listen(struct fixture *fixture, enum answer answer);
/* The true destination on a socket of the test's own: takes the session that comes, and hears its
 * hello. */
void agent_accept(struct fixture *fixture, int listening);
void agent_free(struct agent *agent);

/* The secret of its session. */
struct digest agent_secret(const struct agent *agent, const struct migration_ticket *ticket);
/* A raw connection to the port, which says this. */
int raw_dial(struct fixture *fixture, const void *bytes, size_t size);
/* The same with the greeting of a channel. */
int agent_channel(struct fixture *fixture, const struct digest *secret,
                  enum migration_channel channel, enum migration_side receiver);

#endif
