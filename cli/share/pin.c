/*
 * tccp-share status, approve and unpin.
 *
 * Invariant: the manifest is fetched once, so the one that is approved is the one that was shown.
 */
#include "cli/share/commands.h"

#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/client/share/share_manifest.h"
#include "lib/perimeter/manifest_diff.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static enum exit_code confirm(const struct share_call *call, const char *question)
{
    char answer[16] = "";

    if (call->is_confirmed) {
        return EXIT_DONE;
    }
    (void)fflush(stdout);
    if (!isatty(STDIN_FILENO)) {
        return client_fail(&call->client, EXIT_USAGE, "run it in a terminal, or add --yes",
                           "this needs a confirmation");
    }
    (void)fprintf(stderr, "%s? [y/N] ", question);
    if (fgets(answer, sizeof answer, stdin) &&
        (strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0)) {
        return EXIT_DONE;
    }
    return client_fail(&call->client, EXIT_FAILED, "", "nothing was changed");
}

static void manifest_line_print(const char *label, const struct manifest *manifest)
{
    (void)printf("%-10s manifest %" PRIu64 ", %s %s\n%-10s %s\n", label, manifest->version,
                 now_s() > manifest->not_after_s ? "EXPIRED at" : "valid until",
                 time_show(manifest->not_after_s).text, "", hex_digest(&manifest->digest).text);
}

/* A file's manifest may not be in force yet, so it is verified but not remembered. */
static enum exit_code manifests_read(const struct share_call *call,
                                     struct share_manifests *manifests)
{
    struct bundle_expectation expectation = {.now_s = now_s(), .tolerate_no_endorsement = true};
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;

    CLIENT_TRY(share_pin_read(&call->state, manifests));
    CLIENT_TRY(remember_load(&call->client, &call->anchor, &expectation));
    CLIENT_TRY(
        file_load(&call->client, call->bundle_path, BUNDLE_SIZE_MAX, &manifests->signed_bundle));
    status = bundle_check(bytes_view(&manifests->signed_bundle), &expectation, &manifests->in_force,
                          &refusal);
    return client_check_either(&call->client, "trust the bundle", status, &refusal);
}

/* This needs no coordinator. The key's id is the one that `tccpctl vm get` shows. */
static void state_print(const struct share_call *call)
{
    (void)printf("%-10s %s\n", "directory", call->state.directory);
    if (call->key) {
        const struct digest id = sha256(private_key_spki(call->key));

        (void)printf("%-10s %s\n", "key", hex_short(digest_view(&id)).text);
    }
    (void)printf("%-10s %s\n", "pinned",
                 file_exists(share_state_path(&call->state, "pin", NULL).text) ? "yes" : "no");
    (void)fflush(stdout);
}

/* A manifest that is not shown yet fails only an approval. Otherwise `in_force` stays NULL. */
static enum exit_code manifests_fetch(const struct share_call *call, bool will_approve,
                                      struct share_manifests *ret_manifests)
{
    OWN(client_session) struct client_session *session = NULL;
    enum exit_code result;

    CLIENT_TRY(share_connect(call, &call->client, &session));
    (void)session_keep_refusals(session, true);
    result = share_manifests_fetch(&call->state, session, ret_manifests);
    if (session_refusal(session) == REFUSAL_NONE) {
        return result;
    }
    if (!will_approve && result == EXIT_DENIED) {
        (void)puts("The manifest cannot be read yet: the coordinator shows it only once a VM names "
                   "this key.");
        return EXIT_DONE;
    }
    return client_refuse_with(&call->client, "read the manifest", session_refusal_said(session),
                              "the coordinator shows it to the service only once a VM names its "
                              "key; until then, run `tccpctl perimeter show --out FILE` and "
                              "`tccp-share approve --bundle FILE`");
}

/* `host_profile = no` has no effect (manifest(5)), but reads as if the hosts were not closed. */
static void changes_print(struct view changes)
{
    for (struct reader text = reader_of(changes); text.left > 0;) {
        const uint8_t *end = memchr(text.at, '\n', text.left);
        const struct view line = reader_view(&text, end ? (size_t)(end - text.at) + 1 : text.left);

        if (!view_equal(line, view_string("    + host_profile = no\n"))) {
            (void)fwrite(line.data, 1, line.size, stdout);
        }
    }
    (void)putchar('\n');
}

