#include "appliance/host/answers.h"

#include "appliance/host/reconfigure.h"
#include "lib/appliance/host_access.h"
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/daemon/file.h"
#include "lib/perimeter/root.h"
#include "lib/transport/frame.h"

#include "proto/host.pb-c.h"

#include <stdio.h>
#include <string.h>

struct operator_call {
    struct host_machine *machine;
    const struct digest *caller;
    const Tccp__HostRequest *request;
    Tccp__HostReply reply;
    struct bytes *packed;
    char sentence[INIT_SENTENCE_SIZE];
};

static enum status reply_pack(struct operator_call *call)
{
    const enum status status = protobuf_pack(&call->reply.base, FRAME_SIZE_MAX, call->packed);

    /* The reply points into the handler's variables. */
    tccp__host_reply__init(&call->reply);
    return status;
}

static enum status decline(struct operator_call *call, enum status status, const char *sentence)
{
    (void)snprintf(call->sentence, sizeof call->sentence, "%s", sentence);
    return status;
}

static void facts_fill(const struct host_facts *facts, Tccp__HostState *state)
{
    static const char *const mirror_states[] = {[MIRROR_NONE] = "",
                                                [MIRROR_DEGRADED] = "degraded",
                                                [MIRROR_REBUILDING] = "rebuilding",
                                                [MIRROR_COMPLETE] = "complete"};

    state->mirror = protobuf_string(mirror_states[facts->init.mirror.state]);
    state->role = protobuf_string(image_role_name(facts->init.image.role));
    state->version = protobuf_string(facts->init.image.version);
    state->variant = protobuf_string(facts->init.image.variant);
    state->release = protobuf_string(facts->init.image.release);
    state->reset =
        protobuf_string(facts->init.reset_clears_memory ? "clears-memory" : "keeps-memory");
    state->epoch_min = facts->init.image.epoch_min;
    state->slot = facts->init.slot;
    state->trial_left_s = facts->init.trial_left_s;
    state->uptime_s = facts->uptime_s;
    state->now_s = facts->now_s;
    state->sector_size = facts->init.sector_size;
    state->drive_size = facts->init.drive_size;
    state->volume_mounted = facts->init.is_volume_mounted;
    state->volume_size = facts->volume_size;
    state->volume_free = facts->volume_free;
    state->serving = host_facts_show_service(facts);
    state->registration = facts->history.registration;
    state->sealed_manifest = facts->history.sealed_manifest;
    state->tpm_command_ms = facts->history.tpm_times.command_ms;
    state->tpm_quote_ms = facts->history.tpm_times.quote_ms;
    state->tpm_counter_ms = facts->history.tpm_times.counter_ms;
    state->tpm_ek_ms = facts->history.tpm_times.ek_ms;
}

static char **lines_list(struct inventory_list *list, char **pointers, size_t *ret_count)
{
    for (size_t i = 0; i < list->count; i++) {
        pointers[i] = list->lines[i];
    }
    *ret_count = list->count;
    return pointers;
}

static enum status status_answer(struct operator_call *call)
{
    struct host_machine *machine = call->machine;
    Tccp__HostState state = TCCP__HOST_STATE__INIT;
    struct setting_word name = host_settings_word(&machine->settings, SETTING_NAME, 0);
    struct setting_word words[HOST_ADDRESS_COUNT_MAX];
    char perimeter[PERIMETER_ID_TEXT_SIZE], *addresses[HOST_ADDRESS_COUNT_MAX];
    char *lines[3][INVENTORY_LINE_COUNT_MAX], *deviations[IMAGE_DEVIATION_COUNT_MAX];
    struct ip_text leased;
    struct host_diagnosis diagnosis;

    host_machine_observe(machine);
    diagnosis = host_diagnose(&machine->facts, call->request->number);
    perimeter_id_print(&machine->facts.init.image.perimeter_id, perimeter);
    facts_fill(&machine->facts, &state);
    state.name = name.text;
    state.code = protobuf_string(diagnosis.code);
    state.text = diagnosis.text;
    state.perimeter = perimeter;
    state.boot = protobuf_data(digest_view(&machine->boot));
    state.reboot_needed = machine->needs_reboot;
    state.addresses = addresses;
    leased = dhcp_lease_show(&machine->facts.init.lease);
    for (unsigned i = 0; i < machine->settings.counts[SETTING_ADDRESSES]; i++) {
        words[i] = host_settings_address(&machine->settings, i);
        addresses[state.n_addresses++] =
            *leased.text && strcmp(words[i].right, "dhcp") == 0 ? leased.text : words[i].right;
    }
    state.deviations = deviations;
    for (unsigned i = 0; i < machine->facts.init.image.deviation_count; i++) {
        deviations[state.n_deviations++] = machine->facts.init.image.deviations[i];
    }
    state.nics = lines_list(&machine->inventory.nics, lines[0], &state.n_nics);
    state.drives = lines_list(&machine->inventory.drives, lines[1], &state.n_drives);
    state.errors = lines_list(&machine->inventory.errors, lines[2], &state.n_errors);
    call->reply.state = &state;
    return reply_pack(call);
}

