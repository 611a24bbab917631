#include "lib/protocol/order/launch_order.h"

#include "lib/base/cpu_description.h"
#include "lib/base/message.h"
#include "lib/protocol/disk/second_disk_message.h"
#include "lib/protocol/share/share_keys.h"
#include "lib/protocol/wire/sealing.h"

#include "proto/vm.pb-c.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { ORDER_HEADER_SIZE_MAX = 512, ORDER_DOCUMENT_SIZE_MAX = SIGNED_DOCUMENT_BYTES_MAX };

static Tccp__OrderPurpose purpose_to_message(enum order_purpose purpose)
{
    switch (purpose) {
    case ORDER_LAUNCH:
        return TCCP__ORDER_PURPOSE__ORDER_PURPOSE_LAUNCH;
    case ORDER_READOPT:
        return TCCP__ORDER_PURPOSE__ORDER_PURPOSE_READOPT;
    case ORDER_MIGRATE:
        return TCCP__ORDER_PURPOSE__ORDER_PURPOSE_MIGRATE;
    }
    ASSERT(!"a purpose");
}

static bool purpose_of_message(Tccp__OrderPurpose message, enum order_purpose *ret_purpose)
{
    for (enum order_purpose purpose = ORDER_LAUNCH; purpose <= ORDER_MIGRATE; purpose++) {
        if (purpose_to_message(purpose) == message) {
            *ret_purpose = purpose;
            return true;
        }
    }
    return false;
}

static enum status header_build(const struct order_header *header, struct bytes *ret_bytes)
{
    Tccp__OrderHeader message = TCCP__ORDER_HEADER__INIT;

    message.order = protobuf_data(VIEW_OF_ARRAY(header->order));
    message.vm = protobuf_data(digest_view(&header->vm));
    message.node = protobuf_data((struct view){header->node, header->node_size});
    message.registration = header->registration;
    message.generation = header->generation;
    message.image = protobuf_data(digest_view(&header->image));
    message.pseudonym = protobuf_data(VIEW_OF_ARRAY(header->pseudonym));
    message.purpose = purpose_to_message(header->purpose);
    message.migration = header->migration;
    message.start_generation = header->start_generation;
    return protobuf_pack(&message.base, ORDER_HEADER_SIZE_MAX, ret_bytes);
}

static bool header_parse(struct view bytes, struct order_header *header)
{
    OWN(message)
    Tccp__OrderHeader *message = (Tccp__OrderHeader *)protobuf_unpack_strict(
        &tccp__order_header__descriptor, bytes, ORDER_HEADER_SIZE_MAX);

    if (!message || !message_copy(message->order, header->order, sizeof header->order) ||
        !message_digest(message->vm, &header->vm) || message->node.len == 0 ||
        message->node.len > sizeof header->node ||
        !message_digest(message->image, &header->image) ||
        !message_copy(message->pseudonym, header->pseudonym, sizeof header->pseudonym) ||
        !purpose_of_message(message->purpose, &header->purpose) || message->registration == 0 ||
        message->generation == 0 ||
        (message->migration != 0) != (header->purpose == ORDER_MIGRATE) ||
        message->start_generation == 0 || message->start_generation > message->generation) {
        return false;
    }
    memcpy(header->node, message->node.data, message->node.len);
    header->node_size = message->node.len;
    header->registration = message->registration;
    header->generation = message->generation;
    header->migration = message->migration;
    header->start_generation = message->start_generation;
    return true;
}

/* What is sealed, and under which info. */
static enum status seal(const struct order_content *content, const struct scope *scope,
                        struct view header, struct view tk_kem,
                        const uint8_t entropy[HPKE_ENTROPY_SIZE], struct bytes *ret_sealed)
{
    OWN(bytes) struct bytes info = {0};
    OWN(vm_secret) struct vm_secret secret = {.plaintext = {0}};

    TRY(sealing_info(SEALING_ORDER, scope, &info));
    TRY(vm_secret_make(content->nonce, content->key, content->policy, &secret));
    return hpke_seal(tk_kem, bytes_view(&info), header, secret_view(&secret.plaintext), entropy,
                     ret_sealed);
}

struct guest_message {
    Tccp__GuestOrder message;
    struct bytes cards[GUEST_CARD_COUNT_MAX];
    ProtobufCBinaryData card_data[GUEST_CARD_COUNT_MAX];
    struct disk_order_message disk;
    struct second_disk_orders_message second_disks;
};

