/* What `vm list` says of a VM whose coordinator has its signing key, and lies. */
#include "cli/common/connect.h"
#include "cli/vm/vm_commands.h"
#include "lib/client/backup/rekey.h"
#include "lib/client/vm/verified_memory.h"
#include "lib/client/vm/vm_find.h"
#include "lib/perimeter/closed_members.h"
#include "lib/perimeter/manifest_text.h"
#include "lib/protocol/share/share_keys.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/member.h"

#include <stdlib.h>

/* A coordinator with one running VM of the user. Its reports always claim strict mode. */
struct cloud {
    struct world *world;
    struct scope scope;
    struct bytes bundle, statement, request;
    struct image_manifest manifest;
    struct proof_fields fields;
    uint8_t key[VM_KEY_SIZE]; /* with which the node proves the VM */
    Tccp__VmStatus vm;
    const Tccp__VmStatus *other;        /* NULL, or the answer to a question about "db" */
    const char *listed_name;            /* in lists, but not in the answer about the VM itself */
    const struct private_key *launcher; /* NULL: the user, who is otherwise the second owner */
    bool withholds_proof, has_share;
    unsigned proof_count;
    struct said said;
};

/* The manifest of the tests' perimeter has fixed dates, but this client has a real clock. */
static void bundle_make(struct cloud *cloud, struct view last_day)
{
    static const char end[] = "not_after = ";
    const struct perimeter_test *perimeter = cloud->world->perimeter;
    OWN(bytes) struct bytes text = perimeter_test_manifest_text(perimeter, 1, 1), manifest = {0};
    OWN(bytes) struct bytes dated = perimeter_test_bundle_at(perimeter, 1, 1, now_s());
    Tccp__PerimeterBundle *bundle = tccp__perimeter_bundle__unpack(NULL, dated.size, dated.data);
    char *line = memmem(text.data, text.size, end, strlen(end));
    struct text_error error;

    assert_non_null(line);
    memcpy(line + strlen(end), last_day.data, last_day.size);
    bytes_free(&cloud->bundle);
    assert_ok(manifest_text_compile(bytes_view(&text), &manifest, &error));
    tccp__signed_document__free_unpacked(bundle->manifest, NULL);
    bundle->manifest =
        perimeter_test_signed(perimeter, DOCUMENT_MANIFEST, 1, bytes_view(&manifest), 0x3);
    assert_ok(protobuf_pack(&bundle->base, BUNDLE_SIZE_MAX, &cloud->bundle));
    tccp__perimeter_bundle__free_unpacked(bundle, NULL);
}

static void share_add(const struct cloud *cloud, const struct public_key *service,
                      struct guest_setup *setup)
{
    static const uint8_t entropy[HPKE_ENTROPY_SIZE] = {3};
    OWN(bytes) struct bytes policy = {0};

    assert_ok(launch_policy_build(
        &(struct launch_policy){.health.host_traits = 1U << TRAIT_HOST_PROFILE}, &policy));
    assert_ok(share_seal(
        setup,
        &(struct guest_secrets){.vm = cloud->fields.vm,
                                .nonce = VIEW_OF_ARRAY(cloud->fields.nonce),
                                .key = VIEW_OF_ARRAY(cloud->key)},
        &(struct share_offer){cloud->scope.perimeter_id, service, bytes_view(&policy)}, entropy));
}

