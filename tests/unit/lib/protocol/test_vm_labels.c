/* The labels of a VM: their syntax, their limits and their signature. */
#include "lib/protocol/vm/vm_labels.h"

#include "tests/support/base/test.h"

#include <stdio.h>
#include <string.h>

static const struct digest perimeter = {{1}}, vm = {{2}}, other = {{3}};

static enum status put(struct vm_labels *labels, const char *text)
{
    struct label_word word;

    TRY(label_word_parse(text, LABEL_PAIR, &word, NULL));
    return vm_labels_put(labels, &word.label, NULL);
}

static struct bytes signed_as(const struct vm_labels *labels, uint64_t number)
{
    OWN(private_key) struct private_key *key = NULL;
    struct bytes bytes;

    assert_ok(private_key_derive_p256(view_string("keying material for an owner's key"), &key));
    assert_ok(signed_labels_make(&perimeter, &vm, number, labels, key, &bytes));
    return bytes;
}

static const char *verdict_on(struct bytes bytes, const struct digest *of_perimeter,
                              const struct digest *of_vm)
{
    struct signed_labels document;
    struct refusal refusal = {0};

    return signed_labels_check(bytes_view(&bytes), of_perimeter, of_vm, &document, &refusal) ==
                   STATUS_OK
               ? "none"
               : refusal_name(refusal.code);
}

TEST(a_malformed_label_is_refused)
{
    static const char *const texts[] = {"",      "=x",    "key",    "key-",    "a-=x",  "-a=x",
                                        "a b=x", "{a}=x", "a=x\ny", "a=\x1bx", "a=\xff"};
    struct vm_labels labels = {0};
    char text[512];

    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        assert_int_equal(put(&labels, texts[i]), STATUS_REFUSED);
    }
    (void)snprintf(text, sizeof text, "%0*d=x", LABEL_KEY_SIZE_MAX + 1, 0);
    assert_int_equal(put(&labels, text), STATUS_REFUSED);
    (void)snprintf(text, sizeof text, "a=%0*d", LABEL_VALUE_SIZE_MAX + 1, 0);
    assert_int_equal(put(&labels, text), STATUS_REFUSED);
    assert_int_equal(labels.count, 0);
}

TEST(a_word_sets_removes_or_selects)
{
    struct vm_labels labels = {0};
    struct label_word word;

    assert_ok(put(&labels, "b=x=y-"));
    assert_ok(put(&labels, "a="));
    assert_string_equal(vm_labels_get(&labels, "b"), "x=y-");
    assert_ok(label_word_parse("b", LABEL_KEY, &word, NULL));
    assert_true(label_word_matches(&word, &labels));
    assert_ok(label_word_parse("b=", LABEL_KEY, &word, NULL));
    assert_false(label_word_matches(&word, &labels));
    assert_ok(label_word_parse("a-", LABEL_REMOVAL, &word, NULL));
    assert_int_equal(word.form, LABEL_REMOVAL);
    vm_labels_remove(&labels, word.label.key);
    vm_labels_remove(&labels, word.label.key);
    assert_true(labels.count == 1 && !vm_labels_get(&labels, "a"));
}

TEST(the_largest_set_fits_its_document_and_takes_no_more)
{
    struct vm_labels labels = {0};
    struct signed_labels document;
    OWN(bytes) struct bytes bytes = {0};
    char text[512];

    for (int i = LABEL_COUNT_MAX; i > 0; i--) {
        (void)snprintf(text, sizeof text, "%020d=%020d", i, i);
        assert_ok(put(&labels, text));
    }
    assert_int_equal(put(&labels, "a=b"), STATUS_REFUSED);
    (void)snprintf(text, sizeof text, "%020d=%069d", 1, 0);
    assert_int_equal(put(&labels, text), STATUS_REFUSED);
    (void)snprintf(text, sizeof text, "%020d=%068d", 1, 0);
    assert_ok(put(&labels, text));
    bytes = signed_as(&labels, UINT64_MAX);
    assert_ok(signed_labels_check(bytes_view(&bytes), &perimeter, &vm, &document, NULL));
    assert_true(vm_labels_equal(&document.labels, &labels));
}

TEST(labels_hold_only_unchanged_and_for_their_vm_and_perimeter)
{
    struct vm_labels labels = {0};
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(put(&labels, "env=prod"));
    bytes = signed_as(&labels, 1);
    assert_string_equal(verdict_on(bytes, &perimeter, &vm), "none");
    assert_string_equal(verdict_on(bytes, &perimeter, &other), "not-authorized");
    assert_string_equal(verdict_on(bytes, &other, &vm), "bad-signature");
    assert_string_equal(verdict_on((struct bytes){0}, &perimeter, &vm), "malformed");
    for (size_t i = 0; i < bytes.size; i++) {
        bytes.data[i] ^= 1;
        assert_string_not_equal(verdict_on(bytes, &perimeter, &vm), "none");
        bytes.data[i] ^= 1;
    }
}

TEST(a_signed_document_that_breaks_the_rules_is_refused)
{
    static const struct vm_labels sets[] = {
        {2, {{"b", ""}, {"a", ""}}}, {2, {{"a", "1"}, {"a", "2"}}}, {1, {{"a", "\n"}}}};

    for (size_t i = 0; i < ARRAY_SIZE(sets); i++) {
        OWN(bytes) struct bytes bytes = signed_as(&sets[i], 1);

        assert_string_equal(verdict_on(bytes, &perimeter, &vm), "malformed");
    }
}
