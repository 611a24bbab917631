#include "lib/protocol/vm/boot_data.h"

#include <stdlib.h>
#include <string.h>

enum { FORMAT_PLAIN = 1, FORMAT_WITH_KEY = 2, LABEL_LENGTH_MAX = 63 };

bool host_name_is_valid(struct view name)
{
    size_t label = 0;

    for (size_t i = 0; i <= name.size; i++) {
        const uint8_t byte = i < name.size ? name.data[i] : '.', lower = byte | 0x20;

        if (byte == '.' && label > 0 && label <= LABEL_LENGTH_MAX && name.data[i - 1] != '-') {
            label = 0;
        } else if ((lower >= 'a' && lower <= 'z') || (byte >= '0' && byte <= '9') ||
                   (byte == '-' && label > 0)) {
            label++;
        } else {
            return false;
        }
    }
    return name.size <= HOST_NAME_LENGTH_MAX;
}

/* They become strings of YAML: nothing in them may end one, and no line is empty. */
static bool are_lines(struct view text)
{
    uint8_t before = '\n';

    for (size_t i = 0; i < text.size; before = text.data[i++]) {
        if (text.data[i] == '\n' ? before == '\n' : text.data[i] < ' ' || text.data[i] > '~') {
            return false;
        }
    }
    return before == '\n';
}

static bool is_preshared_key(struct view key)
{
    uint8_t bits = 0;

    for (size_t i = 0; i < key.size; i++) {
        bits |= key.data[i];
    }
    return key.size == BOOT_PRESHARED_KEY_SIZE && bits != 0;
}

static bool is_good(const struct boot_data *data)
{
    const size_t size = 7 + data->host_name.size + data->ssh_keys.size + data->user_data.size +
                        data->preshared_key.size;

    if (size > BOOT_DATA_SIZE_MAX ||
        (data->preshared_key.size > 0 && !is_preshared_key(data->preshared_key))) {
        return false;
    }
    return host_name_is_valid(data->host_name) && data->ssh_keys.size <= BOOT_SSH_KEYS_SIZE_MAX &&
           are_lines(data->ssh_keys) && data->user_data.size <= BOOT_USER_DATA_SIZE_MAX;
}

/* Without a writer, which leaves copies behind as it grows. */
enum status boot_data_build(const struct boot_data *data, struct bytes *ret_bytes)
{
    const struct view parts[] = {data->host_name, data->ssh_keys, data->user_data};
    struct bytes bytes = {0};

    if (!is_good(data)) {
        return STATUS_MALFORMED;
    }
    bytes.data = malloc(BOOT_DATA_SIZE_MAX);
    if (!bytes.data) {
        return STATUS_NO_MEMORY;
    }
    bytes.data[bytes.size++] = data->preshared_key.size > 0 ? FORMAT_WITH_KEY : FORMAT_PLAIN;
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        bytes.data[bytes.size++] = (uint8_t)(parts[i].size >> 8);
        bytes.data[bytes.size++] = (uint8_t)parts[i].size;
        if (parts[i].size > 0) {
            memcpy(bytes.data + bytes.size, parts[i].data, parts[i].size);
        }
        bytes.size += parts[i].size;
    }
    if (data->preshared_key.size > 0) {
        memcpy(bytes.data + bytes.size, data->preshared_key.data, data->preshared_key.size);
        bytes.size += data->preshared_key.size;
    }
    *ret_bytes = bytes;
    return STATUS_OK;
}

enum status boot_data_parse(struct view bytes, struct boot_data *ret_data)
{
    struct reader reader = reader_of(bytes);
    const uint8_t format = reader_u8(&reader);
    struct boot_data data = {0};

    reader_require(&reader, format == FORMAT_PLAIN || format == FORMAT_WITH_KEY);
    data.host_name = reader_sized16(&reader, UINT16_MAX);
    data.ssh_keys = reader_sized16(&reader, UINT16_MAX);
    data.user_data = reader_sized16(&reader, UINT16_MAX);
    if (format == FORMAT_WITH_KEY) {
        data.preshared_key = reader_view(&reader, BOOT_PRESHARED_KEY_SIZE);
    }
    if (!reader_done(&reader) || !is_good(&data)) {
        return STATUS_MALFORMED;
    }
    *ret_data = data;
    return STATUS_OK;
}

enum status boot_data_open(struct view vm_key, const struct digest *vm, struct view box,
                           struct bytes *ret_plaintext, struct boot_data *ret_data)
{
    TRY(vm_box_open(vm_key, BOX_BOOT_DATA, vm, box, ret_plaintext));
    return boot_data_parse(bytes_view(ret_plaintext), ret_data);
}
