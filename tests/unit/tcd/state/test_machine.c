/* The state machine as the replica drives it: what this member checks for itself. */
#include "tcd/state/machine.h"

#include "lib/base/protobuf.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/perimeter.h"

#include <string.h>

struct fixture {
    struct perimeter_test *perimeter;
    struct machine *machine;
    struct replica_machine interface;
    const char *fatal; /* reason of on_fatal */
    unsigned in_force_count, applied_count;
    uint64_t last_leaf;
    struct digest last_leaf_hash;
};

static void on_applied(void *argument, const struct command *command, const struct outcome *outcome)
{
    struct fixture *fixture = argument;
    struct merkle_proof proof;
    struct digest leaf, root;

    (void)command;
    fixture->applied_count++;
    if (outcome->leaf_count == 0) {
        return;
    }
    /* The proof of the last leaf, while its command is applied, leads to the log's root. */
    fixture->last_leaf = outcome->leaf_index + outcome->leaf_count - 1;
    leaf = merkle_leaf_hash(outcome->leaves[outcome->leaf_count - 1]);
    root = merkle_root(registry_audit(machine_registry(fixture->machine)));
    assert_ok(machine_last_leaf_proof(fixture->machine, fixture->last_leaf, &proof));
    assert_true(merkle_inclusion_holds(&leaf, fixture->last_leaf,
                                       registry_audit(machine_registry(fixture->machine))->size,
                                       &proof, &root));
    assert_status(machine_last_leaf_proof(fixture->machine, fixture->last_leaf + 1, &proof),
                  STATUS_NOT_FOUND);
}

static void on_restored(void *argument)
{
    (void)argument;
}

static void on_in_force(void *argument, struct in_force *in_force)
{
    struct fixture *fixture = argument;

    assert_non_null(in_force);
    fixture->in_force_count++;
}

static void on_fatal(void *argument, const char *reason, const char *detail)
{
    struct fixture *fixture = argument;

    (void)detail;
    fixture->fatal = reason;
}

static int setup(void **state)
{
    static struct fixture fixture;
    struct machine_callbacks callbacks = {.on_applied = on_applied,
                                          .on_restored = on_restored,
                                          .on_in_force = on_in_force,
                                          .on_fatal = on_fatal,
                                          .argument = &fixture};

    fixture = (struct fixture){.perimeter = perimeter_test_new()};
    assert_ok(machine_new(&fixture.perimeter->root.id, &callbacks, &fixture.machine));
    fixture.interface = machine_interface(fixture.machine);
    *state = &fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;

    machine_free(fixture->machine);
    perimeter_test_free(fixture->perimeter);
    return 0;
}

TESTS_HAVE(.before_each = setup, .after_each = teardown);

static void apply(struct fixture *fixture, struct command *command)
{
    OWN(bytes) struct bytes bytes = {0};

    command->time_s = PERIMETER_TEST_NOW_S;
    registry_rest(machine_registry(fixture->machine), &command->rests);
    assert_ok(command_encode(command, &bytes));
    fixture->interface.apply(fixture->interface.context, bytes_view(&bytes), NULL);
}

static void adopt(struct fixture *fixture)
{
    struct command command = {.kind = COMMAND_PERIMETER_ADOPTED};

    command.perimeter_adopted.root = bytes_view(&fixture->perimeter->root_bytes);
    apply(fixture, &command);
}

/* A manifest with its endorsement, signed by the ETE's keys whose bit is set. */
static void apply_manifest(struct fixture *fixture, unsigned signers)
{
    OWN(bytes) struct bytes manifest = perimeter_test_manifest(fixture->perimeter, 1, 1);
    OWN(bytes) struct bytes endorsement = perimeter_test_endorsement(fixture->perimeter, 1);
    OWN(bytes)
    struct bytes signed_manifest = perimeter_test_sign(fixture->perimeter, DOCUMENT_MANIFEST, 1,
                                                       bytes_view(&manifest), signers);
    OWN(bytes)
    struct bytes signed_endorsement = perimeter_test_sign(fixture->perimeter, DOCUMENT_ENDORSEMENT,
                                                          1, bytes_view(&endorsement), 3);
    struct command command = {.kind = COMMAND_MANIFEST_APPLIED};

    command.manifest_applied.manifest = bytes_view(&signed_manifest);
    command.manifest_applied.endorsement = bytes_view(&signed_endorsement);
    apply(fixture, &command);
}

