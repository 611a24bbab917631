/* Boot data, the keys of SSH in it, and the volume that is made of it, read back by libarchive. */
#include "tests/support/base/test.h"

#include "lib/base/text.h"
#include "lib/protocol/cloudinit/boot_volume.h"
#include "lib/protocol/cloudinit/ssh_key.h"
#include "lib/protocol/types/guest_platform.h"

#include <archive.h>
#include <archive_entry.h>
#include <stdlib.h>
#include <string.h>

#define KEY "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g"

[[gnu::nonstring]] static const uint8_t vm_key[32] = "thirty-two bytes that are a key.";

static enum status build(const char *host_name, const char *ssh_keys)
{
    OWN(bytes) struct bytes bytes = {0};

    return boot_data_build(
        &(struct boot_data){.host_name = view_string(host_name), .ssh_keys = view_string(ssh_keys)},
        &bytes);
}

TEST(a_name_or_key_that_could_become_yaml_is_refused)
{
    static const char *const names[] = {"", "a\nb", "a\"b", "-a", "a-", "a..b", "a.", "a_b", "a b"};
    struct boot_data data;

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        assert_status(build(names[i], ""), STATUS_MALFORMED);
    }
    assert_status(build("a", KEY), STATUS_MALFORMED);
    assert_status(build("a", KEY "\r\n"), STATUS_MALFORMED);
    assert_status(build("a", KEY "\n\n"), STATUS_MALFORMED);
    assert_ok(build("web-1.example.org", KEY "\n"));
    assert_ok(boot_data_parse((struct view){(const uint8_t *)"\1\0\1a\0\0\0\0", 8}, &data));
    assert_status(boot_data_parse((struct view){(const uint8_t *)"\1\0\1\"\0\0\0\0", 8}, &data),
                  STATUS_MALFORMED);
}

TEST(a_preshared_key_is_whole_and_not_zero)
{
    static const uint8_t zeroes[BOOT_PRESHARED_KEY_SIZE];
    struct boot_data data = {.host_name = view_string("a"), .preshared_key = VIEW_OF_ARRAY(zeroes)};
    OWN(bytes) struct bytes bytes = {0};
    struct boot_data parsed;

    assert_status(boot_data_build(&data, &bytes), STATUS_MALFORMED);
    data.preshared_key = (struct view){vm_key, sizeof vm_key - 1};
    assert_status(boot_data_build(&data, &bytes), STATUS_MALFORMED);
    data.preshared_key = VIEW_OF_ARRAY(vm_key);
    assert_ok(boot_data_build(&data, &bytes));
    assert_ok(boot_data_parse(bytes_view(&bytes), &parsed));
    assert_true(view_equal(parsed.preshared_key, data.preshared_key));
    assert_status(boot_data_parse((struct view){bytes.data, bytes.size - 1}, &parsed),
                  STATUS_MALFORMED);
    memset(bytes.data + bytes.size - sizeof vm_key, 0, sizeof vm_key);
    assert_status(boot_data_parse(bytes_view(&bytes), &parsed), STATUS_MALFORMED);
}

TEST(a_file_that_has_no_public_keys_is_refused_with_the_reason)
{
    static const char *const cases[][2] = {
        {"-----BEGIN OPENSSH PRIVATE KEY-----\n", "private key"},
        {"PuTTY-User-Key-File-3: ssh-ed25519\n", "private key"},
        {"---- BEGIN SSH2 PUBLIC KEY ----\n", "ssh-keygen -i"},
        {"# nothing\n\n", "no key"},
        {KEY "\nssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQF\n", "line 2"},
        {"ssh-rsa AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g", "line 1"},
        {"command=true " KEY, "line 1 has something before its key"},
        {"$ " KEY, "line 1 has something before its key"},
        {"no-pty,form=\"192.0.2.1\" " KEY, "line 1 has something before its key"},
        {"command=\"true " KEY, "line 1 is no whole"},
        {"\n" KEY " one" KEY " two", "line 2 has two keys"},
        {KEY " " KEY, "line 1 has two keys"},
    };
    struct refusal refusal;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        OWN(writer) struct writer lines = writer_new(BOOT_SSH_KEYS_SIZE_MAX);

        assert_refused(ssh_keys_parse(view_string(cases[i][0]), &lines, &refusal), refusal,
                       REFUSAL_MALFORMED);
        assert_non_null(strstr(refusal.detail, cases[i][1]));
    }
}

