/* Registrations, leases, quarantine, revocation. */
#include "tests/support/base/test.h"
#include "tests/support/cluster/core_fixture.h"

#include "tcd/core/cluster/nodes.h"

#include <string.h>

#define assert_verdict(call, expected)                                                             \
    assert_string_equal(refusal_name(call), refusal_name(expected))

TEST(a_host_that_the_manifest_does_not_name_is_refused)
{
    struct fixture fixture;
    struct command command;

    fixture_start(&fixture, 1);
    command = fixture_registration(&fixture, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_EK_NOT_IN_MANIFEST);
    command = fixture_registration(&fixture, 0);
    command.node_registered.node = fixture_node_name(1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_EK_MISMATCH);
    fixture_stop(&fixture);
}

TEST(a_nonce_or_key_that_was_seen_is_refused)
{
    struct fixture fixture;
    struct command first, second;
    uint8_t key[CORE_KEY_SIZE_MAX];
    uint8_t kem[CORE_KEM_KEY_SIZE];

    fixture_start(&fixture, 2);
    first = fixture_registration(&fixture, 0);
    memcpy(key, first.node_registered.tk_sign.data, first.node_registered.tk_sign.size);
    first.node_registered.tk_sign.data = key;
    memcpy(kem, first.node_registered.tk_kem.data, sizeof kem);
    assert_verdict(fixture_do(&fixture, &first), REFUSAL_NONE);

    second = fixture_registration(&fixture, 1);
    second.node_registered.nonce = first.node_registered.nonce;
    assert_verdict(fixture_do(&fixture, &second), REFUSAL_KEY_REUSED);
    second = fixture_registration(&fixture, 1);
    second.node_registered.tk_sign = first.node_registered.tk_sign;
    assert_verdict(fixture_do(&fixture, &second), REFUSAL_KEY_REUSED);
    second = fixture_registration(&fixture, 1);
    second.node_registered.tk_kem = VIEW_OF_ARRAY(kem);
    assert_verdict(fixture_do(&fixture, &second), REFUSAL_KEY_REUSED);
    second = fixture_registration(&fixture, 1);
    assert_verdict(fixture_do(&fixture, &second), REFUSAL_NONE);
    fixture_stop(&fixture);
}

/* A snapshot has room for so many. */
TEST(no_more_than_the_last_nonces_and_keys_are_remembered)
{
    enum { OF_EACH_REGISTRATION = 3 };
    struct fixture fixture;
    struct command command;
    struct digest first;

    fixture_start(&fixture, 1);
    command = fixture_registration(&fixture, 0);
    first = command.node_registered.nonce;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_true(seen(fixture.registry, &first));
    for (unsigned i = 0; i < SEEN_COUNT_MAX / OF_EACH_REGISTRATION; i++) {
        command = fixture_registration(&fixture, 0);
        assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    }
    assert_true(seen(fixture.registry, &command.node_registered.nonce));
    assert_false(seen(fixture.registry, &first));
    fixture_stop(&fixture);
}

TEST(counters_of_the_tpm_only_grow)
{
    struct fixture fixture;
    struct command command;

    fixture_start(&fixture, 1);
    fixture.clock = 100;
    fixture_register(&fixture, 0);
    command = fixture_registration(&fixture, 0);
    command.node_registered.boot.clock_ms = 100;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_CLOCK);
    command = fixture_registration(&fixture, 0);
    command.node_registered.boot.reset_count = 0;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_RESET);
    command = fixture_registration(&fixture, 0);
    command.node_registered.boot =
        (struct boot_counters){.reset_count = 2, .restart_count = 1, .clock_ms = 3};
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    command = fixture_registration(&fixture, 0);
    command.node_registered.boot = (struct boot_counters){.reset_count = 2, .clock_ms = 4};
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_RESET);
    fixture_stop(&fixture);
}

