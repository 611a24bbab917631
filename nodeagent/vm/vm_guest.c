/* What a VM of guest version 2 has beside its disk: boot data, cards and a console. */
#include "lib/base/descriptor.h"
#include "lib/base/protobuf.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/cloudinit/boot_volume.h"
#include "nodeagent/vm/vms_internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static struct entry_guest *guest_of(struct vm_entry *entry)
{
    if (!entry->guest) {
        entry->guest = calloc(1, sizeof *entry->guest);
        ASSERT(entry->guest);
        entry->guest->volume_fd = -1;
    }
    return entry->guest;
}

struct guest_machine entry_machine(const struct vm_entry *entry,
                                   const struct image_manifest *manifest)
{
    const struct entry_guest *guest = entry->guest;
    struct guest_machine machine =
        guest ? guest_machine_with_setup(manifest, guest->version, guest->cards, guest->card_count)
              : guest_machine_of(manifest);

    machine.options = guest ? guest->options : 0;
    machine.has_token_port = entry->tokens.is_enabled;
    return machine;
}

/* --- boot data --- */

static enum status volume_write(int fd, const struct boot_volume_content *content)
{
    const size_t size = boot_volume_size(content);
    enum status status;
    void *volume;

    if (ftruncate(fd, (off_t)size) != 0) {
        return STATUS_IO;
    }
    volume = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (volume == MAP_FAILED) {
        return STATUS_NO_MEMORY;
    }
    status = boot_volume_make(content, volume);
    (void)munmap(volume, size);
    TRY(status);
    return fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE | F_SEAL_SEAL) == 0
               ? STATUS_OK
               : STATUS_IO;
}

static enum status volume_make(struct vm_entry *entry, const struct launch_order *order,
                               struct view key, struct refusal *refusal)
{
    const struct ordered_guest *ordered = order->guest;
    const struct guest_setup *setup = ordered->request.guest;
    const struct policy_change *change = &ordered->change;
    struct entry_guest *guest = entry->guest;
    struct boot_volume_content content = {.vm = entry->record.vm,
                                          .key = key,
                                          .cards = guest->cards,
                                          .card_count = guest->card_count,
                                          .networks_number = change->networks_number,
                                          .user_data_number = change->user_data_number,
                                          .is_changed = change->boot_data.size > 0,
                                          .version = guest->version,
                                          .has_token_port = entry->tokens.is_enabled};
    OWN(wiped_bytes) struct bytes launch_plaintext = {0}, plaintext = {0};
    struct boot_data at_launch;

    TRY(boot_data_open(key, &content.vm, bytes_view(&setup->boot_data), &launch_plaintext,
                       &at_launch));
    TRY(boot_data_open(key, &content.vm, policy_change_boot_data(change, setup), &plaintext,
                       &content.data));
    content.launch_keys = at_launch.ssh_keys;
    /* The VM's user data could format its disks, or be the reason why it does not boot. */
    if (entry_runs_rescue(entry)) {
        content.data.user_data = (struct view){0};
        content.networks_number = content.user_data_number = 0;
        content.is_changed = false;
    } else if (guest->private_network[0]) {
        content.private_network = guest->private_network;
    }
    /* Without that key, whoever has the seed could pose as any of its peers. */
    if (content.private_network && launch_order_has_share(order) &&
        content.data.preshared_key.size == 0) {
        return refuse(refusal, REFUSAL_ORDER,
                      "it has a key share, but no preshared key for its private network");
    }
    guest->volume_fd = memfd_create("boot-data", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    return guest->volume_fd >= 0 ? volume_write(guest->volume_fd, &content) : STATUS_IO;
}

/* --- cards --- */

static void on_taps(void *argument, const int *taps, const struct refusal *refusal)
{
    struct vm_entry *entry = argument;
    struct entry_guest *guest = entry->guest;

    if (!taps) {
        entry_fail(entry, "network", STATUS_REFUSED, refusal);
        return;
    }
    guest->tap_count = guest->card_count;
    memcpy(guest->taps, taps, guest->tap_count * sizeof *taps);
    entry_try_start(entry);
}

static void on_cards_status(void *argument, uint64_t allow_number, const char *problem)
{
    struct vm_entry *entry = argument;

    entry->guest->allow_number = allow_number;
    (void)snprintf(entry->guest->problem, sizeof entry->guest->problem, "%s", problem);
    vms_tell_guest(entry);
}

static void firewall_set(struct entry_guest *guest, const struct firewall *firewall,
                         uint64_t number)
{
    if (guest->port) {
        port_cards_allow(guest->port, firewall, number);
    } else if (guest->card_count == 0 && number > guest->allow_number) {
        guest->allow_number = number;
    }
}

static enum status cards_take(struct vm_entry *entry, const struct ordered_guest *ordered,
                              struct refusal *refusal)
{
    struct entry_guest *guest = entry->guest;

