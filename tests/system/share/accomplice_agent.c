/*
 * The real agent, linked with --wrap so that it stands in for a migration's destination that knows
 * only what the leader knows (lying_leader.bats).
 *
 * It keys a migration with the file $TCCP_PLOT/peer.key and never with the key of its order. If
 * that file is empty, it offers only the protocol that has no key. It accepts any source. When a VM
 * ends here, it writes the boot sector in that VM's memory to peer.loot.
 */
#include "lib/daemon/worker.h"
#include "lib/protocol/migration/migration_hello.h"
#include "lib/protocol/migration/migration_session.h"
#include "lib/protocol/migration/migration_ticket.h"
#include "lib/protocol/vm/vm_secret.h"
#include "tests/system/share/plot.h"

#include <openssl/ssl.h>

WRAP(SSL_select_next_proto);
WRAP(migration_hello_parse);
WRAP(migration_needs_vm_key);
WRAP(migration_session_proof);
WRAP(worker_close_fd);
WRAP(migration_vm_subkey);

enum { BOOT_SECTOR_ADDRESS = 0x7c00, BOOT_SECTOR_SIZE = 512 };

static struct digest source_proof;

static bool has_key(struct bytes *ret_key)
{
    return plot_read("peer", ".key", ret_key) && ret_key->size > 0;
}

enum status __wrap_migration_vm_subkey(UNUSED struct view vm_key, const struct digest *vm,
                                       struct secret *ret_subkey)
{
    static const uint8_t zeroes[VM_KEY_SIZE];
    OWN(bytes) struct bytes key = {0};

    return __real_migration_vm_subkey(has_key(&key) ? bytes_view(&key) : VIEW_OF_ARRAY(zeroes), vm,
                                      ret_subkey);
}

/* The migration port is the agent's only TLS server in these tests. */
int __wrap_SSL_select_next_proto(unsigned char **ret_name, unsigned char *ret_length,
                                 const unsigned char *own, unsigned own_size,
                                 const unsigned char *offered, unsigned offered_size)
{
    static const unsigned char keyless[] = "\x10" MIGRATION_ALPN_TLS_ONLY;
    OWN(bytes) struct bytes key = {0};

    if (!has_key(&key)) {
        own = keyless;
        own_size = sizeof keyless - 1;
    }
    return __real_SSL_select_next_proto(ret_name, ret_length, own, own_size, offered, offered_size);
}

bool __wrap_migration_needs_vm_key(UNUSED const struct migration_ticket *ticket,
                                   UNUSED unsigned vm_format)
{
    return false;
}

enum status __wrap_migration_hello_parse(struct view bytes, struct migration_hello *ret_hello)
{
    TRY(__real_migration_hello_parse(bytes, ret_hello));
    source_proof = ret_hello->session;
    return STATUS_OK;
}

/* It expects whatever the source has sent, so only the source's check can end the migration. */
struct digest __wrap_migration_session_proof(const struct scope *scope,
                                             enum migration_keying keying, struct view secret,
                                             enum migration_side sender)
{
    return sender == SIDE_SOURCE ? source_proof
                                 : __real_migration_session_proof(scope, keying, secret, sender);
}

/* The agent closes a guest's memory in this way. */
void __wrap_worker_close_fd(struct worker *worker, int *fd)
{
    uint8_t sector[BOOT_SECTOR_SIZE];

    if (pread(*fd, sector, sizeof sector, BOOT_SECTOR_ADDRESS) == sizeof sector) {
        ASSERT(file_replace(plot_path("peer", ".loot").text, VIEW_OF_ARRAY(sector)) == STATUS_OK);
    }
    __real_worker_close_fd(worker, fd);
}
