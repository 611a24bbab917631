#include "cli/ec2/service/cloud.h"

#include "cli/ec2/model/team.h"

#include "lib/client/disk/disk_find.h"
#include "lib/settings/user_key.h"

#include <stdlib.h>
#include <uv.h>

enum { BUSY_PAUSE_MS = 100, BUSY_ATTEMPT_COUNT_MAX = 100 };

void ec2_cloud_close(struct ec2_cloud *cloud)
{
    admin_response_cleanup(&cloud->vms);
    admin_response_cleanup(&cloud->disks);
    admin_response_cleanup(&cloud->networks);
    client_session_cleanup(&cloud->session);
}

const struct cli *ec2_cloud_cli(struct ec2_cloud *cloud)
{
    if (!cloud->cli.client.failure) {
        cloud->cli = cloud->site->cli;
        cloud->cli.client.failure = &cloud->failure;
    }
    return &cloud->cli;
}

static enum status failure_report(struct ec2_cloud *cloud, const char *code)
{
    const struct client_failure failure = TAKE(cloud->failure);

    return ec2_fail(cloud->error, code, "%s%s%s",
                    *failure.text ? failure.text : "the coordinator is not ready",
                    *failure.hint ? "; " : "", failure.hint);
}

enum status ec2_cloud_check(struct ec2_cloud *cloud, enum exit_code result)
{
    static const struct {
        enum refusal_code refusal;
        const char *code;
    } codes[] = {
        {REFUSAL_NO_PLACEMENT, "InsufficientInstanceCapacity"},
        {REFUSAL_NO_ROOM, "InsufficientInstanceCapacity"},
        {REFUSAL_QUOTA, "ResourceLimitExceeded"},
        {REFUSAL_LIMIT, "ResourceLimitExceeded"},
        {REFUSAL_NETWORK_FULL, "InsufficientFreeAddressesInSubnet"},
        {REFUSAL_WRONG_STATE, "IncorrectState"},
        {REFUSAL_NOT_AUTHORIZED, "UnauthorizedOperation"},
        {REFUSAL_RATE, EC2_UNAVAILABLE},
        {REFUSAL_MEMBERS_FULL, EC2_UNAVAILABLE},
        {REFUSAL_STALE_VERSION, EC2_UNAVAILABLE},
        {REFUSAL_OUT_OF_ORDER, EC2_UNAVAILABLE},
    };
    const enum refusal_code refusal = refusal_of_name(cloud->failure.code ?: "");

    if (result == EXIT_DONE) {
        return STATUS_OK;
    }
    if (refusal == REFUSAL_OUT_OF_ORDER && !*cloud->error->code) {
        cloud->error->is_conflict = true;
    }
    for (size_t i = 0; i < ARRAY_SIZE(codes); i++) {
        if (codes[i].refusal == refusal) {
            return failure_report(cloud, codes[i].code);
        }
    }
    return failure_report(cloud, result == EXIT_NOT_READY || result == EXIT_TIMED_OUT
                                     ? EC2_UNAVAILABLE
                                     : "OperationNotPermitted");
}

enum status ec2_cloud_check_read(struct ec2_cloud *cloud, enum exit_code result)
{
    return result == EXIT_DONE ? STATUS_OK : failure_report(cloud, EC2_UNAVAILABLE);
}

static enum exit_code session_prepare(struct ec2_cloud *cloud)
{
    struct user_settings settings = cloud->site->settings;
    struct session_config config = {.relay = NULL};

    if (cloud->session) {
        session_set_timeout(cloud->session, 0);
        return EXIT_DONE;
    }
    settings.client = &ec2_cloud_cli(cloud)->client;
    CLIENT_TRY(user_addresses(&settings, &config.addresses));
    CLIENT_TRY(user_credentials_load(&settings, false, &config));
    return client_session_open(settings.client, &config, &cloud->session);
}

enum status ec2_cloud_connect(struct ec2_cloud *cloud)
{
    return ec2_cloud_check_read(cloud, session_prepare(cloud));
}

enum status ec2_cloud_ask_first(struct ec2_cloud *cloud, const char *what,
                                Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response)
{
    for (unsigned attempt = 1;; attempt++) {
        enum exit_code result;

        TRY(ec2_cloud_connect(cloud));
        result = session_ask_if_known(cloud->session, what, request, ret_response);
        if (result == EXIT_DONE || session_refusal(cloud->session) != REFUSAL_LIMIT ||
            attempt == BUSY_ATTEMPT_COUNT_MAX) {
            return ec2_cloud_check_read(cloud, result);
        }
        admin_response_cleanup(ret_response);
        *ret_response = NULL;
        client_session_close(TAKE(cloud->session));
        cloud->failure = (struct client_failure){.code = NULL};
        uv_sleep(BUSY_PAUSE_MS);
    }
}

static enum status list_prepare(struct ec2_cloud *cloud, Tccp__AdminResponse **list)
{
    admin_response_cleanup(list);
    *list = NULL;
    return ec2_cloud_connect(cloud);
}

