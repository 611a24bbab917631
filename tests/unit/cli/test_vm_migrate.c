/* Moving a VM: what is asked, what is waited for, and what is never taken for success. */
#include "cli/common/vm_command.h"
#include "lib/client/session/progress.h"
#include "lib/client/vm/vm_change.h"
#include "lib/client/vm/vm_migrate.h"

#include "lib/base/protobuf.h"

#include "cli/vm/vm_commands.h"
#include "tests/support/base/test.h"
#include "tests/support/cluster/member.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MIGRATION = 7 };

/* --- a coordinator that has one VM, and a story of it --- */

/* What is said to one listing of the VMs after the migration began; the last goes on for ever. */
struct step {
    enum { SHOWS, SHOWS_NONE, HANGS_UP, SENDS_AWAY, STAYS_SILENT } act;
    const char *state;
    uint64_t migration, last_migration;
    bool was_moved;
    uint64_t generation;
    const char *node, *detail;
};

struct story {
    const struct step *steps;
    size_t step_count;
    const char *refusal; /* of the migration; NULL: it begins */
    bool has_no_number;  /* nor has the answer to it */
    bool loses_first;    /* the first answer to it does not arrive */
    bool has_no_id;      /* the VM */
    const char *node;    /* the destination, in that answer */
    bool has_begun;      /* from the beginning: another member saw to that */
    Tccp__MigrationProgress *progress;
    /* The member's own, until it has ended. */
    size_t at;
    char asked_node[32];
    uint8_t asked_vm;
};

static void vm_fill(const struct step *step, Tccp__VmStatus *ret_vm)
{
    static uint8_t id[SHA256_SIZE];

    memset(id, 0xab, sizeof id);
    tccp__vm_status__init(ret_vm);
    ret_vm->vm = (ProtobufCBinaryData){sizeof id, id};
    ret_vm->name = protobuf_string("web");
    ret_vm->customer = world_user_id();
    ret_vm->state = protobuf_string(step->state);
    ret_vm->generation = step->generation;
    ret_vm->node = protobuf_string(step->node ? step->node : "");
    ret_vm->detail = protobuf_string(step->detail ? step->detail : "");
    ret_vm->migration = step->migration;
    ret_vm->last_migration = step->last_migration;
    ret_vm->last_migration_done = step->was_moved;
}

static void list(const struct story *story, struct connection *connection,
                 const Tccp__AdminRequest *request, const struct step *step)
{
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__VmsReply vms = TCCP__VMS_REPLY__INIT;
    Tccp__VmStatus vm, *pointer = &vm;

    vm_fill(step, &vm);
    vm.migration_progress = story->progress;
    vm.vm.len = story->has_no_id ? 0 : vm.vm.len;
    vms.vms = &pointer;
    vms.n_vms = step->act == SHOWS ? 1 : 0;
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_VMS;
    response.vms = &vms;
    member_reply(connection, request, &response);
}

static void go_on(struct member *member, struct connection *connection,
                  const Tccp__AdminRequest *request)
{
    struct story *story = member->argument;
    const struct step *step = &story->steps[story->at];

    if (story->at + 1 < story->step_count) {
        story->at++;
    }
    switch (step->act) {
    case SHOWS:
    case SHOWS_NONE:
        list(story, connection, request, step);
        return;
    case HANGS_UP:
        connection_abort(connection, STATUS_CLOSED, "lost");
        return;
    case SENDS_AWAY:
        member_redirect(member, connection, request);
        return;
    case STAYS_SILENT:
        return;
    }
}

