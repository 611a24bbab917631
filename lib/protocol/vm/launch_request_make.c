/* The client's side of launch_request.h and guest_setup.h. */
#include "lib/protocol/vm/launch_request.h"

#include "lib/base/message.h"
#include "lib/protocol/vm/boot_data.h"
#include "lib/protocol/vm/guest_setup_message.h"
#include "lib/protocol/wire/sealing.h"

static enum status box_make(const struct guest_secrets *secrets, enum vm_box kind,
                            const uint8_t nonce[AEAD_NONCE_SIZE], struct view plaintext,
                            struct bytes *ret_box)
{
    OWN(secret) struct secret box_key = {0};

    TRY(vm_box_key(secrets->key, kind, &secrets->vm, &box_key));
    return vm_box_seal(secret_view(&box_key), nonce, plaintext, ret_box);
}

enum status guest_setup_seal(struct guest_setup *setup, const struct guest_secrets *secrets,
                             const struct scope *scope, const struct guest_entropy *entropy)
{
    OWN(vm_secret) struct vm_secret secret = {.plaintext = {0}};
    OWN(bytes) struct bytes info = {0};

    ASSERT(setup->owner_count == 0 && secrets->owner_count <= GUEST_OWNER_COUNT_MAX);
    TRY(vm_secret_make(secrets->nonce, secrets->key, (struct view){0}, &secret));
    TRY(sealing_info(SEALING_OWNER, scope, &info));
    for (unsigned i = 0; i < secrets->owner_count; i++) {
        TRY(bytes_copy(public_key_spki(secrets->owners[i]), &setup->owners[i].key));
        TRY(hpke_seal_to_identity(secrets->owners[i], bytes_view(&info), digest_view(&secrets->vm),
                                  secret_view(&secret.plaintext), entropy->envelopes[i],
                                  &setup->owners[i].envelope));
    }
    setup->owner_count = secrets->owner_count;
    TRY(box_make(secrets, BOX_IMAGE_KEY, entropy->image_key, secrets->image_key,
                 &setup->image_key));
    return box_make(secrets, BOX_BOOT_DATA, entropy->boot_data, secrets->boot_data,
                    &setup->boot_data);
}

Tccp__GuestSetup *guest_setup_to_message(const struct guest_setup *setup,
                                         struct guest_setup_message *room)
{
    Tccp__GuestSetup *message = &room->message;

    ASSERT(setup->owner_count <= GUEST_OWNER_COUNT_MAX &&
           setup->network_count <= GUEST_CARD_COUNT_MAX);
    tccp__guest_setup__init(message);
    for (unsigned i = 0; i < setup->owner_count; i++) {
        tccp__owner__init(&room->owners[i]);
        room->owners[i].key = protobuf_data(bytes_view(&setup->owners[i].key));
        room->owners[i].envelope = protobuf_data(bytes_view(&setup->owners[i].envelope));
        room->owner_pointers[i] = &room->owners[i];
    }
    for (unsigned i = 0; i < setup->network_count; i++) {
        room->networks[i] = protobuf_string(setup->networks[i]);
    }
    message->owners = room->owner_pointers;
    message->n_owners = setup->owner_count;
    message->image_key = protobuf_data(bytes_view(&setup->image_key));
    message->boot_data = protobuf_data(bytes_view(&setup->boot_data));
    message->networks = room->networks;
    message->n_networks = setup->network_count;
    message->allow = protobuf_string(setup->allow);
    message->disk_size = setup->disk_size;
    message->disk_lasts = setup->disk_lasts;
    message->machine_options = setup->machine.options;
    message->vcpu_count = setup->machine.vcpu_count;
    message->memory_size = setup->machine.memory_size;
    if (guest_setup_has_share(setup)) {
        tccp__key_share__init(&room->share);
        room->share.service = protobuf_data(bytes_view(&setup->share.service));
        room->share.envelope = protobuf_data(bytes_view(&setup->share.envelope));
        room->share.policy = protobuf_data(bytes_view(&setup->share.policy));
        message->share = &room->share;
    }
    return message;
}

enum status launch_request_make(const struct launch_request_content *content,
                                const struct scope *scope, const struct signer *cust_sign,
                                struct bytes *ret_request)
{
    Tccp__LaunchRequest message;
    struct guest_setup_message guest;
    OWN(bytes) struct bytes document = {0};
    OWN(bytes) struct bytes bytes = {0};
    OWN(launch_request) struct launch_request again = {.name = ""};

    tccp__launch_request__init(&message);
    message.name = protobuf_string(content->name);
    message.image_manifest = protobuf_data(content->image_manifest);
    message.image_signature = protobuf_data(content->image_signature);
    message.ticket = protobuf_data(content->ticket);
    message.image_location = protobuf_string(content->image_location);
    message.guest = content->guest ? guest_setup_to_message(content->guest, &guest) : NULL;
    TRY(protobuf_pack(&message.base, REQUEST_SIZE_MAX, &document));
    TRY(signed_message_make(SIGNED_LAUNCH_REQUEST, scope, bytes_view(&document), cust_sign,
                            &bytes));
    if (launch_request_parse(bytes_view(&bytes), &again, NULL) != STATUS_OK) {
        return STATUS_MALFORMED;
    }
    *ret_request = TAKE(bytes);
    return STATUS_OK;
}
