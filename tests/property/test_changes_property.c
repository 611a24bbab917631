/*
 * Random manifests, revocations and failures: a change that has no consequence leaves a leader, and
 * every disk that was reachable stays reachable. Even a change that is forced never costs the
 * majority while the dropped members keep running.
 *
 * The state, the effect of a change, the forecast for a new policy, the steps of the membership and
 * the choice of a new leader are the product's. Raft is a model: a configuration commits, and has a
 * leader, while a majority of its voters is up. Whether a disk is reachable is asked of the state
 * after the change was applied, and not of the code that predicts it.
 */
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/perimeter/manifest_text.h"
#include "tcd/admin/change/change_effect.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_heirs.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/vm/placement.h"
#include "tcd/members/conditions.h"
#include "tests/property/repetitions.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include <stdio.h>
#include <string.h>

enum {
    SEED_COUNT = 60,
    LONG_SEED_COUNT = 5000,
    ROUND_COUNT = 25,
    MEMBER_COUNT = 7,
    NODE_COUNT = 5,
    VM_COUNT = 5,
    ADDRESS_COUNT = 10,
    RAFT_ID_MAX = 512,
    SETTLE_STEP_MAX = 100,
    NOW_MS = 100000,
};

/* What a manifest says. A `tpm` is a number for fixture_tpm_name(). */
struct draft {
    struct {
        bool is_listed;
        unsigned tpm, replaces, address;
    } members[MEMBER_COUNT];
    struct {
        bool is_listed, is_east, has_strict_policy;
        unsigned tpm, replaces;
    } nodes[NODE_COUNT];
};

struct run {
    uint64_t random;
    struct fixture fixture;
    struct draft draft; /* in force */
    struct manifest *manifest;
    uint64_t version;
    unsigned next_tpm;
    const char *storages[NODE_COUNT];
    bool is_node_down[NODE_COUNT];

    struct roster roster;
    bool is_up[RAFT_ID_MAX];
    uint64_t leader, last_promoted;
};

static uint64_t failing_seed;
static struct {
    unsigned removals, quorum_losses, strandings, replacements, reused_addresses;
} seen;

static unsigned below(struct run *run, unsigned bound)
{
    run->random ^= run->random << 13;
    run->random ^= run->random >> 7;
    run->random ^= run->random << 17;
    return (unsigned)((run->random >> 16) % bound);
}

/* --- manifests --- */

static void write_tpm(struct writer *writer, const char *key, unsigned tpm)
{
    const struct tpm_name name = fixture_tpm_name(tpm);
    char hex[HEX_SIZE(TPM_NAME_SIZE_MAX)];

    if (tpm != 0) {
        hex_encode(tpm_name_view(&name), hex);
        writer_format(writer, " %s = %s\n", key, hex);
    }
}

static unsigned ak_of(unsigned tpm)
{
    return tpm ? tpm + 100000 : 0;
}

/* Every host boots to a PCR 0 of zeroes, which the policy "strict" does not allow. */
static struct manifest *compile(const struct run *run, const struct draft *draft)
{
    OWN(writer) struct writer writer = writer_new(1 << 16);
    OWN(bytes) struct bytes bytes = {0};
    char id[PERIMETER_ID_TEXT_SIZE];
    struct manifest *manifest = NULL;
    struct text_error error;

    perimeter_id_print(&registry_perimeter(run->fixture.registry)->id, id);
    writer_format(&writer,
                  "manifest {\n perimeter = %s\n version = %llu\n epoch = 1\n"
                  " not_before = 2000-01-01\n not_after = 2090-01-01\n member_policy = plain\n}\n"
                  "policy plain {\n pcr 0 = %064d\n}\npolicy strict {\n pcr 0 = %064d\n}\n",
                  id, (unsigned long long)run->version + 1, 0, 1);
    for (unsigned i = 0; i < MEMBER_COUNT; i++) {
        if (draft->members[i].is_listed) {
            writer_format(&writer, "member m%u {\n address = m%u:1\n raft_address = host%u:2\n", i,
                          i, draft->members[i].address);
            write_tpm(&writer, "ek", draft->members[i].tpm);
            write_tpm(&writer, "ak", ak_of(draft->members[i].tpm));
            write_tpm(&writer, "replaces", ak_of(draft->members[i].replaces));
            writer_format(&writer, "}\n");
        }
    }
    for (unsigned i = 0; i < NODE_COUNT; i++) {
        if (draft->nodes[i].is_listed) {
            writer_format(&writer, "node n%u {\n policy = %s\n attribute zone = %s\n", i,
                          draft->nodes[i].has_strict_policy ? "strict" : "plain",
                          draft->nodes[i].is_east ? "east" : "west");
            write_tpm(&writer, "ek", draft->nodes[i].tpm);
            write_tpm(&writer, "replaces", draft->nodes[i].replaces);
            writer_format(&writer, "}\n");
        }
    }
    if (manifest_text_compile((struct view){writer.data, writer.size}, &bytes, &error) !=
        STATUS_OK) {
        fail_msg("%s", error.message);
    }
    assert_ok(manifest_parse(bytes_view(&bytes), &manifest, NULL));
    return manifest;
}

