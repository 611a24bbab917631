/* bench/commit's load on a coordinator (bench/meter.h): audit notes, numbered in one session. */
#include "bench/meter.h"

#include "lib/base/envelope.h"
#include "lib/transport/connection.h"
#include "proto/admin.pb-c.h"
#include "tests/support/transport/credentials.h"

#include <string.h>
#include <uv.h>

struct load {
    struct meter meter;
    struct connection *connection;
    char note[METER_VALUE_SIZE + 1];
    uint64_t session, number;
};

static void request_send(struct load *load, Tccp__AdminRequest *request)
{
    OWN(bytes) struct bytes bytes = {0};

    if (envelope_pack(&request->base, FRAME_SIZE_MAX, &bytes) != STATUS_OK ||
        connection_send(load->connection, bytes_view(&bytes)) != STATUS_OK) {
        meter_fail("a request", "cannot be sent");
    }
}

static void note_send(struct load *load, size_t slot)
{
    Tccp__RequestId id = TCCP__REQUEST_ID__INIT;
    Tccp__AuditNote note = TCCP__AUDIT_NOTE__INIT;
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;

    id.session = load->session;
    id.number = ++load->number;
    note.text = load->note;
    request.tag = slot;
    request.id = &id;
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_AUDIT_NOTE;
    request.audit_note = &note;
    meter_called(&load->meter, slot);
    request_send(load, &request);
}

static void on_open(struct connection *connection, void *argument,
                    const struct connection_peer *peer)
{
    Tccp__SessionOpen open = TCCP__SESSION_OPEN__INIT;
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;

    (void)connection, (void)peer;
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_SESSION_OPEN;
    request.session_open = &open;
    request_send(argument, &request);
}

static void on_frame(struct connection *connection, void *argument, struct view frame)
{
    struct load *load = argument;
    Tccp__AdminResponse *response = (Tccp__AdminResponse *)envelope_unpack(
        &tccp__admin_response__descriptor, frame, FRAME_SIZE_MAX);

    (void)connection;
    if (response && response->kind_case == TCCP__ADMIN_RESPONSE__KIND_DONE) {
        meter_answered(&load->meter, response->tag);
        note_send(load, response->tag);
    } else if (response && response->kind_case == TCCP__ADMIN_RESPONSE__KIND_SESSION_OPENED) {
        load->session = response->session_opened->session;
        for (size_t slot = 0; slot < load->meter.outstanding; slot++) {
            note_send(load, slot);
        }
    } else if (response && response->kind_case == TCCP__ADMIN_RESPONSE__KIND_FAILURE) {
        meter_fail(response->failure->reason, response->failure->detail);
    } else {
        meter_fail("an answer", "is of no known kind");
    }
    envelope_free(&response->base);
}

static void on_close(struct connection *connection, void *argument, enum status reason,
                     const char *detail)
{
    (void)connection, (void)argument;
    meter_fail(status_text(reason), detail);
}

int main(int argc, char **argv)
{
    static struct load load;
    struct credentials credentials;
    struct dial_config dial;

    meter_open(&load.meter, argc, argv);
    memset(load.note, 'n', METER_VALUE_SIZE);
    credentials = credentials_load(load.meter.identity);
    dial = (struct dial_config){
        .loop = uv_default_loop(),
        .address = load.meter.address,
        .tls = credentials_context(&credentials, TLS_CLIENT, "tccp-admin/1", NULL),
        .callbacks = {on_open, on_frame, NULL, on_close},
        .argument = &load,
    };
    if (connection_dial(&dial, &load.connection) != STATUS_OK) {
        meter_fail("cannot connect", load.meter.address);
    }
    return uv_run(dial.loop, UV_RUN_DEFAULT);
}
