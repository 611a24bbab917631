#include "tcd/server/closed_member.h"

#include "lib/base/log.h"
#include "lib/crypto/kdf.h"
#include "lib/daemon/file.h"
#include "lib/perimeter/endorsement_request.h"
#include "tcd/server/lifecycle.h"
#include "tcd/server/startup.h"
#include "tcd/state/set_aside.h"
#include "tcd/state/state_anchor.h"

#include <endian.h>
#include <stdio.h>

static enum status key_derive(const struct tcd *tcd, const struct authority *authority,
                              struct secret *ret_key)
{
    return authority_state_key(authority, bytes_view(&host_identity(tcd->host)->ak_name), ret_key);
}

/* Whatever the volume holds is set aside, and is never read again. */
static enum status state_begin(struct tcd *tcd, const struct authority *authority, uint64_t number)
{
    OWN(secret) struct secret key = {0};
    char directory[STARTUP_PATH_SIZE];

    TRY(startup_raft_directory(tcd, directory));
    TRY(set_aside(tcd->config.state_directory));
    TRY(file_make_folder(directory));
    TRY(key_derive(tcd, authority, &key));
    state_anchor_free(TAKE(tcd->anchor));
    return state_anchor_new(directory, secret_view(&key), number, &tcd->anchor);
}

/* An earlier state may name the number after the TPM's, so it takes two steps to outdate it. */
static enum status number_draw(struct tpm *tpm, uint64_t *ret_number)
{
    TRY(tpm_counter_raise(tpm, ret_number));
    return tpm_counter_raise(tpm, ret_number);
}

static struct digest configured_digest(const struct tcd *tcd)
{
    return founding_documents_digest(&tcd->founding->bundle->root, tcd->founding->bundle->manifest);
}

static enum status mark_make(const struct tcd *tcd, const struct authority *authority,
                             struct view documents, struct digest *ret_mark)
{
    const uint64_t number[] = {htobe64(tcd->founding_number)};
    const struct view pieces[] = {view_string("TCCPMARK"), VIEW_OF_ARRAY(number), documents};
    OWN(secret) struct secret key = {0};

    TRY(key_derive(tcd, authority, &key));
    *ret_mark = hmac_sha256_list(secret_view(&key), pieces, ARRAY_SIZE(pieces));
    return STATUS_OK;
}

enum status closed_founding_begin(struct tcd *tcd, const struct authority *authority,
                                  struct tpm *tpm)
{
    struct digest mark[2] = {configured_digest(tcd)};

    TRY(number_draw(tpm, &tcd->founding_number));
    TRY(mark_make(tcd, authority, digest_view(&mark[0]), &mark[1]));
    return custody_keep_record(&tcd->custody, authority, tcd->founding->bundle->manifest, tpm,
                               (struct seed_record){.mark = VIEW_OF_ARRAY(mark)});
}

enum status closed_request_write(const struct tcd *tcd, struct view request)
{
    OWN(seed_record) struct seed_record record = {0};

    TRY(seed_record_read(tcd->drive, &record));
    record.request = request;
    return seed_record_write(tcd->drive, &record);
}

enum status closed_request_read(const struct tcd *tcd, struct bytes *ret_request)
{
    OWN(seed_record) struct seed_record record = {0};

    TRY(seed_record_read(tcd->drive, &record));
    return record.request.size > 0 ? bytes_copy(record.request, ret_request) : STATUS_IO;
}

static enum status configured_require(const struct tcd *tcd, struct view documents,
                                      struct refusal *ret_refusal)
{
    const struct digest configured = configured_digest(tcd);

    return view_equal(documents, digest_view(&configured))
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_WRONG_STATE,
                        "the bundle has changed since `cluster bootstrap`: put the earlier bundle "
                        "back, or run `tccpctl host wipe` if nobody has endorsed the seed");
}

enum status closed_founding_resume(struct tcd *tcd, const struct seed_record *record,
                                   struct refusal *ret_refusal)
{
    const struct scope scope = bundle_scope(tcd->founding->bundle);
    OWN(authority) struct authority *authority = NULL;
    struct reader reader = reader_of(record->mark);
    const struct view documents = reader_view(&reader, SHA256_SIZE);
    struct digest mark;
    enum status status;

