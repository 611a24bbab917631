/* The key of a second disk reaches its owners, and the node of a VM that one of them chose. */
#include "tests/support/vm/vm.h"

#include "lib/protocol/disk/disk_origin.h"
#include "lib/protocol/disk/second_disk.h"

TESTS_HAVE(.before_all = vm_set_up, .after_all = vm_tear_down);

[[gnu::nonstring]] static const uint8_t disk_key[VM_KEY_SIZE] = "marked key of a data disk.......";

static struct bytes deed_of(const struct vm_fixture *vm, const struct private_key *maker,
                            const struct public_key *other_owner, struct digest *ret_id)
{
    struct bytes deed = {0};

    assert_ok(disk_deed_make(
        &(struct disk_deed_content){"data", VIEW_OF_ARRAY(disk_key), maker, other_owner, false},
        &vm->scope, &(struct disk_deed_entropy){.salt = {7}, .envelopes = {{1}, {2}}}, &deed,
        ret_id));
    return deed;
}

TEST(a_deed_holds_only_unchanged_and_in_its_perimeter_and_epoch)
{
    const struct vm_fixture *vm = *state;
    const struct scope others[] = {vm_other_perimeter(vm), vm_other_epoch(vm)};
    struct digest id, checked;
    OWN(bytes) struct bytes bytes = deed_of(vm, vm->cust_sign, vm->peer_public, &id);
    struct refusal refusal;
    struct disk_deed deed;

    assert_false(view_contains(bytes_view(&bytes), "marked key"));
    assert_no_changed_byte_passes(
        bytes, disk_deed_check(bytes_view(&bytes), &vm->scope, &deed, &checked, &refusal));
    for (size_t i = 0; i < 2; i++) {
        assert_status(disk_deed_check(bytes_view(&bytes), &others[i], &deed, &checked, &refusal),
                      STATUS_REFUSED);
    }
    assert_ok(disk_deed_check(bytes_view(&bytes), &vm->scope, &deed, &checked, &refusal));
    assert_memory_equal(&checked, &id, sizeof id);
    assert_string_equal(deed.name, "data");
}

TEST(a_deed_opens_for_its_owners_and_nobody_else)
{
    const struct vm_fixture *vm = *state;
    const struct private_key *owners[] = {vm->cust_sign, vm->peer_sign};
    struct digest id;
    OWN(bytes) struct bytes bytes = deed_of(vm, vm->cust_sign, vm->peer_public, &id);
    struct refusal refusal;
    struct disk_deed deed;
    struct secret none;

    assert_ok(disk_deed_parse(bytes_view(&bytes), &deed));
    assert_status(disk_deed_open(&deed, &vm->scope, vm->stranger, &none, &refusal), STATUS_REFUSED);
    assert_int_equal(refusal.code, REFUSAL_NOT_AUTHORIZED);
    for (size_t i = 0; i < 2; i++) {
        OWN(secret) struct secret key = {0};

        assert_ok(disk_deed_open(&deed, &vm->scope, owners[i], &key, &refusal));
        assert_true(view_equal(secret_view(&key), VIEW_OF_ARRAY(disk_key)));
    }
}

TEST(another_maker_gets_neither_the_id_of_a_disk_nor_the_use_of_its_envelope)
{
    const struct vm_fixture *vm = *state;
    struct digest id, other_id;
    OWN(bytes) struct bytes bytes = deed_of(vm, vm->cust_sign, NULL, &id);
    OWN(bytes) struct bytes other_bytes = deed_of(vm, vm->stranger, vm->cust_public, &other_id);
    struct disk_deed deed, other;
    struct refusal refusal;
    struct secret none;

    assert_memory_not_equal(&id, &other_id, sizeof id);
    assert_ok(disk_deed_parse(bytes_view(&bytes), &deed));
    assert_ok(disk_deed_parse(bytes_view(&other_bytes), &other));
    other.owners[1] = deed.owners[0];
    assert_status(disk_deed_open(&other, &vm->scope, vm->cust_sign, &none, &refusal),
                  STATUS_REFUSED);
    assert_int_equal(refusal.code, REFUSAL_TICKET);
}

