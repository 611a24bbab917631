/* Chains of owner tables: what a verifier accepts, and what a forger or a removed key can build. */
#include "lib/protocol/vm/owner_list.h"

#include "lib/protocol/vm/policy_change.h"
#include "nodeagent/vm/vm_owners.h"
#include "tests/support/base/test.h"

#include <string.h>

enum person { ALICE, BOB, CAROL, DAVE, PERSON_COUNT };
enum { KEPT_COUNT_MAX = 256 };

static const char secret[] = "the secret of thirty-two bytes..";

static struct {
    struct private_key *keys[PERSON_COUNT];
    struct digest ids[PERSON_COUNT], perimeter, vm;
    struct guest_setup setup; /* Alice has launched the VM alone. */
    struct owner_list initial;
    size_t kept_count;
    struct bytes kept[KEPT_COUNT_MAX];
} world;

static struct view key_of(enum person person)
{
    return private_key_spki(world.keys[person]);
}

static int set_up(UNUSED void **state)
{
    memset(&world, 0, sizeof world);
    for (enum person person = 0; person < PERSON_COUNT; person++) {
        assert_ok(private_key_generate(person == DAVE ? KEY_ED25519 : KEY_ECDSA_P256,
                                       &world.keys[person]));
        world.ids[person] = sha256(key_of(person));
    }
    world.perimeter = sha256(view_string("perimeter"));
    world.vm = sha256(view_string("vm"));
    world.setup.owner_count = 1;
    assert_ok(bytes_copy(key_of(ALICE), &world.setup.owners[0].key));
    world.initial = owner_list_of_launch(&world.vm, &world.setup);
    return 0;
}

