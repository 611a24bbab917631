/* The table of capabilities: the bytes of each released row, and who is believed about it. */
#include "tests/unit/tcd/reconcile/disk_orders_world.h"

#include "lib/base/capability.h"
#include "lib/base/message.h"
#include "proto/command.pb-c.h"
#include "tcd/reconcile/host/host_reports.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

enum { NODE = 1, MESSAGE_SIZE_MAX = 64 };

/* A HostReport and the log's HostResources have the same field numbers, and so the same bytes. */
static const struct released {
    uint64_t capability;
    uint32_t level;
    const char *bytes;
    const char *one_less; /* the previous version, or NULL for a flag */
} released[] = {
    {CAPABILITY_CONSOLES, 4, "\x28\x02", "\x28\x01"},
    {CAPABILITY_EXPORTS, 4, "\x28\x02", "\x28\x01"},
    {CAPABILITY_EARLIER_EPOCHS, 4, "\x28\x03", "\x28\x02"},
    {CAPABILITY_POLICY_CHANGES, 4, "\x28\x03", "\x28\x02"},
    {CAPABILITY_READS_DISCARDS, 4, "\x28\x03", "\x28\x02"},
    {CAPABILITY_KEEPS_DELETED_FILES, 4, "\x28\x03", "\x28\x02"},
    {CAPABILITY_BOOT_CHANGES, 4, "\x28\x04", "\x28\x03"},
    {CAPABILITY_OWNER_LISTS, 4, "\x28\x04", "\x28\x03"},
    {CAPABILITY_RESCUE_BOOTS, 4, "\x28\x04", "\x28\x03"},
    {CAPABILITY_LIVE_DETACH, 4, "\x28\x04", "\x28\x03"},
    {CAPABILITY_SCHEDULED_BACKUPS, 4, "\x28\x04", "\x28\x03"},
    {CAPABILITY_DETACHED_MOVES, 4, "\x28\x04", "\x28\x03"},
    {CAPABILITY_POOL_MOVES, 4, "\x28\x04", "\x28\x03"},
    {CAPABILITY_HEALTH_CHECKS, 5, "\xa0\x01\x01", ""},
    {CAPABILITY_COVERT_CHANNEL_CHECKS, 5, "\xa0\x01\x02", "\xa0\x01\x01"},
    {CAPABILITY_SUSPENDED_SNAPSHOTS, 5, "\xa0\x01\x03", "\xa0\x01\x02"},
    {CAPABILITY_DATA_DISKS, 5, "\x58\x01", NULL},
    {CAPABILITY_DATA_DISK_EXPORTS, 6, "\x60\x01", NULL},
    {CAPABILITY_VTPM, 7, "\xe8\x0c\x01", NULL},
    {CAPABILITY_CPU_CHECKS, 8, "\xa0\x0d\x01", NULL},
    {CAPABILITY_CEPH_POOL, 8, "\xc0\x25\x01", NULL},
};
static const char keyed_migration[] = "\xd0\x0f\x01", lists_copies[] = "\xa0\x15\x01";

#define ROW(name, bit, level, form, argument) {CAPABILITY_##name, level, FORM_##form},
static const struct row {
    uint64_t capability;
    uint32_t level;
    enum capability_form form;
} rows[] = {CAPABILITY_LIST(ROW)};

static const struct node *node(void)
{
    return fixture_node(&world.core, NODE);
}

static ProtobufCMessage *parsed(const ProtobufCMessageDescriptor *descriptor, const char *bytes)
{
    ProtobufCMessage *message = protobuf_unpack(descriptor, view_string(bytes), MESSAGE_SIZE_MAX);

    assert_non_null(message);
    return message;
}

static void assert_bytes(const ProtobufCMessage *message, const char *expected)
{
    uint8_t bytes[MESSAGE_SIZE_MAX];

    assert_int_equal(protobuf_c_message_get_packed_size(message), strlen(expected));
    assert_memory_equal(bytes, expected, protobuf_c_message_pack(message, bytes));
}