static void request_make(struct cloud *cloud)
{
    static const char passphrase[VM_PASSPHRASE_SIZE] = "of the image's disk";
    const struct view owner_key = private_key_spki(cloud->launcher ?: cloud->world->user);
    const struct signer signer = signer_of_key(cloud->launcher ?: cloud->world->user);
    OWN(guest_setup) struct guest_setup *setup = calloc(1, sizeof *setup);
    OWN(bytes) struct bytes manifest = {0}, signature = {0};
    OWN(public_key) struct public_key *owner = NULL, *user = NULL;
    struct proof_fields *fields = &cloud->fields;

    assert_non_null(setup);
    *setup = (struct guest_setup){.network_count = 1, .networks = {"lan"}, .allow = "tcp/22"};
    assert_ok(public_key_parse(owner_key, &owner));
    assert_ok(private_key_public(cloud->world->user, &user));
    assert_ok(image_manifest_build(&cloud->manifest, &manifest));
    assert_ok(image_manifest_sign(bytes_view(&manifest), &cloud->scope.perimeter_id, &signer,
                                  &signature));
    fields->image = image_manifest_digest(bytes_view(&manifest));
    fields->vm = vm_id_make(&cloud->scope.perimeter_id, owner_key, VIEW_OF_ARRAY(fields->nonce),
                            &fields->image);
    assert_ok(guest_setup_seal(setup,
                               &(struct guest_secrets){.vm = fields->vm,
                                                       .nonce = VIEW_OF_ARRAY(fields->nonce),
                                                       .key = VIEW_OF_ARRAY(cloud->key),
                                                       .image_key = VIEW_OF_ARRAY(passphrase),
                                                       .boot_data = view_string("boot data"),
                                                       .owner_count = cloud->launcher ? 2 : 1,
                                                       .owners = {owner, user}},
                               &cloud->scope, &(struct guest_entropy){.envelopes = {{1}}}));
    if (cloud->has_share) {
        share_add(cloud, owner, setup);
    }
    assert_ok(launch_request_make(
        &(struct launch_request_content){cloud->vm.name, bytes_view(&manifest),
                                         bytes_view(&signature), view_string("ticket"),
                                         "/srv/images", setup},
        &cloud->scope, &signer, &cloud->request));
}

/* `signers` has a bit for each key holder. */
static void statement_sign(struct cloud *cloud, unsigned signers)
{
    const struct bundle_expectation expectation = {.perimeter_id = cloud->scope.perimeter_id,
                                                   .now_s = now_s()};
    OWN(bytes) struct bytes document = {0};
    OWN(bundle) struct bundle *bundle = NULL;

    assert_ok(bundle_check(bytes_view(&cloud->bundle), &expectation, &bundle, NULL));
    assert_ok(closed_members_build(&(struct closed_members){cloud->scope,
                                                            endorsement_seed(&bundle->endorsement),
                                                            bundle->manifest->digest},
                                   &document));
    bytes_free(&cloud->statement);
    cloud->statement = perimeter_test_sign(cloud->world->perimeter, DOCUMENT_CLOSED_MEMBERS, 1,
                                           bytes_view(&document), signers);
}

static struct bytes proof_make(const struct cloud *cloud)
{
    const struct signer signer = signer_of_key(cloud->world->perimeter->tc_sign);
    const struct digest mac =
        launch_proof_mac(VIEW_OF_ARRAY(cloud->key), &cloud->scope, &cloud->fields);
    struct launch_report report = {
        .fields = cloud->fields, .closed_hosts = true, .strict = true, .tree_size = 1};
    OWN(bytes) struct bytes measured = {0}, signed_report = {0};
    struct bytes proof = {0};

    assert_ok(startup_measurement_build(
        &(struct startup_measurement){.disk = cloud->manifest.disk.digest}, &measured));
    report.measurement = sha256(bytes_view(&measured));
    report.proof = sha256(digest_view(&mac));
    report.root = merkle_leaf_hash(view_string("leaf"));
    assert_ok(launch_report_make(&report, &cloud->scope, &signer, &signed_report));
    assert_ok(launch_proof_make(
        &(struct launch_proof_content){bytes_view(&signed_report), mac, bytes_view(&measured),
                                       view_string("leaf"), &(struct merkle_proof){.count = 0}},
        &proof));
    return proof;
}

/* A list also has a stranger's VM, because the proof of a single VM is never taken from memory. */
static void list_answer(const struct cloud *cloud, struct connection *connection,
                        const Tccp__AdminRequest *request)
{
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__VmStatus vm = cloud->vm, other = TCCP__VM_STATUS__INIT, *both[] = {&vm, &other};
    Tccp__VmsReply reply = TCCP__VMS_REPLY__INIT;

    if (cloud->other && strcmp(request->vms_list->word, "db") == 0) {
        vm = *cloud->other;
    } else if (request->vms_list->whole) {
        vm.request = protobuf_data(bytes_view(&cloud->request));
    } else if (cloud->listed_name) {
        vm.name = protobuf_string(cloud->listed_name);
    }
    reply.vms = both;
    reply.n_vms = request->vms_list->whole ? 1 : 2;
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_VMS;
    response.vms = &reply;
    member_reply(connection, request, &response);
}

