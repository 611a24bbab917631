# tccpctl: a table of commands a noun; what asks a member goes through lib/client.
bin_PROGRAMS += cli/tccpctl
LINK_CLI = cli/libcli.a lib/checkup/libcheckup.a lib/attester/libattester.a lib/tpm/libtpm.a $(LINK_SETTINGS) \
	$(P11_KIT_LIBS) $(TSS2_LIBS)
noinst_LIBRARIES += cli/libcli.a
cli_libcli_a_SOURCES = \
	%D%/apply/apply_owners.c %D%/apply/apply_owners.h \
	%D%/apply/apply_plan.c %D%/apply/apply_plan.h \
	%D%/apply/apply_schedule.c %D%/apply/apply_schedule.h \
	%D%/apply/apply_step.c %D%/apply/apply_step.h \
	%D%/apply/apply_survey.c %D%/apply/apply_survey.h \
	%D%/apply/apply_undo.c %D%/apply/apply_undo.h \
	%D%/apply/vm_apply.c \
	%D%/apply/vm_file.c %D%/apply/vm_file.h \
	%D%/audit/audit.c \
	%D%/audit/audit_cursor.c %D%/audit/audit_cursor.h \
	%D%/audit/audit_file.c %D%/audit/audit_file.h \
	%D%/audit/audit_import.c %D%/audit/audit_import.h \
	%D%/audit/audit_prune.c %D%/audit/audit_prune.h \
	%D%/audit/lost_decisions.c %D%/audit/lost_decisions.h \
	%D%/audit/audit_show.c %D%/audit/audit_show.h \
	%D%/audit/audit_source.c %D%/audit/audit_source.h \
	%D%/audit/audit_vms.c %D%/audit/audit_vms.h \
	%D%/backup/in_place.c %D%/backup/in_place.h \
	%D%/backup/incremental.c \
	%D%/backup/schedule.c %D%/backup/schedule.h \
	%D%/backup/vm_backup.c \
	%D%/cluster/backup_expiry.c %D%/cluster/backup_expiry.h \
	%D%/cluster/acknowledge.c \
	%D%/cluster/cluster.c \
	%D%/cluster/cluster_commands.h \
	%D%/cluster/events.c \
	%D%/cluster/recover.c \
	%D%/cluster/rotate.c %D%/cluster/rotate.h \
	%D%/cluster/status.c \
	%D%/cluster/unlock.c %D%/cluster/unlock.h \
	%D%/cluster/upgrade_check.c \
	%D%/cluster/upgrade_review.c %D%/cluster/upgrade_review.h \
	%D%/cluster/watch.c %D%/cluster/watch.h \
	%D%/commands.c %D%/commands.h \
	%D%/common/answer.c %D%/common/answer.h \
	%D%/common/certificate_files.c %D%/common/certificate_files.h \
	%D%/common/cli.h \
	%D%/common/connect.c %D%/common/connect.h \
	%D%/common/display.c %D%/common/display.h \
	%D%/common/documents.c %D%/common/documents.h \
	%D%/common/faults.c %D%/common/faults.h \
	%D%/common/host_dial.c %D%/common/host_dial.h \
	%D%/common/known_hosts.c %D%/common/known_hosts.h \
	%D%/common/label_options.c %D%/common/label_options.h \
	%D%/common/names.c %D%/common/names.h \
	%D%/common/options.c \
	%D%/common/output.c %D%/common/output.h \
	%D%/common/passphrase.c %D%/common/passphrase.h \
	%D%/common/result.c %D%/common/result.h \
	%D%/common/settings.c %D%/common/settings.h \
	%D%/common/spec_text.c %D%/common/spec_text.h \
	%D%/common/table.c %D%/common/table.h \
	%D%/common/terminal.c \
	%D%/common/typo.c %D%/common/typo.h \
	%D%/common/value.c %D%/common/value.h \
	%D%/common/value_print.c \
	%D%/common/value_tree.h \
	%D%/common/vm_command.c %D%/common/vm_command.h \
	%D%/completion.c \
	%D%/console/last_lines.c %D%/console/last_lines.h \
	%D%/console/vm_console.c \
	%D%/console/vm_console_keyboard.c %D%/console/vm_console_keyboard.h \
	%D%/console/vm_console_screen.c %D%/console/vm_console_screen.h \
	%D%/console/vm_console_terminal.c %D%/console/vm_console_terminal.h \
	%D%/console/vm_console_text.c %D%/console/vm_console_text.h \
	%D%/console/vm_screenshot.c \
	%D%/console/vm_stats.c \
	%D%/disk/disk_commands.h \
	%D%/disk/disk_deletion.c %D%/disk/disk_deletion.h \
	%D%/disk/disk_options.c %D%/disk/disk_options.h \
	%D%/disk/vm_data_disk.c \
	%D%/disk/vm_disk.c \
	%D%/disk/vm_disk_copies.c \
	%D%/disk/vm_disk_list.c \
	%D%/disk/vm_snapshot.c \
	%D%/doctor/capture.c %D%/doctor/capture.h \
	%D%/doctor/doctor.c \
	%D%/doctor/doctor_commands.h \
	%D%/doctor/redact.c %D%/doctor/redact.h \
	%D%/doctor/service.c %D%/doctor/service.h \
	%D%/health/health_options.c %D%/health/health_options.h \
	%D%/health/health_show.c %D%/health/health_show.h \
	%D%/health/token.c \
	%D%/health/vm_health.c \
	%D%/health/vm_profile.c \
	%D%/help.c \
	%D%/help_groups.c \
	%D%/host/drive_format.c %D%/host/drive_format.h \
	%D%/host/firmware_check.c %D%/host/firmware_check.h \
	%D%/host/host_check.c \
	%D%/host/host_client.c %D%/host/host_client.h \
	%D%/host/host_commands.c %D%/host/host_commands.h \
	%D%/host/host_conf.c %D%/host/host_conf.h \
	%D%/host/host_configure.c \
	%D%/host/host_image.c \
	%D%/host/host_inspect.c \
	%D%/host/host_power.c \
	%D%/host/host_service.c \
	%D%/host/host_uki.c %D%/host/host_uki.h \
	%D%/host/host_update.c \
	%D%/host/update_boot.c %D%/host/update_boot.h \
	%D%/host/update_check.c \
	%D%/host/update_job.c %D%/host/update_job.h \
	%D%/host/update_marks.c %D%/host/update_marks.h \
	%D%/host/update_roles.c \
	%D%/image/image.c %D%/image/image.h \
	%D%/image/image_platform.c %D%/image/image_platform.h \
	%D%/image/image_store.c \
	%D%/inventory/allowance.c %D%/inventory/allowance.h \
	%D%/inventory/hardware_needs.c %D%/inventory/hardware_needs.h \
	%D%/inventory/inventory.c %D%/inventory/inventory.h \
	%D%/inventory/inventory_files.c %D%/inventory/inventory_files.h \
	%D%/inventory/inventory_text.c %D%/inventory/inventory_text.h \
	%D%/inventory/trusted_boot.c %D%/inventory/trusted_boot.h \
	%D%/net/network.c %D%/net/network.h \
	%D%/node/node.c %D%/node/node.h \
	%D%/node/node_commands.h \
	%D%/node/node_drain.c %D%/node/node_drain.h \
	%D%/node/node_explain.c \
	%D%/node/node_replace.c \
	%D%/perimeter/challenge.c %D%/perimeter/challenge.h \
	%D%/perimeter/closed_review.c %D%/perimeter/closed_review.h \
	%D%/perimeter/cluster_backup.c %D%/perimeter/cluster_backup.h \
	%D%/perimeter/confirmations.c %D%/perimeter/confirmations.h \
	%D%/perimeter/strict_review.c %D%/perimeter/strict_review.h \
	%D%/perimeter/strict_rules.c %D%/perimeter/strict_rules.h \
	%D%/perimeter/effect.c %D%/perimeter/effect.h \
	%D%/perimeter/ete.c \
	%D%/perimeter/ete_approve.c \
	%D%/perimeter/ete_backup.c %D%/perimeter/ete_backup.h \
	%D%/perimeter/ete_endorse.c \
	%D%/perimeter/ete_inventory.c \
	%D%/perimeter/inventory_review.c %D%/perimeter/inventory_review.h \
	%D%/perimeter/ete_recover.c \
	%D%/perimeter/recovery_review.c %D%/perimeter/recovery_review.h \
	%D%/perimeter/ete_sign.c \
	%D%/perimeter/ete_succeed.c \
	%D%/perimeter/ete_verify.c \
	%D%/perimeter/firmware_review.c %D%/perimeter/firmware_review.h \
	%D%/perimeter/hardware_token.c %D%/perimeter/hardware_token.h \
	%D%/perimeter/holder_key.c %D%/perimeter/holder_key.h \
	%D%/perimeter/ledger.c %D%/perimeter/ledger.h \
	%D%/perimeter/perimeter.c %D%/perimeter/perimeter.h \
	%D%/perimeter/perimeter_commands.h \
	%D%/perimeter/perimeter_draft.c \
	%D%/perimeter/perimeter_edit.c \
	%D%/perimeter/perimeter_online.c \
	%D%/perimeter/predecessor_review.c %D%/perimeter/predecessor_review.h \
	%D%/perimeter/signing.c %D%/perimeter/signing.h \
	%D%/perimeter/tpm_review.c %D%/perimeter/tpm_review.h \
	%D%/perimeter/withdrawal_review.c %D%/perimeter/withdrawal_review.h \
	%D%/policy/archived_files.c %D%/policy/archived_files.h \
	%D%/policy/closed_firmware.c %D%/policy/closed_firmware.h \
	%D%/policy/closed_image.c %D%/policy/closed_image.h \
	%D%/policy/evidence_folder.c %D%/policy/evidence_folder.h \
	%D%/policy/file_measurements.c %D%/policy/file_measurements.h \
	%D%/policy/file_measurements_initramfs.c \
	%D%/policy/file_measurements_package.c \
	%D%/policy/file_measurements_root.c \
	%D%/policy/library_index.c %D%/policy/library_index.h \
	%D%/policy/node_evidence.c %D%/policy/node_evidence.h \
	%D%/policy/policy.c \
	%D%/policy/policy_commands.h \
	%D%/policy/policy_diff.c \
	%D%/policy/policy_ends.c %D%/policy/policy_ends.h \
	%D%/policy/policy_file.c %D%/policy/policy_file.h \
	%D%/policy/policy_learn.c \
	%D%/policy/policy_make.c %D%/policy/policy_make.h \
	%D%/policy/policy_manifest.c \
	%D%/policy/policy_predict.c \
	%D%/policy/predicted_files.c %D%/policy/predicted_files.h \
	%D%/policy/policy_review.c %D%/policy/policy_review.h \
	%D%/policy/policy_store.c %D%/policy/policy_store.h \
	%D%/policy/policy_try.c \
	%D%/site/site.c %D%/site/site.h \
	%D%/site/site_apply.c %D%/site/site_renewal.c %D%/site/site_renewal.h \
	%D%/site/site_backups.c %D%/site/site_backups.h %D%/site/site_rescue.c %D%/site/site_rescue.h \
	%D%/site/site_approval.c %D%/site/site_approval.h \
	%D%/site/site_file.c %D%/site/site_file.h \
	%D%/site/site_hosts.c %D%/site/site_hosts.h \
	%D%/site/site_manifest.c %D%/site/site_manifest.h %D%/site/site_pass.h \
	%D%/site/site_users.c %D%/site/site_users.h \
	%D%/site/site_policy.c %D%/site/site_policy.h %D%/site/site_rotation.c %D%/site/site_rotation.h \
	%D%/site/site_check.c %D%/site/site_check.h \
	%D%/site/site_init.c %D%/site/site_init.h \
	%D%/site/site_strict.c %D%/site/site_strict.h \
	%D%/site/site_step.c %D%/site/site_step.h \
	%D%/site/site_survey.c %D%/site/site_survey.h %D%/site/site_test.c \
	%D%/ssh/ssh_host.c %D%/ssh/ssh_host.h \
	%D%/ssh/ssh_key_files.c %D%/ssh/ssh_key_files.h \
	%D%/ssh/ssh_wait.c %D%/ssh/ssh_wait.h \
	%D%/ssh/vm_inventory.c \
	%D%/ssh/vm_ssh.c %D%/ssh/vm_ssh.h \
	%D%/support.c \
	%D%/tenant/join.c \
	%D%/tenant/join_context.c %D%/tenant/join_context.h \
	%D%/tenant/quota.c \
	%D%/tenant/tenant_commands.h \
	%D%/tenant/user.c \
	%D%/tenant/user_replace_key.c %D%/tenant/user_replace_key.h \
	%D%/tenant/user_remove.c %D%/tenant/user_remove.h \
	%D%/vm/carry.c %D%/vm/carry.h \
	%D%/vm/launch_defaults.c %D%/vm/launch_defaults.h \
	%D%/vm/launch_image.c %D%/vm/launch_image.h \
	%D%/vm/policy_options.c %D%/vm/policy_options.h \
	%D%/vm/policy_settings.c %D%/vm/policy_settings.h \
	%D%/vm/spec_reader.c %D%/vm/spec_reader.h \
	%D%/vm/user_data.c %D%/vm/user_data.h \
	%D%/vm/vm.c \
	%D%/vm/vm_change.c \
	%D%/vm/vm_commands.h \
	%D%/vm/vm_cpu.c %D%/vm/vm_cpu.h \
	%D%/vm/vm_label.c \
	%D%/vm/vm_launch.c %D%/vm/vm_launch.h \
	%D%/vm/vm_migrate.c %D%/vm/vm_migrate.h \
	%D%/vm/vm_owners.c %D%/vm/vm_owners.h \
	%D%/vm/vm_policy.c %D%/vm/vm_policy.h \
	%D%/vm/vm_proof.c %D%/vm/vm_proof.h \
	%D%/vm/vm_rekey.c %D%/vm/vm_rekey.h \
	%D%/vm/vm_several.c %D%/vm/vm_several.h \
	%D%/vm/vm_share.c \
	%D%/vm/vm_show.c \
	%D%/vm/vm_tpm.c