static struct bytes document_of(const struct manifest *manifest)
{
    Tccp__SignedDocument message = TCCP__SIGNED_DOCUMENT__INIT;
    struct bytes document = {0};

    message.document = protobuf_data(bytes_view(&manifest->bytes));
    assert_ok(protobuf_pack(&message.base, CORE_DOCUMENT_SIZE_MAX, &document));
    return document;
}

static void put_in_force(struct run *run, const struct draft *draft)
{
    struct manifest *manifest = compile(run, draft);
    OWN(bytes) struct bytes document = document_of(manifest);
    struct command command = fixture_command(&run->fixture, COMMAND_MANIFEST_APPLIED);

    command.manifest_applied.manifest = bytes_view(&document);
    fixture_must(&run->fixture, command);
    if (run->manifest) {
        manifest_free(run->manifest);
    }
    run->manifest = manifest;
    run->draft = *draft;
    run->version++;
}

static unsigned free_address(struct run *run, const struct draft *draft)
{
    for (;;) {
        const unsigned address = below(run, ADDRESS_COUNT);
        bool is_taken = false;

        for (unsigned i = 0; i < MEMBER_COUNT; i++) {
            is_taken |= draft->members[i].is_listed && draft->members[i].address == address;
        }
        if (!is_taken) {
            return address;
        }
    }
}

static void edit_member(struct run *run, struct draft *draft)
{
    const unsigned i = below(run, MEMBER_COUNT), choice = below(run, 4);
    unsigned listed = 0;

    for (unsigned k = 0; k < MEMBER_COUNT; k++) {
        listed += draft->members[k].is_listed;
    }
    if (draft->members[i].is_listed && choice < 2 && listed > 1) {
        draft->members[i].is_listed = false;
    } else if (draft->members[i].is_listed && choice == 2) {
        draft->members[i].address = free_address(run, draft);
    } else {
        draft->members[i].address = free_address(run, draft);
        draft->members[i].replaces = run->draft.members[i].tpm;
        draft->members[i].tpm = run->next_tpm++;
        draft->members[i].is_listed = true;
    }
}

static void edit_node(struct run *run, struct draft *draft)
{
    const unsigned i = below(run, NODE_COUNT), choice = below(run, 4);

    if (!draft->nodes[i].is_listed || choice == 0) {
        draft->nodes[i].is_listed = !draft->nodes[i].is_listed;
    } else if (choice == 1) {
        draft->nodes[i].is_east = !draft->nodes[i].is_east;
    } else if (choice == 2) {
        /* The forecast knows only what a live node has booted. */
        draft->nodes[i].has_strict_policy =
            !draft->nodes[i].has_strict_policy && !run->is_node_down[i] &&
            run->draft.nodes[i].is_listed && draft->nodes[i].tpm == run->draft.nodes[i].tpm;
    } else if (draft->nodes[i].has_strict_policy == run->draft.nodes[i].has_strict_policy) {
        draft->nodes[i].replaces = run->draft.nodes[i].tpm;
        draft->nodes[i].tpm = run->next_tpm++;
    }
}

/* --- members --- */

static struct replica_member *configured(struct run *run, uint64_t raft_id)
{
    const struct replica_member *member = roster_find(&run->roster, raft_id);

    assert_non_null(member);
    return &run->roster.members[member - run->roster.members];
}

static bool has_majority(const struct run *run)
{
    unsigned voters = 0, up = 0;

    for (size_t i = 0; i < run->roster.count; i++) {
        if (run->roster.members[i].role == REPLICA_VOTER) {
            voters++;
            up += run->is_up[run->roster.members[i].raft_id];
        }
    }
    return 2 * up > voters;
}

