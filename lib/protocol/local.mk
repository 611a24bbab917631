# SANS-IO: both sides of every protocol, step by step.
noinst_LIBRARIES += lib/protocol/libprotocol.a
nodist_lib_protocol_libprotocol_a_SOURCES = lib/protocol/cloudinit/token_script.c lib/protocol/cloudinit/keys_script.c \
	lib/protocol/cloudinit/clock_script.c lib/protocol/cloudinit/sync_script.c lib/protocol/cloudinit/join_script.c \
	lib/protocol/cloudinit/names_script.c lib/protocol/cloudinit/peers_script.c
CLEANFILES += $(nodist_lib_protocol_libprotocol_a_SOURCES)

# The string has the name of the file that it is written to.
script_to_string = $(AM_V_GEN)$(MKDIR_P) $(@D) && { echo 'const char $(@F:.c=)[] ='; \
	sed 's/[\\"]/\\&/g; s/.*/"&\\n"/' $<; echo ';'; } >$@.new && mv $@.new $@
lib/protocol/cloudinit/token_script.c: lib/protocol/cloudinit/tccp-token
	$(script_to_string)
lib/protocol/cloudinit/keys_script.c: lib/protocol/cloudinit/update-ssh-keys
	$(script_to_string)
lib/protocol/cloudinit/clock_script.c: lib/protocol/cloudinit/tccp-clock
	$(script_to_string)
lib/protocol/cloudinit/sync_script.c: lib/protocol/cloudinit/sync-setup
	$(script_to_string)
lib/protocol/cloudinit/join_script.c: lib/protocol/cloudinit/tccp-join
	$(script_to_string)
lib/protocol/cloudinit/names_script.c: lib/protocol/cloudinit/tccp-names
	$(script_to_string)
lib/protocol/cloudinit/peers_script.c: lib/protocol/cloudinit/tccp-peers
	$(script_to_string)