TEST(the_options_of_an_authorized_keys_line_are_passed_on)
{
    static const char text[] = "from=\"192.0.2.0/24,*.example\" " KEY " me\n"
                               "restrict,Pty,command=\"echo \\\"a, b\\\" 'c'\" " KEY "\n"
                               "cert-authority " KEY "\n";
    OWN(writer) struct writer lines = writer_new(BOOT_SSH_KEYS_SIZE_MAX);

    assert_ok(ssh_keys_parse(view_string(text), &lines, NULL));
    assert_true(view_equal((struct view){lines.data, lines.size}, view_string(text)));
}

TEST(keys_are_taken_as_people_keep_them)
{
    OWN(writer) struct writer lines = writer_new(BOOT_SSH_KEYS_SIZE_MAX);

    assert_ok(ssh_keys_parse(view_string("# mine\n  " KEY "\tme at home \n\n" KEY " J\xc3\xbcrgen"),
                             &lines, NULL));
    assert_true(view_equal((struct view){lines.data, lines.size},
                           view_string(KEY " me at home\n" KEY "\n")));
}

TEST(each_vm_has_a_host_key_of_its_own)
{
    const struct digest one = {{1}}, other = {{2}};
    struct ssh_public_key keys[3];

    assert_ok(ssh_host_key_public(VIEW_OF_ARRAY(vm_key), &one, &keys[0]));
    assert_ok(ssh_host_key_public(VIEW_OF_ARRAY(vm_key), &other, &keys[1]));
    assert_ok(ssh_host_key_public(digest_view(&other), &one, &keys[2]));
    assert_string_not_equal(keys[0].text, keys[1].text);
    assert_string_not_equal(keys[0].text, keys[2].text);
}

/* Valid until the next call. options: libarchive's. */
static const char *file_of(const struct boot_volume_content *content, const char *options,
                           const char *name)
{
    static uint8_t volume[BOOT_VOLUME_MEMBER_SIZE];
    static char text[BOOT_VOLUME_SIZE];
    struct archive *archive = archive_read_new();
    struct archive_entry *entry;
    la_ssize_t size;

    memset(volume, 0, sizeof volume);
    assert_ok(boot_volume_make(content, volume));
    assert_int_equal(archive_read_support_format_iso9660(archive), ARCHIVE_OK);
    assert_int_equal(archive_read_set_options(archive, options), ARCHIVE_OK);
    assert_int_equal(archive_read_open_memory(archive, volume, boot_volume_size(content)),
                     ARCHIVE_OK);
    do {
        assert_int_equal(archive_read_next_header(archive, &entry), ARCHIVE_OK);
    } while (strcmp(archive_entry_pathname(entry), name) != 0);
    size = archive_read_data(archive, text, sizeof text - 1);
    assert_true(size >= 0);
    text[size] = '\0';
    (void)archive_read_free(archive);
    return text;
}

