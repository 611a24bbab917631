#include "cli/ec2/commands.h"

#include "cli/ec2/model/team.h"
#include "cli/ec2/service/account.h"
#include "cli/ec2/service/owners.h"
#include "cli/ec2/service/team_keys.h"

#include "lib/client/base/key_file.h"

#include <stdio.h>

enum exit_code ec2_error_report(const struct ec2_site *site, const struct ec2_error *error)
{
    return report(&site->cli, ec2_error_is_transient(error) ? EXIT_NOT_READY : EXIT_FAILED, "",
                  "%s", error->message);
}

static void members_print(const Tccp__Ec2Records *records, const struct ec2_team_keys *keys,
                          const char *indentation)
{
    for (size_t i = 0; i < records->n_members; i++) {
        const struct digest key_id = sha256(protobuf_view(records->members[i]));
        const char *path = ec2_team_key_path(keys, &key_id);

        (void)printf("%s%s  %s%s\n", indentation, hex_digest(&key_id).text, path ?: "-",
                     digest_equal(&key_id, &keys->site->key_id) ? " (you)" : "");
    }
}

/* --- team --- */

/* A former member is known until it has lost all VMs and disks, so a removal can be repeated. */
static bool is_known(const Tccp__Ec2Records *records, const struct digest *key_id)
{
    const struct hex_short word = hex_short(digest_view(key_id));
    bool is_found = ec2_member_key(records, word.text).size > 0;

    for (size_t i = 0; !is_found && i < records->n_records; i++) {
        is_found =
            ec2_strings_have(records->records[i]->n_owners, records->records[i]->owners, word.text);
    }
    return is_found;
}

static enum status members_change(struct ec2_cloud *cloud, const struct ec2_options *options)
{
    const struct ec2_site *site = cloud->site;
    const struct client_context *client = &ec2_cloud_cli(cloud)->client;
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(site->store);
    OWN(ec2_team_keys) struct ec2_team_keys keys = {0};

    TRY(ec2_cloud_check(cloud, ec2_team_keys_load(site, client, &keys)));
    for (size_t i = 0; i < site->leaving_count; i++) {
        if (!is_known(change.former, &site->leaving[i])) {
            return ec2_fail(cloud->error, EC2_INVALID,
                            "%s is not a member of the account of the key %s. Check --account.",
                            options->keys[i], hex_short(digest_view(&site->founder)).text);
        }
        ec2_member_dismiss(change.records, &site->leaving[i]);
    }
    for (size_t i = 0; options->command == EC2_COMMAND_ADD && i < options->key_count; i++) {
        OWN(public_key) struct public_key *key = NULL;
        struct digest key_id;

        TRY(ec2_doubt_check(change.records, "add a member", cloud->error));
        TRY(ec2_cloud_check(cloud, public_key_load(client, options->keys[i], &key)));
        key_id = public_key_id(key);
        if (!ec2_team_keys_have(&keys, &key_id)) {
            return ec2_fail(cloud->error, EC2_INVALID,
                            "Each endpoint has to trust each member. Put %s into a directory as "
                            "NAME.pub, and name that directory with --team.",
                            options->keys[i]);
        }
        ec2_member_add(change.records, public_key_spki(key));
    }
    if (change.records->n_members > EC2_MEMBER_COUNT_MAX) {
        return ec2_fail(cloud->error, EC2_INVALID, "An account can have %d members.",
                        EC2_MEMBER_COUNT_MAX);
    }
    return ec2_change_commit(&change, cloud, EC2_BY_USER);
}