static void answer(struct member *member, struct connection *connection,
                   const Tccp__AdminRequest *request)
{
    struct cloud *cloud = member->argument;
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__ClosedMembersReply closed = TCCP__CLOSED_MEMBERS_REPLY__INIT;
    Tccp__StatusReply status = TCCP__STATUS_REPLY__INIT;
    Tccp__VmProof message = TCCP__VM_PROOF__INIT;
    OWN(bytes) struct bytes proof = proof_make(cloud);

    if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_VMS_LIST) {
        list_answer(cloud, connection, request);
    } else if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_STATUS) {
        status.level = REKEY_LEVEL;
        response.kind_case = TCCP__ADMIN_RESPONSE__KIND_STATUS;
        response.status = &status;
        member_reply(connection, request, &response);
    } else if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_PERIMETER_GET) {
        response.kind_case = TCCP__ADMIN_RESPONSE__KIND_PERIMETER;
        response.perimeter =
            tccp__perimeter_bundle__unpack(NULL, cloud->bundle.size, cloud->bundle.data);
        member_reply(connection, request, &response);
        tccp__perimeter_bundle__free_unpacked(response.perimeter, NULL);
    } else if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_CLOSED_MEMBERS_GET) {
        closed.statement = protobuf_data(bytes_view(&cloud->statement));
        response.kind_case = TCCP__ADMIN_RESPONSE__KIND_CLOSED_MEMBERS;
        response.closed_members = &closed;
        member_reply(connection, request, &response);
    } else if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_VM_PROOF_GET &&
               !cloud->withholds_proof) {
        cloud->proof_count++;
        message.proof = protobuf_data(bytes_view(&proof));
        response.kind_case = TCCP__ADMIN_RESPONSE__KIND_VM_PROOF;
        response.vm_proof = &message;
        member_reply(connection, request, &response);
    } else {
        member_refuse(connection, request, "not-ready", "not now");
    }
}

static bool is_listed_as(struct cloud *cloud, const char *word)
{
    struct member member;
    struct run run;
    char *row;

    member_start(&member, cloud->world, answer, cloud, ROLE_MEMBER,
                 cloud->world->perimeter->tc_sign);
    run_new(&run, cloud->world, member.address);
    run.cli.format = FORMAT_TABLE;
    run_captured(&run, vm_list, &cloud->said);
    member_stop(&member);
    assert_int_equal(cloud->said.exit_code, EXIT_DONE);
    row = strchr(cloud->said.output, '\n') + 1;
    *strchr(row, '\n') = '\0';
    return strstr(row, word) != NULL;
}

static int set_up(void **state)
{
    struct cloud *cloud = calloc(1, sizeof *cloud);

    assert_non_null(cloud);
    *cloud = (struct cloud){
        .world = world_new(),
        .manifest = {.disk = {{{1}}, 1 << 20}, .vcpu_count = 1, .memory_size = 64 << 20},
        .fields = {.nonce = {1}, .generation = 3},
        .key = {2},
        .vm = TCCP__VM_STATUS__INIT,
    };
    cloud->scope = (struct scope){cloud->world->perimeter->root.id, 1};
    cloud->vm.name = protobuf_string("web");
    bundle_make(cloud, view_string("2127-01-01"));
    request_make(cloud);
    statement_sign(cloud, 0x3);
    cloud->vm.vm = protobuf_data(digest_view(&cloud->fields.vm));
    cloud->vm.state = protobuf_string("running");
    cloud->vm.customer = world_user_id();
    cloud->vm.generation = 3;
    cloud->vm.epoch = 1;
    cloud->vm.guest_version = GUEST_VERSION_LATEST;
    *state = cloud;
    return 0;
}

static int tear_down(void **state)
{
    struct cloud *cloud = *state;

    world_free(cloud->world);
    bytes_free(&cloud->bundle);
    bytes_free(&cloud->statement);
    bytes_free(&cloud->request);
    free(cloud);
    return 0;
}

TEST_WITH(a_signed_claim_counts_only_as_far_as_the_key_holders_vouch, set_up, tear_down)
{
    struct cloud *cloud = *state;

    assert_true(is_listed_as(cloud, "closed hosts"));
    statement_sign(cloud, 0x1);
    assert_true(is_listed_as(cloud, "root can read"));
    bytes_free(&cloud->statement);
    assert_true(is_listed_as(cloud, "root can read"));
}

