/* The records of tccp-ec2, and what it concludes from them. */
#include "tests/support/base/test.h"

#include "cli/ec2/model/instance_types.h"
#include "cli/ec2/model/labels.h"
#include "cli/ec2/model/plan.h"
#include "cli/ec2/model/rules.h"
#include "cli/ec2/model/team.h"

#include <stdio.h>
#include <string.h>

#define INSTANCE_ID "i-0123456789abcdef0"

static Tccp__Ec2Records *records;
static Tccp__Ec2Record *record;
static Tccp__CardStatus card = TCCP__CARD_STATUS__INIT, *cards[] = {&card};
static Tccp__VmStatus vm;

static Tccp__Ec2Record *group_join(const char *rules)
{
    struct firewall firewall;
    Tccp__Ec2Record *group;

    assert_ok(firewall_parse(rules, &firewall, NULL));
    group = ec2_group_add(records, rules, "", &firewall, sha256(view_string(rules)), 1);
    ec2_strings_add(&record->instance->n_group_ids, &record->instance->group_ids, group->id);
    return group;
}

static int records_make(UNUSED void **state)
{
    Tccp__Ec2Records empty = TCCP__EC2_RECORDS__INIT;
    Tccp__Ec2Instance instance = TCCP__EC2_INSTANCE__INIT;

    empty.format = EC2_LOCAL_FORMAT;
    records = ec2_records_copy(&empty);
    record = ec2_record_add(records, INSTANCE_ID, &instance.base, 1);
    tccp__vm_status__init(&vm);
    vm.generation = 2;
    vm.cards = cards;
    return 0;
}

static int records_free(UNUSED void **state)
{
    ec2_records_cleanup(&records);
    return 0;
}

TESTS_HAVE(.before_each = records_make, .after_each = records_free);

static void vm_bind(void)
{
    ec2_bytes_set(&record->instance->vm, digest_view(&(struct digest){{1}}));
}

static const Tccp__VmStatus *vm_in(const char *state)
{
    vm.state = protobuf_string(state);
    return &vm;
}

static enum ec2_state state_with(const char *state, uint64_t proven_generation)
{
    record->instance->proven_generation = proven_generation;
    return ec2_state_of(record->instance, state ? vm_in(state) : NULL);
}

static unsigned due(const char *state, uint64_t time_s)
{
    return ec2_steps_due(records, record, state ? vm_in(state) : NULL, time_s);
}

TEST(an_instance_runs_only_with_the_proof_of_its_current_run)
{
    assert_int_equal(state_with("running", 2), EC2_PENDING);
    vm_bind();
    assert_int_equal(state_with("running", 0), EC2_PENDING);
    assert_int_equal(state_with("running", 1), EC2_PENDING);
    assert_int_equal(due("running", 1), 1U << EC2_STEP_PROVE);
    assert_int_equal(state_with("launching", 2), EC2_PENDING);
    assert_int_equal(state_with("a state of the future", 2), EC2_PENDING);
    assert_int_equal(state_with("paused", 0), EC2_PENDING);
    assert_int_equal(state_with("resuming", 1), EC2_RUNNING);
    assert_int_equal(state_with("running", 2), EC2_RUNNING);
    assert_int_equal(due("running", 1), 0);
}

TEST(a_vm_that_has_stopped_or_was_forgotten_is_neither_launched_nor_terminated)
{
    assert_int_equal(due(NULL, 1), 1U << EC2_STEP_LAUNCH);
    assert_int_equal(due("launching", 1), 1U << EC2_STEP_BIND);
    assert_int_equal(due("deleted", 1), 1U << EC2_STEP_FINISH);
    vm_bind();
    assert_int_equal(due(NULL, 1) | due("lost", 1) | due("stopped", 1), 0);
    assert_int_equal(state_with(NULL, 2), EC2_STOPPED);
    assert_int_equal(state_with("lost", 2), EC2_STOPPED);
}

TEST(a_launch_that_arrives_after_the_termination_is_still_deleted)
{
    record->instance->terminates = true;
    assert_int_equal(due(NULL, 1), 1U << EC2_STEP_FINISH);
    record->instance->ended_at_s = 1;
    assert_int_equal(due("running", 1), 1U << EC2_STEP_BIND);
    vm_bind();
    assert_int_equal(due("running", 1), 1U << EC2_STEP_STOP);
    assert_int_equal(due("stopped", 2 + EC2_TERMINATED_VISIBLE_S), 1U << EC2_STEP_DELETE);
    assert_int_equal(due("deleted", 1 + EC2_TERMINATED_VISIBLE_S), 0);
    assert_int_equal(due("deleted", 2 + EC2_TERMINATED_VISIBLE_S), 1U << EC2_STEP_FORGET);
}

TEST(a_firewall_is_the_union_of_the_groups_if_tccp_can_enforce_that)
{
    struct ec2_error error = {.code = ""};
    struct firewall firewall, wanted;
    char many[16 * sizeof "udp/99,"] = "";

    assert_status(ec2_instance_firewall(records, record, &firewall, &error), STATUS_REFUSED);
    assert_string_equal(TAKE(error).code, EC2_UNSUPPORTED);
    (void)group_join("tcp/22,icmp@2001:db8::/32");
    (void)group_join("tcp/22@0.0.0.0/0,all@10.0.0.0/8");
    assert_ok(ec2_instance_firewall(records, record, &firewall, &error));
    assert_ok(firewall_parse("tcp/22@0.0.0.0/0,tcp/22@::/0,icmp@2001:db8::/32,all@10.0.0.0/8",
                             &wanted, NULL));
    assert_true(firewall_equal(&firewall, &wanted));
    for (size_t port = 1; port <= 15; port++) {
        (void)snprintf(many + strlen(many), sizeof many - strlen(many), "udp/%zu,", port);
    }
    (void)group_join(many);
    assert_status(ec2_instance_firewall(records, record, &firewall, &error), STATUS_REFUSED);
    assert_string_equal(error.code, "RulesPerSecurityGroupLimitExceeded");
}

