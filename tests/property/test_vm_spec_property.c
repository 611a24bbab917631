/*
 * Each row of the VM specification's table survives each path, or says that it does not. Values are
 * drawn by a row's type, so a new row needs no change here. They pass through the real codecs,
 * request handlers, state machine and key release, up to QEMU's command line. Run one seed alone
 * with `test_vm_spec_property SEED`.
 */
#include "tests/property/repetitions.h"
#include "tests/unit/tcd/admin/admin_world.h"
#include "tests/unit/tcd/reconcile/tickets.h"

#include "lib/protocol/disk/backup_settings.h"
#include "lib/protocol/disk/second_disk.h"
#include "lib/protocol/vm/vm_keys.h"
#include "lib/protocol/vm/vm_spec_forms.h"
#include "lib/transport/timer.h"
#include "nodeagent/launcher/command.h"
#include "tcd/reconcile/key/key_release.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { VM = 0, SOURCE = 0, DESTINATION = 1, MIB = 1 << 20 };

static struct {
    uint64_t seed, random;
    char texts[VM_FIELD_COUNT_MAX][32];
    struct vm_spec spec;
    struct bytes request, order, boot_data;
    struct launch_request parsed;
} trial;

/* --- drawing a specification --- */

static unsigned draw(unsigned count)
{
    trial.random ^= trial.random << 13;
    trial.random ^= trial.random >> 7;
    trial.random ^= trial.random << 17;
    return (unsigned)((trial.random >> 16) % count);
}

static struct view bytes_draw(const struct vm_field *field, const struct view *member)
{
    char *text = trial.texts[field - vm_fields];

    if (member == &trial.spec.second_key) {
        return public_key_spki(world.vm->peer_public);
    }
    (void)snprintf(text, sizeof trial.texts[0], "text-%u%s", draw(1000),
                   member == &trial.spec.boot.ssh_keys ? "\n" : "");
    return view_string(text);
}

static void field_draw(const struct vm_field *field, struct vm_spec *spec)
{
    void *member = (char *)spec + field->offset;
    struct vm_settings *settings = &spec->settings;

    switch (field->type) {
    case VM_FIELD_OPTION:
        spec->machine.options |= field->option;
        break;
    case VM_FIELD_FLAG:
        *(bool *)member = true;
        break;
    case VM_FIELD_NUMBER:
        *(uint32_t *)member = 3 + draw(8);
        break;
    case VM_FIELD_SIZE:
        *(uint64_t *)member = (uint64_t)(300 + draw(8000)) * MIB;
        break;
    case VM_FIELD_BYTES:
        *(struct view *)member = bytes_draw(field, member);
        break;
    case VM_FIELD_DIGEST:
        *(struct digest *)member = fixture_digest("drawn", draw(1000));
        break;
    case VM_FIELD_NAME:
        (void)snprintf(settings->name, sizeof settings->name, "vm-%u", draw(1000));
        break;
    case VM_FIELD_POLICY:
        settings->policy.after_ms = UINT64_C(1000) * (1 + draw(1000));
        settings->policy.may_restart = draw(2);
        settings->policy.max_pause_ms = POLICY_PAUSE_MS_MIN + draw(1000);
        break;
    case VM_FIELD_NETWORKS:
        for (unsigned count = 1 + draw(3); count > 0; count--) {
            memcpy(settings->networks[settings->network_count++], "lan", sizeof "lan");
        }
        break;
    case VM_FIELD_FIREWALL:
        assert_ok(firewall_parse(draw(2) ? "tcp/443,icmp" : "udp/53", &spec->firewall, NULL));
        break;
    case VM_FIELD_SHARE_KEY:
        break;
    case VM_FIELD_DISKS:
        *spec->disks = vm_spec_of_image(&world.vm->manifest).disks[draw(2)];
        spec->disk_count = 1;
        break;
    case VM_FIELD_LABELS:
        assert_ok(vm_labels_put(&spec->labels, &(struct vm_label){"env", "a=b"}, NULL));
        assert_ok(vm_labels_put(&spec->labels, &(struct vm_label){"bare", ""}, NULL));
        break;
    case VM_FIELD_OWNERS:
        spec->owners[spec->owner_count++] = (struct vm_spec_owner){
            fixture_digest("owner", draw(1000)), .role = draw(2) ? OWNER_VIEWER : OWNER_POWER};
        break;
    case VM_FIELD_SCHEDULE:
        spec->schedule.plan = (struct backup_plan){.interval_s = 3600 * (1 + draw(48)),
                                                   .offset_s = draw(3600),
                                                   .keep = 1 + draw(20),
                                                   .full_every = 1 + draw(20),
                                                   .keep_periods = {draw(3), draw(3), draw(3)}};
        spec->schedule.has_bucket = true;
        break;
    }
}

