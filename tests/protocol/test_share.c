/* The release of a key share, with both ends in memory. The nodes show captured boots, and software
 * TPMs quote them, so that a test can also ask as no real TPM would. */
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/protocol/share/share_attester.h"
#include "lib/protocol/share/share_keys.h"
#include "lib/protocol/share/share_verifier.h"
#include "lib/protocol/vm/tenancy.h"
#include "lib/protocol/vm/vm_keys.h"
#include "tests/support/cluster/perimeter.h"
#include "tests/support/tpm/soft_ca.h"
#include "tests/support/vm/vm.h"
#include "tests/unit/lib/attest/learned.h"

enum { CAPTURED_PCRS = 0x7fff, NOW_S = PERIMETER_TEST_NOW_S, SET_ENDS_S = NOW_S + 1000 };

/* The manifest lists all but STRANGER. The VM's policy allows the zone of all but ABROAD. */
enum node { HOME, ABROAD, ORDINARY, STAGED, STRANGER, NODE_COUNT };

static struct {
    struct vm_fixture *vm;
    struct soft_ca ca;
    struct soft_key eks[NODE_COUNT], ak;
    struct tpm_name ek_names[NODE_COUNT];
    struct bytes certificates[NODE_COUNT];
    struct learned closed, ordinary;
    const struct reference_set *sets[2];
    struct bundle bundle;
    struct private_key *service;
    struct public_key *service_public;
    struct signer by_service;
    struct bytes request;
} world;

static struct evidence_files boot_load(const char *boot)
{
    static const char *const names[] = {"eventlog.bin", "ima.bin", "quote/pcrs_quoted.bin"};
    struct evidence_files files = {0};
    struct bytes *const parts[] = {&files.event_log, &files.ima_log, &files.pcr_values};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        char path[128];

        (void)snprintf(path, sizeof path, "boots/%s/%s", boot, names[i]);
        *parts[i] = vector_load(path);
    }
    return files;
}

static struct tpm_name name_of(const struct soft_key *key)
{
    struct tpm_public parsed;

    assert_ok(tpm_public_parse(soft_key_public(key), &parsed));
    return parsed.name;
}

static void node_write(struct writer *writer, enum node node, const char *policy, const char *zone)
{
    char ek[HEX_SIZE(TPM_NAME_SIZE_MAX)];

    hex_encode(tpm_name_view(&world.ek_names[node]), ek);
    writer_format(writer,
                  "node n%d {\nek = %s\npolicy = %s\nattribute zone = %s\n"
                  "attribute country = DE\n}\n",
                  (int)node, ek, policy, zone);
}

static void manifest_make(void)
{
    const struct digest *closed = &world.closed.set->digest, *plain = &world.ordinary.set->digest;
    OWN(writer) struct writer writer = writer_new(1 << 16);
    OWN(bytes) struct bytes text = {0}, compiled = {0};
    char id[PERIMETER_ID_TEXT_SIZE], ca[BASE64_SIZE(MANIFEST_CA_SIZE_MAX)];
    struct text_error error;

    perimeter_id_print(&world.vm->scope.perimeter_id, id);
    base64_encode(bytes_view(&world.ca.der), ca);
    writer_format(&writer,
                  "manifest {\nperimeter = %s\nversion = 1\nepoch = 3\nnot_before = 2026-01-01\n"
                  "not_after = 2027-01-01\nmember_policy = members\nmanufacturer_ca = ",
                  id);
    writer_view(&writer, view_string(ca));
    writer_format(&writer,
                  "\n}\nmember tc1 {\nek = 000b%064d\nak = 000b%064d\naddress = 127.0.0.1:1\n"
                  "raft_address = 127.0.0.1:2\n}\npolicy members {\npcr 0 = %064d\n}\n",
                  1, 2, 0);
    writer_format(&writer, "policy closed {\nreference %s = %s\n}\n", hex_digest(closed).text,
                  time_show(SET_ENDS_S).text);
    writer_format(&writer, "policy ordinary {\nreference %s = enforced\n}\n",
                  hex_digest(plain).text);
    writer_format(&writer, "policy staged {\nreference %s = enforced\nreference %s = staged\n}\n",
                  hex_digest(plain).text, hex_digest(closed).text);
    node_write(&writer, HOME, "closed", "a");
    node_write(&writer, ABROAD, "closed", "c");
    node_write(&writer, ORDINARY, "ordinary", "a");
    node_write(&writer, STAGED, "staged", "a");
    assert_ok(writer_take(&writer, &text));
    if (manifest_text_compile(bytes_view(&text), &compiled, &error) != STATUS_OK) {
        fail_msg("line %u: %s", error.line, error.message);
    }
    assert_ok(manifest_parse(bytes_view(&compiled), &world.bundle.manifest, NULL));
}

