/* What a customer's VMs may take: quotas, names, and room in the state. */
#include "tcd/core/tenant/quotas.h"

#include "tcd/core/tenant/accounts.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include <string.h>

static struct fixture fixture;

static int start(void **state)
{
    (void)state;
    fixture_start_guests(&fixture, 1);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    fixture_stop(&fixture);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

#define assert_verdict(command, name) assert_string_equal(fixture_try(&fixture, command), name)
#define LAUNCH(vm) fixture_guest_launch(&fixture, vm, 0)
#define DO(kind, vm) fixture_must(&fixture, fixture_vm_command(&fixture, kind, vm))

static void limit(uint64_t customer, enum quota_bound bound, uint64_t most)
{
    fixture_must(&fixture, fixture_quota(&fixture, customer, bound, most));
}

static struct command removal(uint64_t customer)
{
    struct command command = fixture_command(&fixture, COMMAND_QUOTA_REMOVED);

    command.quota.customer = fixture_key_id(customer);
    return command;
}

static const char *start_as(uint64_t actor, unsigned vm)
{
    return fixture_try_as(&fixture, actor,
                          fixture_vm_command(&fixture, COMMAND_RESTART_AUTHORIZED, vm));
}

TEST(only_operators_set_quotas_and_only_of_customers)
{
    const struct command own = fixture_quota(&fixture, FIXTURE_ALICE, BOUND_VMS, 1);

    assert_string_equal(fixture_try_as(&fixture, FIXTURE_ALICE, own), "not-authorized");
    assert_string_equal(fixture_try_as(&fixture, FIXTURE_OPERATOR, own), "none");
    assert_string_equal(fixture_try_as(&fixture, FIXTURE_ALICE, removal(FIXTURE_ALICE)),
                        "not-authorized");
    assert_verdict(fixture_quota(&fixture, FIXTURE_OPERATOR, BOUND_VMS, 1), "not-found");
    assert_verdict(fixture_quota(&fixture, 77, BOUND_VMS, 1), "not-found");
    assert_verdict(removal(FIXTURE_BOB), "not-found");
}

TEST(who_reaches_a_bound_is_told_which)
{
    static const struct {
        uint64_t one;
        const char *detail;
    } cases[BOUND_DEDICATED] = {
        {1, "vms: the limit is 2, with 2 in use, and the VM needs 1"},
        {1 << 20, "memory: the limit is 2M, with 2M in use, and the VM needs 1M"},
        {1, "vcpus: the limit is 2, with 2 in use, and the VM needs 1"},
        {FIXTURE_DISK_SIZE, "disk: the limit is 2G, with 2G in use, and the VM needs 1G"},
        {1, "addresses: the limit is 2, with 2 in use, and the VM needs 1"},
    };

    fixture_must(&fixture, LAUNCH(1));
    for (enum quota_bound bound = 0; bound < BOUND_DEDICATED; bound++) {
        limit(FIXTURE_ALICE, bound, 2 * cases[bound].one);
        assert_verdict(LAUNCH(10 + bound), "none");
        fixture_restore(&fixture);
        assert_verdict(LAUNCH(2), "quota");
        assert_string_equal(fixture.outcome.detail, cases[bound].detail);
        fixture_delete(&fixture, 10 + bound);
        fixture_must(&fixture, removal(FIXTURE_ALICE));
    }
}

TEST(a_stopped_vm_gives_back_memory_and_vcpus_only)
{
    for (enum quota_bound bound = 0; bound < BOUND_DEDICATED; bound++) {
        const struct digest alice = fixture_key_id(FIXTURE_ALICE);
        const bool is_given_back = bound == BOUND_MEMORY || bound == BOUND_VCPUS;
        const unsigned first = 10 + bound, second = 20 + bound;

        fixture_must(&fixture, LAUNCH(first));
        limit(FIXTURE_ALICE, bound, registry_account(fixture.registry, &alice).used[bound]);
        DO(COMMAND_VM_STOPPED, first);
        assert_verdict(LAUNCH(second), is_given_back ? "none" : "quota");
        assert_string_equal(start_as(FIXTURE_OPERATOR, first), is_given_back ? "quota" : "none");
        fixture_delete(&fixture, is_given_back ? second : first);
        if (is_given_back) {
            DO(COMMAND_VM_DELETED, first);
        }
        fixture_must(&fixture, removal(FIXTURE_ALICE));
    }
}

/* It may come back without anybody asking. */
TEST(a_lost_vm_keeps_its_share)
{
    struct command lost;

    limit(0, BOUND_VCPUS, 1);
    fixture_must(&fixture, LAUNCH(1));
    lost = fixture_vm_command(&fixture, COMMAND_VM_STOPPED, 1);
    lost.vm.cause = STOP_LOST;
    fixture_must(&fixture, lost);
    assert_verdict(LAUNCH(2), "quota");
    assert_string_equal(start_as(FIXTURE_ALICE, 1), "none");
}

TEST(an_own_limit_stands_before_the_default_bound_by_bound)
{
    limit(0, BOUND_VMS, 0);
    limit(0, BOUND_VCPUS, 1);
    assert_verdict(LAUNCH(1), "quota");
    limit(FIXTURE_ALICE, BOUND_VMS, QUOTA_UNLIMITED);
    assert_verdict(LAUNCH(1), "none");
    assert_verdict(LAUNCH(2), "quota");
    limit(FIXTURE_ALICE, BOUND_VCPUS, 3);
    assert_verdict(LAUNCH(2), "none");
    fixture_must(&fixture, removal(FIXTURE_ALICE));
    assert_verdict(LAUNCH(3), "quota");
}

TEST(a_bound_that_is_passed_stops_only_who_needs_more_of_it)
{
    struct command command = LAUNCH(2);

    fixture_must(&fixture, LAUNCH(1));
    limit(0, BOUND_ADDRESSES, 0);
    assert_verdict(command, "quota");
    command.launch_authorized.guest.network_count = 0;
    assert_verdict(command, "none");
}

TEST(a_disk_of_unknown_size_does_not_pass_a_disk_quota)
{
    struct command command = LAUNCH(1);

    command.launch_authorized.guest.traits.disk_size = 0;
    limit(0, BOUND_DISK, 100 * FIXTURE_DISK_SIZE);
    assert_verdict(command, "quota");
    assert_non_null(strstr(fixture.outcome.detail, "does not say how large"));
    assert_verdict(fixture_launch(&fixture, 1, 0), "quota");
    limit(0, BOUND_DISK, QUOTA_UNLIMITED);
    assert_verdict(command, "none");
}

TEST(a_start_by_the_second_key_counts_for_the_first_even_after_its_removal)
{
    struct command command = LAUNCH(1);

    command.launch_authorized.guest.traits.second_key = fixture_key_id(FIXTURE_BOB);
    limit(FIXTURE_BOB, BOUND_VMS, 0);
    fixture_must(&fixture, command);
    DO(COMMAND_VM_STOPPED, 1);
    limit(FIXTURE_ALICE, BOUND_MEMORY, 0);
    command = fixture_command(&fixture, COMMAND_USER_REMOVED);
    strcpy(command.user_removed.name.text, "alice");
    fixture_must(&fixture, command);
    assert_string_equal(start_as(FIXTURE_BOB, 1), "quota");
    limit(FIXTURE_ALICE, BOUND_MEMORY, 1 << 20);
    assert_string_equal(start_as(FIXTURE_BOB, 1), "none");
}

/* --- names --- */

static struct command web_of(uint64_t customer, unsigned vm)
{
    struct command command = fixture_launch(&fixture, vm, 0);

    command.launch_authorized.customer = fixture_key_id(customer);
    command.launch_authorized.name = (struct core_name){"web"};
    return command;
}

TEST(a_name_is_one_vms_among_those_of_its_customer)
{
    struct command command = LAUNCH(1);

    /* Nobody takes a name away by naming a second key. */
    command.launch_authorized.name = (struct core_name){"web"};
    command.launch_authorized.guest.traits.second_key = fixture_key_id(FIXTURE_BOB);
    fixture_must(&fixture, command);
    assert_verdict(web_of(FIXTURE_BOB, 2), "none");
    DO(COMMAND_VM_STOPPED, 1);
    fixture_restore(&fixture);
    assert_verdict(web_of(FIXTURE_ALICE, 3), "already-exists");
    DO(COMMAND_VM_DELETED, 1);
    assert_verdict(web_of(FIXTURE_ALICE, 3), "none");
}

TEST(vms_from_before_the_level_keep_their_names_and_count)
{
    fixture_stop(&fixture);
    fixture_start(&fixture, 1);
    fixture_register(&fixture, 0);
    fixture_must(&fixture, web_of(FIXTURE_ALICE, 1));
    fixture_must(&fixture, web_of(FIXTURE_ALICE, 2));
    fixture_add_guests(&fixture);
    fixture_restore(&fixture);
    limit(0, BOUND_VMS, 2);
    assert_verdict(LAUNCH(3), "quota");
    fixture_delete(&fixture, 1);
    assert_verdict(web_of(FIXTURE_ALICE, 3), "already-exists");
    assert_verdict(LAUNCH(3), "none");
}

/* --- room in the state --- */

static uint8_t filler[CORE_GUEST_REQUEST_SIZE_MAX];

static struct command launch_of_size(uint64_t customer, unsigned vm, size_t size)
{
    struct command command = LAUNCH(vm);

    command.launch_authorized.customer = fixture_key_id(customer);
    command.launch_authorized.request = (struct view){filler, size};
    command.launch_authorized.guest.network_count = 0;
    return command;
}

TEST(large_requests_are_bounded_for_each_customer_and_in_all)
{
    enum {
        EXCESS = 32 * 1024,
        SIZE = REQUEST_ORDINARY_SIZE + EXCESS,
        EACH = REQUEST_EXCESS_OF_CUSTOMER_SIZE_MAX / EXCESS,
        ALL = REQUEST_EXCESS_SIZE_MAX / EXCESS,
    };

    for (unsigned vm = 0; vm < ALL; vm++) {
        if (vm == EACH) {
            assert_verdict(launch_of_size(0, vm, SIZE), "limit");
        }
        fixture_must(&fixture, launch_of_size(vm / EACH, vm, SIZE));
    }
    assert_verdict(launch_of_size(77, ALL, SIZE), "limit");
    assert_verdict(launch_of_size(0, ALL, REQUEST_ORDINARY_SIZE), "none");
    fixture_delete(&fixture, 0);
    assert_verdict(launch_of_size(77, ALL + 1, SIZE), "none");
}

static size_t words_kept(uint64_t customer, unsigned vm, size_t size)
{
    struct command stopped;

    fixture_must(&fixture, launch_of_size(customer, vm, 1));
    stopped = fixture_vm_command(&fixture, COMMAND_VM_STOPPED, vm);
    stopped.vm.last_words = (struct view){filler, size};
    fixture_must(&fixture, stopped);
    return fixture_vm(&fixture, vm)->guest.last_words.size;
}

TEST(last_words_that_do_not_fit_are_dropped_and_the_vm_stops_all_the_same)
{
    enum {
        SIZE = 4096,
        EACH = LAST_WORDS_OF_CUSTOMER_SIZE_MAX / SIZE,
        ALL = LAST_WORDS_TOTAL_SIZE_MAX / SIZE,
    };

    for (unsigned vm = 0; vm < ALL; vm++) {
        if (vm == EACH) {
            assert_int_equal(words_kept(0, ALL, SIZE), 0);
        }
        assert_int_equal(words_kept(vm / EACH, vm, SIZE), SIZE);
    }
    assert_int_equal(words_kept(77, ALL + 1, SIZE), 0);
    DO(COMMAND_VM_DELETED, 0);
    assert_int_equal(words_kept(77, ALL + 2, SIZE), SIZE);
}

TEST(only_a_request_with_a_guest_may_be_large)
{
    struct command command = fixture_launch(&fixture, 1, 0), *decoded;
    OWN(bytes) struct bytes bytes = {0};

    command.launch_authorized.request = (struct view){filler, LAUNCH_REQUEST_SIZE_MAX + 1};
    assert_ok(command_encode(&command, &bytes));
    assert_status(command_decode(bytes_view(&bytes), &decoded), STATUS_MALFORMED);
    fixture_must(&fixture, launch_of_size(0, 1, sizeof filler));
    fixture_restore(&fixture);
}