    if (guest->port || guest->card_count == 0) {
        firewall_set(guest, &ordered->firewall, ordered->allow_number);
        return STATUS_OK;
    }
    if (!entry->vms->cards) {
        return refuse(refusal, REFUSAL_CARD, "its node has no networks");
    }
    return port_cards_new(entry->vms->cards,
                          &(struct port_plan){guest->cards, guest->card_count, &ordered->firewall,
                                              ordered->allow_number, .has_taps = entry->is_held},
                          &(struct port_events){on_taps, on_cards_status, entry}, &guest->port);
}

/* A status with a larger record might be too large to send. */
enum { ALLOW_RECORD_SIZE_MAX = FIREWALL_TEXT_LENGTH_MAX + 512 };

static void record_keep(struct entry_guest *guest, const Tccp__VmCommand *command)
{
    struct bytes copy;

    if (command->number >= guest->allow_number && command->label.len > 0 &&
        command->label.len <= ALLOW_RECORD_SIZE_MAX &&
        bytes_copy(protobuf_view(command->label), &copy) == STATUS_OK) {
        bytes_free(&guest->allow_record);
        guest->allow_record = copy;
    }
}

void entry_allow(struct vm_entry *entry, const Tccp__VmCommand *command)
{
    struct refusal refusal = {0};
    struct firewall firewall;
    enum status status = firewall_parse(command->allow, &firewall, &refusal);

    if (status == STATUS_OK) {
        record_keep(entry->guest, command);
        firewall_set(entry->guest, &firewall, command->number);
    } else {
        log_vm_refusal("firewall-refused", &entry->record.vm, status, &refusal);
    }
}

/* --- the console --- */

static void owners_take(struct vm_entry *entry, struct view list)
{
    struct entry_guest *guest = entry->guest;
    struct refusal refusal = {0};
    const enum status status = vm_owners_take(&guest->owners, list, &refusal);

    if (status != STATUS_OK) {
        log_vm_refusal("owners-refused", &entry->record.vm, status, &refusal);
    }
    console_set_owners(guest->console, &guest->owners.table);
    if (entry->disks) {
        disk_set_keep_owner_list(entry->disks, bytes_view(&guest->owners.list));
    }
}

void entry_set_owners(struct vm_entry *entry, const Tccp__VmCommand *command)
{
    owners_take(entry, protobuf_view(command->owner_list));
}

/* As soon as both it and its keys are there. */
static enum status console_key(struct vm_entry *entry)
{
    struct entry_guest *guest = entry->guest;
    enum status status;

    if (!guest->console || guest->key.size == 0) {
        return STATUS_OK;
    }
    console_set_owners(guest->console, &guest->owners.table);
    status = console_set_key(guest->console, entry->start_generation, secret_view(&guest->key));
    secret_free(&guest->key);
    return status;
}

struct bytes entry_last_words(const struct vm_entry *entry, struct view words)
{
    const struct view key = secret_view(&entry->guest->last_words_key);
    uint8_t nonce[AEAD_NONCE_SIZE];
    struct bytes box = {0};

    if (words.size > 0 && key.size > 0) {
        entropy_fill(nonce, sizeof nonce);
        (void)!vm_box_seal(key, nonce, words, &box);
    }
    return box;
}

/* --- its life --- */

/* All that never changes. */
static enum status first_order_take(struct vm_entry *entry, const struct ordered_guest *ordered)
{
    const struct guest_setup *setup = ordered->request.guest;
    struct entry_guest *guest = entry->guest;
    struct registrant_identity identity;

    guest->version = ordered->version;
    guest->policy = ordered->change.version;
    guest->options = ordered->options;
    guest->card_count = ordered->card_count;
    memcpy(guest->cards, ordered->cards, sizeof guest->cards);
    guest->disk_size = setup->disk_size;
    guest->origin = guest_origin_of(ordered);
    if (guest->notes) {
        guest->notes->origin = guest->origin;
    }
    TRY(uplink_identity(&entry->vms->uplink, &identity));
    vm_owners_init(&guest->owners, &identity.scope.perimeter_id, &entry->record.vm, setup);
    return STATUS_OK;
}

/* The policy alone decides on membership. The format and the NICs are the coordinator's choice, and
 * must not leave a member without its tunnel. */
static enum status membership_take(struct entry_guest *guest, const struct launch_policy *policy,
                                   struct refusal *refusal)
{
    const bool is_member = policy->private_network[0] != '\0';

    if (is_member && (!guest_format_has(guest->version, FEATURE_PRIVATE_NETWORK) ||
                      guest->card_count == 0 || guest->cards[0].ip4.own.address.size == 0)) {
        return refuse(refusal, REFUSAL_ORDER,
                      "its VM format or its first NIC does not allow a private network");
    }
    memcpy(guest->private_network, policy->private_network, sizeof guest->private_network);
    for (unsigned i = 0; i < guest->card_count; i++) {
        guest->cards[i].drops_private_range = is_member;
        guest->cards[i].admits_tunnel = is_member && i == 0;
    }
    return STATUS_OK;
}

struct guest_origin guest_origin_of(const struct ordered_guest *ordered)
{
    return (struct guest_origin){ordered->version,
                                 sha256(bytes_view(&ordered->request.message.document))};
}

struct digest entry_rescue_digest(const struct launch_order *order)
{
    const struct rescue_boot *rescue = launch_order_rescue(order);

