/* What a backup keeps of its VM opens only beside its own image. */
#include "tests/support/base/test.h"

#include "lib/protocol/disk/backup_settings.h"

TEST(settings_open_only_unchanged_and_with_their_image_and_its_key)
{
    static const uint8_t key[VM_KEY_SIZE] = {1}, other_key[VM_KEY_SIZE] = {2};
    static const uint8_t nonce[AEAD_NONCE_SIZE];
    const struct digest image = {{1}}, other_image = {{2}};
    struct vm_spec opened = {0},
                   spec = {.settings = {.policy = {.after_ms = 7000, .may_migrate = true},
                                        .network_count = 2,
                                        .networks = {"lan", "back"}}};
    OWN(bytes) struct bytes box = {0};
    struct refusal refusal;

    assert_ok(firewall_parse("tcp/443,icmp", &spec.firewall, &refusal));
    assert_ok(backup_spec_seal(&spec, VIEW_OF_ARRAY(key), &image, nonce, &box));
    assert_false(view_contains(bytes_view(&box), "tcp/443"));
    assert_status(backup_spec_open(bytes_view(&box), VIEW_OF_ARRAY(other_key), &image, &opened),
                  STATUS_UNTRUSTED);
    assert_status(backup_spec_open(bytes_view(&box), VIEW_OF_ARRAY(key), &other_image, &opened),
                  STATUS_UNTRUSTED);

    assert_ok(backup_spec_open(bytes_view(&box), VIEW_OF_ARRAY(key), &image, &opened));
    assert_true(opened.settings.policy.may_migrate);
    assert_int_equal(opened.settings.policy.after_ms, 7000);
    assert_int_equal(opened.settings.network_count, 2);
    assert_string_equal(opened.settings.networks[1], "back");
    assert_string_equal(firewall_show(&opened.firewall).text, "tcp/443,icmp");

    box.data[box.size / 2] ^= 1;
    assert_status(backup_spec_open(bytes_view(&box), VIEW_OF_ARRAY(key), &image, &opened),
                  STATUS_UNTRUSTED);
}

TEST(a_backup_without_later_options_has_the_bytes_of_release_0_3)
{
    static const uint8_t key[VM_KEY_SIZE], nonce[AEAD_NONCE_SIZE];
    const struct digest image = {{1}};

    for (uint8_t format = 1; format <= 2; format++) {
        const uint8_t released[] = {format, 0, 4, 8, 1, 24, 1, 0, 4, 'n', 'o', 'n', 'e', 0};
        OWN(bytes) struct bytes box = {0}, plaintext = {0};
        struct vm_spec spec = {0};

        assert_ok(backup_spec_parse(VIEW_OF_ARRAY(released), &spec));
        assert_int_equal(spec.machine.options, format == 2 ? MACHINE_VTPM : 0);
        assert_ok(backup_spec_seal(&spec, VIEW_OF_ARRAY(key), &image, nonce, &box));
        assert_ok(
            vm_box_open(VIEW_OF_ARRAY(key), BOX_BACKUP, &image, bytes_view(&box), &plaintext));
        assert_true(view_equal(bytes_view(&plaintext), VIEW_OF_ARRAY(released)));
    }
}

TEST(a_backup_keeps_the_share_in_a_format_that_earlier_releases_refuse)
{
    static const uint8_t key[VM_KEY_SIZE], nonce[AEAD_NONCE_SIZE];
    const struct view service = view_string("the service's public key");
    const struct digest image = {{1}};
    OWN(bytes) struct bytes box = {0}, plaintext = {0};
    struct vm_spec spec = {0}, opened = {0};

    vm_spec_set_share(&spec, service);
    assert_ok(backup_spec_seal(&spec, VIEW_OF_ARRAY(key), &image, nonce, &box));
    assert_ok(backup_spec_open(bytes_view(&box), VIEW_OF_ARRAY(key), &image, &opened));
    assert_true(opened.has_share && view_equal(vm_spec_share_key(&opened), service));

    assert_ok(vm_box_open(VIEW_OF_ARRAY(key), BOX_BACKUP, &image, bytes_view(&box), &plaintext));
    assert_int_equal(plaintext.data[0], 4);
    /* That format without a key must not pass for a VM without a share. */
    plaintext.size -= service.size;
    plaintext.data[plaintext.size - 1] = 0;
    assert_status(backup_spec_parse(bytes_view(&plaintext), &(struct vm_spec){0}),
                  STATUS_MALFORMED);
}