TEST(without_an_endorsement_nobody_registers)
{
    struct fixture fixture = {.registry = registry_new(), .clock = 1};
    struct command command = fixture_command(&fixture, COMMAND_PERIMETER_ADOPTED);
    OWN(bytes) struct bytes root = fixture_root(0);

    command.perimeter_adopted.root = bytes_view(&root);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    fixture.manifest =
        (struct fixture_manifest){.version = 1, .epoch = 1, .members = 1, .nodes = 1};
    fixture_apply_manifest(&fixture);
    command = fixture_registration(&fixture, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_ENDORSEMENT_MISSING);
    fixture_stop(&fixture);
}

TEST(a_new_registration_replaces_the_old)
{
    struct fixture fixture;
    uint64_t first;
    struct command expired;

    fixture_start(&fixture, 1);
    fixture_register(&fixture, 0);
    first = fixture.outcome.id;
    expired = fixture_node_command(&fixture, COMMAND_LEASE_EXPIRED, 0);
    fixture_register(&fixture, 0);
    assert_true(fixture.outcome.id > first);
    assert_null(registry_node_by_registration(fixture.registry, first));
    assert_verdict(fixture_do(&fixture, &expired), REFUSAL_REGISTRATION);
    assert_int_equal(node_state(fixture_node(&fixture, 0)), NODE_LIVE);
    fixture_stop(&fixture);
}

TEST(an_expired_lease_is_not_revived_by_a_renewal)
{
    struct fixture fixture;

    fixture_start(&fixture, 1);
    fixture_register(&fixture, 0);
    assert_verdict(fixture_renew(&fixture, 0), REFUSAL_NONE);
    fixture_expire(&fixture, 0);
    assert_verdict(fixture_renew(&fixture, 0), REFUSAL_NO_LEASE);
    assert_int_equal(node_state(fixture_node(&fixture, 0)), NODE_EXPIRED);
    fixture_register(&fixture, 0);
    assert_int_equal(node_state(fixture_node(&fixture, 0)), NODE_LIVE);
    fixture_stop(&fixture);
}

TEST(a_lease_that_was_renewed_meanwhile_does_not_expire)
{
    struct fixture fixture;
    struct command expired;

    fixture_start(&fixture, 1);
    fixture_register(&fixture, 0);
    expired = fixture_node_command(&fixture, COMMAND_LEASE_EXPIRED, 0);
    assert_verdict(fixture_renew(&fixture, 0), REFUSAL_NONE);
    assert_verdict(fixture_do(&fixture, &expired), REFUSAL_STALE_VERSION);
    expired = fixture_node_command(&fixture, COMMAND_LEASE_EXPIRED, 0);
    assert_verdict(fixture_do(&fixture, &expired), REFUSAL_NONE);
    assert_verdict(fixture_do(&fixture, &expired), REFUSAL_NO_LEASE);
    fixture_stop(&fixture);
}

static enum refusal_code renew_with(struct fixture *fixture, const struct renewal *renewal)
{
    struct command command = fixture_command(fixture, COMMAND_RENEWAL_BATCH);
    struct renewal copy = *renewal;

    command.renewal_batch.count = 1;
    command.renewal_batch.items = &copy;
    assert_verdict(fixture_do(fixture, &command), REFUSAL_NONE);
    return fixture->outcome.items[0];
}

/* What was judged by what is not in force any more keeps a lease, and that is all. */
TEST(an_older_verdict_admits_nothing_new)
{
    struct fixture fixture;
    struct renewal renewal;
    const struct node *node;

    fixture_start(&fixture, 1);
    fixture_register(&fixture, 0);
    node = fixture_node(&fixture, 0);
    assert_int_equal(registry_node_admits(fixture.registry, node), REFUSAL_NONE);
    renewal = (struct renewal){.registration = node->registration.id,
                               .number = 1,
                               .boot = node->registration.boot,
                               .progress = node->registration.progress};
    renewal.boot.clock_ms++;
    assert_verdict(renew_with(&fixture, &renewal), REFUSAL_NONE);
    assert_int_equal(node_state(node), NODE_LIVE);
    assert_int_equal(registry_node_admits(fixture.registry, node), REFUSAL_STALE_VERSION);
    renewal.number++;
    renewal.boot.clock_ms++;
    renewal.policy = node->policy;
    assert_verdict(renew_with(&fixture, &renewal), REFUSAL_NONE);
    assert_int_equal(registry_node_admits(fixture.registry, node), REFUSAL_NONE);
    fixture_stop(&fixture);
}

