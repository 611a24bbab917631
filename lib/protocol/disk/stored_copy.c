#include "lib/protocol/disk/stored_copy.h"

#include "lib/base/message.h"
#include "lib/protocol/disk/disk_keys.h"

#include <stdio.h>

const char *stored_copy_file_name(unsigned file)
{
    static const char *const names[STORED_COPY_FILE_COUNT] = {
        "0.data", "0.leaves", "0.tree", "0.log", [STORED_COPY_KEYS_FILE] = DISK_KEYS_FILE};

    ASSERT(file < STORED_COPY_FILE_COUNT);
    return names[file];
}

static bool names_set(struct stored_copy *copy, const char *vm, const char *disk)
{
    if ((*vm && !typed_is_valid(TYPED_NAME, vm, NULL)) ||
        (*disk && !second_disk_name_is_valid(disk))) {
        return false;
    }
    (void)snprintf(copy->vm_name, sizeof copy->vm_name, "%s", vm);
    (void)snprintf(copy->disk_name, sizeof copy->disk_name, "%s", disk);
    return true;
}

/* A description has room for the first two. */
static void administrators_set(struct stored_copy *copy, const struct owner_table *table)
{
    struct digest *const places[] = {&copy->customer, &copy->second_key};
    size_t count = 0;

    for (unsigned i = 0; i < table->count && count < ARRAY_SIZE(places); i++) {
        if (table->owners[i].role == OWNER_ADMIN) {
            *places[count++] = table->owners[i].key_id;
        }
    }
}

void stored_copy_parse_keys(struct stored_copy *copy, struct view file)
{
    OWN(launch_request) struct launch_request request = {0};
    struct refusal refusal;
    struct disk_keys keys;
    struct owner_list owners;

    if (disk_keys_parse(file, &keys) != STATUS_OK || !digest_equal(&keys.disk, &copy->disk) ||
        launch_request_parse(keys.request, &request, &refusal) != STATUS_OK || !request.guest ||
        !names_set(copy, request.name, keys.name)) {
        return;
    }
    copy->vm = keys.vm;
    copy->image = request.image;
    copy->launcher = sha256(bytes_view(&request.guest->owners[0].key));
    copy->writer = keys.writer;
    copy->sequence = keys.sequence;
    if (owner_list_parse(keys.owner_list, &owners) != STATUS_OK) {
        owners = owner_list_of_launch(&keys.vm, request.guest);
    }
    administrators_set(copy, &owners.table);
}

bool stored_copy_is_later(const struct stored_copy *copy, const struct stored_copy *other)
{
    return copy->writer != other->writer ? copy->writer > other->writer
                                         : copy->sequence > other->sequence;
}

Tccp__StoredCopy *stored_copy_to_message(const struct stored_copy *copy, Tccp__StoredCopy *room)
{
    tccp__stored_copy__init(room);
    room->id = protobuf_data(digest_view(&copy->id));
    room->disk = protobuf_data(digest_view(&copy->disk));
    room->area = copy->area;
    room->number = copy->number;
    room->file_size = copy->file_size;
    room->changed_at_s = copy->changed_at_s;
    room->vm = message_optional_digest(&copy->vm);
    room->image = message_optional_digest(&copy->image);
    room->customer = message_optional_digest(&copy->customer);
    room->second_key = message_optional_digest(&copy->second_key);
    room->vm_name = protobuf_string(copy->vm_name);
    room->disk_name = protobuf_string(copy->disk_name);
    room->writer = copy->writer;
    room->sequence = copy->sequence;
    return room;
}

bool stored_copy_decode(const Tccp__StoredCopy *message, struct stored_copy *ret_copy)
{
    if (!message || message->area > COPY_AREA_SET_ASIDE) {
        return false;
    }
    *ret_copy = (struct stored_copy){.area = (enum copy_area)message->area,
                                     .number = message->number,
                                     .file_size = message->file_size,
                                     .changed_at_s = message->changed_at_s,
                                     .writer = message->writer,
                                     .sequence = message->sequence};
    return message_digest(message->id, &ret_copy->id) &&
           message_digest(message->disk, &ret_copy->disk) &&
           message_read_optional_digest(message->vm, &ret_copy->vm) &&
           message_read_optional_digest(message->image, &ret_copy->image) &&
           message_read_optional_digest(message->customer, &ret_copy->customer) &&
           message_read_optional_digest(message->second_key, &ret_copy->second_key) &&
           names_set(ret_copy, message->vm_name, message->disk_name);
}
