/* The keys of the scheduled backups of a VM with a key share: a node's, and a rekeyed VM's. */
#include "tests/support/base/test.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/disk/backup_keys.h"
#include "lib/protocol/disk/backup_lineage.h"
#include "lib/protocol/share/share_keys.h"
#include "tests/support/vm/vm.h"

#include <stdlib.h>

TESTS_HAVE(.before_all = vm_set_up, .after_all = vm_tear_down);

/* --- a node's keys --- */

static struct bytes request_make(struct vm_fixture *vm)
{
    static const char passphrase[VM_PASSPHRASE_SIZE] = "of the image's disk";
    const struct guest_secrets secrets = {.vm = vm->vm,
                                          .nonce = VIEW_OF_ARRAY(vm->nonce),
                                          .key = VIEW_OF_ARRAY(vm->key),
                                          .image_key = VIEW_OF_ARRAY(passphrase),
                                          .boot_data = view_string("boot data"),
                                          .owner_count = 1,
                                          .owners = {vm->cust_public}};
    OWN(guest_setup) struct guest_setup *setup = calloc(1, sizeof *setup);
    OWN(bytes) struct bytes policy = {0};
    struct bytes request;

    assert_non_null(setup);
    strcpy(setup->allow, "tcp/22");
    vm->policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
    assert_ok(launch_policy_build(&vm->policy, &policy));
    assert_ok(guest_setup_seal(setup, &secrets, &vm->scope, &(struct guest_entropy){0}));
    assert_ok(share_seal(
        setup, &secrets,
        &(struct share_offer){vm->scope.perimeter_id, vm->peer_public, bytes_view(&policy)},
        vm_entropy));
    assert_ok(launch_request_make(
        &(struct launch_request_content){"vault", bytes_view(&vm->manifest_bytes),
                                         bytes_view(&vm->manifest_signature), view_string("ticket"),
                                         "/srv/images", setup},
        &vm->scope, &vm->by_customer, &request));
    return request;
}

static const struct guest_setup with_share = {.share.service.size = 1}, without_share;

/* Reads the order as if the leader had split this key for the VM `id`. */
static enum status keys_read(const struct vm_fixture *vm, struct view request,
                             const struct digest *id, struct view key, struct backup_keys *keys)
{
    Tccp__VmBackupOrder order = TCCP__VM_BACKUP_ORDER__INIT;
    OWN(vm_secret) struct vm_secret sealed = {0};
    OWN(secret) struct secret part = {0};

    order.vm = protobuf_data(digest_view(id));
    order.request = protobuf_data(request);
    order.epoch = vm->scope.epoch;
    assert_ok(share_ticket_key(&with_share, key, id, &part));
    assert_ok(
        vm_secret_make(VIEW_OF_ARRAY(vm->nonce), secret_view(&part), (struct view){0}, &sealed));
    return backup_keys_read(&order, &vm->scope.perimeter_id, &sealed.plaintext, keys);
}

TEST(a_backup_accepts_only_the_share_that_completes_the_signed_requests_key)
{
    struct vm_fixture *vm = *state;
    const struct digest other = vm_other_digest(&vm->vm);
    const struct view key = VIEW_OF_ARRAY(vm->key), false_key = digest_view(&other);
    OWN(bytes) struct bytes request = request_make(vm);
    OWN(secret) struct secret share = {0}, false_share = {0};
    OWN(backup_keys) struct backup_keys foreign = {0}, made_up = {0}, keys = {0};

    assert_ok(share_derive(key, &vm->vm, &share));
    assert_ok(share_derive(false_key, &vm->vm, &false_share));
    assert_status(keys_read(vm, bytes_view(&request), &other, key, &foreign), STATUS_REFUSED);
    assert_ok(keys_read(vm, bytes_view(&request), &vm->vm, false_key, &made_up));
    assert_status(backup_keys_join(&made_up, secret_view(&false_share)), STATUS_UNTRUSTED);

    assert_ok(keys_read(vm, bytes_view(&request), &vm->vm, key, &keys));
    assert_status(backup_keys_join(&keys, (struct view){0}), STATUS_UNTRUSTED);
    assert_status(backup_keys_join(&keys, secret_view(&false_share)), STATUS_UNTRUSTED);
    assert_ok(backup_keys_join(&keys, secret_view(&share)));
    assert_true(view_equal(keys.secret.key, key));
}

/* --- the lineage --- */

enum { HISTORY_LENGTH_MAX = 24 };

