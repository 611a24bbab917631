/* The pure parts of `vm apply`: its file reader, and its planner against a model of a VM. */
#include "cli/apply/apply_undo.h"
#include "cli/commands.h"
#include "cli/vm/policy_options.h"

#include "tests/support/base/test.h"

/* The options that these lines add to a minimal file, or the error. */
static const char *read_as(const char *lines)
{
    static char result[CONFIG_ERROR_SIZE];
    OWN(vm_file) struct vm_file file = {.name = ""};
    char text[1024];

    (void)snprintf(text, sizeof text, "name = web\nimage = debian\n%s\n", lines);
    result[0] = '\0';
    if (vm_file_parse("site/a.vm", view_string(text), &file, result) == STATUS_OK) {
        for (size_t i = 1; i < file.option_count; i++) {
            (void)snprintf(result + strlen(result), sizeof result - strlen(result), "--%s=%s",
                           file.options[i].spec->name, file.options[i].value ?: "");
        }
    }
    return result;
}

TEST(a_mistake_is_refused_with_its_line)
{
    static const char *const mistakes[] = {
        "memroy = 1G",
        "again = true",
        "identity = other",
        "name = twice",
        "state = absent",
        "memory = ''",
        "former-name = 'a b'",
        "ssh-key = {'~/key'}",
        "user-data = '-'",
        "disk = {'data'}",
        "label = {'env'}",
        "label = {'a=1', 'a=2'}",
        "disk = {'data=0'}",
        "disk = {'=1G'}",
        "disk = {'a=1G', 'a=2G'}",
        "disk = {'a23456789012345678901=1G'}",
        "ephemeral = true disk = {'a=1G'}",
        "policy = shared may-migrate = false",
        "hostname = \"${HOME}\"",
        "backup-login-file = '-'",
        "ephemeral = true backup-every = 1d",
    };

    for (size_t i = 0; i < ARRAY_SIZE(mistakes); i++) {
        assert_memory_equal(read_as(mistakes[i]), "site/a.vm:3: ", strlen("site/a.vm:3: "));
    }
}

TEST(a_list_in_square_brackets_is_explained)
{
    assert_non_null(strstr(read_as("network = [\"lan\"]"), ":3: a list needs braces"));
    assert_non_null(strstr(read_as("network = [\n  'lan',\n]"), ":3: a list needs braces"));
    assert_string_equal(read_as("node = [::1]"), "--node=[::1]");
}

TEST(paths_are_relative_to_the_file)
{
    assert_string_equal(read_as("ssh-key = {'a', '/b'}"), "--ssh-key=site/a--ssh-key=/b");
    assert_string_equal(read_as("backup-login-file = s3"), "--login-file=site/s3");
    assert_string_equal(read_as("hostname = a"), "--hostname=a");
}

TEST(false_and_an_empty_list_turn_defaults_off)
{
    assert_string_equal(read_as("may-restart = false"), "--no-restart=");
    assert_string_equal(read_as("allow = {}"), "--allow=none");
    assert_string_equal(read_as("may-migrate = false"), "");
}

TEST(every_repeatable_option_of_a_launch_is_a_list)
{
    for (const struct option_spec *spec = command_find("vm", "launch")->options; spec->name;
         spec++) {
        char line[128], expected[128];

        /* The file's reader parses labels itself; see the next test. */
        if (strstr(spec->help, "repeatable") && strcmp(spec->name, "label") != 0) {
            (void)snprintf(line, sizeof line, "%s = {'/a', '/b'}", spec->name);
            (void)snprintf(expected, sizeof expected, "--%s=/a--%s=/b", spec->name, spec->name);
            assert_string_equal(read_as(line), expected);
        }
    }
}

TEST(an_empty_list_of_labels_differs_from_none)
{
    static const char *const lines[] = {"", "label = {}", "label = {'a=1', 'b='}"};

    for (unsigned i = 0; i < ARRAY_SIZE(lines); i++) {
        OWN(vm_file) struct vm_file file = {.name = ""};
        char text[128], error[CONFIG_ERROR_SIZE];

        (void)snprintf(text, sizeof text, "name = web\nimage = debian\n%s\n", lines[i]);
        assert_ok(vm_file_parse("a.vm", view_string(text), &file, error));
        assert_int_equal(file.has_labels, i > 0);
        assert_int_equal(file.labels.count, i == 2 ? 2 : 0);
    }
}

