/* Commands to and from their bytes, by the layouts of schema.c, and what holds between fields. */
#include "tcd/core/codec/command.h"

#include "lib/base/cpu_description.h"
#include "lib/base/envelope.h"
#include "lib/protocol/types/second_disk_name.h"
#include "tcd/core/cluster/documents.h"
#include "tcd/core/codec/fields.h"
#include "tcd/core/codec/level.h"
#include "tcd/core/codec/schema.h"
#include "tcd/core/net/networks.h"
#include "tcd/core/tenant/owner_lists.h"

#include <stdlib.h>

static enum status successions_read(struct perimeter_change *change, bool *ret_has_id)
{
    for (unsigned i = 0; i < change->succession_count; i++) {
        struct succession_facts facts;

        TRY(succession_facts_parse(change->successions[i], &facts));
        if (i > 0 && (facts.number != change->succession_number + 1 ||
                      !digest_equal(&facts.perimeter_id, &change->perimeter_id))) {
            return STATUS_MALFORMED;
        }
        change->succession_number = facts.number;
        change->perimeter_id = facts.perimeter_id;
        *ret_has_id = true;
    }
    return STATUS_OK;
}

/* All documents of one change are of one perimeter. */
static enum status same_perimeter(struct perimeter_change *change, const struct digest *id,
                                  bool *has_id)
{
    if (*has_id && !digest_equal(&change->perimeter_id, id)) {
        return STATUS_MALFORMED;
    }
    change->perimeter_id = *id;
    *has_id = true;
    return STATUS_OK;
}

static enum status documents_read(struct perimeter_change *change)
{
    bool has_id = false;

    TRY(successions_read(change, &has_id));
    if (change->manifest.size > 0) {
        TRY(manifest_facts_parse(change->manifest, &change->manifest_facts));
        TRY(same_perimeter(change, &change->manifest_facts->perimeter_id, &has_id));
    }
    if (change->endorsement.size > 0) {
        change->endorsement_facts = calloc(1, sizeof *change->endorsement_facts);
        if (!change->endorsement_facts) {
            return STATUS_NO_MEMORY;
        }
        TRY(endorsement_facts_parse(change->endorsement, change->endorsement_facts));
        TRY(same_perimeter(change, &change->endorsement_facts->perimeter_id, &has_id));
    }
    if (change->closed_members.size > 0) {
        struct digest id;

        TRY(closed_members_perimeter(change->closed_members, &id));
        TRY(same_perimeter(change, &id, &has_id));
    }
    if (change->strict.size > 0) {
        struct strict_facts facts;

        TRY(strict_facts_parse(change->strict, &facts));
        TRY(same_perimeter(change, &facts.perimeter_id, &has_id));
        change->strict_epoch = facts.epoch;
        change->strict_has_lapsed = facts.has_lapsed;
    }
    return STATUS_OK;
}

static bool chunk_lies_in_its_set(const struct command *command)
{
    uint64_t size = command->reference_chunk.size, offset = command->reference_chunk.offset;

    return offset <= size && command->reference_chunk.data.size <= size - offset;
}

static bool new_disks_are_possible(const struct command *launch)
{
    const struct guest_traits *traits = &launch->launch_authorized.guest.traits;

    for (unsigned i = 0; i < launch->launch_authorized.disk_count; i++) {
        const struct new_disk *disk = &launch->launch_authorized.disks[i];

        if (!traits->disk_lasts || !traits->image_has_disks || digest_is_zero(&disk->id) ||
            !second_disk_name_is_valid(disk->name.text) || !disk_size_is_good(disk->size)) {
            return false;
        }
    }
    return true;
}

static bool launch_is_possible(const struct command *command)
{
    const struct guest_launch *guest = &command->launch_authorized.guest;

    return !launch_policy_contradiction(&command->launch_authorized.policy) &&
           guest_platform_is_valid(&guest->traits.platform) && new_disks_are_possible(command) &&
           guest_traits_options_are_valid(&guest->traits) &&
           (!guest->traits.disk_lasts || disk_size_is_good(guest->traits.disk_size)) &&
           (guest_launch_is_present(guest) ||
            (command->launch_authorized.request.size <= LAUNCH_REQUEST_SIZE_MAX &&
             health_policy_is_empty(&command->launch_authorized.policy.health)));
}

/* For the few kinds of which a layout cannot say all. */
static enum status body_finish(struct command *command)
{
    struct perimeter_change *change = &command->manifest_applied;

