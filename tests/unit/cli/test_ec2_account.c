/* The records of tccp-ec2 as a team shares them. */
#include "tests/support/base/test.h"

#include "cli/ec2/model/history.h"
#include "cli/ec2/model/rules.h"
#include "cli/ec2/model/sealed_records.h"
#include "cli/ec2/model/team.h"

#include <string.h>

enum { ANN, BOB, EVE, KEY_COUNT };

static struct private_key *keys[KEY_COUNT];
static Tccp__Ec2Records *records;
static struct refusal refusal;

static struct digest id_of(unsigned key)
{
    return sha256(private_key_spki(keys[key]));
}

static struct ec2_id group_add(Tccp__Ec2Records *to, const char *name, const char *seed)
{
    return ec2_id_derive("sg-",
                         ec2_group_add(to, name, "", NULL, sha256(view_string(seed)), 1)->id);
}

static int set_up(UNUSED void **state)
{
    Tccp__Ec2Records empty = TCCP__EC2_RECORDS__INIT;
    const struct digest perimeter = {{1}};
    struct digest founder;

    for (unsigned i = 0; i < KEY_COUNT; i++) {
        assert_ok(private_key_generate(i == BOB ? KEY_ECDSA_P256 : KEY_ED25519, &keys[i]));
    }
    founder = id_of(ANN);
    empty.format = EC2_SHARED_FORMAT;
    empty.founder = protobuf_data(digest_view(&founder));
    empty.perimeter = protobuf_data(digest_view(&perimeter));
    empty.secret_key = protobuf_string("the secret of Ann's endpoint");
    records = ec2_records_copy(&empty);
    ec2_member_add(records, private_key_spki(keys[ANN]));
    ec2_member_add(records, private_key_spki(keys[BOB]));
    (void)group_add(records, EC2_DEFAULT_GROUP, "first");
    return 0;
}