/* The first seeds set one row each, so that no row depends on luck. */
static void spec_draw(struct vm_spec *spec)
{
    *spec = (struct vm_spec){.settings = {.name = "web", .policy.may_migrate = true},
                             .disk_size = FIXTURE_DISK_SIZE};
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        if (trial.seed <= VM_FIELD_COUNT_MAX ? field + 1 - vm_fields == (long)trial.seed
                                             : draw(2)) {
            field_draw(field, spec);
        }
    }
    /* A share needs closed members. tests/system/share/client.bats takes it along these paths. */
    spec->has_share = false;
    if (spec->disk_count > 0 || (spec->machine.options & MACHINE_VTPM) ||
        spec->schedule.has_bucket) {
        spec->is_ephemeral = false;
    }
}

/* --- the perimeter --- */

static enum status on_send(UNUSED uint64_t registration, Tccp__NodeMessageKind kind,
                           struct view payload)
{
    if (kind != TCCP__NODE_MESSAGE_KIND__LAUNCH_ORDER) {
        return STATUS_OK;
    }
    bytes_free(&trial.order);
    return bytes_copy(payload, &trial.order);
}

static void node_runs(unsigned node, unsigned format)
{
    struct command host = fixture_storage(&world.core, node, "nas", 0);

    host.host_reported.guest_version = format;
    host.host_reported.capabilities |= CAPABILITY_VTPM;
    fixture_must(&world.core, host);
}

static void perimeter_begin(unsigned level)
{
    struct command user;

    fixture_stop(&world.core);
    fixture_start(&world.core, 2);
    for (unsigned next = LEVEL_FIRST + 1; next <= level; next++) {
        fixture_must(&world.core,
                     (struct command){.kind = COMMAND_LEVEL_RAISED, .level_raised = {next}});
    }
    for (unsigned node = SOURCE; node <= DESTINATION; node++) {
        register_with_real_key(&world.core, node);
        node_runs(node, GUEST_VERSION_LATEST);
    }
    fixture_must(&world.core, fixture_network(&world.core, "lan", "", ""));
    user = fixture_command(&world.core, COMMAND_USER_ADDED);
    user.user_added.name = (struct core_name){"dave"};
    user.user_added.role = USER_CUSTOMER;
    user.user_added.key = public_key_spki(world.vm->cust_public);
    fixture_must(&world.core, user);
    world.core.first_vm = &world.vm->vm;
    world.leader.hooks.send = on_send;
    world.leader.nodes_are_away = false;
}

/* --- the launch --- */

static void image_seal(struct vm_fixture *vm)
{
    bytes_free(&vm->manifest_bytes);
    bytes_free(&vm->manifest_signature);
    assert_ok(image_manifest_build(&vm->manifest, &vm->manifest_bytes));
    assert_ok(image_manifest_sign(bytes_view(&vm->manifest_bytes), &vm->scope.perimeter_id,
                                  &vm->by_customer, &vm->manifest_signature));
    vm->image = image_manifest_digest(bytes_view(&vm->manifest_bytes));
    vm->vm = vm_id_make(&vm->scope.perimeter_id, public_key_spki(vm->cust_public),
                        VIEW_OF_ARRAY(vm->nonce), &vm->image);
}

static enum status request_make(const struct vm_spec *spec, struct bytes *ret_request)
{
    static const uint8_t image_key[VM_PASSPHRASE_SIZE];
    const struct vm_fixture *vm = world.vm;
    OWN(guest_setup) struct guest_setup *setup = calloc(1, sizeof *setup);
    OWN(bytes) struct bytes boot_data = {0}, policy = {0}, ticket = {0};
    struct boot_data boot = spec->boot;
    char host_name[NAME_LENGTH_MAX + 1];

