/* Decisions are made after a backup, the state is recovered from it, and their entries return. */
#include "lib/perimeter/era.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/core/health/health.h"
#include "tcd/core/state.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include <stdio.h>

enum { GUEST = 1, SINCE_S = 1234 };

/* The lost coordinator, and the one that is recovered from its first state. */
static struct fixture lost, fixture;

static struct command allow(const struct fixture *of, const char *text)
{
    struct command command = fixture_vm_command(of, COMMAND_VM_ALLOWED, GUEST);

    (void)snprintf(command.vm.allow.text, sizeof command.vm.allow.text, "%s", text);
    return command;
}

static void populate(struct fixture *one)
{
    fixture_start_guests(one, 2);
    fixture_must(one, fixture_guest_launch(one, GUEST, 0));
    fixture_bring_up(one, GUEST);
    fixture_must(one, allow(one, "tcp/20-30,tcp/80@10.0.0.0/8"));
}

static int start(UNUSED void **state)
{
    struct command recovery;

    populate(&lost);
    populate(&fixture);
    recovery = fixture_recovery(&fixture);
    recovery.recovered.lost = (struct lost_history){.since_s = SINCE_S, .end_era = 1};
    fixture_must(&fixture, recovery);
    return 0;
}

static int stop(UNUSED void **state)
{
    fixture_stop(&lost);
    fixture_stop(&fixture);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

/* Its rules are valid until the lost coordinator's next command. */
static struct audit_fact last_fact(void)
{
    struct audit_entry entry;
    struct audit_fact fact;

    assert_ok(audit_entry_parse(lost.outcome.leaves[0], &entry));
    assert_true(audit_fact_of(&entry, &fact));
    fact.position = entry.index;
    fact.is_trusted = true;
    return fact;
}

static struct audit_fact lose(struct command command)
{
    fixture_must(&lost, command);
    return last_fact();
}

static void recall(struct audit_fact fact)
{
    fixture_restore(&fixture);
    fixture_must(&fixture,
                 (struct command){.kind = COMMAND_FACTS_RECALLED, .facts_recalled = {1, &fact}});
    fixture_restore(&fixture);
    assert_int_not_equal(lost_history_fate(fixture.registry, &fact), FATE_NEW);
}

static const struct vm *guest(void)
{
    return fixture_vm(&fixture, GUEST);
}

static void acknowledge(uint64_t key)
{
    assert_string_equal(
        fixture_try_as(&fixture, key, fixture_command(&fixture, COMMAND_RECOVERY_ACKNOWLEDGED)),
        "none");
}

static uint64_t unreviewed_s(uint64_t key)
{
    const struct digest id = fixture_key_id(key);

    return lost_history_unreviewed_s(fixture.registry, &id);
}

static void manifest_next(struct fixture *of, uint32_t nodes)
{
    of->manifest.version++;
    of->manifest.nodes = nodes;
    fixture_apply_manifest(of);
}

static void guest_miss(void)
{
    struct command located = fixture_vm_command(&fixture, COMMAND_VM_LOCATED, GUEST);

    located.vm.node = 0;
    fixture_must(&fixture, located);
    fixture_register(&fixture, 0);
}

TEST(a_refused_request_is_no_fact)
{
    struct audit_entry entry;
    struct audit_fact fact;

    assert_string_equal(fixture_try_as(&lost, FIXTURE_CAROL, allow(&lost, "all")),
                        "not-authorized");
    assert_ok(audit_entry_parse(lost.outcome.leaves[0], &entry));
    assert_false(audit_fact_of(&entry, &fact));
}

TEST(an_unverified_firewall_only_closes_until_it_is_verified)
{
    struct audit_fact fact = lose(allow(&lost, "tcp/22,tcp/80,udp/25"));

    fact.is_trusted = false;
    recall(fact);
    assert_string_equal(guest()->guest.allow, "tcp/22,tcp/80@10.0.0.0/8");
    assert_false(firewall_needs_record(fixture.registry, guest()));
    fact.is_trusted = true;
    recall(fact);
    assert_string_equal(guest()->guest.allow, "tcp/22,tcp/80,udp/25");
    assert_false(guest()->recall.is_firewall_partial);
}

TEST(an_unverified_firewall_is_reported_even_if_it_opens_nothing)
{
    struct audit_fact fact = lose(allow(&lost, "tcp/22"));

    fact.is_trusted = false;
    recall(fact);
    assert_true(guest()->recall.is_firewall_partial);
}

TEST(a_firewall_that_an_earlier_recovery_has_lost_only_closes)
{
    struct command recovery = fixture_recovery(&fixture);

    recovery.recovered.lost =
        (struct lost_history){.since_s = SINCE_S, .first_era = 1, .end_era = 2};
    fixture_must(&fixture, recovery);
    recall(lose(allow(&lost, "tcp/22,tcp/443")));
    assert_string_equal(guest()->guest.allow, "tcp/22");
}

TEST(a_lost_seed_vouches_for_nothing_about_a_vm_of_a_later_epoch)
{
    const struct audit_fact fact = lose(allow(&lost, "all"));
    struct perimeter *perimeter = &fixture.registry->perimeter;

    perimeter->lost.epoch = 1;
    perimeter->epoch = perimeter->lost_epoch = 2;
    assert_int_equal(lost_history_fate(fixture.registry, &fact), FATE_NEW);
    perimeter->epoch = 3;
    assert_int_equal(lost_history_fate(fixture.registry, &fact), FATE_OUTDATED);
    /* The next recovery is from a backup of that later epoch. */
    perimeter->lost.epoch = 3;
    assert_int_equal(lost_history_fate(fixture.registry, &fact), FATE_NEW);
}

TEST(a_firewall_of_unknown_order_or_after_the_review_only_closes)
{
    struct audit_fact fact = lose(allow(&lost, "tcp/22,tcp/23,tcp/443"));

    fact.number = 0;
    recall(fact);
    assert_string_equal(guest()->guest.allow, "tcp/22,tcp/23");
    acknowledge(FIXTURE_ALICE);
    recall(lose(allow(&lost, "tcp/22,tcp/443")));
    assert_string_equal(guest()->guest.allow, "tcp/22");
}

TEST(the_review_of_any_administrator_keeps_a_firewall_from_opening)
{
    const struct digest bob = fixture_key_id(FIXTURE_BOB);
    struct command removal = fixture_command(&fixture, COMMAND_USER_REMOVED);

    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_LOCATED, GUEST));
    fixture_must(&fixture,
                 fixture_owners_change(&guest()->disk, (const enum owner_role[]){
                                                           OWNER_ADMIN, OWNER_ADMIN, OWNER_NONE}));
    acknowledge(FIXTURE_BOB);
    recall(lose(allow(&lost, "tcp/22,tcp/443")));
    assert_string_equal(guest()->guest.allow, "tcp/22");

    removal.user_removed.name = registry_user_by_key(fixture.registry, &bob)->name;
    fixture_must(&fixture, removal);
    recall(lose(allow(&lost, "all")));
    assert_string_equal(guest()->guest.allow, "tcp/22");
}

