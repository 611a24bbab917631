/* Accepted labels survive being signed again, and an accepted word can be stored and found. */
#include "fuzz/vm_fuzz.h"
#include "lib/protocol/vm/vm_labels.h"

#include <stdlib.h>
#include <string.h>

static void round_trip(const struct vm_labels *labels)
{
    const struct vm_fuzz *fuzz = vm_fuzz();
    const struct digest *id = &fuzz->scope.perimeter_id;
    OWN(bytes) struct bytes bytes = {0};
    struct signed_labels again;

    ASSERT(signed_labels_make(id, id, 1, labels, fuzz->key, &bytes) == STATUS_OK);
    ASSERT(signed_labels_check(bytes_view(&bytes), id, id, &again, NULL) == STATUS_OK);
    ASSERT(vm_labels_equal(labels, &again.labels));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    /* With strndup(), the AddressSanitizer of gcc 12 wrongly checks one byte beyond the input. */
    char *text = calloc(1, size + 1);
    OWN(bytes) struct bytes message = {0};
    struct signed_labels document;
    struct vm_labels labels = {0};
    struct label_word word;

    ASSERT(text);
    if (size > 0) {
        memcpy(text, data, size);
    }
    if (label_word_parse(text, LABEL_KEY | LABEL_REMOVAL, &word, NULL) == STATUS_OK) {
        ASSERT(vm_labels_put(&labels, &word.label, NULL) == STATUS_OK);
        ASSERT(label_word_matches(&word, &labels));
        round_trip(&labels);
    }
    free(text);
    if (vm_fuzz_sign(SIGNED_VM_LABELS, data, size, &message) &&
        signed_labels_parse(bytes_view(&message), &document, NULL) == STATUS_OK) {
        const struct digest vm = document.vm;

        round_trip(&document.labels);
        /* This signature names an epoch, so it never holds. */
        ASSERT(signed_labels_check(bytes_view(&message), &vm_fuzz()->scope.perimeter_id, &vm,
                                   &document, NULL) != STATUS_OK);
    }
    return 0;
}
