/*
 * The consoles of a node's VMs: each one's serial line is read into a log at all times, and its
 * owners read and type through channels that the leader relays (docs/internals/protocol.md,
 * "Console").
 */
#ifndef TCCP_NODEAGENT_CONSOLE_H
#define TCCP_NODEAGENT_CONSOLE_H

#include "lib/owners/owner_table.h"
#include "lib/protocol/console/console_message.h"
#include "nodeagent/registration/registrant.h"

enum {
    CONSOLE_AREA_SIZE = 1024 * 1024 + 4096, /* bytes: the log, and where it stands */
};

/* --- the node's --- */

struct consoles;

struct consoles_config {
    struct uv_loop_s *loop;
    /* The payload of a CONSOLE_FRAME, with the result of registrant_send_vm(). After STATUS_BUSY it
     * is offered again. */
    enum status (*send)(void *argument, struct view payload);
    /* As registrant_identity(). */
    enum status (*identity)(void *argument, struct registrant_identity *ret_identity);
    void *argument;
};

WARN_UNUSED enum status consoles_new(const struct consoles_config *config,
                                     struct consoles **ret_consoles);
/* The payload of a CONSOLE_FRAME that came. */
void consoles_take(struct consoles *consoles, struct view payload);
/* The connection or the registration is new, or lost: all channels end. */
void consoles_reset(struct consoles *consoles);
/* After each of its consoles. NULL is ignored. */
void consoles_free(struct consoles *consoles);

/* --- one VM's; all but console_open() ignore NULL --- */

struct console;

/*
 * serial_fd: a stream socket; duplicated. area: CONSOLE_AREA_SIZE bytes, aligned as a page, zeroes
 * or what an earlier agent left there; the caller's, and mapped until console_free().
 */
WARN_UNUSED enum status console_open(struct consoles *consoles, const struct digest *vm,
                                     int serial_fd, void *area, struct console **ret_console);

/*
 * No channel is opened before this. It may be called again. start_generation tells this log from
 * those of the VM's other starts. `key` is K_VM, and only a key derived from it is kept.
 */
WARN_UNUSED enum status console_set_key(struct console *console, uint64_t start_generation,
                                        struct view key);
/* Only administrators can open a channel. If one is removed, all channels have to be opened again.
 */
void console_set_owners(struct console *console, const struct owner_table *table);

/*
 * An owner has asked. If this returns true, console_answer() follows, but not from inside the call.
 * It returns false if the guest does not run here at the moment.
 */
typedef bool (*console_on_query)(void *argument, enum console_query query);
/* With NULL, nobody answers any more, and the owners who wait are told to ask again. */
void console_set_answerer(struct console *console, console_on_query on_query, void *argument);
/* Sends a copy to each owner who waits for this query. An empty answer reports a failure. */
void console_answer(struct console *console, enum console_query query, struct view answer);

/* QEMU has stopped the guest, or lets it run again. Meanwhile owners keep what they type: the guest
 * may go on at another node. */
void console_set_frozen(struct console *console, bool is_frozen);
/* QEMU has ended: what it still wrote is read, and followers are told. The log stays readable. */
void console_ended(struct console *console);
/* Copies the last bytes that the guest has written by now, at most `size`; returns how many. */
size_t console_last(struct console *console, uint8_t *ret_bytes, size_t size);
/* Ends its channels; the area stays as it is. */
void console_free(struct console *console);

#endif
