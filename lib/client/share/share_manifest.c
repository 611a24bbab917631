#include "lib/client/share/share_manifest.h"

#include "lib/base/message.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/session/trust.h"

#include <fcntl.h>

void share_manifests_free(struct share_manifests *manifests)
{
    bytes_free(&manifests->signed_bundle);
    bundle_cleanup(&manifests->in_force);
    manifest_cleanup(&manifests->approved);
}

/* The signatures were verified when it was approved, and the pin has its digest. */
static enum status approved_read(const struct share_state *state, struct view pin,
                                 struct manifest **ret_manifest)
{
    OWN(message) Tccp__PerimeterBundle *message = NULL;
    OWN(bytes) struct bytes bundle = {0};
    struct digest digest;

    TRY(hex_decode(phrase_of("%.*s", (int)pin.size, pin.data).text, digest.bytes, SHA256_SIZE));
    TRY(file_read_at(AT_FDCWD, share_state_path(state, "manifests", &digest).text, BUNDLE_SIZE_MAX,
                     &bundle));
    TRY(bundle_read(bytes_view(&bundle), &message, NULL));
    if (!message->manifest) {
        return STATUS_MALFORMED;
    }
    TRY(manifest_parse(protobuf_view(message->manifest->document), ret_manifest, NULL));
    return digest_equal(&(*ret_manifest)->digest, &digest) ? STATUS_OK : STATUS_MALFORMED;
}

enum exit_code share_pin_read(const struct share_state *state, struct share_manifests *manifests)
{
    const struct share_path path = share_state_path(state, "pin", NULL);
    OWN(bytes) struct bytes pin = {0};
    enum status status = file_read_at(AT_FDCWD, path.text, HEX_SIZE(SHA256_SIZE), &pin);

    manifests->is_pinned = status != STATUS_NOT_FOUND;
    if (status == STATUS_OK && pin.size > 0) {
        status = approved_read(state, bytes_view(&pin), &manifests->approved);
    }
    if (manifests->is_pinned && status != STATUS_OK) {
        return client_fail(
            state->client, EXIT_FAILED, "make that file empty, and run `tccp-share approve`",
            "cannot read %s, or the manifest that it names: %s", path.text, status_text(status));
    }
    return EXIT_DONE;
}

enum exit_code share_manifests_fetch(const struct share_state *state,
                                     struct client_session *session,
                                     struct share_manifests *ret_manifests)
{
    /* A round refuses an expired manifest, and then the owners are told why their VM waits. */
    struct bundle_expectation expectation = {.now_s = now_s(), .tolerate_expired_manifest = true};
    OWN(share_manifests) struct share_manifests manifests = {0};

    CLIENT_TRY(share_pin_read(state, &manifests));
    /* The memory is read first, or another program could raise it past an honest answer. */
    CLIENT_TRY(remember_load(state->client, session_anchor(session), &expectation));
    CLIENT_TRY(bundle_ask(session, &manifests.signed_bundle));
    CLIENT_TRY(bundle_accept(state->client, "trust the manifest",
                             bytes_view(&manifests.signed_bundle), &expectation,
                             &manifests.in_force));
    *ret_manifests = TAKE(manifests);
    return EXIT_DONE;
}

bool share_manifests_await_approval(const struct share_manifests *manifests)
{
    return manifests->is_pinned &&
           !(manifests->approved &&
             digest_equal(&manifests->approved->digest, &manifests->in_force->manifest->digest));
}

enum exit_code share_manifests_keep(const struct share_state *state,
                                    const struct share_manifests *manifests)
{
    bool is_new;

    return share_state_create(state, "manifests", &manifests->in_force->manifest->digest,
                              bytes_view(&manifests->signed_bundle), &is_new);
}

enum exit_code share_manifests_approve(const struct share_state *state,
                                       const struct share_manifests *manifests)
{
    const struct digest *digest = &manifests->in_force->manifest->digest;

    CLIENT_TRY(
        share_state_store(state, "manifests", digest, bytes_view(&manifests->signed_bundle)));
    return share_state_store(state, "pin", NULL, view_string(hex_digest(digest).text));
}

static bool set_open(const struct bytes *bytes, const struct digest *digest,
                     struct reference_set **ret_set)
{
    OWN(reference_set) struct reference_set *set = NULL;

    if (reference_set_open(bytes_view(bytes), &set, NULL) != STATUS_OK ||
        !digest_equal(&set->digest, digest)) {
        return false;
    }
    *ret_set = TAKE(set);
    return true;
}

enum exit_code share_set_load(const struct share_state *state, struct client_session *session,
                              const struct digest *digest, struct reference_set **ret_set)
{
    OWN(bytes) struct bytes cached = {0}, fetched = {0};
    enum exit_code result;
    bool kept_refusals;

    if (file_read_at(AT_FDCWD, share_state_path(state, "sets", digest).text, REFERENCE_SET_SIZE_MAX,
                     &cached) == STATUS_OK &&
        set_open(&cached, digest, ret_set)) {
        return EXIT_DONE;
    }
    kept_refusals = session_keep_refusals(session, true);
    result = policy_store_download(session, digest, NULL, &fetched);
    (void)session_keep_refusals(session, kept_refusals);
    if (result != EXIT_DONE) {
        return session_refusal(session) == REFUSAL_NONE ? result : EXIT_DONE;
    }
    return set_open(&fetched, digest, ret_set)
               ? share_state_store(state, "sets", digest, bytes_view(&fetched))
               : EXIT_DONE;
}