/* The VM's second owner is the fixture's peer. */
static struct bytes request_make(const struct launch_policy *policy, const struct signer *signer,
                                 const struct public_key *first_owner)
{
    static const char passphrase[VM_PASSPHRASE_SIZE] = "of the image's disk";
    const struct vm_fixture *vm = world.vm;
    const struct guest_secrets secrets = {.vm = vm->vm,
                                          .nonce = VIEW_OF_ARRAY(vm->nonce),
                                          .key = VIEW_OF_ARRAY(vm->key),
                                          .image_key = VIEW_OF_ARRAY(passphrase),
                                          .boot_data = view_string("boot data"),
                                          .owner_count = 2,
                                          .owners = {first_owner, vm->peer_public}};
    OWN(guest_setup) struct guest_setup *setup = calloc(1, sizeof *setup);
    OWN(bytes) struct bytes policy_bytes = {0};
    struct bytes request;

    assert_non_null(setup);
    strcpy(setup->allow, "tcp/22");
    assert_ok(launch_policy_build(policy, &policy_bytes));
    assert_ok(guest_setup_seal(setup, &secrets, &vm->scope,
                               &(struct guest_entropy){.envelopes = {{1}, {2}}}));
    assert_ok(share_seal(setup, &secrets,
                         &(struct share_offer){vm->scope.perimeter_id, world.service_public,
                                               bytes_view(&policy_bytes)},
                         vm_entropy));
    assert_ok(launch_request_make(
        &(struct launch_request_content){"vault", bytes_view(&vm->manifest_bytes),
                                         bytes_view(&vm->manifest_signature), view_string("ticket"),
                                         "/srv/images", setup},
        &vm->scope, signer, &request));
    return request;
}

static int world_set_up(void **state)
{
    OWN(evidence_files) struct evidence_files baseline = boot_load("baseline");

    (void)vm_set_up(state);
    world.vm = *state;
    world.vm->policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
    world.ca = soft_ca_new(NOW_S);
    world.ak = soft_ak_new(SOFT_P256);
    for (enum node node = 0; node < NODE_COUNT; node++) {
        world.eks[node] = soft_ek_new(SOFT_P256);
        world.ek_names[node] = name_of(&world.eks[node]);
        world.certificates[node] = soft_ca_issue(&soft_recipe_ecc, &world.eks[node], &world.ca);
    }
    world.closed = learned_of(&baseline, CAPTURED_PCRS & ~(1U << PCR_IMA));
    world.closed.set->digest = sha256(view_string("closed"));
    world.closed.set->host_profile = world.vm->scope.perimeter_id;
    world.ordinary = learned_of(&baseline, CAPTURED_PCRS & ~(1U << PCR_IMA));
    world.ordinary.set->digest = sha256(view_string("ordinary"));
    world.sets[0] = world.closed.set;
    world.sets[1] = world.ordinary.set;
    manifest_make();
    vm_key(&world.service, &world.service_public, &world.by_service);
    world.request = request_make(&world.vm->policy, &world.vm->by_customer, world.vm->cust_public);
    return 0;
}

