# tests of cli
UNIT_CLI = \
	%D%/test_share_log \
	tests/unit/cli/test_answer \
	tests/unit/cli/test_disk_copies \
	tests/unit/cli/test_disk_key \
	tests/unit/cli/test_file_measurements \
	tests/unit/cli/test_last_lines \
	tests/unit/cli/test_library_index \
	tests/unit/cli/test_node_drain \
	tests/unit/cli/test_node_explain \
	tests/unit/cli/test_owned_labels \
	tests/unit/cli/test_policy_ends \
	tests/unit/cli/test_upgrade_review \
	tests/unit/cli/test_policy_make \
	tests/unit/cli/test_request \
	tests/unit/cli/test_session \
	tests/unit/cli/test_image_library \
	tests/unit/cli/test_size_text \
	tests/unit/cli/test_strict_rules \
	tests/unit/cli/test_table \
	tests/unit/cli/test_user_data \
	tests/unit/cli/test_value \
	tests/unit/cli/test_vm \
	tests/unit/cli/test_vm_console_text \
	tests/unit/cli/test_vm_disk \
	tests/unit/cli/test_apply \
	tests/unit/cli/test_vm_hints \
	tests/unit/cli/test_vm_list \
	tests/unit/cli/test_vm_migrate \
	tests/unit/cli/test_vm_protection \
	tests/unit/cli/test_effect \
	tests/unit/cli/test_vm_queries \
	tests/unit/cli/test_vm_second_disk \
	tests/unit/cli/test_vm_snapshot
check_PROGRAMS += $(UNIT_CLI)
TESTS += $(UNIT_CLI)

tests_unit_cli_test_session_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_cli_test_session_LDADD = $(LINK_MEMBERTEST)
tests_unit_cli_test_vm_disk_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_cli_test_vm_disk_LDADD = $(LINK_MEMBERTEST)
tests_unit_cli_test_vm_list_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_cli_test_vm_list_LDADD = $(LINK_MEMBERTEST)
tests_unit_cli_test_effect_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_cli_test_effect_LDADD = $(LINK_MEMBERTEST)
tests_unit_cli_test_vm_migrate_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS) $(JANSSON_CFLAGS)
tests_unit_cli_test_vm_migrate_LDADD = $(LINK_MEMBERTEST) $(JANSSON_LIBS)
tests_unit_cli_test_vm_protection_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_cli_test_vm_protection_LDADD = $(LINK_MEMBERTEST)
tests_unit_cli_test_vm_second_disk_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_cli_test_vm_second_disk_LDADD = $(LINK_MEMBERTEST)
tests_unit_cli_test_vm_snapshot_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_cli_test_vm_snapshot_LDADD = $(LINK_MEMBERTEST)
tests_unit_cli_test_node_drain_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_node_explain_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_owned_labels_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_upgrade_review_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_policy_ends_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_policy_make_LDADD = tests/support/libsofttpm.a $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_disk_copies_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_disk_key_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_user_data_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_answer_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_value_LDADD = $(LINK_CLI) $(LINK_TEST) $(JANSSON_LIBS)
tests_unit_cli_test_request_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_image_library_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_share_log_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_size_text_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_vm_LDADD = tests/support/libperimetertest.a $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_file_measurements_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_last_lines_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_library_index_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_apply_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_vm_queries_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_vm_hints_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_strict_rules_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_table_LDADD = $(LINK_CLI) $(LINK_TEST)
tests_unit_cli_test_vm_console_text_LDADD = $(LINK_CLI) $(LINK_TEST)

UNIT_EC2 = %D%/test_ec2_account %D%/test_ec2_model %D%/test_ec2_wire
check_PROGRAMS += $(UNIT_EC2)
TESTS += $(UNIT_EC2)
tests_unit_cli_test_ec2_account_LDADD = $(LINK_EC2) $(LINK_TEST)
tests_unit_cli_test_ec2_model_LDADD = $(LINK_EC2) $(LINK_TEST)
tests_unit_cli_test_ec2_wire_LDADD = $(LINK_EC2) $(LINK_TEST)
