#include "lib/attest/reference_list.h"

#include "lib/base/text.h"

#include "tests/unit/lib/attest/evidence_files.h"
#include "tests/unit/lib/attest/log_writer.h"

static const struct digest first = {{0xf1}}, second = {{0xf2}}, unknown = {{0xee}};

/* A set that wants one value of PCR 0, and judges files where there are some. */
static struct reference_set *set_new(const char *name, const struct digest *value,
                                     struct bytes *files, const struct digest *file)
{
    struct reference_set *set = calloc(1, sizeof *set);

    assert_non_null(set);
    (void)snprintf(set->name, sizeof set->name, "%s", name);
    set->digest = sha256(view_string(name));
    assert_ok(pcr_policy_allow(&set->pcrs, 0, value));
    if (files) {
        OWN(file_set_builder) struct file_set_builder builder = {0};

        assert_ok(file_set_builder_add(&builder, view_string("/bin/x"), file));
        assert_ok(file_set_builder_take(&builder, files));
        assert_ok(file_set_open(bytes_view(files), &set->files.files));
        set->has_files = true;
    }
    return set;
}

/* Two versions side by side. */
struct versions {
    struct bytes files[2];
    struct reference_set *sets[2];
    struct reference_list list;
};

static void versions_free(struct versions *versions)
{
    reference_set_free(versions->sets[0]);
    reference_set_free(versions->sets[1]);
    bytes_free(&versions->files[0]);
    bytes_free(&versions->files[1]);
    free(versions);
}
DEFINE_OWN_POINTER(versions, versions_free)

static struct versions *versions_new(void)
{
    struct versions *versions = calloc(1, sizeof *versions);

    assert_non_null(versions);
    versions->sets[0] = set_new("old", &first, &versions->files[0], &first);
    versions->sets[1] = set_new("new", &second, &versions->files[1], &second);
    versions->list = (struct reference_list){2, {versions->sets[0], versions->sets[1]}};
    return versions;
}

static enum status check_boot(const struct reference_list *list, const struct digest *value,
                              const struct reference_set **set, struct refusal *refusal)
{
    struct pcr_bank bank = {.mask = 1, .values = {*value}};

    return reference_list_check_boot(list, 7, (struct view){0}, &bank, set, refusal);
}

static enum status check_file(const struct reference_list *list, const struct digest *digest,
                              bool violation, struct refusal *refusal)
{
    static const struct digest zero;
    OWN(writer) struct writer writer = writer_new(LOG_SIZE_MAX);
    struct ima_entry entry;
    struct reader reader;

    ima_write(&writer, PCR_IMA, violation ? &zero : digest, "/bin/x", NULL, violation);
    reader = reader_of(written(&writer));
    assert_ok(ima_entry_read(&reader, &entry));
    return reference_list_check_file(list, 2, &entry, refusal);
}

/* What a person mends is the newest version: its objection is the one that is told. */
TEST(boot_that_no_set_accepts_is_refused_for_the_last_ones_reason)
{
    OWN(versions) struct versions *versions = versions_new();
    const struct reference_set *set = NULL;
    struct refusal refusal;

    assert_refused(check_boot(&versions->list, &unknown, &set, &refusal), refusal,
                   REFUSAL_PCR_NOT_ALLOWED);
    assert_null(set);
    assert_string_equal(refusal.finding.expected, hex_digest(&second).text);
    versions->list.count = 1;
    assert_refused(check_boot(&versions->list, &second, &set, &refusal), refusal,
                   REFUSAL_PCR_NOT_ALLOWED);
    assert_null(set);
}

TEST(file_that_no_set_knows_is_refused)
{
    OWN(versions) struct versions *versions = versions_new();
    struct refusal refusal;

    assert_refused(check_file(&versions->list, &unknown, false, &refusal), refusal,
                   REFUSAL_FILE_NOT_ALLOWED);
    assert_string_equal(refusal.finding.expected, hex_digest(&second).text);
    assert_refused(check_file(&versions->list, &unknown, true, &refusal), refusal,
                   REFUSAL_IMA_VIOLATION);
    versions->list.count = 1;
    assert_refused(check_file(&versions->list, &second, false, &refusal), refusal,
                   REFUSAL_FILE_NOT_ALLOWED);
}

TEST(tpm_whose_firmware_no_set_allows_is_refused)
{
    OWN(versions) struct versions *versions = versions_new();
    const struct reference_set *set = NULL;
    struct refusal refusal;

    versions->sets[0]->firmware[versions->sets[0]->firmware_count++] = 6;
    assert_refused(check_boot(&versions->list, &first, &set, &refusal), refusal,
                   REFUSAL_PCR_NOT_ALLOWED); /* of the new one */
    versions->list.count = 1;
    assert_refused(check_boot(&versions->list, &first, &set, &refusal), refusal, REFUSAL_FIRMWARE);
    versions->sets[0]->firmware[0] = 7;
    assert_ok(check_boot(&versions->list, &first, &set, &refusal));
}

