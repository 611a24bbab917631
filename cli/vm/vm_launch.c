/*
 * `vm launch`: the customer's side of docs/internals/protocol.md, section 4, steps 1, 2 and 6. K_VM
 * goes nowhere but into the ticket, sealed to the key that the perimeter's ETE endorsed, and to the
 * VM's owners.
 */
#include "cli/vm/vm_launch.h"

#include "cli/commands.h"
#include "cli/common/output.h"
#include "cli/disk/launch_disks.h"
#include "cli/image/image_platform.h"
#include "cli/perimeter/perimeter.h"
#include "cli/vm/guest_options.h"
#include "cli/vm/launch_checks.h"
#include "cli/vm/launch_hosts.h"
#include "cli/vm/vm_proof.h"
#include "cli/vm/vm_tpm.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/files.h"
#include "lib/client/base/wire.h"
#include "lib/client/image/backup_gap.h"
#include "lib/client/image/image_delivery.h"
#include "lib/client/image/image_protection.h"
#include "lib/client/session/trust.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/vm/vm_keys.h"
#include "lib/protocol/vm/vm_spec_forms.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TICKET_VALIDITY_DEFAULT_S (UINT64_C(24) * 3600)

struct vm_launch {
    struct image_folder image;
    struct secret image_key, key; /* K_VM */
    struct guest_options guest;
    bool has_setup; /* False only on a perimeter of the first release. */
    struct disk_options disk;
    bool has_vtpm;
    struct launch_facts host_facts;
    enum host_choice hosts;
    struct launch_policy policy;
    bool names_restart;  /* else may_restart follows the disk */
    uint32_t vcpu_count; /* these two are 0 for the image's */
    uint64_t memory_size;
    uint64_t validity_s;
    char location[REQUEST_LOCATION_LENGTH_MAX + 1];
    char record_path[IMAGE_PATH_SIZE];
    struct launch_record record;
    struct client_session *session, *own_session; /* the second: NULL where it is the caller's */
    struct bundle *bundle;
};

static void vm_launch_free(struct vm_launch *launch)
{
    image_folder_free(&launch->image);
    secret_free(&launch->image_key);
    secret_free(&launch->key);
    guest_options_free(&launch->guest);
    launch_record_free(&launch->record);
    if (launch->own_session) {
        client_session_close(launch->own_session);
    }
    if (launch->bundle) {
        bundle_free(launch->bundle);
    }
}
DEFINE_OWN_VALUE(vm_launch, vm_launch_free)

/* --- before anybody is asked --- */

static enum exit_code location_read(const struct cli *cli, struct vm_launch *launch)
{
    const char *given = option_value(cli, "location");
    OWN(bytes) struct bytes absolute = {0};
    int length;

    if (!given) {
        return EXIT_DONE;
    }
    if (given[0] == '/' || strstr(given, "://")) {
        length = snprintf(launch->location, sizeof launch->location, "%s%s",
                          given[0] == '/' ? "file://" : "", given);
    } else {
        return report_usage(cli, "--location takes a URL or an absolute path, not %s", given);
    }
    return length < (int)sizeof launch->location &&
                   protocol_text_good(launch->location, REQUEST_LOCATION_LENGTH_MAX)
               ? EXIT_DONE
               : report_usage(cli,
                              "the location of the image is longer than %d characters, or "
                              "not ASCII",
                              REQUEST_LOCATION_LENGTH_MAX);
}

static enum exit_code options_read(const struct cli *cli, const struct backup_settings *former,
                                   struct vm_launch *launch)
{
    const char *name = option_value(cli, "name");