static int world_tear_down(void **state)
{
    for (enum node node = 0; node < NODE_COUNT; node++) {
        soft_key_free(&world.eks[node]);
        bytes_free(&world.certificates[node]);
    }
    soft_key_free(&world.ak);
    soft_ca_free(&world.ca);
    learned_free(&world.closed);
    learned_free(&world.ordinary);
    manifest_free(world.bundle.manifest);
    private_key_free(world.service);
    public_key_free(world.service_public);
    bytes_free(&world.request);
    return vm_tear_down(state);
}

TESTS_HAVE(.before_all = world_set_up, .after_all = world_tear_down);

/* --- claims --- */

static enum status claim_open(const struct bytes *request, struct view change,
                              const struct private_key *key, struct share_claim *ret_claim,
                              struct refusal *ret_refusal)
{
    Tccp__ShareClaim message = TCCP__SHARE_CLAIM__INIT;

    message.vm = protobuf_data(digest_view(&world.vm->vm));
    message.request = protobuf_data(bytes_view(request));
    message.epoch = world.vm->scope.epoch;
    message.policy_change = protobuf_data(change);
    return share_claim_open(&message, &world.vm->scope.perimeter_id, key, ret_claim, ret_refusal);
}

TEST(only_both_parts_give_the_key_of_a_vm_with_a_share)
{
    const struct vm_fixture *vm = world.vm;
    const struct digest other_vm = vm_other_digest(&vm->vm);
    OWN(launch_request) struct launch_request request = {.name = ""};
    OWN(secret) struct secret part = {0}, share = {0}, key = {0}, whole = {0};

    assert_ok(launch_request_parse(bytes_view(&world.request), &request, NULL));
    assert_ok(share_ticket_key(request.guest, VIEW_OF_ARRAY(vm->key), &vm->vm, &part));
    assert_ok(share_derive(VIEW_OF_ARRAY(vm->key), &vm->vm, &share));
    assert_status(guest_setup_check_key(request.guest, &vm->vm, secret_view(&part)),
                  STATUS_UNTRUSTED);
    assert_status(guest_setup_check_key(request.guest, &vm->vm, secret_view(&share)),
                  STATUS_UNTRUSTED);
    assert_status(share_join(secret_view(&part), secret_view(&share), &other_vm, &key),
                  STATUS_UNTRUSTED);
    assert_ok(share_join(secret_view(&part), secret_view(&share), &vm->vm, &key));
    assert_ok(guest_setup_check_key(request.guest, &vm->vm, secret_view(&key)));
    assert_ok(share_ticket_key(NULL, VIEW_OF_ARRAY(vm->key), &vm->vm, &whole));
    assert_memory_equal(whole.data, vm->key, VM_KEY_SIZE);
}

TEST(the_service_and_each_owner_obtain_the_share_and_nobody_else_does)
{
    const struct vm_fixture *vm = world.vm;
    const struct private_key *const keys[] = {world.service, vm->cust_sign, vm->peer_sign};
    OWN(secret) struct secret share = {0};
    struct share_claim none;
    struct refusal refusal;

    assert_ok(share_derive(VIEW_OF_ARRAY(vm->key), &vm->vm, &share));
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        OWN(share_claim) struct share_claim claim = {.name = ""};

        assert_ok(claim_open(&world.request, (struct view){0}, keys[i], &claim, NULL));
        assert_memory_equal(claim.share.data, share.data, VM_KEY_SIZE);
        assert_string_equal(claim.name, "vault");
    }
    assert_refused(claim_open(&world.request, (struct view){0}, vm->stranger, &none, &refusal),
                   refusal, REFUSAL_NOT_AUTHORIZED);
}

