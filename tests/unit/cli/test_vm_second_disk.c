/* Second disks in tccpctl: which one is meant, and what people are told. */
#include "cli/commands.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/disk/disk_message.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/member.h"

#include <string.h>

#define GIB (UINT64_C(1) << 30)

/* The caller's stopped VM web has the disk data. Its disk logs is detached, and so is another
 * customer's of that name, which is listed first. */
struct story {
    bool is_refused; /* data, at the last start */
    struct digest caller;
    /* The member's own, until it has ended. */
    unsigned changes;
    uint8_t asked_disk; /* the first byte of its id; 0: none */
};

static const struct digest web = {{0xab}}, data = {{0xd1}}, logs = {{0xd2}}, foreign = {{0xd3}};

static Tccp__LastingDisk disk_of(const char *name, const struct digest *id,
                                 const struct digest *customer)
{
    Tccp__LastingDisk disk = TCCP__LASTING_DISK__INIT;

    disk.name = protobuf_string(name);
    disk.id = protobuf_data(digest_view(id));
    disk.customer = protobuf_data(digest_view(customer));
    disk.size = 8 * GIB;
    if (id == &data) {
        disk.vm = protobuf_data(digest_view(&web));
        disk.vm_name = protobuf_string("web");
    }
    return disk;
}

static void list_vms(const struct story *story, struct connection *connection,
                     const Tccp__AdminRequest *request)
{
    const struct disk_state remembered = {3, 50, {{5}}, true}, found = {2, 40, {{4}}, true};
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__VmsReply vms = TCCP__VMS_REPLY__INIT;
    Tccp__VmStatus vm = TCCP__VM_STATUS__INIT;
    Tccp__LastingDisk first = TCCP__LASTING_DISK__INIT;
    Tccp__LastingDisk second = disk_of("data", &data, &story->caller);
    Tccp__SnapshotStatus snapshot = TCCP__SNAPSHOT_STATUS__INIT;
    Tccp__DiskState states[2];

    vm.vm = protobuf_data(digest_view(&web));
    vm.name = protobuf_string("web");
    vm.customer = world_user_id();
    vm.state = protobuf_string(story->is_refused ? "lost" : "stopped");
    vm.disk_size = 2 * GIB;
    vm.disk_lasts = true;
    vm.disk = &first;
    vm.second_disks = (Tccp__LastingDisk *[]){&second};
    vm.n_second_disks = 1;
    snapshot.name = protobuf_string("monday");
    snapshot.state = protobuf_string("ready");
    second.snapshots = (Tccp__SnapshotStatus *[]){&snapshot};
    second.n_snapshots = 1;
    first.state = second.state = disk_state_to_message(&remembered, &states[0]);
    if (story->is_refused) {
        vm.detail = protobuf_string("its disk data: disk-older: it ends at write 40");
        vm.disk_name = second.name;
        vm.disk_condition = second.condition = protobuf_string("disk-older");
        second.found = disk_state_to_message(&found, &states[1]);
    }
    vms.vms = (Tccp__VmStatus *[]){&vm};
    vms.n_vms = 1;
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_VMS;
    response.vms = &vms;
    member_reply(connection, request, &response);
}

/* One in each answer. */
static void list_disks(const struct story *story, struct connection *connection,
                       const Tccp__AdminRequest *request)
{
    Tccp__LastingDisk all[] = {disk_of("logs", &foreign, &foreign),
                               disk_of("data", &data, &story->caller),
                               disk_of("logs", &logs, &story->caller)};
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__DisksReply disks = TCCP__DISKS_REPLY__INIT;
    size_t next = 0;

    for (size_t i = 0; i + 1 < ARRAY_SIZE(all); i++) {
        if (view_equal(protobuf_view(request->disks_list->after), protobuf_view(all[i].id))) {
            next = i + 1;
        }
    }
    disks.disks = (Tccp__LastingDisk *[]){&all[next]};
    disks.n_disks = 1;
    disks.has_more = next + 1 < ARRAY_SIZE(all);
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_DISKS;
    response.disks = &disks;
    member_reply(connection, request, &response);
}

static void tell(struct member *member, struct connection *connection,
                 const Tccp__AdminRequest *request)
{
    const ProtobufCMessage *change = &request->vm_stop->base; /* whichever it is */
    struct story *story = member->argument;
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__Done done = TCCP__DONE__INIT;
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(change->descriptor, "disk");

    if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_SESSION_OPEN) {
        member_open_session(connection, request);
    } else if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_VMS_LIST) {
        list_vms(story, connection, request);
    } else if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_DISKS_LIST) {
        list_disks(story, connection, request);
    } else {
        const ProtobufCBinaryData *id =
            field ? (const void *)((const char *)change + field->offset) : NULL;

        story->changes++;
        story->asked_disk = id && id->len ? id->data[0] : 0;
        response.kind_case = TCCP__ADMIN_RESPONSE__KIND_DONE;
        response.done = &done;
        member_reply(connection, request, &response);
    }
}

struct line {
    const char *verb, *arguments[3];
    const char *disk; /* of --disk */
};

