/* Snapshots in tccpctl: what is asked in which order, what is never asked, and what people are
 * told. */
#include "cli/commands.h"
#include "lib/client/session/progress.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include "cli/common/connect.h"
#include "tests/support/base/test.h"
#include "tests/support/cluster/member.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define MIB (UINT64_C(1) << 20)

enum { NUMBER = 5, SIGHT_COUNT_MAX = 6, ASKED_SIZE = 128 };

/* How the one VM of a coordinator is. */
struct sight {
    const char *state;
    const char *snapshot; /* the state of "monday"; NULL: there is none */
    const char *condition;
    bool is_stopping, is_restoring;
    bool is_ephemeral; /* as any VM of a member that knows no lasting disks */
    uint64_t copied_size;
};

struct story {
    struct sight sights[SIGHT_COUNT_MAX]; /* one for each look; the last goes on for ever */
    const char *refused, *reason;         /* a request by its word in `asked`, and why */
    bool has_damaged_policy_memory;
    /* The member's own, until it has ended. */
    unsigned at;
    char asked[ASKED_SIZE]; /* "look check stop " */
};

static void list(const struct sight *sight, struct connection *connection,
                 const Tccp__AdminRequest *request)
{
    const struct digest id = {{0xab}};
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__VmsReply vms = TCCP__VMS_REPLY__INIT;
    Tccp__VmStatus vm = TCCP__VM_STATUS__INIT, *pointer = &vm;
    Tccp__LastingDisk disk = TCCP__LASTING_DISK__INIT;
    Tccp__SnapshotStatus snapshot = TCCP__SNAPSHOT_STATUS__INIT, *snapshots = &snapshot;

    vm.vm = protobuf_data(digest_view(&id));
    vm.name = protobuf_string("web");
    vm.customer = world_user_id();
    vm.state = protobuf_string(sight->state);
    vm.stop_pending = sight->is_stopping;
    vm.disk_lasts = !sight->is_ephemeral;
    vm.disk = sight->is_ephemeral ? NULL : &disk;
    vm.disk_condition = protobuf_string(sight->condition ? sight->condition : "");
    vm.copied_size = sight->copied_size;
    vm.copy_size = sight->copied_size ? 64 * MIB : 0;
    disk.restore = protobuf_string(sight->is_restoring ? "monday" : "");
    if (sight->snapshot) {
        snapshot.name = protobuf_string("monday");
        snapshot.state = protobuf_string(sight->snapshot);
        snapshot.detail = protobuf_string(*sight->snapshot == 'f' ? "its folder is full" : "");
        snapshot.created_at_s = 1700000000;
        snapshot.sequence = 40;
        snapshot.number = NUMBER;
        disk.snapshots = &snapshots;
        disk.n_snapshots = 1;
    }
    vms.vms = &pointer;
    vms.n_vms = 1;
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_VMS;
    response.vms = &vms;
    member_reply(connection, request, &response);
}

static const char *word_of(const Tccp__AdminRequest *request)
{
    const Tccp__AdminRequest__KindCase kind = request->kind_case;

    if (kind == TCCP__ADMIN_REQUEST__KIND_VM_SNAPSHOT_RESTORE) {
        assert_int_equal(request->vm_snapshot_restore->number, NUMBER);
        return request->vm_snapshot_restore->only_check ? "check" : "restore";
    }
    if (kind == TCCP__ADMIN_REQUEST__KIND_VM_SNAPSHOT_DELETE) {
        return request->vm_snapshot_delete->number == NUMBER ? "delete-that" : "delete-any";
    }
    if (kind == TCCP__ADMIN_REQUEST__KIND_VM_STOP) {
        return request->vm_stop->grace_ms == 0 ? "force" : "stop";
    }
    return kind == TCCP__ADMIN_REQUEST__KIND_VMS_LIST             ? "look"
           : kind == TCCP__ADMIN_REQUEST__KIND_VM_SNAPSHOT_CREATE ? "create"
           : kind == TCCP__ADMIN_REQUEST__KIND_VM_START           ? "start"
                                                                  : "other";
}