TEST(an_envelope_in_another_request_does_not_bring_that_requests_policy)
{
    const struct vm_fixture *vm = world.vm;
    struct launch_policy anywhere = vm->policy;
    OWN(bytes) struct bytes forged = {0}, foreign = {0};
    struct share_claim none;
    struct refusal refusal;

    anywhere.rule_count = 0;
    forged = request_make(&anywhere, &vm->by_stranger, vm->cust_public);
    foreign = request_make(&anywhere, &vm->by_stranger, vm->stranger_public);
    assert_refused(claim_open(&forged, (struct view){0}, world.service, &none, &refusal), refusal,
                   REFUSAL_BAD_SIGNATURE);
    assert_refused(claim_open(&foreign, (struct view){0}, world.service, &none, &refusal), refusal,
                   REFUSAL_NOT_AUTHORIZED);
}

/* --- rounds --- */

/* What the leader says and what the node shows. Zeroes describe an honest HOME. */
struct attempt {
    enum node node;
    const char *boot;
    const struct soft_key *ek, *ak; /* that are shown */
    const struct bytes *certificate;
    bool quotes_other_nonce, quotes_other_key, quotes_other_vm, asks_for_other_vm;
    uint64_t later_s;
    const struct bytes *request;
    struct view change;
    struct digest tenancy; /* the value of that PCR */
};

static struct bytes evidence_make(const struct attempt *attempt, struct share_challenge challenge)
{
    const struct vm_fixture *vm = world.vm;
    const struct soft_key *ak = attempt->ak ? attempt->ak : &world.ak;
    OWN(evidence_files) struct evidence_files files = boot_load(attempt->boot ?: "baseline");
    OWN(writer) struct writer values = writer_new((size_t)PCR_COUNT * SHA256_SIZE);
    const struct view ek = soft_key_public(attempt->ek ?: &world.eks[attempt->node]);
    struct share_challenge quoted;
    struct digest qualifying, pcr_digest;
    struct evidence_view evidence;
    struct soft_quote quote;
    struct pcr_bank bank;
    struct bytes message;

    challenge.vms.at[0].bytes[0] ^= attempt->asks_for_other_vm;
    quoted = challenge;
    quoted.nonce[0] ^= attempt->quotes_other_nonce;
    quoted.vms.at[0].bytes[0] ^= attempt->quotes_other_vm;
    qualifying = share_qualifying(
        &vm->scope.perimeter_id, quoted.nonce,
        (struct view){attempt->quotes_other_key ? vm->peer_point : vm->tk_point, P256_POINT_SIZE},
        &quoted.vms);
    assert_ok(pcr_bank_of_view(bytes_view(&files.pcr_values), CAPTURED_PCRS, &bank));
    bank.values[TENANCY_PCR] = attempt->tenancy;
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        if (challenge.demand.pcr_mask >> pcr & 1) {
            writer_view(&values, digest_view(&bank.values[pcr]));
        }
    }
    bytes_free(&files.pcr_values);
    assert_ok(writer_take(&values, &files.pcr_values));
    pcr_digest = pcr_bank_digest(&bank, challenge.demand.pcr_mask);
    quote = soft_quote_new(digest_view(&qualifying), challenge.demand.pcr_mask, &pcr_digest);
    files.quote = soft_quote_bytes(&quote);
    files.signature = soft_sign(ak, bytes_view(&files.quote));
    evidence = evidence_view_of(&files);
    evidence.ek_public = ek;
    evidence.ek_certificate =
        bytes_view(attempt->certificate ?: &world.certificates[attempt->node]);
    evidence.ak_public = soft_key_public(ak);
    assert_ok(share_evidence_build(challenge.nonce, VIEW_OF_ARRAY(vm->tk_point), &challenge.vms,
                                   &evidence, &message));
    return message;
}

