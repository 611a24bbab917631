/* The manifest of an incremental backup, the names beside it, and the order that uploads it. */
#include "lib/base/message.h"
#include "lib/protocol/disk/backup_layout.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void manifest_read(struct view bytes)
{
    static const struct digest vm = {{1}};
    OWN(message) Tccp__VmBackupManifest *manifest = backup_manifest_parse(bytes, &vm);
    uint64_t time_s = 0;

    if (manifest) {
        ASSERT(backup_name_parse(backup_name_of(manifest->time_s).text, &time_s));
        ASSERT(time_s == manifest->time_s);
        ASSERT(!*manifest->name ||
               backup_directory_is_valid(backup_vm_directory("", manifest->name, &vm).text));
    }
}

static void order_read(struct view bytes)
{
    OWN(message)
    Tccp__VmBackupOrder *order = (Tccp__VmBackupOrder *)protobuf_unpack(
        &tccp__vm_backup_order__descriptor, bytes, BACKUP_ORDER_SIZE_MAX);

    if (order && backup_order_is_valid(order)) {
        ASSERT(*order->directory != '/' && *order->directory != '.');
        ASSERT(!strstr(order->directory, "/."));
        (void)backup_directory_matches(order->directory, order->storage);
        ASSERT(!backup_name_is_salted(order->storage, NULL) ||
               !backup_directory_matches(order->storage, ""));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view bytes = {data, size};
    struct disk_keys keys;
    struct view box;

    if (backup_manifest_split(bytes, &keys, &box) == STATUS_OK) {
        ASSERT(box.size < size);
    }
    manifest_read(bytes);
    order_read(bytes);
    return 0;
}