cli_libcli_a_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS) $(ARCHIVE_CFLAGS) $(P11_KIT_CFLAGS)
cli_tccpctl_SOURCES = %D%/main.c \
	%D%/on_demand/libarchive.c %D%/on_demand/libcurl.c %D%/on_demand/libp11-kit.c \
	%D%/on_demand/on_demand.c %D%/on_demand/on_demand.h
cli_tccpctl_CFLAGS = $(AM_CFLAGS) $(ARCHIVE_CFLAGS) $(CURL_CFLAGS) $(P11_KIT_CFLAGS)
cli_tccpctl_LDFLAGS = $(AM_LDFLAGS) -Wl,--as-needed
cli_tccpctl_LDADD = $(VERSION_STAMP) $(LINK_CLI)

# The man page is the program's own word.
man1_MANS = cli/tccpctl.1
CLEANFILES += $(man1_MANS)
cli/tccpctl.1: cli/tccpctl$(EXEEXT)
	$(AM_V_GEN)cli/tccpctl$(EXEEXT) help --man >$@.new && mv $@.new $@

# tccp-share. It holds keys, so it links nothing of tccpctl.
bin_PROGRAMS += cli/tccp-share
cli_tccp_share_SOURCES = %D%/share/commands.h %D%/share/log_show.c %D%/share/main.c %D%/share/pin.c %D%/share/service.c
cli_tccp_share_LDADD = $(VERSION_STAMP) $(LINK_SETTINGS)

