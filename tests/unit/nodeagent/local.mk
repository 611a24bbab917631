# tests of nodeagent
UNIT_VM = \
	tests/property/test_fence_property \
	tests/unit/nodeagent/launcher/test_agent_config \
	tests/unit/nodeagent/launcher/test_command \
	tests/unit/nodeagent/launcher/test_fence \
	tests/unit/nodeagent/launcher/test_grants \
	tests/unit/nodeagent/launcher/test_message \
	tests/unit/nodeagent/launcher/test_sandbox \
	tests/unit/nodeagent/launcher/test_settings \
	tests/unit/nodeagent/launcher/test_trust \
	tests/unit/nodeagent/migration/test_convergence \
	tests/unit/nodeagent/migration/test_migration_steps \
	tests/unit/nodeagent/qemu/test_boot_watch \
	tests/unit/nodeagent/qemu/test_run_watch \
	tests/unit/nodeagent/qemu/test_cpu_query \
	tests/unit/nodeagent/qemu/test_power_steps \
	tests/unit/nodeagent/qemu/test_preallocation \
	tests/unit/nodeagent/launcher/test_slow_close \
	tests/unit/nodeagent/qmp/test_qmp \
	tests/unit/nodeagent/qmp/test_qmp_message
check_PROGRAMS += $(UNIT_VM)
TESTS += $(UNIT_VM)

tests_unit_nodeagent_qmp_test_qmp_LDADD = $(LINK_VM) $(LINK_TEST)
tests_unit_nodeagent_qmp_test_qmp_message_LDADD = $(LINK_VM) $(LINK_TEST)
tests_unit_nodeagent_launcher_test_agent_config_LDADD = tests/support/libswtpm.a $(LINK_LAUNCHER) $(LINK_TEST)
tests_unit_nodeagent_launcher_test_command_LDADD = $(LINK_LAUNCHER) $(LINK_TEST)
tests_unit_nodeagent_launcher_test_fence_LDADD = $(LINK_LAUNCHER) $(LINK_TEST)
tests_unit_nodeagent_launcher_test_grants_LDADD = $(LINK_LAUNCHER) $(LINK_TEST)
tests_unit_nodeagent_launcher_test_message_LDADD = $(LINK_LAUNCHER) $(LINK_TEST)
tests_unit_nodeagent_launcher_test_sandbox_SOURCES = nodeagent/launcher/confinement.c %D%/launcher/test_sandbox.c
tests_unit_nodeagent_launcher_test_sandbox_LDADD = $(SECCOMP_LIBS) $(LINK_LAUNCHER) $(LINK_TEST)
tests_property_test_fence_property_LDADD = $(LINK_LAUNCHER) $(LINK_TEST)

UNIT_REGISTRANT = \
	tests/unit/nodeagent/registration/test_lease \
	tests/unit/nodeagent/registration/test_registrant
check_PROGRAMS += $(UNIT_REGISTRANT)
TESTS += $(UNIT_REGISTRANT)

tests_unit_nodeagent_registration_test_lease_LDADD = nodeagent/libregistrant.a $(LINK_TEST)
tests_unit_nodeagent_registration_test_registrant_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_nodeagent_registration_test_registrant_LDADD = nodeagent/libregistrant.a $(LINK_COORDINATOR)
tests_unit_nodeagent_launcher_test_trust_SOURCES = \
	%D%/launcher/test_trust.c
tests_unit_nodeagent_launcher_test_trust_LDADD = tests/support/libperimetertest.a $(LINK_LAUNCHER_PROGRAM) $(LINK_TEST)
tests_unit_nodeagent_migration_test_convergence_LDADD = $(LINK_VM) $(LINK_TEST)
tests_unit_nodeagent_migration_test_migration_steps_LDADD = $(LINK_VM) $(LINK_TEST)

check_LIBRARIES += tests/support/libmemorystorage.a
tests_support_libmemorystorage_a_SOURCES = tests/support/disk/memory_storage.c tests/support/disk/memory_storage.h

UNIT_VMS = \
	tests/unit/nodeagent/test_config \
	tests/unit/nodeagent/storage/test_disk_disposal \
	tests/unit/nodeagent/vm/test_disk_stream \
	tests/unit/nodeagent/disk/test_disk_jobs \
	tests/unit/nodeagent/disk/test_disk_labels \
	tests/unit/nodeagent/disk/test_pool_move \
	tests/unit/nodeagent/storage/test_contract \
	tests/unit/nodeagent/storage/test_directory_driver \
	tests/unit/nodeagent/storage/test_kept_order \
	tests/unit/nodeagent/storage/test_label_file \
	tests/unit/nodeagent/vm/test_host_memory \
	tests/unit/nodeagent/vm/test_image_fetch \
	tests/unit/nodeagent/vm/test_image_overlay \
	tests/unit/nodeagent/vm/test_resources \
	tests/unit/nodeagent/vm/test_vm_record \
	tests/unit/nodeagent/vm/test_vms
