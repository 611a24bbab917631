/*
 * What a customer keeps of a launch, in FOLDER/NAME.launch: enough to verify its proof
 * (FOLDER/NAME.proof) for ever, and to ask for the very same launch again. No secret but n_U and
 * the salt of K_VM, which are of no use without the image's key.
 */
#ifndef TCCP_CLIENT_LAUNCH_RECORD_H
#define TCCP_CLIENT_LAUNCH_RECORD_H

#include "lib/client/base/context.h"
#include "lib/perimeter/bundle.h"
#include "lib/protocol/order/launch_proof.h"

enum { LAUNCH_RECORD_SIZE_MAX = 2 * BUNDLE_SIZE_MAX + 64 * 1024 };
#define LAUNCH_RECORD_SUFFIX ".launch"
#define LAUNCH_PROOF_SUFFIX ".proof"

struct launch_record {
    char name[REQUEST_NAME_LENGTH_MAX + 1];
    struct digest vm;
    uint8_t nonce[VM_NONCE_SIZE];
    struct bytes cust_sign, image_manifest, bundle, request;
    struct bytes key_salt;          /* see vm_key_derive() */
    struct bytes closed_members;    /* the signed statement, if the VM requires the host profile */
    struct bytes strict;            /* the signed statement, if its key was made in strict mode */
    struct bytes unsigned_settings; /* see vm_spec_to_record() */
    uint64_t sealed_at_s;
    /* After a rotation, proofs are verified under this bundle, which was in force at this time. */
    struct bytes later_bundle;
    uint64_t later_at_s;
    uint64_t generation; /* highest that was proved; 0: none */
    /* This is never stored. A caller sets it to expect the proof of a rescue boot. */
    struct digest rescue_image;
};
void launch_record_free(struct launch_record *record);
DEFINE_OWN_VALUE(launch_record, launch_record_free)

/* A name of a VM that is also one of a file: protocol_text_good(), no '/', no '.' first. */
bool launch_name_good(const char *name);

/* Pure. STATUS_MALFORMED: not such a file, whatever is wrong. */
WARN_UNUSED enum status launch_record_build(const struct launch_record *record,
                                            struct bytes *ret_bytes);
WARN_UNUSED enum status launch_record_parse(struct view bytes, struct launch_record *ret_record);

/* Whether the proof holds, offline: under the perimeter that was in force when the ticket was
 * sealed (or the later one), by this record, and K_VM. Pure. */
WARN_UNUSED enum status launch_record_prove(const struct launch_record *record,
                                            const struct digest *perimeter_id, struct view key,
                                            struct view proof, struct launch_verdict *ret_verdict,
                                            struct refusal *ret_refusal);

/* The epoch under whose keys it verifies proofs; 0 if the record is damaged. Pure. */
uint64_t launch_record_proof_epoch(const struct launch_record *record,
                                   const struct digest *perimeter_id);

/* What its request asks for. False also where it has none that can be read. Pure. */
bool launch_record_disk_lasts(const struct launch_record *record);
/* Whether the recorded request names a key share. */
bool launch_record_has_share(const struct launch_record *record);

/* Draws the salt of a record that holds all of its VM's settings. */
WARN_UNUSED enum status launch_record_draw_salt(struct launch_record *record);
/* False for a record of release 0.3 or earlier, which lacks what was sent beside the request. */
bool launch_record_is_complete(const struct launch_record *record);

/* Files. Failures are reported. */
enum exit_code launch_record_load(const struct client_context *client, const char *path,
                                  struct launch_record *ret_record);
/* is_new: must not exist yet. */
enum exit_code launch_record_store(const struct client_context *client, const char *path,
                                   bool is_new, const struct launch_record *record);

#endif