TEST(a_box_opens_only_for_its_vm_its_disk_and_its_name)
{
    static const uint8_t other_key[VM_KEY_SIZE] = {2}, nonce[AEAD_NONCE_SIZE];
    const struct vm_fixture *vm = *state;
    const struct view vm_key = VIEW_OF_ARRAY(vm->key), none = {0};
    const struct digest disk = {{1}}, other_disk = {{2}};
    OWN(secret) struct secret key = {0};
    OWN(bytes) struct bytes box = {0};

    assert_ok(disk_key_box_seal(vm_key, &disk, "data", none, VIEW_OF_ARRAY(disk_key), nonce, &box));
    assert_status(
        disk_key_box_open(VIEW_OF_ARRAY(other_key), &disk, "data", none, bytes_view(&box), &key),
        STATUS_UNTRUSTED);
    assert_status(disk_key_box_open(vm_key, &other_disk, "data", none, bytes_view(&box), &key),
                  STATUS_UNTRUSTED);
    assert_status(disk_key_box_open(vm_key, &disk, "logs", none, bytes_view(&box), &key),
                  STATUS_UNTRUSTED);
    assert_status(
        disk_key_box_open(vm_key, &disk, "data", none, (struct view){box.data, box.size - 1}, &key),
        STATUS_MALFORMED);
    assert_ok(disk_key_box_open(vm_key, &disk, "data", none, bytes_view(&box), &key));
    assert_true(view_equal(secret_view(&key), VIEW_OF_ARRAY(disk_key)));
}

TEST(a_node_that_overlooks_the_origin_or_is_told_another_gets_no_key)
{
    static const uint8_t nonce[AEAD_NONCE_SIZE];
    const struct vm_fixture *vm = *state;
    const struct view vm_key = VIEW_OF_ARRAY(vm->key), origin = view_string("origin");
    const struct view wrong[] = {{0}, view_string("another")};
    const struct digest disk = {{1}};
    OWN(secret) struct secret key = {0};
    OWN(bytes) struct bytes box = {0};

    assert_ok(
        disk_key_box_seal(vm_key, &disk, "data", origin, VIEW_OF_ARRAY(disk_key), nonce, &box));
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_status(disk_key_box_open(vm_key, &disk, "data", wrong[i], bytes_view(&box), &key),
                      STATUS_UNTRUSTED);
    }
    assert_ok(disk_key_box_open(vm_key, &disk, "data", origin, bytes_view(&box), &key));
}

TEST(an_origin_opens_only_unchanged_and_with_its_disk_and_that_disks_key)
{
    static const uint8_t nonce[AEAD_NONCE_SIZE];
    const struct vm_fixture *vm = *state;
    const struct view key = VIEW_OF_ARRAY(disk_key);
    const struct digest disk = {{1}}, other_disk = {{2}};
    OWN(disk_origin) struct disk_origin origin = {.blob = vm->manifest.disk}, opened = {0};
    OWN(bytes) struct bytes box = {0};

    memset(origin.location, '/', REQUEST_LOCATION_LENGTH_MAX);
    assert_ok(vm_image_disk_key(VIEW_OF_ARRAY(vm->key), "data", &origin.passphrase));
    assert_ok(disk_origin_seal(&origin, key, &disk, nonce, &box));
    assert_int_equal(box.size, DISK_ORIGIN_SIZE_MAX);
    assert_status(disk_origin_open(bytes_view(&box), key, &other_disk, &opened), STATUS_UNTRUSTED);
    assert_status(disk_origin_open(bytes_view(&box), VIEW_OF_ARRAY(vm->key), &disk, &opened),
                  STATUS_UNTRUSTED);
    assert_ok(disk_origin_open(bytes_view(&box), key, &disk, &opened));
    assert_memory_equal(&opened.blob, &origin.blob, sizeof origin.blob);
    assert_string_equal(opened.location, origin.location);
    assert_true(view_equal(secret_view(&opened.passphrase), secret_view(&origin.passphrase)));
    box.data[box.size / 2] ^= 1;
    assert_status(disk_origin_open(bytes_view(&box), key, &disk, &opened), STATUS_UNTRUSTED);
}

TEST(each_disk_of_a_backup_has_a_passphrase_of_its_own)
{
    const struct view key = VIEW_OF_ARRAY(disk_key);
    OWN(secret) struct secret first = {0}, data = {0}, logs = {0};

    assert_ok(vm_image_key(key, &first));
    assert_ok(vm_image_disk_key(key, "data", &data));
    assert_ok(vm_image_disk_key(key, "logs", &logs));
    assert_false(view_equal(secret_view(&data), secret_view(&first)));
    assert_false(view_equal(secret_view(&data), secret_view(&logs)));
}

TEST(a_name_fits_a_serial_number_and_a_path)
{
    assert_true(second_disk_name_is_valid("pg_wal-2.0123456789a"));
    assert_false(second_disk_name_is_valid("pg_wal-2.0123456789ab"));
    assert_false(second_disk_name_is_valid(""));
    assert_false(second_disk_name_is_valid("a/b"));
    assert_false(second_disk_name_is_valid("a,b"));
    assert_false(second_disk_name_is_valid("-a"));
}