    boot.host_name = vm_spec_host_name(spec, host_name);
    assert_ok(boot_data_build(&boot, &boot_data));
    assert_ok(launch_policy_build(&spec->settings.policy, &policy));
    vm_spec_to_setup(spec, setup);
    assert_ok(
        guest_setup_seal(setup,
                         &(struct guest_secrets){.vm = vm->vm,
                                                 .nonce = VIEW_OF_ARRAY(vm->nonce),
                                                 .key = VIEW_OF_ARRAY(vm->key),
                                                 .image_key = VIEW_OF_ARRAY(image_key),
                                                 .boot_data = bytes_view(&boot_data),
                                                 .owner_count = spec->second_key.size ? 2 : 1,
                                                 .owners = {vm->cust_public, vm->peer_public}},
                         &vm->scope, &(struct guest_entropy){0}));
    assert_ok(ticket_seal(&(struct ticket_content){.nonce = VIEW_OF_ARRAY(vm->nonce),
                                                   .key = VIEW_OF_ARRAY(vm->key),
                                                   .policy = bytes_view(&policy),
                                                   .cust_sign = public_key_spki(vm->cust_public),
                                                   .expiry_s = time_wall_s() + 3600},
                          &vm->scope, authority_tc_kem_point(world.leader.keyring.authority),
                          &vm->image, vm_entropy, &ticket));
    return launch_request_make(
        &(struct launch_request_content){.name = spec->settings.name,
                                         .image_manifest = bytes_view(&vm->manifest_bytes),
                                         .image_signature = bytes_view(&vm->manifest_signature),
                                         .ticket = bytes_view(&ticket),
                                         .image_location = "/srv/images",
                                         .guest = setup},
        &vm->scope, &vm->by_customer, ret_request);
}

static void labels_send(const struct vm_labels *labels)
{
    const struct vm_fixture *vm = world.vm;
    Tccp__VmLabelsSet message = TCCP__VM_LABELS_SET__INIT;
    OWN(bytes) struct bytes document = {0};

    assert_ok(signed_labels_make(&registry_perimeter(world.core.registry)->id, &vm->vm, 1, labels,
                                 vm->cust_sign, &document));
    message.vm = protobuf_data(digest_view(&vm->vm));
    message.labels = protobuf_data(bytes_view(&document));
    assert_string_equal(
        ask(vm->customer, admin_vm_labels_set, &(Tccp__AdminRequest){.vm_labels_set = &message}),
        "none");
}

static void owner_send(const struct vm_spec_owner *owner)
{
    const struct vm_fixture *vm = world.vm;
    const struct owner_list initial = owner_list_of_launch(&vm->vm, trial.parsed.guest);
    struct owner_step step = {.perimeter_id = registry_perimeter(world.core.registry)->id,
                              .previous = &initial,
                              .table = initial.table,
                              .keys = {initial.keys[0], initial.keys[1]},
                              .secret = VIEW_OF_ARRAY(vm->key),
                              .signer = vm->cust_sign};
    Tccp__OwnersSet message = TCCP__OWNERS_SET__INIT;
    OWN(bytes) struct bytes list = {0};

    step.table.number = 1;
    memset(step.entropy, 1, sizeof step.entropy);
    assert_true(owner_table_set(&step.table, &owner->key_id, owner->role));
    step.table.owners[step.table.count - 1].since = 1;
    assert_ok(owner_list_make(&step, &list));
    message.list = protobuf_data(bytes_view(&list));
    assert_string_equal(
        ask(vm->customer, admin_owners_set, &(Tccp__AdminRequest){.owners_set = &message}), "none");
}

static void schedule_send(const struct backup_plan *plan)
{
    Tccp__VmBackupSchedule message = TCCP__VM_BACKUP_SCHEDULE__INIT;
    Tccp__VmBackupPlan sent = TCCP__VM_BACKUP_PLAN__INIT;

    sent.interval_s = plan->interval_s;
    sent.offset_s = plan->offset_s;
    sent.keep = plan->keep;
    sent.full_every = plan->full_every;
    sent.keep_daily = plan->keep_periods[BACKUP_DAILY];
    sent.keep_weekly = plan->keep_periods[BACKUP_WEEKLY];
    sent.keep_monthly = plan->keep_periods[BACKUP_MONTHLY];
    sent.place = sent.destination = message.vm = protobuf_data(digest_view(&world.vm->vm));
    message.plan = &sent;
    message.sets_periods = true;
    assert_string_equal(ask(world.vm->customer, admin_vm_backup_schedule,
                            &(Tccp__AdminRequest){.vm_backup_schedule = &message}),
                        "none");
}

