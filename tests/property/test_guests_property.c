/*
 * Random launches, stops, starts, deletions, networks and quotas. After each command everything is
 * counted anew from the VMs alone: no MAC and no address is there twice, and a launch or start is
 * accepted exactly where that count leaves room for it. A twin that is now and then replaced by its
 * snapshot has the same digest. Run one seed alone with `test_guests_property SEED`.
 */
#include "tcd/core/net/networks.h"
#include "tcd/core/tenant/accounts.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include <stdio.h>
#include <string.h>

enum { SEED_COUNT = 60, COMMAND_COUNT = 300, CUSTOMERS = 3, NAMES = 6, VM_MAX = COMMAND_COUNT };

/* What the test knows of the two networks that the nodes have. */
static const struct {
    const char *name;
    unsigned capacity, address_count; /* of a card */
} networks[] = {{"lan", 5, 1}, {"dmz", 3, 2}};

struct run {
    struct fixture fixture, twin;
    uint64_t random;
    unsigned vm_count;
    bool has_dmz;
    struct quota_limit limits[CUSTOMERS + 1][BOUND_COUNT]; /* the last is the default */
};

static unsigned verdicts[REFUSAL_CODE_COUNT];

static uint32_t draw(struct run *run, uint32_t bound)
{
    run->random ^= run->random << 13;
    run->random ^= run->random >> 7;
    run->random ^= run->random << 17;
    return (uint32_t)((run->random >> 16) % bound);
}

static enum refusal_code apply(struct run *run, struct command command)
{
    const enum refusal_code verdict = fixture_do(&run->fixture, &command);
    struct digest one = registry_digest(run->fixture.registry), other;

    assert_int_equal(fixture_do(&run->twin, &command), verdict);
    other = registry_digest(run->twin.registry);
    assert_true(digest_equal(&one, &other));
    verdicts[verdict]++;
    return verdict;
}

/* --- counted anew --- */

struct count {
    uint64_t used[CUSTOMERS][BOUND_COUNT];
    unsigned cards[ARRAY_SIZE(networks)];
    bool has_name[CUSTOMERS][NAMES];
};

static unsigned customer_of(const struct vm *vm)
{
    unsigned customer = 0;

    for (;; customer++) {
        const struct digest key_id = fixture_key_id(FIXTURE_ALICE + customer);

        if (digest_equal(&vm->customer, &key_id)) {
            return customer;
        }
    }
}

static void assert_differ(const struct vm_card *one, const struct vm_card *other)
{
    assert_memory_not_equal(one->mac, other->mac, MAC_SIZE);
    assert_int_equal(memcmp(one->mac, other->mac, CARD_MAC_NETWORK_SIZE) == 0,
                     strcmp(one->network.text, other->network.text) == 0);
    for (unsigned family = 0; family < FAMILY_COUNT; family++) {
        assert_true(one->addresses[family].size == 0 ||
                    memcmp(&one->addresses[family], &other->addresses[family],
                           sizeof(struct ip_address)) != 0);
    }
}

static struct count count_anew(const struct run *run)
{
    const struct vm_card *cards[VM_MAX];
    struct count count = {.cards = {0}};
    size_t cursor = 0, card_count = 0;
    const struct vm *vm;

    while ((vm = registry_vm_next(run->fixture.registry, &cursor))) {
        uint64_t *used;

        if (vm->state == VM_DELETED) {
            continue;
        }
        used = count.used[customer_of(vm)];
        count.has_name[customer_of(vm)][vm->name.text[0] - 'a'] = true;
        used[BOUND_VMS]++;
        used[BOUND_DISK] += vm->disk.size;
        used[BOUND_MEMORY] += vm->state == VM_STOPPED ? 0 : vm->memory_size;
        used[BOUND_VCPUS] += vm->state == VM_STOPPED ? 0 : vm->vcpu_count;
        for (unsigned i = 0; i < vm->guest.card_count; i++) {
            const unsigned network = strcmp(vm->guest.cards[i].network.text, "lan") != 0;

            for (size_t k = 0; k < card_count; k++) {
                assert_differ(cards[k], &vm->guest.cards[i]);
            }
            cards[card_count++] = &vm->guest.cards[i];
            count.cards[network]++;
            used[BOUND_ADDRESSES] += networks[network].address_count;
        }
    }
    return count;
}

static bool has_room(const struct run *run, const struct count *count, unsigned customer,
                     const uint64_t more[BOUND_COUNT])
{
    for (unsigned bound = 0; bound < BOUND_COUNT; bound++) {
        const struct quota_limit *own = &run->limits[customer][bound];
        const struct quota_limit *limit = own->is_set ? own : &run->limits[CUSTOMERS][bound];

        if (limit->is_set && more[bound] > 0 &&
            count->used[customer][bound] + more[bound] > limit->most) {
            return false;
        }
    }
    return true;
}

/* --- commands --- */

