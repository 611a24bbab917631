/* Who may join a private network. Every test ends by restoring the state from a snapshot. */
#include "tcd/core/state.h"
#include "tests/unit/tcd/core/private_steps.h"

enum { ALICE = FIXTURE_ALICE, BOB = FIXTURE_BOB, CAROL = FIXTURE_CAROL, SUCCESSOR = 300 };

#define assert_kept_out(command, words)                                                            \
    do {                                                                                           \
        assert_string_equal(fixture_try(&fixture, command), "private-network");                    \
        assert_non_null(strstr(fixture.outcome.detail, words));                                    \
    } while (0)

static int set_up(UNUSED void **state)
{
    private_start();
    return 0;
}

static int tear_down(UNUSED void **state)
{
    fixture_restore(&fixture);
    fixture_stop(&fixture);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static const struct vm *vm(unsigned number)
{
    return fixture_vm(&fixture, number);
}

static struct command by(uint64_t customer, struct command launch)
{
    launch.actor = launch.launch_authorized.customer = fixture_key_id(customer);
    return launch;
}

static struct command named(const char *name, struct command launch)
{
    launch.launch_authorized.name = (struct core_name){{0}};
    memcpy(launch.launch_authorized.name.text, name, strlen(name) + 1);
    return launch;
}

static struct command shared(struct command launch)
{
    launch.launch_authorized.guest.traits.share_service = fixture_key_id(1);
    return launch;
}

static struct command stopped_in(const char *network, unsigned number)
{
    struct command launch = launch_in(network, number, 0);

    launch.launch_authorized.guest.traits.disk_lasts = true;
    launch.launch_authorized.stays_stopped = true;
    return launch;
}

static struct command moving_to(const char *network, unsigned number)
{
    struct command command = fixture_policy_change(vm(number));

    memset(command.policy_changed.policy.private_network, 0, NAME_LENGTH_MAX + 1);
    memcpy(command.policy_changed.policy.private_network, network, strlen(network) + 1);
    return command;
}

static void owners_set(unsigned number, enum owner_role alice, enum owner_role bob,
                       enum owner_role carol)
{
    fixture_must(&fixture, fixture_owners_change(&vm(number)->disk,
                                                 (const enum owner_role[]){alice, bob, carol}));
}

static unsigned size_of_network(unsigned number)
{
    unsigned count = 0;

    for (const struct group_member *at = private_network_first(fixture.registry, vm(number)); at;
         at = at->next) {
        count += private_is_member(at->vm);
    }
    return count;
}

TEST(names_are_dns_labels)
{
    assert_string_equal(private_name_of("-My_DB.1@").text, "my-db-1");
    assert_string_equal(private_name_of("_._").text, "");
    assert_true(private_network_name_is_valid("acme-2"));
    for (const char *const *name = (const char *[]){"", "Acme", "a.b", "-a", "a-", "a b", NULL};
         *name; name++) {
        assert_false(private_network_name_is_valid(*name));
    }
}

TEST(a_network_is_one_customers_and_is_no_spread_group)
{
    struct command spread = launch_in("", THIRD, 0);

    fixture_must(&fixture, launch_in("acme", DB, 0));
    fixture_must(&fixture, by(BOB, launch_in("acme", WEB, 0)));
    strcpy(spread.launch_authorized.policy.spread, "acme");
    fixture_must(&fixture, spread);
    fixture_restore(&fixture);
    assert_int_equal(size_of_network(DB), 1);
    assert_int_equal(size_of_network(WEB), 1);
}

TEST(a_member_needs_level_9_and_format_5)
{
    struct command launch = launch_in("acme", DB, 0);

    launch.launch_authorized.guest.traits.version = GUEST_VERSION_INTEGRITY;
    assert_kept_out(launch, "format 5");
    fixture.registry->level = LEVEL_PRIVATE_NETWORKS - 1;
    assert_string_equal(fixture_try(&fixture, launch), "level");
    fixture.registry->level = LEVEL_LATEST;
}

TEST(the_first_nic_needs_a_narrow_ipv4_range_and_no_nic_may_overlap)
{
    static const struct {
        const char *range, *words;
        unsigned position;
    } cases[] = {
        {"", "within one /16", 0},
        {"2001:db8::/64", "within one /16", 0},
        {"10.20.0.0/15", "within one /16", 0},
        {"198.18.7.0/24", "overlaps", 0},
        {"198.18.8.0/24", "overlaps", 1},
        {"198.19.0.2-198.19.0.9/15", "overlaps", 0},
    };
    struct command launch = launch_in("acme", DB, 0);

    launch.launch_authorized.guest.network_count = 0;
    assert_kept_out(launch, "--network");
    for (unsigned i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct core_name name = {{'n', (char)('0' + i)}};

        fixture_must(&fixture, fixture_network(&fixture, name.text, cases[i].range, ""));
        launch = launch_in("acme", DB, 0);
        launch.launch_authorized.guest.networks[cases[i].position] = name;
        launch.launch_authorized.guest.network_count = cases[i].position + 1;
        assert_kept_out(launch, cases[i].words);
    }
}

TEST(all_members_are_alike_and_have_different_names)
{
    struct command launch = launch_in("acme", WEB, 0);

    fixture_must(&fixture, named("my-db", launch_in("acme", DB, 0)));
    launch.launch_authorized.guest.networks[0] = (struct core_name){"lan"};
    assert_kept_out(launch, "on network dmz");
    launch = launch_in("acme", WEB, 0);
    launch.launch_authorized.policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
    assert_kept_out(launch, "without --needs-host-profile");
    assert_kept_out(shared(launch_in("acme", WEB, 0)), "no key share");
    assert_kept_out(named("My_DB", launch_in("acme", WEB, 0)), "my-db.acme.internal");
    assert_kept_out(named("_", launch_in("acme", WEB, 0)), "a letter or a digit");
    fixture_must(&fixture, shared(named("My_DB", launch_in("safe", WEB, 0))));
    assert_kept_out(launch_in("safe", THIRD, 0), "a key share");
}

TEST(a_policy_change_is_checked_like_a_launch)
{
    struct command change;

    fixture_must(&fixture, stopped_in("acme", DB));
    fixture_must(&fixture, stopped_in("", WEB));
    fixture_must(&fixture, shared(stopped_in("", THIRD)));
    assert_kept_out(moving_to("acme", THIRD), "no key share");
    fixture_must(&fixture, moving_to("acme", WEB));
    assert_int_equal(size_of_network(DB), 2);

    change = moving_to("acme", WEB);
    change.policy_changed.name = (struct core_name){"VM.1"};
    assert_kept_out(change, "vm-1.acme.internal");
    change = moving_to("acme", WEB);
    change.policy_changed.networks[0] = (struct core_name){"lan"};
    assert_kept_out(change, "on network dmz");
    change.policy_changed.network_count = 0;
    assert_kept_out(change, "needs a NIC");
    fixture_must(&fixture, moving_to("", WEB));
    assert_int_equal(size_of_network(DB), 1);
}

TEST(only_the_first_owner_moves_a_vm_in_or_out)
{
    fixture_must(&fixture, stopped_in("acme", DB));
    owners_set(DB, OWNER_ADMIN, OWNER_ADMIN, OWNER_NONE);
    assert_string_equal(fixture_try_as(&fixture, BOB, moving_to("", DB)), "not-authorized");
    assert_string_equal(fixture_try_as(&fixture, BOB, moving_to("other", DB)), "not-authorized");
    assert_string_equal(fixture_try_as(&fixture, BOB, moving_to("acme", DB)), "none");
}

TEST(a_first_owner_who_was_removed_from_all_members_cannot_return)
{
    fixture_must(&fixture, stopped_in("acme", DB));
    owners_set(DB, OWNER_NONE, OWNER_ADMIN, OWNER_NONE);
    fixture_must(&fixture, stopped_in("", THIRD));
    assert_kept_out(launch_in("acme", WEB, 0), "no longer an administrator");
    assert_kept_out(moving_to("acme", THIRD), "no longer an administrator");
    /* The remaining administrators still change the members. */
    assert_string_equal(fixture_try_as(&fixture, BOB, moving_to("acme", DB)), "none");
}

TEST(a_network_follows_a_replaced_key)
{
    struct command replacement = fixture_command(&fixture, COMMAND_KEY_REPLACED);

    fixture_must(&fixture, stopped_in("acme", DB));
    owners_set(DB, OWNER_NONE, OWNER_ADMIN, OWNER_NONE);
    replacement.key_replaced.new_key = fixture_key_id(BOB);
    assert_string_equal(fixture_try_as(&fixture, ALICE, replacement), "none");
    fixture_must(&fixture, by(BOB, launch_in("acme", WEB, 0)));
    assert_int_equal(size_of_network(DB), 2);
}

TEST(a_removed_first_owner_does_not_return_with_a_new_key)
{
    struct command replacement = fixture_command(&fixture, COMMAND_KEY_REPLACED);

    fixture_must(&fixture, stopped_in("acme", DB));
    owners_set(DB, OWNER_NONE, OWNER_ADMIN, OWNER_NONE);
    replacement.key_replaced.new_key = fixture_key_id(CAROL);
    assert_string_equal(fixture_try_as(&fixture, ALICE, replacement), "none");
    assert_kept_out(by(CAROL, launch_in("acme", WEB, 0)), "no longer an administrator");
}

/* --- rekeys --- */

static void rekey_step(uint64_t actor, enum rekey_step step)
{
    struct command command = fixture_vm_command(&fixture, COMMAND_VM_REKEYED, DB);

    command.vm.rekey_step = step;
    command.vm.successor = vm(DB)->rekey.peer;
    assert_string_equal(fixture_try_as(&fixture, actor, command), "none");
}

static struct command successor(void)
{
    struct command launch = named(vm(DB)->name.text, stopped_in("acme", SUCCESSOR));

    launch.launch_authorized.predecessor = vm(DB)->id;
    launch.launch_authorized.exported_generation = vm(DB)->generation;
    return launch;
}

static const char *rekey_foreseen(uint64_t customer, bool has_share)
{
    static struct refusal refusal;
    const struct digest key = fixture_key_id(customer);

    return private_check_rekey(fixture.registry, vm(DB), &key, has_share, &refusal) == STATUS_OK
               ? ""
               : refusal.detail;
}

TEST(a_full_network_takes_a_successor_but_no_further_member)
{
    for (unsigned number = 1; number <= PRIVATE_MEMBER_COUNT_MAX; number++) {
        fixture_must(&fixture, stopped_in("acme", number));
    }
    assert_kept_out(launch_in("acme", SUCCESSOR + 1, 0), "250 members");
    fixture_must(&fixture, moving_to("acme", WEB));
    assert_string_equal(rekey_foreseen(ALICE, false), "");
    rekey_step(ALICE, REKEY_BEGIN);
    fixture_must(&fixture, successor());
    assert_true(private_is_member(vm(DB)) && !private_is_member(vm(SUCCESSOR)));
    rekey_step(ALICE, REKEY_HAND_OVER);
    assert_true(!private_is_member(vm(DB)) && private_is_member(vm(SUCCESSOR)));
    assert_int_equal(size_of_network(WEB), PRIVATE_MEMBER_COUNT_MAX);
    rekey_step(ALICE, REKEY_CANCEL);
    assert_true(private_is_member(vm(DB)));
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_DELETED, WEB));
    fixture_must(&fixture, launch_in("acme", SUCCESSOR + 1, 0));
}

