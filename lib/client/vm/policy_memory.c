#include "lib/client/vm/policy_memory.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/daemon/file.h"

#include <limits.h>
#include <stdio.h>

/* A session on a member's local socket has no identity, and so no memory. */
static bool path_of(const struct client_session *session, const struct digest *vm,
                    char ret_path[PATH_MAX])
{
    struct digest key_id;
    char name[128];

    if (!session_trust(session)) {
        return false;
    }
    key_id = sha256(private_key_spki(session_identity(session)->key));
    (void)snprintf(name, sizeof name, "policies/%s-%s", hex_short(digest_view(&key_id)).text,
                   hex_digest(vm).text);
    return client_state_path(session_context(session), name, ret_path);
}

enum status policy_memory_load(const struct client_session *session, const struct digest *vm,
                               struct policy_change *ret_change, struct refusal *ret_refusal)
{
    OWN(policy_change) struct policy_change change = {0};
    OWN(bytes) struct bytes bytes = {0};
    char path[PATH_MAX];

    if (path_of(session, vm, path) && file_exists(path) &&
        (file_read(path, POLICY_CHANGE_SIZE_MAX, &bytes) != STATUS_OK ||
         policy_change_parse(bytes_view(&bytes), &change, NULL) != STATUS_OK ||
         !digest_equal(&change.vm, vm))) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "restore or remove the damaged file %s",
                      path);
    }
    *ret_change = TAKE(change);
    return STATUS_OK;
}

enum status policy_memory_check(const struct client_session *session, const struct digest *vm,
                                const struct policy_version *shown, struct refusal *ret_refusal)
{
    OWN(policy_change) struct policy_change known = {0};

    TRY(policy_memory_load(session, vm, &known, ret_refusal));
    return policy_version_check(shown, &known.version, ret_refusal);
}

bool policy_memory_raise(const struct client_session *session, const struct policy_change *change)
{
    OWN(policy_change) struct policy_change known = {0};
    char path[PATH_MAX];

    if (!path_of(session, &change->vm, path) ||
        policy_memory_load(session, &change->vm, &known, NULL) != STATUS_OK) {
        return false;
    }
    if (change->version.number <= known.version.number) {
        return true;
    }
    folders_make(path);
    return file_try_store(path, 0600, bytes_view(&change->bytes));
}
