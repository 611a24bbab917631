#include "tcd/nodes/refusals.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/core_fixture.h"

#include <stdio.h>
#include <string.h>

static void note_of(struct refusals *refusals, const struct node *node, enum refusal_code code,
                    bool is_proven, uint64_t now_s)
{
    const struct refusal refusal = refusal_make(code, "as it was seen");

    refusals_note(refusals, node, &refusal, is_proven, "192.0.2.7:1234", now_s);
}

static void note(struct refusals *refusals, const char *name, enum refusal_code code,
                 bool is_proven, uint64_t now_s)
{
    struct node node = {.id = 1};

    (void)snprintf(node.name.text, sizeof node.name.text, "%s", name);
    note_of(refusals, &node, code, is_proven, now_s);
}

TEST(nothing_is_known_before_somebody_was_refused)
{
    OWN(refusals) struct refusals *refusals = NULL;

    assert_ok(refusals_new(&refusals));
    assert_null(refusals_find(refusals, "n1"));
}

TEST(the_last_refusal_of_a_host_is_kept_and_counted)
{
    OWN(refusals) struct refusals *refusals = NULL;
    const struct refusal_record *record;

    assert_ok(refusals_new(&refusals));
    note(refusals, "n1", REFUSAL_RESET, true, 10);
    note(refusals, "n1", REFUSAL_PCR_NOT_ALLOWED, true, 20);
    note(refusals, "n2", REFUSAL_CREDENTIAL, false, 30);
    record = refusals_find(refusals, "n1");
    assert_non_null(record);
    assert_int_equal(record->refusal.code, REFUSAL_PCR_NOT_ALLOWED);
    assert_int_equal(record->at_s, 20);
    assert_int_equal(record->count, 2);
    assert_true(record->is_proven);
    assert_string_equal(record->address, "192.0.2.7:1234");
    assert_string_equal(record->refusal.detail, "as it was seen");
    assert_int_equal(refusals_find(refusals, "n2")->count, 1);
}

/* Anybody knows the public half of a host's EK. */
TEST(who_has_not_shown_the_tpm_hides_no_fresh_refusal_of_who_has)
{
    OWN(refusals) struct refusals *refusals = NULL;

    assert_ok(refusals_new(&refusals));
    note(refusals, "n1", REFUSAL_PCR_NOT_ALLOWED, true, 100);
    note(refusals, "n1", REFUSAL_CREDENTIAL, false, 100 + REFUSAL_FRESH_S - 1);
    assert_int_equal(refusals_find(refusals, "n1")->refusal.code, REFUSAL_PCR_NOT_ALLOWED);
    assert_int_equal(refusals_find(refusals, "n1")->count, 1);
    note(refusals, "n1", REFUSAL_EK_CERTIFICATE, false, 100 + REFUSAL_FRESH_S);
    assert_int_equal(refusals_find(refusals, "n1")->refusal.code, REFUSAL_EK_CERTIFICATE);
    note(refusals, "n1", REFUSAL_RESET, true, 101 + REFUSAL_FRESH_S);
    assert_int_equal(refusals_find(refusals, "n1")->refusal.code, REFUSAL_RESET);
}

TEST(a_registration_ends_it_and_a_refused_one_does_not)
{
    OWN(refusals) struct refusals *refusals = NULL;
    struct fixture fixture;
    struct command command;

    assert_ok(refusals_new(&refusals));
    fixture_start(&fixture, 2);
    note(refusals, "node-0", REFUSAL_RESET, true, 1);
    note(refusals, "node-1", REFUSAL_RESET, true, 1);
    command = fixture_registration(&fixture, 0);
    command.rests.manifest_version++;
    (void)fixture_do(&fixture, &command);
    refusals_applied(refusals, fixture.registry, &command, &fixture.outcome);
    assert_non_null(refusals_find(refusals, "node-0"));
    command = fixture_registration(&fixture, 0);
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_NONE);
    refusals_applied(refusals, fixture.registry, &command, &fixture.outcome);
    assert_null(refusals_find(refusals, "node-0"));
    assert_non_null(refusals_find(refusals, "node-1"));
    fixture_stop(&fixture);
}

TEST(who_leaves_the_manifest_or_is_replaced_in_it_is_forgotten)
{
    OWN(refusals) struct refusals *refusals = NULL;
    struct fixture fixture;
    struct fixture_manifest manifest;
    struct command command;
    struct bytes document;

    assert_ok(refusals_new(&refusals));
    fixture_start(&fixture, 3);
    note_of(refusals, fixture_node(&fixture, 0), REFUSAL_RESET, true, 1);
    note_of(refusals, fixture_node(&fixture, 1), REFUSAL_RESET, true, 1);
    note_of(refusals, fixture_node(&fixture, 2), REFUSAL_RESET, true, 1);
    manifest = fixture.manifest;
    manifest.version++;
    manifest.nodes = 1 << 0 | 1 << 2;
    manifest.new_nodes = manifest.declared_nodes = 1 << 2;
    document = fixture_manifest_document(&manifest);
    command = fixture_command(&fixture, COMMAND_MANIFEST_APPLIED);
    command.manifest_applied.manifest = bytes_view(&document);
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_NONE);
    refusals_applied(refusals, fixture.registry, &command, &fixture.outcome);
    assert_non_null(refusals_find(refusals, "node-0"));
    assert_null(refusals_find(refusals, "node-1"));
    assert_null(refusals_find(refusals, "node-2"));
    bytes_free(&document);
    fixture_stop(&fixture);
}
