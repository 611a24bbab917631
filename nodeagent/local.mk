# nodeagent
# The launcher: privileged and small. What it is made of is a library, so that tests run it with a verifier of their own.
noinst_LIBRARIES += nodeagent/launcher/liblauncher.a
nodeagent_launcher_liblauncher_a_SOURCES = \
	%D%/launcher/accelerator.c %D%/launcher/accelerator.h \
	%D%/launcher/agent_config.h \
	%D%/launcher/channel.c %D%/launcher/channel.h \
	%D%/launcher/command.c %D%/launcher/command.h \
	%D%/launcher/helper_process.c %D%/launcher/helper_process.h \
	%D%/launcher/fence.c %D%/launcher/fence.h \
	%D%/launcher/firmware.c %D%/launcher/firmware.h \
	%D%/launcher/grants.c %D%/launcher/grants.h \
	%D%/launcher/guest.c %D%/launcher/guest.h \
	%D%/launcher/guest_memory.c %D%/launcher/guest_memory.h \
	%D%/launcher/launcher.c %D%/launcher/launcher.h \
	%D%/launcher/launcher_internal.h \
	%D%/launcher/launcher_requests.c \
	%D%/launcher/message.c %D%/launcher/message.h \
	%D%/launcher/sandbox.c %D%/launcher/sandbox.h \
	%D%/launcher/sealed_file.c %D%/launcher/sealed_file.h \
	%D%/launcher/settings.c %D%/launcher/settings.h \
	%D%/launcher/supervisor.c %D%/launcher/supervisor.h \
	%D%/launcher/trust.c %D%/launcher/trust.h \
	%D%/launcher/witness.c %D%/launcher/witness.h \
	%D%/qemu/launcher_config.c %D%/qemu/launcher_notice.c %D%/qemu/launcher_request.c \
	%D%/rpc/rpc.c %D%/rpc/rpc.h
# Most of it needs no more than this; the program itself adds what verifies grants and reads its configuration.
LINK_LAUNCHER = nodeagent/launcher/liblauncher.a lib/protocol/libprotocol.a lib/owners/libowners.a $(LINK_BASE)
LINK_LAUNCHER_PROGRAM = nodeagent/launcher/liblauncher.a $(LINK_DAEMON) $(LINK_PROTOCOL)

sbin_PROGRAMS += nodeagent/launcher/tccp-launcher
nodeagent_launcher_tccp_launcher_SOURCES = \
	%D%/launcher/confinement.c %D%/launcher/confinement.h \
	%D%/launcher/main.c
nodeagent_launcher_tccp_launcher_LDADD = $(VERSION_STAMP) $(LINK_LAUNCHER_PROGRAM) $(SECCOMP_LIBS)
dist_man_MANS += docs/man/tccp-launcher.8 docs/man/tccp-launcher.conf.5

# Network cards: the agent's client, and tccp-port, whose parts are a library for tests.
noinst_LIBRARIES += nodeagent/port/libportclient.a nodeagent/port/libport.a
nodeagent_port_libportclient_a_SOURCES = \
	%D%/net/card_name.c %D%/net/card_name.h \
	%D%/net/port_client.c %D%/net/port_client.h \
	%D%/net/port_message.c %D%/net/port_message.h \
	%D%/net/tap_traffic.c %D%/net/tap_traffic.h
LINK_PORT_CLIENT = nodeagent/port/libportclient.a nodeagent/launcher/liblauncher.a lib/transport/libtransport.a $(LINK_PROTOCOL) \
	$(LIBUV_LIBS)
nodeagent_port_libport_a_SOURCES = \
	%D%/helpers/port/card_rules.c %D%/helpers/port/card_rules.h \
	%D%/helpers/port/device.c %D%/helpers/port/device.h \
	%D%/helpers/port/dhcp_message.c %D%/helpers/port/dhcp_message.h \
	%D%/helpers/port/dhcp_responder.c %D%/helpers/port/dhcp_responder.h \
	%D%/helpers/port/leftovers.c %D%/helpers/port/leftovers.h \
	%D%/helpers/port/netlink.c %D%/helpers/port/netlink.h \
	%D%/helpers/port/port_server.c %D%/helpers/port/port_server.h \
	%D%/helpers/port/privileges.c %D%/helpers/port/privileges.h \
	%D%/helpers/port/ruleset.c %D%/helpers/port/ruleset.h \
	%D%/helpers/port/wiring.c %D%/helpers/port/wiring.h