TEST(a_registration_of_an_older_epoch_admits_nothing_new)
{
    struct fixture fixture;
    struct command command;
    OWN(bytes) struct bytes endorsement = fixture_endorsement_document(2, 1600000000, 2);
    OWN(bytes) struct bytes document = {0};

    fixture_start(&fixture, 1);
    fixture_register(&fixture, 0);
    fixture.manifest.version++;
    fixture.manifest.epoch = 2;
    document = fixture_manifest_document(&fixture.manifest);
    command = fixture_command(&fixture, COMMAND_MANIFEST_APPLIED);
    command.manifest_applied.manifest = bytes_view(&document);
    command.manifest_applied.endorsement = bytes_view(&endorsement);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_verdict(registry_node_admits(fixture.registry, fixture_node(&fixture, 0)),
                   REFUSAL_STALE_VERSION);
    fixture_register(&fixture, 0);
    assert_verdict(registry_node_admits(fixture.registry, fixture_node(&fixture, 0)), REFUSAL_NONE);
    fixture_stop(&fixture);
}

TEST(a_renewal_shows_the_same_boot_the_policy_and_the_next_number)
{
    struct fixture fixture;
    struct renewal good, renewal;
    const struct node *node;

    fixture_start(&fixture, 1);
    fixture_register(&fixture, 0);
    node = fixture_node(&fixture, 0);
    good = (struct renewal){.registration = node->registration.id,
                            .number = 1,
                            .policy = node->policy,
                            .boot = node->registration.boot,
                            .progress = {.ima_count = 5}};
    good.boot.clock_ms += 10;
    renewal = good;
    renewal.number = 2;
    assert_verdict(renew_with(&fixture, &renewal), REFUSAL_STALE_VERSION);
    renewal = good;
    renewal.policy = fixture_digest("other-policy", 1);
    assert_verdict(renew_with(&fixture, &renewal), REFUSAL_STALE_VERSION);
    renewal = good;
    renewal.boot.reset_count++;
    assert_verdict(renew_with(&fixture, &renewal), REFUSAL_RESET);
    renewal = good;
    renewal.boot.restart_count++;
    assert_verdict(renew_with(&fixture, &renewal), REFUSAL_RESET);
    renewal = good;
    renewal.boot.clock_ms = node->registration.boot.clock_ms;
    assert_verdict(renew_with(&fixture, &renewal), REFUSAL_CLOCK);
    renewal = good;
    renewal.registration = 99;
    assert_verdict(renew_with(&fixture, &renewal), REFUSAL_REGISTRATION);
    assert_verdict(renew_with(&fixture, &good), REFUSAL_NONE);
    assert_verdict(renew_with(&fixture, &good), REFUSAL_STALE_VERSION);
    renewal = good;
    renewal.number = 2;
    renewal.boot.clock_ms++;
    renewal.progress.ima_count = 4;
    assert_verdict(renew_with(&fixture, &renewal), REFUSAL_IMA_LOG);
    assert_int_equal(registry_counters(fixture.registry)->renewals, 1);
    fixture_stop(&fixture);
}

