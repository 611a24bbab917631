# The customer's operations, for tccpctl and tccp-web.
LINK_CLIENT = lib/client/libclient.a lib/disk/libdisk.a lib/image/libimage.a lib/policy/libpolicy.a \
	lib/predict/libpredict.a $(LINK_OBJECTS) \
	lib/transport/libtransport.a $(LINK_PROTOCOL) $(LINK_NET) $(LINK_DAEMON) $(ARCHIVE_LIBS) $(LINK_PROFILE_MAKER)
noinst_LIBRARIES += lib/client/libclient.a
lib_client_libclient_a_SOURCES = \
	%D%/audit/audit_client.c %D%/audit/audit_client.h \
	%D%/audit/audit_history.c %D%/audit/audit_history.h \
	%D%/backup/backup.h \
	%D%/backup/backup_disk.c %D%/backup/backup_disk.h \
	%D%/backup/backup_export.c \
	%D%/backup/backup_in_place.c %D%/backup/backup_in_place.h \
	%D%/backup/backup_key_search.c %D%/backup/backup_key_search.h \
	%D%/backup/backup_rescue.c \
	%D%/backup/backup_spec.c %D%/backup/backup_spec.h \
	%D%/backup/backup_source.c %D%/backup/backup_source.h \
	%D%/backup/backup_catalog.c %D%/backup/backup_catalog.h \
	%D%/backup/backup_deletion.c %D%/backup/backup_deletion.h \
	%D%/backup/backup_directories.c %D%/backup/backup_directories.h \
	%D%/backup/backup_history.c %D%/backup/backup_history.h \
	%D%/backup/backup_location.c %D%/backup/backup_location.h \
	%D%/backup/bucket_choice.c %D%/backup/bucket_choice.h \
	%D%/backup/backup_restore.c %D%/backup/backup_restore.h \
	%D%/backup/backup_schedule.c %D%/backup/backup_schedule.h \
	%D%/backup/export_copy.c %D%/backup/export_copy.h \
	%D%/backup/rekey.c %D%/backup/rekey.h \
	%D%/backup/rescue_download.c %D%/backup/rescue_download.h \
	%D%/backup/rescue_keys.c %D%/backup/rescue_keys.h \
	%D%/backup/vm_extras.c %D%/backup/vm_extras.h \
	%D%/base/background.c %D%/base/background.h \
	%D%/base/context.c %D%/base/context.h \
	%D%/base/files.c %D%/base/files.h \
	%D%/base/identity.c %D%/base/identity.h \
	%D%/base/key_file.c %D%/base/key_file.h \
	%D%/base/launch_record.c %D%/base/launch_record.h \
	%D%/base/proof_basis.c %D%/base/proof_basis.h \
	%D%/base/meter.c %D%/base/meter.h \
	%D%/base/name_list.h \
	%D%/base/remember.c %D%/base/remember.h \
	%D%/base/request.c %D%/base/request.h \
	%D%/base/size_text.c %D%/base/size_text.h \
	%D%/base/wire.c %D%/base/wire.h %D%/base/wire_states.c \
	%D%/base/words.c %D%/base/words.h \
	%D%/disk/data_disk.c %D%/disk/data_disk.h \
	%D%/disk/disk_change.c %D%/disk/disk_change.h \
	%D%/disk/disk_find.c %D%/disk/disk_find.h \
	%D%/disk/pool_move.c %D%/disk/pool_move.h \
	%D%/disk/disk_move.c %D%/disk/disk_move.h \
	%D%/disk/disk_key.c %D%/disk/disk_key.h \
	%D%/disk/owner_change.c %D%/disk/owner_change.h \
	%D%/disk/snapshot.c %D%/disk/snapshot.h \
	%D%/disk/snapshot_restore.c %D%/disk/snapshot_restore.h \
	%D%/image/backup_info.c %D%/image/backup_info.h \
	%D%/image/default_user.c %D%/image/default_user.h \
	%D%/image/wrapped_key.c %D%/image/wrapped_key.h \
	%D%/library/disk_source.c %D%/library/disk_source.h \
	%D%/library/image_library.c %D%/library/image_library.h \
	%D%/image/image_delivery.c %D%/image/image_delivery.h \
	%D%/image/image_disk.c %D%/image/image_disk.h \
	%D%/image/image_folder.c %D%/image/image_folder.h \
	%D%/image/image_kernels.c %D%/image/image_kernels.h \
	%D%/image/image_profile.c %D%/image/image_profile.h \
	%D%/image/image_protection.c %D%/image/image_protection.h \
	%D%/image/image_seal.c %D%/image/image_seal.h \
	%D%/image/image_unpack.c %D%/image/image_unpack.h \
	%D%/image/image_trust.c %D%/image/image_trust.h \
	%D%/image/image_unseal.c %D%/image/image_unseal.h \
	%D%/image/image_work.c %D%/image/image_work.h \
	%D%/image/store_client.c %D%/image/store_client.h \
	%D%/launch/fence_defaults.c %D%/launch/fence_defaults.h \
	%D%/launch/host_choice.c %D%/launch/host_choice.h \
	%D%/launch/launch.c %D%/launch/launch.h \
	%D%/launch/launch_compat.c %D%/launch/launch_compat.h \
	%D%/launch/launch_forgotten.c %D%/launch/launch_forgotten.h \
	%D%/launch/launch_hosts.c %D%/launch/launch_hosts.h \
	%D%/launch/launch_job.c %D%/launch/launch_job.h \
	%D%/launch/launch_repeat.c %D%/launch/launch_repeat.h \
	%D%/launch/launch_seal.c %D%/launch/launch_seal.h \
	%D%/launch/launch_private.c %D%/launch/launch_private.h \
	%D%/launch/network_key.c %D%/launch/network_key.h \
	%D%/launch/launch_share.c %D%/launch/launch_share.h \
	%D%/launch/policy_update.c %D%/launch/policy_update.h \
	%D%/launch/rescue_start.c %D%/launch/rescue_start.h \
	%D%/session/progress.c %D%/session/progress.h \
	%D%/session/rollback_memory.c \
	%D%/session/session.c %D%/session/session.h \
	%D%/session/trust.c %D%/session/trust.h \
	%D%/share/share_answerer.c %D%/share/share_answerer.h \
	%D%/share/share_log.c %D%/share/share_log.h \
	%D%/share/share_manifest.c %D%/share/share_manifest.h \
	%D%/share/share_state.c %D%/share/share_state.h \
	%D%/store/image_catalog.c %D%/store/image_catalog.h \
	%D%/store/image_users.c %D%/store/image_users.h \
	%D%/vm/console_stream.c %D%/vm/console_stream.h \
	%D%/vm/disk_copies.c %D%/vm/disk_copies.h \
	%D%/vm/health_reports.c %D%/vm/health_reports.h \
	%D%/vm/health_text.c %D%/vm/health_text.h \
	%D%/vm/listed_disk.c %D%/vm/listed_disk.h \
	%D%/vm/migration_text.c %D%/vm/migration_text.h \
	%D%/vm/name_scope.c %D%/vm/name_scope.h \
	%D%/vm/owner_draft.c %D%/vm/owner_draft.h \
	%D%/vm/owner_memory.c %D%/vm/owner_memory.h \
	%D%/vm/policy_memory.c %D%/vm/policy_memory.h \
	%D%/vm/unfinished_launch.c %D%/vm/unfinished_launch.h \
	%D%/vm/usage_rates.c %D%/vm/usage_rates.h \
	%D%/vm/vm_change.c %D%/vm/vm_change.h \
	%D%/vm/vm_disk_text.c %D%/vm/vm_disk_text.h \
	%D%/vm/vm_find.c %D%/vm/vm_find.h \
	%D%/vm/vm_goal.c %D%/vm/vm_goal.h \
	%D%/vm/vm_health.c %D%/vm/vm_health.h \
	%D%/vm/vm_hints.c %D%/vm/vm_hints.h \
	%D%/vm/vm_migrate.c %D%/vm/vm_migrate.h \
	%D%/vm/owned_labels.c %D%/vm/owned_labels.h \
	%D%/vm/vm_owner.c %D%/vm/vm_owner.h \
	%D%/vm/vm_plan.c %D%/vm/vm_plan.h \
	%D%/vm/vm_profile.c %D%/vm/vm_profile.h \
	%D%/vm/vm_proof.c %D%/vm/vm_proof.h \
	%D%/vm/vm_protection.c %D%/vm/vm_protection.h \
	%D%/vm/vm_query.c %D%/vm/vm_query.h \
	%D%/vm/vm_private.h \
	%D%/vm/vm_share.c %D%/vm/vm_share.h \
	%D%/vm/vm_state.c %D%/vm/vm_state.h \
	%D%/vm/vm_tpm.c %D%/vm/vm_tpm.h \
	%D%/vm/vm_verify.c %D%/vm/vm_verify.h \
	%D%/vm/verified_memory.c %D%/vm/verified_memory.h \
	%D%/vm/vm_wait.c %D%/vm/vm_wait.h
lib_client_libclient_a_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS) $(ARCHIVE_CFLAGS)