LINK_PORT = nodeagent/port/libport.a $(LINK_PORT_CLIENT) $(NFTABLES_LIBS) $(MNL_LIBS) $(SECCOMP_LIBS)
sbin_PROGRAMS += nodeagent/port/tccp-port
nodeagent_port_tccp_port_SOURCES = %D%/helpers/port/main.c
nodeagent_port_tccp_port_LDADD = $(VERSION_STAMP) $(LINK_PORT) $(LINK_DAEMON)
dist_man_MANS += docs/man/tccp-port.8

# Ceph: the link to tccp-rbd and the open disks that may be one, which the agent, tccp-disk and tccp-fetch use, and that
# program. The agent looks for it beside its own.
noinst_LIBRARIES += nodeagent/pool/libpool.a
nodeagent_pool_libpool_a_SOURCES = \
	%D%/pool/ceph_pool.c %D%/pool/ceph_pool.h \
	%D%/pool/pool_link.c %D%/pool/pool_link.h \
	%D%/pool/pool_message.c %D%/pool/pool_message.h \
	%D%/storage/disk_handle.c %D%/storage/disk_handle.h \
	%D%/storage/disk_reader.c %D%/storage/disk_reader.h \
	%D%/storage/thin_snapshot.c %D%/storage/thin_snapshot.h
if HAVE_RBD
sbin_PROGRAMS += nodeagent/tccp-rbd
endif
nodeagent_tccp_rbd_SOURCES = \
	%D%/helpers/rbd/ceph_client.c %D%/helpers/rbd/ceph_client.h \
	%D%/helpers/rbd/ceph_image.c %D%/helpers/rbd/ceph_image.h \
	%D%/helpers/rbd/ceph_lock.c %D%/helpers/rbd/ceph_lock.h \
	%D%/helpers/rbd/main.c \
	%D%/helpers/rbd/rbd_filter.c %D%/helpers/rbd/rbd_filter.h
nodeagent_tccp_rbd_LDADD = $(VERSION_STAMP) nodeagent/pool/libpool.a lib/daemon/libdaemon.a $(LINK_BASE) $(SECCOMP_LIBS) \
	$(JANSSON_LIBS) -lrbd -lrados
nodist_nodeagent_tccp_rbd_SOURCES = %D%/helpers/rbd/pinned_settings.c
CLEANFILES += nodeagent/helpers/rbd/pinned_settings.c
nodeagent/helpers/rbd/pinned_settings.c: nodeagent/helpers/rbd/pinned-settings
	$(script_to_string)
dist_man_MANS += docs/man/tccp-rbd.8

# Disks that last: the agent's client, and tccp-disk, whose parts are a library for tests.
noinst_LIBRARIES += nodeagent/disk/libdiskclient.a nodeagent/disk/libdiskserver.a
nodeagent_disk_libdiskclient_a_SOURCES = \
	%D%/disk/disk_client.c %D%/disk/disk_client.h \
	%D%/disk/disk_control.c %D%/disk/disk_control.h