/* If it kept the time that the leader has lost, the clock would jump when it is elected. */
TEST(a_member_follows_the_leaders_steady_clock)
{
    struct fixture *fixture = *state;
    struct command note = {.kind = COMMAND_AUDIT_NOTE, .audit_note = {"a note"}};

    adopt(fixture);
    for (uint32_t level = LEVEL_FIRST + 1; level <= LEVEL_STEADY_CLOCK; level++) {
        assert_int_equal(machine_steady_s(fixture->machine), 0);
        apply(fixture, &(struct command){.kind = COMMAND_LEVEL_RAISED, .level_raised = {level}});
    }
    assert_in_range(machine_steady_s(fixture->machine) - PERIMETER_TEST_NOW_S, 0, 60);
    note.steady_s = PERIMETER_TEST_NOW_S + 1000;
    apply(fixture, &note);
    assert_in_range(machine_steady_s(fixture->machine) - note.steady_s, 0, 60);
}

TEST(documents_that_the_ete_signed_are_in_force)
{
    struct fixture *fixture = *state;

    adopt(fixture);
    apply_manifest(fixture, 3);
    assert_null(fixture->fatal);
    assert_int_equal(fixture->in_force_count, 1);
    assert_true(machine_in_force(fixture->machine)->bundle->endorsed);
    assert_true(fixture->last_leaf > 0);
}

/* Whoever leads may have been made to lie: a committed manifest without its signatures stops the
 * member. */
TEST(a_committed_manifest_with_too_few_signatures_halts_the_member)
{
    struct fixture *fixture = *state;
    unsigned applied;

    adopt(fixture);
    applied = fixture->applied_count;
    apply_manifest(fixture, 1);
    assert_string_equal(fixture->fatal, "perimeter-not-verified");
    assert_null(machine_in_force(fixture->machine));
    assert_int_equal(fixture->applied_count, applied);
    /* Nothing is applied any more. */
    apply(fixture, &(struct command){.kind = COMMAND_SESSION_OPENED});
    assert_int_equal(fixture->applied_count, applied);
}

TEST(a_root_of_another_perimeter_halts_the_member)
{
    struct fixture *fixture = *state;
    struct perimeter_test *other = perimeter_test_new();
    struct perimeter_test *own = fixture->perimeter;

    fixture->perimeter = other;
    adopt(fixture);
    apply_manifest(fixture, 3);
    fixture->perimeter = own;
    assert_string_equal(fixture->fatal, "perimeter-not-verified");
    perimeter_test_free(other);
}

TEST(a_command_that_is_not_understood_halts_the_member)
{
    struct fixture *fixture = *state;

    fixture->interface.apply(fixture->interface.context, view_string("no command"), NULL);
    assert_string_equal(fixture->fatal, "command-not-understood");
}

static enum status check(const struct fixture *fixture, const struct command *command)
{
    OWN(bytes) struct bytes bytes = {0};
    struct proposal_slot slot = {0};
    enum status status;

    assert_ok(command_encode(command, &bytes));
    status = fixture->interface.check(fixture->interface.context, bytes_view(&bytes), &slot);
    unpacked_command_cleanup(&slot.checked);
    return status;
}

static void on_own_applied(struct proposal_slot *slot, const struct outcome *outcome)
{
    assert_int_equal(outcome->verdict, REFUSAL_NONE);
    slot->applied = NULL;
}

