#include "lib/protocol/disk/disk_keys.h"

#include "lib/base/fields.h"

enum { FORMAT = 1, FORMAT_WITH_OWNERS = 2 };

enum status disk_keys_build(const struct disk_keys *keys, struct bytes *ret_file)
{
    OWN(writer) struct writer writer = writer_new(DISK_KEYS_SIZE_MAX);
    struct digest checksum;

    writer_u8(&writer, keys->owner_list.size > 0 ? FORMAT_WITH_OWNERS : FORMAT);
    writer_view(&writer, digest_view(&keys->scope.perimeter_id));
    writer_u64(&writer, keys->scope.epoch);
    writer_view(&writer, digest_view(&keys->vm));
    writer_view(&writer, digest_view(&keys->disk));
    writer_u64(&writer, keys->writer);
    writer_u64(&writer, keys->sequence);
    writer_sized16(&writer, keys->request);
    writer_sized16(&writer, view_string(keys->name));
    writer_sized16(&writer, keys->key_box);
    writer_sized16(&writer, keys->origin);
    if (keys->owner_list.size > 0) {
        writer_sized16(&writer, keys->owner_list);
    }
    checksum = sha256((struct view){writer.data, writer.size});
    writer_view(&writer, digest_view(&checksum));
    return writer_take(&writer, ret_file);
}

enum status disk_keys_parse(struct view file, struct disk_keys *ret_keys)
{
    struct reader reader = reader_of(file);
    struct digest stated, computed;
    const uint8_t format = reader_u8(&reader);
    struct disk_keys keys;

    reader_copy(&reader, keys.scope.perimeter_id.bytes, SHA256_SIZE);
    keys.scope.epoch = reader_u64(&reader);
    reader_copy(&reader, keys.vm.bytes, SHA256_SIZE);
    reader_copy(&reader, keys.disk.bytes, SHA256_SIZE);
    keys.writer = reader_u64(&reader);
    keys.sequence = reader_u64(&reader);
    keys.request = reader_sized16(&reader, REQUEST_SIZE_MAX);
    reader_text16(&reader, keys.name, sizeof keys.name);
    keys.key_box = reader_sized16(&reader, DISK_KEY_BOX_SIZE);
    keys.origin = reader_sized16(&reader, DISK_ORIGIN_SIZE_MAX);
    keys.owner_list =
        format == FORMAT ? (struct view){0} : reader_sized16(&reader, OWNER_LIST_SIZE_MAX);
    reader_require(&reader, format == (keys.owner_list.size > 0 ? FORMAT_WITH_OWNERS : FORMAT));
    reader_copy(&reader, stated.bytes, SHA256_SIZE);
    reader_require(&reader, digest_equal(&keys.vm, &keys.disk)
                                ? !keys.name[0] && keys.key_box.size == 0 && keys.origin.size == 0
                                : second_disk_name_is_valid(keys.name));
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    computed = sha256((struct view){file.data, file.size - SHA256_SIZE});
    if (!digest_equal(&stated, &computed)) {
        return STATUS_MALFORMED;
    }
    *ret_keys = keys;
    return STATUS_OK;
}

enum status disk_keys_open(const struct disk_keys *keys, struct view vm_key,
                           struct secret *ret_disk_key, struct disk_origin *ret_origin)
{
    OWN(secret) struct secret box_key = {0};

    if (digest_equal(&keys->disk, &keys->vm)) {
        return vm_disk_key(vm_key, &keys->vm, ret_disk_key);
    }
    TRY(vm_box_key(vm_key, BOX_DISK_KEY, &keys->vm, &box_key));
    TRY(disk_key_box_open(secret_view(&box_key), &keys->disk, keys->name, keys->origin,
                          keys->key_box, ret_disk_key));
    return disk_origin_open(keys->origin, secret_view(ret_disk_key), &keys->disk, ret_origin);
}
