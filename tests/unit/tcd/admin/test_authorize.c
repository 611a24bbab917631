#include "tcd/admin/authorize.h"

#include "tests/support/base/test.h"

#include <string.h>

static bool may(enum caller caller, Tccp__AdminRequest__KindCase kind)
{
    struct refusal refusal = {0};
    enum status status = authorize(caller, kind, &refusal);

    if (status != STATUS_OK) {
        assert_string_equal(refusal_name(refusal.code), "not-authorized");
    }
    return status == STATUS_OK;
}

TEST(a_member_may_only_read_the_audit_log_which_no_customer_may)
{
    for (unsigned i = 0; i < tccp__admin_request__descriptor.n_fields; i++) {
        const Tccp__AdminRequest__KindCase kind = tccp__admin_request__descriptor.fields[i].id;

        assert_int_equal(authorize(caller_of_role(ROLE_MEMBER), kind, NULL) == STATUS_OK,
                         kind == TCCP__ADMIN_REQUEST__KIND_AUDIT_READ);
    }
    assert_false(may(CALLER_CUSTOMER, TCCP__ADMIN_REQUEST__KIND_AUDIT_READ));
    assert_false(may(CALLER_AUDITOR, TCCP__ADMIN_REQUEST__KIND_AUDIT_IMPORT));
}

TEST(nodes_are_no_callers)
{
    assert_int_equal(caller_of_role(ROLE_NODE), CALLER_COUNT);
    assert_int_equal(caller_of_role(ROLE_NONE), CALLER_COUNT);
    assert_false(may(CALLER_COUNT, TCCP__ADMIN_REQUEST__KIND_STATUS));
}

TEST(a_key_without_a_certificate_may_only_enroll_and_answer_for_key_shares)
{
    for (unsigned i = 0; i < tccp__admin_request__descriptor.n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &tccp__admin_request__descriptor.fields[i];
        const Tccp__AdminRequest__KindCase kind = field->id;
        const bool is_open =
            kind == TCCP__ADMIN_REQUEST__KIND_ENROLL || strncmp(field->name, "share_", 6) == 0;

        assert_int_equal(authorize(CALLER_UNKNOWN, kind, NULL) == STATUS_OK, is_open);
        assert_int_equal(authorize(CALLER_SERVICE, kind, NULL) == STATUS_OK,
                         is_open || kind == TCCP__ADMIN_REQUEST__KIND_PERIMETER_GET ||
                             kind == TCCP__ADMIN_REQUEST__KIND_REFERENCE_GET);
    }
}

/* A change has somebody's name on it. */
TEST(the_local_socket_changes_nothing_but_founds_the_cluster)
{
    static const Tccp__AdminRequest__KindCase changes[] = {
        TCCP__ADMIN_REQUEST__KIND_SESSION_OPEN,   TCCP__ADMIN_REQUEST__KIND_PERIMETER_APPLY,
        TCCP__ADMIN_REQUEST__KIND_USER_ADD,       TCCP__ADMIN_REQUEST__KIND_USER_REMOVE,
        TCCP__ADMIN_REQUEST__KIND_NODE_REVOKE,    TCCP__ADMIN_REQUEST__KIND_NODE_CORDON,
        TCCP__ADMIN_REQUEST__KIND_AUDIT_NOTE,     TCCP__ADMIN_REQUEST__KIND_VM_LAUNCH,
        TCCP__ADMIN_REQUEST__KIND_VM_STOP,        TCCP__ADMIN_REQUEST__KIND_VM_DELETE,
        TCCP__ADMIN_REQUEST__KIND_REFERENCE_ADD,  TCCP__ADMIN_REQUEST__KIND_NETWORK_ADD,
        TCCP__ADMIN_REQUEST__KIND_NETWORK_REMOVE, TCCP__ADMIN_REQUEST__KIND_QUOTA_SET,
        TCCP__ADMIN_REQUEST__KIND_QUOTA_REMOVE,
    };

    assert_true(may(CALLER_LOCAL, TCCP__ADMIN_REQUEST__KIND_BOOTSTRAP_BEGIN));
    assert_true(may(CALLER_LOCAL, TCCP__ADMIN_REQUEST__KIND_BOOTSTRAP_COMPLETE));
    for (size_t i = 0; i < ARRAY_SIZE(changes); i++) {
        assert_false(may(CALLER_LOCAL, changes[i]));
    }
}

