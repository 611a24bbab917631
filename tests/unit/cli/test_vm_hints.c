/* What the client advises about a VM in each of its states, and how it shows a verdict. */
#include "lib/client/health/health_text.h"
#include "lib/client/vm/vm_hints.h"

#include "tests/support/base/test.h"

#define ASKED(kind) TCCP__ADMIN_REQUEST__KIND_VM_##kind

static Tccp__VmStatus vm_in(const char *state, const char *response)
{
    Tccp__VmStatus vm = TCCP__VM_STATUS__INIT;

    vm.state = protobuf_string(state);
    vm.health_response = protobuf_string(response);
    vm.disk_lasts = true;
    return vm;
}

static const char *hint_of(const Tccp__VmStatus *vm, Tccp__AdminRequest__KindCase asked,
                           enum refusal_code code, const char *detail)
{
    static struct phrase hint;
    const struct refusal refusal = refusal_make(code, "%s", detail);

    hint = vm_hint_of_refusal(vm, "web", asked, &refusal);
    return hint.text;
}

TEST(no_hint_names_a_command_that_the_state_refuses)
{
    static const struct {
        const char *state, *response;
        bool disk_lasts;
        const char *accepted;
    } states[] = {
        {"launching", "", true, "vm stop"},      {"running", "", true, "vm stop"},
        {"migrating", "", true, "vm stop"},      {"resuming", "", true, "vm stop"},
        {"paused", "", true, "vm stop"},         {"paused", "suspend", true, "vm stop, vm resume"},
        {"stopped", "", true, "vm start"},       {"stopped", "terminate", true, "vm start"},
        {"lost", "", true, "vm start, vm stop"}, {"lost", "suspend", true, "vm start, vm stop"},
        {"lost", "", false, "vm start"},         {"deleted", "", true, ""},
    };
    static const char *const commands[] = {"vm start", "vm stop", "vm resume", "vm delete"};
    static const Tccp__AdminRequest__KindCase requests[] = {
        ASKED(START),    ASKED(STOP),        ASKED(RESUME),      ASKED(REBOOT),
        ASKED(MIGRATE),  ASKED(DELETE),      ASKED(RESIZE),      ASKED(ATTEST),
        ASKED(DISK_ADD), ASKED(DISK_ATTACH), ASKED(DISK_DETACH), ASKED(SNAPSHOT_CREATE),
    };

    for (size_t i = 0; i < ARRAY_SIZE(states); i++) {
        Tccp__VmStatus vm = vm_in(states[i].state, states[i].response);

        vm.disk_lasts = states[i].disk_lasts;
        for (size_t k = 0; k < 2 * ARRAY_SIZE(requests); k++) {
            const char *hint = hint_of(&vm, requests[k / 2],
                                       k % 2 ? REFUSAL_NO_PLACEMENT : REFUSAL_WRONG_STATE, "");

            assert_null(strstr(hint, "ask for less"));
            for (size_t n = 0; n < ARRAY_SIZE(commands); n++) {
                if (strstr(hint, commands[n]) && !strstr(states[i].accepted, commands[n])) {
                    fail_msg("%s: %s", states[i].state, hint);
                }
            }
        }
    }
}

TEST(a_hint_names_the_way_out_of_the_state)
{
    const Tccp__VmStatus suspended = vm_in("paused", "suspend"), running = vm_in("running", "");
    Tccp__VmStatus lost = vm_in("lost", "suspend");

    assert_non_null(
        strstr(hint_of(&suspended, ASKED(START), REFUSAL_WRONG_STATE, ""), "vm resume web"));
    assert_non_null(
        strstr(hint_of(&suspended, ASKED(DELETE), REFUSAL_WRONG_STATE, ""), "discards its memory"));
    assert_non_null(strstr(
        hint_of(&running, ASKED(MIGRATE), REFUSAL_NO_PLACEMENT, "its policy forbids migration"),
        "--may-migrate"));
    assert_non_null(strstr(hint_of(&lost, ASKED(RESUME), REFUSAL_WRONG_STATE, ""), "vm start web"));
    lost.disk_condition = protobuf_string("waits-for-node");
    assert_null(strstr(hint_of(&lost, ASKED(RESUME), REFUSAL_WRONG_STATE, ""), "vm start"));
}

TEST(a_verdict_is_shown_with_its_age_and_a_stale_one_is_no_complaint)
{
    Tccp__VmStatus vm = vm_in("running", "");

    assert_string_equal(health_verdict_show(&vm, 1000).text, "");
    vm.health = protobuf_string("unhealthy");
    vm.health_at_s = 1000;
    assert_string_equal(health_verdict_show(&vm, 999).text, "unhealthy (0s ago)");
    assert_string_equal(health_verdict_show(&vm, 1059).text, "unhealthy (59s ago)");
    assert_non_null(strstr(health_remark(&vm).text, "is unhealthy"));
    vm.health_stale = true;
    assert_string_equal(health_verdict_show(&vm, 2559).text, "stale (unhealthy 25m ago)");
    assert_string_equal(health_remark(&vm).text, "");
}
