#include "lib/protocol/vm/guest_setup.h"

#include "lib/base/message.h"
#include "lib/protocol/image/image_manifest.h"
#include "lib/protocol/types/disk_state.h"
#include "lib/protocol/vm/boot_data.h"
#include "lib/protocol/vm/guest_setup_message.h"
#include "lib/protocol/vm/launch_policy.h"
#include "lib/protocol/vm/vm_keys.h"
#include "lib/protocol/wire/sealing.h"

#include <stdlib.h>
#include <string.h>

enum { ENVELOPE_SIZE_MAX = HPKE_OVERHEAD + VM_SECRET_HEADER_SIZE };

void guest_setup_free(struct guest_setup *setup)
{
    if (!setup) {
        return;
    }
    for (unsigned i = 0; i < GUEST_OWNER_COUNT_MAX; i++) {
        bytes_free(&setup->owners[i].key);
        bytes_free(&setup->owners[i].envelope);
    }
    bytes_free(&setup->image_key);
    bytes_free(&setup->boot_data);
    bytes_free(&setup->share.service);
    bytes_free(&setup->share.envelope);
    bytes_free(&setup->share.policy);
    free(setup);
}

/* --- what is sealed --- */

enum status guest_setup_open(const struct guest_setup *setup, const struct scope *scope,
                             const struct digest *vm, const struct private_key *owner,
                             struct vm_secret *ret_secret, struct refusal *refusal)
{
    OWN(secret) struct secret plaintext = {0};
    OWN(bytes) struct bytes info = {0};

    TRY(sealing_info(SEALING_OWNER, scope, &info));
    for (unsigned i = 0; i < setup->owner_count; i++) {
        if (!view_equal(bytes_view(&setup->owners[i].key), private_key_spki(owner))) {
            continue;
        }
        if (hpke_open_by_identity(owner, bytes_view(&info), digest_view(vm),
                                  bytes_view(&setup->owners[i].envelope),
                                  &plaintext) != STATUS_OK ||
            vm_secret_parse(&plaintext, ret_secret) != STATUS_OK) {
            return refuse(refusal, REFUSAL_TICKET,
                          "the owner's copy of the VM's key does not open");
        }
        return STATUS_OK;
    }
    return refuse(refusal, REFUSAL_NOT_AUTHORIZED, "this key is not one of the VM's owners");
}

enum status guest_setup_check_key(const struct guest_setup *setup, const struct digest *vm,
                                  struct view key)
{
    OWN(secret) struct secret passphrase = {0};

    return vm_box_open_secret(key, BOX_IMAGE_KEY, vm, bytes_view(&setup->image_key), &passphrase);
}

/* --- the message --- */

static bool owner_is_good(const Tccp__Owner *owner)
{
    OWN(public_key) struct public_key *key = NULL;

    return owner->envelope.len > 0 && owner->envelope.len <= ENVELOPE_SIZE_MAX &&
           public_key_parse(protobuf_view(owner->key), &key) == STATUS_OK;
}

static bool owners_are_good(const Tccp__GuestSetup *message)
{
    Tccp__Owner *const *owners = message->owners;

    return (message->n_owners == 1 && owner_is_good(owners[0])) ||
           (message->n_owners == 2 && owner_is_good(owners[0]) && owner_is_good(owners[1]) &&
            !view_equal(protobuf_view(owners[0]->key), protobuf_view(owners[1]->key)));
}

static bool share_is_good(const Tccp__KeyShare *share)
{
    const Tccp__Owner service = {.key = share->service, .envelope = share->envelope};
    struct launch_policy policy;

    return owner_is_good(&service) &&
           launch_policy_parse(protobuf_view(share->policy), &policy, NULL) == STATUS_OK &&
           launch_policy_needs_closed_hosts(&policy);
}

static struct vm_machine machine_of(const Tccp__GuestSetup *message)
{
    return (struct vm_machine){.options = message->machine_options,
                               .vcpu_count = message->vcpu_count,
                               .memory_size = message->memory_size};
}

static bool machine_is_good(struct vm_machine machine)
{
    return vm_machine_is_signed(&machine)
               ? (machine.options & ~guest_format_options(GUEST_VERSION_LATEST)) == 0
               : !machine.options && !machine.vcpu_count && !machine.memory_size;
}

/* The field that is wrong, or NULL. */
static const char *find_fault(const Tccp__GuestSetup *message)
{
    struct firewall firewall;

    if (!owners_are_good(message)) {
        return "owners";
    }
    if (message->image_key.len != VM_PASSPHRASE_SIZE + VM_BOX_OVERHEAD) {
        return "image_key";
    }
    if (message->boot_data.len <= VM_BOX_OVERHEAD ||
        message->boot_data.len > BOOT_DATA_SIZE_MAX + VM_BOX_OVERHEAD) {
        return "boot_data";
    }
    for (size_t i = 0; i < message->n_networks; i++) {
        if (i == GUEST_CARD_COUNT_MAX || !typed_is_valid(TYPED_NAME, message->networks[i], NULL)) {
            return "networks";
        }
    }
    if (firewall_parse(message->allow, &firewall, NULL) != STATUS_OK ||
        strcmp(firewall_show(&firewall).text, message->allow) != 0) {
        return "allow";
    }
    if (message->disk_size > IMAGE_BLOB_SIZE_MAX ||
        (message->disk_lasts && !disk_size_is_good(message->disk_size))) {
        return "disk_size";
    }
    if (message->share && !share_is_good(message->share)) {
        return "share";
    }
    return machine_is_good(machine_of(message)) ? NULL : "machine_options";
}

enum status guest_setup_of_message(const Tccp__GuestSetup *message, struct guest_setup **ret_setup,
                                   struct refusal *refusal)
{
    OWN(guest_setup) struct guest_setup *setup = NULL;
    const char *wrong = find_fault(message);

    if (wrong) {
        return refuse(refusal, REFUSAL_MALFORMED, "launch request: %s", wrong);
    }
    setup = calloc(1, sizeof *setup);
    if (!setup) {
        return STATUS_NO_MEMORY;
    }
    for (; setup->owner_count < message->n_owners; setup->owner_count++) {
        const Tccp__Owner *from = message->owners[setup->owner_count];
        struct guest_owner *owner = &setup->owners[setup->owner_count];

        TRY(bytes_copy(protobuf_view(from->key), &owner->key));
        TRY(bytes_copy(protobuf_view(from->envelope), &owner->envelope));
    }
    for (; setup->network_count < message->n_networks; setup->network_count++) {
        strcpy(setup->networks[setup->network_count], message->networks[setup->network_count]);
    }
    TRY(bytes_copy(protobuf_view(message->image_key), &setup->image_key));
    TRY(bytes_copy(protobuf_view(message->boot_data), &setup->boot_data));
    if (message->share) {
        TRY(bytes_copy(protobuf_view(message->share->service), &setup->share.service));
        TRY(bytes_copy(protobuf_view(message->share->envelope), &setup->share.envelope));
        TRY(bytes_copy(protobuf_view(message->share->policy), &setup->share.policy));
    }
    strcpy(setup->allow, message->allow);
    setup->disk_size = message->disk_size;
    setup->disk_lasts = message->disk_lasts;
    setup->machine = machine_of(message);
    *ret_setup = TAKE(setup);
    return STATUS_OK;
}
