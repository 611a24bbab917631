/* Lasting disks in tccpctl: what is asked, what is never asked, and what people are told. */
#include "cli/commands.h"
#include "cli/vm/policy_options.h"
#include "lib/client/vm/vm_disk_text.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/disk/disk_message.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/member.h"

#include <stdio.h>
#include <string.h>

#define GIB (UINT64_C(1) << 30)
#define OLDER "its disk: disk-older: it ends at write 40"

/* How the one VM of a coordinator is. */
struct sight {
    const char *state, *condition, *detail;
    bool is_ephemeral; /* as any VM of a member that knows no lasting disks */
    uint64_t found;    /* its sequence; 0: none */
    uint64_t guest_size;
    bool restart_pending;
};

struct story {
    struct sight before, after[2]; /* the change; the last one that is there goes on for ever */
    const char *refusal, *refusal_detail; /* of the first request for a change */
    /* The member's own, until it has ended. */
    unsigned changes, looks;
    uint64_t asked_size;
    struct disk_state asked_state;
};

static struct disk_state state_at(uint64_t sequence)
{
    return (struct disk_state){3, sequence, {{(uint8_t)sequence}}, true};
}

static void list(const struct sight *sight, struct connection *connection,
                 const Tccp__AdminRequest *request)
{
    const struct disk_state remembered = state_at(50), found = state_at(sight->found);
    const struct digest id = {{0xab}};
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__VmsReply vms = TCCP__VMS_REPLY__INIT;
    Tccp__VmStatus vm = TCCP__VM_STATUS__INIT, *pointer = &vm;
    Tccp__LastingDisk disk = TCCP__LASTING_DISK__INIT;
    Tccp__DiskState states[2];

    vm.vm = protobuf_data(digest_view(&id));
    vm.name = protobuf_string("web");
    vm.customer = world_user_id();
    vm.state = protobuf_string(sight->state);
    vm.detail = protobuf_string(sight->detail ? sight->detail : "");
    vm.restart_pending = sight->restart_pending;
    if (!sight->is_ephemeral) {
        vm.disk_size = 2 * GIB;
        vm.disk_lasts = true;
        vm.disk_condition = protobuf_string(sight->condition ? sight->condition : "");
        vm.disk_problem = protobuf_string("its folder is full");
        vm.disk = &disk;
        disk.state = disk_state_to_message(&remembered, &states[0]);
        disk.found = sight->found ? disk_state_to_message(&found, &states[1]) : NULL;
        disk.guest_size = sight->guest_size;
    }
    vms.vms = &pointer;
    vms.n_vms = 1;
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_VMS;
    response.vms = &vms;
    member_reply(connection, request, &response);
}

static void tell(struct member *member, struct connection *connection,
                 const Tccp__AdminRequest *request)
{
    struct story *story = member->argument;
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__Done done = TCCP__DONE__INIT;

    if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_SESSION_OPEN) {
        member_open_session(connection, request);
        return;
    }
    if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_DISK_COPIES_LIST) {
        member_refuse(connection, request, refusal_name(REFUSAL_VERSION), "an earlier release");
        return;
    }
    if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_VMS_LIST) {
        list(story->changes ? &story->after[story->looks++ > 0 && story->after[1].state]
                            : &story->before,
             connection, request);
        return;
    }
    if (story->refusal) {
        member_refuse(connection, request, TAKE(story->refusal), story->refusal_detail);
        return;
    }
    story->changes++;
    if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_VM_DISK_RESIZE) {
        story->asked_size = request->vm_disk_resize->size;
    } else if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_VM_DISK_ACCEPT) {
        assert_true(disk_state_of_message(request->vm_disk_accept->found, &story->asked_state));
    }
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_DONE;
    response.done = &done;
    member_reply(connection, request, &response);
}

/* `vm VERB web [SIZE] --wait --yes -o json` ends so, and says that on one of its two streams. */
static void expect(struct story *story, const char *verb, const char *size,
                   enum exit_code exit_code, const char *text)
{
    OWN(world) struct world *world = world_new();
    struct member member;
    struct said said;
    struct run run;

