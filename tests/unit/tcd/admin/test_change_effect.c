/* What the operator is told about a change. tests/property/test_changes_property.c checks that the
 * consequences are the real ones. */
#include "tcd/admin/change/change_effect.h"

#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

static struct forecast admits(void *argument, const struct node *node)
{
    (void)argument, (void)node;
    return (struct forecast){FORECAST_ADMITTED, ""};
}

/* The items and the consequences, one to a line. */
static const char *effect_of(const struct proposed_change *change)
{
    static char text[4096];
    OWN(change_effect) struct change_effect *effect = NULL;
    const struct roster roster = {0};
    FILE *file = fmemopen(text, sizeof text, "w");

    assert_non_null(file);
    text[0] = '\0';
    assert_ok(change_effect_new(fixture.registry, &roster, change, &effect));
    for (unsigned subject = 0; subject < EFFECT_SUBJECT_COUNT; subject++) {
        for (size_t i = 0; i < effect->lists[subject].count; i++) {
            const struct effect_item *item = &effect->lists[subject].items[i];

            (void)fprintf(file, "%s %s: %s\n", item->name.text, item->change, item->detail);
        }
    }
    for (size_t i = 0; i < effect->consequence_count; i++) {
        (void)fprintf(file, "%s\n", refusal_name(effect->consequences[i].code));
    }
    (void)fclose(file);
    return text;
}

static struct manifest_facts *next_facts(void)
{
    OWN(bytes) struct bytes document = fixture_manifest_document(&fixture.manifest);
    struct manifest_facts *facts = NULL;

    assert_ok(manifest_facts_parse(bytes_view(&document), &facts));
    return facts;
}

static const char *effect_of_facts(const struct manifest_facts *facts)
{
    return effect_of(&(struct proposed_change){.manifest = facts, .node_forecast = admits});
}

static const char *effect_of_manifest(void)
{
    OWN(manifest_facts) struct manifest_facts *facts = next_facts();

    return effect_of_facts(facts);
}

static const char *effect_of_revoking(unsigned node)
{
    return effect_of(&(struct proposed_change){.revoked = fixture_node(&fixture, node)});
}

TEST(a_manifest_that_changes_nothing_has_no_effect)
{
    run_with_data_on(ALONE);
    assert_string_equal(effect_of_manifest(), "");
}

TEST(revoking_a_node_names_its_vms_and_each_local_disk)
{
    run_with_data_on(ALONE);
    assert_says(effect_of_revoking(ALONE),
                "node-2 revoked: it runs 1 VM and holds 2 local disks\n");
    assert_says(effect_of_revoking(ALONE),
                "vm-1 stranded: the VM's boot disk, local to node node-2");
    assert_says(effect_of_revoking(ALONE), "stranded: a data disk of VM vm-1, local to");
    assert_says(effect_of_revoking(ALONE), "vm-1 interrupted");
    assert_says(effect_of_revoking(ALONE), "\nstranded-disks\n");
}

TEST(a_detached_disk_is_stranded_too_and_a_deleted_one_is_not)
{
    run_with_data_on(ALONE);
    detach_data();
    assert_done(OF_VM(COMMAND_VM_DELETED));
    fixture.manifest.nodes &= ~(1U << ALONE);
    assert_says(effect_of_manifest(), "stranded: a detached data disk");
    assert_null(strstr(effect_of_manifest(), "boot disk"));
}

TEST(dropping_a_node_that_was_revoked_strands_nothing_more)
{
    run_on(ALONE);
    assert_done(OF_NODE(COMMAND_NODE_REVOKED, ALONE));
    fixture.manifest.nodes &= ~(1U << ALONE);
    assert_string_equal(effect_of_manifest(),
                        "node-2 dropped: it runs 1 VM and holds 1 local disk\n");
}

TEST(replacing_a_node_says_that_its_drives_have_to_move_along)
{
    run_on(ALONE);
    fixture.manifest.new_nodes = fixture.manifest.declared_nodes = 1U << ALONE;
    assert_says(effect_of_manifest(), "holds 1 local disk; the new host needs the same drives");
    assert_null(strstr(effect_of_manifest(), "stranded"));
}

TEST(a_shared_disk_is_stranded_with_the_last_live_node_of_its_storage)
{
    run_on(SHARING);
    assert_null(strstr(effect_of_revoking(SHARING), "stranded"));
    fixture_expire(&fixture, ALSO_SHARING);
    assert_says(effect_of_revoking(SHARING), "in storage nas, which is left without a live node\n");
}

TEST(a_vm_without_a_persistent_disk_is_reported_but_needs_no_consent)
{
    assert_done(fixture_guest_launch(&fixture, VM, ALONE));
    fixture.manifest.nodes = 0;
    assert_says(effect_of_manifest(), "vm-1 interrupted");
    assert_says(effect_of_manifest(), "vm-1 unplaceable");
    assert_null(strstr(effect_of_manifest(), "stranded"));
}

TEST(an_operator_with_the_name_or_key_of_a_customer_displaces_the_customer)
{
    OWN(manifest_facts) struct manifest_facts *facts = next_facts();

    facts->operators[0].name = (struct core_name){"alice"};
    facts->operators[1].key_id = fixture_key_id(FIXTURE_BOB);
    assert_says(effect_of_facts(facts), "alice displaced");
    assert_says(effect_of_facts(facts), "bob displaced");
    assert_says(effect_of_facts(facts), "\ndisplaced-customers\n");
}

TEST(operators_that_go_with_their_sponsor_are_listed_and_need_no_consent)
{
    OWN(manifest_facts) struct manifest_facts *facts = next_facts();
    struct command command = fixture_command(&fixture, COMMAND_USER_ADDED);
    uint8_t key[CORE_KEY_SIZE_MAX];

    command.user_added.name = (struct core_name){"deputy"};
    command.user_added.role = USER_OPERATOR;
    command.user_added.key = fixture_key(7, key);
    assert_verdict_as(FIXTURE_OPERATOR, command, "none");
    facts->operators[0].key_id = fixture_key_id(8);
    assert_string_equal(
        effect_of_facts(facts),
        "operator removed: the manifest does not name this operator's key\n"
        "deputy removed: this operator may have been added by an operator who is removed\n");
}
