/* From the registry's entries through the store to a client's verdict, with a coordinator that
 * lies. */
#include "lib/base/message.h"
#include "lib/base/text.h"
#include "lib/crypto/x509.h"
#include "lib/perimeter/recovery.h"
#include "lib/protocol/audit/audit_verifier.h"
#include "tcd/audit/audit_search.h"
#include "tcd/core/state.h"
#include "tcd/state/machine.h"
#include "tests/support/cluster/core_fixture.h"
#include "tests/support/cluster/perimeter.h"
#include "tests/unit/tcd/audit/store_fixture.h"

struct world {
    struct fixture core;
    struct stored stored;
    uint64_t first; /* The store begins here, as after an upgrade. */
};

static void apply(struct world *world, struct command command)
{
    assert_string_equal(refusal_name(fixture_do(&world->core, &command)),
                        refusal_name(REFUSAL_NONE));
    for (size_t i = 0; i < world->core.outcome.leaf_count; i++) {
        assert_ok(audit_store_append(world->stored.store, world->core.outcome.leaves[i],
                                     world->core.outcome.leaf_hashes[i]));
    }
}

static void apply_to_vm(struct world *world, enum command_kind kind, unsigned vm)
{
    apply(world, fixture_vm_command(&world->core, kind, vm));
}

/* VM 1 is older than the store, VM 2 is older than the links, and VM 3 is new. Each gets its key
 * three times. */
static struct world world_new(uint8_t salt)
{
    struct world world = {.stored = stored_new()};

    fixture_start(&world.core, 1);
    fixture_register(&world.core, 0);
    fixture_run(&world.core, 1, 0);
    world.first = registry_audit(world.core.registry)->size;
    assert_ok(audit_store_restore(world.stored.store, registry_audit(world.core.registry)));
    apply(&world, fixture_launch(&world.core, 2, 0));
    apply_to_vm(&world, COMMAND_KEY_REISSUED, 2);
    for (uint32_t level = 2; level <= LEVEL_AUDIT_LINKS; level++) {
        apply(&world, (struct command){
                          .kind = COMMAND_LEVEL_RAISED,
                          .level_raised = {level, {{level == LEVEL_AUDIT_LINKS ? salt : 0}}},
                      });
    }
    apply(&world, fixture_launch(&world.core, 3, 0));
    for (const char *vm = "13213"; *vm; vm++) {
        apply_to_vm(&world, COMMAND_KEY_REISSUED, (unsigned)(*vm - '0'));
    }
    return world;
}

static void world_free(struct world *world)
{
    fixture_stop(&world->core);
    stored_free(&world->stored);
}
DEFINE_OWN_VALUE(world, world_free)

static struct audit_search search_of(const struct world *world, const struct digest *owner)
{
    return (struct audit_search){world->stored.store, audit_store_tree(world->stored.store),
                                 registry_audit_linked_from(world->core.registry), owner};
}

/* VM 0 means the whole log. */
static struct audit_head head_of(const struct world *world, unsigned number)
{
    const struct vm *vm = fixture_vm(&world->core, number);
    struct audit_head head = {
        .time_s = PERIMETER_TEST_NOW_S,
        .size = registry_audit(world->core.registry)->size,
        .root = merkle_root(registry_audit(world->core.registry)),
        .linked_from = registry_audit_linked_from(world->core.registry),
    };

    if (vm) {
        head.subject = (struct audit_subject){vm->id, "web", vm->last_entry, vm->release_count};
    }
    return head;
}

static struct audit_page history_of(const struct world *world, const struct audit_head *head)
{
    const struct audit_search search = search_of(world, NULL);
    struct audit_page page = {.next = head->subject.last};
    const enum status status = audit_search_history(&search, &head->subject.vm, &page);

    assert_int_equal(page.next, status == STATUS_OK ? 0 : world->first - 1);
    return page;
}