TEST(a_firewall_that_a_recovery_has_left_partial_is_set_again)
{
    vm_bind();
    (void)group_join("tcp/22@10.0.0.0/8");
    vm.n_cards = 1;
    vm.allow = protobuf_string("tcp/22@10.0.0.0/8");
    assert_int_equal(due("running", 1) & 1U << EC2_STEP_ALLOW, 0);
    vm.firewall_partial = true;
    assert_int_not_equal(due("running", 1) & 1U << EC2_STEP_ALLOW, 0);
}

static struct firewall_text firewall_due(void)
{
    struct firewall firewall;

    return ec2_firewall_is_due(records, record, &vm, &firewall) ? firewall_show(&firewall)
                                                                : (struct firewall_text){""};
}

TEST(records_in_doubt_launch_nothing_and_only_close_ports)
{
    records->is_in_doubt = true;
    assert_int_equal(due(NULL, 1), 0);
    vm_bind();
    (void)group_join("tcp/22@10.0.0.0/8,tcp/80@10.0.0.0/8");
    vm.n_cards = 1;
    vm.allow = protobuf_string("tcp/22@10.0.0.0/8,tcp/443@10.0.0.0/8");
    assert_string_equal(firewall_due().text, "");
    ec2_strings_add(&records->n_touched_ids, &records->touched_ids, "sgr-00000000000000000");
    assert_string_equal(firewall_due().text, "tcp/22@10.0.0.0/8");
}

TEST(a_member_concludes_nothing_from_a_vm_that_it_may_not_see)
{
    const struct view other = view_string("another member's key");

    ec2_member_add(records, other);
    ec2_string_set(&record->creator, ec2_key_word(other).text);
    ec2_string_set(&record->worker, "another endpoint");
    assert_int_equal(due(NULL, 1), 0);
    assert_int_not_equal(due("running", 1) & 1U << EC2_STEP_BIND, 0);
    vm_bind();
    assert_int_not_equal(due("running", 1) & 1U << EC2_STEP_OWNERS, 0);
    record->instance->terminates = true;
    assert_int_equal(due(NULL, 1), 0);
    assert_int_equal(due("deleted", 1), 1U << EC2_STEP_FINISH);
}

TEST(a_group_as_a_source_stands_for_the_addresses_of_its_live_instances)
{
    Tccp__Ec2Instance blank = TCCP__EC2_INSTANCE__INIT, *peer;
    Tccp__Ec2Rule rule = TCCP__EC2_RULE__INIT;
    struct ec2_error error = {.code = ""};

    rule.group_id = rule.source_group_id = group_join("none")->id;
    rule.protocol = protobuf_string("icmp");
    (void)ec2_record_add(records, "sgr-00000000000000001", &rule.base, 1);
    blank.network = protobuf_string("lan");
    peer = ec2_record_add(records, "i-00000000000000001", &blank.base, 1)->instance;
    ec2_strings_add(&peer->n_group_ids, &peer->group_ids, rule.group_id);
    peer->address_count = FIREWALL_RULE_COUNT_MAX + 1;
    assert_status(ec2_firewall_check(records, record, &error), STATUS_REFUSED);
    ec2_strings_add(&peer->n_addresses, &peer->addresses, "10.0.0.7");
    ec2_strings_add(&peer->n_addresses, &peer->addresses, "2001:db8::7");
    vm.n_cards = 1;
    vm.allow = protobuf_string("all");
    assert_string_equal(firewall_due().text, "icmp@10.0.0.7/32");
    peer->terminates = true;
    assert_string_equal(firewall_due().text, "none");
}

TEST(a_tag_cannot_take_the_place_of_the_endpoints_own_labels)
{
    static struct vm_labels labels;

    ec2_string_set(&record->instance->key_name, "mine");
    ec2_tag_put(record, EC2_LABEL_PREFIX "key", "other");
    ec2_tag_put(record, "a=b", "c");
    ec2_tag_put(record, "two words", "x");
    ec2_tag_put(record, "Name", "a=b");
    ec2_labels_make(records, record, &vm, &labels);
    assert_int_equal(labels.count, 2);
    assert_string_equal(vm_labels_get(&labels, EC2_LABEL_PREFIX "key"), "mine");
    assert_string_equal(vm_labels_get(&labels, "Name"), "a=b");
}

TEST(a_state_file_that_is_cut_short_anywhere_is_refused)
{
    OWN(bytes) struct bytes file = {0};

    (void)group_join("tcp/22");
    assert_ok(protobuf_pack(&records->base, SIZE_MAX, &file));
    for (size_t size = 0; size <= file.size; size++) {
        OWN(ec2_records) Tccp__Ec2Records *read = ec2_records_parse((struct view){file.data, size});

        assert_int_equal(read != NULL, size == file.size);
    }
}

TEST(types_are_sorted_for_paging_and_a_vm_of_another_size_is_custom)
{
    for (const struct ec2_instance_type *type = ec2_instance_types; type[1].name; type++) {
        assert_true(strcmp(type[0].name, type[1].name) < 0);
    }
    assert_string_equal(ec2_instance_type_of(EC2_DEFAULT_TYPE, 2, 2ULL << 30), EC2_DEFAULT_TYPE);
    assert_string_equal(ec2_instance_type_of(EC2_DEFAULT_TYPE, 2, 3ULL << 30), "tccp.custom");
}