    switch ((int)command->kind) {
    case COMMAND_MANIFEST_APPLIED:
        TRY(malformed_unless(change->succession_count == 0 && change->manifest.size > 0));
        return documents_read(change);
    case COMMAND_ENDORSEMENT_APPLIED:
        TRY(malformed_unless(change->succession_count == 0 && change->manifest.size == 0 &&
                             (change->endorsement.size > 0 || change->closed_members.size > 0 ||
                              change->strict.size > 0)));
        return documents_read(change);
    case COMMAND_SUCCESSION_APPLIED:
        TRY(malformed_unless(change->succession_count > 0));
        return documents_read(change);
    case COMMAND_REFERENCE_CHUNK:
        return malformed_unless(chunk_lies_in_its_set(command));
    case COMMAND_LEVEL_RAISED:
        return command->level_raised.level <= LEVEL_LATEST ? STATUS_OK : STATUS_UNSUPPORTED;
    case COMMAND_HOST_REPORTED:
        return malformed_unless(field_is_storage(command->host_reported.storage) &&
                                (command->host_reported.cpu.description.size == 0 ||
                                 cpu_description_is_valid(command->host_reported.cpu.description)));
    case COMMAND_VM_CPU_REPORTED:
        return malformed_unless(cpu_description_is_valid(command->vm.cpu));
    case COMMAND_LAUNCH_AUTHORIZED:
        return malformed_unless(launch_is_possible(command));
    case COMMAND_POLICY_CHANGED:
        return malformed_unless(!launch_policy_contradiction(&command->policy_changed.policy));
    case COMMAND_DISK_ADDED:
        return malformed_unless(second_disk_name_is_valid(command->vm.disk_name.text) &&
                                !digest_is_zero(&command->vm.disk_id) &&
                                owner_list_fits(command->vm.owner_list, &command->vm.disk_id));
    case COMMAND_DISK_FOUND:
        return malformed_unless(
            owner_list_fits(command->disk_found.owner_list, &command->disk_found.id));
    case COMMAND_OWNERS_CHANGED:
        return owner_table_of_list(command->owners_changed.list,
                                   &(struct owner_table){.number = 0});
    case COMMAND_NETWORK_ADDED:
        return malformed_unless(network_settings_check(&command->network_added, NULL) == STATUS_OK);
    }
    return STATUS_OK;
}

/* The fields of a oneof are a union: any of them is the place of all. */
static ProtobufCMessage **body_of(Tccp__Log__Command *message)
{
    return (ProtobufCMessage **)&message->perimeter_adopted;
}

static enum status body_read(Tccp__Log__Command *message, struct command *command)
{
    for (enum command_kind kind = 0; kind < COMMAND_KIND_COUNT; kind++) {
        if (command_bodies[kind].field == message->kind_case) {
            command->kind = kind;
            TRY(layout_read(command_bodies[kind].layout(), *body_of(message), command));
            return body_finish(command);
        }
    }
    return STATUS_UNSUPPORTED;
}

enum status command_unpack(struct view bytes, struct unpacked_command *ret_unpacked)
{
    ProtobufCMessage *message;

    if (bytes.size > COMMAND_SIZE_MAX) {
        return STATUS_TOO_LARGE;
    }
    message = envelope_unpack(&tccp__log__command__descriptor, bytes, COMMAND_SIZE_MAX);
    if (!message) {
        return STATUS_MALFORMED;
    }
    *ret_unpacked = (struct unpacked_command){message, sha256(bytes), message_level(message)};
    return STATUS_OK;
}

enum status command_read(const struct unpacked_command *unpacked, struct command *command)
{
    command->digest = unpacked->digest;
    command->kind = COMMAND_KIND_COUNT;
    command->level = unpacked->level;
    if (command->level == 0) {
        return STATUS_UNSUPPORTED;
    }
    TRY(layout_read(command_layout(), unpacked->message, command));
    TRY(malformed_unless((command->session == 0) == (command->number == 0)));
    return body_read(unpacked->message, command);
}

enum status command_decode(struct view bytes, struct command **ret_command)
{
    OWN(unpacked_command) struct unpacked_command unpacked = {0};
    OWN(command) struct command *command = NULL;

    TRY(command_unpack(bytes, &unpacked));
    command = calloc(1, sizeof *command);
    if (!command) {
        return STATUS_NO_MEMORY;
    }
    TRY(command_read(&unpacked, command));
    command->message = TAKE(unpacked.message);
    *ret_command = TAKE(command);
    return STATUS_OK;
}

void unpacked_command_cleanup(struct unpacked_command *unpacked)
{
    envelope_free(TAKE(unpacked->message));
}

enum status command_encode(const struct command *command, struct bytes *ret_bytes)
{
    Tccp__Log__Command message = TCCP__LOG__COMMAND__INIT;
    OWN(draft) struct draft draft = {0};
    const struct command_body *body;

    ASSERT(command->kind < COMMAND_KIND_COUNT);
    body = &command_bodies[command->kind];
    message.kind_case = body->field;
    TRY(layout_write(command_layout(), command, &draft, &message.base));
    TRY(layout_write_new(body->layout(), command, &draft, body_of(&message)));
    return envelope_pack(&message.base, COMMAND_SIZE_MAX, ret_bytes);
}