static void node_reports(const char *bytes)
{
    OWN(message)
    Tccp__HostReport *report = (Tccp__HostReport *)parsed(&tccp__host_report__descriptor, bytes);

    host_reports_receive(world.leader.reconciler->hosts, node(), report);
}

static Tccp__Log__Command *log_entry_of(const struct command *command)
{
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(command_encode(command, &bytes));
    return tccp__log__command__unpack(NULL, bytes.size, bytes.data);
}

static Tccp__Log__Command *log_entry_of_host(void)
{
    struct command command = fixture_node_command(&world.core, COMMAND_HOST_REPORTED, NODE);

    command.host_reported = node()->host;
    return log_entry_of(&command);
}

static bool survives_a_snapshot(uint64_t capability)
{
    OWN(registry) struct registry *restored = NULL;
    OWN(bytes) struct bytes snapshot = {0};

    assert_ok(registry_snapshot(world.core.registry, &snapshot));
    assert_ok(registry_restore(bytes_view(&snapshot), &restored));
    return node_has(registry_node(restored, node()->id), capability);
}

/* The message states exactly this capability with these bytes, in both directions. */
static void assert_flag(const ProtobufCMessageDescriptor *descriptor, uint64_t capability,
                        const char *bytes)
{
    OWN(message) ProtobufCMessage *message = parsed(descriptor, bytes);

    assert_int_equal(capabilities_read(message), capability);
    capabilities_write(0, message);
    assert_bytes(message, "");
    assert_int_equal(capabilities_read(message), 0);
    capabilities_write(capability, message);
    assert_bytes(message, bytes);
}

TEST(a_report_cannot_claim_what_belongs_to_the_hello_or_to_another_field)
{
    Tccp__HostReport report = TCCP__HOST_REPORT__INIT;

    node_reports(keyed_migration);
    assert_false(node_has(node(), CAPABILITY_KEYED_MIGRATION));
    report.capabilities = UINT64_MAX;
    host_reports_receive(world.leader.reconciler->hosts, node(), &report);
    for (const struct row *row = rows; row < rows + ARRAY_SIZE(rows); row++) {
        assert_int_equal(node_has(node(), row->capability), row->form == FORM_BIT);
    }
    assert_int_equal(node()->host.capabilities, CAPABILITY_BITS);
}

TEST(a_log_entry_with_any_other_bit_is_not_accepted)
{
    OWN(message) Tccp__Log__Command *entry = log_entry_of_host();

    for (uint64_t bit = 1; bit != 0; bit <<= 1) {
        OWN(command) struct command *decoded = NULL;
        uint8_t bytes[512];
        struct view view = {bytes, 0};

        entry->host_reported->host->capabilities = bit;
        assert_true(tccp__log__command__get_packed_size(entry) <= sizeof bytes);
        view.size = tccp__log__command__pack(entry, bytes);
        assert_int_equal(command_decode(view, &decoded) == STATUS_OK, (bit & CAPABILITY_BITS) != 0);
    }
}

TEST(each_row_has_its_own_bit_and_each_released_row_is_written_down_here)
{
    uint64_t all = 0, written = CAPABILITY_KEYED_MIGRATION | CAPABILITY_LISTS_COPIES;

    for (size_t i = 0; i < ARRAY_SIZE(released); i++) {
        written |= released[i].capability;
    }
    for (const struct row *row = rows; row < rows + ARRAY_SIZE(rows); row++) {
        assert_int_equal(all & row->capability, 0);
        all |= row->capability;
        assert_true((written & row->capability) || row->level == LEVEL_LATEST);
    }
}

TEST(a_released_report_gives_its_capability_and_enters_the_log_with_the_same_bytes)
{
    for (const struct released *row = released; row < released + ARRAY_SIZE(released); row++) {
        OWN(message) Tccp__Log__Command *entry = NULL;

        node_reports(row->one_less ? row->one_less : "");
        assert_false(node_has(node(), row->capability));
        node_reports(row->bytes);
        assert_true(node_has(node(), row->capability));
        assert_true(survives_a_snapshot(row->capability));
        entry = log_entry_of_host();
        assert_bytes(&entry->host_reported->host->base, row->bytes);
        assert_int_equal(message_level(&entry->base), row->level);
    }
}