static int tear_down(UNUSED void **state)
{
    for (unsigned i = 0; i < KEY_COUNT; i++) {
        private_key_free(keys[i]);
    }
    ec2_records_cleanup(&records);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static bool is_not_eve(UNUSED const void *argument, const struct digest *key_id)
{
    const struct digest eve = id_of(EVE);

    return !digest_equal(key_id, &eve);
}

static Tccp__Ec2Records *open_as(unsigned key, unsigned founder, struct view document)
{
    Tccp__Ec2Records local = TCCP__EC2_RECORDS__INIT, *opened = NULL;
    const struct ec2_reader reader = {keys[key], &local, id_of(founder), is_not_eve, NULL, NULL};

    local.perimeter = records->perimeter;
    refusal = (struct refusal){0};
    (void)!ec2_records_open(document, &reader, &opened, &refusal);
    return opened;
}

TEST(only_members_read_the_records_and_only_as_their_own_account)
{
    OWN(ec2_records) Tccp__Ec2Records *opened = NULL;
    OWN(bytes) struct bytes document = {0};

    assert_ok(ec2_records_seal(records, keys[ANN], &document));
    assert_null(memmem(document.data, document.size, EC2_DEFAULT_GROUP, strlen(EC2_DEFAULT_GROUP)));
    opened = open_as(BOB, ANN, bytes_view(&document));
    assert_non_null(ec2_record_named(opened, EC2_GROUP, EC2_DEFAULT_GROUP));
    assert_string_equal(opened->secret_key, "");
    assert_null(open_as(EVE, ANN, bytes_view(&document)));
    assert_null(open_as(BOB, BOB, bytes_view(&document)));
    for (size_t i = 0; i < document.size; i++) {
        document.data[i] ^= 1;
        assert_null(open_as(BOB, ANN, bytes_view(&document)));
        document.data[i] ^= 1;
    }
}

TEST(a_signer_or_a_member_outside_the_configuration_is_refused)
{
    OWN(bytes) struct bytes forged = {0}, widened = {0};

    assert_ok(ec2_records_seal(records, keys[EVE], &forged));
    assert_null(open_as(BOB, ANN, bytes_view(&forged)));
    assert_int_equal(refusal.code, REFUSAL_NOT_AUTHORIZED);
    ec2_member_add(records, private_key_spki(keys[EVE]));
    assert_ok(ec2_records_seal(records, keys[ANN], &widened));
    assert_null(open_as(BOB, ANN, bytes_view(&widened)));
    assert_int_equal(refusal.code, REFUSAL_NOT_AUTHORIZED);
}

TEST(a_restoration_keeps_what_users_have_changed_in_doubt)
{
    const struct ec2_id deleted = group_add(records, "deleted in doubt", "second");
    OWN(ec2_records) Tccp__Ec2Records *later = ec2_records_copy(records);
    OWN(ec2_records) Tccp__Ec2Records *doubted = ec2_records_copy(records);
    const struct digest bob = id_of(BOB);

    (void)group_add(later, "forgotten", "third");
    ec2_member_add(later, private_key_spki(keys[EVE]));
    ec2_history_advance(records, later, EC2_BY_USER);
    doubted->is_in_doubt = true;
    ec2_record_remove(doubted, ec2_record_find(doubted, EC2_GROUP, deleted.text));
    ec2_member_remove(doubted, &bob);
    ec2_history_advance(records, doubted, EC2_BY_USER);
    assert_true(ec2_history_is_ahead(later, doubted));
    ec2_history_restore(later, doubted);
    assert_true(later->is_in_doubt);
    assert_non_null(ec2_record_named(later, EC2_GROUP, "forgotten"));
    assert_null(ec2_record_find(later, EC2_GROUP, deleted.text));
    assert_int_equal(later->n_members, 2);
    assert_int_equal(ec2_member_key(later, hex_short(digest_view(&bob)).text).size, 0);
    assert_true(ec2_history_is_ahead(doubted, records));
    ec2_history_confirm(doubted, 0);
    assert_false(ec2_history_is_ahead(later, doubted));
}

TEST(a_state_file_is_imported_once_and_its_names_stay_apart)
{
    const Tccp__Ec2Records empty = TCCP__EC2_RECORDS__INIT;
    OWN(ec2_records) Tccp__Ec2Records *file = ec2_records_copy(&empty);
    const struct ec2_id own = group_add(file, EC2_DEFAULT_GROUP, "second");
    const struct ec2_id web = group_add(file, "web", "third");

    ec2_history_import(records, file);
    assert_string_not_equal(ec2_record_find(records, EC2_GROUP, own.text)->group->name,
                            EC2_DEFAULT_GROUP);
    ec2_record_remove(records, ec2_record_named(records, EC2_GROUP, "web"));
    ec2_history_import(records, file);
    assert_null(ec2_record_find(records, EC2_GROUP, web.text));
}

TEST(a_tag_that_is_set_in_doubt_does_not_undo_a_later_termination)
{
    const Tccp__Ec2Instance blank = TCCP__EC2_INSTANCE__INIT;
    const char *id = ec2_record_add(records, "i-00000000000000001", &blank.base, 1)->id;
    OWN(ec2_records) Tccp__Ec2Records *later = ec2_records_copy(records);
    OWN(ec2_records) Tccp__Ec2Records *doubted = ec2_records_copy(records);

    ec2_record_find(later, EC2_INSTANCE, id)->instance->terminates = true;
    doubted->is_in_doubt = true;
    ec2_tag_put(ec2_record_find(doubted, EC2_INSTANCE, id), "a", "b");
    ec2_history_advance(records, doubted, EC2_BY_USER);
    ec2_history_restore(later, doubted);
    assert_true(ec2_record_find(later, EC2_INSTANCE, id)->instance->terminates);
    assert_string_equal(ec2_tag_get(ec2_record_find(later, EC2_INSTANCE, id), "a"), "b");
}

TEST(a_removal_examines_a_vm_whose_new_owner_was_never_recorded)
{
    const Tccp__Ec2Instance blank = TCCP__EC2_INSTANCE__INIT;
    Tccp__Ec2Record *record = ec2_record_add(records, "i-00000000000000001", &blank.base, 1);
    const struct digest bob = id_of(BOB);

    ec2_string_set(&records->own_key, ec2_key_word(private_key_spki(keys[ANN])).text);
    ec2_record_claim(records, record);
    ec2_member_dismiss(records, &bob);
    assert_true(ec2_owners_differ(records, record));
}