TEST(the_volume_tells_cloud_init_name_keys_and_addresses)
{
    struct guest_card cards[2] = {{.mac = {2, 0, 1, 0, 0, 7}, .dns_count = 1, .mtu = 1400},
                                  {.mac = {2, 0, 2, 0, 0, 8}}};
    const struct boot_volume_content content = {
        .key = VIEW_OF_ARRAY(vm_key),
        .data = {view_string("web"), view_string(KEY " it's \"mine\"\n"),
                 view_string("#!/bin/sh\n")},
        .cards = cards,
        .card_count = 2,
    };
    struct ssh_public_key host_key;

    assert_true(ip_prefix_parse(view_string("192.0.2.10/24"), &cards[0].ip4.own));
    assert_true(ip_prefix_parse(view_string("2001:db8::a/64"), &cards[0].ip6.own));
    assert_true(ip_address_parse(view_string("192.0.2.1"), &cards[0].ip4.gateway));
    cards[0].dns[0] = cards[0].ip4.gateway;
    assert_string_equal(file_of(&content, "joliet", "meta-data"),
                        "instance-id: \"tccp-0000000000000000\"\nlocal-hostname: \"web\"\n"
                        "public-keys:\n- '" KEY " it''s \"mine\"'\n");
    assert_string_equal(
        file_of(&content, "joliet", "network-config"),
        "version: 2\nethernets:\n"
        "    eth0:\n      match: {macaddress: \"02:00:01:00:00:07\"}\n"
        "      set-name: eth0\n"
        "      addresses: [\"192.0.2.10/24\", \"2001:db8::a/64\"]\n"
        "      mtu: 1400\n"
        "      routes:\n      - {to: \"0.0.0.0/0\", via: \"192.0.2.1\", metric: 100}\n"
        "      nameservers:\n        addresses: [\"192.0.2.1\"]\n"
        "    eth1:\n      match: {macaddress: \"02:00:02:00:00:08\"}\n"
        "      set-name: eth1\n      dhcp4: true\n");
    assert_string_equal(file_of(&content, "!joliet", "USER-DATA"), "#!/bin/sh\n");
    assert_ok(ssh_host_key_public(content.key, &content.vm, &host_key));
    assert_non_null(strstr(file_of(&content, "joliet", "vendor-data"), host_key.text));
}

/* The volume of a released format must not change, or its VMs could not migrate between releases.
 */
TEST(only_format_4_gets_the_clock_script)
{
    struct boot_volume_content content = {
        .key = VIEW_OF_ARRAY(vm_key), .data = {view_string("web")}, .version = FEATURE_CLOCK};

    assert_non_null(strstr(file_of(&content, "joliet", "tccp-clock"), "since_epoch"));
    assert_non_null(strstr(file_of(&content, "joliet", "vendor-data"), "tccp-clock"));
    content.version--;
    assert_null(strstr(file_of(&content, "joliet", "vendor-data"), "tccp-clock"));
}

TEST(the_volume_of_format_4_keeps_its_bytes)
{
    static uint8_t volume[BOOT_VOLUME_SIZE];
    const struct boot_volume_content content = {.key = VIEW_OF_ARRAY(vm_key),
                                                .data.host_name = view_string("web"),
                                                .version = GUEST_VERSION_INTEGRITY,
                                                .has_token_port = true,
                                                .is_changed = true};
    struct digest digest;

    assert_ok(boot_volume_make(&content, volume));
    digest = sha256(VIEW_OF_ARRAY(volume));
    assert_string_equal(hex_digest(&digest).text,
                        "2416ce17ff20ac37d35fa248eb90f0d0a6ffb6b312de2d452201910ab0a5bd41");
}

TEST(a_member_gets_its_preshared_key_in_a_file_that_cloud_init_does_not_copy)
{
    static const char key[] = "the preshared key has these byte";
    struct guest_card card = {.mtu = 9000, .dns_count = 1};
    const struct boot_volume_content content = {
        .key = VIEW_OF_ARRAY(vm_key),
        .data = {.host_name = view_string("web"), .preshared_key = view_string(key)},
        .cards = &card,
        .card_count = 1,
        .version = FEATURE_PRIVATE_NETWORK,
        .private_network = "acme"};

    assert_true(ip_prefix_parse(view_string("10.9.3.4/16"), &card.ip4.own));
    assert_true(ip_address_parse(view_string("10.9.0.1"), &card.dns[0]));
    assert_string_equal(file_of(&content, "joliet", "tccp-network"),
                        "network=acme\naddress=198.18.3.4\nmtu=8920\npreshared_key=tccp-psk\n"
                        "nameservers=' 10.9.0.1'\n");
    assert_string_equal(file_of(&content, "joliet", "tccp-psk"), key);
    assert_non_null(strstr(file_of(&content, "joliet", "vendor-data"), "/tccp-join\n"));
    assert_null(strstr(file_of(&content, "joliet", "vendor-data"), key));
}

