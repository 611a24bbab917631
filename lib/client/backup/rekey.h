/*
 * Replaces a VM by a copy with new keys (ADR 208). tcd/core/vm/rekeys.h has the rules that keep the
 * data safe. Invariants:
 *
 * - The next step follows from the coordinator's state alone, so any administrator can continue.
 * - A successor takes over only in the run that has launched it. Any other run exports again.
 * - Only the old VM's present administrators get the successor's keys.
 * - The key of the successor's image is on the disk only encrypted, and only until the launch.
 */
#ifndef TCCP_CLIENT_REKEY_H
#define TCCP_CLIENT_REKEY_H

#include "lib/client/launch/launch_job.h"
#include "lib/protocol/vm/rekey.h"

struct rekey {
    /* The caller sets these. The three paths may be NULL. */
    struct client_session *session;
    struct vm_launch_request launch; /* without a specification */
    const char *out;                 /* the directory in which that of the new image is created */
    const char *from, *image;        /* as in struct export_request */
    uint64_t grace_ms;
    bool erases_now;

    struct owned_vm old;
    struct owned_vm successor; /* only from the handover on */
};
void rekey_free(struct rekey *rekey);
DEFINE_OWN_VALUE(rekey, rekey_free)

/* Opens the old VM. During a rekey, the word may name either of the two. */
enum exit_code rekey_open(struct rekey *rekey, const char *word);
/* Reports what would stand against a rekey, before the VM is stopped. */
enum exit_code rekey_foresee(struct rekey *rekey);
/* Begins or continues the rekey, and finishes it. This and the next need a session whose context
 * names no owner, because the two VMs may have different first owners. */
enum exit_code rekey_run(struct rekey *rekey);
/* Deletes the successor, and starts the old VM if it ran before. */
enum exit_code rekey_cancel(struct rekey *rekey);

/* The image and the user data of the first VM that this one has replaced. If there is none, the
 * result has the VM's own image, and zeroes. */
struct vm_origin owned_vm_origin(const struct owned_vm *vm);
/* Whether the successor has to have a key share. */
bool rekey_gives_share(const struct rekey *rekey);

#endif
