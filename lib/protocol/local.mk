# SANS-IO: both sides of every protocol, step by step.
noinst_LIBRARIES += lib/protocol/libprotocol.a
lib_protocol_libprotocol_a_SOURCES = \
	%D%/backup_settings.c %D%/backup_settings.h \
	%D%/boot_data.c %D%/boot_data.h \
	%D%/boot_volume.c %D%/boot_volume.h \
	%D%/console_frame.c %D%/console_frame.h \
	%D%/console_log.c %D%/console_log.h \
	%D%/console_message.c %D%/console_message.h \
	%D%/console_session.c %D%/console_session.h \
	%D%/disk_export.h \
	%D%/disk_layer_key.h \
	%D%/disk_layout.h \
	%D%/disk_message.c %D%/disk_message.h \
	%D%/disk_origin.c %D%/disk_origin.h \
	%D%/disk_state.h \
	%D%/evidence_transfer.c %D%/evidence_transfer.h \
	%D%/guest_machine.c %D%/guest_machine.h \
	%D%/guest_machine_digest.c \
	%D%/guest_card.c %D%/guest_card.h \
	%D%/guest_platform.h \
	%D%/guest_setup.c %D%/guest_setup.h \
	%D%/guest_setup_message.h \
	%D%/health_details.c %D%/health_details.h \
	%D%/health_message.c %D%/health_message.h \
	%D%/health_report.c %D%/health_report.h \
	%D%/inputs.c %D%/inputs.h \
	%D%/iso9660.c %D%/iso9660.h \
	%D%/node_message.c %D%/node_message.h \
	%D%/registration.h \
	%D%/registration_attester.c \
	%D%/registration_verifier.c \
	%D%/renewal.c %D%/renewal.h \
	%D%/sealing.c %D%/sealing.h \
	%D%/second_disk.c %D%/second_disk.h \
	%D%/second_disk_message.c %D%/second_disk_message.h \
	%D%/second_disk_name.h \
	%D%/storage_role.h \
	%D%/second_disk_order.h \
	%D%/image_manifest.c %D%/image_manifest.h \
	%D%/image_store.c %D%/image_store.h \
	%D%/launch_order.c %D%/launch_order.h \
	%D%/launch_policy.c %D%/launch_policy.h \
	%D%/launch_proof.c %D%/launch_proof.h \
	%D%/launch_request.c %D%/launch_request.h \
	%D%/launched.c %D%/launched.h \
	%D%/message.h \
	%D%/migration_hello.c %D%/migration_hello.h \
	%D%/migration_report.c %D%/migration_report.h \
	%D%/migration_session.c %D%/migration_session.h \
	%D%/migration_side.h \
	%D%/migration_ticket.c %D%/migration_ticket.h \
	%D%/problems.c %D%/problems.h \
	%D%/run_grant.c %D%/run_grant.h \
	%D%/signed_message.c %D%/signed_message.h \
	%D%/signer.c \
	%D%/ssh_key.c %D%/ssh_key.h \
	%D%/ticket.c %D%/ticket.h \
	%D%/vm_box.c %D%/vm_box.h \
	%D%/vm_keys.c %D%/vm_keys.h \
	%D%/vm_secret.c %D%/vm_secret.h