/* `vm VERB ... --yes -o json` ends so, and says that on one of its two streams. */
static void expect(struct story *story, struct line line, enum exit_code exit_code,
                   const char *text)
{
    OWN(world) struct world *world = world_new();
    struct member member;
    struct said said;
    struct run run;

    story->caller = sha256(private_key_spki(world->user));
    member_start(&member, world, tell, story, ROLE_MEMBER, world->perimeter->tc_sign);
    run_new(&run, world, member.address);
    if (line.disk) {
        run_set(&run, "disk", line.disk);
    }
    run.cli.command = command_find("vm", line.verb);
    run.cli.client.timeout_s = 60;
    run.cli.client.quiet = false;
    run.cli.assume_yes = true;
    run.cli.format = FORMAT_JSON;
    for (size_t i = 0; i < ARRAY_SIZE(line.arguments) && line.arguments[i]; i++) {
        run.cli.arguments[run.cli.argument_count++] = line.arguments[i];
    }
    run_captured(&run, run.cli.command->run, &said);
    member_stop(&member);
    if (said.exit_code != exit_code || (!strstr(said.error, text) && !strstr(said.output, text))) {
        fail_msg("%s: %d instead of %d, \"%s\": %s%s", line.verb, said.exit_code, exit_code, text,
                 said.error, said.output);
    }
}
#define LINE(...) ((struct line){.verb = __VA_ARGS__})

TEST(a_disk_that_the_vm_does_not_have_is_never_taken_for_its_first)
{
    struct story story = {0};

    expect(&story, LINE("disk resize", {"web", "9G"}, "logs"), EXIT_NOT_FOUND, "it has: data");
    expect(&story, LINE("disk resize", {"web", "9G"}, ""), EXIT_USAGE, "DISK");
    expect(&story, LINE("snapshot restore", {"web", "monday"}, "logs"), EXIT_NOT_FOUND, "logs");
    expect(&story, LINE("snapshot list", {"web"}, "logs"), EXIT_NOT_FOUND, "no data disk logs");
    expect(&story, LINE("disk detach", {"web", ""}, NULL), EXIT_USAGE, "DISK");
    assert_int_equal(story.changes, 0);
}

TEST(a_name_or_size_that_no_disk_can_have_is_not_asked_for)
{
    struct story story = {0};

    expect(&story, LINE("disk add", {"web", "a-name-of-21-letters-", "1G"}, NULL), EXIT_USAGE,
           "at most 20 characters");
    expect(&story, LINE("disk add", {"web", "a/b", "1G"}, NULL), EXIT_USAGE, "DISK");
    expect(&story, LINE("disk add", {"web", "100G", "data"}, NULL), EXIT_USAGE, "as in 20G");
    expect(&story, LINE("disk resize", {"web", "4G"}, "data"), EXIT_FAILED, "it has 8G");
    assert_int_equal(story.changes, 0);
}

TEST(each_change_names_the_disk_that_was_chosen)
{
    static const struct line lines[] = {
        {"disk resize", {"web", "9G"}, "data"},
        {"disk accept", {"web"}, "data"},
        {"disk detach", {"web", "data"}, NULL},
        {"snapshot create", {"web", "monday"}, "data"},
        {"snapshot restore", {"web", "monday"}, "data"},
        {"snapshot cancel-restore", {"web"}, "data"},
        {"snapshot delete", {"web", "monday"}, "data"},
    };
    struct story first = {0};

    for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
        struct story story = {.is_refused = true};

        expect(&story, lines[i], EXIT_DONE, "");
        assert_int_equal(story.asked_disk, data.bytes[0]);
    }
    expect(&first, LINE("disk resize", {"web", "4G"}, NULL), EXIT_DONE, "the disk of web grows");
    assert_true(first.changes == 1 && first.asked_disk == 0);
}

TEST(only_a_detached_disk_is_removed_and_the_callers_own_goes_first)
{
    struct story story = {0};

    expect(&story, LINE("disk remove", {"data"}, NULL), EXIT_FAILED, "vm disk detach web data");
    expect(&story, LINE("disk remove", {"d2"}, NULL), EXIT_NOT_FOUND, "no disk d2");
    assert_int_equal(story.changes, 0);
    expect(&story, LINE("disk remove", {"logs"}, NULL), EXIT_DONE, "is erased");
    assert_int_equal(story.asked_disk, logs.bytes[0]);
    expect(&story, LINE("disk remove", {"d300000000000000"}, NULL), EXIT_DONE, "is erased");
    assert_int_equal(story.asked_disk, foreign.bytes[0]);
}

TEST(a_refused_disk_is_named_with_the_command_that_accepts_it)
{
    struct story story = {.is_refused = true};

    expect(&story, LINE("list", {NULL}, NULL), EXIT_DONE, "vm disk accept web --disk data");
    expect(&story, LINE("disk list", {"web"}, NULL), EXIT_DONE, "\"condition\": null");
    expect(&story, LINE("disk accept", {"web"}, NULL), EXIT_FAILED, "accept web --disk data");
    assert_int_equal(story.changes, 0);
}

TEST(what_is_about_the_vm_says_what_becomes_of_its_second_disks)
{
    struct story story = {0};

    expect(&story, LINE("get", {"web"}, NULL), EXIT_DONE, "\"data\"");
    expect(&story, LINE("snapshot list", {"web"}, NULL), EXIT_DONE,
           "--all-disks adds those of: data");
    expect(&story, LINE("delete", {"web"}, NULL), EXIT_DONE, "data disks are detached and kept");
}