static void begin(struct story *story, struct connection *connection,
                  const Tccp__AdminRequest *request)
{
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__Done done;

    (void)snprintf(story->asked_node, sizeof story->asked_node, "%s", request->vm_migrate->node);
    assert_int_equal(request->vm_migrate->vm.len, SHA256_SIZE);
    story->asked_vm = request->vm_migrate->vm.data[0];
    if (story->refusal) {
        member_refuse(connection, request, story->refusal, "as the test wants");
        return;
    }
    if (story->loses_first) {
        story->loses_first = false;
        connection_abort(connection, STATUS_CLOSED, "lost");
        return;
    }
    story->has_begun = true;
    tccp__done__init(&done);
    done.revision = 5;
    done.leaf_index = 3;
    done.id = story->has_no_number ? 0 : MIGRATION;
    done.name = protobuf_string(story->node ? story->node : "");
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_DONE;
    response.done = &done;
    member_reply(connection, request, &response);
}

static void tell(struct member *member, struct connection *connection,
                 const Tccp__AdminRequest *request)
{
    static const struct step before = {.state = "running", .last_migration = 3, .generation = 4};
    struct story *story = member->argument;

    if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_SESSION_OPEN) {
        member_open_session(connection, request);
    } else if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_VM_MIGRATE) {
        begin(story, connection, request);
    } else if (story->has_begun) {
        go_on(member, connection, request);
    } else {
        list(story, connection, request, &before);
    }
}

/* --- a run of `vm migrate`, and what it says --- */

static void run_about(struct run *run, const struct world *world, const char *addresses,
                      const char *vm)
{
    run_new(run, world, addresses);
    run->cli.client.quiet = false;
    run->cli.format = FORMAT_JSON;
    run->cli.argument_count = 1;
    run->cli.arguments[0] = vm;
}

enum { WAITS = 1, BRIEFLY = 2 };

/* One member tells that story to `vm migrate web`. */
static void migrate(struct story *story, unsigned how, struct said *ret_said,
                    struct member *ret_member)
{
    OWN(world) struct world *world = world_new();
    struct run run;

    member_start(ret_member, world, tell, story, ROLE_MEMBER, world->perimeter->tc_sign);
    run_about(&run, world, ret_member->address, "web");
    if (how & WAITS) {
        run_set(&run, "wait", NULL);
    }
    if (how & BRIEFLY) {
        run_set(&run, "timeout", "1s");
        run.cli.client.timeout_s = 1;
    }
    run_captured(&run, vm_migrate, ret_said);
    member_stop(ret_member);
}

#define STORY(...)                                                                                 \
    {                                                                                              \
        .steps = (const struct step[]){__VA_ARGS__},                                               \
        .step_count = sizeof((const struct step[]){__VA_ARGS__}) / sizeof(struct step)             \
    }
#define MIGRATING                                                                                  \
    {                                                                                              \
        SHOWS, "migrating", MIGRATION, 3, false, 5, NULL, NULL                                     \
    }
#define RESUMING                                                                                   \
    {                                                                                              \
        SHOWS, "resuming", 0, MIGRATION, true, 6, "n2", NULL                                       \
    }
#define MOVED                                                                                      \
    {                                                                                              \
        SHOWS, "running", 0, MIGRATION, true, 6, "n2", NULL                                        \
    }

/* It ended so, saying that to people, and nothing to programs. */
static void expect_failure(const struct said *said, enum exit_code exit_code, const char *text)
{
    if (said->exit_code != exit_code || !strstr(said->error, text) || said->output[0]) {
        fail_msg("%d instead of %d, \"%s\": %s%s", said->exit_code, exit_code, text, said->error,
                 said->output);
    }
}

static json_t *expect_success(const struct said *said, const char *outcome)
{
    json_t *object;

    if (said->exit_code != EXIT_DONE) {
        fail_msg("%d: %s", said->exit_code, said->error);
    }
    object = json_loads(said->output, 0, NULL);
    assert_non_null(object);
    assert_string_equal(json_string_value(json_object_get(object, "outcome")), outcome);
    assert_string_equal(json_string_value(json_object_get(object, "name")), "web");
    assert_int_equal(strlen(json_string_value(json_object_get(object, "vm"))), 64);
    assert_int_equal(json_integer_value(json_object_get(object, "migration")), MIGRATION);
    return object;
}

/* --- it does not begin --- */