static enum status record_update(struct ec2_cloud *cloud, const Tccp__Ec2Records *records,
                                 const Tccp__Ec2Record *record)
{
    const Tccp__LastingDisk *disk;
    const Tccp__VmStatus *vm;

    if ((enum ec2_kind)record->kind_case == EC2_INSTANCE && !record->instance->terminates) {
        vm = ec2_cloud_vm(cloud, record);
        if (vm) {
            return vm_is_in(vm, WIRE_VM_DELETED) ? STATUS_OK
                                                 : ec2_vm_owners_update(cloud, records, record, vm);
        }
        if (record->instance->vm.len == 0 && ec2_member_key(records, record->creator).size == 0) {
            (void)fprintf(stderr,
                          "tccp-ec2: the former member %s was launching %s, and keeps its VM if "
                          "there is one. Terminate the instance.\n",
                          record->creator, record->id);
        }
        return record->instance->vm.len == 0
                   ? STATUS_OK
                   : ec2_fail(cloud->error, "IncorrectState", "Its VM is not listed to you.");
    }
    if ((enum ec2_kind)record->kind_case != EC2_VOLUME || record->volume->is_boot ||
        !record->volume->was_created) {
        return STATUS_OK;
    }
    disk = ec2_cloud_disk(cloud, records, record->id);
    return disk ? ec2_disk_owners_update(cloud, records, record, disk)
                : ec2_fail(cloud->error, "IncorrectState", "Its disk is not listed to you.");
}

/* One failure must not leave a former member with all the other VMs. */
static enum status owners_update(struct ec2_cloud *cloud)
{
    OWN(ec2_snapshot) struct ec2_snapshot *snapshot = ec2_snapshot_take(cloud->site->store);
    const Tccp__Ec2Records *records = snapshot->records;
    size_t failure_count = 0;

    TRY(ec2_cloud_list_vms(cloud, NULL));
    TRY(ec2_cloud_list_disks(cloud));
    for (size_t i = 0; i < records->n_records; i++) {
        const Tccp__Ec2Record *record = records->records[i];

        if (ec2_owners_differ(records, record) &&
            record_update(cloud, records, record) != STATUS_OK) {
            (void)fprintf(stderr, "tccp-ec2: %s keeps its owners: %s\n", record->id,
                          cloud->error->message);
            *cloud->error = (struct ec2_error){.code = ""};
            failure_count++;
        }
    }
    return failure_count == 0 ? STATUS_OK
                              : ec2_fail(cloud->error, "IncorrectState",
                                         "The members have changed, but not all owners. Any "
                                         "member can repeat this command.");
}

static enum status team_change(struct ec2_cloud *cloud, const struct ec2_options *options)
{
    enum status status = members_change(cloud, options);

    while (ec2_error_take_conflict(cloud->error)) {
        TRY(ec2_account_refresh(cloud));
        status = members_change(cloud, options);
    }
    TRY(status);
    if (options->command == EC2_COMMAND_REMOVE) {
        (void)fprintf(stderr, "A former member still knows the keys of the present instances and "
                              "volumes. Replace those that hold secrets, and the member's key "
                              "pairs. Delete the member's file from each copy of --team.\n");
    }
    return owners_update(cloud);
}

static enum exit_code leaving_read(struct ec2_site *site, const struct ec2_options *options)
{
    for (size_t i = 0; options->command == EC2_COMMAND_REMOVE && i < options->key_count; i++) {
        struct digest *key_id = &site->leaving[site->leaving_count++];

        CLI_TRY(ec2_key_id_read(site, options->keys[i], key_id));
        /* The others would refuse records whose signer they have stopped trusting. */
        if (digest_equal(key_id, &site->key_id)) {
            return report_usage(&site->cli, "%s is your own key: ask another member to remove it",
                                options->keys[i]);
        }
    }
    return EXIT_DONE;
}

/* --- confirm --- */

