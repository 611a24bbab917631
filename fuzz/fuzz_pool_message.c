/* All that is parsed around a Ceph pool: requests, replies, images' names, key files, monitors'
 * addresses and labels. */
#include "lib/appliance/ceph_names.h"
#include "lib/disk/store_image.h"
#include "nodeagent/pool/pool_message.h"
#include "nodeagent/storage/label_file.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void request_check(struct view input)
{
    struct pool_request request;
    struct store_image_run run;

    if (pool_request_parse(input, &request) != STATUS_OK) {
        return;
    }
    ASSERT(view_equal(pool_request_view(&request), input));
    run = store_image_run_at((enum store_file)request.file, request.number);
    ASSERT(run.size == 0 || run.offset + run.size <= store_image_size_for(run.offset));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};
    struct stored_label stored = {.generation = 0};
    struct pool_name name = {""};
    struct pool_image image;
    struct pool_reply reply;
    struct view key;

    request_check(input);
    ASSERT(pool_reply_parse(input, &reply) != STATUS_OK || reply.slot < POOL_SLOT_COUNT);
    ASSERT(ceph_key_parse(input, "tccp", &key) != STATUS_OK || key.size <= CEPH_KEY_LENGTH_MAX);
    ASSERT(!ceph_key_is_aes256k(input) || size > 2);
    ASSERT(label_file_parse(input, &stored) != STATUS_OK || stored.label.size <= LABEL_SIZE_MAX);
    bytes_free(&stored.label);
    if (size > 0) {
        memcpy(name.text, data, size < sizeof name.text ? size : sizeof name.text);
    }
    ASSERT(pool_image_parse(&name, &image) != STATUS_OK ||
           strcmp(pool_image_name(&image, "").text, name.text) == 0);
    name.text[sizeof name.text - 1] = '\0';
    ASSERT(!ceph_monitor_is_valid(name.text) || !strpbrk(name.text, ", \"\n"));
    return 0;
}
