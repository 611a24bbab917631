/* What is refused on each leg of a measurement and a report (docs/internals/health-protocol.md). */
#include "lib/protocol/health/health_message.h"
#include "lib/protocol/health/health_report.h"
#include "tests/support/vm/vm.h"

TESTS_HAVE(.before_each = vm_set_up, .after_each = vm_tear_down);

static const char hook[] = "getpid -> module rootkit";

static struct health_order order_of(const struct vm_fixture *vm)
{
    return (struct health_order){.vm = vm->vm,
                                 .generation = 7,
                                 .registration = 5,
                                 .wants = {[PROPERTY_RUNTIME] = true, [PROPERTY_CPU] = true},
                                 .nonce = sha256(view_string("N3"))};
}

static struct bytes measure(const struct vm_fixture *vm, const struct health_order *order,
                            const struct signer *signer)
{
    static const struct health_entropy entropy;
    struct health_reading readings[PROPERTY_COUNT] = {[PROPERTY_CPU].cpu_percent = 93};
    OWN(secret) struct secret key = {0};
    struct bytes bytes;

    health_findings_add(&readings[PROPERTY_RUNTIME].findings, FOUND_SYSCALL_HOOKED, hook);
    readings[PROPERTY_RUNTIME].boot = (struct kernel_boot){2, vm->image, vm->customer};
    assert_ok(vm_box_key(VIEW_OF_ARRAY(vm->key), BOX_HEALTH, &vm->vm, &key));
    assert_ok(health_measurement_make(order, readings, secret_view(&key), &entropy, &vm->scope,
                                      signer, &bytes));
    return bytes;
}

/* Of the answer to another order, where order_of() was given. */
static const char *answered(const struct vm_fixture *vm, struct health_order other,
                            const struct signer *signer)
{
    const struct health_order order = order_of(vm);
    OWN(bytes) struct bytes bytes = measure(vm, &other, signer);
    OWN(health_measurement) struct health_measurement measurement = {0};
    struct refusal refusal = {0};

    (void)!health_measurement_check(bytes_view(&bytes), &order, &vm->scope, vm->tk_public,
                                    &measurement, &refusal);
    return refusal_name(refusal.code);
}

TEST(a_measurement_of_another_node_vm_nonce_generation_or_property_is_refused)
{
    const struct vm_fixture *vm = *state;
    const struct health_order order = order_of(vm);
    struct health_order other = order;

    assert_string_equal(answered(vm, order, &vm->by_node), "none");
    assert_string_equal(answered(vm, order, &vm->by_peer), "bad-signature");
    other.vm = vm_other_digest(&order.vm);
    assert_string_equal(answered(vm, other, &vm->by_node), "order");
    other = order;
    other.nonce = vm_other_digest(&order.nonce);
    assert_string_equal(answered(vm, other, &vm->by_node), "order");
    other = order;
    other.generation--;
    assert_string_equal(answered(vm, other, &vm->by_node), "generation");
    other = order;
    other.registration--;
    assert_string_equal(answered(vm, other, &vm->by_node), "registration");
    other = order;
    other.wants[PROPERTY_MEMORY] = true;
    assert_string_equal(answered(vm, other, &vm->by_node), "order");
    other.wants[PROPERTY_CPU] = false;
    assert_string_equal(answered(vm, other, &vm->by_node), "order");
    other.wants[PROPERTY_MEMORY] = false;
    assert_string_equal(answered(vm, other, &vm->by_node), "order");
}