TEST(a_released_capability_waits_for_its_level)
{
    for (const struct released *row = released; row < released + ARRAY_SIZE(released); row++) {
        node_reports("");
        world.core.registry->level = row->level - 1;
        node_reports(row->bytes);
        assert_false(node_has(node(), row->capability));
        assert_false(capabilities_at_level(row->level - 1) & row->capability);
        world.core.registry->level = row->level;
        (void)told_after(LATER_MS);
        assert_true(node_has(node(), row->capability));
        assert_true(capabilities_at_level(row->level) & row->capability);
    }
}

TEST(an_agent_states_each_released_flag_with_its_released_bytes)
{
    for (const struct released *row = released; row < released + ARRAY_SIZE(released); row++) {
        if (!row->one_less) {
            assert_flag(&tccp__host_report__descriptor, row->capability, row->bytes);
        }
    }
    assert_flag(&tccp__register_hello__descriptor, CAPABILITY_KEYED_MIGRATION, keyed_migration);
    assert_flag(&tccp__vm_inventory__descriptor, CAPABILITY_LISTS_COPIES, lists_copies);
}

TEST(the_hello_is_recorded_with_the_registration_and_no_report_takes_it_back)
{
    struct command command = fixture_registration(&world.core, NODE);
    OWN(message) Tccp__Log__Command *entry = NULL;

    assert_false(capabilities_at_level(7) & CAPABILITY_KEYED_MIGRATION);
    command.node_registered.capabilities = capabilities_at_level(8) & CAPABILITY_KEYED_MIGRATION;
    entry = log_entry_of(&command);
    assert_true(entry->node_registered->keyed_migration);
    fixture_must(&world.core, command);
    node_reports("");
    assert_true(survives_a_snapshot(CAPABILITY_KEYED_MIGRATION));
}

TEST(what_the_inventory_states_stays_out_of_the_state)
{
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    Tccp__HostReport report = TCCP__HOST_REPORT__INIT;

    capabilities_write(UINT64_MAX, &inventory.base);
    capabilities_write(UINT64_MAX, &report.base);
    inventory.host = &report;
    (void)say(NODE, MESSAGE(VM_INVENTORY), &inventory.base);
    assert_true(node_has(node(), CAPABILITY_VTPM | CAPABILITY_CEPH_POOL));
    assert_false(node_has(node(), CAPABILITY_VTPM | CAPABILITY_LISTS_COPIES));
}

/* This covers every row that is added later, without a change here. */
TEST(a_bit_waits_for_its_level_and_ends_with_the_report_of_an_older_agent)
{
    assert_int_equal(capabilities_at_level(8) & CAPABILITY_BITS, 0);
    for (const struct row *row = rows; row < rows + ARRAY_SIZE(rows); row++) {
        Tccp__HostReport report = TCCP__HOST_REPORT__INIT;

        if (row->form != FORM_BIT) {
            continue;
        }
        capabilities_write(row->capability, &report.base);
        world.core.registry->level = row->level - 1;
        host_reports_receive(world.leader.reconciler->hosts, node(), &report);
        assert_false(node_has(node(), row->capability));
        world.core.registry->level = row->level;
        (void)told_after(LATER_MS);
        assert_true(node_has(node(), row->capability));
        world.core.registry->level = LEVEL_LATEST;
        assert_true(survives_a_snapshot(row->capability));
        node_reports("");
        assert_false(node_has(node(), row->capability));
    }
}

TEST(a_degraded_bond_waits_for_its_level_and_ends_with_the_next_report)
{
    Tccp__HostReport report = TCCP__HOST_REPORT__INIT;

    report.bond_degraded = true;
    world.core.registry->level = LEVEL_BONDS - 1;
    host_reports_receive(world.leader.reconciler->hosts, node(), &report);
    assert_false(node()->host.bond_degraded);
    world.core.registry->level = LEVEL_BONDS;
    (void)told_after(LATER_MS);
    assert_true(node()->host.bond_degraded);
    node_reports("");
    assert_false(node()->host.bond_degraded);
}