static void tell(struct member *member, struct connection *connection,
                 const Tccp__AdminRequest *request)
{
    struct story *story = member->argument;
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__Done done = TCCP__DONE__INIT;
    const size_t used = strlen(story->asked);
    const char *word = word_of(request);

    if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_SESSION_OPEN) {
        member_open_session(connection, request);
        return;
    }
    if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_DISK_COPIES_LIST) {
        member_refuse(connection, request, refusal_name(REFUSAL_VERSION), "an earlier release");
        return;
    }
    (void)snprintf(story->asked + used, sizeof story->asked - used, "%s%s", used ? " " : "", word);
    if (story->refused && strcmp(word, story->refused) == 0) {
        member_refuse(connection, request, story->reason, "as the test wants");
    } else if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_VMS_LIST) {
        list(&story->sights[story->at], connection, request);
        story->at += story->at + 1 < SIGHT_COUNT_MAX && story->sights[story->at + 1].state;
    } else {
        response.kind_case = TCCP__ADMIN_RESPONSE__KIND_DONE;
        response.done = &done;
        member_reply(connection, request, &response);
    }
}

/* `vm VERB web [NAME] --yes -o json` asks that, ends so, and says that on one of its streams. */
static void expect(struct story story, const char *verb, const char *name, const char *asked,
                   enum exit_code exit_code, const char *text)
{
    OWN(world) struct world *world = world_new();
    struct member member;
    struct said said;
    struct run run;

    member_start(&member, world, tell, &story, ROLE_MEMBER, world->perimeter->tc_sign);
    run_new(&run, world, member.address);
    run.cli.command = command_find("vm", verb);
    run.cli.client.timeout_s = 60;
    run.cli.client.quiet = false;
    run.cli.assume_yes = true;
    run.cli.format = FORMAT_JSON;
    run.cli.argument_count = name ? 2 : 1;
    run.cli.arguments[0] = "web";
    run.cli.arguments[1] = name;
    if (story.has_damaged_policy_memory) {
        char path[2 * PATH_MAX];

        (void)snprintf(path, sizeof path, "%spolicies/%s-%s", run.cli.client.state_directory,
                       hex_short(protobuf_view(world_user_id())).text,
                       hex_digest(&(struct digest){{0xab}}).text);
        folders_make(path);
        assert_true(file_try_store(path, 0600, view_string("damaged")));
    }
    run_captured(&run, run.cli.command->run, &said);
    member_stop(&member);
    if (said.exit_code != exit_code || (!strstr(said.error, text) && !strstr(said.output, text))) {
        fail_msg("%d instead of %d, \"%s\": %s%s", said.exit_code, exit_code, text, said.error,
                 said.output);
    }
    assert_string_equal(story.asked, asked);
}

#define STORY(...) ((struct story){.sights = {__VA_ARGS__}})
#define RUNNING                                                                                    \
    {                                                                                              \
        "running", .snapshot = "ready"                                                             \
    }
#define STOPPING                                                                                   \
    {                                                                                              \
        "running", "ready", .is_stopping = true                                                    \
    }
#define STOPPED                                                                                    \
    {                                                                                              \
        "stopped", .snapshot = "ready"                                                             \
    }
#define TAKING                                                                                     \
    {                                                                                              \
        "running", "taking", "taking-snapshot", .copied_size = 3 * MIB                             \
    }

static struct story refusing(struct story story, const char *refused, const char *reason)
{
    story.refused = refused;
    story.reason = reason;
    return story;
}

TEST(what_cannot_be_meant_is_not_asked_for)
{
    static const char *const verbs[] = {"snapshot create", "snapshot restore", "snapshot delete"};
    const struct story older = STORY({"running", .is_ephemeral = true});

    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
        expect(STORY(RUNNING), verbs[i], "two words", "", EXIT_USAGE, "SNAPSHOT");
        expect(older, verbs[i], "monday", "look", EXIT_FAILED, "earlier release");
    }
    expect(older, "snapshot list", NULL, "look", EXIT_DONE, "[]");
    expect(STORY(RUNNING), "snapshot restore", "sunday", "look", EXIT_NOT_FOUND, "it has: monday");
    expect(STORY({.state = "running"}), "snapshot delete", "a", "look", EXIT_NOT_FOUND, "has none");
}