/* Sends the trial's request with what `spec` puts beside it. Returns the name of the refusal. */
static const char *launch(const struct vm_spec *spec)
{
    static const uint8_t box[DISK_KEY_BOX_SIZE];
    const struct vm_fixture *vm = world.vm;
    Tccp__VmLaunch message = TCCP__VM_LAUNCH__INIT;
    Tccp__LaunchDisk disk = TCCP__LAUNCH_DISK__INIT, *disks[] = {&disk};
    OWN(bytes) struct bytes deed = {0};
    const char *verdict;
    struct digest id;

    assert_true(spec->disk_count <= ARRAY_SIZE(disks));
    if (spec->disk_count > 0) {
        assert_ok(disk_deed_make(
            &(struct disk_deed_content){spec->disks[0].name, VIEW_OF_ARRAY(vm->key), vm->cust_sign,
                                        spec->second_key.size ? vm->peer_public : NULL, false},
            &vm->scope, &(struct disk_deed_entropy){0}, &deed, &id));
    }
    disk.deed = protobuf_data(bytes_view(&deed));
    disk.key_box = disk.origin = protobuf_data(VIEW_OF_ARRAY(box));
    message.second_disks = disks;
    message.n_second_disks = spec->disk_count;
    message.request = protobuf_data(bytes_view(&trial.request));
    message.node = protobuf_string("node-0");
    vm_spec_to_launch(spec, &message);
    verdict = ask(vm->customer, admin_vm_launch, &(Tccp__AdminRequest){.vm_launch = &message});
    if (strcmp(verdict, "none") != 0 || registry_level(world.core.registry) < LEVEL_LATEST) {
        return verdict;
    }
    if (spec->labels.count > 0) {
        labels_send(&spec->labels);
    }
    if (spec->owner_count > 0) {
        owner_send(&spec->owners[0]);
    }
    if (spec->schedule.has_bucket) {
        schedule_send(&spec->schedule.plan);
    }
    return verdict;
}

static void for_each_seed(void (*check)(void))
{
    const uint64_t only = test_program.only_seed;
    const uint64_t count = VM_FIELD_COUNT_MAX + repetitions(24, 1000);

    for (uint64_t seed = only ?: 1; seed <= (only ?: count); seed++) {
        struct image_manifest *image;
        void *state;

        (void)start(&state);
        perimeter_begin(LEVEL_LATEST);
        image = &world.vm->manifest;
        image->second_disks[image->second_disk_count++] =
            (struct image_disk){"a", image->disk, MIB};
        image->second_disks[image->second_disk_count++] =
            (struct image_disk){"b", image->disk, MIB};
        trial.seed = seed;
        trial.random = seed * 0x9e3779b97f4a7c15U + 1;
        spec_draw(&trial.spec);
        image->kernel_profile = trial.spec.kernel_profile;
        image_seal(world.vm);
        assert_ok(request_make(&trial.spec, &trial.request));
        assert_ok(launch_request_parse(bytes_view(&trial.request), &trial.parsed, NULL));
        check();
        launch_request_free(&trial.parsed);
        bytes_free(&trial.request);
        bytes_free(&trial.order);
        bytes_free(&trial.boot_data);
        (void)stop(&state);
    }
}

/* --- what has become of it --- */

static void extras_observe(const Tccp__VmStatus *status, struct vm_spec *spec)
{
    const struct vm_backups *backups = &fixture_vm(&world.core, VM)->backups;
    struct signed_labels document;
    struct owner_table table;

    assert_ok(signed_labels_parse(protobuf_view(status->signed_labels), &document, NULL));
    spec->labels = document.labels;
    if (owner_table_parse(protobuf_view(status->owner_table), &table) == STATUS_OK) {
        const struct owner_entry *added = &table.owners[table.count - 1];

        spec->owners[spec->owner_count++] =
            (struct vm_spec_owner){added->key_id, .role = added->role};
    }
    spec->schedule.plan = backups->plan;
    spec->schedule.has_bucket = backups->destination.size > 0;
}

