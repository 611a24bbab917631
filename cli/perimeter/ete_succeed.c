/* `ete succeed`: other keys for the same perimeter, signed by one of those in force. Offline. */
#include "cli/common/output.h"
#include "cli/common/passphrase.h"
#include "cli/perimeter/inventory_review.h"
#include "cli/perimeter/ledger.h"
#include "cli/perimeter/perimeter_commands.h"
#include "cli/perimeter/signing.h"
#include "cli/perimeter/strict_rules.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

static const struct column columns[] = {
    {"FILE", "file", 0},
    {"SIGNATURES", "signatures", 0},
    {"THRESHOLD", "threshold", 0},
    {"COMPLETE", "complete", 0},
    {"PERIMETER", "perimeter", 0},
    {"SUCCESSION", "succession", 0},
    {"NEW KEYS", "keys", 0},
    {"NEW THRESHOLD", "new_threshold", 0},
    {NULL, NULL, 0},
};

/* The keys to be, as they are put together. */
struct successor {
    size_t count;
    struct perimeter_key keys[PERIMETER_KEY_COUNT_MAX];
};

/* --remove names a key by the beginning of its id, which must fit exactly one. */
static enum exit_code key_remove(const struct cli *cli, struct successor *successor,
                                 const char *name)
{
    size_t found = PERIMETER_KEY_COUNT_MAX, length = strlen(name);

    for (size_t i = 0; i < successor->count; i++) {
        char text[HEX_SIZE(SHA256_SIZE)];

        hex_encode(digest_view(&successor->keys[i].id), text);
        if (length >= 4 && strncasecmp(text, name, length) == 0) {
            if (found != PERIMETER_KEY_COUNT_MAX) {
                return report_usage(cli, "--remove %s matches more than one key", name);
            }
            found = i;
        }
    }
    if (found == PERIMETER_KEY_COUNT_MAX) {
        return report(cli, EXIT_NOT_FOUND, "`tccpctl ete show` lists the keys",
                      "--remove %s matches no current key (give 4 or more characters of its id)",
                      name);
    }
    successor->count--;
    memmove(&successor->keys[found], &successor->keys[found + 1],
            (successor->count - found) * sizeof successor->keys[0]);
    return EXIT_DONE;
}

static enum exit_code key_file_remove(const struct cli *cli, const struct perimeter_root *root,
                                      struct successor *successor, const char *path)
{
    OWN(public_key) struct public_key *key = NULL;
    struct digest id;

    CLI_TRY(holder_key_public(cli, path, false, &key));
    id = public_key_id(key);
    return root_key(root, &id) ? key_remove(cli, successor, hex_digest(&id).text)
                               : report(cli, EXIT_NOT_FOUND, "`tccpctl ete show` lists the keys",
                                        "%s is not a current key", path);
}

static enum exit_code key_add(const struct cli *cli, struct successor *successor, const char *path)
{
    OWN(public_key) struct public_key *key = NULL;
    struct perimeter_key *place = &successor->keys[successor->count];

    CLI_TRY(holder_key_public(cli, path, true, &key));
    if (successor->count == PERIMETER_KEY_COUNT_MAX) {
        return report_usage(cli, "more than %d keys", PERIMETER_KEY_COUNT_MAX);
    }
    place->id = public_key_id(key);
    place->size = public_key_spki(key).size;
    memcpy(place->spki, public_key_spki(key).data, place->size);
    successor->count++;
    return EXIT_DONE;
}

static enum exit_code document_new(const struct cli *cli, const struct perimeter_root *root,
                                   struct bytes *ret_document)
{
    struct successor successor = {.count = root->key_count};
    struct view keys[PERIMETER_KEY_COUNT_MAX];
    const char *value, *text = option_value(cli, "threshold");
    unsigned threshold = root->threshold;