TEST_WITH(a_proof_under_another_key_fails_loudly_each_time, set_up, tear_down)
{
    struct cloud *cloud = *state;

    cloud->key[0]++;
    for (unsigned i = 0; i < 2; i++) {
        assert_true(is_listed_as(cloud, "PROOF FAILED"));
        assert_non_null(strstr(cloud->said.error, "not made with this VM's key"));
    }
}

TEST_WITH(an_expired_manifest_is_named_and_hides_no_failed_proof, set_up, tear_down)
{
    struct cloud *cloud = *state;

    bundle_make(cloud, view_string("2026-01-02"));
    assert_true(is_listed_as(cloud, "unverified"));
    assert_non_null(strstr(cloud->said.error, "manifest expired at 2026-01-02"));
    cloud->key[0]++;
    assert_true(is_listed_as(cloud, "PROOF FAILED"));
}

TEST_WITH(a_protected_vm_cannot_be_listed_under_another_name, set_up, tear_down)
{
    struct cloud *cloud = *state;

    assert_true(is_listed_as(cloud, "closed hosts"));
    cloud->listed_name = "db";
    assert_true(is_listed_as(cloud, "PROOF FAILED"));
    cloud->vm.name = protobuf_string("db");
    assert_true(is_listed_as(cloud, "PROOF FAILED"));
}

TEST_WITH(a_remembered_proof_serves_only_its_own_run, set_up, tear_down)
{
    struct cloud *cloud = *state;

    assert_true(is_listed_as(cloud, "closed hosts"));
    assert_true(is_listed_as(cloud, "closed hosts"));
    assert_int_equal(cloud->proof_count, 1);
    cloud->vm.generation++;
    cloud->withholds_proof = true;
    assert_true(is_listed_as(cloud, "unverified"));
    /* Now it replays the proof of the former run. */
    cloud->withholds_proof = false;
    assert_true(is_listed_as(cloud, "PROOF FAILED"));
    cloud->vm.state = protobuf_string("stopped");
    assert_true(is_listed_as(cloud, "unverified"));
}

TEST_WITH(a_stopped_vm_keeps_its_protection_only_while_the_statement_holds, set_up, tear_down)
{
    struct cloud *cloud = *state;

    assert_true(is_listed_as(cloud, "closed hosts"));
    cloud->vm.generation++;
    cloud->vm.state = protobuf_string("stopped");
    assert_true(is_listed_as(cloud, "closed hosts"));
    bytes_free(&cloud->statement);
    assert_true(is_listed_as(cloud, "unverified"));
}

TEST_WITH(a_share_that_only_the_coordinator_reports_is_never_shown, set_up, tear_down)
{
    struct cloud *cloud = *state;

    /* The first list stores a result, which the lie must not extend. */
    assert_true(is_listed_as(cloud, "closed hosts"));
    cloud->vm.share_service = world_user_id();
    for (unsigned i = 0; i < 2; i++) {
        assert_true(is_listed_as(cloud, "closed hosts"));
    }
    cloud->vm.state = protobuf_string("stopped");
    assert_true(is_listed_as(cloud, "closed hosts"));
}

TEST_WITH(a_signed_share_is_shown_with_and_without_a_proof, set_up, tear_down)
{
    struct cloud *cloud = *state;

    cloud->has_share = true;
    bytes_free(&cloud->request);
    request_make(cloud);
    cloud->vm.share_service = world_user_id();
    cloud->vm.state = protobuf_string("stopped");
    assert_true(is_listed_as(cloud, "key share"));
    cloud->vm.state = protobuf_string("running");
    assert_true(is_listed_as(cloud, "closed, share"));
    assert_true(is_listed_as(cloud, "closed, share"));
    assert_int_equal(cloud->proof_count, 1);
    cloud->vm.share_service.len = 0;
    assert_true(is_listed_as(cloud, "closed, share"));
}

TEST_WITH(a_vm_that_the_coordinator_has_launched_is_not_shown_with_a_share, set_up, tear_down)
{
    struct cloud *cloud = *state;
    const struct digest launcher = sha256(private_key_spki(cloud->world->server));

    cloud->has_share = true;
    cloud->launcher = cloud->world->server;
    bytes_free(&cloud->request);
    request_make(cloud);
    cloud->vm.share_service = world_user_id();
    cloud->vm.launch_key = protobuf_data(digest_view(&launcher));
    for (unsigned i = 0; i < 2; i++) {
        assert_true(is_listed_as(cloud, "closed hosts"));
    }
    cloud->vm.state = protobuf_string("stopped");
    assert_true(is_listed_as(cloud, "closed hosts"));
}