TEST(one_bad_renewal_does_not_harm_the_others_of_its_batch)
{
    struct fixture fixture;
    struct command command;
    struct renewal renewals[3];

    fixture_start(&fixture, 3);
    for (unsigned i = 0; i < 3; i++) {
        const struct node *node;

        fixture_register(&fixture, i);
        node = fixture_node(&fixture, i);
        renewals[i] = (struct renewal){.registration = node->registration.id,
                                       .number = 1,
                                       .policy = node->policy,
                                       .boot = node->registration.boot};
        renewals[i].boot.clock_ms += 10;
    }
    fixture_expire(&fixture, 1);
    command = fixture_command(&fixture, COMMAND_RENEWAL_BATCH);
    command.renewal_batch.count = 3;
    command.renewal_batch.items = renewals;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_int_equal(fixture.outcome.item_count, 3);
    assert_verdict(fixture.outcome.items[0], REFUSAL_NONE);
    assert_verdict(fixture.outcome.items[1], REFUSAL_NO_LEASE);
    assert_verdict(fixture.outcome.items[2], REFUSAL_NONE);
    assert_int_equal(fixture.outcome.leaf_count, 0);
    fixture_stop(&fixture);
}

TEST(a_quarantined_node_returns_by_a_new_registration)
{
    struct fixture fixture;
    struct command command;

    fixture_start(&fixture, 1);
    fixture_register(&fixture, 0);
    command = fixture_node_command(&fixture, COMMAND_NODE_QUARANTINED, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_int_equal(node_state(fixture_node(&fixture, 0)), NODE_IN_QUARANTINE);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NODE_QUARANTINED);
    assert_verdict(fixture_renew(&fixture, 0), REFUSAL_NODE_QUARANTINED);
    assert_verdict(registry_node_admits(fixture.registry, fixture_node(&fixture, 0)),
                   REFUSAL_NODE_QUARANTINED);
    fixture_register(&fixture, 0);
    assert_int_equal(node_state(fixture_node(&fixture, 0)), NODE_LIVE);
    fixture_stop(&fixture);
}

TEST(a_revoked_node_does_not_return)
{
    struct fixture fixture;
    struct command command;

    fixture_start(&fixture, 2);
    fixture_register(&fixture, 0);
    command = fixture_node_command(&fixture, COMMAND_NODE_REVOKED, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NODE_REVOKED);
    assert_verdict(fixture_renew(&fixture, 0), REFUSAL_NODE_REVOKED);
    command = fixture_registration(&fixture, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NODE_REVOKED);
    /* A newer manifest that still names it does not help: its makers may not know. */
    fixture.manifest.version = 2;
    fixture_apply_manifest(&fixture);
    command = fixture_registration(&fixture, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NODE_REVOKED);
    /* One without it, then one with it, does. */
    fixture.manifest.version = 3;
    fixture.manifest.nodes = 2;
    fixture_apply_manifest(&fixture);
    fixture.manifest.version = 4;
    fixture.manifest.nodes = 3;
    fixture_apply_manifest(&fixture);
    fixture_register(&fixture, 0);
    fixture_stop(&fixture);
}

TEST(a_node_that_leaves_the_manifest_is_revoked_by_that_commit)
{
    struct fixture fixture;
    struct command command;

    fixture_start(&fixture, 3);
    fixture_register(&fixture, 0);
    fixture_register(&fixture, 1);
    fixture.manifest.version = 2;
    fixture.manifest.nodes = 2;
    fixture_apply_manifest(&fixture);
    assert_int_equal(fixture.outcome.leaf_count, 2); /* the manifest, node 0 */
    assert_int_equal(node_state(fixture_node(&fixture, 0)), NODE_OUT);
    assert_null(registry_node_by_name(fixture.registry, "node-0"));
    assert_null(fixture_node(&fixture, 2)); /* never seen: nothing to remember */
    assert_verdict(fixture_renew(&fixture, 0), REFUSAL_NODE_REVOKED);
    command = fixture_registration(&fixture, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_EK_NOT_IN_MANIFEST);
    assert_verdict(fixture_renew(&fixture, 1), REFUSAL_NONE);
    /* Back again: what it proved before counts no more. */
    fixture.manifest.version = 3;
    fixture.manifest.nodes = 3;
    fixture_apply_manifest(&fixture);
    assert_int_equal(node_state(fixture_node(&fixture, 0)), NODE_IN_QUARANTINE);
    fixture_register(&fixture, 0);
    assert_int_equal(node_state(fixture_node(&fixture, 0)), NODE_LIVE);
    fixture_stop(&fixture);
}