static bool is_policy_option(const char *name)
{
    static const struct option_spec options[] = {VM_POLICY_OPTIONS};

    for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
        if (strcmp(options[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_listed(const char *list, const char *name)
{
    return strstr(list, phrase_of(" %s ", name).text) != NULL;
}

/* The row that an option or a key sets, or NULL. */
static const struct vm_field *row_of(const char *name)
{
    /* Each of these is a member of struct vm_spec_schedule. */
    static const char schedule[] = " every at off keep keep-daily keep-weekly keep-monthly "
                                   "full-every to region login-file ca ";

    if (is_listed(schedule, name + (view_begins_with(view_string(name), "backup-") ? 7 : 0))) {
        name = "backup";
    } else if (is_policy_option(name) || is_listed(" no-migrate unset ", name)) {
        name = "policy";
    } else if (is_listed(" no-ssh-key no-user-data ", name)) {
        name += strlen("no-");
    } else if (strcmp(name, "role") == 0) {
        name = "owner";
    }
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        if (strcmp(field->key, name) == 0 || strcmp(field->off_key ?: "", name) == 0) {
            return field;
        }
    }
    return NULL;
}

/* Only rows are compared by `vm apply`, and carried or reported by copies and restores. */
static void assert_is_row_or_of_one_run(const char *place, const char *name)
{
    static const char of_one_run[] =
        /* Which image or backup is used, and how it is made, read and trusted. */
        " image checksum format firmware cpu machine key-file signed-by location leave-out out "
        "snapshot complete allow-incomplete default-policy from launched-by "
        /* How the request is made. For needs-strict, `vm apply` checks a running VM's proof. */
        "again dry-run node validity allow-ordinary-hosts needs-strict carry replace in-place "
        /* Which VM a file means, and whether the run leaves it running. */
        "former-name state ";

    if (!row_of(name) && !is_listed(of_one_run, name)) {
        fail_msg("%s: %s is neither a row of vm_fields[] nor listed as belonging to one run", place,
                 name);
    }
}

TEST(every_option_and_key_is_a_row_of_the_specification_or_belongs_to_one_run)
{
    static const char *const verbs[] = {
        "launch", "import", "copy",      "backup restore", "backup schedule", "policy set",
        "resize", "allow",  "owner add", "label",          "disk add",        "disk resize"};

    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
        for (const struct option_spec *spec = command_find("vm", verbs[i])->options;
             spec && spec->name; spec++) {
            assert_is_row_or_of_one_run(verbs[i], spec->name);
        }
    }
    assert_string_equal(vm_file_key_at(0).text, "image");
    for (size_t i = 0; *vm_file_key_at(i).text; i++) {
        assert_is_row_or_of_one_run("apply", vm_file_key_at(i).text);
    }
}

TEST(whatever_a_policy_has_stopped_is_held)
{
    static const struct {
        const char *state, *response, *detail;
        bool may_restart;
        enum apply_power power;
    } cases[] = {
        {"stopped", "terminate", "", true, APPLY_HELD},
        {"running", "terminate", "", true, APPLY_HELD},
        {"lost", "suspend", "", true, APPLY_HELD},
        {"paused", "", "", true, APPLY_HELD},
        {"lost", "", "", false, APPLY_HELD},
        {"stopped", "", "revocation of node 01: stolen", true, APPLY_HELD},
        {"of-a-later-release", "", "", true, APPLY_HELD},
        {"lost", "", "", true, APPLY_LOST},
        {"stopped", "", "", false, APPLY_STOPPED},
        {"running", "notify", "", true, APPLY_RUNNING},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct launch_policy policy = {.may_restart = cases[i].may_restart,
                                             .on_quarantine = ON_QUARANTINE_STOP};
        Tccp__VmStatus vm = TCCP__VM_STATUS__INIT;

        vm.state = protobuf_string(cases[i].state);
        vm.health_response = protobuf_string(cases[i].response);
        vm.detail = protobuf_string(cases[i].detail);
        assert_int_equal(apply_power_of(&vm, &policy), cases[i].power);
    }
}

TEST(a_vm_that_is_being_suspended_is_not_stopped_like_a_running_one)
{
    Tccp__VmStatus vm = TCCP__VM_STATUS__INIT;

    vm.state = protobuf_string("running");
    vm.suspension = protobuf_string("saving");
    assert_int_equal(apply_power_of(&vm, &(struct launch_policy){0}), APPLY_SAVED);
}

/* Does what the coordinator would do, and fails where it would refuse. */
static void model_act(struct apply_difference *vm, struct apply_action action, bool may_restart)
{
    struct apply_disk *disk = &vm->disks[action.disk];
    const bool runs = vm->power == APPLY_RUNNING, is_stopped = vm->power == APPLY_STOPPED;

    assert_int_not_equal(vm->power, APPLY_HELD);
    assert_int_equal(vm->power == APPLY_ABSENT, action.verb == APPLY_LAUNCH);
    switch (action.verb) {
    case APPLY_LAUNCH:
        assert_false(runs);
        vm->power = vm->awaits_first_boot ? APPLY_STOPPED : APPLY_RUNNING;
        break;
    case APPLY_FIRST_BOOT:
        assert_true(is_stopped);
        for (unsigned i = 0; i < vm->disk_count; i++) {
            assert_int_equal(vm->disks[i].place, APPLY_DISK_ATTACHED);
        }
        vm->awaits_first_boot = false;
        vm->power = APPLY_RUNNING;
        break;
    case APPLY_START:
        assert_false(vm->awaits_first_boot);
        assert_false(runs);
        vm->power = APPLY_RUNNING;
        break;
    case APPLY_STOP:
        assert_false(is_stopped);
        assert_true(vm->power == APPLY_LOST ? !vm->is_ephemeral
                                            : may_restart || (runs && vm->wants_stopped));
        vm->power = APPLY_STOPPED;
        break;
    case APPLY_SET_POLICY:
        assert_true(is_stopped);
        vm->name = vm->networks = vm->policy = false;
        break;
    case APPLY_RESIZE:
        assert_true(is_stopped);
        vm->size = false;
        break;
    case APPLY_ALLOW:
        assert_false(vm->networks);
        vm->allow = false;
        break;
    case APPLY_SET_OWNERS:
        assert_true(vm->owners);
        vm->owners = false;
        break;
    case APPLY_LABEL:
        assert_true(vm->labels);
        vm->labels = false;
        break;
    case APPLY_SCHEDULE:
        assert_true(vm->schedule && !vm->awaits_first_boot);
        vm->schedule = false;
        break;
    case APPLY_ADD_DISK:
    case APPLY_ATTACH_DISK:
        assert_true(is_stopped || (runs && vm->plugs_disks));
        assert_int_equal(disk->place,
                         action.verb == APPLY_ADD_DISK ? APPLY_DISK_ABSENT : APPLY_DISK_FREE);
        disk->place = APPLY_DISK_ATTACHED;
        disk->size = disk->size ?: disk->wanted_size;
        break;
    case APPLY_GROW_DISK:
        assert_true((is_stopped || runs) && disk->place == APPLY_DISK_ATTACHED);
        disk->size = disk->wanted_size;
        break;
    }
}

static void plan_follow(struct apply_difference vm, bool may_restart)
{
    const struct apply_plan plan = apply_plan_make(&vm, may_restart);

    if (plan.obstacle != APPLY_POSSIBLE || vm.power == APPLY_HELD) {
        assert_int_equal(plan.count, 0);
        assert_true(vm.power == APPLY_HELD || (!may_restart && vm.power != APPLY_STOPPED));
        return;
    }
    for (unsigned done = 1; done <= plan.count; done++) {
        struct apply_plan rest;

        model_act(&vm, plan.actions[done - 1], may_restart);
        rest = apply_plan_make(&vm, may_restart);
        assert_int_equal(rest.obstacle, APPLY_POSSIBLE);
        assert_int_equal(rest.count, plan.count - done);
        assert_memory_equal(rest.actions, plan.actions + done, rest.count * sizeof *rest.actions);
    }
    assert_false(vm.name || vm.networks || vm.policy || vm.size || vm.allow || vm.labels ||
                 vm.owners || vm.schedule);
    assert_int_equal(vm.power == APPLY_RUNNING, !vm.wants_stopped);
    for (unsigned i = 0; i < vm.disk_count; i++) {
        assert_int_equal(vm.disks[i].place, APPLY_DISK_ATTACHED);
        assert_int_equal(vm.disks[i].size, vm.disks[i].wanted_size);
    }
}

TEST(every_plan_reaches_the_file_and_can_be_resumed_after_each_action)
{
    static const struct apply_disk disks[] = {
        {"a", APPLY_DISK_ATTACHED, .size = 2, .wanted_size = 2},
        {"a", APPLY_DISK_ATTACHED, .size = 1, .wanted_size = 2},
        {"a", APPLY_DISK_ABSENT, .size = 0, .wanted_size = 2},
        {"a", APPLY_DISK_FREE, .size = 1, .wanted_size = 2},
    };

    for (enum apply_power power = APPLY_ABSENT; power <= APPLY_HELD; power++) {
        for (unsigned bits = 0; bits < 1U << 14; bits++) {
            const struct apply_difference vm = {
                .power = power,
                .is_ephemeral = bits & 1,
                .wants_stopped = bits & 2,
                .plugs_disks = bits & 4,
                .name = bits & 8,
                .networks = bits & 16,
                .policy = bits & 32,
                .size = bits & 64,
                .allow = bits & 128,
                .labels = bits % 3 == 0,
                .owners = bits % 5 == 0,
                .schedule = bits % 7 == 0,
                .disk_count = bits & 1 ? 0 : 2,
                .disks = {disks[bits >> 9 & 3], disks[bits >> 11 & 3]},
                .awaits_first_boot = power == APPLY_ABSENT && bits >> 13,
            };

            /* Only a persistent disk can hold a VM's memory. */
            if (power != APPLY_SAVED || !vm.is_ephemeral) {
                plan_follow(vm, bits & 256);
            }
        }
    }
}

TEST(an_undo_does_not_return_to_settings_that_a_recovery_has_brought_back)
{
    Tccp__VmStatus status = {.forgotten_policy_number = 1};
    const struct apply_survey survey = {
        .vm = {.status = &status, .id = {{1}}},
        .difference = {.power = APPLY_STOPPED, .policy = true, .schedule = true}};
    const struct apply_plan plan = apply_plan_make(&survey.difference, false);
    struct apply_undo undo = {0};

    apply_undo_prepare(&undo, &survey, &plan);
    assert_true(digest_is_zero(&undo.vm));
    status.forgotten_policy_number = 0;
    apply_undo_prepare(&undo, &survey, &plan);
    assert_false(digest_is_zero(&undo.vm));
}