    if (!name) {
        return report_usage(cli, "--name is needed");
    }
    launch->validity_s = TICKET_VALIDITY_DEFAULT_S;
    if (typed_check(cli, "--name", TYPED_NAME, name) != EXIT_DONE ||
        option_duration(cli, "validity", TICKET_VALIDITY_MAX_S, &launch->validity_s) != EXIT_DONE ||
        machine_size_read(cli, &launch->vcpu_count, &launch->memory_size) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    if (!launch_name_good(name)) {
        return report_usage(cli, "--name: character 1 is '.', which would hide the VM's files");
    }
    CLI_TRY(launch_hosts_read(cli, former ? &former->policy : NULL, &launch->host_facts,
                              &launch->policy, &launch->names_restart));
    CLI_TRY(
        launch_tokens_check(cli, &launch->policy.health, former ? NULL : &launch->image.manifest));
    CLI_TRY(guest_options_read(cli, former, &launch->guest));
    CLI_TRY(vm_tpm_option_read(cli, former && former->had_vtpm, &launch->has_vtpm));
    return location_read(cli, launch);
}

static enum exit_code former_read(const struct cli *cli, struct vm_launch *launch,
                                  struct backup_settings *ret_settings)
{
    OWN(bytes) struct bytes box = {0};
    char path[IMAGE_PATH_SIZE];

    CLI_TRY(path_in(&cli->client, launch->image.path, IMAGE_SETTINGS_FILE, path));
    if (!file_exists(path)) {
        return report(cli, EXIT_NOT_FOUND, "`tccpctl vm launch` launches any image",
                      "%s is not a backup from `tccpctl vm export`: it has no file `%s`",
                      argument_at(cli, 0), IMAGE_SETTINGS_FILE);
    }
    CLI_TRY(file_load(&cli->client, path, BACKUP_SETTINGS_SIZE_MAX, &box));
    if (backup_settings_open(bytes_view(&box), secret_view(&launch->image_key),
                             &launch->image.image, ret_settings) != STATUS_OK) {
        return report(cli, EXIT_UNTRUSTED,
                      "with the right key, `tccpctl vm launch` launches the image without them",
                      "cannot trust the backup's settings: %s or the manifest was changed, or the "
                      "key is another image's",
                      path);
    }
    return EXIT_DONE;
}

static enum exit_code prepare(const struct cli *cli, bool is_backup, struct vm_launch *launch)
{
    char file[REQUEST_NAME_LENGTH_MAX + sizeof LAUNCH_RECORD_SUFFIX];
    struct backup_settings former;

    CLI_TRY(image_folder_load(&cli->client, argument_at(cli, 0), &launch->image));
    CLI_TRY(vm_key_load(&cli->client, launch->image.path, option_value(cli, "key-file"),
                        &launch->image_key));
    launch->host_facts.image = image_protection_find(&launch->image, option_value(cli, "key-file"),
                                                     secret_view(&launch->image_key));
    if (is_backup) {
        CLI_TRY(former_read(cli, launch, &former));
        CLI_TRY(backup_gap_tell(&cli->client, &launch->image, secret_view(&launch->image_key)));
    }
    if (is_backup && former.had_vtpm) {
        vm_tpm_warn(&cli->client, VTPM_NOT_IMPORTED);
    }
    CLI_TRY(options_read(cli, is_backup ? &former : NULL, launch));
    (void)snprintf(file, sizeof file, "%s%s", option_value(cli, "name"), LAUNCH_RECORD_SUFFIX);
    CLI_TRY(path_in(&cli->client, launch->image.path, file, launch->record_path));
    if (!option_is_set(cli, "location")) {
        CLI_TRY(image_folder_check_blobs(&cli->client, &launch->image, false));
    }
    CLI_TRY(disk_options_read(cli, image_folder_disk_size(&launch->image), &launch->disk));
    return launch_disks_check(cli, &launch->image, launch->disk.lasts);
}

/* --- the perimeter in force, verified against the pinned id --- */

/* A recorded ticket cannot change, so its policy has to satisfy the choice as it is. */
static enum exit_code hosts_choose_again(const struct cli *cli, struct vm_launch *launch)
{
    OWN(launch_record) struct launch_record original = {.name = ""};