TEST(a_vm_that_is_not_there_is_not_asked_for)
{
    OWN(world) struct world *world = world_new();
    struct story story = STORY(MOVED);
    struct member member;
    struct said said;
    struct run run;

    member_start(&member, world, tell, &story, ROLE_MEMBER, world->perimeter->tc_sign);
    run_about(&run, world, member.address, "db");
    run_captured(&run, vm_migrate, &said);
    member_stop(&member);
    expect_failure(&said, EXIT_NOT_FOUND, "there is no VM db");
    assert_int_equal(member.count, 1);
}

TEST(a_vm_without_an_id_is_not_asked_for)
{
    struct story story = STORY(MOVED);
    struct member member;
    struct said said;

    story.has_no_id = true;
    migrate(&story, 0, &said, &member);
    expect_failure(&said, EXIT_FAILED, "without an id");
    assert_int_equal(member.count, 1);
}

TEST(a_vm_that_is_already_migrating_is_not_asked_for)
{
    struct story story = STORY(MIGRATING);
    struct member member;
    struct said said;

    story.has_begun = true;
    migrate(&story, WAITS, &said, &member);
    expect_failure(&said, EXIT_FAILED, "web is already migrating");
    assert_int_equal(member.count, 1);
}

TEST(a_refusal_is_told_and_nothing_waited_for)
{
    static const struct {
        const char *reason;
        enum exit_code exit_code;
    } refusals[] = {
        {"not-authorized", EXIT_DENIED},      {"wrong-state", EXIT_FAILED},
        {"no-placement", EXIT_FAILED},        {"not-found", EXIT_NOT_FOUND},
        {"manifest-expired", EXIT_UNTRUSTED},
    };

    for (size_t i = 0; i < ARRAY_SIZE(refusals); i++) {
        struct story story = STORY(MOVED);
        struct member member;
        struct said said;

        story.refusal = refusals[i].reason;
        migrate(&story, WAITS, &said, &member);
        expect_failure(&said, refusals[i].exit_code, refusals[i].reason);
        assert_int_equal(member.count, 3);
        assert_int_equal(member.kinds[2], TCCP__ADMIN_REQUEST__KIND_VM_MIGRATE);
    }
}

TEST(an_answer_without_a_number_is_no_beginning)
{
    struct story story = STORY(MOVED);
    struct member member;
    struct said said;

    story.has_no_number = true;
    migrate(&story, WAITS, &said, &member);
    expect_failure(&said, EXIT_FAILED, "no migration number");
    assert_int_equal(member.count, 3);
}

/* --- it comes to nothing --- */

TEST(a_migration_that_is_aborted_is_a_failure_with_its_reason)
{
    struct story story = STORY(MIGRATING, {.state = "running",
                                           .last_migration = MIGRATION,
                                           .generation = 6,
                                           .detail = "the destination has no such disk"});
    struct member member;
    struct said said;

    migrate(&story, WAITS, &said, &member);
    expect_failure(&said, EXIT_FAILED, "the destination has no such disk");
    assert_non_null(strstr(said.error, "not moved"));
    assert_non_null(strstr(said.error, "--node"));
}

TEST(a_vm_that_ends_meanwhile_is_a_failure_with_its_reason)
{
    static const char *const ends[] = {"stopped", "lost", "deleted"};

    for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
        struct story open = STORY(MIGRATING, {.state = ends[i], .detail = "so it was"});
        struct story resuming = STORY(RESUMING, {.state = ends[i],
                                                 .last_migration = MIGRATION,
                                                 .was_moved = true,
                                                 .detail = "so it was"});
        struct member member;
        struct said said;

        migrate(&open, WAITS, &said, &member);
        expect_failure(&said, EXIT_FAILED, ends[i]);
        expect_failure(&said, EXIT_FAILED, "so it was");
        migrate(&resuming, WAITS, &said, &member);
        expect_failure(&said, EXIT_FAILED, "so it was");
    }
}