# tccp-ec2. Only its server needs libmicrohttpd.
LINK_EC2 = cli/libec2.a $(LINK_CLI)
noinst_LIBRARIES += cli/libec2.a
cli_libec2_a_SOURCES = \
	%D%/ec2/wire/caller.c %D%/ec2/wire/caller.h \
	%D%/ec2/wire/error.c %D%/ec2/wire/error.h \
	%D%/ec2/wire/form.c %D%/ec2/wire/form.h \
	%D%/ec2/wire/listing.c %D%/ec2/wire/listing.h \
	%D%/ec2/wire/signature.c %D%/ec2/wire/signature.h \
	%D%/ec2/wire/ssm.c %D%/ec2/wire/ssm.h \
	%D%/ec2/wire/xml.c %D%/ec2/wire/xml.h \
	%D%/ec2/model/history.c %D%/ec2/model/history.h \
	%D%/ec2/model/instance_types.c %D%/ec2/model/instance_types.h \
	%D%/ec2/model/labels.c %D%/ec2/model/labels.h \
	%D%/ec2/model/plan.c %D%/ec2/model/plan.h \
	%D%/ec2/model/records.c %D%/ec2/model/records.h \
	%D%/ec2/model/rules.c %D%/ec2/model/rules.h \
	%D%/ec2/model/sealed_records.c %D%/ec2/model/sealed_records.h \
	%D%/ec2/model/team.c %D%/ec2/model/team.h \
	%D%/ec2/service/account.c %D%/ec2/service/account.h \
	%D%/ec2/service/adopt.c %D%/ec2/service/adopt.h \
	%D%/ec2/service/cloud.c %D%/ec2/service/cloud.h \
	%D%/ec2/service/firewalls.c %D%/ec2/service/firewalls.h \
	%D%/ec2/service/image_maker.c %D%/ec2/service/image_maker.h \
	%D%/ec2/service/image_removal.c %D%/ec2/service/image_removal.h \
	%D%/ec2/service/images.c %D%/ec2/service/images.h \
	%D%/ec2/service/keeper.c %D%/ec2/service/keeper.h \
	%D%/ec2/service/owners.c %D%/ec2/service/owners.h \
	%D%/ec2/service/progress.c %D%/ec2/service/progress.h \
	%D%/ec2/service/snapshot_disks.c %D%/ec2/service/snapshot_disks.h \
	%D%/ec2/service/steps.c %D%/ec2/service/steps.h \
	%D%/ec2/service/store.c %D%/ec2/service/store.h \
	%D%/ec2/service/team_keys.c %D%/ec2/service/team_keys.h \
	%D%/ec2/actions/actions.c %D%/ec2/actions/actions.h \
	%D%/ec2/actions/call.c %D%/ec2/actions/call.h \
	%D%/ec2/actions/catalog.c %D%/ec2/actions/catalog.h \
	%D%/ec2/actions/group_rules.c %D%/ec2/actions/group_rules.h \
	%D%/ec2/actions/groups.c %D%/ec2/actions/groups.h \
	%D%/ec2/actions/images.c %D%/ec2/actions/images.h \
	%D%/ec2/actions/instance_attributes.c %D%/ec2/actions/instance_attributes.h \
	%D%/ec2/actions/instance_power.c %D%/ec2/actions/instance_power.h \
	%D%/ec2/actions/instances.c %D%/ec2/actions/instances.h \
	%D%/ec2/actions/key_pairs.c %D%/ec2/actions/key_pairs.h \
	%D%/ec2/actions/metadata_options.c %D%/ec2/actions/metadata_options.h \
	%D%/ec2/actions/run_instances.c %D%/ec2/actions/run_instances.h \
	%D%/ec2/actions/snapshots.c %D%/ec2/actions/snapshots.h \
	%D%/ec2/actions/tags.c %D%/ec2/actions/tags.h \
	%D%/ec2/actions/volumes.c %D%/ec2/actions/volumes.h \
	%D%/ec2/service/site.h
if HAVE_MICROHTTPD
bin_PROGRAMS += cli/tccp-ec2
endif
cli_tccp_ec2_SOURCES = %D%/ec2/main.c %D%/ec2/options.c %D%/ec2/options.h %D%/ec2/server.c %D%/ec2/server.h \
	%D%/ec2/commands.c %D%/ec2/commands.h
cli_tccp_ec2_CFLAGS = $(AM_CFLAGS) $(MICROHTTPD_CFLAGS)
cli_tccp_ec2_LDADD = $(VERSION_STAMP) $(LINK_EC2) $(MICROHTTPD_LIBS)