TEST(an_older_firewall_replaces_neither_unknown_rules_nor_the_owners_new_ones)
{
    struct audit_fact fact = lose(allow(&lost, "all"));

    recall((struct audit_fact){.kind = FACT_FIREWALL, .id = fact.id, .number = fact.number + 1});
    recall(fact);
    assert_string_equal(guest()->guest.allow, "none");
    fixture_must(&fixture, allow(&fixture, "icmp"));
    fact.number = era_floor(1) + 9;
    recall(fact);
    assert_string_equal(guest()->guest.allow, "icmp");
    assert_false(guest()->recall.is_firewall_partial);
}

TEST(a_user_who_was_added_again_stays_unless_the_role_changed)
{
    struct command remove = fixture_command(&lost, COMMAND_USER_REMOVED);
    struct command add = fixture_command(&lost, COMMAND_USER_ADDED);
    uint8_t key[CORE_KEY_SIZE_MAX];
    struct audit_fact removal;

    remove.user_removed.name = add.user_added.name = (struct core_name){"bob"};
    add.user_added.key = fixture_key(FIXTURE_BOB, key);
    add.user_added.role = USER_CUSTOMER;
    removal = lose(remove);
    recall(lose(add));
    recall(removal);
    assert_non_null(registry_user(fixture.registry, "bob"));
    fixture_must(&lost, remove);
    add.user_added.role = USER_AUDITOR;
    recall(lose(add));
    assert_null(registry_user(fixture.registry, "bob"));
}

