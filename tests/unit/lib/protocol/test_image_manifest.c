#include "tests/support/vm/vm.h"

#include <stdio.h>

TESTS_HAVE(.before_all = vm_set_up, .after_all = vm_tear_down);

static void assert_build_malformed(const struct image_manifest *manifest)
{
    OWN(bytes) struct bytes bytes = {0};

    assert_status(image_manifest_build(manifest, &bytes), STATUS_MALFORMED);
}

TEST(a_manifest_without_what_it_needs_is_malformed)
{
    struct vm_fixture *vm = *state;
    struct image_manifest manifest = vm->manifest;

    manifest.disk.size = 0;
    assert_build_malformed(&manifest);
    manifest = vm->manifest;
    manifest.disk.digest = (struct digest){{0}};
    assert_build_malformed(&manifest);
    manifest = vm->manifest;
    manifest.vcpu_count = 0;
    assert_build_malformed(&manifest);
    manifest = vm->manifest;
    manifest.vcpu_count = IMAGE_VCPU_COUNT_MAX + 1;
    assert_build_malformed(&manifest);
    manifest = vm->manifest;
    manifest.memory_size = 0;
    assert_build_malformed(&manifest);
    manifest = vm->manifest;
    manifest.memory_size++;
    assert_build_malformed(&manifest);
    manifest = vm->manifest;
    manifest.memory_size = IMAGE_MEMORY_SIZE_MAX + IMAGE_MEMORY_UNIT;
    assert_build_malformed(&manifest);
    manifest = vm->manifest;
    manifest.disk.size = IMAGE_BLOB_SIZE_MAX + 1;
    assert_build_malformed(&manifest);
    manifest = vm->manifest;
    manifest.command_line[0] = '\n';
    assert_build_malformed(&manifest);
    /* initrd or command line without a kernel */
    manifest = vm->manifest;
    manifest.kernel.size = 0;
    assert_build_malformed(&manifest);
    manifest.initrd.size = 0;
    assert_build_malformed(&manifest);
}

TEST(each_second_disk_of_a_manifest_has_a_name_of_its_own_a_file_and_a_size)
{
    struct vm_fixture *vm = *state;
    struct image_manifest good = vm->manifest, wrong[4], parsed;
    OWN(bytes) struct bytes bytes = {0};

    memset(good.command_line, 'x', IMAGE_COMMAND_LINE_LENGTH_MAX);
    for (unsigned i = 0; i < SECOND_DISK_COUNT_MAX; i++) {
        struct image_disk *disk = &good.second_disks[good.second_disk_count++];

        *disk = (struct image_disk){.blob = good.disk, .size = DISK_SIZE_MAX};
        memset(disk->name, 'a' + (int)i, SECOND_DISK_NAME_LENGTH_MAX);
    }
    assert_ok(image_manifest_build(&good, &bytes));
    assert_ok(image_manifest_parse(bytes_view(&bytes), &parsed, NULL));
    assert_ptr_equal(image_manifest_disk(&parsed, good.second_disks[6].name),
                     &parsed.second_disks[6]);
    wrong[0] = wrong[1] = wrong[2] = wrong[3] = good;
    wrong[0].second_disks[6] = good.second_disks[0];
    wrong[1].second_disks[6].name[1] = '/';
    wrong[2].second_disks[6].blob.size = 0;
    wrong[3].second_disks[6].size--;
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_build_malformed(&wrong[i]);
    }
}

