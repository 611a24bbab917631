/*
 * The connection between two node agents for one migration, on either side
 * (docs/internals/protocol.md, section 5): a session under both TKs, checked against the ticket,
 * from which both come to one K_S; and the memory channel, a socket for QEMU. Each disk that goes
 * along has a channel too.
 *
 *     source: dialing --> hello said --> channel dialed --> ready
 *     destination: expecting --> hello answered --> ready
 *
 * Until it is ready, a connection that fails costs nothing: the source dials again, the destination
 * waits again, as long as the ticket lives. What fails for good is said once.
 *
 * Invariants:
 * - K_S depends on K_VM, unless the other agent does not offer that in the authenticated handshake
 *   and migration_needs_vm_key() is false. A failure never leads to an attempt without K_VM.
 * - No channel is opened or accepted, and no console log passes, before the other agent's proof of
 *   K_S has been verified.
 */
#ifndef TCCP_NODEAGENT_MIGRATION_LINK_H
#define TCCP_NODEAGENT_MIGRATION_LINK_H

#include "lib/protocol/migration/migration_ticket.h"
#include "nodeagent/migration/migration_port.h"

struct console;
struct migration_link;

/* At most one on_ready, then at most one on_failed, never from inside a call of this header. Both
 * may close the link. */
struct migration_link_callbacks {
    /*
     * Both sides have K_S and a socket. channel_fd: connected, blocking, close-on-exec; the
     * callee's own. secret: K_S, valid for the call. session: migration_session_id().
     * From now on the session only shows that the other agent lives, and carries the console's log.
     */
    void (*on_ready)(void *argument, int channel_fd, struct view secret,
                     const struct digest *session);
    /* Before on_ready: the ticket's time is over, or this node's registration. After it: the other
     * agent is gone, at once if it ended, within half a minute if its host vanished. reason: a
     * sentence. */
    void (*on_failed)(void *argument, const char *reason);
};

struct migration_link_config {
    struct uv_loop_s *loop;
    const struct migration_ticket *ticket; /* that was checked for this side; copied */
    uint64_t received_ms; /* CLOCK_BOOTTIME: from here on the ticket's lifetime counts */
    struct scope scope;
    struct view tc_sign;   /* the endorsed key, SubjectPublicKeyInfo; copied */
    struct view vm_subkey; /* K_M; outlives the link */
    unsigned vm_format;
    /* Source only: the own TK. Copied. */
    struct view certificate;
    const struct private_key *tk_sign;
    /* Whose log goes along; outlives the link. NULL, at both ends, for a VM that has none. */
    struct console *console;
    unsigned disk_slots; /* bit n: the disk in slot n goes along; the same at both ends */
    struct migration_link_callbacks callbacks;
    void *argument;
};

/* As the destination. STATUS_CONFLICT: the port's identity is not the ticket's; STATUS_EXISTS: the
 * migration is expected already; STATUS_BUSY: MIGRATION_EXPECTED_MAX are; STATUS_MALFORMED:
 * tc_sign.
 */
WARN_UNUSED enum status migration_link_expect(struct migration_port *port,
                                              const struct migration_link_config *config,
                                              struct migration_link **ret_link);
/* As the source. address: text from outside, host:port of the destination's port. STATUS_MALFORMED:
 * it is not, or tc_sign; STATUS_CONFLICT: tk_sign is not the ticket's; STATUS_CRYPTO: the
 * certificate is not that key's. */
WARN_UNUSED enum status migration_link_dial(const struct migration_link_config *config,
                                            const char *address, struct migration_link **ret_link);

/* From on_ready on, once: the channel of a slot's disk, like channel_fd; -1 where there is none. */
int migration_link_take_disk_channel(struct migration_link *link, unsigned slot);

/* These three ignore NULL. Source: the guest is frozen for good, and the rest of its log goes. */
void migration_link_finish_log(struct migration_link *link);
/* Destination: the rest of the log is still on its way, and lost if the link is closed. */
bool migration_link_awaits_log(const struct migration_link *link);
/* Ends the session, and wipes K_S. No callback comes any more. */
void migration_link_close(struct migration_link *link);

#endif
