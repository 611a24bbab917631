#include "lib/client/vm/name_memory.h"

#include "lib/client/base/files.h"
#include "lib/client/vm/former_keys.h"
#include "lib/protocol/vm/rekey.h"

#include <dirent.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

/* The content of the file VM-NAME-IDENTITY. Names are hashed, and what is unknown is all zeroes. */
struct entry {
    struct digest vm, predecessor, launcher, name, identity, owner, user;
};

static struct entry entry_of(const struct client_session *session, const char *name,
                             const Tccp__VmStatus *vm)
{
    struct entry entry = {.name = sha256(view_string(name)), .identity = session_caller(session)};

    entry.owner = entry.launcher = entry.identity;
    if (vm) {
        (void)!digest_of_view(protobuf_view(vm->vm), &entry.vm);
        (void)!digest_of_view(protobuf_view(vm->customer), &entry.owner);
        entry.user = *vm->customer_name ? sha256(view_string(vm->customer_name)) : entry.user;
    }
    return entry;
}

static struct digest launcher_of(const struct owned_vm *vm)
{
    return sha256(bytes_view(&vm->request.guest->owners[0].key));
}

/* The directory is locked until it is closed, which nobody delays by a request. */
struct memory {
    const struct client_context *client;
    DIR *directory;
    char path[PATH_MAX];
    const char *file; /* of the present entry */
    struct entry entry;
};

static void memory_close(struct memory *memory)
{
    if (memory->directory) {
        (void)closedir(memory->directory);
    }
}
DEFINE_OWN_VALUE(memory, memory_close)

static struct memory memory_open(const struct client_session *session, bool creates)
{
    struct memory memory = {.client = session_context(session)};
    const struct cluster_trust *trust = session_trust(session);

    if (trust && client_state_path(memory.client,
                                   phrase_of("names/%s/", hex_digest(&trust->root.id).text).text,
                                   memory.path)) {
        if (creates) {
            folders_make(memory.path);
        }
        memory.directory = opendir(memory.path);
    }
    (void)(memory.directory && flock(dirfd(memory.directory), LOCK_EX));
    return memory;
}

/* Moves to the next file whose name has the text. A damaged one vouches for no VM. */
static bool memory_next(struct memory *memory, const char *text)
{
    const struct dirent *file;

    while (memory->directory && (file = readdir(memory->directory))) {
        OWN(bytes) struct bytes bytes = {0};

        /* A file that is still being written has a dot. */
        if (strstr(file->d_name, text) && !strchr(file->d_name, '.')) {
            memory->file = file->d_name;
            memory->entry = (struct entry){0};
            if (file_read_at(dirfd(memory->directory), file->d_name, sizeof memory->entry,
                             &bytes) == STATUS_OK &&
                bytes.size == sizeof memory->entry) {
                memcpy(&memory->entry, bytes.data, bytes.size);
            }
            return true;
        }
    }
    return false;
}

/* Moves to the next entry for the same name of the same first owner, by key or by user name. */
static bool memory_next_namesake(struct memory *memory, const struct entry *of)
{
    const struct entry *entry = &memory->entry;

    while (memory_next(memory, hex_short(digest_view(&of->name)).text)) {
        if (digest_is_zero(&entry->identity) ||
            (digest_equal(&entry->name, &of->name) &&
             is_or_was_key_of(memory->client, &of->identity, &entry->identity) &&
             (is_or_was_key_of(memory->client, &of->owner, &entry->owner) ||
              (!digest_is_zero(&of->user) && digest_equal(&of->user, &entry->user))))) {
            return true;
        }
    }
    return false;
}

static bool entry_allows(const struct entry *entry, const struct entry *shown, bool is_signed)
{
    return (!digest_is_zero(&shown->vm) && (digest_equal(&shown->vm, &entry->vm) ||
                                            digest_equal(&shown->vm, &entry->predecessor))) ||
           (is_signed && (digest_equal(&shown->launcher, &shown->identity) ||
                          digest_equal(&shown->launcher, &entry->launcher)));
}

/* Replaces the namesakes by the entry. Without a share, that is needed only during a rekey. */
static bool memory_replace(struct memory *memory, const struct entry *entry, bool has_share)
{
    const struct phrase file = phrase_of("%s-%s-%s", hex_digest(&entry->vm).text,
                                         hex_short(digest_view(&entry->name)).text,
                                         hex_short(digest_view(&entry->identity)).text);
    char path[PATH_MAX + sizeof file];
    bool is_stored;

    if (!memory->directory) {
        return !has_share;
    }
    rewinddir(memory->directory);
    is_stored =
        has_share || (!digest_is_zero(&entry->predecessor) && memory_next_namesake(memory, entry));
    (void)snprintf(path, sizeof path, "%s%s", memory->path, file.text);
    if (is_stored &&
        !file_try_store(path, 0600, (struct view){(const uint8_t *)entry, sizeof *entry})) {
        return false;
    }
    rewinddir(memory->directory);
    while (memory_next_namesake(memory, entry)) {
        if ((!is_stored || strcmp(memory->file, file.text) != 0) &&
            unlinkat(dirfd(memory->directory), memory->file, 0) != 0) {
            return false;
        }
    }
    return true;
}

/* --- what a word means --- */