/* Not even where another set has the quote brought along that it does not look at. */
TEST(set_that_judges_no_pcr_accepts_no_boot)
{
    OWN(versions) struct versions *versions = versions_new();
    struct reference_set empty = {.name = "empty"};
    const struct reference_set *set;
    struct refusal refusal;

    versions->list.sets[0] = &empty;
    assert_refused(check_boot(&versions->list, &first, &set, &refusal), refusal,
                   REFUSAL_PCR_NOT_ALLOWED);
    versions->list.count = 1;
    assert_refused(check_boot(&versions->list, &first, &set, &refusal), refusal,
                   REFUSAL_POLICY_MISSING);
}

TEST(log_of_files_is_needed_where_one_set_judges_them)
{
    OWN(versions) struct versions *versions = versions_new();
    struct reference_list none = {0}, judges;

    assert_int_equal(reference_list_of_files(&versions->list).count, 2);
    assert_int_equal(reference_list_mask(&versions->list), PCR_MASK_BOOT | 1u << PCR_IMA);
    versions->sets[0]->has_files = false;
    judges = reference_list_of_files(&versions->list);
    assert_int_equal(judges.count, 1);
    assert_ptr_equal(judges.sets[0], versions->sets[1]);
    assert_true(reference_list_needs_ima_log(&versions->list).by_any);
    assert_false(reference_list_needs_ima_log(&versions->list).by_all);
    versions->sets[0]->has_files = true;
    assert_true(reference_list_needs_ima_log(&versions->list).by_all);
    assert_false(reference_list_needs_ima_log(&none).by_any);
    assert_false(reference_list_needs_ima_log(&none).by_all);
    assert_int_equal(reference_list_mask(&none), 0);
}

/* It would accept the host by itself, whatever runs there. */
TEST(set_that_judges_no_files_is_preferred)
{
    OWN(versions) struct versions *versions = versions_new();
    const struct reference_set *set;
    struct refusal refusal;

    assert_ok(pcr_policy_allow(&versions->sets[1]->pcrs, 0, &first));
    assert_ok(check_boot(&versions->list, &first, &set, &refusal));
    assert_ptr_equal(set, versions->sets[0]);
    versions->sets[1]->has_files = false;
    assert_ok(check_boot(&versions->list, &first, &set, &refusal));
    assert_ptr_equal(set, versions->sets[1]);
}

/* A renewal rests on the sets by which the boot was accepted: on these, in this order, and on the
 * one of them that did. */
TEST(every_list_has_a_digest_of_its_own)
{
    static const struct digest zero;
    OWN(versions) struct versions *versions = versions_new();
    struct reference_list none = {0}, one = {1, {versions->sets[0]}},
                          swapped = {2, {versions->sets[1], versions->sets[0]}};
    struct digest digests[] = {
        reference_list_digest(&none, NULL),
        reference_list_digest(&one, versions->sets[0]),
        reference_list_digest(&versions->list, versions->sets[0]),
        reference_list_digest(&versions->list, versions->sets[1]),
        reference_list_digest(&swapped, versions->sets[0]),
    };
    const struct reference_set *set;

    assert_true(digest_equal(&digests[0], &zero));
    for (size_t i = 0; i < ARRAY_SIZE(digests); i++) {
        for (size_t j = 0; j < i; j++) {
            assert_false(digest_equal(&digests[i], &digests[j]));
        }
        assert_int_equal(reference_list_is(&versions->list, &digests[i], &set), i == 2 || i == 3);
        assert_ptr_equal(set, i == 2 ? versions->sets[0] : i == 3 ? versions->sets[1] : NULL);
        assert_int_equal(reference_list_is(&none, &digests[i], &set), i == 0);
    }
}

TEST(boot_and_files_of_either_version_are_accepted)
{
    OWN(versions) struct versions *versions = versions_new();
    const struct reference_set *set = NULL;
    struct refusal refusal;

    assert_ok(check_boot(&versions->list, &first, &set, &refusal));
    assert_ptr_equal(set, versions->sets[0]);
    assert_ok(check_boot(&versions->list, &second, &set, &refusal));
    assert_ptr_equal(set, versions->sets[1]);
    assert_ok(check_file(&versions->list, &first, false, &refusal));
    assert_ok(check_file(&versions->list, &second, false, &refusal));
    assert_ok(ima_policy_except(&versions->sets[1]->files, IMA_EXCEPTION_VIOLATION,
                                view_string("/bin/")));
    assert_ok(check_file(&versions->list, &second, true, &refusal));
}