TEST(another_encoding_of_a_manifest_is_malformed)
{
    struct vm_fixture *vm = *state;
    uint8_t longer[IMAGE_MANIFEST_SIZE_MAX + 1] = {0};
    size_t size = vm->manifest_bytes.size;
    struct image_manifest manifest;
    struct refusal refusal;

    memcpy(longer, vm->manifest_bytes.data, size);
    /* an unknown field; a field twice */
    memcpy(longer + size, "\xf8\x07\x01", 3);
    assert_refused(image_manifest_parse((struct view){longer, size + 3}, &manifest, &refusal),
                   refusal, REFUSAL_MALFORMED);
    memcpy(longer + size, "\x08\x01", 2);
    assert_refused(image_manifest_parse((struct view){longer, size + 2}, &manifest, &refusal),
                   refusal, REFUSAL_MALFORMED);
    assert_refused(image_manifest_parse((struct view){longer, size - 1}, &manifest, &refusal),
                   refusal, REFUSAL_MALFORMED);
    assert_refused(image_manifest_parse((struct view){0}, &manifest, &refusal), refusal,
                   REFUSAL_MALFORMED);
    assert_refused(image_manifest_parse(VIEW_OF_ARRAY(longer), &manifest, &refusal), refusal,
                   REFUSAL_TOO_LARGE);
}

TEST(a_manifest_says_what_was_put_into_it)
{
    struct vm_fixture *vm = *state;
    struct image_manifest seen, bare = {.disk = vm->manifest.disk,
                                        .kernel_profile = {{0}},
                                        .vcpu_count = 1,
                                        .memory_size = IMAGE_MEMORY_UNIT};
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(image_manifest_parse(bytes_view(&vm->manifest_bytes), &seen, NULL));
    assert_true(digest_equal(&seen.kernel.digest, &vm->manifest.kernel.digest));
    assert_true(digest_equal(&seen.initrd.digest, &vm->manifest.initrd.digest));
    assert_int_equal(seen.disk.size, vm->manifest.disk.size);
    assert_string_equal(seen.command_line, vm->manifest.command_line);
    assert_int_equal(seen.vcpu_count, 2);
    assert_int_equal(seen.memory_size, 256 << 20);
    assert_ok(image_manifest_build(&bare, &bytes));
    assert_ok(image_manifest_parse(bytes_view(&bytes), &seen, NULL));
    assert_int_equal(seen.kernel.size, 0);
}

TEST(a_manifest_signed_by_another_or_for_another_perimeter_is_refused)
{
    struct vm_fixture *vm = *state;
    struct scope other = vm_other_perimeter(vm);
    struct view manifest = bytes_view(&vm->manifest_bytes);
    struct refusal refusal;

    assert_ok(image_manifest_check(manifest, bytes_view(&vm->manifest_signature),
                                   &vm->scope.perimeter_id, vm->cust_public, &refusal));
    assert_refused(image_manifest_check(manifest, bytes_view(&vm->manifest_signature),
                                        &vm->scope.perimeter_id, vm->stranger_public, &refusal),
                   refusal, REFUSAL_BAD_SIGNATURE);
    assert_refused(image_manifest_check(manifest, bytes_view(&vm->manifest_signature),
                                        &other.perimeter_id, vm->cust_public, &refusal),
                   refusal, REFUSAL_BAD_SIGNATURE);
    assert_no_changed_byte_passes(
        vm->manifest_bytes, image_manifest_check(manifest, bytes_view(&vm->manifest_signature),
                                                 &vm->scope.perimeter_id, vm->cust_public, NULL));
}

/* ---- policies ---- */

static void assert_policy_malformed(const struct launch_policy *policy)
{
    OWN(bytes) struct bytes bytes = {0};

    assert_status(launch_policy_build(policy, &bytes), STATUS_MALFORMED);
}