    CLI_TRY(launch_record_load(&cli->client, launch->record_path, &original));
    if (original.closed_members.size > 0) {
        launch->hosts = HOSTS_CLOSED_BY_WISH;
        return EXIT_DONE;
    }
    CLI_TRY(launch_hosts_choose(cli, launch->session, launch->bundle, launch->host_facts,
                                &launch->hosts));
    if (!host_choice_reason(launch->hosts)) {
        return EXIT_DONE;
    }
    return report(cli, EXIT_USAGE,
                  launch->hosts == HOSTS_CLOSED_BY_WISH
                      ? "launch a new VM under another --name"
                      : "launch a new VM under another --name, or add --allow-ordinary-hosts",
                  "--again repeats the original launch, which did not require the host profile; "
                  "the VM now requires it, because %s",
                  host_choice_reason(launch->hosts));
}

/* Whoever has the seed can open a ticket, whatever its policy says. So this comes before the
 * ticket. */
static enum exit_code coordinator_verify(const struct cli *cli, struct vm_launch *launch)
{
    static const char what[] = "trust the coordinator with the VM's key";
    struct launch_record *record = &launch->record;

    CLI_TRY(bundle_ask(launch->session, &record->bundle));
    CLI_TRY(bundle_verify(cli, what, bytes_view(&record->bundle), &launch->bundle));
    /* A dry run seals a new ticket even with --again. */
    if (option_is_set(cli, "again") && !option_is_set(cli, "dry-run")) {
        CLI_TRY(hosts_choose_again(cli, launch));
    } else {
        CLI_TRY(launch_hosts_choose(cli, launch->session, launch->bundle, launch->host_facts,
                                    &launch->hosts));
    }
    if (!host_choice_reason(launch->hosts)) {
        return EXIT_DONE;
    }
    launch->policy.health.host_traits |= 1U << TRAIT_HOST_PROFILE;
    return launch_hosts_verify(cli, launch->session, launch->bundle, launch->hosts,
                               &record->closed_members);
}

static enum exit_code begin(const struct cli *cli, struct vm_launch *launch)
{
    const struct identity *identity;
    OWN(public_key) struct public_key *cust_sign = NULL;

    if (!launch->session) {
        CLI_TRY(cli_session_open(cli, false, &launch->own_session));
    }
    launch->session = launch->session ?: launch->own_session;
    identity = session_identity(launch->session);
    if (!identity->key) {
        return report_usage(cli, "a VM is launched by a customer: give a member's address with "
                                 "--addr, not its local socket");
    }
    if (private_key_public(identity->key, &cust_sign) != STATUS_OK) {
        return report_status(cli, "use the identity's key", STATUS_CRYPTO);
    }
    CLI_TRY(launch_size_check(cli, launch->session));
    CLI_TRY(launch_pause_check(launch->session, launch->policy.max_pause_ms));
    if (option_is_set(cli, "may-suspend") && option_is_set(cli, "ephemeral")) {
        return report_usage(cli, "a suspended VM keeps its memory on a persistent disk: leave out "
                                 "--ephemeral or --may-suspend");
    }
    if (launch->has_vtpm) {
        CLI_TRY(vm_tpm_launch_check(cli, launch->session, launch->disk.lasts));
    }
    CLI_TRY(coordinator_verify(cli, launch));
    if (launch->guest.second_key &&
        view_equal(public_key_spki(launch->guest.second_key), public_key_spki(cust_sign))) {
        return report_usage(cli, "--second-key is your own key: name another one");
    }
    return image_folder_check_signature(&cli->client, &launch->image, &launch->bundle->root.id,
                                        cust_sign);
}

/* --- the ticket and the request --- */

static enum status ticket_make(struct vm_launch *launch, struct view cust_sign,
                               struct bytes *ret_ticket)
{
    OWN(bytes) struct bytes policy = {0};
    const struct scope scope = bundle_scope(launch->bundle);
    uint8_t entropy[HPKE_ENTROPY_SIZE];
    enum status status;