nodeagent_disk_libdiskserver_a_SOURCES = \
	%D%/helpers/disk/disk_aio.c %D%/helpers/disk/disk_aio.h \
	%D%/helpers/disk/disk_drive.h \
	%D%/helpers/disk/disk_pool.c %D%/helpers/disk/disk_pool.h \
	%D%/helpers/disk/disk_cargo.h \
	%D%/helpers/disk/disk_channel.c %D%/helpers/disk/disk_channel.h \
	%D%/helpers/disk/disk_clock.h \
	%D%/helpers/disk/disk_copier.c %D%/helpers/disk/disk_copier.h \
	%D%/helpers/disk/disk_files.c %D%/helpers/disk/disk_files.h \
	%D%/helpers/disk/disk_filter.c %D%/helpers/disk/disk_filter.h \
	%D%/helpers/disk/disk_frame.c %D%/helpers/disk/disk_frame.h \
	%D%/helpers/disk/disk_layer.c %D%/helpers/disk/disk_layer.h \
	%D%/helpers/disk/disk_mirror.c %D%/helpers/disk/disk_mirror.h \
	%D%/helpers/disk/disk_pack.c %D%/helpers/disk/disk_pack.h \
	%D%/helpers/disk/disk_queue.c %D%/helpers/disk/disk_queue.h \
	%D%/helpers/disk/disk_receiver.c %D%/helpers/disk/disk_receiver.h \
	%D%/helpers/disk/disk_sender.c %D%/helpers/disk/disk_sender.h \
	%D%/helpers/disk/disk_server.c %D%/helpers/disk/disk_server.h \
	%D%/helpers/disk/disk_tpm.c %D%/helpers/disk/disk_tpm.h \
	%D%/helpers/disk/disk_unit.c %D%/helpers/disk/disk_unit.h \
	%D%/helpers/disk/disk_variables.c %D%/helpers/disk/disk_variables.h \
	%D%/helpers/disk/disk_memory.c %D%/helpers/disk/disk_memory.h \
	%D%/helpers/disk/failed_reads.c %D%/helpers/disk/failed_reads.h \
	%D%/helpers/disk/nbd_session.c %D%/helpers/disk/nbd_session.h
LINK_DISK_SERVER = nodeagent/disk/libdiskserver.a nodeagent/pool/libpool.a nodeagent/disk/libdiskclient.a nodeagent/launcher/liblauncher.a \
	lib/disk/libdisk.a lib/daemon/libdaemon.a $(LINK_IMAGE) $(SECCOMP_LIBS)
# The launcher looks for the program beside its own, here as where it is installed.
sbin_PROGRAMS += nodeagent/launcher/tccp-disk
nodeagent_launcher_tccp_disk_SOURCES = %D%/helpers/disk/main.c
nodeagent_launcher_tccp_disk_LDADD = $(VERSION_STAMP) $(LINK_DISK_SERVER) $(LINK_DAEMON)
dist_man_MANS += docs/man/tccp-disk.8
# So does the agent, which needs a link for that until both are installed.
EXTRA_nodeagent_nodeagent_DEPENDENCIES = nodeagent/tccp-disk
CLEANFILES += nodeagent/tccp-disk
nodeagent/tccp-disk: | nodeagent/launcher/tccp-disk$(EXEEXT)
	$(AM_V_GEN)ln -sf launcher/tccp-disk$(EXEEXT) $@

# Virtual TPMs. The launcher looks for the program beside its own.
sbin_PROGRAMS += nodeagent/launcher/tccp-tpm
nodeagent_launcher_tccp_tpm_SOURCES = \
	%D%/helpers/tpm/emulator.c %D%/helpers/tpm/emulator.h \
	%D%/helpers/tpm/main.c \
	%D%/helpers/tpm/manufacture.c %D%/helpers/tpm/manufacture.h \
	%D%/helpers/tpm/state_keeper.c %D%/helpers/tpm/state_keeper.h
nodeagent_launcher_tccp_tpm_LDADD = $(VERSION_STAMP) lib/daemon/libdaemon.a $(LINK_PROTOCOL) $(LINK_DAEMON) $(SECCOMP_LIBS)
dist_man_MANS += docs/man/tccp-tpm.8

# Looking into guests: tccp-monitor, whose parts are a library for tests. The launcher looks for it beside its own program.
noinst_LIBRARIES += nodeagent/monitor/libmonitor.a
nodeagent_monitor_libmonitor_a_SOURCES = \
	%D%/helpers/monitor/cpu_state.c %D%/helpers/monitor/cpu_state.h \
	%D%/helpers/monitor/monitor_filter.c %D%/helpers/monitor/monitor_filter.h \
	%D%/health/monitor_message.c %D%/health/monitor_message.h \
	%D%/helpers/monitor/monitor_server.c %D%/helpers/monitor/monitor_server.h
LINK_MONITOR = nodeagent/monitor/libmonitor.a nodeagent/launcher/liblauncher.a lib/daemon/libdaemon.a \
	$(LINK_SCAN) $(LINK_HEALTH) $(LINK_CRYPTO) $(SECCOMP_LIBS)