static enum status round_begin(const struct attempt *attempt, struct share_round **ret_round,
                               struct bytes *ret_evidence, struct refusal *ret_refusal)
{
    const struct share_round_config config = {.bundle = &world.bundle,
                                              .ek_name =
                                                  tpm_name_view(&world.ek_names[attempt->node]),
                                              .sets = world.sets,
                                              .set_count = ARRAY_SIZE(world.sets),
                                              .now_s = NOW_S + attempt->later_s,
                                              .nonce = {7}};
    OWN(bytes) struct bytes message = {0};
    struct share_challenge challenge;

    TRY(share_round_new(&config, ret_round, ret_refusal));
    assert_ok(share_round_challenge(*ret_round, &(struct share_vms){1, {world.vm->vm}}, &message));
    assert_ok(share_challenge_parse(bytes_view(&message), &challenge));
    *ret_evidence = evidence_make(attempt, challenge);
    return STATUS_OK;
}

/* Whatever the checks have said, it tries to make the release too, which has to agree with them. */
static enum status ask(struct attempt attempt, struct bytes *ret_release,
                       struct refusal *ret_refusal)
{
    static const struct share_entropy entropy = {.key = {1}, .sealing = {2}, .lock = {3}};
    OWN(share_claim) struct share_claim claim = {.name = ""};
    OWN(share_round) struct share_round *round = NULL;
    OWN(bytes) struct bytes evidence = {0}, release = {0};
    const struct share_claim *const claims[] = {&claim};
    enum status status;

    TRY(claim_open(attempt.request ?: &world.request, attempt.change, world.service, &claim,
                   ret_refusal));
    TRY(round_begin(&attempt, &round, &evidence, ret_refusal));
    status = share_round_appraise(round, bytes_view(&evidence), ret_refusal);
    if (status == STATUS_OK) {
        status = share_round_check(round, &claim, ret_refusal);
    }
    assert_status(share_round_release(round, claims, 1, &entropy, &release), status);
    if (ret_release) {
        *ret_release = TAKE(release);
    }
    return status;
}

static void assert_withheld(struct attempt attempt, enum refusal_code code)
{
    struct refusal refusal = {0};

    assert_refused(ask(attempt, NULL, &refusal), refusal, code);
}

/* Opens a release in the TPM that has these two keys, and for an agent that has this tk_kem. */
static enum status release_open(const struct bytes *message, const struct soft_key *ek,
                                const struct soft_key *ak, const struct private_key *tk_kem,
                                struct secret *ret_share)
{
    const struct tpm_name ak_name = name_of(ak);
    OWN(share_release) struct share_release release = {0};
    OWN(bytes) struct bytes activated = {0};
    OWN(secret) struct secret key = {0};

    assert_ok(share_release_parse(bytes_view(message), &release));
    TRY(soft_activate(ek, &ak_name, release.credential_blob, release.credential_secret,
                      &activated));
    TRY(share_release_unlock(&release, &world.vm->scope.perimeter_id, bytes_view(&activated),
                             tk_kem, &key));
    return share_release_open(&release, secret_view(&key), 0, ret_share);
}

TEST(a_listed_node_in_a_closed_boot_gets_the_share)
{
    OWN(secret) struct secret share = {0}, expected = {0};
    OWN(bytes) struct bytes release = {0};

    assert_ok(ask((struct attempt){0}, &release, NULL));
    assert_ok(release_open(&release, &world.eks[HOME], &world.ak, world.vm->tk_kem, &share));
    assert_ok(share_derive(VIEW_OF_ARRAY(world.vm->key), &world.vm->vm, &expected));
    assert_true(secret_equal(secret_view(&share), secret_view(&expected)));
    assert_null(memmem(release.data, release.size, expected.data, expected.size));
}