TEST(a_policy_beyond_its_limits_is_malformed)
{
    struct vm_fixture *vm = *state;
    struct launch_policy policy = vm->policy;
    OWN(bytes) struct bytes bytes = {0};

    policy.rule_count = POLICY_RULE_COUNT_MAX + 1;
    assert_policy_malformed(&policy);
    policy = vm->policy;
    policy.rules[0].value_count = POLICY_VALUE_COUNT_MAX + 1;
    assert_policy_malformed(&policy);
    policy = vm->policy;
    policy.rules[0].value_count = 0;
    assert_policy_malformed(&policy);
    policy = vm->policy;
    policy.rules[1].key[0] = '\0';
    assert_policy_malformed(&policy);
    policy = vm->policy;
    policy.rules[1].values[0][0] = '\x7f';
    assert_policy_malformed(&policy);
    policy = vm->policy;
    policy.after_ms = POLICY_AFTER_MS_MAX + 1;
    assert_policy_malformed(&policy);
    policy = vm->policy;
    for (unsigned rule = 0; rule < POLICY_RULE_COUNT_MAX; rule++) {
        memset(policy.rules[rule].key, 'k', POLICY_TEXT_LENGTH_MAX);
        policy.rules[rule].value_count = POLICY_VALUE_COUNT_MAX;
        for (unsigned value = 0; value < POLICY_VALUE_COUNT_MAX; value++) {
            memset(policy.rules[rule].values[value], 'v', POLICY_TEXT_LENGTH_MAX);
            policy.rules[rule].values[value][POLICY_TEXT_LENGTH_MAX] = '\0';
        }
        policy.rules[rule].key[POLICY_TEXT_LENGTH_MAX] = '\0';
    }
    policy.rule_count = POLICY_RULE_COUNT_MAX;
    assert_status(launch_policy_build(&policy, &bytes), STATUS_TOO_LARGE);
}

TEST(a_token_issuer_is_a_plain_https_url_and_needs_tokens)
{
    static const char *const bad[] = {
        "id.example",   "http://a",     "https://",      "https://A",     "https://a/",
        "https://a//b", "https://a/..", "https://a/./b", "https://a/b?",  "https://a/b#",
        "https://a@b",  "https://a:",   "https://a:1b",  "https://a/%2e", "https://a/\"",
        "https://a/\\", "https://a/b c"};
    struct launch_policy policy = {.token_issuer = "https://id-1.example:8443/.My_tccp/~a"}, seen;
    OWN(bytes) struct bytes bytes = {0};

    assert_policy_malformed(&policy);
    policy.health.token_needs = 1U << PROPERTY_STARTUP;
    assert_ok(launch_policy_build(&policy, &bytes));
    assert_ok(launch_policy_parse(bytes_view(&bytes), &seen, NULL));
    assert_string_equal(seen.token_issuer, policy.token_issuer);
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        (void)snprintf(policy.token_issuer, sizeof policy.token_issuer, "%s", bad[i]);
        assert_policy_malformed(&policy);
    }
}

TEST(a_policy_without_an_action_on_a_lost_lease_is_malformed)
{
    struct vm_fixture *vm = *state;
    struct launch_policy seen;
    struct refusal refusal;
    uint8_t *action = memmem(vm->policy_bytes.data, vm->policy_bytes.size, "\x18\x02", 2);

    assert_non_null(action);
    for (uint8_t value = 0; value < 8; value++) {
        action[1] = value;
        if (value == 1 || value == 2) {
            assert_ok(launch_policy_parse(bytes_view(&vm->policy_bytes), &seen, NULL));
        } else {
            assert_refused(launch_policy_parse(bytes_view(&vm->policy_bytes), &seen, &refusal),
                           refusal, REFUSAL_MALFORMED);
        }
    }
    action[1] = 2;
}

TEST(a_policy_says_what_was_put_into_it)
{
    struct vm_fixture *vm = *state;
    struct launch_policy seen;

    assert_ok(launch_policy_parse(bytes_view(&vm->policy_bytes), &seen, NULL));
    assert_int_equal(seen.rule_count, 2);
    assert_string_equal(seen.rules[0].key, "zone");
    assert_string_equal(seen.rules[0].values[1], "b");
    assert_int_equal(seen.on_lost_lease, ON_LOST_LEASE_STOP);
    assert_int_equal(seen.after_ms, 60000);
    assert_true(seen.may_migrate && seen.needs_host_profile);
    assert_false(seen.may_revert || seen.may_restart);
}
