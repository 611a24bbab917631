/* Logs as other firmware, boot loaders and kernels write them than those of the captured boots:
 * each is learned and accepted by its own text, or refused by the name of its cause. */
#include "lib/policy/policy.h"
#include "lib/policy/policy_remedy.h"

#include "tests/unit/lib/attest/log_pieces.h"
#include "tests/unit/lib/attest/log_writer.h"
#include "tests/unit/lib/policy/policy_helper.h"

#include <stdio.h>

static const struct digest some = {{0xaa}};
static const uint8_t zeroes[50];

static void says(struct view text, const char *part)
{
    if (!view_contains(text, part)) {
        fail_msg("%.*s\nlacks: %s", (int)text.size, (const char *)text.data, part);
    }
}

static struct writer log_new(void)
{
    struct writer log = writer_new(LOG_SIZE_MAX);

    event_log_begin(&log);
    return log;
}

/* Up to the start of a boot loader. */
static struct writer firmware_log(void)
{
    struct writer log = log_new();

    separators_write(&log);
    event_write(&log, 4, EVENT_EFI_BOOT_SERVICES_APPLICATION, &some, (struct view){0});
    return log;
}

static void grub_write(struct writer *log, uint32_t pcr, const char *label, const char *measured)
{
    struct digest digest = sha256(view_string(measured));
    char data[128];
    int size = snprintf(data, sizeof data, "%s%s", label, measured);

    event_write(log, pcr, EVENT_IPL, &digest,
                (struct view){(const uint8_t *)data, (size_t)size + 1});
}

static struct pcr_bank values_of(const struct writer *log)
{
    struct pcr_bank bank;

    assert_ok(event_log_replay(written(log), &bank, NULL));
    bank.mask = PCR_MASK_ALL;
    return bank;
}

/* REFUSAL_NONE where the policy accepts the boot. */
static struct refusal verdict(const struct bytes *text, const struct writer *log)
{
    OWN(policy) struct policy *policy = policy_of(bytes_view(text));
    OWN(reference_set) struct reference_set *set = set_of(policy);
    const struct reference_list list = {1, {set}};
    const struct reference_set *accepted_by;
    struct pcr_bank quoted = values_of(log);
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status =
        reference_list_check_boot(&list, 0, written(log), &quoted, &accepted_by, &refusal);

    assert_status(status, refusal.code == REFUSAL_NONE ? STATUS_OK : STATUS_REFUSED);
    return refusal;
}

/* The text, which accepts the boot; or no boot at all, where something is `missing`. */
static struct bytes learned(const struct writer *log, const char *missing)
{
    const struct good_boot boot = {.event_log = written(log),
                                   .judged_pcrs = PCR_MASK_BOOT | 1 << 12};
    OWN(policy) struct policy *policy = policy_new();
    struct refusal refusal;
    struct bytes text;
    size_t unread;

    assert_ok(policy_set_name(policy, view_string("p")));
    assert_status(policy_learn(policy, &boot, &unread, &refusal),
                  missing ? STATUS_REFUSED : STATUS_OK);
    if (missing) {
        says(view_string(refusal.detail), missing);
    }
    assert_ok(policy_text_print(policy, &text));
    assert_int_equal(verdict(&text, log).code, missing ? REFUSAL_POLICY_MISSING : REFUSAL_NONE);
    return text;
}

/* --- firmware --- */

TEST(pcr_0_starts_where_the_tpm_had_it)
{
    /* H: an H-CRTM; e: another event; a digit: StartupLocality, padded as by coreboot. */
    static const struct {
        const char *events;
        uint8_t start;
    } cases[] = {{"He", 4}, {"4He", 4}, {"0H", 4}, {"H3e", 4}, {"HH", 4}, {"eH", 0}, {"3e", 3}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        OWN(writer) struct writer log = log_new();
        struct digest expected = {.bytes[SHA256_SIZE - 1] = cases[i].start};
        uint8_t data[50] = "StartupLocality";
        struct pcr_bank bank;

        for (const char *at = cases[i].events; *at; at++) {
            uint32_t type = *at == 'H'   ? EVENT_EFI_HCRTM_EVENT
                            : *at == 'e' ? EVENT_POST_CODE
                                         : EVENT_NO_ACTION;

            data[16] = (uint8_t)(*at - '0');
            event_write(&log, 0, type, &some, VIEW_OF_ARRAY(data));
            if (type != EVENT_NO_ACTION) {
                pcr_extend(&expected, &some);
            }
        }
        bank = values_of(&log);
        assert_true(digest_equal(&bank.values[0], &expected));
    }
}