TEST(nobody_founds_a_cluster_over_the_network)
{
    for (int caller = 0; caller < CALLER_COUNT; caller++) {
        if (caller != CALLER_LOCAL) {
            assert_false(may((enum caller)caller, TCCP__ADMIN_REQUEST__KIND_BOOTSTRAP_BEGIN));
            assert_false(may((enum caller)caller, TCCP__ADMIN_REQUEST__KIND_BOOTSTRAP_COMPLETE));
        }
    }
}

TEST(customers_get_no_metrics_and_the_local_socket_no_events)
{
    assert_false(may(CALLER_CUSTOMER, TCCP__ADMIN_REQUEST__KIND_METRICS_GET));
    assert_false(may(CALLER_LOCAL, TCCP__ADMIN_REQUEST__KIND_EVENTS_GET));
    assert_true(may(CALLER_AUDITOR, TCCP__ADMIN_REQUEST__KIND_METRICS_GET));
}

TEST(an_operator_launches_nothing_and_sees_no_proof)
{
    assert_false(may(CALLER_OPERATOR, TCCP__ADMIN_REQUEST__KIND_VM_LAUNCH));
    assert_false(may(CALLER_OPERATOR, TCCP__ADMIN_REQUEST__KIND_VM_PROOF_GET));
    assert_true(may(CALLER_OPERATOR, TCCP__ADMIN_REQUEST__KIND_VM_STOP));
    assert_true(may(CALLER_OPERATOR, TCCP__ADMIN_REQUEST__KIND_VM_REBOOT));
    assert_false(may(CALLER_OPERATOR, TCCP__ADMIN_REQUEST__KIND_VM_ALLOW));
    assert_false(may(CALLER_OPERATOR, TCCP__ADMIN_REQUEST__KIND_VM_RESIZE));
    assert_false(may(CALLER_OPERATOR, TCCP__ADMIN_REQUEST__KIND_VM_REKEY));
    assert_false(may(CALLER_OPERATOR, TCCP__ADMIN_REQUEST__KIND_VM_POLICY_SET));
    assert_false(may(CALLER_OPERATOR, TCCP__ADMIN_REQUEST__KIND_VM_LABELS_SET));
}

TEST(only_customers_decide_about_disks)
{
    for (int caller = 0; caller < CALLER_COUNT; caller++) {
        assert_int_equal(may((enum caller)caller, TCCP__ADMIN_REQUEST__KIND_VM_DISK_ACCEPT),
                         caller == CALLER_CUSTOMER);
        assert_int_equal(may((enum caller)caller, TCCP__ADMIN_REQUEST__KIND_VM_DISK_RESIZE),
                         caller == CALLER_CUSTOMER);
        assert_int_equal(may((enum caller)caller, TCCP__ADMIN_REQUEST__KIND_VM_SNAPSHOT_CREATE),
                         caller == CALLER_CUSTOMER);
        assert_int_equal(may((enum caller)caller, TCCP__ADMIN_REQUEST__KIND_VM_SNAPSHOTS_CREATE),
                         caller == CALLER_CUSTOMER);
        assert_int_equal(may((enum caller)caller, TCCP__ADMIN_REQUEST__KIND_VM_SNAPSHOT_RESTORE),
                         caller == CALLER_CUSTOMER);
        assert_int_equal(may((enum caller)caller, TCCP__ADMIN_REQUEST__KIND_VM_DISK_ADD),
                         caller == CALLER_CUSTOMER);
        assert_int_equal(may((enum caller)caller, TCCP__ADMIN_REQUEST__KIND_VM_DISK_ATTACH),
                         caller == CALLER_CUSTOMER);
        assert_int_equal(may((enum caller)caller, TCCP__ADMIN_REQUEST__KIND_VM_DISK_DETACH),
                         caller == CALLER_CUSTOMER);
        assert_int_equal(may((enum caller)caller, TCCP__ADMIN_REQUEST__KIND_VM_EXPORT),
                         caller == CALLER_CUSTOMER);
        assert_int_equal(may((enum caller)caller, TCCP__ADMIN_REQUEST__KIND_VM_RESTORE_CANCEL),
                         caller == CALLER_CUSTOMER);
        assert_int_equal(may((enum caller)caller, TCCP__ADMIN_REQUEST__KIND_VM_SNAPSHOT_DELETE),
                         caller == CALLER_CUSTOMER);
    }
}