TEST(a_release_opens_only_in_the_tpm_that_was_shown_and_for_the_key_that_was_quoted)
{
    OWN(soft_key) struct soft_key borrowers_ak = soft_ak_new(SOFT_P256);
    const struct vm_fixture *vm = world.vm;
    OWN(bytes) struct bytes release = {0};
    struct secret none;

    /* Anybody can show a listed EK beside an AK of their own, and quote any boot with that. */
    assert_ok(ask((struct attempt){.ak = &borrowers_ak}, &release, NULL));
    assert_status(release_open(&release, &world.eks[STRANGER], &borrowers_ak, vm->tk_kem, &none),
                  STATUS_UNTRUSTED);
    assert_status(release_open(&release, &world.eks[HOME], &world.ak, vm->tk_kem, &none),
                  STATUS_UNTRUSTED);
    assert_status(release_open(&release, &world.eks[HOME], &borrowers_ak, vm->peer_kem, &none),
                  STATUS_UNTRUSTED);
}

TEST(a_tpm_that_is_not_listed_or_not_certified_gets_no_share)
{
    OWN(soft_ca) struct soft_ca other_ca = soft_ca_new(NOW_S);
    OWN(bytes)
    struct bytes certificate = soft_ca_issue(&soft_recipe_ecc, &world.eks[HOME], &other_ca);

    assert_withheld((struct attempt){.node = STRANGER}, REFUSAL_EK_NOT_IN_MANIFEST);
    assert_withheld(
        (struct attempt){.ek = &world.eks[STRANGER], .certificate = &world.certificates[STRANGER]},
        REFUSAL_EK_NOT_IN_MANIFEST);
    assert_withheld(
        (struct attempt){.ek = &world.eks[ABROAD], .certificate = &world.certificates[ABROAD]},
        REFUSAL_EK_NOT_IN_MANIFEST);
    assert_withheld((struct attempt){.certificate = &certificate}, REFUSAL_EK_CHAIN);
}

TEST(an_ak_that_could_sign_anything_gets_no_share)
{
    OWN(soft_key) struct soft_key ak = soft_ak_new(SOFT_P256);

    soft_ak_describe(&ak, SOFT_AK_ATTRIBUTES & ~(uint32_t)TPM_OBJECT_RESTRICTED,
                     TPM_ALGORITHM_ECDSA, TPM_ALGORITHM_SHA256);
    assert_withheld((struct attempt){.ak = &ak}, REFUSAL_AK_ATTRIBUTES);
}

TEST(another_boot_or_an_ordinary_node_gets_no_share)
{
    static const char *const boots[] = {"other-initrd", "secure-boot-off", "added-file"};
    struct refusal refusal;

    for (size_t i = 0; i < ARRAY_SIZE(boots); i++) {
        assert_status(ask((struct attempt){.boot = boots[i]}, NULL, &refusal), STATUS_REFUSED);
    }
    assert_withheld((struct attempt){.node = ORDINARY}, REFUSAL_NOT_CLOSED);
    assert_withheld((struct attempt){.node = STAGED}, REFUSAL_NOT_CLOSED);
}

TEST(a_set_or_a_manifest_that_has_expired_by_our_clock_gives_no_share)
{
    assert_ok(ask((struct attempt){.later_s = SET_ENDS_S - NOW_S}, NULL, NULL));
    assert_withheld((struct attempt){.later_s = SET_ENDS_S - NOW_S + 1}, REFUSAL_NOT_CLOSED);
    assert_withheld((struct attempt){.later_s = world.bundle.manifest->not_after_s - NOW_S + 1},
                    REFUSAL_MANIFEST_EXPIRED);
}

TEST(a_quote_has_to_cover_the_nonce_the_key_and_the_vm_of_a_share)
{
    assert_withheld((struct attempt){.quotes_other_nonce = true}, REFUSAL_QUOTE_BINDING);
    assert_withheld((struct attempt){.quotes_other_key = true}, REFUSAL_QUOTE_BINDING);
    assert_withheld((struct attempt){.quotes_other_vm = true}, REFUSAL_QUOTE_BINDING);
    assert_withheld((struct attempt){.asks_for_other_vm = true}, REFUSAL_NOT_READY);
}

