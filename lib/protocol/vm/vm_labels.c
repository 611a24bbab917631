#include "lib/protocol/vm/vm_labels.h"

#include "lib/base/character.h"
#include "lib/base/message.h"

#include "proto/vm.pb-c.h"

#include <string.h>

/* --- one label --- */

/* A key cannot end in '-', which marks a removal, nor begin like an option. */
static bool key_is_valid(struct view key)
{
    if (key.size == 0 || key.size > LABEL_KEY_SIZE_MAX || !character_is_alphanumeric(key.data[0]) ||
        key.data[key.size - 1] == '-') {
        return false;
    }
    for (size_t i = 0; i < key.size; i++) {
        if (!character_is_alphanumeric(key.data[i]) &&
            (key.data[i] == '\0' || !strchr("._-/:", key.data[i]))) {
            return false;
        }
    }
    return true;
}

/* character_read() also accepts bytes of Windows-1252, which JSON could not show unchanged. */
static bool value_is_valid(struct view value)
{
    struct reader reader = reader_of(value);

    while (reader.left > 0) {
        const size_t left = reader.left;
        const uint32_t character = character_read(&reader);
        uint8_t bytes[CHARACTER_SIZE_MAX];

        if (character_is_control(character) ||
            character_to_utf8(character, bytes) != left - reader.left) {
            return false;
        }
    }
    return value.size <= LABEL_VALUE_SIZE_MAX;
}

static enum status label_read(struct view key, struct view value, struct vm_label *ret_label,
                              struct refusal *refusal)
{
    *ret_label = (struct vm_label){.key = ""};
    if (!key_is_valid(key)) {
        return refuse(refusal, REFUSAL_MALFORMED,
                      "a label's key has up to %d letters, digits and the characters ._-/:, starts "
                      "with a letter or digit, and does not end in a hyphen",
                      LABEL_KEY_SIZE_MAX);
    }
    memcpy(ret_label->key, key.data, key.size);
    if (!value_is_valid(value)) {
        return refuse(refusal, REFUSAL_MALFORMED,
                      "a label's value is a line of up to %d bytes of UTF-8, without control "
                      "characters",
                      LABEL_VALUE_SIZE_MAX);
    }
    if (value.size > 0) {
        memcpy(ret_label->value, value.data, value.size);
    }
    return STATUS_OK;
}

enum status label_word_parse(const char *text, unsigned forms, struct label_word *ret_word,
                             struct refusal *refusal)
{
    struct view key = {(const uint8_t *)text, strcspn(text, "=")};

    if (text[key.size] == '=') {
        ret_word->form = LABEL_PAIR;
        return label_read(key, view_string(text + key.size + 1), &ret_word->label, refusal);
    }
    ret_word->form = key.size > 0 && text[key.size - 1] == '-' ? LABEL_REMOVAL : LABEL_KEY;
    if (!(forms & ret_word->form)) {
        return refuse(refusal, REFUSAL_MALFORMED, "write a label as KEY=VALUE%s%s",
                      forms & LABEL_KEY ? " or KEY" : "",
                      forms & LABEL_REMOVAL ? ", or KEY- to remove it" : "");
    }
    key.size -= ret_word->form == LABEL_REMOVAL;
    return label_read(key, view_string(""), &ret_word->label, refusal);
}

bool label_word_matches(const struct label_word *word, const struct vm_labels *labels)
{
    const char *value = vm_labels_get(labels, word->label.key);

    return value && (word->form == LABEL_KEY || strcmp(value, word->label.value) == 0);
}

/* --- a set --- */

/* The index at which the key is, or belongs. */
static unsigned position_of(const struct vm_labels *labels, const char *key)
{
    unsigned at = 0;

    while (at < labels->count && strcmp(labels->items[at].key, key) < 0) {
        at++;
    }
    return at;
}

const char *vm_labels_get(const struct vm_labels *labels, const char *key)
{
    const unsigned at = position_of(labels, key);

    return at < labels->count && strcmp(labels->items[at].key, key) == 0 ? labels->items[at].value
                                                                         : NULL;
}

bool vm_labels_equal(const struct vm_labels *one, const struct vm_labels *other)
{
    bool is_equal = one->count == other->count;

    for (unsigned i = 0; is_equal && i < one->count; i++) {
        is_equal = strcmp(one->items[i].key, other->items[i].key) == 0 &&
                   strcmp(one->items[i].value, other->items[i].value) == 0;
    }
    return is_equal;
}

enum status vm_labels_put(struct vm_labels *labels, const struct vm_label *label,
                          struct refusal *refusal)
{
    const unsigned at = position_of(labels, label->key);
    const bool is_new = !vm_labels_get(labels, label->key);
    size_t size = strlen(label->key) + strlen(label->value);

    for (unsigned i = 0; i < labels->count; i++) {
        if (is_new || i != at) {
            size += strlen(labels->items[i].key) + strlen(labels->items[i].value);
        }
    }
    if (size > LABELS_TEXT_SIZE_MAX || (is_new && labels->count == LABEL_COUNT_MAX)) {
        return refuse(refusal, REFUSAL_LIMIT,
                      "a VM has at most %d labels, with %d bytes of keys and values in all",
                      LABEL_COUNT_MAX, LABELS_TEXT_SIZE_MAX);
    }
    if (is_new) {
        memmove(labels->items + at + 1, labels->items + at, (labels->count++ - at) * sizeof *label);
    }
    labels->items[at] = *label;
    return STATUS_OK;
}

