# tccpctl: a table of commands a noun; what asks a member goes through lib/net.
bin_PROGRAMS += cli/tccpctl
LINK_CLI = cli/libcli.a lib/disk/libdisk.a lib/image/libimage.a lib/predict/libpredict.a lib/policy/libpolicy.a \
	$(LINK_OBJECTS) lib/net/libnet.a $(LINK_PROTOCOL) $(LINK_NET) $(LINK_DAEMON) $(ARCHIVE_LIBS) $(LINK_PROFILE_MAKER)
noinst_LIBRARIES += cli/libcli.a
cli_libcli_a_SOURCES = \
	%D%/answer.c %D%/answer.h \
	%D%/archived_files.c %D%/archived_files.h \
	%D%/backup_disk.c %D%/backup_disk.h \
	%D%/cli.h \
	%D%/backup_gap.c %D%/backup_gap.h \
	%D%/backup_source.c %D%/backup_source.h \
	%D%/certificate_files.c %D%/certificate_files.h \
	%D%/challenge.c %D%/challenge.h \
	%D%/cluster.c \
	%D%/commands.c %D%/commands.h \
	%D%/completion.c \
	%D%/disk_find.c %D%/disk_find.h \
	%D%/disk_key.c %D%/disk_key.h \
	%D%/disk_options.c %D%/disk_options.h \
	%D%/documents.c %D%/documents.h \
	%D%/effect.c %D%/effect.h \
	%D%/ete.c \
	%D%/ete_endorse.c \
	%D%/ete_sign.c \
	%D%/ete_succeed.c \
	%D%/evidence_folder.c %D%/evidence_folder.h \
	%D%/export_copy.c %D%/export_copy.h \
	%D%/file_measurements.c %D%/file_measurements.h \
	%D%/file_measurements_initramfs.c \
	%D%/file_measurements_package.c \
	%D%/file_measurements_root.c \
	%D%/files.c %D%/files.h \
	%D%/guest_options.c %D%/guest_options.h \
	%D%/health_options.c %D%/health_options.h \
	%D%/health_reports.c %D%/health_reports.h \
	%D%/health_text.c %D%/health_text.h \
	%D%/health_show.c %D%/health_show.h \
	%D%/help.c \
	%D%/identity.c %D%/identity.h \
	%D%/image.c \
	%D%/image_delivery.c %D%/image_delivery.h \
	%D%/image_disk.c %D%/image_disk.h \
	%D%/image_folder.c %D%/image_folder.h \
	%D%/image_kernels.c %D%/image_kernels.h \
	%D%/image_platform.c %D%/image_platform.h \
	%D%/image_profile.c %D%/image_profile.h \
	%D%/image_store.c \
	%D%/image_unpack.c %D%/image_unpack.h \
	%D%/image_users.c %D%/image_users.h \
	%D%/image_work.c %D%/image_work.h \
	%D%/last_lines.c %D%/last_lines.h \
	%D%/launch_checks.c %D%/launch_checks.h \
	%D%/launch_disks.c %D%/launch_disks.h \
	%D%/launch_record.c %D%/launch_record.h \
	%D%/ledger.c %D%/ledger.h \
	%D%/library_index.c %D%/library_index.h \
	%D%/listed_disk.c %D%/listed_disk.h \
	%D%/meter.c %D%/meter.h \
	%D%/name_list.h \
	%D%/node.c %D%/node.h \
	%D%/node_drain.c %D%/node_drain.h \
	%D%/node_evidence.c %D%/node_evidence.h \
	%D%/name_scope.c %D%/name_scope.h \
	%D%/network.c \
	%D%/node_explain.c \
	%D%/node_replace.c \
	%D%/options.c \
	%D%/output.c %D%/output.h \
	%D%/passphrase.c %D%/passphrase.h \
	%D%/perimeter.c %D%/perimeter.h \
	%D%/perimeter_draft.c \
	%D%/perimeter_online.c \
	%D%/policy.c \
	%D%/policy_diff.c \
	%D%/policy_ends.c %D%/policy_ends.h \
	%D%/policy_file.c %D%/policy_file.h \
	%D%/policy_learn.c \
	%D%/policy_manifest.c \
	%D%/policy_make.c %D%/policy_make.h \
	%D%/policy_options.c %D%/policy_options.h \
	%D%/policy_predict.c \
	%D%/policy_review.c %D%/policy_review.h \
	%D%/policy_try.c \
	%D%/policy_store.c %D%/policy_store.h \
	%D%/progress.c %D%/progress.h \
	%D%/quota.c \
	%D%/recover.c \
	%D%/remember.c %D%/remember.h \
	%D%/report.c \
	%D%/session.c %D%/session.h \
	%D%/settings.c %D%/settings.h \
	%D%/signing.c %D%/signing.h \
	%D%/size_text.c %D%/size_text.h \
	%D%/ssh_host.c %D%/ssh_host.h \
	%D%/ssh_wait.c %D%/ssh_wait.h \
	%D%/store_client.c %D%/store_client.h \
	%D%/table.c %D%/table.h \
	%D%/user.c \
	%D%/user_data.c %D%/user_data.h \
	%D%/user_remove.c %D%/user_remove.h \
	%D%/value.c %D%/value.h \
	%D%/vm.c %D%/vm.h \
	%D%/value_print.c \
	%D%/value_tree.h \
	%D%/vm_backup.c \
	%D%/vm_change.c \
	%D%/vm_console.c \
	%D%/vm_console_keyboard.c %D%/vm_console_keyboard.h \
	%D%/vm_console_screen.c %D%/vm_console_screen.h \
	%D%/vm_console_stream.c %D%/vm_console_stream.h \
	%D%/vm_console_terminal.c %D%/vm_console_terminal.h \
	%D%/vm_console_text.c %D%/vm_console_text.h \
	%D%/vm_disk.c \
	%D%/vm_disk_list.c \
	%D%/vm_disk_text.c %D%/vm_disk_text.h \
	%D%/vm_find.c \
	%D%/vm_owner.c %D%/vm_owner.h \
	%D%/vm_second_disk.c \
	%D%/vm_snapshot.c %D%/vm_snapshot.h \
	%D%/vm_snapshot_restore.c \
	%D%/vm_ssh.c %D%/vm_ssh.h \
	%D%/vm_health.c \
	%D%/vm_hints.c %D%/vm_hints.h \
	%D%/vm_inventory.c \
	%D%/vm_launch.c %D%/vm_launch.h \
	%D%/vm_migrate.c \
	%D%/vm_profile.c \
	%D%/vm_proof.c \
	%D%/vm_wait.c
cli_libcli_a_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS) $(ARCHIVE_CFLAGS)
cli_tccpctl_SOURCES = %D%/main.c
cli_tccpctl_LDADD = $(LINK_CLI)

# The man page is the program's own word.
man1_MANS = cli/tccpctl.1
CLEANFILES += $(man1_MANS)
cli/tccpctl.1: cli/tccpctl$(EXEEXT)
	$(AM_V_GEN)cli/tccpctl$(EXEEXT) help --man >$@.new && mv $@.new $@