static void alice_remove_and_add(void)
{
    struct command remove = fixture_command(&fixture, COMMAND_USER_REMOVED);
    struct command add = fixture_command(&fixture, COMMAND_USER_ADDED);
    uint8_t key[CORE_KEY_SIZE_MAX];

    remove.user_removed.name = add.user_added.name = (struct core_name){"alice"};
    add.user_added.key = fixture_key(FIXTURE_ALICE, key);
    add.user_added.role = USER_CUSTOMER;
    fixture_must(&fixture, remove);
    fixture_must(&fixture, add);
}

TEST(adding_an_owner_again_does_not_end_the_notice)
{
    acknowledge(FIXTURE_OPERATOR);
    alice_remove_and_add();
    assert_int_equal(unreviewed_s(FIXTURE_ALICE), SINCE_S);
}

TEST(adding_an_owner_again_lets_no_fact_open_a_reviewed_firewall)
{
    acknowledge(FIXTURE_ALICE);
    alice_remove_and_add();
    recall(lose(allow(&lost, "tcp/22,tcp/443")));
    assert_string_equal(guest()->guest.allow, "tcp/22");
}

TEST(an_unverified_fact_outdates_no_removal_revocation_or_hold)
{
    const struct digest bob = fixture_key_id(FIXTURE_BOB), ek = fixture_node(&fixture, 1)->ek_id;
    const struct audit_fact facts[] = {
        {.kind = FACT_USER_ADDED, .id = bob, .name = "customer", .position = 99},
        {.kind = FACT_NODE_ADMITTED, .id = ek, .position = 99},
        {.kind = FACT_VM_RELEASED, .id = guest()->id, .position = 99},
        {.kind = FACT_USER_REMOVED, .id = bob, .position = 9},
        {.kind = FACT_NODE_REVOKED, .id = ek, .position = 9},
        {.kind = FACT_VM_HELD, .id = guest()->id, .name = "runtime-integrity", .position = 9},
    };

    for (size_t i = 0; i < ARRAY_SIZE(facts); i++) {
        recall(facts[i]);
    }
    assert_null(registry_user(fixture.registry, "bob"));
    assert_int_equal(fixture_node(&fixture, 1)->standing, NODE_REVOKED);
    assert_true(health_holds(guest()));
}

TEST(a_restored_decision_is_a_fact_for_the_next_recovery)
{
    const struct digest id = guest()->id;
    struct audit_fact facts[] = {
        lose(allow(&lost, "tcp/443")),
        {.kind = FACT_POLICY, .id = id, .number = 3, .position = 9, .is_trusted = true},
        {.kind = FACT_VM_HELD, .id = id, .name = "runtime-integrity", .position = 9},
        {.kind = FACT_VM_DELETED, .id = id, .position = 9},
        {.kind = FACT_MANIFEST, .number = 9, .is_trusted = true},
    };

    for (size_t i = 0; i < ARRAY_SIZE(facts); i++) {
        struct audit_entry entry;
        struct audit_fact again;

        fixture_must(&fixture, (struct command){.kind = COMMAND_FACTS_RECALLED,
                                                .facts_recalled = {1, &facts[i]}});
        assert_ok(audit_entry_parse(fixture.outcome.leaves[0], &entry));
        assert_true(audit_fact_of(&entry, &again));
        assert_int_equal(again.kind, facts[i].kind);
        assert_int_equal(again.number, facts[i].number);
        assert_string_equal(again.name, facts[i].name);
        assert_true(digest_equal(&again.id, &facts[i].id));
        assert_true(view_equal(again.allow, facts[i].allow));
    }
}