void vm_labels_remove(struct vm_labels *labels, const char *key)
{
    const unsigned at = position_of(labels, key);

    if (vm_labels_get(labels, key)) {
        memmove(labels->items + at, labels->items + at + 1,
                (--labels->count - at) * sizeof *labels->items);
    }
}

/* --- the document --- */

enum status signed_labels_make(const struct digest *perimeter_id, const struct digest *vm,
                               uint64_t number, const struct vm_labels *labels,
                               const struct private_key *owner, struct bytes *ret_bytes)
{
    const struct scope scope = {.perimeter_id = *perimeter_id};
    const struct signer signer = signer_of_key(owner);
    Tccp__VmLabel items[LABEL_COUNT_MAX], *list[LABEL_COUNT_MAX];
    Tccp__VmLabels message = TCCP__VM_LABELS__INIT;
    OWN(bytes) struct bytes document = {0};

    for (unsigned i = 0; i < labels->count; i++) {
        list[i] = &items[i];
        tccp__vm_label__init(list[i]);
        items[i].key = protobuf_data(view_string(labels->items[i].key));
        items[i].value = protobuf_data(view_string(labels->items[i].value));
    }
    message.vm = protobuf_data(digest_view(vm));
    message.number = number;
    message.signer = protobuf_data(private_key_spki(owner));
    message.labels = list;
    message.n_labels = labels->count;
    TRY(protobuf_pack(&message.base, SIGNED_LABELS_SIZE_MAX, &document));
    return signed_message_make(SIGNED_VM_LABELS, &scope, bytes_view(&document), &signer, ret_bytes);
}

static enum status labels_read(const Tccp__VmLabels *message, struct vm_labels *labels,
                               struct refusal *refusal)
{
    labels->count = 0;
    for (size_t i = 0; i < message->n_labels; i++) {
        const Tccp__VmLabel *item = message->labels[i];
        struct vm_label label;

        TRY(label_read(protobuf_view(item->key), protobuf_view(item->value), &label, refusal));
        if (position_of(labels, label.key) != i ||
            vm_labels_put(labels, &label, NULL) != STATUS_OK) {
            return refuse(refusal, REFUSAL_MALFORMED, "labels: not sorted, or too many");
        }
    }
    return STATUS_OK;
}

/* Without a scope, the signature is not verified. */
static enum status document_read(struct view bytes, const struct scope *scope,
                                 struct signed_labels *ret_document, struct refusal *refusal)
{
    OWN(signed_message) struct signed_message parts = {0};
    OWN(message) Tccp__VmLabels *message = NULL;
    OWN(public_key) struct public_key *key = NULL;

    if (bytes.size > SIGNED_LABELS_SIZE_MAX) {
        return refuse(refusal, REFUSAL_TOO_LARGE, "labels of %zu bytes", bytes.size);
    }
    TRY(signed_message_parse(SIGNED_VM_LABELS, bytes, &parts, refusal));
    message = (Tccp__VmLabels *)protobuf_unpack_strict(
        &tccp__vm_labels__descriptor, bytes_view(&parts.document), SIGNED_LABELS_SIZE_MAX);
    if (!message || message->number == 0 || !message_digest(message->vm, &ret_document->vm)) {
        return refuse(refusal, REFUSAL_MALFORMED, "labels");
    }
    TRY(labels_read(message, &ret_document->labels, refusal));
    ret_document->number = message->number;
    ret_document->signer = sha256(protobuf_view(message->signer));
    ret_document->digest = sha256(bytes_view(&parts.document));
    if (!scope) {
        return STATUS_OK;
    }
    if (public_key_parse(protobuf_view(message->signer), &key) != STATUS_OK) {
        return refuse(refusal, REFUSAL_MALFORMED, "labels: the signer's key");
    }
    return document_signature_check(SIGNED_VM_LABELS, scope, bytes_view(&parts.document),
                                    bytes_view(&parts.signature), key, refusal);
}

enum status signed_labels_parse(struct view bytes, struct signed_labels *ret_document,
                                struct refusal *refusal)
{
    if (bytes.size > 0) {
        return document_read(bytes, NULL, ret_document, refusal);
    }
    /* Lists call this for every VM, so the unused items are not cleared. */
    ret_document->vm = ret_document->signer = ret_document->digest = (struct digest){{0}};
    ret_document->number = ret_document->labels.count = 0;
    return STATUS_OK;
}

enum status signed_labels_check(struct view bytes, const struct digest *perimeter_id,
                                const struct digest *vm, struct signed_labels *ret_document,
                                struct refusal *refusal)
{
    const struct scope scope = {.perimeter_id = *perimeter_id};

    TRY(document_read(bytes, &scope, ret_document, refusal));
    return digest_equal(&ret_document->vm, vm)
               ? STATUS_OK
               : refuse(refusal, REFUSAL_NOT_AUTHORIZED, "the labels are another VM's");
}