TEST(separators_are_as_many_as_the_policy_says_whatever_their_data)
{
    struct digest separator = sha256((struct view){zeroes, 4});
    OWN(writer) struct writer log = log_new();

    event_write(&log, 4, EVENT_EFI_BOOT_SERVICES_APPLICATION, &some, (struct view){0});
    event_write(&log, UINT32_MAX, EVENT_NO_ACTION, &some, view_string("of no PCR"));
    grub_write(&log, 8, "kernel_cmdline: ", "quiet");
    for (unsigned count = 0; count < 3; count++) {
        OWN(bytes) struct bytes fewer = learned(&log, NULL), more = {0};
        struct writer before = {.size = log.size};

        event_write(&log, 4, EVENT_SEPARATOR, &separator, VIEW_OF_ARRAY(zeroes));
        before.data = log.data;
        more = learned(&log, NULL);
        assert_int_equal(verdict(&fewer, &log).code, REFUSAL_EVENT_UNEXPECTED);
        assert_int_equal(verdict(&more, &before).code, REFUSAL_EVENT_MISSING);
    }
}

TEST(log_that_is_full_is_called_so_wherever_it_ends)
{
    OWN(writer) struct writer empty = log_new(), log = firmware_log();
    size_t size_max = log.size;
    struct refusal refusal;
    struct pcr_bank quoted;

    grub_write(&log, 9, "", "/vmlinuz");
    grub_write(&log, 8, "kernel_cmdline: ", "quiet");
    quoted = values_of(&log);
    for (size_t size = empty.size; size <= size_max; size++) {
        assert_refused(
            event_log_appraise((struct view){log.data, size}, &quoted, PCR_MASK_BOOT, &refusal),
            refusal, REFUSAL_EVENT_LOG);
        says(view_string(refusal.detail), "log is full");
        says(view_string(refusal.detail), "--values`)");
    }
    pcr_extend(&quoted.values[9], &some);
    assert_refused(event_log_appraise(written(&log), &quoted, PCR_MASK_BOOT, &refusal), refusal,
                   REFUSAL_QUOTE_DIGEST);
}

TEST(log_without_sha256_is_refused_by_what_it_is)
{
    static const struct {
        size_t at;
        uint8_t byte;
        const char *cause;
    } cases[] = {
        {0, 0, "enable the SHA-256 bank"}, {0, 1, "CCEL"}, {4, EVENT_S_CRTM_VERSION, "TPM 1.2"}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        OWN(writer) struct writer log = writer_new(LOG_SIZE_MAX);
        struct refusal refusal;
        struct pcr_bank bank;

        event_header_write(&log, (const uint16_t[]){TPM_ALGORITHM_SHA1}, 1);
        log.data[cases[i].at] = cases[i].byte;
        assert_refused(event_log_replay(written(&log), &bank, &refusal), refusal,
                       REFUSAL_EVENT_LOG);
        says(view_string(refusal.detail), cases[i].cause);
    }
}

/* --- boot loaders --- */