sbin_PROGRAMS += nodeagent/launcher/tccp-monitor
nodeagent_launcher_tccp_monitor_SOURCES = %D%/helpers/monitor/main.c
nodeagent_launcher_tccp_monitor_LDADD = $(VERSION_STAMP) $(LINK_MONITOR)
dist_man_MANS += docs/man/tccp-monitor.8

# Serial lines, their logs, and the owners' channels.
noinst_LIBRARIES += nodeagent/libconsole.a
nodeagent_libconsole_a_SOURCES = \
	%D%/console/console.c %D%/console/console.h \
	%D%/console/console_channel.c \
	%D%/console/console_handover.h \
	%D%/console/console_internal.h
nodeagent_libconsole_a_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
LINK_CONSOLE = nodeagent/libconsole.a lib/transport/libtransport.a $(LINK_PROTOCOL) $(SSL_LIBS) $(LIBUV_LIBS)

# Downloads. The agent looks for the program beside its own, here as where it is installed.
sbin_PROGRAMS += nodeagent/tccp-fetch
nodeagent_tccp_fetch_SOURCES = \
	%D%/helpers/fetch/backup.c %D%/helpers/fetch/backup.h \
	%D%/helpers/fetch/download.c %D%/helpers/fetch/download.h \
	%D%/image/fetch_call.h \
	%D%/helpers/fetch/fetch_filter.c %D%/helpers/fetch/fetch_filter.h \
	%D%/helpers/fetch/main.c \
	%D%/helpers/fetch/store_link.c %D%/helpers/fetch/store_link.h \
	%D%/helpers/fetch/upload.c %D%/helpers/fetch/upload.h
nodeagent_tccp_fetch_CFLAGS = $(AM_CFLAGS) $(CURL_CFLAGS)
nodeagent_tccp_fetch_LDADD = $(VERSION_STAMP) nodeagent/pool/libpool.a lib/daemon/libdaemon.a lib/disk/libdisk.a lib/protocol/libprotocol.a lib/owners/libowners.a $(LINK_PROTO) \
	$(LINK_OBJECTS) $(LINK_PROTOCOL) $(SECCOMP_LIBS)
dist_man_MANS += docs/man/tccp-fetch.8

# The VM side of a node, without any protocol of the coordinator's: QMP, QEMU, images, migration.
noinst_LIBRARIES += nodeagent/libvm.a
nodeagent_libvm_a_SOURCES = \
	%D%/migration/convergence.c %D%/migration/convergence.h \
	%D%/migration/migration.c %D%/migration/migration.h \
	%D%/migration/migration_steps.c %D%/migration/migration_steps.h \
	%D%/qemu/cpu_probe.c %D%/qemu/cpu_probe.h \
	%D%/qemu/cpu_query.c %D%/qemu/cpu_query.h \
	%D%/qemu/drive.c %D%/qemu/drive.h \
	%D%/qemu/memory_stream.c %D%/qemu/memory_stream.h \
	%D%/qemu/preallocation.c %D%/qemu/preallocation.h \
	%D%/qemu/launcher_client.c %D%/qemu/launcher_client.h \
	%D%/qemu/power.c %D%/qemu/power.h \
	%D%/qemu/power_steps.c %D%/qemu/power_steps.h \
	%D%/qemu/boot_watch.c %D%/qemu/boot_watch.h \
	%D%/qemu/run_watch.c %D%/qemu/run_watch.h \
	%D%/qemu/registers.c %D%/qemu/registers.h \
	%D%/qemu/screen_dump.c %D%/qemu/screen_dump.h \
	%D%/qemu/vm.c %D%/qemu/vm.h \
	%D%/qmp/qmp.c %D%/qmp/qmp.h \
	%D%/qmp/qmp_json.h \
	%D%/qmp/qmp_message.c %D%/qmp/qmp_message.h \
	%D%/qmp/qmp_script.c %D%/qmp/qmp_script.h \
	%D%/qmp/qmp_value.c %D%/qmp/qmp_value.h
LINK_VM = nodeagent/libvm.a $(LINK_LAUNCHER) $(LINK_IMAGE) $(LINK_NET) $(JANSSON_LIBS) $(LIBUV_LIBS)