static enum exit_code review(struct share_call *call, bool will_approve,
                             struct share_manifests *ret_manifests)
{
    OWN(bytes) struct bytes changes = {0};
    const struct manifest *approved;

    CLIENT_TRY(call->bundle_path ? EXIT_DONE : share_prepare(call));
    state_print(call);
    CLIENT_TRY(call->bundle_path ? manifests_read(call, ret_manifests)
                                 : manifests_fetch(call, will_approve, ret_manifests));
    if (!ret_manifests->in_force) {
        return EXIT_DONE;
    }
    approved = ret_manifests->approved;
    manifest_line_print(call->bundle_path ? "file" : "in force", ret_manifests->in_force->manifest);
    if (approved) {
        manifest_line_print("approved", approved);
    }
    if (share_manifests_await_approval(ret_manifests) || (will_approve && !approved)) {
        CLIENT_TRY(
            client_check(&call->client, "compare the manifests",
                         manifest_diff(approved, ret_manifests->in_force->manifest, &changes)));
        (void)printf("\n%s:\n", approved ? "Changes since the approved manifest"
                                         : "You have approved no manifest yet. This one lists");
        changes_print(bytes_view(&changes));
    }
    return EXIT_DONE;
}

enum exit_code share_show_status(struct share_call *call)
{
    OWN(share_manifests) struct share_manifests manifests = {0};

    CLIENT_TRY(review(call, false, &manifests));
    if (manifests.in_force && share_manifests_await_approval(&manifests)) {
        (void)printf("To approve it, run:\n  tccp-share approve %s\n",
                     hex_digest(&manifests.in_force->manifest->digest).text);
    }
    return EXIT_DONE;
}

enum exit_code share_approve(struct share_call *call)
{
    OWN(share_manifests) struct share_manifests manifests = {0};
    const struct manifest *manifest;
    struct digest named;

    if (call->argument && hex_decode(call->argument, named.bytes, SHA256_SIZE) != STATUS_OK) {
        return client_fail(&call->client, EXIT_USAGE, "`tccp-share status` shows it",
                           "a manifest's digest has 64 hexadecimal digits");
    }
    CLIENT_TRY(review(call, true, &manifests));
    manifest = manifests.in_force->manifest;
    if (call->argument && !digest_equal(&named, &manifest->digest)) {
        (void)fflush(stdout);
        return client_fail(&call->client, EXIT_UNTRUSTED, "review the one that is shown above",
                           "the manifest has another digest, so nothing was approved");
    }
    if (manifests.is_pinned && !share_manifests_await_approval(&manifests)) {
        (void)puts("You have approved this manifest already.");
        return EXIT_DONE;
    }
    /* Naming the digest is a confirmation. */
    if (!call->argument) {
        CLIENT_TRY(
            confirm(call, manifests.is_pinned
                              ? "Approve this manifest"
                              : "Approve this manifest, and use only approved ones from now on"));
    }
    CLIENT_TRY(share_manifests_approve(&call->state, &manifests));
    (void)printf("Approved manifest %" PRIu64 ". A later one will need your approval too.\n"
                 "That binds only this machine, so also pin every other one that has a copy of the "
                 "service's key.\n",
                 manifest->version);
    return EXIT_DONE;
}

enum exit_code share_unpin(struct share_call *call)
{
    const struct share_path path = share_state_path(&call->state, "pin", NULL);

    if (access(path.text, F_OK) != 0 && errno == ENOENT) {
        (void)puts("No manifest is pinned.");
        return EXIT_DONE;
    }
    CLIENT_TRY(confirm(call, "Accept every manifest that the key holders sign"));
    if (unlink(path.text) != 0) {
        return client_fail_errno(&call->client, "remove", path.text);
    }
    (void)puts("The pin is removed. Starting the service with --pinned would set it again.");
    return EXIT_DONE;
}
