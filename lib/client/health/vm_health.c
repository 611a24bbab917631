#include "lib/client/health/vm_health.h"

#include "lib/base/time_text.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/client/vm/vm_wait.h"
#include "lib/crypto/entropy.h"

void verified_health_free(struct verified_health *result)
{
    owned_vm_free(&result->vm);
    admin_response_cleanup(&result->change);
    admin_response_cleanup(&result->response);
    health_reports_free(&result->reports);
}

void attest_request_add(struct attest_request *request, enum health_property property)
{
    char *name = protobuf_string(health_property_name(property));

    for (unsigned i = 0; i < request->property_count; i++) {
        if (strcmp(request->properties[i], name) == 0) {
            return;
        }
    }
    request->properties[request->property_count++] = name;
}

static enum exit_code subscribe(struct client_session *session, const char *word,
                                const struct owned_vm *owned, struct attest_request *request,
                                Tccp__AdminResponse **ret_response)
{
    const struct client_context *client = session_context(session);
    Tccp__VmHealthWatch watch = TCCP__VM_HEALTH_WATCH__INIT;

    watch.vm = protobuf_data(digest_view(&owned->id));
    watch.properties = request->properties;
    watch.n_properties = request->property_count;
    watch.nonce = protobuf_data(digest_view(&request->nonce));
    watch.period_s = (uint32_t)request->period_s;
    CLIENT_TRY(vm_ask(session, SESSION_CHANGE, "change the VM's periodic health checks", word,
                      owned->status, ADMIN_REQUEST(vm_health_watch, &watch), ret_response));
    if (request->period_s > 0) {
        client_note(
            client,
            "%s is checked every %s while it runs: `tccpctl vm health %s` shows the verdicts",
            owned->name, duration_show(request->period_s).text, scoped_name_of(client, word).text);
    } else {
        client_note(
            client,
            "the periodic checks have ended; the properties that the policy of %s responds to are "
            "still checked",
            owned->name);
    }
    return EXIT_DONE;
}

/* A kernel's integrity says little without that of its start. */
static void add_what_goes_along(struct attest_request *request)
{
    for (unsigned i = 0; i < request->property_count; i++) {
        if (wire_property_of(request->properties[i]) == PROPERTY_RUNTIME) {
            attest_request_add(request, PROPERTY_STARTUP);
        }
    }
}

static enum exit_code attest_send(struct client_session *session, const char *word,
                                  const struct owned_vm *owned, struct attest_request *request,
                                  Tccp__AdminResponse **ret_response)
{
    Tccp__VmAttest attest = TCCP__VM_ATTEST__INIT;

    add_what_goes_along(request);
    attest.vm = protobuf_data(digest_view(&owned->id));
    attest.properties = request->properties;
    attest.n_properties = request->property_count;
    attest.nonce = protobuf_data(digest_view(&request->nonce));
    attest.wait = request->waits;
    return vm_ask(session, SESSION_READ, "check the VM's health", word, owned->status,
                  ADMIN_REQUEST(vm_attest, &attest), ret_response);
}

/* The answer to a request has a report for all that was asked for. */
static enum exit_code check_whole(const struct client_context *client,
                                  const struct attest_request *request,
                                  const struct health_reports *reports)
{
    bool is_whole = reports->file.count > 0;

    for (unsigned i = 0; i < request->property_count; i++) {
        is_whole &= health_reports_find(reports, request->properties[i]) < reports->file.count;
    }
    return is_whole ? EXIT_DONE
                    : client_fail(client, EXIT_UNTRUSTED, "",
                                  "cannot trust the answer: it lacks a report that was asked for");
}

enum exit_code client_health_attest(struct client_session *session, const char *word,
                                    struct attest_request request, struct verified_health *result)
{
    if (digest_is_zero(&request.nonce)) {
        entropy_fill(request.nonce.bytes, sizeof request.nonce.bytes);
    }
    CLIENT_TRY(vm_owner_open(session, word, &result->vm));
    if (!request.stops) {
        CLIENT_TRY(vm_wait_for_share(session, result->vm.status));
    }
    if (request.stops || request.period_s > 0) {
        CLIENT_TRY(subscribe(session, word, &result->vm, &request, &result->change));
    }
    if (!request.waits) {
        return result->change
                   ? EXIT_DONE
                   : attest_send(session, word, &result->vm, &request, &result->response);
    }
    vm_wait_patiently(session);
    CLIENT_TRY(attest_send(session, word, &result->vm, &request, &result->response));
    CLIENT_TRY(health_reports_take(session, &result->vm, result->response->vm_health,
                                   &request.nonce, &result->reports));
    return check_whole(session_context(session), &request, &result->reports);
}

enum exit_code client_health_get(struct client_session *session, const char *word,
                                 struct verified_health *result)
{
    Tccp__VmHealthGet get = TCCP__VM_HEALTH_GET__INIT;

    CLIENT_TRY(vm_owner_open(session, word, &result->vm));
    get.vm = protobuf_data(digest_view(&result->vm.id));
    CLIENT_TRY(vm_ask(session, SESSION_READ, "get the VM's health", word, result->vm.status,
                      ADMIN_REQUEST(vm_health_get, &get), &result->response));
    return health_reports_take(session, &result->vm, result->response->vm_health, NULL,
                               &result->reports);
}