TEST(the_largest_boot_data_fits_the_volume)
{
    static uint8_t keys[BOOT_SSH_KEYS_SIZE_MAX], user_data[BOOT_USER_DATA_SIZE_MAX];
    struct guest_card cards[GUEST_CARD_COUNT_MAX] = {{.dns_count = CARD_DNS_COUNT_MAX}};
    static uint8_t volume[BOOT_VOLUME_SIZE];
    struct boot_volume_content content = {
        .key = VIEW_OF_ARRAY(vm_key),
        .data = {view_string("web"), VIEW_OF_ARRAY(keys), VIEW_OF_ARRAY(user_data)},
        .cards = cards,
        .card_count = GUEST_CARD_COUNT_MAX,
        .has_token_port = true,
        .version = GUEST_VERSION_LATEST,
    };
    struct ip_prefix longest;

    for (size_t i = 0; i < sizeof keys; i++) {
        keys[i] = i % 2 ? '\n' : '\'';
    }
    memset(user_data, 'u', sizeof user_data);
    assert_true(ip_prefix_parse(view_string("ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"), &longest));
    cards[0].mtu = CARD_MTU_MAX;
    cards[0].ip4 = cards[0].ip6 = (struct card_address){longest, longest.address};
    for (size_t i = 0; i < CARD_DNS_COUNT_MAX; i++) {
        cards[0].dns[i] = longest.address;
    }
    for (size_t i = 1; i < GUEST_CARD_COUNT_MAX; i++) {
        cards[i] = cards[0];
    }
    assert_int_equal(strlen(file_of(&content, "joliet", "user-data")), sizeof user_data);

    /* After a change, the keys are on the volume twice more. No real key is shorter than this. */
    content.is_changed = true;
    content.launch_keys = content.data.ssh_keys;
    assert_status(boot_volume_make(&content, volume), STATUS_TOO_LARGE);
    for (size_t i = 0; i < sizeof keys; i++) {
        keys[i] = i % 64 == 63 ? '\n' : 'k';
    }
    content.private_network = "acme";
    content.data.preshared_key = VIEW_OF_ARRAY(vm_key);
    assert_int_equal(strlen(file_of(&content, "joliet", "user-data")), sizeof user_data);
}

TEST(a_change_of_networks_makes_a_new_instance)
{
    const struct boot_volume_content content = {
        .key = VIEW_OF_ARRAY(vm_key), .data.host_name = view_string("web"), .networks_number = 3};

    assert_string_equal(file_of(&content, "joliet", "meta-data"),
                        "instance-id: \"tccp-0000000000000000-3\"\nlocal-hostname: \"web\"\n");
}

TEST(the_volume_of_an_earlier_format_gets_the_key_script_only_with_new_boot_data)
{
    struct boot_volume_content content = {.key = VIEW_OF_ARRAY(vm_key),
                                          .data.host_name = view_string("web"),
                                          .version = GUEST_VERSION_DISPLAY,
                                          .networks_number = 3};

    assert_null(strstr(file_of(&content, "joliet", "vendor-data"), "launch_keys"));
    content.is_changed = true;
    content.user_data_number = 5;
    assert_non_null(strstr(file_of(&content, "joliet", "vendor-data"), "launch_keys"));
    assert_non_null(strstr(file_of(&content, "joliet", "meta-data"), "0000-5\""));
}