    if (!launch->names_restart) {
        launch->policy.may_restart = launch->disk.lasts;
    }
    TRY(launch_policy_build(&launch->policy, &policy));
    entropy_fill(entropy, sizeof entropy);
    status = ticket_seal(
        &(struct ticket_content){
            .nonce = VIEW_OF_ARRAY(launch->record.nonce),
            .key = secret_view(&launch->key),
            .policy = bytes_view(&policy),
            .cust_sign = cust_sign,
            .expiry_s = launch->record.sealed_at_s + launch->validity_s,
        },
        &scope, VIEW_OF_ARRAY(launch->bundle->endorsement.tc_kem), &launch->image.image, entropy,
        ret_ticket);
    secret_wipe(entropy, sizeof entropy);
    return status;
}

/* K_VM, as the record says. */
static enum status key_make(struct vm_launch *launch)
{
    secret_free(&launch->key);
    return vm_key_derive(secret_view(&launch->image_key), bytes_view(&launch->record.key_salt),
                         &launch->key);
}

static enum status setup_make(const struct vm_launch *launch, const struct scope *scope,
                              struct guest_setup **ret_setup)
{
    const struct guest_options *guest = &launch->guest;
    OWN(guest_setup) struct guest_setup *setup = calloc(1, sizeof *setup);
    OWN(public_key) struct public_key *cust_sign = NULL;
    OWN(secret) struct secret passphrase = {0};
    struct guest_entropy entropy;
    enum status status;

    if (!setup) {
        return STATUS_NO_MEMORY;
    }
    setup->network_count = guest->network_count;
    memcpy(setup->networks, guest->networks, sizeof setup->networks);
    memcpy(setup->allow, firewall_show(&guest->firewall).text, sizeof setup->allow);
    setup->disk_size = launch->disk.size;
    setup->disk_lasts = launch->disk.lasts;
    TRY(private_key_public(session_identity(launch->session)->key, &cust_sign));
    TRY(vm_image_key(secret_view(&launch->image_key), &passphrase));
    entropy_fill(&entropy, sizeof entropy);
    status = guest_setup_seal(setup,
                              &(struct guest_secrets){
                                  .vm = launch->record.vm,
                                  .nonce = VIEW_OF_ARRAY(launch->record.nonce),
                                  .key = secret_view(&launch->key),
                                  .image_key = secret_view(&passphrase),
                                  .boot_data = bytes_view(&guest->boot_data),
                                  .owner_count = guest->second_key ? 2 : 1,
                                  .owners = {cust_sign, guest->second_key},
                              },
                              scope, &entropy);
    secret_wipe(&entropy, sizeof entropy);
    TRY(status);
    *ret_setup = TAKE(setup);
    return STATUS_OK;
}

/* In the place of what the record had, but for its bundle and its statement. */
static enum status record_make(const struct cli *cli, struct vm_launch *launch)
{
    const struct private_key *key = session_identity(launch->session)->key;
    const struct signer signer = signer_of_key(key);
    const struct scope scope = bundle_scope(launch->bundle);
    struct launch_record *record = &launch->record;
    OWN(bytes) struct bytes ticket = {0};
    OWN(guest_setup) struct guest_setup *setup = NULL;
    const struct bytes bundle = TAKE(record->bundle), statement = TAKE(record->closed_members);
    uint8_t salt[VM_KEY_SALT_SIZE];

    launch_record_free(record);
    record->bundle = bundle;
    record->closed_members = statement;
    (void)snprintf(record->name, sizeof record->name, "%s", option_value(cli, "name"));
    record->sealed_at_s = now_s();
    entropy_fill(record->nonce, sizeof record->nonce);
    record->vm = vm_id_make(&scope.perimeter_id, private_key_spki(key),
                            VIEW_OF_ARRAY(record->nonce), &launch->image.image);
    TRY(bytes_copy(private_key_spki(key), &record->cust_sign));
    TRY(bytes_copy(bytes_view(&launch->image.manifest_bytes), &record->image_manifest));
    if (launch->has_setup) {
        entropy_fill(salt, sizeof salt);
        TRY(bytes_copy(VIEW_OF_ARRAY(salt), &record->key_salt));
    }
    TRY(key_make(launch));
    if (launch->has_setup) {
        TRY(setup_make(launch, &scope, &setup));
    }
    TRY(ticket_make(launch, private_key_spki(key), &ticket));
    return launch_request_make(
        &(struct launch_request_content){
            .name = record->name,
            .image_manifest = bytes_view(&launch->image.manifest_bytes),
            .image_signature = bytes_view(&launch->image.signature),
            .ticket = bytes_view(&ticket),
            .image_location = launch->location,
            .guest = setup,
        },
        &scope, &signer, &record->request);
}

static enum exit_code image_deliver(const struct cli *cli, struct vm_launch *launch)
{
    struct vm_spec spec = vm_spec_of_image(&launch->image.manifest);