TEST(only_owners_learn_what_a_finding_is_about_or_where_the_kernel_lies)
{
    const struct vm_fixture *vm = *state;
    const struct health_order order = order_of(vm);
    OWN(bytes) struct bytes bytes = measure(vm, &order, &vm->by_node);
    OWN(bytes) struct bytes opened = {0};
    OWN(health_measurement) struct health_measurement measurement = {0};
    const struct health_measured *reading = &measurement.readings[PROPERTY_RUNTIME];
    struct health_report report = {0};
    struct health_details details;
    struct refusal refusal;

    assert_false(view_contains(bytes_view(&bytes), "rootkit"));
    assert_null(memmem(bytes.data, bytes.size, &vm->image, sizeof vm->image));
    assert_ok(health_measurement_check(bytes_view(&bytes), &order, &vm->scope, vm->tk_public,
                                       &measurement, &refusal));
    assert_string_equal(reading->findings.text, "syscall-hooked");
    assert_int_equal(reading->boot.reset_count, 2);
    assert_int_equal(measurement.readings[PROPERTY_CPU].cpu_percent, 93);

    report.details = reading->details_digest;
    assert_ok(vm_box_open(VIEW_OF_ARRAY(vm->key), BOX_HEALTH, &vm->vm,
                          bytes_view(&reading->details), &opened));
    assert_ok(health_report_details(&report, bytes_view(&opened), &details, &refusal));
    assert_string_equal(details.items[0].subject, hook);
    assert_no_changed_byte_passes(
        opened, health_report_details(&report, bytes_view(&opened), &details, &refusal));
    assert_refused(health_report_details(&report, (struct view){0}, &details, &refusal), refusal,
                   REFUSAL_PROOF);
}

TEST(a_report_that_is_forged_or_of_another_vm_request_or_property_is_refused)
{
    const struct vm_fixture *vm = *state;
    const struct health_report report = {.vm = vm->vm,
                                         .generation = 7,
                                         .property = "runtime-integrity",
                                         .verdict = VERDICT_UNHEALTHY,
                                         .findings = {"hidden-task traced"},
                                         .nonce = vm->image,
                                         .sequence = 12};
    const struct health_report_expectation right = {vm->scope, vm->tc_public, &vm->vm, &vm->image,
                                                    "runtime-integrity"};
    struct health_report_expectation wrong[] = {right, right, right, right, right};
    OWN(bytes) struct bytes bytes = {0};
    OWN(bytes) struct bytes forged = {0};
    struct health_report read;
    struct refusal refusal;

    assert_ok(health_report_make(&report, &vm->scope, &vm->by_tc, &bytes));
    assert_ok(health_report_check(bytes_view(&bytes), &right, &read, &refusal));
    assert_string_equal(read.findings.text, report.findings.text);
    assert_int_equal(read.verdict, VERDICT_UNHEALTHY);
    assert_int_equal(read.sequence, 12);

    wrong[0].vm = &vm->customer;
    wrong[1].nonce = &vm->customer;
    wrong[2].property = "startup-integrity";
    wrong[3].scope = vm_other_perimeter(vm);
    wrong[4].scope = vm_other_epoch(vm);
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_refused(health_report_check(bytes_view(&bytes), &wrong[i], &read, &refusal), refusal,
                       i < 3 ? REFUSAL_PROOF : REFUSAL_BAD_SIGNATURE);
    }
    assert_ok(health_report_make(&report, &vm->scope, &vm->by_node, &forged));
    assert_refused(health_report_check(bytes_view(&forged), &right, &read, &refusal), refusal,
                   REFUSAL_BAD_SIGNATURE);
    assert_no_changed_byte_passes(bytes,
                                  health_report_check(bytes_view(&bytes), &right, &read, &refusal));
}

TEST(a_policy_that_would_move_an_intruder_along_is_refused)
{
    struct vm_fixture *vm = *state;
    OWN(bytes) struct bytes bytes = {0};
    struct launch_policy read;
    struct refusal refusal;
    uint8_t *property;

    vm->policy.health = (struct health_policy){
        .rule_count = 1, .rules = {{PROPERTY_CPU, HEALTH_MIGRATE, 3}}, .period_s = 9};
    assert_ok(launch_policy_build(&vm->policy, &bytes));
    assert_ok(launch_policy_parse(bytes_view(&bytes), &read, &refusal));
    assert_memory_equal(read.health.rules, vm->policy.health.rules, sizeof read.health.rules);
    assert_int_equal(read.health.period_s, 9);

    property = memmem(bytes.data, bytes.size, "\x08\x02\x10\x02\x18\x03", 6);
    property[1] = PROPERTY_RUNTIME;
    assert_refused(launch_policy_parse(bytes_view(&bytes), &read, &refusal), refusal,
                   REFUSAL_MALFORMED);
}