TEST(a_changed_policy_has_to_be_met_anew)
{
    struct fixture fixture;
    struct command command;
    uint64_t since_s;

    fixture_start(&fixture, 2);
    fixture.manifest.version = 2;
    fixture.manifest.strict_policy = 2;
    fixture_apply_manifest(&fixture);
    fixture_register(&fixture, 0);
    fixture_register(&fixture, 1);
    since_s = fixture_node(&fixture, 1)->policy_since_s;
    command = fixture_command(&fixture, COMMAND_AUDIT_NOTE);
    command.time_s += 100;
    (void)fixture_do(&fixture, &command);
    fixture.manifest.version = 3;
    fixture.manifest.strict_revision = 1;
    fixture_apply_manifest(&fixture);
    assert_int_equal(fixture_node(&fixture, 0)->policy_since_s, since_s);
    assert_int_equal(fixture_node(&fixture, 1)->policy_since_s, since_s + 100);
    assert_verdict(registry_node_admits(fixture.registry, fixture_node(&fixture, 0)), REFUSAL_NONE);
    assert_verdict(registry_node_admits(fixture.registry, fixture_node(&fixture, 1)),
                   REFUSAL_STALE_VERSION);
    assert_verdict(fixture_renew(&fixture, 1), REFUSAL_NONE);
    assert_verdict(registry_node_admits(fixture.registry, fixture_node(&fixture, 1)), REFUSAL_NONE);
    fixture_stop(&fixture);
}

/* What runs there was granted under the longer lease, and is waited for as long. */
TEST(a_shorter_lease_counts_once_no_vm_is_left_of_before)
{
    struct fixture fixture;

    fixture_start(&fixture, 2);
    fixture_register(&fixture, 0);
    fixture_register(&fixture, 1);
    fixture_run(&fixture, 1, 0);
    fixture.manifest.version++;
    fixture.manifest.lease_s = FIXTURE_LEASE_S / 2;
    fixture_apply_manifest(&fixture);
    fixture_register(&fixture, 0);
    fixture_register(&fixture, 1);
    assert_int_equal(fixture_node(&fixture, 0)->registration.lease_s, FIXTURE_LEASE_S);
    assert_int_equal(fixture_node(&fixture, 1)->registration.lease_s, FIXTURE_LEASE_S / 2);
    fixture_stop(&fixture);
}

TEST(a_cordoned_node_keeps_its_lease)
{
    struct fixture fixture;
    struct command command;

    fixture_start(&fixture, 1);
    fixture_register(&fixture, 0);
    command = fixture_node_command(&fixture, COMMAND_NODE_CORDONED, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_true(fixture_node(&fixture, 0)->cordoned);
    assert_verdict(fixture_renew(&fixture, 0), REFUSAL_NONE);
    command.node_cordoned.node = fixture_node_name(7);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_FOUND);
    fixture_stop(&fixture);
}

static enum refusal_code apply(struct fixture *fixture, struct fixture_manifest manifest)
{
    struct bytes document;
    struct command command = fixture_command(fixture, COMMAND_MANIFEST_APPLIED);
    enum refusal_code verdict;

    manifest.version++;
    document = fixture_manifest_document(&manifest);
    command.manifest_applied.manifest = bytes_view(&document);
    verdict = fixture_do(fixture, &command);
    if (verdict == REFUSAL_NONE) {
        fixture->manifest = manifest;
    }
    bytes_free(&document);
    return verdict;
}

TEST(new_hardware_under_an_old_name_is_refused_unless_it_is_declared)
{
    struct fixture fixture;
    struct fixture_manifest manifest;

    fixture_start(&fixture, 2);
    manifest = fixture.manifest;
    manifest.new_nodes = 1;
    assert_verdict(apply(&fixture, manifest), REFUSAL_UNDECLARED_REPLACEMENT);
    manifest.new_nodes = 0;
    manifest.new_members = 2;
    assert_verdict(apply(&fixture, manifest), REFUSAL_UNDECLARED_REPLACEMENT);
    manifest.declared_members = 2;
    assert_verdict(apply(&fixture, manifest), REFUSAL_NONE);
    fixture_stop(&fixture);
}