    for (unsigned i = spec.disk_count; i-- > 0;) {
        if (disk_is_left_out(cli, spec.disks[i].name)) {
            spec.disks[i] = spec.disks[--spec.disk_count];
        }
    }
    return option_is_set(cli, "location")
               ? EXIT_DONE
               : image_delivery_arrange(launch->session, &launch->image, &spec,
                                        option_is_set(cli, "dry-run"), launch->location);
}

/* The name comes first, so that nobody waits for an upload in vain. */
static enum exit_code place_prepare(const struct cli *cli, struct vm_launch *launch)
{
    CLI_TRY(launch_name_check(cli, launch->session));
    return image_deliver(cli, launch);
}

static enum exit_code record_keep(const struct cli *cli, struct vm_launch *launch)
{
    enum status status = record_make(cli, launch);

    return status == STATUS_OK
               ? launch_record_store(&cli->client, launch->record_path, true, &launch->record)
               : report_status(cli, "seal the ticket", status);
}

/* What may have been carried out is asked again as it was, and never made anew. */
static enum exit_code record_begin(const struct cli *cli, struct vm_launch *launch)
{
    if (option_is_set(cli, "again")) {
        launch_record_free(&launch->record);
        CLI_TRY(launch_record_load(&cli->client, launch->record_path, &launch->record));
        return key_make(launch) != STATUS_OK
                   ? report_status(cli, "derive the VM's key", STATUS_NO_MEMORY)
                   : EXIT_DONE;
    }
    if (file_exists(launch->record_path)) {
        CLI_TRY(launch_record_retire(cli, launch->session, launch->record_path));
    }
    CLI_TRY(place_prepare(cli, launch));
    return record_keep(cli, launch);
}

/* *message points into *disks, which begins as zeroes. */
static enum exit_code message_make(const struct cli *cli, const struct vm_launch *launch,
                                   struct launch_disks *disks, Tccp__VmLaunch *message)
{
    tccp__vm_launch__init(message);
    message->request = protobuf_data(bytes_view(&launch->record.request));
    message->vcpu_count = launch->vcpu_count;
    message->memory_size = launch->memory_size;
    message->vtpm = launch->has_vtpm;
    message->guest_version_max = GUEST_VERSION_LATEST;
    message->node = protobuf_string(option_value(cli, "node") ?: "");
    return launch->image.manifest.second_disk_count == 0
               ? EXIT_DONE
               : launch_disks_make(cli, launch->session, &launch->record,
                                   secret_view(&launch->image_key), disks, message);
}

static enum exit_code send(const struct cli *cli, struct vm_launch *launch,
                           Tccp__AdminResponse **ret_response)
{
    OWN(launch_disks) struct launch_disks disks = {0};
    Tccp__VmLaunch message;
    enum exit_code exit_code;

    CLI_TRY(message_make(cli, launch, &disks, &message));
    exit_code = session_ask(launch->session, SESSION_CHANGE, "launch the VM",
                            ADMIN_REQUEST(vm_launch, &message), ret_response);
    /* A refusal is certain: there is no such VM, and nothing to be kept. */
    if (exit_code != EXIT_DONE && session_refusal(launch->session) != REFUSAL_NONE &&
        !option_is_set(cli, "again")) {
        (void)unlink(launch->record_path);
    }
    return exit_code;
}

/* Members of earlier releases do not know a GuestSetup, and find it malformed or too large. */
static bool is_for_age(enum refusal_code code)
{
    return code == REFUSAL_LEVEL || code == REFUSAL_NODES_TOO_OLD || code == REFUSAL_MALFORMED ||
           code == REFUSAL_TOO_LARGE;
}

/* A perimeter that is not upgraded yet runs the VM as guest version 1, where that is all that was
 * asked for. */
static enum exit_code ask(const struct cli *cli, struct vm_launch *launch,
                          Tccp__AdminResponse **ret_response)
{
    const struct refusal *refusal = session_refusal_said(launch->session);
    enum exit_code exit_code;

    session_keep_refusals(launch->session, true);
    exit_code = send(cli, launch, ret_response);
    session_keep_refusals(launch->session, false);
    if (exit_code == EXIT_DONE || session_refusal(launch->session) == REFUSAL_NONE) {
        return exit_code;
    }
    if (!health_policy_is_empty(&launch->policy.health) &&
        (is_for_age(refusal->code) || wire_cause_of(refusal) == WIRE_CAUSE_POLICY_UNKNOWN)) {
        return report_refusal_with(cli, "launch the VM", refusal,
                                   "a policy on health needs members and nodes of this release: "
                                   "ask the operator");
    }
    if (launch->image.manifest.second_disk_count > 0 && is_for_age(refusal->code)) {
        return report_refusal_with(
            cli, "launch the VM", refusal,
            "a backup with data disks needs members and nodes of this release: ask the operator");
    }
    if (!is_for_age(refusal->code) || launch->has_vtpm || option_is_set(cli, "again")) {
        return report_refusal(cli, "launch the VM", refusal);
    }
    /* In the first format, the node gets the key from which protected VMs' keys derive. */
    if (launch->host_facts.image == PROTECTION_REQUIRED) {
        return report_refusal_with(
            cli, "launch the VM", refusal,
            "a node of release 0.1 would get the key of an image that is reserved for closed "
            "hosts: seal another image, or ask the operator to upgrade");
    }
    if (launch->guest.is_asked_for || option_is_set(cli, "disk-size") || launch->vcpu_count ||
        launch->memory_size || !guest_platform_is_first(&launch->image.manifest.platform)) {
        return report_refusal_with(
            cli, "launch the VM", refusal,
            "persistent disks, networks, boot data, second keys, UEFI and CPU levels need members "
            "and nodes of this release: ask the operator");
    }
    launch->has_setup = false;
    launch->disk.lasts = false;
    CLI_TRY(record_keep(cli, launch));
    CLI_TRY(send(cli, launch, ret_response));
    note(cli,
         "warning: the perimeter is not upgraded yet: %s has no console, and its node gets "
         "the key of the whole image",
         launch->record.name);
    return EXIT_DONE;
}

/* The operator decides when hosts are upgraded, so -q does not hide this for a protected VM. Only
 * format 4 shows that the members have reached the level at which they report a rollback. */
static void format_warn(const struct cli *cli, const struct vm_launch *launch, unsigned format)
{
    struct cli loud = *cli;

    if (format >= GUEST_VERSION_INTEGRITY) {
        return;
    }
    if (launch_policy_needs_closed_hosts(&launch->policy)) {
        loud.client.quiet = false;
        note(&loud,
             "warning: %s lacks protections of release 0.4, and a rollback of the members may go "
             "unnoticed. Ask the operator to update all hosts and to raise the command level",
             launch->record.name);
    }
    if (!launch_record_disk_lasts(&launch->record)) {
        note(&loud,
             "warning: the ephemeral disk of %s may not be authenticated, because members or nodes "
             "are not upgraded yet. Use a persistent disk if changes to it must be detected",
             launch->record.name);
    }
}

/* Nobody finds out at the first stop that the disk is not what the default promises. */
static void disk_warn(const struct cli *cli, const struct vm_launch *launch)
{
    const char *cause = "the image's disk is not in the directory, so its size is not known";

    if (option_is_set(cli, "ephemeral") || launch_record_disk_lasts(&launch->record)) {
        return;
    }
    if (option_is_set(cli, "again")) {
        cause = "the original launch requested it that way";
    } else if (!launch->has_setup) {
        cause = "that needs members and nodes of this release";
    }
    note(cli,
         "warning: the disk of %s is NOT persistent, and what it writes is lost at each stop: %s",
         launch->record.name, cause);
}

static enum exit_code launched_show(const struct cli *cli, const struct vm_launch *launch,
                                    const Tccp__Done *done)
{
    static const struct column columns[] = {
        {"NAME", "name", 0},
        {"VM", "vm", 0},
        {"IMAGE", "image", COLUMN_WIDE},
        {"STATE", "state", 0},
        {"PERSISTENT", "disk_lasts", 0},
        {"AUDIT LEAF", "audit_leaf", 0},
        {"REVISION", "revision", COLUMN_WIDE},
        {"RECORD", "record", COLUMN_WIDE},
        {NULL, NULL, 0},
    };
    const struct digest image = image_manifest_digest(bytes_view(&launch->record.image_manifest));
    OWN(value) struct value *object = value_object();

    value_set_string(object, "name", launch->record.name);
    value_set_hex(object, "vm", digest_view(&launch->record.vm));
    value_set_hex(object, "image", digest_view(&image));
    value_set_string(object, "state", "launching");
    value_set_bool(object, "disk_lasts", launch_record_disk_lasts(&launch->record));
    value_set_number(object, "audit_leaf", done->leaf_index);
    value_set_number(object, "revision", done->revision);
    value_set_string(object, "record", launch->record_path);
    note(cli, "nothing is proved yet: `tccpctl vm proof get %s --wait`", launch->record_path);
    return output_object(cli, object, columns);
}

/* --- a dry run: the same ticket and request, of which nothing is kept --- */

static enum exit_code places_show(const struct cli *cli, const Tccp__LaunchPlaces *places)
{
    static const struct column columns[] = {
        {"NODES", "node_count", 0},
        {"WOULD DO", "would_do", 0},
        {"WHY NOT", "reason", 0},
        {NULL, NULL, 0},
    };
    OWN(value) struct value *list = value_list();
    enum exit_code exit_code;