/* Elects a leader if the last one is down, and gives it the news of the others. */
static void elect(struct run *run)
{
    assert_true(has_majority(run));
    while (!run->is_up[run->leader]) {
        const struct replica_member *member =
            &run->roster.members[below(run, (unsigned)run->roster.count)];

        run->leader = member->role == REPLICA_VOTER ? member->raft_id : run->leader;
    }
    for (size_t i = 0; i < run->roster.count; i++) {
        struct replica_member *member = &run->roster.members[i];

        member->is_self = member->raft_id == run->leader;
        member->confirmed_ms = run->is_up[member->raft_id] && !member->is_self ? NOW_MS : 0;
    }
}

static bool hand_over(struct run *run)
{
    struct peers peers = {0};
    struct peer_report own = {0};
    struct conditions conditions;
    uint64_t successor;

    for (size_t i = 0; i < run->roster.count; i++) {
        const uint64_t raft_id = run->roster.members[i].raft_id;
        const struct peer_report report = {
            .raft_id = raft_id,
            .is_tpm_well = true,
            .can_lead = !membership_is_leaving(run->fixture.registry, raft_id)};

        if (raft_id == run->leader) {
            own = report;
        } else if (run->is_up[raft_id]) {
            peers.peers[peers.count++] = (struct peer){raft_id, NOW_MS, NOW_MS, report};
        }
    }
    conditions = conditions_make(&(struct conditions_source){run->roster.members, run->roster.count,
                                                             &peers, &own, 1, NOW_MS});
    successor = conditions_successor(&conditions, false);
    run->leader = successor ?: run->leader;
    return successor != 0;
}

static void add(struct run *run, struct membership_step step)
{
    struct replica_member *member = &run->roster.members[run->roster.count];

    assert_true(run->roster.count < REPLICA_MEMBER_MAX);
    for (size_t i = 0; step.address && i < run->roster.count; i++) {
        assert_string_not_equal(run->roster.members[i].address, step.address);
    }
    *member = (struct replica_member){.raft_id = step.raft_id, .role = REPLICA_SPARE};
    (void)snprintf(member->address, sizeof member->address, "%s", step.address ?: "");
    seen.reused_addresses += !step.address;
    run->roster.count++;
}

/* False if the step changed nothing. */
static bool take_step(struct run *run)
{
    struct membership_step step;
    struct command command = fixture_command(&run->fixture, COMMAND_MEMBER_REMOVED);

    elect(run);
    step = membership_plan(run->fixture.registry, &run->roster, run->last_promoted);
    switch (step.action) {
    case MEMBERSHIP_WAIT:
        break;
    case MEMBERSHIP_ADD:
        add(run, step);
        return true;
    case MEMBERSHIP_PROMOTE:
        run->last_promoted = step.raft_id;
        if (run->is_up[step.raft_id]) {
            configured(run, step.raft_id)->role = REPLICA_VOTER;
            return true;
        }
        break;
    case MEMBERSHIP_REMOVE:
        assert_int_not_equal(step.raft_id, run->leader);
        *configured(run, step.raft_id) = run->roster.members[run->roster.count - 1];
        run->roster.count--;
        seen.removals++;
        return true;
    case MEMBERSHIP_FORGET:
        command.member_removed.raft_id = step.raft_id;
        fixture_must(&run->fixture, command);
        return true;
    }
    return hand_over(run);
}

/* Until every member that waits for its promotion has had its turn in vain. */
static void settle_members(struct run *run)
{
    for (unsigned steps = 0, idle = 0; idle <= MEMBER_COUNT; steps++) {
        assert_true(steps < SETTLE_STEP_MAX);
        idle = take_step(run) ? 0 : idle + 1;
    }
    elect(run);
}

/* For the first time, or again after it has lost its disk. */
static uint64_t join(struct run *run, const struct member_entry *entry)
{
    const struct member *former = registry_member_by_name(run->fixture.registry, entry->name.text);
    struct command command = fixture_command(&run->fixture, COMMAND_MEMBER_JOINED);

    if (former && run->is_up[former->raft_id] &&
        registry_member_is_listed(run->fixture.registry, former)) {
        return former->raft_id;
    }
    command.rests.policy = registry_perimeter(run->fixture.registry)->member_policy;
    command.member_joined.name = entry->name;
    command.member_joined.ek_name = entry->ek_name;
    command.member_joined.ak_name = entry->ak_name;
    command.member_joined.key = fixture_digest("member's key", run->fixture.uses++);
    fixture_must(&run->fixture, command);
    assert_true(run->fixture.outcome.id < RAFT_ID_MAX);
    run->is_up[run->fixture.outcome.id] = true;
    return run->fixture.outcome.id;
}

