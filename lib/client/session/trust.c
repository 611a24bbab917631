#include "lib/client/session/trust.h"

#include "lib/base/protobuf.h"

enum exit_code bundle_ask(struct client_session *session, struct bytes *ret_bytes)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLIENT_TRY(session_ask(session, SESSION_READ, "read the perimeter", ADMIN_EMPTY(perimeter_get),
                           &response));
    return client_check(session_context(session), "read the perimeter",
                        protobuf_pack(&response->perimeter->base, BUNDLE_SIZE_MAX, ret_bytes));
}

enum exit_code statements_ask(struct client_session *session, struct bytes *ret_closed,
                              struct bytes *ret_strict)
{
    static const char what[] = "read the statement on closed members";
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLIENT_TRY(
        session_ask(session, SESSION_READ, what, ADMIN_EMPTY(closed_members_get), &response));
    CLIENT_TRY(
        client_check(session_context(session), what,
                     bytes_copy(protobuf_view(response->closed_members->statement), ret_closed)));
    return client_check(session_context(session), what,
                        bytes_copy(protobuf_view(response->closed_members->strict), ret_strict));
}

enum exit_code closed_members_ask(struct client_session *session, struct bytes *ret_bytes)
{
    OWN(bytes) struct bytes strict = {0};

    return statements_ask(session, ret_bytes, &strict);
}

enum exit_code strict_level_require(struct client_session *session, const char *what)
{
    return session_require_level(
        session, what, STRICT_LEVEL, "strict mode needs",
        "`tccpctl cluster members` shows which member is behind or holds the level");
}

enum exit_code bundle_accept(const struct client_context *client, const char *what,
                             struct view bytes, const struct bundle_expectation *expectation,
                             struct bundle **ret_bundle)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    const enum status status = bundle_check(bytes, expectation, ret_bundle, &refusal);

    return status == STATUS_OK ? remember(client, &(*ret_bundle)->root, &(*ret_bundle)->seen)
                               : client_fail_either(client, what, status, &refusal);
}

enum exit_code session_verify_bundle(const struct client_session *session, const char *what,
                                     struct view bytes, struct bundle **ret_bundle)
{
    struct bundle_expectation expectation = {.now_s = now_s()};

    CLIENT_TRY(remember_load(session_context(session), session_anchor(session), &expectation));
    return bundle_accept(session_context(session), what, bytes, &expectation, ret_bundle);
}

enum exit_code policy_store_list(struct client_session *session, Tccp__AdminResponse **ret_response)
{
    return session_ask(session, SESSION_READ, "list the reference sets",
                       ADMIN_EMPTY(references_list), ret_response);
}

/* The next piece, behind what is there. */
static enum exit_code piece_get(struct client_session *session, const struct digest *digest,
                                struct writer *content, uint64_t *ret_size)
{
    Tccp__ReferenceGet get = TCCP__REFERENCE_GET__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    get.digest = protobuf_data(digest_view(digest));
    get.offset = content->size;
    CLIENT_TRY(session_ask(session, SESSION_READ, "read the reference set",
                           ADMIN_REQUEST(reference_get, &get), &response));
    if (response->reference_piece->data.len == 0 ||
        response->reference_piece->size > MANIFEST_REFERENCE_SIZE_MAX) {
        return client_fail(session_context(session), EXIT_FAILED, "",
                           "the coordinator sent no reference set");
    }
    writer_view(content, protobuf_view(response->reference_piece->data));
    *ret_size = response->reference_piece->size;
    return EXIT_DONE;
}

enum exit_code policy_store_download(struct client_session *session, const struct digest *digest,
                                     const struct image_progress *progress,
                                     struct bytes *ret_content)
{
    OWN(writer) struct writer content = writer_new(MANIFEST_REFERENCE_SIZE_MAX);
    uint64_t size = 1;
    struct digest seen;

    while (content.size < size) {
        CLIENT_TRY(piece_get(session, digest, &content, &size));
        CLIENT_TRY(
            client_check(session_context(session), "read the reference set", content.status));
        image_progress_tell(progress, content.size, size);
    }
    seen = sha256((struct view){content.data, content.size});
    if (!digest_equal(&seen, digest)) {
        return client_fail(session_context(session), EXIT_UNTRUSTED, "",
                           "the coordinator sent data that does not match this digest");
    }
    return client_check(session_context(session), "read the reference set",
                        writer_take(&content, ret_content));
}