    /* With a bundle of another epoch, the seed would only seem to be damaged. */
    if (record->bundle.size == 0) {
        TRY(configured_require(tcd, documents, ret_refusal));
    }
    TRY(custody_resume(&tcd->custody, &scope, host_tpm(tcd->host), &authority));
    status = tpm_counter_read(host_tpm(tcd->host), &tcd->founding_number);
    TRY(status == STATUS_NOT_FOUND ? STATUS_CONFLICT : status);
    TRY(mark_make(tcd, authority, documents, &mark));
    if (!secret_equal(digest_view(&mark), reader_view(&reader, SHA256_SIZE))) {
        return STATUS_CONFLICT;
    }
    TRY(configured_require(tcd, documents, ret_refusal));
    tcd->keyring.authority = TAKE(authority);
    return STATUS_OK;
}

enum status closed_founding_complete(struct tcd *tcd, const struct in_force *in_force,
                                     struct refusal *ret_refusal)
{
    OWN(seed_record) struct seed_record record = {0};
    char sentence[INIT_SENTENCE_SIZE];

    if (tcd->state_keeper) {
        return refuse(ret_refusal, REFUSAL_NOT_READY,
                      "the start failed half-way: run `tccpctl host reboot`, and try again");
    }
    TRY(seed_record_read(tcd->drive, &record));
    record.bundle = bytes_view(&in_force->bundle_bytes);
    TRY(seed_record_write(tcd->drive, &record));
    /* The label was blank when the seed was made, so nothing of value can be lost. */
    if (member_drive_unlock(tcd->drive, tcd->keyring.authority, in_force->bundle,
                            host_identity(tcd->host), FORMAT_ALWAYS, sentence) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "%s", sentence);
    }
    return state_begin(tcd, tcd->keyring.authority, tcd->founding_number);
}

enum status closed_member_clear(struct tcd *tcd, const struct authority *authority,
                                const struct in_force *in_force, struct tpm *tpm)
{
    /* A former member's file system may be damaged, and its state is of no more use. Any other
     * volume may hold a node's disks. */
    const enum volume_formatting formatting =
        tcd->phase == PHASE_JOINING_AGAIN ? FORMAT_ALWAYS : FORMAT_IF_BLANK;
    char sentence[INIT_SENTENCE_SIZE];
    uint64_t number;

    if (member_drive_unlock(tcd->drive, authority, in_force->bundle, host_identity(tcd->host),
                            formatting, sentence) != STATUS_OK) {
        return STATUS_UNTRUSTED;
    }
    TRY(number_draw(tpm, &number));
    return state_begin(tcd, authority, number);
}

enum status closed_member_join(struct tcd *tcd, const struct authority *authority,
                               const struct in_force *in_force, uint64_t raft_id, struct tpm *tpm)
{
    const struct seed_record record = {.bundle = bytes_view(&in_force->bundle_bytes)};

    TRY(closed_member_clear(tcd, authority, in_force, tpm));
    TRY(lifecycle_keep_member(tcd, in_force, raft_id));
    return custody_keep_record(&tcd->custody, authority, in_force->bundle->manifest, tpm, record);
}

enum status closed_member_open(struct tcd *tcd, char *ret_sentence)
{
    OWN(secret) struct secret key = {0};
    char directory[STARTUP_PATH_SIZE];

    if (member_drive_unlock(tcd->drive, tcd->keyring.authority, tcd->consensus.kept->bundle,
                            host_identity(tcd->host), FORMAT_NEVER, ret_sentence) != STATUS_OK) {
        return STATUS_UNTRUSTED;
    }
    /* Nobody can log in to remove a damaged file, and the operator decides this setting anyway. */
    if (levels_load(&tcd->levels) != STATUS_OK) {
        tcd->levels.held = 0;
        log_event(LOG_WARNING, "level-not-held",
                  "hint=\"its file is damaged: run `tccpctl cluster hold-level` again\"");
    }
    TRY(startup_raft_directory(tcd, directory));
    TRY(key_derive(tcd, tcd->keyring.authority, &key));
    (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE,
                   "the number of this member's state is missing or not authentic");
    return state_anchor_load(directory, secret_view(&key), &tcd->anchor);
}