static enum exit_code db_open_for_rekey(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(rekey) struct rekey rekey = {0};

    CLI_TRY(cli_session_open(cli, false, &session));
    rekey.session = session;
    return rekey_open(&rekey, "db");
}

TEST_WITH(a_rekey_cannot_be_diverted_to_another_vm, set_up, tear_down)
{
    struct cloud *cloud = *state;
    const struct digest db_id =
        vm_id_make(&cloud->scope.perimeter_id, private_key_spki(cloud->world->user),
                   VIEW_OF_ARRAY(cloud->fields.nonce), &cloud->fields.image);
    OWN(bytes) struct bytes db_request = {0};
    Tccp__VmStatus db;
    struct member member;
    struct run run;

    cloud->vm.name = protobuf_string("db");
    bytes_free(&cloud->request);
    request_make(cloud);
    db_request = TAKE(cloud->request);
    db = cloud->vm;
    db.vm = protobuf_data(digest_view(&db_id));
    db.request = protobuf_data(bytes_view(&db_request));
    db.rekey_phase = REKEY_NEW_WAITING;
    db.rekey_peer = cloud->vm.vm;
    cloud->other = &db;

    cloud->vm.name = protobuf_string("web");
    cloud->fields.nonce[0]++;
    cloud->has_share = true;
    request_make(cloud);
    member_start(&member, cloud->world, answer, cloud, ROLE_MEMBER,
                 cloud->world->perimeter->tc_sign);
    run_new(&run, cloud->world, member.address);
    run_captured(&run, db_open_for_rekey, &cloud->said);
    member_stop(&member);
    cloud->other = NULL;
    assert_int_equal(cloud->said.exit_code, EXIT_UNTRUSTED);
    assert_non_null(strstr(cloud->said.error, "db replaces web"));
}

static const char *word_to_open;

static enum exit_code word_open(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm vm = {0};

    CLI_TRY(cli_session_open(cli, false, &session));
    return vm_owner_open(session, word_to_open, &vm);
}

/* `owner` is the value of --owner, or NULL. */
static enum exit_code open_as(struct cloud *cloud, const char *word, const char *owner)
{
    struct member member;
    struct run run;

    member_start(&member, cloud->world, answer, cloud, ROLE_MEMBER,
                 cloud->world->perimeter->tc_sign);
    run_new(&run, cloud->world, member.address);
    run.cli.client.owner = owner;
    word_to_open = word;
    run_captured(&run, word_open, &cloud->said);
    member_stop(&member);
    return cloud->said.exit_code;
}

/* The coordinator shows a new VM from now on. It lists a launcher as the user's former key. */
static struct hex_digest vm_swap(struct cloud *cloud, const char *name,
                                 const struct private_key *launcher, bool has_share)
{
    static struct digest launch_key;

    cloud->fields.nonce[0]++;
    cloud->vm.name = protobuf_string(name);
    cloud->vm.launch_key.len = 0;
    cloud->launcher = launcher;
    cloud->has_share = has_share;
    if (launcher) {
        launch_key = sha256(private_key_spki(launcher));
        cloud->vm.launch_key = protobuf_data(digest_view(&launch_key));
    }
    bytes_free(&cloud->request);
    request_make(cloud);
    return hex_digest(&cloud->fields.vm);
}