TEST(command_line_and_initrd_are_found_under_the_labels_of_each_grub)
{
    static const char *const cases[][4] = {
        {"grub_kernel_cmdline ", "grub_cmd ", "echo a: b", "grub_linuxefi Initrd"},
        {"kernel_cmdline: ", "grub_cmd: ", "initrd /rootfs.gz", "/rootfs.gz"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        OWN(writer) struct writer log = firmware_log();
        OWN(bytes) struct bytes text = {0};

        grub_write(&log, 8, cases[i][0], "quiet");
        grub_write(&log, 8, cases[i][1], cases[i][2]);
        grub_write(&log, 9, cases[i][3], "");
        text = learned(&log, NULL);
        says(bytes_view(&text), "event 9 IPL initrd = ");
        says(bytes_view(&text), cases[i][2]);
    }
}

TEST(boot_without_an_initrd_says_so_and_accepts_none_that_has_one)
{
    OWN(writer) struct writer log = firmware_log();
    OWN(bytes) struct bytes text = {0};

    grub_write(&log, 8, "kernel_cmdline: ", "quiet");
    grub_write(&log, 8, "grub_cmd: ", "initrdfail");
    text = learned(&log, NULL);
    says(bytes_view(&text), "initrd = none");
    grub_write(&log, 9, "/initrd.img", "");
    assert_int_equal(verdict(&text, &log).code, REFUSAL_EVENT_UNEXPECTED);
}

TEST(what_is_loaded_and_not_measured_gives_a_policy_that_fits_nobody)
{
    static const uint8_t options[] = "i\0n\0i\0t\0r\0d\0=\0x\0\0";
    struct digest digest = sha256(VIEW_OF_ARRAY(options));
    OWN(writer) struct writer grub = firmware_log(), systemd = firmware_log(), empty = log_new();
    struct bytes texts[4];

    texts[0] = learned(&empty, "no kernel");
    texts[1] = learned(&grub, "no load options");
    grub_write(&grub, 8, "kernel_cmdline: ", "quiet");
    grub_write(&grub, 8, "grub_cmd: ", "initrd /x");
    texts[2] = learned(&grub, "no initrd");
    event_write(&systemd, 12, EVENT_IPL, &digest, (struct view){options, sizeof options - 1});
    texts[3] = learned(&systemd, "no initrd");
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        assert_false(view_contains(bytes_view(&texts[i]), "initrd = none"));
        bytes_free(&texts[i]);
    }
}

/* --- shim --- */

/* A captured boot under Secure Boot, but for what its image was verified with. */
static struct writer unverified_log(void)
{
    OWN(pieces) struct pieces *pieces = events_load("uki-sb");
    struct writer log = log_new();

    for (size_t i = 0; i < pieces->count; i++) {
        const struct event *event = &pieces->events[i];

        if (event->type != EVENT_EFI_VARIABLE_AUTHORITY) {
            event_write(&log, event->pcr, event->type, &event->digest, event->data);
        }
    }
    return log;
}

/* A variable of one byte; `rest` is logged and not hashed. */
static void authority_write(struct writer *log, const char *name, uint8_t content, const char *rest)
{
    const uint8_t head[32] = {[16] = (uint8_t)strlen(name), [24] = 1};
    OWN(writer) struct writer data = writer_new(LOG_SIZE_MAX);
    struct digest digest;

    writer_view(&data, VIEW_OF_ARRAY(head));
    for (const char *at = name; *at; at++) {
        write_u16_le(&data, (uint8_t)*at);
    }
    writer_u8(&data, content);
    writer_view(&data, (struct view){zeroes, strlen(rest) == 1 ? 5 : 0}); /* as old shims pad it */
    digest = sha256(written(&data));
    writer_view(&data, view_string(rest));
    event_write(log, PCR_SECURE_BOOT, EVENT_EFI_VARIABLE_AUTHORITY, &digest, written(&data));
}

TEST(authority_with_a_byte_too_many_is_pinned_by_its_digest)
{
    OWN(writer) struct writer log = unverified_log();
    OWN(bytes) struct bytes text = {0};
    size_t size;

    authority_write(&log, "Shim", 1, "\xaf");
    size = log.size;
    text = learned(&log, NULL);
    says(bytes_view(&text), "secure_boot = required");
    says(bytes_view(&text), "# variable Shim");
    authority_write(&log, "Shim", 2, "\xaf");
    assert_int_equal(verdict(&text, &log).code, REFUSAL_SECURE_BOOT);
    log.size = size;
    separator_write(&log, PCR_SECURE_BOOT);
    assert_int_equal(verdict(&text, &log).code, REFUSAL_SECURE_BOOT);
}