TEST(a_snapshot_is_waited_for_until_it_is_ready_failed_or_gone)
{
    const char *const verb = "snapshot create", *const asked = "look create look look";

    expect(STORY(RUNNING, TAKING, STOPPED), verb, "monday", asked, EXIT_DONE, "\"sequence\": 40");
    expect(STORY(RUNNING, TAKING, {"running", .snapshot = "failed"}), verb, "monday", asked,
           EXIT_FAILED, "has failed: its folder is full");
    expect(STORY(RUNNING, TAKING, {.state = "deleted"}), verb, "monday", asked, EXIT_FAILED,
           "deleted before it was ready");
    expect(refusing(STORY(RUNNING), "create", "quota"), verb, "monday", "look create", EXIT_DENIED,
           "quota");
}

TEST(a_running_vm_is_stopped_restored_and_started)
{
    expect(STORY(RUNNING, STOPPING, STOPPED, {.state = "launching"}, RUNNING), "snapshot restore",
           "monday", "look check force look look restore start look look", EXIT_DONE,
           "wrote since 2023-11-14T22:13:20Z is lost");
}

TEST(a_vm_that_is_stopped_or_about_to_be_stays_so)
{
    expect(STORY(STOPPED), "snapshot restore", "monday", "look check restore", EXIT_DONE,
           "at its next start");
    expect(STORY(STOPPING, STOPPED), "snapshot restore", "monday", "look check force look restore",
           EXIT_DONE, "at its next start");
}

TEST(a_stop_that_comes_too_late_does_not_end_a_restore)
{
    expect(refusing(STORY(STOPPING), "force", "wrong-state"), "snapshot restore", "monday",
           "look check force restore", EXIT_DONE, "at its next start");
    expect(refusing(STORY(RUNNING), "force", "not-authorized"), "snapshot restore", "monday",
           "look check force", EXIT_DENIED, "cannot stop the VM");
}

TEST(nothing_is_stopped_for_a_restore_that_would_be_refused)
{
    expect(refusing(STORY(RUNNING), "check", "not-authorized"), "snapshot restore", "monday",
           "look check", EXIT_DENIED, "may not");
    expect(refusing(STORY(RUNNING), "check", "version"), "snapshot restore", "monday", "look check",
           EXIT_FAILED, "upgrade the older side");
}

TEST(nothing_is_stopped_for_a_restore_whose_start_fails_the_check_of_the_policy)
{
    expect((struct story){.sights = {RUNNING}, .has_damaged_policy_memory = true},
           "snapshot restore", "monday", "look check", EXIT_FAILED, "damaged file");
}

TEST(who_is_left_in_the_middle_of_a_restore_is_told_where)
{
    const struct story story = STORY(RUNNING, STOPPED, {.state = "lost"});

    expect(refusing(story, "restore", "wrong-state"), "snapshot restore", "monday",
           "look check force look restore", EXIT_FAILED, "web was stopped: `tccpctl vm start web`");
    expect(refusing(story, "start", "no-placement"), "snapshot restore", "monday",
           "look check force look restore start", EXIT_FAILED,
           "will be restored to monday by `tccpctl");
    expect(story, "snapshot restore", "monday", "look check force look restore start look",
           EXIT_FAILED, "web is lost");
    expect(STORY(RUNNING, STOPPED, {"lost", "ready", "disk-missing", .is_restoring = true}),
           "snapshot restore", "monday", "look check force look restore start look", EXIT_FAILED,
           "cancel-restore");
}

TEST(a_deletion_names_the_number_unless_that_may_still_change)
{
    expect(STORY(RUNNING), "snapshot delete", "monday", "look delete-that", EXIT_DONE, "revision");
    expect(STORY(TAKING), "snapshot delete", "monday", "look delete-any", EXIT_DONE, "revision");
}

