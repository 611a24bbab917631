/* One more signature of a key of the ETE on a document, in a file that goes from one key holder to
 * the next. */
#ifndef TCCP_CLI_SIGNING_H
#define TCCP_CLI_SIGNING_H

#include "cli/common/documents.h"
#include "cli/perimeter/holder_key.h"

#include "lib/perimeter/tpm_lock.h"

/* Who signs, under which root. */
struct signing {
    char key_path[PATH_MAX];      /* From signing_key_path(). */
    struct hardware_token *token; /* NULL if the key is in a file. */
    struct private_key *key;
    struct digest key_id;
    struct root_files files;
};
void signing_free(struct signing *signing);
DEFINE_OWN_VALUE(signing, signing_free)

/* Says where the holder of --key keeps their files, without opening the key. The ledger is this
 * path with a suffix, and the root and the images lie beside it. The path itself need not exist. */
enum exit_code signing_key_path(const struct cli *cli, char ret_path[PATH_MAX]);

/* Reads --key and the root beside it (or --root). Reports unknown-signer where the key is not in
 * force. Without --yes, it turns --quiet off, so that nobody confirms what they were not shown. */
enum exit_code signing_begin(struct cli *cli, struct signing *ret_signing);

/* Reads --manifest, under which a member is appraised: signed by enough keys, of this perimeter. */
enum exit_code signing_manifest(const struct cli *cli, const struct signing *signing,
                                struct manifest **ret_manifest);

/* What is to be signed. */
struct signing_job {
    enum document_kind kind;
    struct scope scope;
    struct view document;
    const char *out_path; /* where it exists it must be the same document, and gains a signature */
    const struct member_tpm *lock; /* If it is set, the signature is locked to this TPM. */
};

/* Replaces `content` with a lock around it. */
WARN_UNUSED enum status signing_lock(const struct member_tpm *tpm, struct bytes *content);

/* The signatures that are there already, all of them valid or locked, none of this key; *ret_so_far
 * may be NULL. For looking before asking. */
enum exit_code signing_look(const struct cli *cli, const struct signing *signing,
                            const struct signing_job *job, Tccp__SignedDocument **ret_so_far);
/* Signs and writes. *ret_count: signatures that the file has then. */
enum exit_code signing_end(const struct cli *cli, const struct signing *signing,
                           const struct signing_job *job, const Tccp__SignedDocument *so_far,
                           size_t *ret_count);

/* Whether one of the signatures names this key. They are not verified. */
bool signing_has_key(const Tccp__SignedDocument *document, const struct digest *key_id);

/* Warns of a threshold that is unsafe for this number of keys. */
void signing_threshold_review(const struct cli *cli, unsigned threshold, size_t key_count);

/* Adds file, signatures and threshold to an answer. */
void signing_describe(struct value *object, const struct signing *signing,
                      const struct signing_job *job, size_t count);

#endif