/* A member joins, fails or comes back. No failure takes the majority: that needs a recovery. */
static void disturb_member(struct run *run)
{
    const uint64_t raft_id = run->roster.members[below(run, (unsigned)run->roster.count)].raft_id;
    size_t cursor = below(run, 2 * MEMBER_COUNT);
    const struct member_entry *entry = registry_member_entry_next(run->fixture.registry, &cursor);

    if (entry) {
        (void)join(run, entry);
    } else {
        run->is_up[raft_id] = !run->is_up[raft_id];
        run->is_up[raft_id] |= !has_majority(run);
    }
}

static bool needs_leaving_member(const struct run *run)
{
    for (size_t i = 0; i < run->roster.count; i++) {
        if (membership_is_leaving(run->fixture.registry, run->roster.members[i].raft_id)) {
            return true;
        }
    }
    return false;
}

/* --- nodes and disks --- */

static void expire(struct run *run, const struct node *node)
{
    struct command command = fixture_command(&run->fixture, COMMAND_LEASE_EXPIRED);

    registry_rest_on_node(node, &command.rests);
    fixture_must(&run->fixture, command);
    for (unsigned i = 0; i < VM_COUNT; i++) {
        const struct vm *vm = fixture_vm(&run->fixture, i);

        if (vm && vm->owner.node == node->id && !vm_has_ended(vm)) {
            command.kind = COMMAND_VM_FENCED;
            command.vm.vm = vm->id;
            command.rests.generation = vm->generation;
            fixture_must(&run->fixture, command);
        }
    }
}

static void inherit(struct run *run, const struct disk *disk)
{
    const struct node *heir = disk ? disk_heir(run->fixture.registry, disk) : NULL;
    struct command command = fixture_command(&run->fixture, COMMAND_DISK_INHERITED);

    if (heir) {
        registry_rest_on_node(heir, &command.rests);
        command.vm.disk_id = disk->id;
        fixture_must(&run->fixture, command);
    }
}

static bool should_be_live(const struct run *run, unsigned i)
{
    const struct node *node = fixture_node(&run->fixture, run->draft.nodes[i].tpm);

    return run->draft.nodes[i].is_listed && !run->draft.nodes[i].has_strict_policy &&
           !run->is_node_down[i] && node->standing != NODE_REVOKED;
}

/* Nodes lose their leases and register, as the manifest in force and their machines allow. */
static void settle_nodes(struct run *run)
{
    const struct node *node;
    size_t cursor = 0;

    while ((node = registry_node_next(run->fixture.registry, &cursor))) {
        if (node->registration.live &&
            (!node->in_manifest || !should_be_live(run, (unsigned)(node->name.text[1] - '0')))) {
            expire(run, node);
            cursor = 0;
        }
    }
    for (unsigned i = 0; i < NODE_COUNT; i++) {
        const unsigned tpm = run->draft.nodes[i].tpm;

        if (should_be_live(run, i) && node_state(fixture_node(&run->fixture, tpm)) != NODE_LIVE) {
            struct command command = fixture_registration(&run->fixture, tpm);

            command.node_registered.node = fixture_node(&run->fixture, tpm)->name;
            fixture_must(&run->fixture, command);
            fixture_must(&run->fixture, fixture_storage(&run->fixture, tpm, run->storages[i], 0));
        }
    }
    for (unsigned i = 0; i < VM_COUNT; i++) {
        const struct vm *vm = fixture_vm(&run->fixture, i);
        const struct disk *data = fixture_second_disk(&run->fixture, i);

        inherit(run, vm ? &vm->disk : NULL);
        inherit(run, data);
    }
}

static bool is_reachable(const struct registry *registry, const struct disk *disk)
{
    const struct node *node;
    size_t cursor = 0;

    while ((node = registry_node_next(registry, &cursor))) {
        if (disk_is_in_reach(disk, node) &&
            (!disk->vm || placement_allows(node, &disk->vm->policy) == REFUSAL_NONE)) {
            return true;
        }
    }
    return false;
}

/* A bit for each boot disk and each data disk that exists and cannot be used now. */
static unsigned unreachable_disks(const struct run *run)
{
    unsigned bits = 0;

    for (unsigned i = 0; i < VM_COUNT; i++) {
        const struct vm *vm = fixture_vm(&run->fixture, i);
        const struct disk *data = fixture_second_disk(&run->fixture, i);

        bits |= (unsigned)!is_reachable(run->fixture.registry, &vm->disk) << i;
        bits |= (unsigned)(data && !is_reachable(run->fixture.registry, data)) << (VM_COUNT + i);
    }
    return bits;
}