/* A refusal's name, "late" or "complete". `omitted` has a bit for each slice that is left out. */
static const char *verdict(const struct audit_head *head, const struct audit_page *page,
                           unsigned omitted)
{
    OWN(audit_verifier) struct audit_verifier verifier = audit_verifier_new(head, 0);
    struct refusal refusal = {.code = REFUSAL_AUDIT_GAP};

    for (size_t i = page->count; i-- > 0;) {
        if (!(omitted >> i & 1) &&
            audit_verifier_add(&verifier, bytes_view(&page->slices[i]), &refusal) != STATUS_OK) {
            return refusal_name(refusal.code);
        }
    }
    if (audit_verifier_finish(&verifier, &refusal) != STATUS_OK || verifier.gap_count > 0) {
        return refusal_name(refusal.code);
    }
    return verifier.begins_late ? "late" : "complete";
}

TEST(whichever_entries_of_a_history_are_left_out_it_is_a_gap)
{
    OWN(world) struct world world = world_new(1);
    struct audit_head head;
    OWN(audit_page) struct audit_page page = {0};

    apply_to_vm(&world, COMMAND_LAUNCHED, 3);
    apply_to_vm(&world, COMMAND_VM_STOPPED, 3);
    head = head_of(&world, 3);
    page = history_of(&world, &head);
    assert_int_equal(page.count, 5);
    assert_string_equal(verdict(&head, &page, 0), "complete");
    for (unsigned omitted = 1; omitted < 1U << 5; omitted++) {
        assert_string_equal(verdict(&head, &page, omitted), "audit-gap");
    }
}

TEST(any_changed_byte_of_a_proof_is_refused_and_so_is_another_vms_history)
{
    OWN(world) struct world world = world_new(1);
    const struct audit_head head = head_of(&world, 3), other = head_of(&world, 2);
    OWN(audit_page) struct audit_page page = history_of(&world, &head);

    for (size_t i = 0; i < page.slices[1].size; i++) {
        page.slices[1].data[i] ^= 1;
        assert_string_equal(verdict(&head, &page, 0), "audit-altered");
        page.slices[1].data[i] ^= 1;
    }
    assert_string_equal(verdict(&other, &page, 0), "audit-altered");
}

TEST(releases_from_before_the_links_are_checked_by_their_number)
{
    OWN(world) struct world world = world_new(1);
    const struct audit_head oldest = head_of(&world, 1), older = head_of(&world, 2);
    OWN(audit_page) struct audit_page partial = history_of(&world, &oldest);
    OWN(audit_page) struct audit_page whole = history_of(&world, &older);

    assert_string_equal(verdict(&oldest, &partial, 0), "late");
    assert_string_equal(verdict(&older, &whole, 0), "complete");
    assert_string_equal(verdict(&older, &whole, 1U << 1), "audit-gap");
}

TEST(a_head_cannot_pass_new_entries_off_as_old_ones)
{
    OWN(world) struct world world = world_new(1);
    struct audit_head head = head_of(&world, 0);
    OWN(audit_page)
    struct audit_page page = {1, {stored_slice(&world.stored, head.size - 1, head.size)}, 0};

    assert_string_equal(verdict(&head, &page, 0), "audit-gap");
    head.linked_from = head.size;
    assert_string_equal(verdict(&head, &page, 0), "audit-fork");
}

TEST(the_whole_log_shows_a_link_that_skips_a_release)
{
    for (int lies = 0; lies <= 1; lies++) {
        OWN(world) struct world world = world_new(1);
        struct audit_head head = head_of(&world, 3);
        struct vm *vm = table_find(&world.core.registry->vms, &head.subject.vm);
        OWN(audit_page) struct audit_page page = {.count = 1};

        apply_to_vm(&world, COMMAND_KEY_REISSUED, 3);
        if (lies) {
            vm->last_entry = head.subject.last;
        }
        apply_to_vm(&world, COMMAND_LAUNCHED, 3);
        head = head_of(&world, 0);
        page.slices[0] = stored_slice(&world.stored, world.first, head.size);
        assert_string_equal(verdict(&head, &page, 0), lies ? "audit-fork" : "late");
    }
}