static void guest_message_free(struct guest_message *guest)
{
    for (unsigned i = 0; i < GUEST_CARD_COUNT_MAX; i++) {
        bytes_free(&guest->cards[i]);
    }
}
DEFINE_OWN_VALUE(guest_message, guest_message_free)

static enum status guest_message_fill(const struct guest_order *order, struct guest_message *guest)
{
    ASSERT(order->card_count <= GUEST_CARD_COUNT_MAX);
    for (unsigned i = 0; i < order->card_count; i++) {
        TRY(guest_card_build(&order->cards[i], &guest->cards[i]));
        guest->card_data[i] = protobuf_data(bytes_view(&guest->cards[i]));
    }
    guest->message.request = protobuf_data(order->request);
    guest->message.cards = guest->card_data;
    guest->message.n_cards = order->card_count;
    guest->message.allow = protobuf_string(order->allow);
    guest->message.allow_number = order->allow_number;
    guest->message.guest_version = guest_version_to_field(order->version);
    guest->message.epoch = order->epoch;
    guest->message.policy_change = protobuf_data(order->policy_change);
    guest->message.owner_list = protobuf_data(order->owner_list);
    guest->message.rescue = protobuf_data(order->rescue);
    guest->message.vtpm_secret = protobuf_data(order->vtpm_secret);
    guest->message.vcpu_count = order->vcpu_count;
    guest->message.memory_size = order->memory_size;
    if (order->disk) {
        guest->message.disk = disk_order_to_message(order->disk, &guest->disk);
    }
    guest->message.second_disks =
        second_disk_orders_to_message(&order->second_disks, &guest->second_disks);
    guest->message.n_second_disks = order->second_disks.count;
    return STATUS_OK;
}

enum status launch_order_make(const struct order_content *content, const struct scope *scope,
                              struct view tk_kem, const struct signer *tc_sign,
                              const uint8_t entropy[HPKE_ENTROPY_SIZE], struct bytes *ret_order)
{
    Tccp__LaunchOrder message;
    OWN(bytes) struct bytes header = {0};
    OWN(bytes) struct bytes sealed = {0};
    OWN(bytes) struct bytes document = {0};
    OWN(guest_message) struct guest_message guest = {.message = TCCP__GUEST_ORDER__INIT};
    struct order_header again;

    TRY(header_build(&content->header, &header));
    if (!header_parse(bytes_view(&header), &again)) {
        return STATUS_MALFORMED;
    }
    TRY(seal(content, scope, bytes_view(&header), tk_kem, entropy, &sealed));
    tccp__launch_order__init(&message);
    message.header = protobuf_data(bytes_view(&header));
    message.sealed = protobuf_data(bytes_view(&sealed));
    message.image_manifest = protobuf_data(content->image_manifest);
    message.image_location = protobuf_string(content->image_location);
    message.cpu = protobuf_data(content->cpu);
    message.report_cpu = content->report_cpu;
    if (content->guest) {
        TRY(guest_message_fill(content->guest, &guest));
        message.guest = &guest.message;
    }
    TRY(protobuf_pack(&message.base, ORDER_DOCUMENT_SIZE_MAX, &document));
    return signed_message_make(SIGNED_LAUNCH_ORDER, scope, bytes_view(&document), tc_sign,
                               ret_order);
}

void launch_order_free(struct launch_order *order)
{
    bytes_free(&order->header_bytes);
    bytes_free(&order->sealed);
    bytes_free(&order->manifest_bytes);
    bytes_free(&order->cpu);
    if (order->guest) {
        launch_request_free(&order->guest->request);
        policy_change_free(&order->guest->change);
        bytes_free(&order->guest->owner_list);
        rescue_boot_free(&order->guest->rescue);
        bytes_free(&order->guest->vtpm_secret);
        free(TAKE(order->guest));
    }
}

struct guest_machine launch_order_machine(const struct launch_order *order)
{
    const struct ordered_guest *guest = order->guest;
    struct guest_machine machine = guest
                                       ? guest_machine_with_setup(&order->manifest, guest->version,
                                                                  guest->cards, guest->card_count)
                                       : guest_machine_of(&order->manifest);

    machine.options = guest ? guest->options : 0;
    return machine;
}

