/* What findings come to (docs/reference/health-properties.md). */
#include "lib/health/verdict.h"
#include "tests/support/base/test.h"

#include <stdio.h>
#include <string.h>

static const struct health_policy no_policy;

static const char *verdict_of(const char *findings, const struct health_policy *policy)
{
    struct finding_names names;

    strcpy(names.text, findings);
    return health_verdict_name(health_verdict_of(&names, policy));
}

TEST(the_heaviest_finding_decides_and_none_that_is_not_known_is_healthy)
{
    assert_string_equal(verdict_of("", &no_policy), "healthy");
    assert_string_equal(verdict_of("booting", &no_policy), "unknown");
    assert_string_equal(verdict_of("of-a-later-release", &no_policy), "unknown");
    assert_string_equal(verdict_of("hidden-task no-types", &no_policy), "unhealthy");
}

TEST(the_policy_says_whether_tracing_is_healthy)
{
    assert_string_equal(verdict_of("traced", &no_policy), "healthy");
    assert_string_equal(verdict_of("traced", &(struct health_policy){.forbids_tracing = true}),
                        "unhealthy");
}

TEST(names_are_sorted_once_and_nothing_else_is_taken)
{
    static const char *const wrong[] = {"b a", "a a", "a  b", " a", "a ", "A", "a\n", "a,b"};
    struct finding_names names = {0};

    assert_true(finding_names_add(&names, "m") && finding_names_add(&names, "z") &&
                finding_names_add(&names, "a") && finding_names_add(&names, "m") &&
                finding_names_add(&names, "m-2"));
    assert_string_equal(names.text, "a m m-2 z");
    assert_true(finding_names_are_valid(names.text) && finding_names_are_valid(""));
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_false(finding_names_are_valid(wrong[i]));
    }
}

TEST(where_room_is_short_what_is_bad_stays)
{
    struct health_findings findings = {0};
    struct finding_names names;
    char subject[16];

    for (unsigned i = 0; i < HEALTH_ITEM_COUNT_MAX; i++) {
        (void)snprintf(subject, sizeof subject, "tracer %u", i);
        health_findings_add(&findings, FOUND_TRACED, subject);
    }
    health_findings_add(&findings, FOUND_HIDDEN_TASK, "\033[2J");
    assert_int_equal(findings.left_out, 1);
    assert_string_equal(findings.items[HEALTH_ITEM_COUNT_MAX - 1].subject, "?[2J");

    memset(findings.has, true, sizeof findings.has);
    names = finding_names_of(&findings);
    for (enum health_finding finding = 0; finding < FOUND_COUNT; finding++) {
        assert_true(finding_name_is_valid(health_finding_name(finding)));
        assert_true(finding_names_have(&names, finding) ||
                    health_finding_weight(finding) != WEIGHT_BAD);
    }
}

TEST(a_share_of_the_cpus_is_judged_exactly_and_told_coarsely)
{
    const struct health_policy policy = {.cpu_percent = 82};
    struct finding_names names = {0};

    assert_int_equal(health_judge_cpu(82, &policy, &names), 80);
    assert_int_equal(health_judge_cpu(50, &no_policy, &names), 50);
    assert_string_equal(names.text, "");
    assert_int_equal(health_judge_cpu(81, &policy, &names), 80);
    assert_string_equal(names.text, "cpu-starved");

    strcpy(names.text, "host-unreadable");
    (void)health_judge_cpu(0, &policy, &names);
    assert_string_equal(names.text, "host-unreadable");
}

/* --- the kernel's constants --- */

static struct kernel_baseline boot_of(uint8_t place, uint8_t constants, uint64_t reset_count)
{
    return (struct kernel_baseline){
        {reset_count, {{place}}, {{0, constants}}}, .start_generation = 1, .node = 1};
}

static struct kernel_baseline moved(struct kernel_baseline boot, uint64_t node, uint64_t migration)
{
    boot.node = node;
    boot.last_migration = migration;
    return boot;
}

static const char *found(struct kernel_baseline *baseline, struct kernel_baseline seen)
{
    static struct finding_names names;

    names = (struct finding_names){0};
    *baseline = health_judge_boot(baseline, &seen, &names);
    return names.text;
}

TEST(changed_constants_are_found_until_the_machine_is_reset)
{
    struct kernel_baseline baseline = {0}, restarted = boot_of(1, 4, 1);

    assert_string_equal(found(&baseline, boot_of(1, 1, 0)), "");
    assert_string_equal(found(&baseline, boot_of(1, 2, 0)), "constants-changed");
    assert_string_equal(found(&baseline, boot_of(1, 2, 0)), "constants-changed");
    assert_string_equal(found(&baseline, boot_of(1, 3, 1)), "");
    restarted.start_generation = 9;
    assert_string_equal(found(&baseline, restarted), "");
}

TEST(neither_a_migration_nor_a_moved_kernel_gives_an_intruder_a_fresh_start)
{
    struct kernel_baseline baseline = boot_of(1, 1, 2);

    assert_string_equal(found(&baseline, boot_of(2, 2, 2)), "kernel-moved");
    assert_string_equal(found(&baseline, boot_of(2, 2, 2)), "kernel-moved");
    assert_string_equal(found(&baseline, moved(boot_of(1, 2, 2), 1, 1)), "constants-changed");
    assert_string_equal(found(&baseline, moved(boot_of(1, 2, 0), 1, 3)), "constants-changed");
    assert_string_equal(found(&baseline, moved(boot_of(1, 2, 0), 2, 4)), "constants-changed");
}

TEST(a_reboot_on_either_side_of_a_migration_is_no_change)
{
    struct kernel_baseline baseline = boot_of(1, 1, 1);

    assert_string_equal(found(&baseline, moved(boot_of(1, 2, 1), 2, 1)), "");
    assert_string_equal(found(&baseline, moved(boot_of(2, 3, 0), 3, 2)), "");
}

TEST(a_node_that_shows_no_constants_has_not_shown_health)
{
    struct kernel_baseline baseline = boot_of(1, 1, 0);

    assert_string_equal(found(&baseline, boot_of(0, 0, 5)), "no-monitor");
    assert_string_equal(found(&baseline, boot_of(1, 2, 0)), "constants-changed");
}

TEST(migrate_answers_only_what_the_host_is_to_blame_for)
{
    struct health_policy policy = {.rule_count = 1, .rules = {{PROPERTY_CPU, HEALTH_MIGRATE, 1}}};

    assert_null(health_policy_fault(&policy, true));
    assert_non_null(health_policy_fault(&policy, false));
    policy.rules[0].property = PROPERTY_RUNTIME;
    assert_non_null(health_policy_fault(&policy, true));
}