static void launch(struct run *run, struct count *count)
{
    const unsigned customer = draw(run, CUSTOMERS), name = draw(run, NAMES);
    struct command command = fixture_guest_launch(&run->fixture, run->vm_count, 0);
    struct guest_launch *guest = &command.launch_authorized.guest;
    uint64_t more[BOUND_COUNT] = {1, 1 + draw(run, 3), 1 + draw(run, 3), 1 + draw(run, 3), 0};
    bool fits = !count->has_name[customer][name];

    command.launch_authorized.customer = fixture_key_id(FIXTURE_ALICE + customer);
    command.launch_authorized.name = (struct core_name){{(char)('a' + name)}};
    command.launch_authorized.memory_size = more[BOUND_MEMORY];
    command.launch_authorized.vcpu_count = (uint32_t)more[BOUND_VCPUS];
    guest->traits.disk_size = more[BOUND_DISK];
    guest->network_count = draw(run, 3);
    for (unsigned i = 0; i < guest->network_count; i++) {
        const unsigned network = draw(run, ARRAY_SIZE(networks));

        strcpy(guest->networks[i].text, networks[network].name);
        more[BOUND_ADDRESSES] += networks[network].address_count;
        fits &=
            ++count->cards[network] <= networks[network].capacity && (network == 0 || run->has_dmz);
    }
    fits &= has_room(run, count, customer, more);
    assert_int_equal(apply(run, command) == REFUSAL_NONE, fits);
    run->vm_count += fits;
}

static void change_vm(struct run *run, const struct count *count)
{
    const unsigned number = run->vm_count - 1 - draw(run, run->vm_count < 12 ? run->vm_count : 12);
    const struct vm *vm = fixture_vm(&run->fixture, number);
    const uint64_t more[BOUND_COUNT] = {
        [BOUND_MEMORY] = vm->memory_size, [BOUND_VCPUS] = vm->vcpu_count};
    struct command command = fixture_vm_command(&run->fixture, COMMAND_VM_STOPPED, number);

    if (!vm_has_ended(vm)) {
        command.vm.cause = draw(run, 3) ? STOP_ENDED : STOP_FAILED;
        command.vm.last_words = view_string("words");
        assert_int_equal(apply(run, command), REFUSAL_NONE);
    } else if (vm->state == VM_DELETED || draw(run, 2)) {
        command.kind = COMMAND_VM_DELETED;
        (void)apply(run, command);
    } else {
        const bool fits = vm->state == VM_LOST || has_room(run, count, customer_of(vm), more);

        command.kind = COMMAND_RESTART_AUTHORIZED;
        command.actor = vm->customer;
        assert_int_equal(apply(run, command), fits ? REFUSAL_NONE : REFUSAL_QUOTA);
    }
}

static void change_quota(struct run *run)
{
    const unsigned customer = draw(run, CUSTOMERS + 1);
    const enum quota_bound bound = draw(run, BOUND_DEDICATED);
    const uint64_t most = draw(run, 3) ? 2 + draw(run, 8) : QUOTA_UNLIMITED;
    struct command command = fixture_quota(
        &run->fixture, customer < CUSTOMERS ? FIXTURE_ALICE + customer : 0, bound, most);

    run->limits[customer][bound] = (struct quota_limit){true, most};
    if (draw(run, 4) == 0) {
        command.kind = COMMAND_QUOTA_REMOVED;
        memset(run->limits[customer], 0, sizeof run->limits[customer]);
    }
    (void)apply(run, command);
}

/* Its range of IPv6 is the smaller one. */
static void change_dmz(struct run *run, const struct count *count)
{
    struct command command = fixture_network(&run->fixture, "dmz", "2001:db8::/126", "fe80::1");
    const bool changes = !run->has_dmz || count->cards[1] == 0;

    assert_null(ip_range_parse(view_string("10.8.0.0/29"), IP4_SIZE,
                               &command.network_added.subnets[FAMILY_IP4].range));
    if (run->has_dmz) {
        command = (struct command){.kind = COMMAND_NETWORK_REMOVED, .network_removed = {{"dmz"}}};
    }
    assert_int_equal(apply(run, command) == REFUSAL_NONE, changes);
    run->has_dmz ^= changes;
}

static void step(struct run *run)
{
    struct count count = count_anew(run);
    const unsigned choice = draw(run, 20);

    for (unsigned customer = 0; customer < CUSTOMERS; customer++) {
        const struct digest key_id = fixture_key_id(FIXTURE_ALICE + customer);
        const struct account account = registry_account(run->twin.registry, &key_id);

        assert_memory_equal(account.used, count.used[customer], sizeof account.used);
    }
    if (choice < 7 || run->vm_count == 0) {
        launch(run, &count);
    } else if (choice < 17) {
        change_vm(run, &count);
    } else if (choice == 17) {
        change_quota(run);
    } else if (choice == 18) {
        change_dmz(run, &count);
    } else {
        fixture_restore(&run->twin);
    }
}

static uint64_t failing_seed;

static int say_seed(void **state)
{
    (void)state;
    if (failing_seed != 0) {
        printf("# the last seed was %llu\n", (unsigned long long)failing_seed);
    }
    return 0;
}

TEST_WITH(no_address_is_given_twice_and_quotas_hold, NULL, say_seed)
{
    const uint64_t only = test_program.only_seed;

    for (uint64_t seed = only ? only : 1; seed <= (only ? only : SEED_COUNT); seed++) {
        struct run run = {.random = seed * 0x9e3779b97f4a7c15U + 1};

        failing_seed = seed;
        fixture_start_guests(&run.fixture, 1);
        fixture_start_guests(&run.twin, 1);
        for (unsigned i = 0; i < COMMAND_COUNT; i++) {
            step(&run);
        }
        fixture_stop(&run.fixture);
        fixture_stop(&run.twin);
    }
    failing_seed = 0;
    /* What never came was never compared. */
    assert_true(only || (verdicts[REFUSAL_QUOTA] && verdicts[REFUSAL_NETWORK_FULL] &&
                         verdicts[REFUSAL_NETWORK_IN_USE] && verdicts[REFUSAL_NETWORK_UNKNOWN] &&
                         verdicts[REFUSAL_ALREADY_EXISTS]));
}
