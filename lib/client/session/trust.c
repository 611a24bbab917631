#include "lib/client/session/trust.h"

#include "lib/base/protobuf.h"

enum exit_code bundle_ask(struct client_session *session, struct bytes *ret_bytes)
{
    Tccp__PerimeterGet get = TCCP__PERIMETER_GET__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLIENT_TRY(session_ask(session, SESSION_READ, "read the perimeter",
                           ADMIN_REQUEST(perimeter_get, &get), &response));
    if (protobuf_pack(&response->perimeter->base, BUNDLE_SIZE_MAX, ret_bytes) != STATUS_OK) {
        return client_fail_status(session_context(session), "read the perimeter", STATUS_TOO_LARGE);
    }
    return EXIT_DONE;
}

enum exit_code closed_members_ask(struct client_session *session, struct bytes *ret_bytes)
{
    static const char what[] = "read the statement on closed members";
    Tccp__ClosedMembersGet get = TCCP__CLOSED_MEMBERS_GET__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    enum status status;

    CLIENT_TRY(session_ask(session, SESSION_READ, what, ADMIN_REQUEST(closed_members_get, &get),
                           &response));
    status = bytes_copy(protobuf_view(response->closed_members->statement), ret_bytes);
    return status == STATUS_OK ? EXIT_DONE
                               : client_fail_status(session_context(session), what, status);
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