    if (!option_is_set(cli, "add") && !option_is_set(cli, "remove") && !text) {
        return report_usage(
            cli, "nothing is to be changed: give --add, --remove or --threshold, or copy the "
                 "succession that another holder has signed beside perimeter.root");
    }
    CLI_TRY(option_count(cli, "threshold", PERIMETER_KEY_COUNT_MAX, &threshold));
    memcpy(successor.keys, root->keys, sizeof successor.keys);
    for (size_t i = 0; (value = option_value_at(cli, "remove", i)); i++) {
        const bool is_id = value[strspn(value, "0123456789abcdefABCDEF")] == '\0';

        CLI_TRY(is_id ? key_remove(cli, &successor, value)
                      : key_file_remove(cli, root, &successor, value));
    }
    for (size_t i = 0; (value = option_value_at(cli, "add", i)); i++) {
        CLI_TRY(key_add(cli, &successor, value));
    }
    for (size_t i = 0; i < successor.count; i++) {
        keys[i] = perimeter_key_view(&successor.keys[i]);
    }
    if (succession_build(root, keys, successor.count, threshold, ret_document) != STATUS_OK) {
        return report_usage(
            cli,
            "these keys do not form a valid root: %zu keys, threshold %u; no key may appear twice",
            successor.count, threshold);
    }
    return EXIT_DONE;
}

static enum exit_code document_present(const struct cli *cli, const char *path,
                                       struct bytes *ret_document)
{
    OWN(signed_document) Tccp__SignedDocument *present = NULL;

    CLI_TRY(signed_document_load(cli, path, &present));
    if (option_is_set(cli, "add") || option_is_set(cli, "remove") ||
        option_is_set(cli, "threshold")) {
        return report_usage(cli, "%s exists already: it can be signed, not changed", path);
    }
    return cli_check(cli, "read a document",
                     bytes_copy(protobuf_view(present->document), ret_document));
}

static void removed_keys_show(const struct cli *cli, const struct perimeter_root *root,
                              const Tccp__RootSuccession *message)
{
    for (size_t i = 0; i < root->key_count; i++) {
        bool stays = false;

        for (size_t k = 0; k < message->n_keys; k++) {
            stays |=
                view_equal(protobuf_view(message->keys[k]), perimeter_key_view(&root->keys[i]));
        }
        if (!stays) {
            note(cli, "- %s", hex_digest(&root->keys[i].id).text);
        }
    }
}

/* After such a succession, no manifest could be signed or applied. */
static enum exit_code strict_threshold_review(const struct cli *cli, const struct signing *signing,
                                              const Tccp__RootSuccession *message)
{
    const struct refusal refusal =
        refusal_make(REFUSAL_NOT_STRICT, "the new threshold is not a majority of the keys");
    OWN(bytes) struct bytes ledger = {0};

    CLI_TRY(ledger_load(cli, signing->key_path, &ledger));
    return message->threshold <= message->n_keys / 2 && ledger_has_strict_mode(bytes_view(&ledger))
               ? report_refusal_with(cli, "sign this succession", &refusal, "raise --threshold")
               : EXIT_DONE;
}

static enum exit_code former_members_review(const struct cli *cli, const struct signing *signing)
{
    const struct refusal refusal = refusal_make(
        REFUSAL_NOT_STRICT, "a member has left with a copy of the seed, which the new keys would "
                            "not know when they withdraw its image");
    OWN(inventory) struct inventory inventory = {0};
    OWN(bytes) struct bytes ledger = {0};

    CLI_TRY(ledger_load(cli, signing->key_path, &ledger));
    if (!ledger_has_strict_mode(bytes_view(&ledger))) {
        return EXIT_DONE;
    }
    CLI_TRY(inventory_load(cli, signing->key_path, &inventory));
    if (inventory.manifest && seed_copies_bar_succession(bytes_view(&ledger), inventory.manifest)) {
        return report_refusal_with(cli, "sign this succession", &refusal, STRICT_HINT_LAPSE);
    }
    return EXIT_DONE;
}

/* What the document says; STATUS_OK promises that it would be the next succession. */
static enum exit_code describe(const struct cli *cli, const struct signing *signing,
                               struct view document, struct value *object)
{
    Tccp__RootSuccession *message = (Tccp__RootSuccession *)protobuf_unpack_strict(
        &tccp__root_succession__descriptor, document, SUCCESSION_SIZE_MAX);
    const struct perimeter_root *root = &signing->files.root;
    enum exit_code exit_code;
    struct value *keys;