# Registration and lease: who this host is, and that the coordinator accepts it.
noinst_LIBRARIES += nodeagent/libregistrant.a
nodeagent_libregistrant_a_SOURCES = \
	%D%/config.c %D%/config.h \
	%D%/pool/pool_settings.c %D%/pool/pool_settings.h \
	%D%/registration/lease.c %D%/registration/lease.h \
	%D%/registration/memory_files.c %D%/registration/memory_files.h \
	%D%/registration/registrant.c %D%/registration/registrant.h \
	%D%/registration/registrant_internal.h \
	%D%/registration/registrant_registration.c \
	%D%/registration/registrant_renewal.c \
	%D%/registration/volume_pin.c %D%/registration/volume_pin.h
LINK_REGISTRANT = nodeagent/libregistrant.a $(LINK_ATTESTER)

# Between the agents of two nodes, for a migration.
noinst_LIBRARIES += nodeagent/libmigrationlink.a
nodeagent_libmigrationlink_a_SOURCES = \
	%D%/migration/migration_link.c %D%/migration/migration_link.h \
	%D%/migration/migration_log.c %D%/migration/migration_log.h \
	%D%/migration/migration_port.c %D%/migration/migration_port.h
nodeagent_libmigrationlink_a_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
LINK_MIGRATION_LINK = nodeagent/libmigrationlink.a $(LINK_CONSOLE)