TEST(a_start_waits_for_a_stop_that_is_under_way)
{
    expect(STORY(STOPPING, STOPPING, STOPPED), "start", NULL, "look look look start", EXIT_DONE,
           "is being stopped, and will be started afterwards");
    expect(STORY(STOPPED), "start", NULL, "look start", EXIT_DONE, "from its disk");
}

TEST(other_verbs_tell_of_snapshots_and_copies)
{
    const struct story restoring = STORY({"stopped", "ready", "restoring", .is_restoring = true});

    expect(STORY(STOPPED), "delete", NULL, "look other", EXIT_DONE, "are erased too: monday");
    expect(restoring, "get", NULL, "look", EXIT_DONE, "the snapshot monday at its next start");
    expect(restoring, "snapshot cancel-restore", NULL, "look other", EXIT_DONE, "as it was");
    expect(restoring, "disk list", NULL, "look", EXIT_DONE, "\"restore\": \"monday\"");
    expect(restoring, "start", NULL, "look start", EXIT_DONE, "from the snapshot monday");
    expect(STORY({"launching", "ready", "restoring", .is_restoring = true, .copied_size = MIB}),
           "get", NULL, "look", EXIT_DONE, "the snapshot monday: 1M of 64M");
    expect(STORY(TAKING), "snapshot list", NULL, "look", EXIT_DONE, "\"3M of 64M\"");
    expect(STORY({"migrating", .condition = "moving", .copied_size = MIB}), "list", NULL, "look",
           EXIT_DONE, "its disk is being copied: 1M of 64M");
    expect(STORY({"running", "failed", .condition = "snapshot-failed"}), "list", NULL, "look",
           EXIT_DONE, "a snapshot has failed");
    expect(STORY({"running", "failed", "snapshot-failed", .is_stopping = true}), "list", NULL,
           "look", EXIT_DONE, "is being stopped");
}

/* --- progress --- */

/* A session whose time is up at once, and would be a minute if it began anew, hears of this much.
 */
static enum exit_code ask_after(uint64_t copied_size, bool names_timeout)
{
    OWN(world) struct world *world = world_new();
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmsList message = TCCP__VMS_LIST__INIT;
    struct story story = STORY(TAKING);
    struct client_session *session;
    enum exit_code exit_code;
    struct member member;
    struct run run;

    member_start(&member, world, tell, &story, ROLE_MEMBER, world->perimeter->tc_sign);
    run_new(&run, world, member.address);
    if (names_timeout) {
        run_set(&run, "timeout", "1s");
    }
    run.cli.client.timeout_s = 0;
    assert_int_equal(cli_session_open(&run.cli, false, &session), EXIT_DONE);
    run.cli.client.timeout_s = 60;
    progress_update(&(struct progress){.copied_size = MIB}, session, copied_size, 0);
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VMS_LIST;
    request.vms_list = &message;
    exit_code = session_ask(session, SESSION_READ, "list the VMs", &request, &response);
    client_session_close(session);
    member_stop(&member);
    return exit_code;
}

TEST(progress_renews_the_time_unless_that_was_named)
{
    assert_int_equal(ask_after(MIB + 1, false), EXIT_DONE);
    assert_int_equal(ask_after(MIB, false), EXIT_TIMED_OUT);
    assert_int_equal(ask_after(MIB + 1, true), EXIT_TIMED_OUT);
}

TEST(an_interrupt_says_what_goes_on_and_still_ends_the_program)
{
    struct cli cli = {.command = NULL};
    char said[128] = "";
    int ends[2], status;
    pid_t child;

    assert_int_equal(pipe(ends), 0);
    child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        (void)dup2(ends[1], STDERR_FILENO);
        (void)signal(SIGINT, SIG_DFL);
        cli_connect_terminal(&cli);
        client_waiting(&cli.client, "it goes on");
        (void)raise(SIGINT);
        _exit(0);
    }
    (void)close(ends[1]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(read(ends[0], said, sizeof said - 1) > 0);
    (void)close(ends[0]);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGINT);
    assert_non_null(strstr(said, "interrupted\nhint: it goes on\n"));
}