TEST(a_vm_that_is_gone_is_not_found)
{
    struct story story = STORY(MIGRATING, {.act = SHOWS_NONE, .state = ""});
    struct member member;
    struct said said;

    migrate(&story, WAITS, &said, &member);
    expect_failure(&said, EXIT_NOT_FOUND, "any more");
}

TEST(the_outcome_of_another_migration_is_not_this_ones)
{
    /* A member that lags shows the one before, done or not. */
    struct story before = STORY({.state = "running", .last_migration = 3, .was_moved = true},
                                {.state = "running", .last_migration = 6, .was_moved = true},
                                {.state = "running", .last_migration = MIGRATION});
    struct story later = STORY({.state = "running", .last_migration = 8, .was_moved = true});
    struct member member;
    struct said said;

    migrate(&before, WAITS, &said, &member);
    expect_failure(&said, EXIT_FAILED, "not moved");
    migrate(&later, WAITS, &said, &member);
    expect_failure(&said, EXIT_FAILED, "no longer known");
}

/* --- the time is up --- */

TEST(when_the_time_is_up_the_migration_goes_on)
{
    struct story stories[] = {
        STORY(MIGRATING),
        STORY(RESUMING),
        STORY(MIGRATING, {.act = STAYS_SILENT, .state = ""}),
        STORY(MIGRATING, {.act = SENDS_AWAY, .state = ""}), /* to nobody */
        STORY({.act = STAYS_SILENT, .state = ""}),
    };

    for (size_t i = 0; i < ARRAY_SIZE(stories); i++) {
        struct member member;
        struct said said;

        migrate(&stories[i], WAITS | BRIEFLY, &said, &member);
        expect_failure(&said, EXIT_TIMED_OUT, "continues");
        expect_failure(&said, EXIT_TIMED_OUT,
                       i == 1                         ? "web is still resuming"
                       : i + 1 == ARRAY_SIZE(stories) ? "web"
                                                      : "web is still migrating");
    }
}

/* --- it works --- */

TEST(without_wait_it_is_only_begun)
{
    struct story story = STORY(MOVED);
    struct member member;
    struct said said;
    json_t *object;

    story.node = "n2";
    migrate(&story, 0, &said, &member);
    object = expect_success(&said, "begun");
    assert_string_equal(json_string_value(json_object_get(object, "node")), "n2");
    assert_null(json_object_get(object, "seconds"));
    assert_null(json_object_get(object, "generation"));
    json_decref(object);
    assert_non_null(strstr(said.error, "tccpctl vm get web"));
    /* Listed once, a session, the change. */
    assert_int_equal(member.count, 3);
    assert_string_equal(story.asked_node, "");
    assert_int_equal(story.asked_vm, 0xab);
}

TEST(the_node_that_is_named_is_asked_for)
{
    OWN(world) struct world *world = world_new();
    struct story story = STORY(MOVED);
    struct member member;
    struct said said;
    struct run run;

    member_start(&member, world, tell, &story, ROLE_MEMBER, world->perimeter->tc_sign);
    run_about(&run, world, member.address, "abababab");
    run_set(&run, "node", "n2");
    run_captured(&run, vm_migrate, &said);
    member_stop(&member);
    json_decref(expect_success(&said, "begun"));
    assert_string_equal(story.asked_node, "n2");
}

TEST(it_is_moved_when_it_runs_again)
{
    struct story story = STORY(MIGRATING, MIGRATING, RESUMING, RESUMING, MOVED);
    struct member member;
    struct said said;
    json_t *object;

    migrate(&story, WAITS, &said, &member);
    object = expect_success(&said, "moved");
    assert_string_equal(json_string_value(json_object_get(object, "node")), "n2");
    assert_int_equal(json_integer_value(json_object_get(object, "generation")), 6);
    assert_in_range(json_integer_value(json_object_get(object, "seconds")), 0, 5);
    json_decref(object);
    assert_int_equal(story.at, 4);
    /* Progress is for terminals. */
    assert_null(strstr(said.error, "resuming"));
}