    if (cli->client.subject) {
        return places->node_count > 0
                   ? EXIT_DONE
                   : report(cli, EXIT_FAILED, "`tccpctl vm launch --dry-run` lists all reasons",
                            "no node could run the VM%s%s", places->n_objections ? ": " : "",
                            places->n_objections ? places->objections[0]->reason : "");
    }
    for (size_t i = 0; i <= places->n_objections; i++) {
        const Tccp__LaunchObjection *objection = i > 0 ? places->objections[i - 1] : NULL;
        struct value *row = value_object();

        value_set_number(row, "node_count", objection ? objection->node_count : places->node_count);
        value_set_bool(row, "would_do", !objection);
        value_set_string(row, "reason", objection ? objection->reason : NULL);
        value_add(list, row);
    }
    exit_code = output_list(cli, list, columns);
    note(cli, "nothing was launched%s", places->node_count ? "" : ", and no node could run the VM");
    return exit_code == EXIT_DONE && places->node_count == 0 ? EXIT_FAILED : exit_code;
}

static enum exit_code dry_run(const struct cli *cli, struct vm_launch *launch)
{
    static const char what[] = "try the launch";
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(launch_disks) struct launch_disks disks = {0};
    Tccp__VmLaunch message;
    enum status status;

    CLI_TRY(place_prepare(cli, launch));
    status = record_make(cli, launch);
    if (status != STATUS_OK) {
        return report_status(cli, "seal the ticket", status);
    }
    CLI_TRY(message_make(cli, launch, &disks, &message));
    CLI_TRY(session_ask(launch->session, SESSION_READ, what,
                        ADMIN_REQUEST(vm_launch_check, &message), &response));
    return places_show(cli, response->launch_places);
}

static enum exit_code launch_run(struct cli *cli, struct client_session *session, bool is_backup)
{
    OWN(vm_launch)
    struct vm_launch launch = {.has_setup = true, .session = session};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(bytes) struct bytes proof = {0};