lib_protocol_libprotocol_a_SOURCES = \
	%D%/audit/audit_entry.c %D%/audit/audit_entry.h \
	%D%/audit/audit_fact.c %D%/audit/audit_fact.h \
	%D%/audit/audit_head.c %D%/audit/audit_head.h %D%/audit/audit_recovery.c \
	%D%/audit/audit_slice.c %D%/audit/audit_slice.h \
	%D%/audit/audit_verifier.c %D%/audit/audit_verifier.h \
	%D%/disk/backup_description.c %D%/disk/backup_description.h \
	%D%/disk/backup_settings.c %D%/disk/backup_settings.h \
	%D%/disk/backup_keys.c %D%/disk/backup_keys.h \
	%D%/disk/backup_layout.c %D%/disk/backup_layout.h %D%/disk/backup_directory.c %D%/disk/backup_manifest.c \
	%D%/disk/backup_lineage.c %D%/disk/backup_lineage.h \
	%D%/disk/disk_keys.c %D%/disk/disk_keys.h \
	%D%/disk/copy_area.h \
	%D%/disk/stored_copy.c %D%/disk/stored_copy.h \
	%D%/disk/disk_retention.h \
	%D%/vm/boot_data.c %D%/vm/boot_data.h \
	%D%/cloudinit/boot_volume.c %D%/cloudinit/boot_volume.h \
	%D%/console/console_frame.c %D%/console/console_frame.h \
	%D%/console/console_log.c %D%/console/console_log.h \
	%D%/console/console_message.c %D%/console/console_message.h \
	%D%/console/console_session.c %D%/console/console_session.h %D%/console/console_owner.c \
	%D%/console/screenshot.c %D%/console/screenshot.h \
	%D%/console/vm_usage.c %D%/console/vm_usage.h \
	%D%/disk/disk_export.h \
	%D%/disk/disk_layer_key.h \
	%D%/disk/disk_layout.h \
	%D%/disk/disk_message.c %D%/disk/disk_message.h \
	%D%/disk/disk_origin.c %D%/disk/disk_origin.h \
	%D%/types/backup_plan.h \
	%D%/types/disk_state.h \
	%D%/registration/evidence_transfer.c %D%/registration/evidence_transfer.h %D%/registration/evidence_receiver.c \
	%D%/registration/volume_keys.c %D%/registration/volume_keys.h \
	%D%/share/share_attester.c %D%/share/share_attester.h \
	%D%/share/share_keys.c %D%/share/share_keys.h \
	%D%/share/share_messages.c %D%/share/share_messages.h \
	%D%/share/share_verifier.c %D%/share/share_verifier.h \
	%D%/token/token_claims.c %D%/token/token_claims.h \
	%D%/token/token_line.c %D%/token/token_line.h \
	%D%/token/token_prefix.c %D%/token/token_prefix.h \
	%D%/vm/guest_machine.c %D%/vm/guest_machine.h \
	%D%/vm/guest_machine_addresses.c %D%/vm/guest_machine_digest.c %D%/vm/guest_machine_manifest.c \
	%D%/net/guest_card.c %D%/net/guest_card.h \
	%D%/net/private_network.h \
	%D%/types/guest_format.h \
	%D%/types/guest_platform.h \
	%D%/types/protocol_text.h \
	%D%/vm/guest_setup.c %D%/vm/guest_setup.h \
	%D%/vm/guest_setup_message.h \
	%D%/health/health_details.c %D%/health/health_details.h \
	%D%/health/health_message.c %D%/health/health_message.h %D%/health/health_verifier.c \
	%D%/health/health_report.c %D%/health/health_report.h \
	%D%/registration/inputs.c %D%/registration/inputs.h \
	%D%/cloudinit/iso9660.c %D%/cloudinit/iso9660.h \
	%D%/wire/node_message.c %D%/wire/node_message.h \
	%D%/registration/registration.h \
	%D%/registration/registration_attester.c \
	%D%/registration/registration_verifier.c %D%/registration/registration_policy.c \
	%D%/registration/renewal.c %D%/registration/renewal.h %D%/registration/renewal_verifier.c \
	%D%/wire/sealing.c %D%/wire/sealing.h \
	%D%/disk/second_disk.c %D%/disk/second_disk.h %D%/disk/disk_deed.c \
	%D%/disk/second_disk_message.c %D%/disk/second_disk_message.h \
	%D%/types/second_disk_name.h \
	%D%/disk/drive_condition.h \
	%D%/disk/storage_role.h \
	%D%/disk/second_disk_order.h \
	%D%/image/image_manifest.c %D%/image/image_manifest.h \
	%D%/image/image_store.c %D%/image/image_store.h \
	%D%/image/login_file.c %D%/image/login_file.h \
	%D%/order/launch_order.c %D%/order/launch_order.h \
	%D%/vm/launch_policy.c %D%/vm/launch_policy.h \
	%D%/order/launch_proof.c %D%/order/launch_proof.h %D%/order/launch_report.c \
	%D%/vm/launch_request.c %D%/vm/launch_request.h %D%/vm/launch_request_make.c \
	%D%/order/launched.c %D%/order/launched.h %D%/order/launched_check.c \
	%D%/vm/policy_change.c %D%/vm/policy_change.h %D%/vm/policy_compare.c \
	%D%/vm/owner_list.c %D%/vm/owner_list.h \
	%D%/vm/vm_labels.c %D%/vm/vm_labels.h \
	%D%/migration/migration_failure.h \
	%D%/migration/migration_hello.c %D%/migration/migration_hello.h \
	%D%/migration/migration_report.c %D%/migration/migration_report.h %D%/migration/migration_verifier.c \
	%D%/migration/migration_session.c %D%/migration/migration_session.h \
	%D%/migration/migration_side.h \
	%D%/migration/migration_ticket.c %D%/migration/migration_ticket.h \
	%D%/cluster/measures.c %D%/cluster/measures.h \
	%D%/cluster/member_status.h \
	%D%/disk/storage_space.h \
	%D%/cluster/problems.c %D%/cluster/problems.h \
	%D%/vm/rekey.h \
	%D%/vm/tenancy.h \
	%D%/vm/rescue_boot.c %D%/vm/rescue_boot.h \
	%D%/vm/run_grant.c %D%/vm/run_grant.h \
	%D%/wire/signed_message.c %D%/wire/signed_message.h \
	%D%/wire/signer.c \
	%D%/cloudinit/ssh_key.c %D%/cloudinit/ssh_key.h %D%/cloudinit/ssh_key_list.c \
	%D%/vm/ticket.c %D%/vm/ticket.h \
	%D%/vm/vm_box.c %D%/vm/vm_box.h \
	%D%/vm/vm_keys.c %D%/vm/vm_keys.h \
	%D%/vm/vm_secret.c %D%/vm/vm_secret.h \
	%D%/vm/vm_spec.c %D%/vm/vm_spec.h \
	%D%/vm/vm_spec_forms.c %D%/vm/vm_spec_forms.h \
	%D%/vm/vtpm.c %D%/vm/vtpm.h %D%/vm/vtpm_ca.c