    member_start(&member, world, tell, story, ROLE_MEMBER, world->perimeter->tc_sign);
    run_new(&run, world, member.address);
    run_set(&run, "wait", NULL);
    run.cli.command = command_find("vm", verb);
    run.cli.client.timeout_s = 60;
    run.cli.client.quiet = false;
    run.cli.assume_yes = true;
    run.cli.format = FORMAT_JSON;
    run.cli.argument_count = size ? 2 : 1;
    run.cli.arguments[0] = "web";
    run.cli.arguments[1] = size;
    run_captured(&run, run.cli.command->run, &said);
    member_stop(&member);
    if (said.exit_code != exit_code || (!strstr(said.error, text) && !strstr(said.output, text))) {
        fail_msg("%d instead of %d, \"%s\": %s%s", said.exit_code, exit_code, text, said.error,
                 said.output);
    }
}

TEST(a_coordinator_that_lists_no_lasting_disk_is_asked_nothing_about_one)
{
    struct story story = {.before = {"stopped", .is_ephemeral = true}};

    expect(&story, "disk resize", "4G", EXIT_FAILED, "has no persistent disk");
    expect(&story, "disk accept", NULL, EXIT_FAILED, "earlier release");
    expect(&story, "disk list", NULL, EXIT_DONE, "\"lasts\": false");
    assert_int_equal(story.changes, 0);
}

TEST(a_size_that_no_disk_can_get_is_not_asked_for)
{
    struct story story = {.before = {"running"}};

    expect(&story, "disk resize", "1G", EXIT_FAILED, "it has 2G, and a disk cannot shrink");
    expect(&story, "disk resize", "4000000001", EXIT_USAGE, "sectors");
    expect(&story, "disk resize", "17T", EXIT_USAGE, "16T at most");
    expect(&story, "disk resize", "+4G", EXIT_USAGE, "as in 20G");
    assert_int_equal(story.changes, 0);
}

TEST(a_resize_is_waited_for_until_the_guest_has_it)
{
    struct story running = {.before = {"running"},
                            .after = {{"running"}, {"running", .guest_size = 4 * GIB}}};
    struct story stopped = {.before = {"stopped"}};

    expect(&running, "disk resize", "4G", EXIT_DONE, "grows to 4G;");
    assert_true(running.asked_size == 4 * GIB && running.looks == 2);
    expect(&stopped, "disk resize", "4G", EXIT_DONE, "at its next start");
}

TEST(nothing_is_accepted_that_was_not_found)
{
    struct story well = {.before = {"stopped"}};
    struct story changed = {.before = {"lost", "disk-changed", "its disk: disk-changed: a tag"}};

    expect(&well, "disk accept", NULL, EXIT_FAILED, "has found another state");
    expect(&changed, "disk accept", NULL, EXIT_UNTRUSTED, "\"code\": \"disk-changed\"");
    assert_int_equal(well.changes + changed.changes, 0);
}

TEST(an_acceptance_names_the_state_that_was_shown)
{
    struct story story = {.before = {"lost", "disk-older", OLDER, .found = 40}};

    expect(&story, "disk list", NULL, EXIT_DONE, "\"found_sequence\": 40");
    expect(&story, "disk accept", NULL, EXIT_DONE,
           "found:      write 40 of generation 3, closed, chain 28");
    assert_true(story.asked_state.sequence == 40 && story.asked_state.chain.bytes[0] == 40);
}

TEST(the_price_of_an_acceptance_is_told_for_each_way_in_which_states_differ)
{
    const struct {
        struct disk_state found;
        enum refusal_code refused_as;
        const char *text;
    } cases[] = {
        {state_at(40), REFUSAL_DISK_OLDER, "last writes (10)"},
        {state_at(57), REFUSAL_DISK_OLDER, "a different history"},
        {{4, 50, {{1}}, true}, REFUSAL_DISK_NEWER, "a different history"},
        {state_at(50), REFUSAL_DISK_NEWER, "have the remembered writes"},
        {state_at(57), REFUSAL_DISK_NEWER, "not remember (7)"},
    };
    struct disk_state remembered = state_at(50);

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        assert_non_null(
            strstr(disk_accept_price(&remembered, &cases[i].found, cases[i].refused_as).text,
                   cases[i].text));
    }
    remembered.closed = false;
    assert_non_null(strstr(disk_accept_price(&remembered, &cases[0].found, REFUSAL_DISK_OLDER).text,
                           "(at least 10)"));
}