    if (!message || !view_equal(protobuf_view(message->perimeter_id), digest_view(&root->id)) ||
        message->number != root->succession + 1) {
        if (message) {
            tccp__root_succession__free_unpacked(message, NULL);
        }
        return report(cli, EXIT_FAILED, "", "this is not the next succession of %s",
                      signing->files.path);
    }
    keys = value_list();
    value_set_perimeter(object, "perimeter", &root->id);
    value_set_number(object, "succession", message->number);
    value_set_number(object, "new_threshold", message->threshold);
    for (size_t i = 0; i < message->n_keys; i++) {
        struct digest id = sha256(protobuf_view(message->keys[i]));
        char text[HEX_SIZE(SHA256_SIZE)];

        hex_encode(digest_view(&id), text);
        value_add(keys, value_format("%s%s", text, root_key(root, &id) ? "" : " (new)"));
        note(cli, "%s %s", root_key(root, &id) ? " " : "+", text);
    }
    removed_keys_show(cli, root, message);
    value_set(object, "keys", keys);
    note(cli, "  threshold %u of %zu (until now %u of %zu)", message->threshold, message->n_keys,
         root->threshold, root->key_count);
    signing_threshold_review(cli, message->threshold, message->n_keys);
    exit_code = strict_threshold_review(cli, signing, message);
    tccp__root_succession__free_unpacked(message, NULL);
    return exit_code;
}

static enum exit_code rival_review(const struct cli *cli, const struct signing *signing,
                                   uint64_t number, const struct digest *digest)
{
    OWN(bytes) struct bytes ledger = {0};

    CLI_TRY(ledger_load(cli, signing->key_path, &ledger));
    if (ledger_has(bytes_view(&ledger), LEDGER_SUCCESSION, number, NULL) &&
        !ledger_has(bytes_view(&ledger), LEDGER_SUCCESSION, number, digest)) {
        client_alert(&cli->client, "rival-succession",
                     "this key has already signed another succession %" PRIu64 ". Sign this one "
                     "only if that can never be completed. If it is complete, put it beside %s "
                     "instead: two would let retired keys take over the perimeter",
                     number, signing->files.path);
    }
    return EXIT_DONE;
}

/* The entry only serves a warning, so a key on a read-only medium can still sign. */
static void succession_note(const struct cli *cli, const struct signing *signing, uint64_t number,
                            const struct digest *digest)
{
    struct client_failure failure = {0};
    struct cli silent = *cli;

    silent.client.failure = &failure;
    if (ledger_note(&silent, signing->key_path, LEDGER_SUCCESSION, number, digest) != EXIT_DONE) {
        client_alert(&cli->client, "ledger-unwritten",
                     "the ledger will not remember this succession: %s", failure.text);
    }
}

enum exit_code ete_succeed(struct cli *cli)
{
    OWN(signing) struct signing signing = {.key = NULL};
    OWN(signed_document) Tccp__SignedDocument *so_far = NULL;
    OWN(bytes) struct bytes document = {0};
    OWN(value) struct value *object = value_object();
    struct signing_job job = {.kind = DOCUMENT_SUCCESSION};
    char name[48], path[PATH_MAX];
    const char *out = option_value(cli, "out");
    struct digest digest;
    uint64_t number;
    size_t count = 0;

    CLI_TRY(signing_begin(cli, &signing));
    (void)snprintf(name, sizeof name, "succession-%zu.signed", signing.files.succession_count + 1);
    path_beside(signing.files.path, name, sizeof path, path);
    job.out_path = out ? out : path;
    CLI_TRY(file_exists(job.out_path) ? document_present(cli, job.out_path, &document)
                                      : document_new(cli, &signing.files.root, &document));
    job.scope = (struct scope){signing.files.root.id, 0};
    job.document = bytes_view(&document);
    CLI_TRY(signing_look(cli, &signing, &job, &so_far));
    CLI_TRY(describe(cli, &signing, job.document, object));
    number = signing.files.root.succession + 1;
    digest = sha256(job.document);
    CLI_TRY(former_members_review(cli, &signing));
    CLI_TRY(rival_review(cli, &signing, number, &digest));
    CLI_TRY(confirm(cli, "Replace the current keys with these"));
    succession_note(cli, &signing, number, &digest);
    CLI_TRY(signing_end(cli, &signing, &job, so_far, &count));
    signing_describe(object, &signing, &job, count);
    if (count >= signing.files.root.threshold) {
        note(cli, "Now have manifest and endorsement signed by the new keys, and apply all three "
                  "together. Then publish the succession pin that `tccpctl ete show` prints.");
    }
    return output_object(cli, object, columns);
}