static struct digest ids[HISTORY_LENGTH_MAX], vm_keys[HISTORY_LENGTH_MAX];
static const uint8_t nonce[AEAD_NONCE_SIZE];

/* In a history, each letter is one VM, the oldest first. An 's' has a share. */
static struct lineage_holder holder_at(const char *history, size_t index)
{
    ids[index] = (struct digest){{1, (uint8_t)index}};
    vm_keys[index] = sha256(digest_view(&ids[index]));
    return (struct lineage_holder){&ids[index],
                                   history[index] == 's' ? &with_share : &without_share,
                                   digest_view(&ids[index]), digest_view(&vm_keys[index])};
}

static struct bytes box_of(const char *history)
{
    struct bytes box = {0};

    for (size_t i = 1; history[i]; i++) {
        struct backup_lineage lineage;

        assert_ok(backup_lineage_open(bytes_view(&box), holder_at(history, i - 1), &lineage));
        bytes_free(&box);
        assert_ok(backup_lineage_seal(&lineage, holder_at(history, i), nonce, &box));
    }
    return box;
}

static struct lineage_holder as_leader(struct lineage_holder vm, struct secret *ticket_key)
{
    assert_ok(share_ticket_key(vm.setup, vm.key, vm.id, ticket_key));
    vm.key = secret_view(ticket_key);
    return vm;
}

static void history_check(const char *history)
{
    const size_t last = strlen(history) - 1;
    OWN(bytes) struct bytes box = box_of(history);
    OWN(secret) struct secret ticket_key = {0};
    struct backup_lineage owners, leaders;

    assert_ok(backup_lineage_open(bytes_view(&box), holder_at(history, last), &owners));
    assert_ok(backup_lineage_open_by_ticket(
        bytes_view(&box), as_leader(holder_at(history, last), &ticket_key), &leaders));
    assert_int_equal(owners.count, last + 1);
    assert_int_equal(leaders.count, last + 1);
    for (size_t i = 0; i <= last; i++) {
        const bool has_shares_since = !strchr(history + i, '-');
        OWN(secret) struct secret expected = {0};

        assert_true(view_equal(as_leader(holder_at(history, i), &expected).key,
                               VIEW_OF_ARRAY(leaders.at[last - i].key)));
        assert_int_equal(
            view_equal(VIEW_OF_ARRAY(owners.vm_keys[last - i]), digest_view(&vm_keys[i])),
            history[i] == '-' || has_shares_since);
        assert_int_equal(backup_lineage_has_shares_since(&owners, &owners.at[last - i]),
                         has_shares_since);
    }
}

TEST(a_lineage_gives_the_leader_only_the_keys_of_tickets)
{
    for (unsigned shares = 0; shares < 16; shares++) {
        char history[] = "----";

        for (unsigned i = 0; i < 4; i++) {
            history[i] = shares >> i & 1 ? 's' : '-';
        }
        history_check(history);
    }
}

TEST(the_seed_cannot_add_a_predecessor_to_a_vm_with_a_share)
{
    OWN(bytes) struct bytes box = box_of("ss"), forged = {0};
    OWN(secret) struct secret ticket_key = {0};
    struct lineage_holder leader = as_leader(holder_at("ss", 1), &ticket_key);
    struct backup_lineage lineage;

    /* Only the first box is replaced, with one that the leader accepts. */
    leader.setup = &without_share;
    assert_ok(backup_lineage_open((struct view){0}, holder_at("---", 2), &lineage));
    assert_ok(backup_lineage_seal(&lineage, leader, nonce, &forged));
    memcpy(box.data, forged.data, forged.size);
    leader.setup = &with_share;
    assert_ok(backup_lineage_open_by_ticket(bytes_view(&box), leader, &lineage));
    for (size_t size = 1; size <= box.size; size++) {
        assert_int_not_equal(
            backup_lineage_open((struct view){box.data, size}, holder_at("ss", 1), &lineage),
            STATUS_OK);
    }
}

TEST(a_full_lineage_with_a_share_loses_its_oldest_vms)
{
    static const char history[] = "---------------------s";
    OWN(bytes) struct bytes box = box_of(history);
    struct backup_lineage lineage;

    assert_ok(
        backup_lineage_open(bytes_view(&box), holder_at(history, strlen(history) - 1), &lineage));
    assert_int_equal(lineage.count, 1 + BACKUP_PREDECESSOR_COUNT_WITH_SHARE_MAX);
    assert_true(digest_equal(&lineage.at[1].id, &ids[strlen(history) - 2]));
}
