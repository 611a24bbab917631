/* An owner's end of the relay of consoles. */
#include "tcd/admin/admin_call.h"

#include "lib/base/protobuf.h"

/* Its client pings every second. One that vanished must not hold a VM's channels for minutes. */
enum { CONSOLE_IDLE_TIMEOUT_MS = 20000 };

static void send_to_user(void *argument, const struct console_frame *frame)
{
    struct admin_session *session = argument;
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__ConsoleFrame message = console_frame_message(frame);
    OWN(bytes) struct bytes bytes = {0};

    response.tag = session->console_tag;
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_CONSOLE;
    response.console = &message;
    if (protobuf_pack(&response.base, FRAME_SIZE_MAX, &bytes) != STATUS_OK ||
        connection_send(session->connection, bytes_view(&bytes)) != STATUS_OK) {
        connection_abort(session->connection, STATUS_IO, "a console's frame could not be sent");
    }
}

static enum status take_frame(struct admin_session *session, const Tccp__AdminRequest *request,
                              struct refusal *ret_refusal)
{
    struct console_frame frame;

    if (!consensus_leads(session->admin->consensus)) {
        return STATUS_NOT_LEADER;
    }
    TRY(console_frame_read(request->console, &frame));
    if (!session->console.send) {
        session->console = (struct console_user){
            .key_id = session->key_id, .send = send_to_user, .argument = session};
        connection_set_idle_timeout(session->connection, CONSOLE_IDLE_TIMEOUT_MS);
    }
    session->console_tag = request->tag;
    return console_relay_from_user(session->admin->console_relay, &session->console, &frame,
                                   time_boot_ms(), ret_refusal);
}

void admin_console(struct admin_call *call)
{
    struct refusal refusal = {0};
    const enum status status = take_frame(call->session, call->request, &refusal);

    if (status == STATUS_OK) {
        admin_end(call);
    } else {
        admin_refuse_or_fail(call, status, &refusal);
    }
}
