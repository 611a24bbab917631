/* A root's keys are replaced by a document that they signed. */
#include "lib/base/message.h"
#include "lib/perimeter/root_private.h"

#include <inttypes.h>

static enum status succession_read(const Tccp__RootSuccession *message,
                                   const Tccp__SignedDocument *document,
                                   struct perimeter_root *root, struct refusal *ret_refusal)
{
    const struct scope scope = {root->id, 0};
    const struct digest link[] = {root->chain[root->succession],
                                  sha256(protobuf_view(document->document))};

    if (message->format != SUCCESSION_FORMAT) {
        return refuse(ret_refusal, REFUSAL_VERSION, "succession of format %" PRIu32,
                      message->format);
    }
    if (!view_equal(protobuf_view(message->perimeter_id), digest_view(&root->id))) {
        return refuse(ret_refusal, REFUSAL_WRONG_PERIMETER, "succession %" PRIu64, message->number);
    }
    if (message->number <= root->succession) {
        return refuse(ret_refusal, REFUSAL_OLD_SUCCESSION,
                      "succession %" PRIu64 "; %" PRIu64 " has already been applied",
                      message->number, root->succession);
    }
    if (message->number != root->succession + 1 || message->number > SUCCESSION_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_OUT_OF_ORDER,
                      "succession %" PRIu64 " cannot follow on %" PRIu64, message->number,
                      root->succession);
    }
    TRY(signed_document_check(document, DOCUMENT_SUCCESSION, &scope, root, ret_refusal));
    TRY(root_set_keys(root, message->keys, message->n_keys, message->threshold, ret_refusal));
    root->succession = message->number;
    root->chain[root->succession] = sha256((struct view){(const uint8_t *)link, sizeof link});
    return STATUS_OK;
}

enum status root_apply_succession(struct perimeter_root *root,
                                  const Tccp__SignedDocument *succession,
                                  struct refusal *ret_refusal)
{
    struct perimeter_root next = *root;
    OWN(message) Tccp__RootSuccession *message = NULL;

    message = (Tccp__RootSuccession *)protobuf_unpack_strict(&tccp__root_succession__descriptor,
                                                             protobuf_view(succession->document),
                                                             SUCCESSION_SIZE_MAX);
    if (!message) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "not a succession");
    }
    TRY(succession_read(message, succession, &next, ret_refusal));
    *root = next;
    return STATUS_OK;
}

struct succession_pin root_pin(const struct perimeter_root *root)
{
    return (struct succession_pin){root->succession, root->chain[root->succession]};
}

enum status root_check_pin(const struct perimeter_root *root, const struct succession_pin *pin,
                           const char *whose, struct refusal *ret_refusal)
{
    if (pin->number > root->succession) {
        return refuse(ret_refusal, REFUSAL_OLD_SUCCESSION,
                      "%s succession %" PRIu64 " is missing; ask whether it has been applied",
                      whose, pin->number);
    }
    if (pin->number > 0 && !digest_equal(&pin->digest, &root->chain[pin->number])) {
        return refuse(ret_refusal, REFUSAL_OLD_SUCCESSION,
                      "succession %" PRIu64
                      " is not %s one; unless a pin has a typo, tell the key holders: retired "
                      "keys may have signed a rival chain",
                      pin->number, whose);
    }
    return STATUS_OK;
}
