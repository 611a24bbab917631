/* launcher_request_encode() of nodeagent/launcher/message.h. Only the agent calls it, so it is no
 * part of the launcher's program. */
#include "nodeagent/launcher/message.h"

static void encode_setup(struct writer *writer, const struct guest_machine *machine)
{
    ASSERT(machine->card_count <= GUEST_CARD_COUNT_MAX);
    writer_u8(writer, (uint8_t)machine->platform.firmware);
    writer_u8(writer, (uint8_t)machine->platform.cpu);
    writer_u8(writer, (uint8_t)machine->platform.board);
    writer_u8(writer, (uint8_t)machine->card_count);
    for (unsigned i = 0; i < machine->card_count; i++) {
        writer_view(writer, (struct view){machine->cards[i].mac, MAC_SIZE});
        writer_u16(writer, machine->cards[i].mtu);
    }
    if (machine->version > GUEST_VERSION_SETUP) {
        writer_u8(writer, (uint8_t)machine->version);
    }
    if (guest_format_has(machine->version, FEATURE_OPTIONS)) {
        writer_u32(writer, machine->options);
    }
}

enum status launcher_request_encode(const struct launcher_request *request,
                                    struct bytes *ret_message)
{
    OWN(writer) struct writer writer = writer_new(LAUNCHER_MESSAGE_SIZE_MAX);
    const struct guest_machine *machine = &request->machine;

    writer_u8(&writer, (uint8_t)request->kind);
    writer_u32(&writer, request->tag);
    switch (request->kind) {
    case LAUNCHER_TRUST:
    case LAUNCHER_GRANT:
        writer_sized32(&writer, request->payload);
        break;
    case LAUNCHER_LEASE:
        writer_u64(&writer, request->registration);
        writer_u64(&writer, request->renewed_ms);
        break;
    case LAUNCHER_START:
        writer_view(&writer, digest_view(&request->vm));
        writer_u64(&writer, request->generation);
        writer_u32(&writer, request->prepare_ms);
        writer_u32(&writer, machine->memory_mib);
        writer_u16(&writer, machine->vcpus);
        writer_u8(&writer,
                  (uint8_t)((request->is_incoming ? START_FLAG_INCOMING : 0) |
                            (request->has_disk ? START_FLAG_DISK : 0) |
                            (request->cpu_flags.size > 0 ? START_FLAG_CPU : 0) |
                            (machine->has_kernel ? START_FLAG_KERNEL : 0) |
                            (machine->options & MACHINE_VTPM ? START_FLAG_TPM : 0) |
                            (machine->has_token_port ? START_FLAG_TOKEN_PORT : 0) |
                            (guest_machine_has_setup(machine) ? START_FLAG_SETUP : 0) |
                            (machine->version > GUEST_VERSION_SETUP ? START_FLAG_VERSION : 0)));
        writer_sized16(&writer, machine->command_line);
        if (guest_machine_has_setup(machine)) {
            encode_setup(&writer, machine);
        }
        if (request->cpu_flags.size > 0) {
            writer_sized16(&writer, request->cpu_flags);
        }
        break;
    case LAUNCHER_SETTLE:
    case LAUNCHER_FREEZE:
    case LAUNCHER_DESTROY:
    case LAUNCHER_INSPECT:
    case LAUNCHER_MONITOR:
    case LAUNCHER_TOKEN_PORT:
    case LAUNCHER_KEEP_DISK:
        writer_view(&writer, digest_view(&request->vm));
        break;
    case LAUNCHER_PROLONG:
        writer_view(&writer, digest_view(&request->vm));
        writer_u32(&writer, request->prepare_ms);
        break;
    case LAUNCHER_SWITCHES:
        writer_u32(&writer, request->index);
        break;
    case LAUNCHER_LIST:
        if (request->knows_setup) {
            writer_u8(&writer, GUEST_VERSION_SETUP);
        }
        break;
    }
    return writer_take(&writer, ret_message);
}