/* What the VM's owner reads back from the coordinator. */
static struct vm_spec spec_observe(void)
{
    Tccp__VmsList message = TCCP__VMS_LIST__INIT;
    const Tccp__VmStatus *status;
    struct vm_settings settings;
    struct vm_spec spec;

    message.word = trial.spec.settings.name;
    message.whole = message.knows_owners = true;
    assert_string_equal(
        ask(world.vm->customer, admin_vms_list, &(Tccp__AdminRequest){.vms_list = &message}),
        "none");
    status = world.response->vms->vms[0];
    assert_int_equal(vm_options_of_status(status), trial.spec.machine.options);
    assert_true(view_equal(protobuf_view(status->request), bytes_view(&trial.request)));
    settings = vm_settings_of_request(&trial.parsed);
    assert_ok(launch_policy_parse(protobuf_view(status->launch_policy), &settings.policy, NULL));
    assert_ok(vm_spec_of_status(&trial.parsed, &settings, status, &spec, NULL));
    assert_ok(boot_data_open(VIEW_OF_ARRAY(world.vm->key), &world.vm->vm,
                             bytes_view(&trial.parsed.guest->boot_data), &trial.boot_data,
                             &spec.boot));
    extras_observe(status, &spec);
    return spec;
}

static struct vm_spec with_size(struct vm_spec spec, const struct image_manifest *image)
{
    spec.machine.vcpu_count = spec.machine.vcpu_count ?: image->vcpu_count;
    spec.machine.memory_size = spec.machine.memory_size ?: image->memory_size;
    return spec;
}

static void assert_as_the_table_says(enum vm_path path, struct vm_spec result)
{
    struct vm_spec wanted = with_size(trial.spec, &world.vm->manifest);
    char host_name[NAME_LENGTH_MAX + 1];

    wanted.boot.host_name = vm_spec_host_name(&wanted, host_name);
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        const bool is_lost = field->lost_on & path;
        const bool must_tell = is_lost && vm_field_is_set(field, &trial.spec) &&
                               field->type != VM_FIELD_NAME &&
                               field->offset != offsetof(struct vm_spec, second_key);

        if (is_lost ? vm_field_is_set(field, &result) : !vm_field_equal(field, &wanted, &result)) {
            fail_msg("seed %" PRIu64 ": the table is wrong about %s", trial.seed, field->key);
        }
        if (must_tell != (vm_field_loss(field, &wanted, path) != NULL)) {
            fail_msg("seed %" PRIu64 ": the user is misled about %s", trial.seed, field->key);
        }
    }
}

static enum status order_fetch(unsigned number, enum order_purpose purpose,
                               struct launch_order *ret_order, struct refusal *ret_refusal)
{
    const struct node *node = fixture_node(&world.core, number);
    OWN(public_key) struct public_key *tc_sign = NULL;

    bytes_free(&trial.order);
    key_release_begin(world.leader.reconciler->keys, &world.vm->vm, purpose);
    assert_ok(public_key_parse(authority_tc_sign_public(world.leader.keyring.authority), &tc_sign));
    return launch_order_check(bytes_view(&trial.order),
                              &(struct order_expectation){world.vm->scope, tc_sign,
                                                          tpm_name_view(&node->ek_name),
                                                          node->registration.id},
                              ret_order, ret_refusal);
}

static unsigned qemu_argument_count(struct guest_machine machine)
{
    const struct launcher_request start = {.kind = LAUNCHER_START,
                                           .generation = 1,
                                           .prepare_ms = 1,
                                           .has_disk = true,
                                           .machine = machine};
    OWN(qemu_command) struct qemu_command command = {0};
    OWN(bytes) struct bytes message = {0};
    struct launcher_request received;

    assert_ok(launcher_request_encode(&start, &message));
    assert_ok(launcher_request_parse(bytes_view(&message), &received));
    assert_ok(qemu_command_build("qemu", ACCELERATOR_KVM, &received, &command));
    return command.count;
}