static const Tccp__VmStatus *vm_at(const void *item)
{
    return *(Tccp__VmStatus *const *)item;
}

static int vm_compare(const void *one, const void *other)
{
    return view_compare(protobuf_view(vm_at(one)->vm), protobuf_view(vm_at(other)->vm));
}

enum status ec2_cloud_list_vms(struct ec2_cloud *cloud, const Tccp__Ec2Record *instance)
{
    const struct hex_digest id =
        ec2_cloud_word(instance ? instance->instance->vm : (ProtobufCBinaryData){0});
    const char *word = instance && !*id.text ? instance->id : id.text;

    TRY(list_prepare(cloud, &cloud->vms));
    TRY(ec2_cloud_check_read(cloud, vms_ask_about(cloud->session, word, false, &cloud->vms)));
    if (cloud->vms->vms->n_vms > 0) {
        qsort(cloud->vms->vms->vms, cloud->vms->vms->n_vms, sizeof(Tccp__VmStatus *), vm_compare);
    }
    return STATUS_OK;
}

enum status ec2_cloud_list_disks(struct ec2_cloud *cloud)
{
    TRY(list_prepare(cloud, &cloud->disks));
    return ec2_cloud_check_read(cloud, disks_ask(cloud->session, "", &cloud->disks));
}

enum status ec2_cloud_list_networks(struct ec2_cloud *cloud)
{
    TRY(list_prepare(cloud, &cloud->networks));
    return ec2_cloud_check_read(cloud,
                                session_ask(cloud->session, SESSION_READ, "list the networks",
                                            ADMIN_EMPTY(networks_list), &cloud->networks));
}

const Tccp__VmStatus *ec2_cloud_vm(const struct ec2_cloud *cloud, const Tccp__Ec2Record *instance)
{
    const Tccp__VmsReply *vms = cloud->vms->vms;
    const Tccp__VmStatus wanted = {.vm = instance->instance->vm}, *key = &wanted;
    const void *found =
        wanted.vm.len == 0 || vms->n_vms == 0
            ? NULL
            : bsearch(&key, vms->vms, vms->n_vms, sizeof(Tccp__VmStatus *), vm_compare);

    return found ? vm_at(found) : NULL;
}

bool ec2_cloud_is_own(const struct ec2_cloud *cloud, ProtobufCBinaryData first_owner)
{
    const struct digest caller = session_caller(cloud->session);

    return view_equal(protobuf_view(first_owner), digest_view(&caller));
}

const Tccp__VmStatus *ec2_cloud_candidate(const struct ec2_cloud *cloud,
                                          const Tccp__Ec2Record *instance)
{
    const Tccp__VmStatus *found = ec2_cloud_vm(cloud, instance);

    for (size_t i = 0; instance->instance->vm.len == 0 && i < cloud->vms->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = cloud->vms->vms->vms[i];

        if (strcmp(vm->name, instance->id) == 0 && ec2_cloud_is_own(cloud, vm->customer) &&
            (!found || vm_is_in(found, WIRE_VM_DELETED))) {
            found = vm;
        }
    }
    return found;
}

static bool is_members(const Tccp__Ec2Records *records, ProtobufCBinaryData first_owner)
{
    const struct view key = ec2_member_key(records, hex_short(protobuf_view(first_owner)).text);
    const struct digest key_id = sha256(key);

    return key.size > 0 && view_equal(digest_view(&key_id), protobuf_view(first_owner));
}

const Tccp__LastingDisk *ec2_cloud_disk(const struct ec2_cloud *cloud,
                                        const Tccp__Ec2Records *records, const char *volume_id)
{
    const Tccp__Ec2Record *record = ec2_record_find(records, EC2_VOLUME, volume_id);
    const struct view id = record ? protobuf_view(record->volume->disk) : (struct view){0};
    const struct ec2_id name = ec2_disk_name(volume_id);

    for (size_t i = 0; i < cloud->disks->disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = cloud->disks->disks->disks[i];

        if (strcmp(disk->name, name.text) == 0 && !disk->removed &&
            (id.size > 0 ? view_equal(id, protobuf_view(disk->id))
                         : is_members(records, disk->customer))) {
            return disk;
        }
    }
    return NULL;
}

struct hex_digest ec2_cloud_word(ProtobufCBinaryData id)
{
    struct digest digest;

    return digest_of_view(protobuf_view(id), &digest) == STATUS_OK ? hex_digest(&digest)
                                                                   : (struct hex_digest){""};
}

enum status ec2_cloud_open_vm(struct ec2_cloud *cloud, const Tccp__VmStatus *vm,
                              struct owned_vm *owned)
{
    struct digest id = {{0}};

    /* A malformed id stays zero, which finds no VM. */
    (void)!digest_of_view(protobuf_view(vm->vm), &id);
    return ec2_cloud_check(cloud, vm_owner_open_by_id(cloud->session, &id, owned));
}