TEST_WITH(a_name_with_a_share_passes_only_to_the_users_own_vm_with_a_share, set_up, tear_down)
{
    struct cloud *cloud = *state;
    struct hex_digest mine, other;

    assert_int_equal(open_as(cloud, "web", NULL), EXIT_DONE);
    (void)vm_swap(cloud, "web", cloud->world->server, false);
    assert_int_equal(open_as(cloud, "web", NULL), EXIT_DONE);
    mine = vm_swap(cloud, "web", NULL, true);
    assert_int_equal(open_as(cloud, "web", NULL), EXIT_DONE);

    other = vm_swap(cloud, "web", cloud->world->server, true);
    assert_int_equal(open_as(cloud, "web", NULL), EXIT_UNTRUSTED);
    assert_non_null(strstr(cloud->said.error, mine.text));
    /* Its id works, and gives it no right to the name. */
    assert_int_equal(open_as(cloud, other.text, NULL), EXIT_DONE);
    assert_int_equal(open_as(cloud, "web", NULL), EXIT_UNTRUSTED);
    (void)vm_swap(cloud, "web", NULL, false);
    assert_int_equal(open_as(cloud, "web", NULL), EXIT_UNTRUSTED);
    (void)vm_swap(cloud, "db", NULL, true);
    cloud->vm.name = protobuf_string("web");
    assert_int_equal(open_as(cloud, "web", NULL), EXIT_UNTRUSTED);
    assert_non_null(strstr(cloud->said.error, mine.text));
    (void)vm_swap(cloud, "web", NULL, true);
    assert_int_equal(open_as(cloud, "web", NULL), EXIT_DONE);
}

TEST_WITH(a_vm_that_is_named_after_an_id_does_not_answer_to_it, set_up, tear_down)
{
    struct cloud *cloud = *state;
    struct hex_digest mine = vm_swap(cloud, "web", NULL, true);

    assert_int_equal(open_as(cloud, "web", NULL), EXIT_DONE);
    cloud->vm.name = mine.text;
    cloud->fields.vm.bytes[0]++;
    assert_int_equal(open_as(cloud, mine.text, NULL), EXIT_NOT_FOUND);
    mine.text[16] = '\0';
    (void)vm_swap(cloud, mine.text, cloud->world->server, true);
    assert_int_equal(open_as(cloud, mine.text, NULL), EXIT_UNTRUSTED);
}

TEST_WITH(a_colleagues_name_stays_with_the_launcher_that_was_verified, set_up, tear_down)
{
    struct cloud *cloud = *state;

    cloud->vm.customer_name = protobuf_string("carol");
    for (unsigned i = 0; i < 2; i++) {
        (void)vm_swap(cloud, "web", cloud->world->server, true);
        cloud->vm.customer = TAKE(cloud->vm.launch_key);
        assert_int_equal(open_as(cloud, "web", "carol"), EXIT_DONE);
    }
    (void)vm_swap(cloud, "web", cloud->world->perimeter->tc_sign, true);
    cloud->vm.customer = TAKE(cloud->vm.launch_key);
    assert_int_equal(open_as(cloud, "web", "carol"), EXIT_UNTRUSTED);
    assert_non_null(strstr(cloud->said.error, "shows another VM"));
}

TEST(a_listed_name_cannot_hide_the_end_of_the_sentence)
{
    const struct vm_protection failed = {.level = PROTECTION_FAILED};

    assert_string_equal(vm_protection_sentence(&failed, "web is safe\033[8m").text,
                        "this VM FAILED verification: assume that others can read it.");
}

TEST(the_memory_drops_the_oldest_proofs_and_holds_each_vm_once)
{
    enum { COUNT = VERIFIED_COUNT_MAX + 2 };
    OWN(verified_memory) struct verified_memory memory = {0}, again = {0};
    struct verified_vm *vms = calloc(COUNT, sizeof *vms);
    OWN(bytes) struct bytes bytes = {0};

    assert_non_null(vms);
    for (unsigned i = 0; i < COUNT; i++) {
        vms[i].vm = sha256((struct view){(const uint8_t *)&i, sizeof i});
        vms[i].protection = (struct vm_protection){PROTECTION_CLOSED, .verified_at_s = 1 + i};
    }
    assert_ok(verified_memory_merge(&memory, (struct verified_vm[]){vms[0], vms[0]}, 2));
    assert_int_equal(memory.count, 1);
    assert_ok(verified_memory_merge(&memory, vms, COUNT));
    assert_ok(verified_memory_build(&memory, &bytes));
    assert_ok(verified_memory_parse(bytes_view(&bytes), &again));
    assert_int_equal(again.count, VERIFIED_COUNT_MAX);
    assert_int_equal(verified_memory_find(&again, &vms[1].vm).protection.level,
                     PROTECTION_UNVERIFIED);
    assert_int_equal(verified_memory_find(&again, &vms[2].vm).protection.level, PROTECTION_CLOSED);
    free(vms);
}