static int tear_down(UNUSED void **state)
{
    for (enum person person = 0; person < PERSON_COUNT; person++) {
        private_key_free(world.keys[person]);
    }
    for (size_t i = 0; i < world.kept_count; i++) {
        bytes_free(&world.kept[i]);
    }
    bytes_free(&world.setup.owners[0].key);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

/* The next table, in which this person has that role. */
static struct owner_table with_role(const struct owner_list *list, enum person person,
                                    enum owner_role role)
{
    struct owner_table table = list->table;

    table.number++;
    assert_true(owner_table_set(&table, &world.ids[person], role));
    for (unsigned i = 0; i < table.count; i++) {
        if (digest_equal(&table.owners[i].key_id, &world.ids[person])) {
            table.owners[i].since = table.number;
        }
    }
    return table;
}

/* The result is parsed, but not verified. */
static struct owner_list sign(const struct owner_list *previous, enum person signer,
                              struct owner_table table)
{
    struct owner_step step = {.perimeter_id = world.perimeter,
                              .previous = previous,
                              .table = table,
                              .secret = view_string(secret),
                              .signer = world.keys[signer]};
    struct owner_list list;

    ASSERT(world.kept_count < KEPT_COUNT_MAX);
    memset(step.entropy, 7, sizeof step.entropy);
    for (unsigned i = 0; i < table.count; i++) {
        for (enum person person = 0; person < PERSON_COUNT; person++) {
            if (digest_equal(&table.owners[i].key_id, &world.ids[person])) {
                step.keys[i] = key_of(person);
            }
        }
    }
    assert_ok(owner_list_make(&step, &world.kept[world.kept_count]));
    assert_ok(owner_list_parse(bytes_view(&world.kept[world.kept_count++]), &list));
    return list;
}

static struct owner_list give(const struct owner_list *previous, enum person signer,
                              enum person person, enum owner_role role)
{
    return sign(previous, signer, with_role(previous, person, role));
}

static struct owner_list hand_over(const struct owner_list *previous, enum person signer,
                                   enum person heir)
{
    struct owner_table table = with_role(previous, heir, OWNER_ADMIN);

    table.first = world.ids[heir];
    table.first_since = table.number;
    return sign(previous, signer, table);
}

static bool verifies(struct view bytes)
{
    struct owner_list list;

    return owner_list_verify(bytes, &world.initial, &world.perimeter, &list, NULL) == STATUS_OK;
}

static bool follows(const struct owner_list *list, const struct owner_list *known)
{
    return verifies(list->bytes) &&
           owner_list_check_successor(list, &known->table, NULL) == STATUS_OK;
}

static bool opens(const struct owner_list *list, enum person person)
{
    OWN(secret) struct secret opened = {0};

    return owner_list_open(list, &world.perimeter, world.keys[person], &opened, NULL) ==
               STATUS_OK &&
           view_equal(secret_view(&opened), view_string(secret));
}

TEST(only_administrators_get_the_secret)
{
    struct owner_list list = give(&world.initial, ALICE, DAVE, OWNER_ADMIN);

    list = give(&list, DAVE, BOB, OWNER_POWER);
    assert_true(verifies(list.bytes));
    assert_true(opens(&list, ALICE) && opens(&list, DAVE));
    assert_false(opens(&list, BOB) || opens(&list, CAROL));
    assert_null(memmem(list.bytes.data, list.bytes.size, key_of(BOB).data, key_of(BOB).size));
}

TEST(only_an_administrator_signs_the_next_owner_list)
{
    const struct owner_list list = give(&world.initial, ALICE, BOB, OWNER_POWER);

    assert_false(verifies(give(&world.initial, CAROL, CAROL, OWNER_ADMIN).bytes));
    assert_false(verifies(give(&list, BOB, BOB, OWNER_ADMIN).bytes));
}

TEST(an_owner_list_counts_for_one_vm_in_one_perimeter)
{
    const struct owner_list list = give(&world.initial, ALICE, BOB, OWNER_ADMIN);

    world.initial.table.subject.bytes[0] ^= 1;
    assert_false(verifies(list.bytes));
    world.initial.table.subject = world.vm;
    world.perimeter.bytes[0] ^= 1;
    assert_false(verifies(list.bytes));
}

TEST(no_byte_of_an_owner_list_can_be_changed_or_cut_off)
{
    const struct owner_list first = give(&world.initial, ALICE, BOB, OWNER_ADMIN);
    const struct owner_list list = give(&first, BOB, CAROL, OWNER_VIEWER);
    uint8_t *data = world.kept[world.kept_count - 1].data;

    for (size_t i = 0; i < list.bytes.size; i++) {
        data[i] ^= 1;
        assert_false(verifies(list.bytes));
        data[i] ^= 1;
        assert_true(i == 0 || !verifies((struct view){data, i}));
    }
    assert_true(verifies(list.bytes));
}

TEST(a_removed_administrators_fork_is_refused_by_whoever_saw_the_removal)
{
    const struct owner_list shared = give(&world.initial, ALICE, BOB, OWNER_ADMIN);
    const struct owner_list removed = give(&shared, ALICE, BOB, OWNER_NONE);
    const struct owner_list rival = give(&shared, BOB, CAROL, OWNER_ADMIN);
    const struct owner_list longer = give(&rival, BOB, ALICE, OWNER_VIEWER);

    assert_true(follows(&removed, &shared) && follows(&removed, &removed));
    assert_true(follows(&longer, &shared));
    assert_false(follows(&shared, &removed));
    assert_false(follows(&world.initial, &removed));
    assert_false(follows(&rival, &removed));
    assert_false(follows(&longer, &removed));
}

TEST(a_list_from_before_a_removal_does_not_bring_the_key_back_unnoticed)
{
    const struct owner_list shared = give(&world.initial, ALICE, BOB, OWNER_ADMIN);
    const struct owner_list removed = give(&shared, ALICE, BOB, OWNER_NONE);
    struct owner_table unaware = with_role(&shared, CAROL, OWNER_VIEWER);
    struct owner_list list;

    unaware.number += 100;
    list = sign(&shared, ALICE, unaware);
    assert_false(follows(&list, &removed));
    list = give(&removed, ALICE, BOB, OWNER_ADMIN);
    list = give(&list, BOB, CAROL, OWNER_VIEWER);
    assert_true(follows(&list, &removed));
}

TEST(every_honest_list_follows_from_every_earlier_one_and_stays_small)
{
    enum { LIST_COUNT = 40 };
    struct owner_list lists[LIST_COUNT] = {world.initial};
    struct digest dice = world.vm;

    for (size_t count = 1; count < LIST_COUNT;) {
        const struct owner_list *last = &lists[count - 1];
        enum person signer, person;

        dice = sha256(digest_view(&dice));
        signer = dice.bytes[0] % PERSON_COUNT;
        person = dice.bytes[1] % PERSON_COUNT;
        if (signer == person ||
            owner_table_find(&last->table, &world.ids[signer]).role != OWNER_ADMIN) {
            continue;
        }
        lists[count] = give(last, signer, person, dice.bytes[2] % 2 ? OWNER_ADMIN : OWNER_NONE);
        for (size_t earlier = 0; earlier < count; earlier++) {
            assert_ok(owner_list_check_successor(&lists[count], &lists[earlier].table, NULL));
        }
        assert_true(verifies(lists[count++].bytes));
    }
    lists[0] = world.initial;
    for (unsigned i = 0; i < 100; i++) {
        lists[0] = give(&lists[0], ALICE, BOB, i % 2 ? OWNER_ADMIN : OWNER_NONE);
    }
    assert_int_equal(lists[0].bytes.data[0], 1);
}

TEST(only_the_first_owner_hands_that_position_over_and_nobody_undoes_it)
{
    const struct owner_list shared = give(&world.initial, ALICE, BOB, OWNER_ADMIN);
    const struct owner_list handed = hand_over(&shared, ALICE, CAROL);
    const struct owner_list later = give(&handed, BOB, DAVE, OWNER_VIEWER);
    struct owner_table stale = with_role(&shared, DAVE, OWNER_VIEWER);
    struct owner_list undone;

    assert_false(verifies(hand_over(&shared, BOB, BOB).bytes));
    assert_true(follows(&later, &handed));
    assert_true(owner_list_has_had_first(&later, &world.ids[CAROL]));
    stale.number += 100;
    undone = sign(&shared, BOB, stale);
    assert_false(follows(&undone, &handed));
}

TEST(a_table_has_sixteen_owners_and_an_administrator)
{
    struct owner_table table = with_role(&world.initial, ALICE, OWNER_ADMIN);
    OWN(bytes) struct bytes document = {0}, none = {0};

    for (unsigned i = 1; i <= OWNER_COUNT_MAX; i++) {
        assert_int_equal(owner_table_set(&table, &(struct digest){{(uint8_t)i}}, OWNER_VIEWER),
                         i < OWNER_COUNT_MAX);
    }
    table.signer = key_of(ALICE);
    assert_ok(owner_table_build(&table, &document));
    assert_true(owner_table_set(&table, &world.ids[ALICE], OWNER_POWER));
    assert_int_equal(owner_table_build(&table, &none), STATUS_MALFORMED);
}

/* --- the node --- */

TEST(a_node_keeps_its_owner_list_against_an_older_a_forged_and_a_forked_one)
{
    const struct owner_list shared = give(&world.initial, ALICE, BOB, OWNER_ADMIN);
    const struct owner_list removed = give(&shared, ALICE, BOB, OWNER_NONE);
    const struct owner_list rival = give(&shared, BOB, CAROL, OWNER_ADMIN);
    const struct view refused[] = {give(&rival, BOB, DAVE, OWNER_ADMIN).bytes,
                                   give(&removed, CAROL, CAROL, OWNER_ADMIN).bytes,
                                   shared.bytes,
                                   {0}};
    struct vm_owners owners = {.is_ahead = false};

    vm_owners_init(&owners, &world.perimeter, &world.vm, &world.setup);
    assert_ok(vm_owners_take(&owners, (struct view){0}, NULL));
    assert_ok(vm_owners_take(&owners, removed.bytes, NULL));
    for (size_t i = 0; i < ARRAY_SIZE(refused); i++) {
        assert_int_equal(vm_owners_take(&owners, refused[i], NULL), STATUS_REFUSED);
        assert_true(owner_table_same_roles(&owners.table, &removed.table));
    }
    assert_true(owners.is_ahead);
    assert_ok(vm_owners_take(&owners, removed.bytes, NULL));
    assert_false(owners.is_ahead);
    vm_owners_free(&owners);
}

/* --- policy changes under a list --- */

static struct policy_change change_by(enum person signer, bool as_first, uint64_t number)
{
    const struct vm_settings settings = {.name = "web"};
    const struct signer by = signer_of_key(world.keys[signer]);
    struct policy_change change = {0};

    assert_ok(policy_change_make(&(struct policy_step){.perimeter_id = world.perimeter,
                                                       .vm = world.vm,
                                                       .previous = &change,
                                                       .from = &settings,
                                                       .to = &settings,
                                                       .number = number,
                                                       .by_second_owner = !as_first,
                                                       .boot_data = view_string(secret),
                                                       .signer = key_of(signer)},
                                 &by, &change));
    return change;
}

static const char *verdict(const struct policy_change *change, const struct owner_list *list)
{
    const struct launch_request request = {.name = "web", .guest = &world.setup};
    struct refusal refusal = {0};
    const enum status status =
        policy_change_verify(change, &request, list->bytes, &world.perimeter, &world.vm, &refusal);

    return status == STATUS_OK ? "ok" : refusal_name(refusal.code);
}

TEST(a_removed_administrators_policy_change_counts_only_if_the_remover_saw_it)
{
    OWN(policy_change) struct policy_change seen = change_by(BOB, false, 2);
    OWN(policy_change) struct policy_change earlier = change_by(BOB, false, 1);
    OWN(policy_change) struct policy_change later = change_by(BOB, false, 3);
    const struct owner_list shared = give(&world.initial, ALICE, BOB, OWNER_ADMIN);
    struct owner_table table = with_role(&shared, BOB, OWNER_POWER);
    struct owner_list demoted;

    table.policy_number = seen.version.number;
    table.policy = seen.version.digest;
    demoted = sign(&shared, ALICE, table);
    assert_string_equal(verdict(&seen, &world.initial), "not-authorized");
    assert_string_equal(verdict(&later, &shared), "ok");
    assert_string_equal(verdict(&seen, &demoted), "ok");
    assert_string_equal(verdict(&earlier, &demoted), "policy-outdated");
    assert_string_equal(verdict(&later, &demoted), "policy-outdated");
    assert_string_equal(verdict(&(struct policy_change){.by_second_owner = false}, &demoted),
                        "policy-outdated");
}

TEST(an_administrator_cannot_pass_for_the_first_owner_by_vouching_for_its_own_change)
{
    OWN(policy_change) struct policy_change by_bob = change_by(BOB, true, 1);
    OWN(policy_change) struct policy_change by_alice = change_by(ALICE, true, 1);
    const struct owner_list shared = give(&world.initial, ALICE, BOB, OWNER_ADMIN);
    const struct owner_list handed = hand_over(&shared, ALICE, BOB);
    struct owner_table table = with_role(&shared, CAROL, OWNER_VIEWER);
    struct owner_list vouching;

    table.policy_number = 1;
    table.policy = by_bob.version.digest;
    vouching = sign(&shared, BOB, table);
    assert_string_equal(verdict(&by_bob, &vouching), "not-authorized");
    assert_string_equal(verdict(&by_bob, &handed), "ok");
    assert_string_equal(verdict(&by_alice, &handed), "policy-outdated");
}