TEST(sbat_level_is_a_revocation_list_and_verifies_no_image)
{
    OWN(writer) struct writer log = unverified_log(), bypass = unverified_log();
    OWN(bytes) struct bytes text = {0};
    struct refusal refusal;
    char line[REMEDY_SIZE];

    authority_write(&log, "db", 1, "");
    authority_write(&log, "SbatLevel", 1, "");
    text = learned(&log, NULL);
    says(bytes_view(&text), "# shim's revocation list");
    authority_write(&log, "SbatLevel", 2, "");
    refusal = verdict(&text, &log);
    assert_string_equal(refusal.finding.subject, "shim's revocation list (SbatLevel)");
    assert_true(policy_remedy(refusal.code, &refusal.finding, line));
    says(view_string(line), "authority = ");
    authority_write(&bypass, "SbatLevel", 1, "");
    authority_write(&bypass, "SbatLevel", 1, "to hide what it is");
    refusal = verdict(&text, &bypass);
    says(view_string(refusal.detail), "no image was verified");
}

/* --- IMA --- */

static void field_write(struct writer *writer, struct view field)
{
    write_u32_le(writer, (uint32_t)field.size);
    writer_view(writer, field);
}

TEST(ima_entry_is_learned_or_refused_with_the_setting_that_helps)
{
    static const struct {
        uint32_t pcr;
        const char *template, *hash, *cause;
    } cases[] = {
        {10, "ima-ngv2", "ima:sha256:", NULL},
        {10, "ima-sigv2", "ima:sha256:", NULL},
        {10, "ima-ngv2", "sha256:", "malformed"},
        {10, "ima-ngv2", ":sha256:", "malformed"},
        {10, "ima-ng", "verity:sha256:", "malformed"},
        {10, "ima-ngv2", "verity:sha256:", "digest_type="},
        {10, "ima-ng", "sm3:", "ima_hash=sha256"},
        {10, "ima", "", "ima_template=ima-ng"},
        {10, "ima-modsig", "sha256:", "template ima-modsig"},
        {10, "d-ng|n-ng|iuid|igid\n", "sha256:", "template d-ng|n-ng|iuid|igid%0"},
        {11, "ima-ng", "sha256:", "pcr="},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        OWN(writer) struct writer log = writer_new(LOG_SIZE_MAX), data = writer_new(LOG_SIZE_MAX);
        OWN(policy) struct policy *policy = policy_new();
        struct refusal refusal;
        struct good_boot boot;
        size_t unread;

        write_u32_le(&data, (uint32_t)strlen(cases[i].hash) + 1 + SHA256_SIZE);
        writer_view(&data, view_string(cases[i].hash));
        writer_u8(&data, 0);
        writer_view(&data, digest_view(&some));
        field_write(&data, VIEW_OF_ARRAY("/x"));
        if (strstr(cases[i].template, "sig")) {
            field_write(&data, (struct view){0});
        }
        ima_write(&log, PCR_IMA, &some, "boot_aggregate", NULL, false);
        write_u32_le(&log, cases[i].pcr);
        writer_view(&log, (struct view){some.bytes, 20});
        field_write(&log, view_string(cases[i].template));
        field_write(&log, written(&data));
        boot = (struct good_boot){.ima_log = written(&log),
                                  .quoted_ima_pcr = ima_value(written(&log))};
        if (cases[i].cause) {
            assert_refused(policy_learn(policy, &boot, &unread, &refusal), refusal,
                           REFUSAL_IMA_LOG);
            says(view_string(refusal.detail), cases[i].cause);
        } else {
            assert_ok(policy_learn(policy, &boot, &unread, &refusal));
            assert_int_equal(policy->file_count, 1);
            assert_true(digest_equal(&policy->files[0].digest, &some));
        }
    }
}
