/*
 * Fetches and verifies the proof of where a VM runs.
 *
 * Invariants:
 * - A proof is saved only after it was verified against the pinned perimeter.
 * - A fresh proof must name the latest policy change that the caller knows of.
 * - The proof of a rescue boot is accepted only by a caller that names the rescue image.
 * - Once a launch record has seen a generation, it accepts no proof of an older one.
 */
#ifndef TCCP_CLIENT_VM_PROOF_H
#define TCCP_CLIENT_VM_PROOF_H

#include "lib/client/base/launch_record.h"
#include "lib/client/vm/vm_owner.h"

/* Whether a proof must show the host profile, or strict mode too. The reason selects the hint. */
enum profile_demand {
    PROFILE_OPTIONAL,
    PROFILE_BY_REQUEST,
    PROFILE_BY_CONTEXT,
    PROFILE_STRICT_BY_REQUEST,
    PROFILE_STRICT_BY_CONTEXT,
};

static inline bool profile_demand_is_strict(enum profile_demand demand)
{
    return demand == PROFILE_STRICT_BY_REQUEST || demand == PROFILE_STRICT_BY_CONTEXT;
}

struct verified_proof {
    char name[REQUEST_NAME_LENGTH_MAX + 1];
    char path[PATH_MAX]; /* empty if it is in no file */
    bool has_persistent_disk;
    struct launch_verdict verdict;
};

/* A launch record, and the key of its VM. */
struct recorded_vm {
    char path[PATH_MAX];
    struct launch_record record;
    struct secret key;
};
void recorded_vm_free(struct recorded_vm *vm);
DEFINE_OWN_VALUE(recorded_vm, recorded_vm_free)

/* `file` is NAME.launch or NAME.proof. If `key_file` is NULL, the image's key is beside it. Pass a
 * zeroed *vm, and free it even after a failure. */
enum exit_code recorded_vm_load(const struct client_context *client, const char *file,
                                const char *key_file, struct recorded_vm *vm);

/* Fetches, verifies and saves the proof. */
enum exit_code client_proof_save(struct client_session *session, struct recorded_vm *vm, bool waits,
                                 enum profile_demand demand, struct verified_proof *ret_proof);
/* The same for an owner who has no files. It saves nothing. `rescue_image` is as in a launch
 * record. */
enum exit_code client_proof_get(struct client_session *session, const char *word, bool waits,
                                enum profile_demand demand, struct digest rescue_image,
                                struct verified_proof *ret_proof);
/* Verifies a saved proof offline. */
enum exit_code client_proof_verify(const struct client_context *client,
                                   const struct digest *perimeter_id, const struct recorded_vm *vm,
                                   struct view proof, enum profile_demand demand,
                                   struct verified_proof *ret_proof);

/* Verifies a fresh proof with K_VM, saves it beside the record, and updates the record. */
enum exit_code proof_accept(struct client_session *session, const char *record_path,
                            struct launch_record *record, struct view key, struct view proof,
                            enum profile_demand demand, struct verified_proof *ret_proof);

/* Waits until the VM runs and its proof is there, or the timeout ends; without `wait`,
 * only if it runs already. */
enum exit_code proof_ask(struct client_session *session, const struct launch_record *record,
                         bool wait, struct bytes *ret_proof);

/* Asks once for the proof, and does not verify it. */
enum exit_code proof_fetch(struct client_session *session, const struct digest *vm,
                           struct bytes *ret_proof);

/* Whether the statement on closed members applies. It says nothing about VMs of earlier epochs. */
bool owned_vm_may_be_closed(const struct owned_vm *owned);
/* Fills in what `vm launch` would have kept, except for the perimeter's documents. */
WARN_UNUSED enum status owned_vm_record(const struct owned_vm *owned, struct launch_record *record);

/* Fetches and verifies the proof of its current run. *record starts with at most a rescue image,
 * and is to be freed in either case. */
enum exit_code owned_vm_prove(struct client_session *session, const struct owned_vm *owned,
                              bool wait, struct launch_record *record,
                              struct launch_verdict *ret_verdict);

/* "FOLDER/x.launch" of "FOLDER/x.proof", and back: whatever suffix of the two it has. Reports where
 * it has none. */
enum exit_code proof_path(const struct client_context *client, const char *path, const char *suffix,
                          size_t size, char *ret_path);

/* Whether the word ends like the path of a launch record or a proof. */
bool proof_path_is_valid(const char *word);

#endif
