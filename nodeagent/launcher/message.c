#include "nodeagent/launcher/message.h"

#include <string.h>

static const char *const state_names[GUEST_STATE_COUNT] = {
    [GUEST_PREPARING] = "preparing", [GUEST_RUNNING] = "running", [GUEST_SETTLING] = "settling",
    [GUEST_FROZEN] = "frozen",       [GUEST_STOPPED] = "stopped", [GUEST_KILLED] = "killed",
};

const char *guest_state_name(enum guest_state state)
{
    return state < GUEST_STATE_COUNT ? state_names[state] : "unknown";
}

unsigned launcher_request_fd_count(const struct launcher_request *request)
{
    const struct guest_machine *machine = &request->machine;

    if (request->kind != LAUNCHER_START) {
        return 0;
    }
    return (machine->has_kernel ? 2U : 0) +
           (guest_machine_has_setup(machine) ? 1 + machine->card_count : 0);
}

static struct digest read_digest(struct reader *reader)
{
    struct digest digest;

    reader_copy(reader, digest.bytes, sizeof digest.bytes);
    return digest;
}

/* --- requests --- */

static void parse_setup(struct reader *reader, struct guest_machine *machine)
{
    machine->version = GUEST_VERSION_SETUP;
    machine->platform.firmware = (enum guest_firmware)reader_u8(reader);
    machine->platform.cpu = (enum cpu_level)reader_u8(reader);
    machine->platform.board = (enum board_type)reader_u8(reader);
    machine->card_count = reader_u8(reader);
    for (unsigned i = 0; i < machine->card_count && i < GUEST_CARD_COUNT_MAX; i++) {
        reader_copy(reader, machine->cards[i].mac, MAC_SIZE);
        machine->cards[i].mtu = reader_u16(reader);
    }
}

/* They become part of -cpu, where they may only switch something on or off, and not set a value. */
static bool cpu_flags_are_valid(struct view flags)
{
    const char *allowed = ",";

    for (size_t i = 0; i < flags.size; i++) {
        if (flags.data[i] == '\0' || !strchr(allowed, flags.data[i])) {
            return false;
        }
        allowed = flags.data[i] == ',' ? "+-" : "abcdefghijklmnopqrstuvwxyz0123456789-._,";
    }
    return flags.size > 0;
}

static void parse_start(struct reader *reader, struct launcher_request *request)
{
    struct guest_machine *machine = &request->machine;
    uint8_t flags;

    request->vm = read_digest(reader);
    request->generation = reader_u64(reader);
    request->prepare_ms = reader_u32(reader);
    machine->memory_mib = reader_u32(reader);
    machine->vcpus = reader_u16(reader);
    flags = reader_u8(reader);
    machine->command_line = reader_sized16(reader, GUEST_COMMAND_LINE_SIZE_MAX);
    request->is_incoming = flags & START_FLAG_INCOMING;
    request->has_disk = flags & START_FLAG_DISK;
    machine->has_kernel = flags & START_FLAG_KERNEL;
    machine->has_token_port = flags & START_FLAG_TOKEN_PORT;
    machine->options = flags & START_FLAG_TPM ? MACHINE_VTPM : 0;
    machine->version = GUEST_VERSION_FIRST;
    if (flags & START_FLAG_SETUP) {
        parse_setup(reader, machine);
    }
    if (flags & START_FLAG_VERSION) {
        machine->version = reader_u8(reader);
        reader_require(reader,
                       (flags & START_FLAG_SETUP) && machine->version > GUEST_VERSION_SETUP);
    }
    if (guest_format_has(machine->version, FEATURE_OPTIONS)) {
        machine->options = reader_u32(reader);
        reader_require(reader, !(machine->options & MACHINE_VTPM) == !(flags & START_FLAG_TPM));
    }
    if (flags & START_FLAG_CPU) {
        request->cpu_flags = reader_sized16(reader, CPU_FLAGS_SIZE_MAX);
        reader_require(reader, request->is_incoming && cpu_flags_are_valid(request->cpu_flags));
    }
    reader_require(reader, !request->has_disk || (flags & START_FLAG_SETUP));
    reader_require(reader, !(flags & START_FLAG_TPM) || request->has_disk);
    reader_require(reader, request->generation > 0 && request->prepare_ms > 0);
    reader_require(reader, guest_machine_is_served(machine));
    reader_require(reader, machine->has_kernel || machine->command_line.size == 0);
    /* It becomes an argument: no byte may end it early. */
    reader_require(reader, !machine->command_line.size || !memchr(machine->command_line.data, '\0',
                                                                  machine->command_line.size));
}