static enum status log_answer(struct operator_call *call)
{
    OWN(bytes) struct bytes buffer = {0};

    call->reply.number = call->request->number;
    call->reply.data =
        protobuf_data(host_machine_read_log(call->machine, &call->reply.number, &buffer));
    return reply_pack(call);
}

static enum status evidence_answer(struct operator_call *call)
{
#define X(name, field) HOST_EVIDENCE_DIRECTORY "/" name,
    static const char *const paths[] = {HOST_EVIDENCE_FILES(X)};
#undef X
    struct bytes files[ARRAY_SIZE(paths)] = {{0}};
    ProtobufCBinaryData parts[ARRAY_SIZE(paths)];
    enum status status =
        host_machine_ask(call->machine, INIT_EVIDENCE, (struct view){0}, NULL, call->sentence);

    for (size_t i = 0; i < ARRAY_SIZE(paths) && status == STATUS_OK; i++) {
        status =
            file_read(host_machine_path(call->machine, paths[i]).text, FRAME_SIZE_MAX, &files[i]);
        status = status == STATUS_NOT_FOUND ? STATUS_OK : status;
        parts[i] = protobuf_data(bytes_view(&files[i]));
    }
    if (status == STATUS_OK) {
        call->reply.evidence = parts;
        call->reply.n_evidence = ARRAY_SIZE(parts);
        status = reply_pack(call);
    }
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        bytes_free(&files[i]);
    }
    return status;
}

static enum status configuration_check(struct operator_call *call, struct host_settings *ret_wanted)
{
    const struct host_machine *machine = call->machine;
    struct setting_fault fault;
    const char *objection;

    if (machine->facts.init.trial_left_s > 0) {
        return decline(call, STATUS_BUSY,
                       "its image is on trial, and the previous one might not accept this file; "
                       "finish `tccpctl host update`, or go back with `tccpctl host reboot`");
    }
    if (host_settings_parse(protobuf_view(call->request->data), machine->facts.init.image.role,
                            ret_wanted, &fault) != STATUS_OK) {
        return decline(call, STATUS_MALFORMED, fault.text);
    }
    objection = reconfigure_objection(&machine->settings, ret_wanted, call->caller);
    if (objection) {
        return decline(call, STATUS_REFUSED, objection);
    }
    return host_machine_lacks_devices(machine, ret_wanted, call->sentence) ? STATUS_REFUSED
                                                                           : STATUS_OK;
}

static void changes_list(const struct host_machine *machine, const struct host_settings *wanted,
                         Tccp__HostChange *change)
{
    for (enum host_setting setting = 0; setting < SETTING_COUNT; setting++) {
        const struct setting_rule *rule = setting_rule_of(setting);

        if ((rule->flags & SETTING_INTERNAL) ||
            view_equal(machine->settings.entries[setting], wanted->entries[setting])) {
            continue;
        }
        change->changed[change->n_changed++] = protobuf_string(rule->name);
        /* init restarts the service only while the volume is locked. */
        if ((rule->flags & SETTING_AT_BOOT) ||
            (!(rule->flags & SETTING_AT_ONCE) && machine->facts.init.is_volume_mounted)) {
            change->after_reboot[change->n_after_reboot++] = protobuf_string(rule->name);
        }
    }
}

static enum status configure_answer(struct operator_call *call)
{
    struct host_machine *machine = call->machine;
    OWN(writer) struct writer record = writer_new(HOST_SETTINGS_SIZE_MAX);
    Tccp__HostChange change = TCCP__HOST_CHANGE__INIT;
    char *changed[SETTING_COUNT], *after_reboot[SETTING_COUNT];
    struct host_settings wanted;

    host_machine_observe(machine);
    TRY(configuration_check(call, &wanted));
    change.changed = changed;
    change.after_reboot = after_reboot;
    changes_list(machine, &wanted, &change);
    if (reconfigure_write(&machine->settings, &wanted, &machine->boot, &record)) {
        change.network_trial_s = machine->network_trial_s;
    }
    if (call->request->verb == TCCP__HOST_VERB__HOST_CONFIGURE && change.n_changed > 0) {
        TRY(host_machine_store(machine, &record, call->sentence));
        machine->needs_reboot |= change.n_after_reboot > 0;
    }
    call->reply.change = &change;
    return reply_pack(call);
}