/* Stops at the entry that objects. `launcher` has signed the VM with a share under this name. */
static bool memory_objects(struct memory *memory, const struct client_session *session,
                           const char *word, const Tccp__VmStatus *vm,
                           const struct digest *launcher)
{
    struct entry shown = entry_of(session, word, vm);

    /* Whose name it is depends on what the user has typed, and not on the answer. */
    if (!memory->client->owner) {
        shown.owner = shown.identity;
        shown.user = (struct digest){{0}};
    }
    shown.launcher = launcher ? *launcher : shown.launcher;
    while (memory_next_namesake(memory, &shown)) {
        if (!entry_allows(&memory->entry, &shown, launcher != NULL)) {
            return true;
        }
    }
    if (memory->directory) {
        rewinddir(memory->directory);
    }
    /* The coordinator could name another VM after the beginning of an id. */
    while (strlen(word) >= ID_PREFIX_LENGTH_MIN && memory_next(memory, word)) {
        if (view_begins_with(view_string(memory->file), word) &&
            !view_begins_with(view_string(memory->file), hex_digest(&shown.vm).text)) {
            return true;
        }
    }
    return false;
}

bool name_memory_expects(const struct client_session *session, const char *word,
                         const Tccp__VmStatus *vm)
{
    OWN(memory) struct memory memory = memory_open(session, false);

    return !memory_objects(&memory, session, word, vm, NULL);
}

enum exit_code name_memory_check(struct client_session *session, const char *word,
                                 const Tccp__VmStatus *vm)
{
    const struct entry shown = entry_of(session, word, vm);
    OWN(owned_vm) struct owned_vm owned = {0};
    OWN(memory) struct memory memory = {0};
    char hint[PATH_MAX + CLIENT_TEXT_SIZE];
    struct digest launcher;
    bool is_signed;

    if (name_memory_expects(session, word, vm)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(vms_ask_about(session, hex_digest(&shown.vm).text, true, &owned.response));
    is_signed = owned.response->vms->n_vms == 1 &&
                owned_vm_take(session, owned.response->vms->vms[0], &owned, NULL) == STATUS_OK &&
                digest_equal(&owned.id, &shown.vm) && strcmp(owned.name, word) == 0 &&
                guest_setup_has_share(owned.request.guest);
    launcher = is_signed ? launcher_of(&owned) : shown.launcher;
    memory = memory_open(session, false);
    if (!memory_objects(&memory, session, word, vm, is_signed ? &launcher : NULL)) {
        return EXIT_DONE;
    }
    (void)snprintf(hint, sizeof hint,
                   "name the VM by its id, %.64s; if you know that the other one has replaced it, "
                   "use that one's id, or remove %s%s",
                   memory.file, memory.path, memory.file);
    return client_fail(memory.client, EXIT_UNTRUSTED, hint,
                       "this machine knows %s as a VM with a key share, but the coordinator shows "
                       "another VM, %s, which is not proved to have a share and that name from "
                       "you or the same launcher",
                       word, hex_digest(&shown.vm).text)
               ?: EXIT_UNTRUSTED;
}

/* --- changes --- */

void name_memory_learn(const struct client_session *session, const struct owned_vm *vm)
{
    struct entry entry = entry_of(session, vm->name, vm->status);
    OWN(memory) struct memory memory = {0};
    bool is_known = false;

    entry.launcher = launcher_of(vm);
    /* Only the coordinator says that the first owner has replaced a key that is unknown here. */
    if (!guest_setup_has_share(vm->request.guest) || vm->status->rekey_phase != REKEY_NONE ||
        vm_is_in(vm->status, WIRE_VM_DELETED) ||
        !is_or_was_key_of(session_context(session), &entry.owner, &entry.launcher)) {
        return;
    }
    memory = memory_open(session, true);
    while (memory_next_namesake(&memory, &entry)) {
        if (!entry_allows(&memory.entry, &entry, true)) {
            return;
        }
        entry.user = digest_is_zero(&memory.entry.user) ? entry.user : memory.entry.user;
        is_known |= memcmp(&entry, &memory.entry, sizeof entry) == 0;
    }
    /* A read-only home directory must not lock the owner out. */
    (void)(is_known || memory_replace(&memory, &entry, true));
}

static void assign(const struct client_session *session, const char *name,
                   const struct entry *entry, bool has_share)
{
    OWN(memory) struct memory memory = memory_open(session, has_share);

    if (!memory_replace(&memory, entry, has_share)) {
        client_alert(memory.client, "name-not-remembered",
                     "tccpctl's state directory cannot record which VM %s is, so use its id, %s",
                     name, hex_digest(&entry->vm).text);
    }
}

void name_memory_launched(const struct client_session *session, const char *name,
                          const struct digest *vm, const struct digest *predecessor, bool has_share)
{
    struct entry entry = entry_of(session, name, NULL);

    entry.vm = *vm;
    entry.predecessor = *predecessor;
    assign(session, name, &entry, has_share);
}

void name_memory_assign(const struct client_session *session, const char *name,
                        const struct owned_vm *vm)
{
    struct entry entry = entry_of(session, name, vm->status);

    entry.launcher = launcher_of(vm);
    /* A false user name must not displace another owner's entry. */
    entry.user = (struct digest){{0}};
    assign(session, name, &entry, guest_setup_has_share(vm->request.guest));
}

void name_memory_forget(const struct client_session *session, const struct digest *vm)
{
    OWN(memory) struct memory memory = memory_open(session, false);

    while (memory_next(&memory, hex_digest(vm).text)) {
        (void)unlinkat(dirfd(memory.directory), memory.file, 0);
    }
}