/* Each option shows in QEMU's command line, and in the digest that a migration compares. */
static void assert_node_runs_it(unsigned node, enum order_purpose purpose)
{
    const struct vm_spec wanted = with_size(trial.spec, &world.vm->manifest);
    const struct digest *perimeter = &world.vm->scope.perimeter_id;
    OWN(launch_order) struct launch_order order = {0};
    struct guest_machine machine;

    assert_ok(order_fetch(node, purpose, &order, NULL));
    machine = launch_order_machine(&order);
    assert_int_equal(machine.options, wanted.machine.options);
    assert_int_equal(machine.vcpus, wanted.machine.vcpu_count);
    assert_int_equal(machine.memory_mib, wanted.machine.memory_size / MIB);
    assert_int_equal(machine.card_count, wanted.settings.network_count);
    assert_int_equal(order.guest->second_disks.count, wanted.disk_count);
    while (machine.options != 0) {
        const struct digest with =
            guest_machine_configuration(&machine, &order.manifest, perimeter);
        const unsigned count = qemu_argument_count(machine);
        struct digest without;

        machine.options &= machine.options - 1;
        without = guest_machine_configuration(&machine, &order.manifest, perimeter);
        assert_false(digest_equal(&with, &without));
        assert_true(qemu_argument_count(machine) < count);
    }
}

/* --- refusals --- */

TEST(the_table_and_the_formats_agree_on_the_options)
{
    for (unsigned format = GUEST_VERSION_FIRST; format <= GUEST_VERSION_LATEST; format++) {
        uint32_t options = 0;

        for (const struct vm_field *field = vm_fields; field->key; field++) {
            assert_int_equal(options & field->option, 0);
            options |= field->format <= format ? field->option : 0;
        }
        assert_int_equal(options, guest_format_options(format));
    }
    assert_int_equal(guest_format_options(GUEST_VERSION_DISPLAY), MACHINE_VTPM); /* as released */
}

static void check_unknown_option(void)
{
    static const uint8_t nonce[AEAD_NONCE_SIZE];
    const struct view key = VIEW_OF_ARRAY(world.vm->key);
    struct guest_machine machine =
        guest_machine_with_setup(&world.vm->manifest, GUEST_VERSION_LATEST, NULL, 0);
    OWN(bytes) struct bytes request = {0}, box = {0};

    machine.options = trial.spec.machine.options |= guest_format_options(GUEST_VERSION_LATEST) + 1;
    assert_status(request_make(&trial.spec, &request), STATUS_MALFORMED);
    assert_ok(backup_spec_seal(&trial.spec, key, &world.vm->image, nonce, &box));
    assert_status(backup_spec_open(bytes_view(&box), key, &world.vm->image, &trial.spec),
                  STATUS_MALFORMED);
    assert_false(guest_machine_is_served(&machine));
}

TEST(an_option_of_a_later_release_is_refused_in_requests_backups_and_machines)
{
    for_each_seed(check_unknown_option);
}

static void check_old_parties(void)
{
    const bool is_new = vm_option_beyond_format(trial.spec.machine.options, GUEST_VERSION_DISPLAY);

    perimeter_begin(LEVEL_DISPLAY);
    assert_string_equal(launch(&trial.spec), is_new ? "level" : "none");
    perimeter_begin(LEVEL_LATEST);
    node_runs(SOURCE, GUEST_VERSION_DISPLAY);
    assert_string_equal(launch(&trial.spec), is_new ? "nodes-too-old" : "none");
    perimeter_begin(LEVEL_LATEST);
    node_runs(DESTINATION, GUEST_VERSION_DISPLAY);
    assert_string_equal(launch(&trial.spec), "none");
    fixture_bring_up(&world.core, VM);
    assert_string_equal(fixture_try(&world.core, fixture_migration(&world.core, VM, DESTINATION)),
                        is_new ? "no-placement" : "none");
}

TEST(members_and_nodes_of_release_0_3_get_exactly_the_vms_that_they_can_run)
{
    for_each_seed(check_old_parties);
}

static void check_signed_machine(void)
{
    OWN(launch_order) struct launch_order order = {0};
    struct vm_spec other = trial.spec;
    struct refusal refusal;
    struct vm *vm;

    if (!vm_machine_is_signed(&trial.spec.machine)) {
        return;
    }
    other.machine = (struct vm_machine){.vcpu_count = 1, .options = MACHINE_VTPM};
    assert_string_equal(launch(&other), "none");
    assert_node_runs_it(SOURCE, ORDER_LAUNCH);
    vm = editable(fixture_vm(&world.core, VM));
    if (vm_disk_lasts(vm)) {
        vm->guest.traits.vtpm = !vm->guest.traits.vtpm;
    } else {
        vm->guest_version = vm->guest.traits.version = GUEST_VERSION_DISPLAY;
    }
    assert_refused(order_fetch(SOURCE, ORDER_LAUNCH, &order, &refusal), refusal, REFUSAL_ORDER);
}