    return rescue ? sha256(bytes_view(&rescue->bytes)) : (struct digest){{0}};
}

enum status entry_guest_ordered(struct vm_entry *entry, const struct launch_order *order,
                                const struct launch_policy *policy, struct refusal *refusal)
{
    struct entry_guest *guest = guest_of(entry);

    if (!guest->is_ordered) {
        guest->rescue = entry_rescue_digest(order);
        TRY(first_order_take(entry, order->guest));
        TRY(membership_take(guest, policy, refusal));
        guest->is_ordered = true;
    }
    owners_take(entry, bytes_view(&order->guest->owner_list));
    entry_tokens_open(entry);
    entry_queries_open(entry);
    return cards_take(entry, order->guest, refusal);
}

enum status entry_guest_keyed(struct vm_entry *entry, const struct launch_order *order,
                              struct view key, struct refusal *refusal)
{
    struct entry_guest *guest = entry->guest;

    if (!entry->health && !entry_runs_rescue(entry)) {
        const struct checked_vm vm = entry_checked_vm(entry);

        entry->health = health_checker_new(entry->vms->health, &vm, order, key);
    }
    if (guest->last_words_key.size > 0) {
        return STATUS_OK;
    }
    secret_free(&guest->key);
    TRY(secret_copy(key, &guest->key));
    TRY(entry->is_held ? console_key(entry) : volume_make(entry, order, key, refusal));
    return vm_box_key(key, BOX_LAST_WORDS, &entry->record.vm, &guest->last_words_key);
}

static void descriptors_close(struct entry_guest *guest)
{
    fd_close_all(guest->taps, TAKE(guest->tap_count));
    fd_close(&guest->volume_fd);
}

enum status entry_guest_started(struct vm_entry *entry, int console_fd, int notes_fd)
{
    enum status status = STATUS_NO_MEMORY;
    struct entry_guest *guest;
    void *notes;

    if (console_fd < 0) {
        return STATUS_OK;
    }
    guest = guest_of(entry);
    descriptors_close(guest);
    entry_tokens_open(entry);
    notes = mmap(NULL, sizeof *guest->notes, PROT_READ | PROT_WRITE, MAP_SHARED, notes_fd, 0);
    if (notes != MAP_FAILED) {
        guest->notes = notes;
        if (guest->is_ordered) {
            guest->notes->policy = guest->policy;
            guest->notes->rescue = guest->rescue;
            guest->notes->origin = guest->origin;
            guest->notes->tenancy = entry->tenancy;
        } else {
            guest->policy = guest->notes->policy;
            guest->rescue = guest->notes->rescue;
            guest->origin = guest->notes->origin;
            entry->tenancy = guest->notes->tenancy;
        }
        status = console_open(entry->vms->consoles, &entry->record.vm, console_fd,
                              guest->notes->console, &guest->console);
    }
    (void)close(console_fd);
    (void)close(notes_fd);
    TRY(status);
    return console_key(entry);
}

void entry_guest_ending(struct vm_entry *entry)
{
    struct entry_guest *guest = entry->guest;

    if (!guest) {
        return;
    }
    entry_tokens_close(entry);
    port_cards_free(TAKE(guest->port));
    descriptors_close(guest);
    secret_free(&guest->key);
}

void entry_guest_over(struct vm_entry *entry)
{
    struct entry_guest *guest = entry->guest;
    uint8_t words[LAST_WORDS_SIZE_MAX];

    if (!guest) {
        return;
    }
    /* Of any other copy the log goes on elsewhere. */
    if (entry->record.outcome == RECORD_ENDED || entry->record.outcome == RECORD_FAILED) {
        console_ended(guest->console);
        guest->last_words = entry_last_words(
            entry, (struct view){words, console_last(guest->console, words, sizeof words)});
        secret_wipe(words, sizeof words);
    } else {
        entry_guest_drop_log(entry);
    }
    secret_free(&guest->last_words_key);
}

void entry_guest_drop_log(struct vm_entry *entry)
{
    struct entry_guest *guest = entry->guest;

    if (guest && guest->notes) {
        console_free(TAKE(guest->console));
        (void)munmap(TAKE(guest->notes), sizeof *guest->notes);
    }
}

void entry_guest_free(struct vm_entry *entry)
{
    if (entry->guest) {
        entry_guest_ending(entry);
        entry_guest_drop_log(entry);
        secret_free(&entry->guest->last_words_key);
        bytes_free(&entry->guest->last_words);
        bytes_free(&entry->guest->allow_record);
        vm_owners_free(&entry->guest->owners);
        free(TAKE(entry->guest));
    }
}
