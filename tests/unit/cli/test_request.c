/* The two edges of the protocol: requests that tccpctl builds, and names that it receives. */
#include "lib/client/base/request.h"
#include "lib/client/base/wire.h"

#include "lib/base/protobuf.h"

#include "tests/support/base/test.h"

TEST(a_request_has_the_kind_of_its_field)
{
    Tccp__VmLaunch launch = TCCP__VM_LAUNCH__INIT;
    const Tccp__AdminRequest *real = ADMIN_REQUEST(vm_launch, &launch);
    const Tccp__AdminRequest *check = ADMIN_REQUEST(vm_launch_check, &launch);

    assert_int_equal(real->kind_case, TCCP__ADMIN_REQUEST__KIND_VM_LAUNCH);
    assert_int_equal(check->kind_case, TCCP__ADMIN_REQUEST__KIND_VM_LAUNCH_CHECK);
    assert_ptr_equal(check->vm_launch_check, &launch);
    assert_int_equal(admin_request_response_kind(real), TCCP__ADMIN_RESPONSE__KIND_DONE);
    assert_int_equal(admin_request_response_kind(check), TCCP__ADMIN_RESPONSE__KIND_LAUNCH_PLACES);
}

TEST(a_health_check_is_answered_with_reports_only_if_it_waits)
{
    Tccp__VmAttest attest = TCCP__VM_ATTEST__INIT;
    const Tccp__AdminRequest *request = ADMIN_REQUEST(vm_attest, &attest);

    assert_int_equal(admin_request_response_kind(request), TCCP__ADMIN_RESPONSE__KIND_DONE);
    attest.wait = true;
    assert_int_equal(admin_request_response_kind(request), TCCP__ADMIN_RESPONSE__KIND_VM_HEALTH);
}

TEST(the_release_of_exported_files_is_answered_with_done)
{
    Tccp__VmExport export = TCCP__VM_EXPORT__INIT;
    const Tccp__AdminRequest *request = ADMIN_REQUEST(vm_export, &export);

    assert_int_equal(admin_request_response_kind(request), TCCP__ADMIN_RESPONSE__KIND_VM_EXPORT);
    export.release = true;
    assert_int_equal(admin_request_response_kind(request), TCCP__ADMIN_RESPONSE__KIND_DONE);
}

TEST(a_name_from_a_newer_member_is_none_of_the_known_ones)
{
    assert_int_equal(wire_vm_state_of("running"), WIRE_VM_RUNNING);
    assert_int_equal(wire_vm_state_of("hibernating"), WIRE_VM_OTHER);
    assert_int_equal(wire_vm_state_of(""), WIRE_VM_OTHER);
    assert_int_equal(wire_disk_condition_of("node-gone"), WIRE_DISK_NODE_GONE);
    assert_int_equal(wire_disk_condition_of("disk-older"), WIRE_DISK_REFUSED);
    assert_int_equal(wire_disk_condition_of("shrinking"), WIRE_DISK_OTHER);
    assert_int_equal(wire_verdict_of("unhealthy"), VERDICT_UNHEALTHY);
    assert_int_equal(wire_verdict_of("doubtful"), VERDICT_NONE);
    assert_int_equal(wire_health_response_of("suspend"), HEALTH_SUSPEND);
    assert_int_equal(wire_health_response_of("isolate"), HEALTH_IGNORE);
    assert_int_equal(wire_user_role_of("auditor"), ROLE_AUDITOR);
    assert_int_equal(wire_user_role_of("member"), ROLE_NONE);
    assert_int_equal(wire_failure_of("not-leader"), WIRE_FAILURE_NOT_LEADER);
    assert_int_equal(wire_failure_of("quota"), WIRE_FAILURE_OTHER);
}

TEST(the_words_of_a_node_are_found_even_if_the_disk_is_named_like_a_refusal)
{
    assert_string_equal(wire_disk_refusal_words("its disk: disk-older: at 4", "disk-older"),
                        "at 4");
    assert_string_equal(
        wire_disk_refusal_words("its disk disk-older: disk-older: at 4", "disk-older"), "at 4");
    assert_string_equal(wire_disk_refusal_words("its disk: disk-older", "disk-older"), "");
    assert_string_equal(wire_disk_refusal_words("lost: no lease", "disk-older"), "lost: no lease");
    assert_string_equal(wire_disk_refusal_words("", "disk-older"), "");
}

static enum refusal_code code_of(enum refusal_code sent, const char *detail,
                                 Tccp__AdminRequest__KindCase asked)
{
    Tccp__Failure failure = TCCP__FAILURE__INIT;

    failure.reason = protobuf_string(refusal_name(sent));
    failure.detail = protobuf_string(detail);
    return wire_refusal_of(&failure, asked).code;
}

TEST(refusals_of_old_members_get_the_codes_of_today)
{
    const Tccp__AdminRequest__KindCase launch = TCCP__ADMIN_REQUEST__KIND_VM_LAUNCH;
    const Tccp__AdminRequest__KindCase stop = TCCP__ADMIN_REQUEST__KIND_VM_STOP;
    const char *malformed = status_text(STATUS_MALFORMED);

    assert_int_equal(code_of(REFUSAL_MALFORMED, "unknown kind of request", stop), REFUSAL_VERSION);
    assert_int_equal(code_of(REFUSAL_MALFORMED, "a name", stop), REFUSAL_MALFORMED);
    assert_int_equal(code_of(REFUSAL_NOT_READY, malformed, launch), REFUSAL_LEVEL);
    assert_int_equal(code_of(REFUSAL_NOT_READY, malformed, stop), REFUSAL_NOT_READY);
}

static enum wire_cause cause_of(const char *detail, const char *cause)
{
    Tccp__Failure failure = TCCP__FAILURE__INIT;
    struct refusal refusal;

    failure.reason = protobuf_string("wrong-state");
    failure.detail = protobuf_string(detail);
    failure.cause = protobuf_string(cause);
    refusal = wire_refusal_of(&failure, TCCP__ADMIN_REQUEST__KIND_VM_START);
    return wire_cause_of(&refusal);
}

TEST(the_wording_decides_only_if_a_member_names_no_cause)
{
    static const char released[] = "an earlier copy is still to be destroyed";

    assert_int_equal(cause_of(released, ""), WIRE_CAUSE_TRANSIENT);
    assert_int_equal(cause_of(released, "other"), WIRE_CAUSE_OTHER);
    assert_int_equal(cause_of("any other words", "transient"), WIRE_CAUSE_TRANSIENT);
    assert_int_equal(cause_of(released, "of-a-later-release"), WIRE_CAUSE_OTHER);
}

TEST(an_empty_request_has_a_message_with_its_defaults)
{
    const Tccp__AdminRequest *request = ADMIN_EMPTY(vms_list);

    assert_int_equal(request->kind_case, TCCP__ADMIN_REQUEST__KIND_VMS_LIST);
    assert_ptr_equal(request->vms_list->base.descriptor, &tccp__vms_list__descriptor);
    assert_string_equal(request->vms_list->word, "");
}