TEST(a_round_accepts_evidence_only_once)
{
    OWN(share_round) struct share_round *round = NULL;
    OWN(bytes) struct bytes evidence = {0};
    struct refusal refusal;

    assert_ok(round_begin(&(struct attempt){0}, &round, &evidence, NULL));
    assert_ok(share_round_appraise(round, bytes_view(&evidence), NULL));
    assert_refused(share_round_appraise(round, bytes_view(&evidence), &refusal), refusal,
                   REFUSAL_OUT_OF_ORDER);
}

TEST(a_node_that_the_signed_policy_excludes_gets_no_share)
{
    const struct vm_fixture *vm = world.vm;
    struct launch_policy chips_only = vm->policy;
    OWN(bytes) struct bytes request = {0};

    assert_withheld((struct attempt){.node = ABROAD}, REFUSAL_NO_PLACEMENT);
    chips_only.health.host_traits |= 1U << TRAIT_HARDWARE_TPM;
    request = request_make(&chips_only, &vm->by_customer, vm->cust_public);
    assert_withheld((struct attempt){.request = &request}, REFUSAL_NO_PLACEMENT);
}

TEST(the_share_of_a_dedicated_vm_goes_only_to_a_node_without_other_tenants)
{
    const struct vm_fixture *vm = world.vm;
    const struct digest owner = sha256(private_key_spki(vm->cust_sign));
    const struct digest own = tenant_of(&owner, FEATURE_DEDICATED, &vm->policy, true);
    const struct digest others[] = {
        tenant_stranger(),
        tenant_of(&owner, FEATURE_DEDICATED, &vm->policy, false),
        tenant_of(&vm->vm, FEATURE_DEDICATED, &vm->policy, true),
    };
    struct launch_policy dedicated = vm->policy;
    OWN(bytes) struct bytes request = {0};
    struct attempt attempt = {.request = &request};

    dedicated.dedicated = true;
    request = request_make(&dedicated, &vm->by_customer, vm->cust_public);
    assert_ok(ask(attempt, NULL, NULL));
    attempt.tenancy = tenancy_of(&own);
    assert_ok(ask(attempt, NULL, NULL));
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        attempt.tenancy = tenancy_of(&others[i]);
        assert_withheld(attempt, REFUSAL_NO_PLACEMENT);
        /* An agent that this guest has taken over cannot repair the record. */
        pcr_extend(&attempt.tenancy, &own);
        assert_withheld(attempt, REFUSAL_NO_PLACEMENT);
        assert_ok(ask((struct attempt){.tenancy = attempt.tenancy}, NULL, NULL));
    }
}

static struct policy_change move_abroad(const struct signer *signer)
{
    const struct vm_settings from = {.name = "vault", .policy = world.vm->policy};
    struct vm_settings to = from;
    struct policy_change change;

    to.policy.rules[0] = (struct policy_rule){"zone", 1, {"c"}};
    assert_ok(
        policy_change_make(&(struct policy_step){.perimeter_id = world.vm->scope.perimeter_id,
                                                 .vm = world.vm->vm,
                                                 .previous = &(struct policy_change){.bytes = {0}},
                                                 .from = &from,
                                                 .to = &to,
                                                 .number = 1},
                           signer, &change));
    return change;
}

TEST(only_an_owners_change_of_the_policy_moves_a_share)
{
    OWN(policy_change) struct policy_change own = move_abroad(&world.vm->by_customer);
    OWN(policy_change) struct policy_change forged = move_abroad(&world.vm->by_tc);

    assert_ok(ask((struct attempt){.node = ABROAD, .change = bytes_view(&own.bytes)}, NULL, NULL));
    assert_withheld((struct attempt){.change = bytes_view(&own.bytes)}, REFUSAL_NO_PLACEMENT);
    assert_withheld((struct attempt){.node = ABROAD, .change = bytes_view(&forged.bytes)},
                    REFUSAL_BAD_SIGNATURE);
}