TEST(the_next_migration_began_where_this_one_ended)
{
    struct story story = STORY({SHOWS, "migrating", 8, MIGRATION, true, 7, NULL, NULL});
    struct member member;
    struct said said;
    json_t *object;

    migrate(&story, WAITS, &said, &member);
    object = expect_success(&said, "moved");
    /* Nobody may tell a customer the node. */
    assert_true(json_is_null(json_object_get(object, "node")));
    json_decref(object);
}

TEST(a_lost_beginning_is_asked_for_again_and_done_once)
{
    struct story story = STORY(MOVED);
    struct member member;
    struct said said;

    story.loses_first = true;
    migrate(&story, WAITS, &said, &member);
    json_decref(expect_success(&said, "moved"));
    assert_int_equal(member.kinds[2], TCCP__ADMIN_REQUEST__KIND_VM_MIGRATE);
    assert_int_equal(member.kinds[3], TCCP__ADMIN_REQUEST__KIND_VM_MIGRATE);
    assert_int_equal(member.sessions[2], 77);
    assert_int_equal(member.sessions[3], member.sessions[2]);
    assert_int_equal(member.numbers[3], member.numbers[2]);
}

TEST(waiting_goes_on_through_lost_connections_and_changes_of_leader)
{
    OWN(world) struct world *world = world_new();
    struct story first = STORY(MIGRATING, {.act = HANGS_UP, .state = ""}, MIGRATING,
                               {.act = SENDS_AWAY, .state = ""});
    struct story second = STORY(MIGRATING, {.act = HANGS_UP, .state = ""}, MOVED);
    struct member old, new;
    char addresses[140];
    struct said said;
    struct run run;

    second.has_begun = true;
    member_start(&new, world, tell, &second, ROLE_MEMBER, world->perimeter->tc_sign);
    member_start(&old, world, tell, &first, ROLE_MEMBER, world->perimeter->tc_sign);
    (void)snprintf(old.leader, sizeof old.leader, "%s", new.address);
    (void)snprintf(addresses, sizeof addresses, "%s", old.address);
    run_about(&run, world, addresses, "web");
    run_set(&run, "wait", NULL);
    run.cli.client.timeout_s = 20;
    run_captured(&run, vm_migrate, &said);
    member_stop(&old);
    member_stop(&new);
    json_decref(expect_success(&said, "moved"));
    assert_int_equal(first.at, 3);
    assert_int_equal(second.at, 2);
}