static void record_print(const Tccp__Ec2Records *records, const Tccp__Ec2Record *record)
{
    const enum ec2_kind kind = (enum ec2_kind)record->kind_case;

    if (kind == EC2_INSTANCE && !record->instance->terminates) {
        (void)printf("  instance %s%s, in", record->id,
                     record->instance->vm.len == 0 ? " (will be launched)" : "");
        for (size_t i = 0; i < record->instance->n_group_ids; i++) {
            (void)printf(" %s", record->instance->group_ids[i]);
        }
        (void)printf("\n");
    } else if (kind == EC2_KEY_PAIR) {
        (void)printf("  key pair %s: SHA256:%s\n", record->key_pair->name,
                     record->key_pair->fingerprint);
    } else if (kind == EC2_RULE && !record->rule->is_egress) {
        const Tccp__Ec2Rule *rule = record->rule;
        const Tccp__Ec2Record *group = ec2_record_find(records, EC2_GROUP, rule->group_id);

        (void)printf("  rule %s: %s (%s) admits %s%s from %s%s\n", record->id, rule->group_id,
                     group ? group->group->name : "deleted",
                     strcmp(rule->protocol, "-1") == 0 ? "everything" : rule->protocol,
                     rule->to_port > 0 ? phrase_of("/%d-%d", rule->from_port, rule->to_port).text
                                       : "",
                     rule->cidr, rule->source_group_id);
    }
}

/* The commit fails if anything has changed since the records were shown. */
static enum exit_code records_confirm(struct ec2_cloud *cloud, const struct ec2_team_keys *keys)
{
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(cloud->site->store);
    const Tccp__Ec2Records *records = change.records;

    if (!records->is_in_doubt) {
        (void)printf("The account of the key %s needs no confirmation. --account names another.\n",
                     hex_short(digest_view(&cloud->site->founder)).text);
        return EXIT_DONE;
    }
    (void)printf("These records may lack recent changes. An endpoint that has seen later ones "
                 "restores them,\nso start your teammates' endpoints first. Revoke or delete "
                 "what is outdated, before you confirm.\n\n");
    members_print(records, keys, "  member ");
    for (size_t i = 0; i < records->n_records; i++) {
        record_print(records, records->records[i]);
    }
    (void)fflush(stdout);
    CLI_TRY(confirm(&cloud->site->cli, "Open these ports, and use these keys"));
    ec2_history_confirm(change.records, now_s());
    session_begin_anew(cloud->session);
    if (ec2_change_commit(&change, cloud, EC2_BY_USER) != STATUS_OK) {
        return ec2_error_report(cloud->site, cloud->error);
    }
    (void)printf("\nThe records are confirmed.\n");
    return EXIT_DONE;
}

static enum status sharing_check(const struct ec2_site *site, struct ec2_error *error)
{
    OWN(ec2_snapshot) struct ec2_snapshot *snapshot = ec2_snapshot_take(site->store);

    return snapshot->records->founder.len > 0
               ? STATUS_OK
               : ec2_fail(error, "IncorrectState",
                          "Only this state file has the account's records. Sharing them needs "
                          "command level 9, and records of less than 896 KiB.");
}

enum exit_code ec2_command_run(struct ec2_site *site, const struct ec2_options *options)
{
    struct ec2_error error = {.code = ""};
    OWN(ec2_cloud) struct ec2_cloud cloud = {.site = site, .error = &error};
    OWN(ec2_snapshot) struct ec2_snapshot *snapshot = NULL;
    OWN(ec2_team_keys) struct ec2_team_keys keys = {0};

    CLI_TRY(leaving_read(site, options));
    CLI_TRY(ec2_team_keys_load(site, &site->cli.client, &keys));
    if (ec2_account_refresh(&cloud) != STATUS_OK) {
        return ec2_error_report(site, &error);
    }
    if (options->command == EC2_COMMAND_CONFIRM) {
        return records_confirm(&cloud, &keys);
    }
    if (sharing_check(site, &error) != STATUS_OK ||
        (options->command != EC2_COMMAND_LIST && team_change(&cloud, options) != STATUS_OK)) {
        return ec2_error_report(site, &error);
    }
    snapshot = ec2_snapshot_take(site->store);
    members_print(snapshot->records, &keys, "");
    return EXIT_DONE;
}
