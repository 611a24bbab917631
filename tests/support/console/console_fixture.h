/* A node with one VM's console, whose guest is the test; and owners, whose frames reach the node as
 * through a relay that the test controls. */
#ifndef TCCP_TESTS_SUPPORT_CONSOLE_FIXTURE_H
#define TCCP_TESTS_SUPPORT_CONSOLE_FIXTURE_H

#include "lib/transport/console_tunnel.h"
#include "nodeagent/console/console.h"
#include "tests/support/vm/vm.h"

#include <uv.h>

enum { SITE_START_GENERATION = 4, SITE_READER_MAX = 4 };

struct site {
    struct vm_fixture *vm;
    uv_loop_t *loop;
    struct bytes certificate;
    struct consoles *consoles;
    struct console *console;
    void *area; /* shared with children */
    int agent_fd, guest_fd;
    bool is_busy; /* its connection */
    struct reader_end *readers[SITE_READER_MAX];
    uint64_t last_channel;
};

/* Set the first two of `client`, and whatever is to be wrong. */
struct reader_end {
    struct console_client client;
    const struct private_key *identity; /* NULL: the customer's */
    struct view vm_key;                 /* empty: the VM's */
    uint64_t start_generation;          /* 0: the VM's */
    bool gives_no_credit;

    struct site *site;
    struct console_tunnel tunnel;
    bool has_begun;
    struct writer inbox, wire; /* frames from the node: not taken yet, all */
    unsigned frame_count;
    struct bytes last_sent; /* data */
    enum status status;     /* the first failure on this side */
    bool is_closed;
    enum console_close_reason reason;
    struct writer text; /* with "<gap>", "<overwritten N>" and "<anew>" where they were told */
};

/* Its console is open, with keys for the customer and, as the second owner, `peer_sign`. */
void site_open(struct site *site, struct vm_fixture *vm, uv_loop_t *loop);
void site_close(struct site *site);
/* A new console on the same socket and area, without keys. */
void site_reopen(struct site *site);
void site_give_keys(struct site *site, uint64_t start_generation);
/* Until the agent has read all of it, unless it does not read now. */
void guest_write(struct site *site, struct view bytes);
void guest_say(struct site *site, const char *text);

/* Opens a channel, from the position that the reader has. */
void reader_dial(struct reader_end *reader, struct site *site);
/* Takes what the node has sent, and answers, until nothing more comes at once. */
void reader_exchange(struct reader_end *reader);
/* The same, and turns the loop, until `text` has so many bytes. */
void reader_await(struct reader_end *reader, size_t size);
void reader_expect(struct reader_end *reader, const char *text);
void reader_write(struct reader_end *reader, const struct console_message *message);
void reader_send(struct reader_end *reader, struct console_frame frame);
void reader_hang_up(struct reader_end *reader);
void reader_free(struct reader_end *reader);

#endif