check_PROGRAMS += $(UNIT_VMS)
TESTS += $(UNIT_VMS)
tests_unit_nodeagent_test_config_LDADD = $(LINK_REGISTRANT) $(LINK_TEST)
tests_unit_nodeagent_storage_test_kept_order_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_storage_test_label_file_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_storage_test_disk_disposal_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=disk_record_read
tests_unit_nodeagent_storage_test_disk_disposal_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_vm_test_disk_stream_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_disk_test_disk_jobs_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=time_boot_ms
tests_unit_nodeagent_disk_test_disk_jobs_LDADD = tests/support/libnettest.a $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_disk_test_disk_labels_LDADD = tests/support/libnettest.a $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_disk_test_pool_move_LDADD = tests/support/libmemorystorage.a tests/support/libnettest.a \
	$(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_storage_test_contract_LDADD = tests/support/libmemorystorage.a $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_storage_test_directory_driver_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_vm_test_host_memory_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_vm_test_image_overlay_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_vm_test_image_fetch_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_vm_test_vm_record_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_vm_test_vms_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_nodeagent_vm_test_vms_LDADD = $(LINK_VMS) $(LINK_TEST)

UNIT_MIGRATION_LINK = \
	tests/unit/nodeagent/migration/test_migration_link \
	tests/unit/nodeagent/migration/test_migration_link_refusals \
	tests/unit/nodeagent/migration/test_migration_port
check_PROGRAMS += $(UNIT_MIGRATION_LINK)
TESTS += $(UNIT_MIGRATION_LINK)
tests_unit_nodeagent_migration_test_migration_link_SOURCES = %D%/migration/test_migration_link.c \
	tests/support/migration/migration_link_fixture.c tests/support/migration/migration_link_fixture.h
tests_unit_nodeagent_migration_test_migration_link_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_nodeagent_migration_test_migration_link_LDADD = tests/support/libnettest.a $(LINK_MIGRATION_LINK) $(LINK_TEST)
tests_unit_nodeagent_migration_test_migration_link_refusals_SOURCES = %D%/migration/test_migration_link_refusals.c \
	tests/support/migration/migration_link_fixture.c tests/support/migration/migration_link_fixture.h
tests_unit_nodeagent_migration_test_migration_link_refusals_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_nodeagent_migration_test_migration_link_refusals_LDADD = $(tests_unit_nodeagent_migration_test_migration_link_LDADD)
tests_unit_nodeagent_migration_test_migration_port_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_nodeagent_migration_test_migration_port_LDADD = tests/support/libnettest.a $(LINK_MIGRATION_LINK) $(LINK_TEST)
tests_unit_nodeagent_launcher_test_settings_LDADD = $(LINK_LAUNCHER_PROGRAM) $(LINK_TEST)
tests_unit_nodeagent_qemu_test_boot_watch_LDADD = $(LINK_VM) $(LINK_TEST)
tests_unit_nodeagent_qemu_test_run_watch_LDADD = $(LINK_VM) $(LINK_TEST)
tests_unit_nodeagent_qemu_test_cpu_query_LDADD = $(LINK_VM) $(LINK_TEST)
tests_unit_nodeagent_qemu_test_power_steps_LDADD = $(LINK_VM) $(LINK_TEST)
tests_unit_nodeagent_qemu_test_preallocation_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_launcher_test_slow_close_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_vm_test_resources_LDADD = $(LINK_VMS) $(LINK_TEST)

UNIT_PORT = tests/unit/nodeagent/port/test_dhcp_message tests/unit/nodeagent/port/test_port_message
check_PROGRAMS += $(UNIT_PORT)
TESTS += $(UNIT_PORT)
tests_unit_nodeagent_port_test_dhcp_message_LDADD = $(LINK_PORT) $(LINK_TEST)
tests_unit_nodeagent_port_test_port_message_LDADD = $(LINK_PORT) $(LINK_TEST)

UNIT_DISK_SERVER = \
	tests/unit/nodeagent/disk/test_disk_client \
	tests/unit/nodeagent/disk/test_disk_filter \
	tests/unit/nodeagent/disk/test_disk_pool \
	tests/unit/nodeagent/disk/test_rbd_filter \
	tests/unit/nodeagent/disk/test_disk_queue \
	tests/unit/nodeagent/disk/test_nbd_session
check_PROGRAMS += $(UNIT_DISK_SERVER)
TESTS += $(UNIT_DISK_SERVER)
tests_unit_nodeagent_disk_test_disk_client_LDADD = $(LINK_DISK_WORLD)
tests_unit_nodeagent_disk_test_disk_filter_LDADD = $(LINK_DISK_SERVER) $(LINK_TEST)
tests_unit_nodeagent_disk_test_disk_pool_LDADD = $(LINK_DISK_SERVER) $(LINK_REGISTRANT) $(LINK_TEST)
tests_unit_nodeagent_disk_test_rbd_filter_SOURCES = nodeagent/helpers/rbd/rbd_filter.c %D%/disk/test_rbd_filter.c
tests_unit_nodeagent_disk_test_rbd_filter_LDADD = lib/daemon/libdaemon.a $(SECCOMP_LIBS) $(LINK_BASE) $(LINK_TEST)
tests_unit_nodeagent_disk_test_disk_queue_LDADD = $(LINK_DISK_WORLD)
tests_unit_nodeagent_disk_test_nbd_session_LDADD = $(LINK_DISK_WORLD)

UNIT_CONSOLE = tests/unit/nodeagent/console/test_console tests/unit/nodeagent/migration/test_migration_log
check_PROGRAMS += $(UNIT_CONSOLE)
TESTS += $(UNIT_CONSOLE)
tests_unit_nodeagent_console_test_console_SOURCES = %D%/console/test_console.c \
	tests/support/console/console_fixture.c tests/support/console/console_fixture.h
tests_unit_nodeagent_console_test_console_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_nodeagent_console_test_console_LDADD = tests/support/libnettest.a $(LINK_CONSOLE) $(LINK_TEST)
tests_unit_nodeagent_migration_test_migration_log_SOURCES = %D%/migration/test_migration_log.c \
	tests/support/console/console_fixture.c tests/support/console/console_fixture.h \
	tests/support/migration/migration_link_fixture.c tests/support/migration/migration_link_fixture.h
tests_unit_nodeagent_migration_test_migration_log_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_nodeagent_migration_test_migration_log_LDADD = tests/support/libnettest.a $(LINK_MIGRATION_LINK) $(LINK_TEST)

UNIT_FETCH = \
	tests/unit/lib/objects/test_objects \
	tests/unit/lib/objects/test_s3 \
	tests/unit/nodeagent/fetch/test_download \
	tests/unit/nodeagent/fetch/test_fetch_filter \
	tests/unit/nodeagent/fetch/test_reach \
	tests/unit/nodeagent/vm/test_image_cache \
	tests/unit/nodeagent/vm/test_image_jobs
check_PROGRAMS += $(UNIT_FETCH)
TESTS += $(UNIT_FETCH)
tests_unit_lib_objects_test_objects_LDADD = $(LINK_OBJECTS) $(LINK_IMAGE_PLACE)
tests_unit_lib_objects_test_s3_LDADD = $(LINK_OBJECTS) $(LINK_TEST)
tests_unit_nodeagent_fetch_test_download_LDADD = $(LINK_IMAGE_PLACE)
tests_unit_nodeagent_fetch_test_fetch_filter_SOURCES = nodeagent/helpers/fetch/fetch_filter.c \
	%D%/fetch/test_fetch_filter.c
tests_unit_nodeagent_fetch_test_fetch_filter_LDADD = lib/daemon/libdaemon.a $(SECCOMP_LIBS) $(LINK_BASE) $(LINK_TEST)
tests_unit_nodeagent_fetch_test_reach_LDADD = $(LINK_REGISTRANT) $(LINK_TEST)
tests_unit_nodeagent_vm_test_image_cache_LDADD = $(LINK_IMAGE_PLACE)
tests_unit_nodeagent_vm_test_image_cache_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=ioctl
tests_unit_nodeagent_vm_test_image_jobs_LDADD = $(LINK_IMAGE_PLACE)

UNIT_HEALTH_PROBES = \
	tests/unit/nodeagent/monitor/test_monitor \
	tests/unit/nodeagent/monitor/test_monitor_client \
	tests/unit/nodeagent/vm/test_host_threads \
	tests/unit/nodeagent/vm/test_token_port \
	tests/unit/nodeagent/vm/test_switch_record
check_PROGRAMS += $(UNIT_HEALTH_PROBES)
TESTS += $(UNIT_HEALTH_PROBES)
tests_unit_nodeagent_monitor_test_monitor_LDADD = $(LINK_MONITOR) $(LINK_TEST)
tests_unit_nodeagent_monitor_test_monitor_client_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_vm_test_token_port_LDADD = tests/support/libnettest.a $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_vm_test_host_threads_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_vm_test_switch_record_LDADD = $(LINK_VMS) $(LINK_TEST)

check_PROGRAMS += tests/unit/nodeagent/test_software_list
TESTS += tests/unit/nodeagent/test_software_list
tests_unit_nodeagent_test_software_list_SOURCES = %D%/test_software_list.c nodeagent/software_list.c
tests_unit_nodeagent_test_software_list_LDADD = lib/policy/libpolicy.a $(LINK_LAUNCHER_PROGRAM) $(LINK_TEST)

check_PROGRAMS += tests/unit/nodeagent/share/test_shares
TESTS += tests/unit/nodeagent/share/test_shares
tests_unit_nodeagent_share_test_shares_SOURCES = %D%/share/test_shares.c \
	tests/support/tpm/share_sender.c tests/support/tpm/share_sender.h
tests_unit_nodeagent_share_test_shares_LDADD = nodeagent/libvms.a $(LINK_COORDINATOR)