const struct rescue_boot *launch_order_rescue(const struct launch_order *order)
{
    return order->guest && order->guest->rescue.bytes.size > 0 ? &order->guest->rescue : NULL;
}

static enum status read_cards(const Tccp__GuestOrder *message, struct ordered_guest *guest,
                              struct refusal *refusal)
{
    const struct vm_settings settings = guest->change.version.number > 0
                                            ? guest->change.settings
                                            : vm_settings_of_request(&guest->request);

    if (message->n_cards != settings.network_count) {
        return refuse(refusal, REFUSAL_ORDER, "the NICs are not those of the request");
    }
    for (; guest->card_count < settings.network_count; guest->card_count++) {
        struct guest_card *card = &guest->cards[guest->card_count];

        if (guest_card_parse(protobuf_view(message->cards[guest->card_count]), card) != STATUS_OK) {
            return refuse(refusal, REFUSAL_MALFORMED, "launch order: a NIC");
        }
        if (strcmp(card->network, settings.networks[guest->card_count]) != 0) {
            return refuse(refusal, REFUSAL_ORDER, "the NICs are not those of the request");
        }
    }
    return STATUS_OK;
}

/* The coordinator can neither add to the options that the customer has signed, nor drop one. */
static enum status read_options(const struct vm_machine *requested, struct ordered_guest *guest,
                                struct refusal *refusal)
{
    const uint32_t vtpm = guest->vtpm_secret.size > 0 ? MACHINE_VTPM : 0;

    /* A rescue boot has none, so that what the vTPM protects stays with the VM's own system. */
    if (guest->rescue.bytes.size > 0) {
        return vtpm ? refuse(refusal, REFUSAL_ORDER, "a rescue boot has no vTPM") : STATUS_OK;
    }
    guest->options = vm_machine_is_signed(requested) ? requested->options : vtpm;
    if ((guest->options & MACHINE_VTPM) != vtpm ||
        (guest->options & ~guest_format_options(guest->version))) {
        return refuse(refusal, REFUSAL_ORDER, "the machine options are not those of the request");
    }
    return STATUS_OK;
}

static enum status read_guest(const Tccp__GuestOrder *message, struct ordered_guest *guest,
                              struct refusal *refusal)
{
    const struct guest_setup *setup;

    TRY(launch_request_parse(protobuf_view(message->request), &guest->request, refusal));
    setup = guest->request.guest;
    if (!setup) {
        return refuse(refusal, REFUSAL_ORDER, "the NICs are not those of the request");
    }
    TRY(policy_change_parse(protobuf_view(message->policy_change), &guest->change, refusal));
    TRY(bytes_copy(protobuf_view(message->owner_list), &guest->owner_list));
    TRY(read_cards(message, guest, refusal));
    if ((message->disk != NULL) != setup->disk_lasts) {
        return refuse(refusal, REFUSAL_ORDER, "the disk is not that of the request");
    }
    if (message->disk && !disk_order_of_message(message->disk, &guest->disk)) {
        return refuse(refusal, REFUSAL_MALFORMED, "launch order: the disk");
    }
    if ((message->n_second_disks > 0 && !message->disk) ||
        !second_disk_orders_of_message(message->second_disks, message->n_second_disks,
                                       &guest->second_disks)) {
        return refuse(refusal, REFUSAL_MALFORMED, "launch order: the data disks");
    }
    guest->version = guest_version_of_field(message->guest_version);
    if (guest->version > GUEST_VERSION_LATEST ||
        message->guest_version != guest_version_to_field(guest->version)) {
        return refuse(refusal, REFUSAL_MALFORMED, "launch order: the VM format");
    }
    /* SHARE-6: the format is not signed, and an older one would migrate without K_VM. */
    if (guest_setup_has_share(setup) && !guest_format_has(guest->version, FEATURE_KEY_SHARE)) {
        return refuse(refusal, REFUSAL_ORDER, "the VM format is too old for a key share");
    }
    if (message->vtpm_secret.len > 0) {
        if (!message->disk || !guest_format_has(guest->version, FEATURE_VTPM)) {
            return refuse(refusal, REFUSAL_MALFORMED, "launch order: the vTPM");
        }
        TRY(bytes_copy(protobuf_view(message->vtpm_secret), &guest->vtpm_secret));
    }
    TRY(rescue_boot_parse(protobuf_view(message->rescue), &guest->rescue, refusal));
    TRY(read_options(&setup->machine, guest, refusal));
    guest->allow_number = message->allow_number;
    guest->epoch = message->epoch;
    return firewall_parse(message->allow, &guest->firewall, refusal);
}