    CLI_TRY(prepare(cli, is_backup, &launch));
    CLI_TRY(begin(cli, &launch));
    CLI_TRY(launch_hosts_announce(cli, launch.session, launch.hosts));
    if (option_is_set(cli, "dry-run")) {
        return dry_run(cli, &launch);
    }
    /* This outlasts a failure, which the operator can cause in the hope of a careless retry. */
    if (launch_policy_needs_closed_hosts(&launch.policy)) {
        image_protection_store(&cli->client, &launch.image, option_value(cli, "key-file"),
                               secret_view(&launch.image_key));
    }
    CLI_TRY(record_begin(cli, &launch));
    CLI_TRY(ask(cli, &launch, &response));
    disk_warn(cli, &launch);
    if (launch.has_setup) {
        format_warn(cli, &launch, response->done->guest_version);
    }
    if (launch.has_setup && !guest_format_has(response->done->guest_version, FEATURE_DISPLAY) &&
        launch.image.manifest.kernel.size == 0) {
        note(cli,
             "warning: %s has no display device, because members or nodes are not upgraded yet. "
             "Some images, such as Debian 13, do not boot without one",
             launch.record.name);
    }
    if (!option_is_set(cli, "wait")) {
        return launched_show(cli, &launch, response->done);
    }
    vm_wait_patiently(launch.session);
    CLI_TRY(proof_ask(launch.session, &launch.record, true, &proof));
    struct verified_proof verified;