TEST(a_node_stays_revoked_until_the_key_holders_admit_it_again)
{
    struct command revoke = fixture_command(&lost, COMMAND_NODE_REVOKED);
    struct audit_fact fact;

    revoke.node_revoked.node = fixture_node_name(1);
    fact = lose(revoke);
    recall(fact);
    assert_string_equal(fixture_try(&fixture, fixture_registration(&fixture, 1)), "node-revoked");
    manifest_next(&fixture, 1);
    manifest_next(&fixture, 3);
    fact.position++;
    recall(fact);
    assert_int_equal(fixture_node(&fixture, 1)->standing, NODE_GOOD);
}

TEST(a_cordon_returns_unless_it_was_lifted_since)
{
    struct command cordon = fixture_command(&lost, COMMAND_NODE_CORDONED), lift;

    cordon.node_cordoned.node = fixture_node_name(1);
    lift = cordon;
    cordon.node_cordoned.cordoned = true;
    recall(lose(cordon));
    assert_true(fixture_node(&fixture, 1)->cordoned);
    fixture_must(&fixture, lift);
    recall(lose(cordon));
    assert_false(fixture_node(&fixture, 1)->cordoned);
}

TEST(no_node_registers_before_a_lost_manifest_is_applied)
{
    manifest_next(&lost, 1);
    recall(last_fact());
    assert_string_equal(fixture_try(&fixture, fixture_registration(&fixture, 1)),
                        "manifest-expired");
    manifest_next(&fixture, 1);
    fixture_register(&fixture, 0);
}

TEST(only_an_owner_starts_a_vm_that_was_deleted_or_held)
{
    const struct audit_fact hold = {
        .kind = FACT_VM_HELD, .id = guest()->id, .name = "runtime-integrity", .position = 99};
    struct command restart;

    fixture_delete(&lost, GUEST);
    recall(last_fact());
    guest_miss();
    restart = fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, GUEST, 0);
    assert_string_equal(fixture_try_as(&fixture, FIXTURE_OPERATOR, restart), "not-authorized");
    recall(hold);
    assert_true(health_holds(guest()));
    assert_string_equal(fixture_try_as(&fixture, FIXTURE_ALICE, restart), "none");
    recall(last_fact());
    recall(hold);
    assert_false(guest()->recall.was_deleted);
    assert_false(health_holds(guest()));
}

TEST(a_lost_vm_with_a_lost_policy_waits_until_its_owner_sets_one)
{
    struct command change;
    struct audit_fact fact = {
        .kind = FACT_POLICY, .id = guest()->id, .number = 3, .position = 99, .is_trusted = true};

    recall(fact);
    guest_miss();
    assert_string_equal(
        fixture_try_as(&fixture, FIXTURE_ALICE,
                       fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, GUEST, 0)),
        "policy-outdated");
    assert_string_equal(
        fixture_try_as(&fixture, FIXTURE_ALICE,
                       fixture_vm_command(&fixture, COMMAND_VM_STOP_REQUESTED, GUEST)),
        "none");
    change = fixture_policy_change(guest());
    change.policy_changed.number = 4;
    fixture_must(&fixture, change);
    fact.number = 9;
    recall(fact);
    assert_int_equal(guest()->forgotten_policy_number, 0);
}

TEST(the_notice_outlasts_manifests_and_handovers_and_ends_for_one_user_at_a_time)
{
    manifest_next(&fixture, 3);
    assert_int_equal(unreviewed_s(FIXTURE_OPERATOR), SINCE_S);
    acknowledge(FIXTURE_ALICE);
    assert_int_equal(unreviewed_s(FIXTURE_AUDITOR), SINCE_S);
    acknowledge(FIXTURE_OPERATOR);
    manifest_next(&fixture, 3);
    fixture_must(&fixture, fixture_recovery(&fixture));
    fixture_restore(&fixture);
    assert_int_equal(unreviewed_s(FIXTURE_ALICE), 0);
    assert_int_equal(unreviewed_s(FIXTURE_OPERATOR), 0);
    assert_int_equal(unreviewed_s(FIXTURE_AUDITOR), 0);
    assert_int_equal(unreviewed_s(FIXTURE_BOB), SINCE_S);
}