static enum status read_size(const Tccp__GuestOrder *message, struct image_manifest *manifest,
                             struct refusal *refusal)
{
    const char *field = image_manifest_set_size(
        manifest, message->vcpu_count ? message->vcpu_count : manifest->vcpu_count,
        message->memory_size ? message->memory_size : manifest->memory_size);

    return field ? refuse(refusal, REFUSAL_MALFORMED, "launch order: %s", field) : STATUS_OK;
}

static enum status adapt_to_rescue(struct launch_order *order, struct refusal *refusal)
{
    const struct rescue_boot *rescue = launch_order_rescue(order);

    if (!rescue) {
        return STATUS_OK;
    }
    if (!order->guest->request.guest->disk_lasts || order->guest->disk.must_resume ||
        order->header.purpose == ORDER_MIGRATE) {
        return refuse(refusal, REFUSAL_ORDER,
                      "only a start from a persistent disk can be a rescue");
    }
    rescue_boot_adapt(rescue, &order->manifest);
    return STATUS_OK;
}

static enum status read_document(struct view document, struct launch_order *order,
                                 struct refusal *refusal)
{
    OWN(message)
    Tccp__LaunchOrder *message = (Tccp__LaunchOrder *)protobuf_unpack_strict(
        &tccp__launch_order__descriptor, document, ORDER_DOCUMENT_SIZE_MAX);

    if (!message || !header_parse(protobuf_view(message->header), &order->header) ||
        message->sealed.len > HPKE_SEALED_SIZE_MAX ||
        (message->cpu.len > 0 && !cpu_description_is_valid(protobuf_view(message->cpu))) ||
        !protocol_text_good(message->image_location, REQUEST_LOCATION_LENGTH_MAX)) {
        return refuse(refusal, REFUSAL_MALFORMED, "launch order");
    }
    strcpy(order->image_location, message->image_location);
    TRY(bytes_copy(protobuf_view(message->header), &order->header_bytes));
    TRY(bytes_copy(protobuf_view(message->sealed), &order->sealed));
    TRY(bytes_copy(protobuf_view(message->image_manifest), &order->manifest_bytes));
    TRY(image_manifest_parse(bytes_view(&order->manifest_bytes), &order->manifest, refusal));
    TRY(bytes_copy(protobuf_view(message->cpu), &order->cpu));
    order->report_cpu = message->report_cpu;
    order->digest = sha256(document);
    if (!message->guest) {
        return STATUS_OK;
    }
    TRY(read_size(message->guest, &order->manifest, refusal));
    order->guest = calloc(1, sizeof *order->guest);
    TRY(order->guest ? read_guest(message->guest, order->guest, refusal) : STATUS_NO_MEMORY);
    return adapt_to_rescue(order, refusal);
}

enum status launch_order_check(struct view bytes, const struct order_expectation *expectation,
                               struct launch_order *ret_order, struct refusal *refusal)
{
    OWN(launch_order) struct launch_order order = {.image_location = ""};
    OWN(bytes) struct bytes document = {0};
    struct digest image;
    enum status status;

    TRY(signed_message_check(SIGNED_LAUNCH_ORDER, bytes, &expectation->scope, expectation->tc_sign,
                             &document, refusal));
    status = read_document(bytes_view(&document), &order, refusal);
    ret_order->header.vm = order.header.vm;
    TRY(status);
    if (!view_equal((struct view){order.header.node, order.header.node_size}, expectation->node)) {
        return refuse(refusal, REFUSAL_ORDER, "the order is for another node");
    }
    if (order.header.registration != expectation->registration) {
        return refuse(refusal, REFUSAL_REGISTRATION, "order for %" PRIu64 ", we are %" PRIu64,
                      order.header.registration, expectation->registration);
    }
    image = image_manifest_digest(bytes_view(&order.manifest_bytes));
    if (!digest_equal(&image, &order.header.image) ||
        (order.guest && !digest_equal(&image, &order.guest->request.image))) {
        return refuse(refusal, REFUSAL_ORDER, "the image manifest is not the one of the order");
    }
    if (order.guest && order.guest->epoch == 0) {
        order.guest->epoch = expectation->scope.epoch;
    }
    *ret_order = TAKE(order);
    return STATUS_OK;
}