TEST(a_vm_shows_its_migrations)
{
    static const struct {
        struct step step;
        const char *migration, *last, *moved; /* as JSON */
    } shown[] = {
        {{.state = "running"}, "null", "null", "null"},
        {{.state = "migrating", .migration = 7}, "7", "null", "null"},
        {{.state = "running", .last_migration = 7, .was_moved = true}, "null", "7", "true"},
        {{.state = "migrating", .migration = 9, .last_migration = 8}, "9", "8", "false"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(shown); i++) {
        OWN(world) struct world *world = world_new();
        struct story story = {.steps = &shown[i].step, .step_count = 1, .has_begun = true};
        struct member member;
        struct said said;
        struct run run;
        char expected[160];

        member_start(&member, world, tell, &story, ROLE_MEMBER, world->perimeter->tc_sign);
        run_about(&run, world, member.address, "web");
        run_captured(&run, vm_get, &said);
        member_stop(&member);
        assert_int_equal(said.exit_code, EXIT_DONE);
        (void)snprintf(expected, sizeof expected,
                       "\"migration\": %s,\n  \"last_migration\": %s,\n  "
                       "\"last_migration_done\": %s,\n",
                       shown[i].migration, shown[i].last, shown[i].moved);
        if (!strstr(said.output, expected)) {
            fail_msg("%s instead of %s", said.output, expected);
        }
    }
}

TEST(the_result_has_the_progress_of_this_migration_only)
{
    for (uint64_t number = MIGRATION - 1; number <= MIGRATION; number++) {
        Tccp__MigrationProgress progress = TCCP__MIGRATION_PROGRESS__INIT;
        struct story story = STORY(MIGRATING, MOVED);
        struct member member;
        struct said said;
        json_t *object, *shown;

        progress.migration = number;
        progress.bytes_per_s = 5000;
        story.progress = &progress;
        migrate(&story, WAITS, &said, &member);
        object = expect_success(&said, "moved");
        shown = json_object_get(object, "migration_progress");
        if (number == MIGRATION) {
            assert_int_equal(json_integer_value(json_object_get(shown, "bytes_per_second")), 5000);
        } else {
            assert_true(json_is_null(shown));
        }
        json_decref(object);
    }
}

TEST(the_hint_for_a_guest_that_is_too_busy_names_its_bound)
{
    struct story story = STORY({SHOWS, "running", 0, MIGRATION, false, 6, NULL,
                                "source: the guest writes to memory too fast for a link"});
    struct member member;
    struct said said;

    migrate(&story, WAITS, &said, &member);
    expect_failure(&said, EXIT_FAILED, "vm policy set web --max-pause");
}

TEST(a_wait_asks_often_only_near_its_start_and_near_the_expected_end_of_a_copy)
{
    struct copy_forecast forecast = {0};

    assert_int_equal(copy_forecast_distance_ms(&forecast, 100, 0, 0), 100);
    assert_int_equal(copy_forecast_distance_ms(&forecast, 1000, 25, 100), 1000);
    assert_int_equal(copy_forecast_distance_ms(&forecast, 3000, 75, 100), 1000);
    assert_int_equal(copy_forecast_distance_ms(&forecast, 3900, 75, 100), 100);
    /* The copy has stalled, and then its node reports nonsense. */
    assert_int_equal(copy_forecast_distance_ms(&forecast, 9000, 75, 100), 5000);
    assert_int_equal(copy_forecast_distance_ms(&forecast, 9000, UINT64_MAX, 100), 5000);
}

/* --- the operation, without the command --- */

static void code_record(void *argument, const struct client_event *event)
{
    const char **codes = argument;

    codes[event->kind] = event->code;
}

TEST(a_caller_of_the_library_gets_results_and_codes_on_one_session)
{
    struct story story = STORY({.state = "running",
                                .last_migration = MIGRATION,
                                .was_moved = true,
                                .generation = 5,
                                .node = "n2"});
    OWN(world) struct world *world = world_new();
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result foreign = {0};
    OWN(vm_result) struct vm_result moved = {0};
    OWN(vm_result) struct vm_result started = {0};
    const struct vm_target target = {.word = "web", .if_needed = true, .waits = true};
    const char *codes[] = {[CLIENT_FAILURE] = "", [CLIENT_WARNING] = "", [CLIENT_NOTE] = ""};
    struct migration_summary summary;
    struct member member;
    struct run run;

    member_start(&member, world, tell, &story, ROLE_MEMBER, world->perimeter->tc_sign);
    run_new(&run, world, member.address);
    assert_int_equal(cli_session_open(&run.cli, false, &session), EXIT_DONE);
    run.cli.client.listener = (struct client_listener){.on_event = code_record, .argument = codes};

    run.cli.client.owner = "carol";
    assert_int_equal(client_vm_migrate(session, &target, "n2", &foreign, &summary), EXIT_NOT_FOUND);
    assert_string_equal(codes[CLIENT_FAILURE], "not-found");

    run.cli.client.owner = NULL;
    assert_int_equal(client_vm_migrate(session, &target, "n2", &moved, &summary), EXIT_DONE);
    assert_string_equal(codes[CLIENT_WARNING], "cpu-unchecked");
    assert_int_equal(moved.response->done->revision, 5);
    assert_int_equal(summary.generation, 5);
    assert_string_equal(summary.node, "n2");

    assert_int_equal(client_vm_start(session, &target, &(struct start_options){0}, &started),
                     EXIT_DONE);
    assert_null(started.response);
    client_session_close(TAKE(session));
    member_stop(&member);
}