TEST(no_starting_point_brings_out_another_customers_entry)
{
    OWN(world) struct world world = world_new(1);
    const struct digest owner = fixture_vm(&world.core, 3)->customer, stranger = {{9}};
    struct command purge = fixture_command(&world.core, COMMAND_TOMBSTONES_PURGED);
    OWN(audit_page) struct audit_page found = {0};
    struct audit_search search;

    purge.tombstones_purged.horizon_s = fixture_vm(&world.core, 3)->ticket_expiry_s;
    apply_to_vm(&world, COMMAND_VM_STOPPED, 3);
    apply_to_vm(&world, COMMAND_VM_DELETED, 3);
    apply(&world, purge);
    search = search_of(&world, &owner);
    found.next = registry_audit_last_purge(world.core.registry);
    assert_ok(audit_search_purged(&search, "", &found));
    assert_int_equal(found.count, 1);
    search.owner = &stranger;
    for (uint64_t from = world.first; from < search.tree.size; from++) {
        struct audit_page purged = {.next = from}, history = {.next = from};
        OWN(bytes) struct bytes slice = {0};
        struct audit_entry entry;

        assert_ok(audit_search_purged(&search, "", &purged));
        assert_int_not_equal(audit_search_history(&search, &stranger, &history), STATUS_OK);
        assert_int_equal(purged.count + history.count, 0);
        assert_status(audit_search_purge_at(&search, from, &slice, &entry), STATUS_DENIED);
    }
}

TEST(the_same_decision_has_another_hash_under_another_salt)
{
    OWN(world) struct world first = world_new(1);
    OWN(world) struct world same = world_new(1);
    OWN(world) struct world other = world_new(2);

    assert_true(view_equal(first.core.outcome.leaves[0], same.core.outcome.leaves[0]));
    assert_false(view_equal(first.core.outcome.leaves[0], other.core.outcome.leaves[0]));
}

static const char *extension(struct audit_head later, struct audit_head earlier, struct view proof)
{
    struct refusal refusal;

    return audit_head_check_extends(&later, &earlier, proof, &refusal) == STATUS_OK
               ? "extends"
               : refusal_name(refusal.code);
}

TEST(a_fork_and_a_rollback_are_refused_by_name)
{
    OWN(world) struct world world = world_new(1);
    OWN(world) struct world forked = world_new(2);
    const struct audit_head before = head_of(&world, 3), fork = head_of(&forked, 3);
    OWN(bytes) struct bytes bytes = {0};
    struct audit_head now, lie;
    struct view proof;

    apply_to_vm(&world, COMMAND_LAUNCHED, 3);
    now = head_of(&world, 3);
    bytes = stored_slice(&world.stored, before.size, before.size);
    proof = bytes_view(&bytes);
    assert_string_equal(extension(now, before, proof), "extends");
    assert_string_equal(extension(now, fork, proof), "audit-fork");
    assert_string_equal(extension(before, fork, proof), "audit-fork");
    assert_string_equal(extension(before, now, proof), "audit-rollback");
    assert_string_equal(extension(now, before, (struct view){0}), "audit-gap");
    lie = now;
    lie.subject.releases--;
    assert_string_equal(extension(lie, before, proof), "audit-rollback");
    lie = now;
    lie.linked_from++;
    assert_string_equal(extension(lie, before, proof), "audit-fork");
    bytes.data[bytes.size - 1] ^= 1;
    assert_string_equal(extension(now, before, proof), "audit-altered");
}