static enum status forward(struct operator_call *call, enum init_request request)
{
    OWN(writer) struct writer payload = writer_new(INIT_PAYLOAD_SIZE_MAX);
    OWN(bytes) struct bytes reply = {0};

    if (request == INIT_SLOT_WRITE || request == INIT_SLOT_TRY) {
        writer_u64(&payload, call->request->number);
        writer_view(&payload, protobuf_view(call->request->data));
    }
    TRY(payload.status);
    TRY(host_machine_ask(call->machine, request, (struct view){payload.data, payload.size}, &reply,
                         call->sentence));
    call->reply.data = protobuf_data(bytes_view(&reply));
    return reply_pack(call);
}

/* A verb without a handler is passed on to init. One with an action is logged with its caller. */
static const struct {
    enum status (*handle)(struct operator_call *call);
    enum init_request request;
    const char *action;
} verbs[] = {
    [TCCP__HOST_VERB__HOST_STATUS] = {.handle = status_answer},
    [TCCP__HOST_VERB__HOST_LOG] = {.handle = log_answer},
    [TCCP__HOST_VERB__HOST_IDENTITY] = {.request = INIT_IDENTITY},
    [TCCP__HOST_VERB__HOST_EVIDENCE] = {.handle = evidence_answer},
    [TCCP__HOST_VERB__HOST_PREVIEW] = {.handle = configure_answer},
    [TCCP__HOST_VERB__HOST_CONFIGURE] = {.handle = configure_answer, .action = "configure"},
    [TCCP__HOST_VERB__HOST_SLOT_WRITE] = {.request = INIT_SLOT_WRITE},
    [TCCP__HOST_VERB__HOST_SLOT_TRY] = {.request = INIT_SLOT_TRY, .action = "try-image"},
    [TCCP__HOST_VERB__HOST_SLOT_KEEP] = {.request = INIT_SLOT_KEEP, .action = "keep-image"},
    [TCCP__HOST_VERB__HOST_REBOOT] = {.request = INIT_REBOOT, .action = "reboot"},
    [TCCP__HOST_VERB__HOST_POWEROFF] = {.request = INIT_POWEROFF, .action = "poweroff"},
    [TCCP__HOST_VERB__HOST_WIPE] = {.request = INIT_WIPE, .action = "wipe"},
};

static enum status dispatch(struct operator_call *call)
{
    const size_t verb = (size_t)call->request->verb;

    if (verb >= ARRAY_SIZE(verbs)) {
        return decline(call, STATUS_UNSUPPORTED, "its image is too old for this request");
    }
    if (verb != TCCP__HOST_VERB__HOST_STATUS &&
        !view_equal(protobuf_view(call->request->boot), digest_view(&call->machine->boot))) {
        return decline(call, STATUS_CONFLICT, "it has rebooted meanwhile; repeat the command");
    }
    if (verbs[verb].action) {
        log_event(LOG_NOTICE, "operator-request", "action=%s key=%s", verbs[verb].action,
                  hex_short(digest_view(call->caller)).text);
    }
    return verbs[verb].handle ? verbs[verb].handle(call) : forward(call, verbs[verb].request);
}

enum status host_reply_pack_status(enum status status, const char *sentence,
                                   struct bytes *ret_reply)
{
    Tccp__HostReply reply = TCCP__HOST_REPLY__INIT;

    reply.status = status;
    reply.error = protobuf_string(*sentence ? sentence : status_text(status));
    return protobuf_pack(&reply.base, FRAME_SIZE_MAX, ret_reply);
}

enum status host_request_answer(struct host_machine *machine, const struct digest *caller,
                                struct view frame, struct bytes *ret_reply)
{
    Tccp__HostRequest *request = (Tccp__HostRequest *)protobuf_unpack_within(
        &tccp__host_request__descriptor, frame, FRAME_SIZE_MAX, 2 * (size_t)FRAME_SIZE_MAX);
    struct operator_call call = {machine, caller, request, TCCP__HOST_REPLY__INIT, ret_reply, ""};
    const enum status status = request ? dispatch(&call) : STATUS_MALFORMED;

    tccp__host_request__free_unpacked(request, NULL);
    /* A frame cannot be empty, so a plain success says "ok". */
    if (status == STATUS_OK && ret_reply->size > 0) {
        return STATUS_OK;
    }
    bytes_free(ret_reply);
    return host_reply_pack_status(status, call.sentence, ret_reply);
}