TEST(the_proposer_comes_to_the_state_of_who_has_only_the_bytes)
{
    struct fixture *fixture = *state;
    const struct replica_machine *leader = &fixture->interface;
    struct command command = {.kind = COMMAND_PERIMETER_ADOPTED, .time_s = PERIMETER_TEST_NOW_S};
    OWN(registry) struct registry *follower = registry_new();
    OWN(command) struct command *decoded = NULL;
    OWN(bytes) struct bytes bytes = {0};
    struct proposal_slot slot = {.applied = on_own_applied};
    struct digest expected, found;
    struct outcome outcome;
    uint64_t revision;

    command.perimeter_adopted.root = bytes_view(&fixture->perimeter->root_bytes);
    assert_ok(command_encode(&command, &bytes));
    assert_ok(leader->check(leader->context, bytes_view(&bytes), &slot));
    leader->apply(leader->context, bytes_view(&bytes), &slot);
    unpacked_command_cleanup(&slot.checked);
    assert_null(slot.applied);
    assert_ok(command_decode(bytes_view(&bytes), &decoded));
    assert_int_equal(registry_apply(follower, decoded, &outcome), REFUSAL_NONE);
    expected = registry_digest(follower);
    leader->position(leader->context, &revision, &found);
    assert_true(digest_equal(&found, &expected));
}

/* An entry that none can decode would halt all members. */
TEST(a_text_that_no_member_would_decode_is_not_proposed)
{
    static const char *const texts[] = {"one\ntwo", "bell\a", "delete\x7f", "tab\tbed"};
    struct command good = {.kind = COMMAND_AUDIT_NOTE, .audit_note = {.text = "näher, my God"}};

    assert_ok(check(*state, &good));
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        struct command note = {.kind = COMMAND_AUDIT_NOTE};
        struct command stopped = {.kind = COMMAND_VM_STOPPED, .vm = {.cause = STOP_FAILED}};
        struct command aborted = {.kind = COMMAND_MIGRATION_ABORTED, .migration = {.migration = 1}};

        (void)strcpy(note.audit_note.text, texts[i]);
        (void)strcpy(stopped.vm.detail, texts[i]);
        (void)strcpy(aborted.migration.reason, texts[i]);
        assert_status(check(*state, &note), STATUS_MALFORMED);
        assert_status(check(*state, &stopped), STATUS_MALFORMED);
        assert_status(check(*state, &aborted), STATUS_MALFORMED);
    }
}

/* The parts one after the other. The state has moved on when they are read. */
static struct bytes joined(const struct replica_snapshot *snapshot)
{
    struct writer writer = writer_new(SNAPSHOT_SIZE_MAX);
    struct bytes bytes;

    for (size_t i = 0; i < snapshot->part_count; i++) {
        writer_view(&writer, snapshot->parts[i]);
    }
    assert_ok(writer_take(&writer, &bytes));
    snapshot->release(snapshot->owner);
    return bytes;
}

TEST(a_snapshot_brings_state_and_documents_back)
{
    struct fixture *fixture = *state;
    OWN(bytes) struct bytes bytes = {0};
    struct replica_snapshot snapshot;
    struct digest before, after;
    uint64_t revision_before, revision_after;

    adopt(fixture);
    apply_manifest(fixture, 3);
    assert_ok(fixture->interface.snapshot(fixture->interface.context, &snapshot));
    fixture->interface.position(fixture->interface.context, &revision_before, &before);
    apply(fixture, &(struct command){.kind = COMMAND_MANIFEST_EXPIRED});
    bytes = joined(&snapshot);
    assert_ok(fixture->interface.restore(fixture->interface.context, bytes_view(&bytes)));
    fixture->interface.position(fixture->interface.context, &revision_after, &after);
    assert_int_equal(revision_before, revision_after);
    assert_true(digest_equal(&before, &after));
    assert_int_equal(fixture->in_force_count, 2);
}