static enum status check_rescue(const struct launch_order *order, struct view key,
                                struct refusal *refusal)
{
    OWN(secret) struct secret passphrase = {0};

    if (!launch_order_rescue(order)) {
        return STATUS_OK;
    }
    return rescue_boot_open(&order->guest->rescue, key, &order->header.vm,
                            order->header.start_generation, &passphrase, refusal);
}

static enum status check_whole_key(const struct launch_order *order, struct view key,
                                   struct refusal *refusal)
{
    if (order->guest &&
        guest_setup_check_key(order->guest->request.guest, &order->header.vm, key) != STATUS_OK) {
        return refuse(refusal, REFUSAL_ORDER, "the key is not this VM's");
    }
    return check_rescue(order, key, refusal);
}

static enum status read_policy(const struct launch_order *order, struct view sealed,
                               struct launch_policy *ret_policy, struct refusal *refusal)
{
    TRY(launch_policy_parse(sealed, ret_policy, refusal));
    if (launch_order_has_share(order)) {
        TRY(launch_policy_parse(bytes_view(&order->guest->request.guest->share.policy), ret_policy,
                                refusal));
        TRY(policy_change_check_ticket(&order->guest->change, ret_policy, refusal));
    }
    if (order->guest && order->guest->change.version.number > 0) {
        *ret_policy = order->guest->change.settings.policy;
    }
    return STATUS_OK;
}

enum status launch_order_open(const struct launch_order *order, const struct scope *scope,
                              uint64_t generation_seen, const struct private_key *tk_kem,
                              struct vm_secret *ret_secret, struct launch_policy *ret_policy,
                              struct refusal *refusal)
{
    OWN(bytes) struct bytes info = {0};
    OWN(secret) struct secret plaintext = {0};
    OWN(vm_secret) struct vm_secret secret = {.plaintext = {0}};
    enum status status;

    if (order->header.generation < generation_seen) {
        return refuse(refusal, REFUSAL_GENERATION, "order of %" PRIu64 ", seen %" PRIu64,
                      order->header.generation, generation_seen);
    }
    TRY(sealing_info(SEALING_ORDER, scope, &info));
    status = hpke_open(tk_kem, bytes_view(&info), bytes_view(&order->header_bytes),
                       bytes_view(&order->sealed), &plaintext);
    if (status == STATUS_UNTRUSTED || status == STATUS_MALFORMED || status == STATUS_TOO_LARGE) {
        return refuse(refusal, REFUSAL_ORDER, "the key does not open");
    }
    TRY(status);
    if (vm_secret_parse(&plaintext, &secret) != STATUS_OK) {
        return refuse(refusal, REFUSAL_ORDER, "its contents");
    }
    if (order->guest) {
        const struct scope of_launch = {scope->perimeter_id, order->guest->epoch};

        TRY(launch_request_authenticate(&order->guest->request, &of_launch, &order->header.vm,
                                        secret.nonce, refusal));
        TRY(policy_change_verify(&order->guest->change, &order->guest->request,
                                 bytes_view(&order->guest->owner_list), &scope->perimeter_id,
                                 &order->header.vm, refusal));
    }
    if (launch_order_has_share(order)) {
        secret.key = (struct view){0};
    } else {
        TRY(check_whole_key(order, secret.key, refusal));
    }
    TRY(read_policy(order, secret.body, ret_policy, refusal));
    *ret_secret = TAKE(secret);
    return STATUS_OK;
}

enum status launch_order_join(const struct launch_order *order, struct view share,
                              struct vm_secret *secret, struct refusal *refusal)
{
    uint8_t *place = secret->plaintext.data + VM_SECRET_HEADER_SIZE - VM_KEY_SIZE;
    OWN(secret) struct secret key = {0};

    ASSERT(launch_order_has_share(order) && secret->key.size == 0);
    TRY(share_join((struct view){place, VM_KEY_SIZE}, share, &order->header.vm, &key));
    TRY(guest_setup_check_key(order->guest->request.guest, &order->header.vm, secret_view(&key)));
    TRY(check_rescue(order, secret_view(&key), refusal));
    memcpy(place, key.data, VM_KEY_SIZE);
    secret->key = (struct view){place, VM_KEY_SIZE};
    return STATUS_OK;
}