/* What is declared is what is in force, or nothing. */
TEST(a_replacement_of_other_hardware_than_that_in_force_is_refused)
{
    struct fixture fixture;
    struct fixture_manifest manifest;

    fixture_start(&fixture, 2);
    manifest = fixture.manifest;
    manifest.new_nodes = manifest.declared_nodes = 1;
    assert_verdict(apply(&fixture, manifest), REFUSAL_NONE);
    /* The line may stay in later versions, where it changes nothing ... */
    assert_verdict(apply(&fixture, fixture.manifest), REFUSAL_NONE);
    /* ... and does not serve to go back. */
    manifest = fixture.manifest;
    manifest.new_nodes = manifest.declared_nodes = 0;
    assert_verdict(apply(&fixture, manifest), REFUSAL_UNDECLARED_REPLACEMENT);
    manifest.declared_nodes = 1; /* what is not in force any more */
    assert_verdict(apply(&fixture, manifest), REFUSAL_UNDECLARED_REPLACEMENT);
    fixture_stop(&fixture);
}

TEST(the_host_that_is_replaced_is_out_with_that_commit)
{
    struct fixture fixture;
    struct fixture_manifest manifest;
    struct command command;
    const struct node *old;

    fixture_start(&fixture, 2);
    fixture_register(&fixture, 0);
    fixture_run(&fixture, 1, 0);
    manifest = fixture.manifest;
    manifest.new_nodes = manifest.declared_nodes = 1;
    assert_verdict(apply(&fixture, manifest), REFUSAL_NONE);
    old = fixture_node(&fixture, 0);
    assert_false(old->in_manifest);
    assert_int_equal(old->standing, NODE_REVOKED);
    assert_verdict(registry_node_admits(fixture.registry, old), REFUSAL_EK_NOT_IN_MANIFEST);
    assert_verdict(fixture_renew(&fixture, 0), REFUSAL_NODE_REVOKED);
    command = fixture_registration(&fixture, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_EK_NOT_IN_MANIFEST);
    assert_ptr_not_equal(registry_node_by_name(fixture.registry, "node-0"), old);
    assert_int_equal(registry_node_by_name(fixture.registry, "node-0")->registration.id, 0);
    fixture_stop(&fixture);
}

TEST(a_quarantine_keeps_what_it_is_about_until_the_node_is_good)
{
    struct fixture fixture;
    struct command command;
    struct bytes bytes = {0};
    struct registry *restored = NULL;

    fixture_start(&fixture, 1);
    fixture_register(&fixture, 0);
    command = fixture_node_command(&fixture, COMMAND_NODE_QUARANTINED, 0);
    strcpy(command.node_quarantined.reason, "file-not-allowed");
    strcpy(command.node_quarantined.finding.subject, "/usr/bin/evil");
    strcpy(command.node_quarantined.finding.expected, "nothing");
    strcpy(command.node_quarantined.finding.seen, "00ff");
    command.time_s += 77;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_string_equal(fixture_node(&fixture, 0)->finding.subject, "/usr/bin/evil");
    assert_int_equal(fixture_node(&fixture, 0)->standing_since_s, command.time_s);
    assert_ok(registry_snapshot(fixture.registry, &bytes));
    assert_ok(registry_restore(bytes_view(&bytes), &restored));
    assert_string_equal(registry_node_by_name(restored, "node-0")->finding.seen, "00ff");
    assert_int_equal(registry_node_by_name(restored, "node-0")->standing_since_s, command.time_s);
    registry_free(restored);
    bytes_free(&bytes);
    fixture_register(&fixture, 0);
    assert_string_equal(fixture_node(&fixture, 0)->finding.subject, "");
    fixture_stop(&fixture);
}
