#include "lib/client/vm/verified_memory.h"

#include "lib/base/fields.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

/* The file has a checksum, and then the entries. Another format needs another tag. */
#define FORMAT_TAG "tccp-verified-vms-1"
enum {
    ENTRY_SIZE = 3 * sizeof(struct digest) + 2 * sizeof(uint64_t) + 2,
    FILE_SIZE_MAX = SHA256_SIZE + VERIFIED_COUNT_MAX * ENTRY_SIZE,
};
enum { FLAG_RESCUE = 1, FLAG_DEDICATED = 2 };

void verified_memory_free(struct verified_memory *memory)
{
    free(TAKE(memory->vms));
    memory->count = 0;
}

static int compare_ids(const void *one, const void *other)
{
    const struct verified_vm *left = one, *right = other;

    return memcmp(&left->vm, &right->vm, sizeof left->vm);
}

static int compare_newest_first(const void *one, const void *other)
{
    const uint64_t left_s = ((const struct verified_vm *)one)->protection.verified_at_s;
    const uint64_t right_s = ((const struct verified_vm *)other)->protection.verified_at_s;

    return (left_s < right_s) - (left_s > right_s);
}

enum status verified_memory_parse(struct view bytes, struct verified_memory *ret_memory)
{
    struct verified_memory memory = {0};
    struct reader reader = reader_of(bytes);
    const struct view checksum = reader_view(&reader, SHA256_SIZE), entries = reader_rest(&reader);
    const struct digest expected = sha256_two(view_string(FORMAT_TAG), entries);

    if (bytes.size > FILE_SIZE_MAX || !view_equal(checksum, digest_view(&expected))) {
        return STATUS_MALFORMED;
    }
    memory.count = entries.size / ENTRY_SIZE;
    memory.vms = calloc(memory.count + 1, sizeof *memory.vms);
    if (!memory.vms) {
        return STATUS_NO_MEMORY;
    }
    reader = reader_of(entries);
    for (struct verified_vm *vm = memory.vms; vm < memory.vms + memory.count; vm++) {
        unsigned flags;

        reader_copy(&reader, &vm->vm, SHA256_SIZE);
        reader_copy(&reader, &vm->settings, SHA256_SIZE);
        reader_copy(&reader, &vm->run, SHA256_SIZE);
        vm->protection.generation = reader_u64(&reader);
        vm->protection.verified_at_s = reader_u64(&reader);
        vm->protection.level = reader_u8_below(&reader, PROTECTION_STRICT + 1);
        flags = reader_u8_below(&reader, 2 * FLAG_DEDICATED);
        vm->protection.is_rescue = flags & FLAG_RESCUE;
        vm->protection.is_dedicated = flags & FLAG_DEDICATED;
        reader_require(&reader, vm == memory.vms || compare_ids(vm - 1, vm) < 0);
    }
    if (!reader_done(&reader)) {
        verified_memory_free(&memory);
        return STATUS_MALFORMED;
    }
    *ret_memory = memory;
    return STATUS_OK;
}

enum status verified_memory_build(const struct verified_memory *memory, struct bytes *ret_bytes)
{
    struct writer writer = writer_new(FILE_SIZE_MAX);
    struct digest checksum = {{0}};

    writer_view(&writer, digest_view(&checksum));
    for (size_t i = 0; i < memory->count; i++) {
        const struct verified_vm *vm = &memory->vms[i];

        writer_view(&writer, digest_view(&vm->vm));
        writer_view(&writer, digest_view(&vm->settings));
        writer_view(&writer, digest_view(&vm->run));
        writer_u64(&writer, vm->protection.generation);
        writer_u64(&writer, vm->protection.verified_at_s);
        writer_u8(&writer, (uint8_t)vm->protection.level);
        writer_u8(&writer, (vm->protection.is_rescue ? FLAG_RESCUE : 0) |
                               (vm->protection.is_dedicated ? FLAG_DEDICATED : 0));
    }
    TRY(writer_take(&writer, ret_bytes));
    checksum = sha256_two(view_string(FORMAT_TAG), (struct view){ret_bytes->data + SHA256_SIZE,
                                                                 ret_bytes->size - SHA256_SIZE});
    memcpy(ret_bytes->data, checksum.bytes, SHA256_SIZE);
    return STATUS_OK;
}

struct verified_vm verified_memory_find(const struct verified_memory *memory,
                                        const struct digest *vm)
{
    const struct verified_vm unknown = {.vm = *vm};
    const struct verified_vm *found =
        memory->vms ? bsearch(&unknown, memory->vms, memory->count, sizeof unknown, compare_ids)
                    : NULL;

    return found ? *found : unknown;
}

enum status verified_memory_merge(struct verified_memory *memory, const struct verified_vm *vms,
                                  size_t count)
{
    struct verified_vm *all = reallocarray(memory->vms, memory->count + count + 1, sizeof *all);
    size_t total = memory->count;

    if (!all) {
        return STATUS_NO_MEMORY;
    }
    memory->vms = all;
    for (size_t i = 0; i < count; i++) {
        struct verified_vm *known = bsearch(&vms[i], all, memory->count, sizeof *all, compare_ids);

        *(known ?: &all[total++]) = vms[i];
    }
    if (total > VERIFIED_COUNT_MAX) {
        qsort(all, total, sizeof *all, compare_newest_first);
        total = VERIFIED_COUNT_MAX;
    }
    qsort(all, total, sizeof *all, compare_ids);
    /* A coordinator may have listed a VM twice. */
    memory->count = 0;
    for (size_t i = 0; i < total; i++) {
        if (i + 1 == total || compare_ids(&all[i], &all[i + 1]) != 0) {
            all[memory->count++] = all[i];
        }
    }
    return STATUS_OK;
}

static bool path_of(const struct client_session *session, char ret_path[PATH_MAX])
{
    const struct digest caller = session_caller(session);
    const struct phrase name =
        phrase_of("verified/%s-%s", hex_short(digest_view(&session_trust(session)->root.id)).text,
                  hex_digest(&caller).text);

    return client_state_path(session_context(session), name.text, ret_path);
}

struct verified_memory verified_memory_load(const struct client_session *session)
{
    OWN(bytes) struct bytes bytes = {0};
    struct verified_memory memory = {0};
    char path[PATH_MAX];

    if (path_of(session, path) &&
        file_read_at(AT_FDCWD, path, FILE_SIZE_MAX, &bytes) == STATUS_OK) {
        (void)!verified_memory_parse(bytes_view(&bytes), &memory);
    }
    return memory;
}

/* This reads the file again, because another program may have changed it during a long list. */
void verified_memory_update(const struct client_session *session, const struct verified_vm *vms,
                            size_t count)
{
    struct verified_memory memory = verified_memory_load(session);
    OWN(bytes) struct bytes bytes = {0};
    char path[PATH_MAX];

    if (path_of(session, path) && verified_memory_merge(&memory, vms, count) == STATUS_OK &&
        verified_memory_build(&memory, &bytes) == STATUS_OK) {
        folders_make(path);
        (void)file_try_store(path, 0600, bytes_view(&bytes));
    }
    verified_memory_free(&memory);
}