TEST(nothing_unsigned_overrides_signed_options)
{
    for_each_seed(check_signed_machine);
}

/* --- the paths --- */

static void check_again(void)
{
    OWN(bytes) struct bytes record = {0};
    struct vm_spec again;

    assert_ok(vm_spec_to_record(&trial.spec, &world.vm->manifest, &record));
    assert_ok(vm_spec_of_record(&trial.parsed, bytes_view(&record), &again));
    assert_string_equal(launch(&again), "none");
    assert_node_runs_it(SOURCE, ORDER_LAUNCH);
    assert_as_the_table_says(VM_PATH_AGAIN, spec_observe());
}

TEST(settings_survive_a_repeated_launch)
{
    for_each_seed(check_again);
}

static void check_backup(void)
{
    static const uint8_t nonce[AEAD_NONCE_SIZE];
    const struct view key = VIEW_OF_ARRAY(world.vm->key);
    struct image_manifest image = world.vm->manifest;
    OWN(bytes) struct bytes manifest = {0}, box = {0}, extras = {0};
    struct vm_spec exported, imported;

    assert_string_equal(launch(&trial.spec), "none");
    exported = spec_observe();
    image.kernel_profile = fixture_digest("replaced", 0);
    vm_spec_to_image(&exported, &image);
    image.second_disk_count = exported.disk_count;
    if (exported.disk_count > 0) {
        image.second_disks[0] = *image_manifest_disk(&world.vm->manifest, exported.disks[0].name);
    }
    assert_ok(image_manifest_build(&image, &manifest));
    assert_ok(backup_spec_seal(&exported, key, &world.vm->image, nonce, &box));

    assert_ok(image_manifest_parse(bytes_view(&manifest), &image, NULL));
    imported = with_size(vm_spec_of_image(&image), &image);
    assert_ok(backup_spec_open(bytes_view(&box), key, &world.vm->image, &imported));
    assert_ok(vm_spec_extras_build(&exported, &extras));
    assert_ok(vm_spec_extras_parse(bytes_view(&extras), &imported));
    /* The disk's own file carries its size, which the system tests of backups check. */
    imported.disk_size = exported.disk_size;
    assert_as_the_table_says(VM_PATH_IMPORT, imported);
    assert_as_the_table_says(VM_PATH_COPY, imported);
}

TEST(settings_survive_a_backup_or_the_user_is_told)
{
    for_each_seed(check_backup);
}

static void check_migration(void)
{
    struct fixture *core = &world.core;
    struct command report;
    const struct vm *vm;

    assert_string_equal(launch(&trial.spec), "none");
    fixture_bring_up(core, VM);
    fixture_must(core, fixture_migration(core, VM, DESTINATION));
    assert_node_runs_it(DESTINATION, ORDER_MIGRATE);
    vm = fixture_vm(core, VM);
    report = fixture_migration_command(core, COMMAND_MIGRATION_REPORTED, VM, SIDE_SOURCE);
    if (vm_disk_lasts(vm)) {
        report.migration.disk = fixture_disk_state(vm->disk.state.writer, 1, true);
        report.migration.seconds = fixture_second_states(vm, true);
    }
    fixture_must(core, report);
    fixture_must(core,
                 fixture_migration_command(core, COMMAND_MIGRATION_REPORTED, VM, SIDE_DESTINATION));
    fixture_must(core,
                 fixture_migration_command(core, COMMAND_MIGRATION_DONE, VM, SIDE_DESTINATION));
    assert_as_the_table_says(VM_PATH_MIGRATION, spec_observe());
}

TEST(settings_survive_a_migration)
{
    for_each_seed(check_migration);
}

static void check_recovery(void)
{
    assert_string_equal(launch(&trial.spec), "none");
    fixture_bring_up(&world.core, VM);
    fixture_restore(&world.core);
    assert_node_runs_it(SOURCE, ORDER_READOPT);
    fixture_must(&world.core, fixture_recovery(&world.core));
    assert_as_the_table_says(VM_PATH_RECOVERY, spec_observe());
}

TEST(settings_survive_a_snapshot_and_a_recovery)
{
    for_each_seed(check_recovery);
}