enum status launcher_request_parse(struct view message, struct launcher_request *ret_request)
{
    struct reader reader = reader_of(message);
    struct launcher_request request = {0};
    uint8_t kind = reader_u8(&reader);

    reader_require(&reader, message.size <= LAUNCHER_MESSAGE_SIZE_MAX);
    reader_require(&reader, kind >= LAUNCHER_TRUST && kind <= LAUNCHER_TOKEN_PORT);
    request.tag = reader_u32(&reader);
    if (reader.bad) {
        return STATUS_MALFORMED;
    }
    request.kind = (enum launcher_request_kind)kind;
    switch (request.kind) {
    case LAUNCHER_TRUST:
        request.payload = reader_sized32(&reader, CA_CERTIFICATE_SIZE_MAX);
        break;
    case LAUNCHER_LEASE:
        request.registration = reader_u64(&reader);
        request.renewed_ms = reader_u64(&reader);
        break;
    case LAUNCHER_START:
        parse_start(&reader, &request);
        break;
    case LAUNCHER_GRANT:
        request.payload = reader_sized32(&reader, GRANT_SIZE_MAX);
        break;
    case LAUNCHER_SETTLE:
    case LAUNCHER_FREEZE:
    case LAUNCHER_DESTROY:
    case LAUNCHER_INSPECT:
    case LAUNCHER_MONITOR:
    case LAUNCHER_TOKEN_PORT:
    case LAUNCHER_KEEP_DISK:
        request.vm = read_digest(&reader);
        break;
    case LAUNCHER_PROLONG:
        request.vm = read_digest(&reader);
        request.prepare_ms = reader_u32(&reader);
        break;
    case LAUNCHER_SWITCHES:
        request.index = reader_u32(&reader);
        break;
    case LAUNCHER_LIST:
        request.knows_setup = !reader_done(&reader);
        reader_require(&reader, !request.knows_setup || reader_u8(&reader) == GUEST_VERSION_SETUP);
        break;
    }
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    *ret_request = request;
    return STATUS_OK;
}

/* --- notices --- */

enum status launcher_notice_encode(const struct launcher_notice *notice, struct bytes *ret_message)
{
    OWN(writer) struct writer writer = writer_new(LAUNCHER_MESSAGE_SIZE_MAX);

    writer_u8(&writer, (uint8_t)notice->kind);
    writer_u32(&writer, notice->tag);
    if (notice->kind == LAUNCHER_ANSWER) {
        writer_u8(&writer, (uint8_t)notice->status);
        writer_sized16(&writer, view_string(refusal_name(notice->refusal.code)));
        writer_sized16(&writer, view_string(notice->refusal.detail));
    } else {
        writer_view(&writer, digest_view(&notice->vm));
        writer_u64(&writer, notice->generation);
        writer_u64(&writer, notice->registration);
    }
    switch (notice->kind) {
    case LAUNCHER_ANSWER:
        if (notice->reset_count != 0) {
            writer_u64(&writer, notice->reset_count);
        }
        break;
    case LAUNCHER_INVENTORY:
        writer_u8(&writer, (uint8_t)notice->state);
        writer_u64(&writer, notice->deadline_ms);
        writer_u32(&writer, notice->memory_mib);
        writer_u8(&writer, notice->has_run);
        break;
    case LAUNCHER_STATE:
        writer_u8(&writer, (uint8_t)notice->state);
        break;
    case LAUNCHER_GONE:
        writer_u8(&writer, notice->was_killed);
        writer_sized16(&writer, view_string(notice->detail));
        break;
    }
    return writer_take(&writer, ret_message);
}