/* The same, if all machines were switched on. */
static unsigned unreachable_with_all_nodes(struct run *run)
{
    bool was_down[NODE_COUNT];
    unsigned bits;

    memcpy(was_down, run->is_node_down, sizeof was_down);
    memset(run->is_node_down, 0, sizeof was_down);
    settle_nodes(run);
    bits = unreachable_disks(run);
    memcpy(run->is_node_down, was_down, sizeof was_down);
    settle_nodes(run);
    return bits;
}

/* --- a change --- */

struct forecaster {
    const struct manifest *before, *after;
};

static struct forecast forecast_of(void *argument, const struct node *node)
{
    const struct forecaster *forecaster = argument;

    return forecast_node(forecaster->before, forecaster->after, node,
                         (struct observations){NULL, NULL}, 0);
}

static struct forecast admits_member(void *argument, const struct member *member)
{
    const struct forecaster *forecaster = argument;

    (void)member;
    return forecast_member(forecaster->before, forecaster->after, NULL, 0);
}

static struct change_effect *effect_of(const struct run *run, const struct draft *draft,
                                       const struct node *revoked)
{
    OWN(manifest) struct manifest *manifest = compile(run, draft);
    OWN(bytes) struct bytes document = document_of(manifest);
    OWN(manifest_facts) struct manifest_facts *facts = NULL;
    struct forecaster forecaster = {run->manifest, manifest};
    struct change_effect *effect = NULL;

    assert_ok(manifest_facts_parse(bytes_view(&document), &facts));
    assert_ok(change_effect_new(run->fixture.registry, &run->roster,
                                &(struct proposed_change){.manifest = revoked ? NULL : facts,
                                                          .revoked = revoked,
                                                          .member_forecast = admits_member,
                                                          .node_forecast = forecast_of,
                                                          .argument = &forecaster},
                                &effect));
    return effect;
}

static bool has_consequence(const struct change_effect *effect, enum refusal_code code)
{
    for (size_t i = 0; i < effect->consequence_count; i++) {
        if (effect->consequences[i].code == code) {
            return true;
        }
    }
    return false;
}

static void check_members(struct run *run, bool loses_quorum, bool needed_one_before)
{
    const bool is_disturbed = below(run, 3) == 0;

    /* take_step() checks after each step that there is a majority. */
    for (unsigned i = 0; is_disturbed && i < 4; i++) {
        disturb_member(run);
        (void)take_step(run);
    }
    settle_members(run);
    seen.quorum_losses += loses_quorum;
    if (!loses_quorum && !needed_one_before && !is_disturbed) {
        /* The dropped members can be switched off, and one that stays leads. */
        assert_false(needs_leaving_member(run));
    }
}

static void change(struct run *run)
{
    const unsigned victim = below(run, 6 * NODE_COUNT);
    const struct node *revoked = victim < NODE_COUNT && should_be_live(run, victim)
                                     ? fixture_node(&run->fixture, run->draft.nodes[victim].tpm)
                                     : NULL;
    const unsigned lost_for_good = unreachable_with_all_nodes(run), lost = unreachable_disks(run);
    const bool needs_one = needs_leaving_member(run);
    OWN(change_effect) struct change_effect *effect = NULL;
    struct draft draft = run->draft;
    unsigned newly_lost;

    for (unsigned edits = revoked ? 0 : 1 + below(run, 3); edits > 0; edits--) {
        (below(run, 2) ? edit_member : edit_node)(run, &draft);
    }
    effect = effect_of(run, &draft, revoked);
    if (change_effect_unaccepted(effect, NULL, 0) && below(run, 8) != 0) {
        return;
    }
    if (revoked) {
        fixture_must(&run->fixture, fixture_node_command(&run->fixture, COMMAND_NODE_REVOKED,
                                                         draft.nodes[victim].tpm));
    } else {
        seen.replacements += draft.nodes[0].tpm != run->draft.nodes[0].tpm;
        put_in_force(run, &draft);
    }
    check_members(run, has_consequence(effect, REFUSAL_QUORUM_LOSS), needs_one);
    settle_nodes(run);
    newly_lost = unreachable_disks(run) & ~lost;
    newly_lost |= unreachable_with_all_nodes(run) & ~lost_for_good;
    if (!has_consequence(effect, REFUSAL_STRANDED_DISKS)) {
        assert_int_equal(newly_lost, 0);
    }
    seen.strandings += newly_lost != 0;
}