TEST(only_a_sole_member_gets_a_share_by_a_rekey)
{
    fixture_must(&fixture, stopped_in("acme", DB));
    fixture_must(&fixture, stopped_in("acme", WEB));
    assert_non_null(strstr(rekey_foreseen(ALICE, true), "no key share"));
    rekey_step(ALICE, REKEY_BEGIN);
    assert_kept_out(shared(successor()), "no key share");
    fixture_must(&fixture, moving_to("", WEB));
    assert_string_equal(rekey_foreseen(ALICE, true), "");
    fixture_must(&fixture, shared(successor()));
    /* Until the rekey ends, either of the two may be the one that stays. */
    assert_kept_out(launch_in("acme", THIRD, 0), "key share");
    assert_kept_out(shared(launch_in("acme", THIRD, 0)), "key share");
}

TEST(another_administrator_rekeys_a_member_only_to_leave_its_first_owner_behind)
{
    struct command launch = launch_in("acme", WEB, 0);

    fixture_must(&fixture, stopped_in("acme", DB));
    owners_set(DB, OWNER_ADMIN, OWNER_ADMIN, OWNER_NONE);
    assert_non_null(strstr(rekey_foreseen(BOB, false), "ask its first owner"));
    owners_set(DB, OWNER_NONE, OWNER_ADMIN, OWNER_NONE);
    assert_string_equal(rekey_foreseen(BOB, false), "");
    rekey_step(BOB, REKEY_BEGIN);
    fixture_must(&fixture, by(BOB, successor()));
    /* The successor has no NIC yet, but will have that of the old VM. */
    launch.launch_authorized.guest.networks[0] = (struct core_name){"lan"};
    assert_kept_out(by(BOB, launch), "on network dmz");
    fixture_must(&fixture, by(BOB, launch_in("acme", WEB, 0)));
}