TEST(only_customers_ask_about_the_health_of_guests)
{
    static const Tccp__AdminRequest__KindCase kinds[] = {
        TCCP__ADMIN_REQUEST__KIND_VM_ATTEST,      TCCP__ADMIN_REQUEST__KIND_VM_HEALTH_WATCH,
        TCCP__ADMIN_REQUEST__KIND_VM_HEALTH_GET,  TCCP__ADMIN_REQUEST__KIND_VM_RESUME,
        TCCP__ADMIN_REQUEST__KIND_VM_PROFILE_SET, TCCP__ADMIN_REQUEST__KIND_VM_LAUNCH_CHECK,
    };

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        for (int caller = 0; caller < CALLER_COUNT; caller++) {
            assert_int_equal(may((enum caller)caller, kinds[i]), caller == CALLER_CUSTOMER);
        }
    }
}

TEST(customers_and_auditors_do_not_run_the_cloud)
{
    static const Tccp__AdminRequest__KindCase operators[] = {
        TCCP__ADMIN_REQUEST__KIND_PERIMETER_APPLY, TCCP__ADMIN_REQUEST__KIND_USER_ADD,
        TCCP__ADMIN_REQUEST__KIND_USER_REMOVE,     TCCP__ADMIN_REQUEST__KIND_STEP_DOWN,
        TCCP__ADMIN_REQUEST__KIND_NODE_REVOKE,     TCCP__ADMIN_REQUEST__KIND_NODE_CORDON,
        TCCP__ADMIN_REQUEST__KIND_REFERENCE_ADD,   TCCP__ADMIN_REQUEST__KIND_NETWORK_ADD,
        TCCP__ADMIN_REQUEST__KIND_NETWORK_REMOVE,  TCCP__ADMIN_REQUEST__KIND_QUOTA_SET,
        TCCP__ADMIN_REQUEST__KIND_QUOTA_REMOVE,    TCCP__ADMIN_REQUEST__KIND_LEVEL_HOLD,
        TCCP__ADMIN_REQUEST__KIND_LEVEL_RAISE,
    };

    for (size_t i = 0; i < ARRAY_SIZE(operators); i++) {
        assert_false(may(CALLER_CUSTOMER, operators[i]));
        assert_false(may(CALLER_AUDITOR, operators[i]));
        assert_true(may(CALLER_OPERATOR, operators[i]));
    }
    assert_false(may(CALLER_AUDITOR, TCCP__ADMIN_REQUEST__KIND_VM_STOP));
    assert_false(may(CALLER_AUDITOR, TCCP__ADMIN_REQUEST__KIND_VM_REBOOT));
    /* By what nodes are appraised everybody may see. */
    assert_true(may(CALLER_CUSTOMER, TCCP__ADMIN_REQUEST__KIND_REFERENCE_GET));
    /* Which hosts there are is no customer's business. */
    assert_false(may(CALLER_CUSTOMER, TCCP__ADMIN_REQUEST__KIND_NODES_LIST));
}

/* Logs name every program that ran on a host. */
TEST(who_sees_what_a_node_shows_is_an_operator_or_auditor_with_a_name)
{
    static const Tccp__AdminRequest__KindCase kinds[] = {
        TCCP__ADMIN_REQUEST__KIND_EVIDENCE_GET,
        TCCP__ADMIN_REQUEST__KIND_EVIDENCE_PART,
    };

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        assert_false(may(CALLER_CUSTOMER, kinds[i]));
        assert_false(may(CALLER_LOCAL, kinds[i]));
        assert_true(may(CALLER_OPERATOR, kinds[i]));
        assert_true(may(CALLER_AUDITOR, kinds[i]));
    }
}

TEST(a_kind_of_a_later_release_is_refused_by_version)
{
    struct refusal refusal = {0};

    assert_refused(authorize(CALLER_OPERATOR, (Tccp__AdminRequest__KindCase)9999, &refusal),
                   refusal, REFUSAL_VERSION);
    assert_refused(authorize(CALLER_OPERATOR, TCCP__ADMIN_REQUEST__KIND__NOT_SET, &refusal),
                   refusal, REFUSAL_VERSION);
}
