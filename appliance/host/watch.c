#include "appliance/host/watch.h"

#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/transport/connection.h"
#include "lib/transport/timer.h"

#include <string.h>

enum {
    /* A problem is repeated, because the services' own lines push it off the screen. */
    REPEAT_S = 60,
    TICK_MS = 1000,
    SERVING_TICK_MS = 3000,
    MEMBER_PATIENCE_MS = 10000,
};

/* --- tcd's status --- */

static void member_status_set(struct machine_watch *watch, Tccp__AdminResponse *response)
{
    tccp__admin_response__free_unpacked(watch->member_status, NULL);
    watch->member_status = response;
    watch->machine->facts.member =
        response && response->kind_case == TCCP__ADMIN_RESPONSE__KIND_STATUS ? response->status
                                                                             : NULL;
}

static void on_open(struct connection *connection, UNUSED void *argument,
                    UNUSED const struct connection_peer *peer)
{
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__StatusRequest status = TCCP__STATUS_REQUEST__INIT;
    OWN(bytes) struct bytes frame = {0};

    request.tag = 1;
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_STATUS;
    request.status = &status;
    if (protobuf_pack(&request.base, FRAME_SIZE_MAX, &frame) != STATUS_OK ||
        connection_send(connection, bytes_view(&frame)) != STATUS_OK) {
        connection_abort(connection, STATUS_IO, "the request could not be sent");
    }
}

static void on_frame(struct connection *connection, void *argument, struct view frame)
{
    member_status_set(argument, (Tccp__AdminResponse *)protobuf_unpack(
                                    &tccp__admin_response__descriptor, frame, FRAME_SIZE_MAX));
    connection_close(connection);
}

static void on_close(UNUSED struct connection *connection, void *argument, enum status reason,
                     UNUSED const char *detail)
{
    struct machine_watch *watch = argument;

    watch->member = NULL;
    if (reason != STATUS_OK) {
        member_status_set(watch, NULL);
    }
}

static void member_ask(struct machine_watch *watch)
{
    const struct dial_config config = {
        .loop = watch->loop,
        .address = watch->member_address,
        .limits = {.idle_timeout_ms = MEMBER_PATIENCE_MS, .frame_size_max = FRAME_SIZE_MAX},
        .callbacks = {on_open, on_frame, NULL, on_close},
        .argument = watch,
    };

    if (!watch->member && connection_dial(&config, &watch->member) != STATUS_OK) {
        on_close(NULL, watch, STATUS_IO, "");
    }
}

/* --- the console --- */

/* Someone at the machine can compare this with the entry that goes into the manifest. */
static void identity_log(const struct host_machine *machine)
{
    static const char mark[] = " ek = ";
    OWN(bytes) struct bytes entry = {0};
    const char *ek;

    if (host_machine_ask(machine, INIT_IDENTITY, (struct view){0}, &entry, NULL) != STATUS_OK ||
        entry.size == 0) {
        return;
    }
    entry.data[entry.size - 1] = '\0';
    ek = strstr((const char *)entry.data, mark);
    if (ek) {
        ek += strlen(mark);
        log_event(LOG_NOTICE, "identity", "ek=%.*s", (int)strcspn(ek, " \n"), ek);
    }
}

/* Someone who cannot reach the host sees here which NIC has the cable. */
static void devices_log(const char *event, const struct inventory_list *list, struct digest *logged)
{
    struct sha256 hash;
    struct digest now;

    sha256_init(&hash);
    for (size_t i = 0; i < list->count; i++) {
        sha256_update(&hash, view_string(list->lines[i]));
    }
    now = sha256_final(&hash);
    for (size_t i = 0; !digest_equal(&now, logged) && i < list->count; i++) {
        log_event(LOG_NOTICE, event, "text=\"%s\"", list->lines[i]);
    }
    *logged = now;
}

static void diagnosis_log(struct machine_watch *watch)
{
    const struct host_facts *facts = &watch->machine->facts;
    const struct host_diagnosis diagnosis = host_diagnose(facts, 0);
    const bool is_well =
        strcmp(diagnosis.code, "ok") == 0 || strcmp(diagnosis.code, "starting") == 0;
    const bool is_due = strcmp(diagnosis.code, watch->logged_code) != 0 ||
                        (!is_well && facts->uptime_s - watch->logged_s >= REPEAT_S);

    if (is_due && strcmp(diagnosis.code, "wrong-network") == 0) {
        watch->logged_nics = (struct digest){{0}};
    }
    devices_log("nic", &watch->machine->inventory.nics, &watch->logged_nics);
    devices_log("drive", &watch->machine->inventory.drives, &watch->logged_drives);
    if (is_due) {
        log_event(is_well ? LOG_NOTICE : LOG_WARNING, "diagnosis", "code=%s text=\"%s\"",
                  diagnosis.code, diagnosis.text);
        watch->logged_code = diagnosis.code;
        watch->logged_s = facts->uptime_s;
    }
    /* This occupies the TPM, so a host that is in the manifest does without it. */
    if (!watch->has_logged_identity && (facts->init.service == SERVICE_UNCONFIGURED ||
                                        facts->history.refusal == REFUSAL_EK_NOT_IN_MANIFEST)) {
        watch->has_logged_identity = true;
        identity_log(watch->machine);
    }
}

static void on_tick(void *argument)
{
    struct machine_watch *watch = argument;
    struct host_machine *machine = watch->machine;

    host_machine_observe(machine);
    diagnosis_log(watch);
    if (machine->facts.init.image.role == IMAGE_MEMBER) {
        member_ask(watch);
    }
    if (machine->facts.uptime_s - watch->started_s >= machine->network_trial_s) {
        host_machine_end_network_trial(machine, true);
    }
    timer_start(watch->timer, host_facts_show_service(&machine->facts) ? SERVING_TICK_MS : TICK_MS);
}

enum status machine_watch_open(struct machine_watch *watch)
{
    TRY(timer_new(watch->loop, on_tick, watch, &watch->timer));
    watch->logged_code = "";
    watch->started_s = time_boot_ms() / 1000;
    timer_start(watch->timer, 0);
    return STATUS_OK;
}

void machine_watch_close(struct machine_watch *watch)
{
    timer_free(TAKE(watch->timer));
    if (watch->member) {
        connection_disown(watch->member);
        connection_abort(TAKE(watch->member), STATUS_OK, "stopping");
    }
    member_status_set(watch, NULL);
}