# Launch: the coordinator's orders, carried out.
noinst_LIBRARIES += nodeagent/libvms.a
nodeagent_libvms_a_SOURCES = \
	%D%/common/qemu_session.h \
	%D%/common/uplink.c %D%/common/uplink.h \
	%D%/common/vm_record.c %D%/common/vm_record.h \
	%D%/disk/copy_service.c \
	%D%/disk/data_disks.c \
	%D%/disk/disk_unplug.c \
	%D%/disk/backup_service.c \
	%D%/disk/disk_exports.c \
	%D%/disk/disk_jobs.c %D%/disk/disk_jobs.h \
	%D%/disk/disk_internal.h \
	%D%/disk/disk_labels.c %D%/disk/disk_labels.h \
	%D%/disk/disk_move.c %D%/disk/disk_move.h \
	%D%/disk/disk_run.c \
	%D%/disk/disk_service.c %D%/disk/disk_service.h \
	%D%/disk/disk_set.c %D%/disk/disk_set.h \
	%D%/disk/disk_tasks.c \
	%D%/disk/live_snapshot.c \
	%D%/disk/saved_memory.c %D%/disk/saved_memory.h \
	%D%/disk/scratch_disk.c %D%/disk/scratch_disk.h \
	%D%/health/health_checker.c %D%/health/health_checker.h \
	%D%/health/host_threads.c %D%/health/host_threads.h \
	%D%/health/kernel_probe.c %D%/health/kernel_probe.h \
	%D%/health/monitor_client.c %D%/health/monitor_client.h \
	%D%/health/monitor_message.c %D%/health/monitor_message.h \
	%D%/health/profile_copy.c %D%/health/profile_copy.h \
	%D%/health/switch_record.c %D%/health/switch_record.h \
	%D%/health/switch_recorder.c %D%/health/switch_recorder.h \
	%D%/health/token_port.c %D%/health/token_port.h \
	%D%/health/usage_meter.c %D%/health/usage_meter.h \
	%D%/health/vm_probe.c %D%/health/vm_probe.h \
	%D%/host/drive_watch.c %D%/host/drive_watch.h \
	%D%/host/host_memory.c %D%/host/host_memory.h \
	%D%/host/resources.c %D%/host/resources.h \
	%D%/image/backup_upload.c %D%/image/backup_upload.h \
	%D%/image/backup_download.c %D%/image/backup_download.h \
	%D%/image/disk_packer.c %D%/image/disk_packer.h %D%/image/pack_call.h \
	%D%/image/export_upload.c %D%/image/export_upload.h \
	%D%/image/file_search.c %D%/image/file_search.h \
	%D%/image/image_cache.c %D%/image/image_cache.h \
	%D%/image/image_fetch.c %D%/image/image_fetch.h \
	%D%/image/image_jobs.c %D%/image/image_jobs.h \
	%D%/image/image_overlay.c %D%/image/image_overlay.h \
	%D%/image/verity.c %D%/image/verity.h \
	%D%/image/image_shelf.c %D%/image/image_shelf.h \
	%D%/image/transfer_watch.c %D%/image/transfer_watch.h \
	%D%/image/image_source.c %D%/image/image_source.h \
	%D%/migration/disk_stream.c %D%/migration/disk_stream.h \
	%D%/migration/disk_transfers.c %D%/migration/disk_transfers.h \
	%D%/migration/migrator.c %D%/migration/migrator.h \
	%D%/share/shares.c %D%/share/shares.h \
	%D%/storage/backup_opening.c %D%/storage/backup_opening.h \
	%D%/storage/copy_loop.c %D%/storage/copy_loop.h \
	%D%/storage/directory_copies.c %D%/storage/directory_copies.h \
	%D%/storage/directory_driver.c %D%/storage/directory_driver.h \
	%D%/storage/disk_directory.c %D%/storage/disk_directory.h \
	%D%/storage/disk_disposal.c %D%/storage/disk_disposal.h \
	%D%/storage/export_directory.c %D%/storage/export_directory.h \
	%D%/storage/disk_survey.h %D%/storage/storage.h \
	%D%/storage/kept_directory.c %D%/storage/kept_directory.h \
	%D%/storage/kept_disks.c %D%/storage/kept_disks.h \
	%D%/storage/kept_order.c %D%/storage/kept_order.h \
	%D%/storage/label_file.c %D%/storage/label_file.h \
	%D%/storage/pool_copies.c %D%/storage/pool_copies.h \
	%D%/storage/pool_disks.c %D%/storage/pool_disks.h \
	%D%/storage/pool_images.c %D%/storage/pool_images.h \
	%D%/storage/pool_import.c %D%/storage/pool_import.h \
	%D%/storage/restore_check.c %D%/storage/restore_check.h \
	%D%/storage/storage_mark.c %D%/storage/storage_mark.h \
	%D%/storage/storage_watch.c %D%/storage/storage_watch.h \
	%D%/vm/vm_guest.c \
	%D%/vm/vm_owners.c %D%/vm/vm_owners.h \
	%D%/vm/vm_launch.c \
	%D%/vm/vm_parts.c \
	%D%/vm/vm_pause.c \
	%D%/vm/vm_power.c \
	%D%/vm/vm_queries.c \
	%D%/vm/vm_rescue.c %D%/vm/vm_rescue.h \
	%D%/vm/vm_tenancy.c %D%/vm/vm_tenancy.h \
	%D%/vm/vm_tokens.c \
	%D%/vm/vm_cpu.c %D%/vm/vm_cpu.h \
	%D%/vm/vm_suspend.c %D%/vm/vm_suspend.h \
	%D%/vm/vms.c %D%/vm/vms.h \
	%D%/vm/vms_internal.h \
	%D%/vm/vms_migrations.c \
	%D%/vm/vms_orders.c \
	%D%/vm/vms_reports.c
LINK_VMS = nodeagent/libvms.a nodeagent/pool/libpool.a lib/disk/libdisk.a nodeagent/disk/libdiskclient.a $(LINK_PORT_CLIENT) nodeagent/libmigrationlink.a \
	nodeagent/libconsole.a nodeagent/libvm.a nodeagent/launcher/liblauncher.a lib/image/libimage.a \
	$(LINK_REGISTRANT) $(JANSSON_LIBS)

sbin_PROGRAMS += nodeagent/nodeagent
nodeagent_nodeagent_SOURCES = %D%/main.c %D%/mark_command.c %D%/mark_command.h \
	%D%/check_command.c %D%/check_command.h %D%/check_launcher.c %D%/check_launcher.h \
	%D%/helper_path.h %D%/software_list.c %D%/software_list.h \
	%D%/unlock.c %D%/unlock.h
nodeagent_nodeagent_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
nodeagent_nodeagent_LDADD = $(VERSION_STAMP) lib/checkup/libcheckup.a lib/policy/libpolicy.a $(LINK_VMS) $(SECCOMP_LIBS)
dist_man_MANS += docs/man/nodeagent.8 docs/man/nodeagent.conf.5
