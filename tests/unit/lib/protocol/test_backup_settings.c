/* What a backup keeps of its VM opens only beside its own image. */
#include "tests/support/base/test.h"

#include "lib/protocol/disk/backup_settings.h"

TEST(settings_open_only_unchanged_and_with_their_image_and_its_key)
{
    static const uint8_t key[VM_KEY_SIZE] = {1}, other_key[VM_KEY_SIZE] = {2};
    static const uint8_t nonce[AEAD_NONCE_SIZE];
    const struct digest image = {{1}}, other_image = {{2}};
    struct backup_settings opened, settings = {.policy = {.after_ms = 7000, .may_migrate = true},
                                               .network_count = 2,
                                               .networks = {"lan", "back"}};
    OWN(bytes) struct bytes box = {0};
    struct refusal refusal;

    assert_ok(firewall_parse("tcp/443,icmp", &settings.firewall, &refusal));
    assert_ok(backup_settings_seal(&settings, VIEW_OF_ARRAY(key), &image, nonce, &box));
    assert_false(view_contains(bytes_view(&box), "tcp/443"));
    assert_status(backup_settings_open(bytes_view(&box), VIEW_OF_ARRAY(other_key), &image, &opened),
                  STATUS_UNTRUSTED);
    assert_status(backup_settings_open(bytes_view(&box), VIEW_OF_ARRAY(key), &other_image, &opened),
                  STATUS_UNTRUSTED);

    assert_ok(backup_settings_open(bytes_view(&box), VIEW_OF_ARRAY(key), &image, &opened));
    assert_true(opened.policy.may_migrate);
    assert_int_equal(opened.policy.after_ms, 7000);
    assert_int_equal(opened.network_count, 2);
    assert_string_equal(opened.networks[1], "back");
    assert_string_equal(firewall_show(&opened.firewall).text, "tcp/443,icmp");

    box.data[box.size / 2] ^= 1;
    assert_status(backup_settings_open(bytes_view(&box), VIEW_OF_ARRAY(key), &image, &opened),
                  STATUS_UNTRUSTED);
}