static struct bytes head_sign(const struct perimeter_test *perimeter, uint64_t era)
{
    const struct audit_head head = {
        .time_s = PERIMETER_TEST_NOW_S, .era = era, .size = 5, .scope = {perimeter->root.id, 2}};
    const struct signer signer = signer_of_key(perimeter->tc_sign);
    OWN(bytes) struct bytes bundle = perimeter_test_bundle(perimeter, 1, 2);
    OWN(message) Tccp__PerimeterBundle *message = NULL;
    OWN(bytes) struct bytes documents = {0};
    OWN(bytes) struct bytes certificate = {0};
    struct bytes bytes;

    assert_ok(bundle_read(bytes_view(&bundle), &message, NULL));
    assert_ok(cluster_trust_extension(message, &documents));
    assert_ok(certificate_make_authority(perimeter->tc_sign, bytes_view(&documents),
                                         head.time_s - 1, head.time_s + 1, &certificate));
    assert_ok(audit_head_make(&head, bytes_view(&certificate), &signer, &bytes));
    return bytes;
}

TEST(a_head_outlives_its_endorsement_but_no_changed_byte)
{
    OWN(perimeter_test) struct perimeter_test *perimeter = perimeter_test_new();
    OWN(bytes) struct bytes bytes = head_sign(perimeter, 0);
    struct audit_head head;
    struct refusal refusal;

    assert_ok(audit_head_check(bytes_view(&bytes), &perimeter->root.id, &head, NULL));
    assert_int_equal(head.scope.epoch, 2);
    assert_refused(audit_head_check(bytes_view(&bytes), &(struct digest){{1}}, &head, &refusal),
                   refusal, REFUSAL_WRONG_PERIMETER);
    for (size_t i = 0; i < bytes.size; i++) {
        bytes.data[i] ^= 1;
        assert_refused(audit_head_check(bytes_view(&bytes), &perimeter->root.id, &head, &refusal),
                       refusal, REFUSAL_AUDIT_ALTERED);
        bytes.data[i] ^= 1;
    }
}

TEST(only_the_key_holders_order_for_that_era_excuses_a_fork)
{
    static const struct {
        uint64_t known_era, known_succession, order_era;
        unsigned signers;
        bool is_accepted;
    } cases[] = {
        {1, 0, 2, 3, true},  {1, 0, 2, 1, false}, {1, 0, 1, 3, false}, {2, 0, 2, 3, false},
        {1, 1, 2, 3, false}, {0, 0, 1, 3, true},  {1, 0, 3, 3, false},
    };
    OWN(perimeter_test) struct perimeter_test *perimeter = perimeter_test_new();
    OWN(bytes) struct bytes head = head_sign(perimeter, 2);

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct audit_head known = {.era = cases[i].known_era,
                                         .succession = cases[i].known_succession,
                                         .scope = {perimeter->root.id, 1}};
        const struct recovery recovery = {
            .scope = known.scope,
            .era = cases[i].order_era,
            .member = "tc1",
            .raft_id = 1,
            .last_index = 1,
            .manifest_version = 1,
            .requested_s = PERIMETER_TEST_NOW_S,
        };
        OWN(bytes) struct bytes document = {0};
        OWN(bytes) struct bytes order = {0};

        assert_ok(recovery_build(&recovery, &document));
        order = perimeter_test_sign(perimeter, DOCUMENT_RECOVERY, 1, bytes_view(&document),
                                    cases[i].signers);
        assert_int_equal(audit_head_is_recovered(bytes_view(&head), &known, bytes_view(&order)),
                         cases[i].is_accepted);
        assert_false(audit_head_is_recovered(bytes_view(&head), &known, (struct view){0}));
    }
}

static enum status disk_is_full(void *argument)
{
    (void)argument;
    return STATUS_FULL;
}

TEST(no_snapshot_is_taken_unless_the_entries_are_durable)
{
    const struct machine_callbacks callbacks = {.before_snapshot = disk_is_full};
    OWN(machine) struct machine *machine = NULL;
    struct replica_snapshot snapshot;

    assert_ok(machine_new(&(struct digest){{1}}, &callbacks, &machine));
    assert_status(machine_interface(machine).snapshot(machine, &snapshot), STATUS_FULL);
}