TEST(a_start_whose_disk_is_refused_ends_with_that_refusal)
{
    static const struct {
        struct sight end;
        enum exit_code exit_code;
        const char *text;
    } cases[] = {
        {{"lost", "disk-older", .detail = OLDER},
         EXIT_UNTRUSTED,
         "recorded (disk-older: it ends at write 40)"},
        {{"lost", "disk-newer", .detail = ""}, EXIT_UNTRUSTED, "tccpctl vm disk accept"},
        {{"lost", .condition = "disk-missing"}, EXIT_FAILED, "\"code\": \"disk-missing\""},
        /* No other refusal is taken for one of a disk. */
        {{"lost", "not-found", .detail = "so it was"}, EXIT_FAILED, "web is lost: so it was"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct story story = {.before = {"stopped"}, .after = {{"launching"}, cases[i].end}};

        expect(&story, "start", NULL, cases[i].exit_code, cases[i].text);
    }
}

TEST(a_start_is_repeated_only_after_a_transient_refusal)
{
    static const struct {
        enum refusal_code code;
        const char *detail;
        unsigned changes;
    } cases[] = {
        {REFUSAL_WRONG_STATE, "an earlier copy is still to be destroyed", 1},
        {REFUSAL_REGISTRATION, "registration 13 was replaced", 1},
        {REFUSAL_WRONG_STATE, "the VM is running", 0},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct story story = {.before = {"stopped"},
                              .after = {{"running"}},
                              .refusal = refusal_name(cases[i].code),
                              .refusal_detail = cases[i].detail};

        expect(&story, "start", NULL, cases[i].changes ? EXIT_DONE : EXIT_FAILED,
               cases[i].changes ? "runs from its disk" : cases[i].detail);
        assert_int_equal(story.changes, cases[i].changes);
    }
}

TEST(a_start_is_awaited_through_an_automatic_restart)
{
    struct story story = {.before = {"stopped"},
                          .after = {{"lost", .restart_pending = true}, {"running"}}};

    expect(&story, "start", NULL, EXIT_DONE, "runs from its disk");
    assert_int_equal(story.looks, 2);
}

TEST(stop_and_start_say_what_becomes_of_each_kind_of_disk)
{
    const struct sight lasts = {.state = "running"}, ends = {"running", .is_ephemeral = true};
    const struct sight stopped = {.state = "stopped"};

    expect(&(struct story){lasts, .after = {stopped}}, "stop", NULL, EXIT_DONE, "keeps its disk");
    expect(&(struct story){ends, .after = {stopped}}, "stop", NULL, EXIT_DONE, "is lost");
    expect(&(struct story){lasts, .after = {lasts}}, "start", NULL, EXIT_DONE, "from its disk");
    expect(&(struct story){ends, .after = {ends}}, "start", NULL, EXIT_DONE, "from its image");
}

TEST(a_list_says_what_is_going_on_and_what_to_do)
{
    static const struct {
        struct sight sight;
        const char *text;
    } cases[] = {
        {{"lost", "disk-older", .detail = OLDER}, OLDER "; have its latest files restored"},
        {{"lost", "waits-for-node", .detail = "so it was"}, "so it was; waits for a node"},
        {{"running", .condition = "waits-for-disk"}, "is paused: its folder is full"},
        {{"lost", .condition = "node-gone"}, "usable again once an operator brings"},
        {{"running", .condition = "growing"}, "\"its disk is growing to 2G"},
        {{"lost", "of-a-later-release", .detail = "so it was"}, "\"so it was\""},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        expect(&(struct story){.before = cases[i].sight}, "list", NULL, EXIT_DONE, cases[i].text);
    }
}

/* may_restart as these two say it; -1: they leave it to the default. */
static int restart_of(const char *file_text, const char *option)
{
    OWN(world) struct world *world = world_new();
    struct launch_policy policy;
    struct run run;
    char path[128];
    struct spec_text given;
    bool is_named;
    FILE *file;

    (void)snprintf(path, sizeof path, "%s/policy", world->folder);
    file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(file_text, file) >= 0 && fclose(file) == 0);
    run_new(&run, world, "");
    run_set(&run, "policy", path);
    run_set(&run, option, NULL);
    given = spec_text_of_options(&run.cli);
    assert_int_equal(policy_read(&given, NULL, &policy, &is_named, &(struct fence_gaps){0}),
                     EXIT_DONE);
    return is_named ? policy.may_restart : -1;
}

TEST(the_command_line_has_the_last_word_on_restarts)
{
    assert_int_equal(restart_of("may-revert = true\n", "wait"), -1);
    assert_int_equal(restart_of("may-restart = false\n", "wait"), false);
    assert_int_equal(restart_of("may-restart = true\n", "wait"), true);
    assert_int_equal(restart_of("may-restart = true\n", "no-restart"), false);
    assert_int_equal(restart_of("may-restart = false\n", "may-restart"), true);
}
