#include "tcd/core/codec/digest.h"

#include "tcd/core/codec/records_pack.h"
#include "tcd/core/index.h"

enum touched {
    TOUCHED_PERIMETER = 1,
    TOUCHED_MEMBER,
    TOUCHED_USER,
    TOUCHED_NODE,
    TOUCHED_VM,
    TOUCHED_REFERENCE,
    TOUCHED_NETWORK,
    TOUCHED_QUOTA,
    TOUCHED_SECOND_DISK,
};

static void chain_u32(struct registry *registry, uint32_t value)
{
    const uint8_t bytes[4] = {(uint8_t)(value >> 24), (uint8_t)(value >> 16), (uint8_t)(value >> 8),
                              (uint8_t)value};

    sha256_update(&registry->chain, VIEW_OF_ARRAY(bytes));
}

void digest_begin(struct registry *registry)
{
    sha256_init(&registry->chain);
    sha256_update(&registry->chain, digest_view(&registry->digest));
    sha256_update(&registry->chain, digest_view(&registry->command->digest));
}

void digest_verdict(struct registry *registry, enum refusal_code verdict)
{
    /* The name, not the number: codes are added in the middle of their list. */
    struct view name = view_string(refusal_name(verdict));

    chain_u32(registry, (uint32_t)name.size);
    sha256_update(&registry->chain, name);
}

static void touch(struct registry *registry, enum touched kind, struct bytes record)
{
    const uint8_t byte = (uint8_t)kind;

    sha256_update(&registry->chain, (struct view){&byte, 1});
    chain_u32(registry, (uint32_t)record.size);
    sha256_update(&registry->chain, bytes_view(&record));
    bytes_free(&record);
}

void digest_touch_perimeter(struct registry *registry)
{
    index_touch_perimeter(registry);
    touch(registry, TOUCHED_PERIMETER, record_of_perimeter(&registry->perimeter));
}

void digest_touch_member(struct registry *registry, const struct member *member)
{
    touch(registry, TOUCHED_MEMBER, record_of_member(member));
}

void digest_touch_user(struct registry *registry, const struct user *user)
{
    touch(registry, TOUCHED_USER, record_of_user(user));
}

void digest_touch_node(struct registry *registry, const struct node *node)
{
    index_touch_node(registry, node);
    touch(registry, TOUCHED_NODE, record_of_node(node));
}

void digest_touch_vm(struct registry *registry, const struct vm *vm)
{
    index_touch_disk(registry, &vm->disk);
    touch(registry, TOUCHED_VM, record_of_vm(vm, false));
    for (unsigned i = 1; i < vm->disk_count; i++) {
        digest_touch_second_disk(registry, vm->disks[i]);
    }
}

void digest_touch_second_disk(struct registry *registry, const struct disk *disk)
{
    index_touch_disk(registry, disk);
    touch(registry, TOUCHED_SECOND_DISK, record_of_second_disk(disk));
}

void digest_touch_reference(struct registry *registry, const struct reference_blob *reference)
{
    touch(registry, TOUCHED_REFERENCE, record_of_reference(reference));
}

void digest_touch_network(struct registry *registry, const struct network *network)
{
    touch(registry, TOUCHED_NETWORK, record_of_network(network));
}

void digest_touch_quota(struct registry *registry, const struct quota *quota)
{
    touch(registry, TOUCHED_QUOTA, record_of_quota(quota));
}

void digest_end(struct registry *registry)
{
    registry->digest = sha256_final(&registry->chain);
    registry->revision++;
}