/* --- a run --- */

static void launch(struct run *run, unsigned vm)
{
    const unsigned i = below(run, NODE_COUNT), tpm = run->draft.nodes[i].tpm;
    struct command command = fixture_lasting_launch(&run->fixture, vm, tpm);
    struct policy_rule *rule = &command.launch_authorized.policy.rules[0];

    *rule = (struct policy_rule){.key = "zone", .value_count = 1};
    (void)snprintf(rule->values[0], sizeof rule->values[0], "%s",
                   run->draft.nodes[i].is_east ? "east" : "west");
    command.launch_authorized.policy.rule_count = below(run, 2);
    command.launch_authorized.policy.may_migrate = below(run, 4) != 0;
    command.launch_authorized.policy.may_revert = false;
    fixture_must(&run->fixture, command);
    fixture_bring_up(&run->fixture, vm);
    if (below(run, 2) == 0) {
        return;
    }
    fixture_must(&run->fixture,
                 fixture_disk_command(&run->fixture, COMMAND_DISK_ADDED, vm, tpm, vm));
    if (below(run, 2) == 0) {
        fixture_must(&run->fixture, fixture_vm_command(&run->fixture, COMMAND_VM_STOPPED, vm));
        fixture_must(&run->fixture,
                     fixture_disk_command(&run->fixture, COMMAND_DISK_DETACHED, vm, tpm, vm));
    }
}

static void found(struct run *run)
{
    static const char *const storages[] = {"", "nas", "nas", "san"};
    const unsigned member_count = 1 + 2 * below(run, 3);
    const struct member_entry *entry;
    struct draft draft = {0};
    size_t cursor = 0;

    fixture_start_guests(&run->fixture, 0);
    for (unsigned i = 0; i < member_count; i++) {
        draft.members[i].is_listed = true;
        draft.members[i].tpm = run->next_tpm++;
        draft.members[i].address = i;
    }
    for (unsigned i = 0; i < NODE_COUNT; i++) {
        draft.nodes[i].is_listed = true;
        draft.nodes[i].tpm = 1 + i; /* The fixture launches VMs on its first nodes only. */
        draft.nodes[i].is_east = below(run, 2);
        run->storages[i] = storages[below(run, ARRAY_SIZE(storages))];
    }
    put_in_force(run, &draft);
    while ((entry = registry_member_entry_next(run->fixture.registry, &cursor))) {
        run->leader = join(run, entry);
        add(run, (struct membership_step){MEMBERSHIP_ADD, run->leader, entry->raft_address});
        configured(run, run->leader)->role = REPLICA_VOTER;
    }
    settle_nodes(run);
    for (unsigned vm = 0; vm < VM_COUNT; vm++) {
        launch(run, vm);
    }
}

static void run_seed(uint64_t seed)
{
    struct run run = {.random = seed * 0x9e3779b97f4a7c15U, .version = 1, .next_tpm = 1000};

    failing_seed = seed;
    found(&run);
    for (unsigned round = 0; round < ROUND_COUNT; round++) {
        for (unsigned i = below(&run, 4); i > 0; i--) {
            disturb_member(&run);
        }
        run.is_node_down[below(&run, NODE_COUNT)] = below(&run, 4) == 0;
        settle_members(&run);
        settle_nodes(&run);
        change(&run);
    }
    manifest_free(run.manifest);
    fixture_stop(&run.fixture);
    failing_seed = 0;
}

static int say_seed(void **state)
{
    (void)state;
    if (failing_seed != 0) {
        printf("# the last seed was %llu\n", (unsigned long long)failing_seed);
    }
    return 0;
}

TEST_WITH(a_change_without_a_consequence_leaves_a_leader_and_every_disk_reachable, NULL, say_seed)
{
    if (test_program.only_seed != 0) {
        run_seed(test_program.only_seed);
        return;
    }
    for (uint64_t seed = 1; seed <= repetitions(SEED_COUNT, LONG_SEED_COUNT); seed++) {
        run_seed(seed);
    }
    /* What never happened was never checked. */
    assert_int_not_equal(seen.removals, 0);
    assert_int_not_equal(seen.quorum_losses, 0);
    assert_int_not_equal(seen.strandings, 0);
    assert_int_not_equal(seen.replacements, 0);
    assert_int_not_equal(seen.reused_addresses, 0);
}
