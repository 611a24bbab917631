# tests of lib/protocol

UNIT_PROTOCOL_VM = \
	%D%/test_backup_keys \
	%D%/test_backup_settings \
	%D%/test_boot_data \
	%D%/test_evidence_transfer \
	%D%/test_guest_setup \
	%D%/test_health \
	%D%/test_owner_list \
	%D%/test_image_manifest \
	%D%/test_inputs \
	%D%/test_login_file \
	%D%/test_launch_order \
	%D%/test_launch_proof \
	%D%/test_rescue_boot \
	%D%/test_launch_request \
	%D%/test_migration \
	%D%/test_migration_hello \
	%D%/test_problems \
	%D%/test_run_grant \
	%D%/test_second_disk \
	%D%/test_vm_labels \
	%D%/test_vm_keys \
	%D%/test_vtpm_keys
check_PROGRAMS += $(UNIT_PROTOCOL_VM)
TESTS += $(UNIT_PROTOCOL_VM)

tests_unit_lib_protocol_test_backup_keys_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_backup_settings_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_image_manifest_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_evidence_transfer_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_health_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_inputs_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_login_file_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_problems_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_launch_order_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_launch_proof_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_rescue_boot_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_launch_request_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_migration_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_migration_hello_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_run_grant_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_vm_keys_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_boot_data_LDADD = $(LINK_PROTOCOL) $(ARCHIVE_LIBS) $(LINK_TEST)
tests_unit_lib_protocol_test_guest_setup_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_owner_list_SOURCES = %D%/test_owner_list.c nodeagent/vm/vm_owners.c
tests_unit_lib_protocol_test_owner_list_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_vm_labels_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_second_disk_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_unit_lib_protocol_test_vtpm_keys_LDADD = $(LINK_PROTOCOL) $(LINK_PERIMETERTEST)