    CLI_TRY(proof_accept(launch.session, launch.record_path, &launch.record,
                         secret_view(&launch.key), bytes_view(&proof), profile_demand_of(cli),
                         &verified));
    return proof_show(cli, &verified);
}

enum exit_code vm_launch_run(struct cli *cli)
{
    return launch_run(cli, NULL, false);
}

enum exit_code vm_launch_backup(struct cli *cli, struct client_session *session)
{
    return launch_run(cli, session, true);
}

enum exit_code vm_launch_foresee(const struct cli *cli, struct client_session *session,
                                 const struct backup_settings *former, uint64_t disk_size)
{
    OWN(vm_launch) struct vm_launch launch = {.session = session};

    CLI_TRY(options_read(cli, former, &launch));
    CLI_TRY(disk_options_read(cli, disk_size, &launch.disk));
    CLI_TRY(launch_size_check(cli, session));
    if (launch.has_vtpm) {
        CLI_TRY(vm_tpm_launch_check(cli, session, launch.disk.lasts));
    }
    CLI_TRY(coordinator_verify(cli, &launch));
    return launch_name_check(cli, session);
}

/* clang-format off */
#define NO_NETWORK_OPTION                                                                          \
    {"no-network", 0, NULL, "give the VM no NIC, even if the exported VM had one"}
#define NO_VTPM_OPTION                                                                             \
    {"no-vtpm", 0, NULL, "give the VM no vTPM (default: a new one, if the exported VM had one)"}
/* clang-format on */

const struct option_spec vm_launch_options[] = {
    NAME_OPTION, LAUNCH_OPTIONS, DRY_RUN_OPTION, AGAIN_OPTION, KEY_FILE_OPTION, OPTIONS_END,
};
const struct option_spec vm_import_options[] = {
    NAME_OPTION,    LAUNCH_OPTIONS, NO_NETWORK_OPTION, NO_VTPM_OPTION,
    DRY_RUN_OPTION, AGAIN_OPTION,   KEY_FILE_OPTION,   OPTIONS_END,
};
const struct option_spec vm_copy_options[] = {
    {"out", 0, "DIR",
     "the directory to create; without an image store, nodes must be able to read it (default: "
     "./NEW-NAME)"},
    EXPORT_OPTIONS,
    LAUNCH_OPTIONS,
    NO_NETWORK_OPTION,
    NO_VTPM_OPTION,
    OPTIONS_END,
};
