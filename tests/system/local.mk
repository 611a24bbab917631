# Tests on real processes: start, crash, freeze, refuse. They use free ports and folders of their own.
# Each feature has a directory. They share this list, because tests start in its order.
TESTS += %D%/demo/processes.bats %D%/cluster/startup.bats %D%/cluster/cluster.bats %D%/demo/quickstart.bats

# VMs of nodes that are found bad.
TESTS += %D%/attestation/node_verdicts.bats
TESTS += %D%/attestation/quarantine.bats
TESTS += %D%/attestation/nodeagent.bats %D%/cluster/resilience.bats %D%/attestation/tpm.bats
# Manifests and revocations, and their effect on members and disks.
TESTS += %D%/cluster/members.bats %D%/cluster/change_effect.bats
TESTS += %D%/cluster/rollback_counter.bats
# VMs that are described in files.
TESTS += %D%/apply/apply.bats %D%/apply/apply_disks.bats
LONG_TESTS += %D%/apply/apply_faults.bats %D%/apply/apply_playbook.bats
# The EC2 endpoint, with real clients.
TESTS += %D%/ec2/ec2.bats
LONG_TESTS += %D%/ec2/ec2_faults.bats %D%/ec2/ec2_recovery.bats %D%/ec2/ec2_ansible.bats %D%/ec2/ec2_tofu.bats
LONG_TESTS += %D%/ec2/ec2_modules.bats
LONG_TESTS += %D%/ec2/ec2_upgrade.bats
LONG_TESTS += %D%/ec2/ec2_images.bats
tests/system/ec2/ec2_tofu.log: TEST_LIMIT_S = 2400
# Verdicts as traits in OpenStack Placement.
TESTS += %D%/openstack/openstack.bats
LONG_TESTS += %D%/openstack/nova.bats
# Customers against operators and each other.
TESTS += %D%/audit/audit.bats %D%/audit/audit_storage.bats
LONG_TESTS += %D%/audit/audit_faults.bats %D%/audit/audit_upgrade.bats
TESTS += %D%/client/owners.bats %D%/client/certificates.bats %D%/client/teams.bats
TESTS += %D%/vms/vm_policy.bats
LONG_TESTS += %D%/vms/vm_policy_life.bats %D%/vms/vm_policy_faults.bats
# An endorsement that expires, and the procedures of docs/operate/emergencies.md.
TESTS += %D%/keys/expiry.bats
LONG_TESTS += %D%/operations/emergencies.bats
# TPMs as manufacturers ship them.
TESTS += %D%/attestation/endorsement_keys.bats
TESTS += %D%/attestation/loud_nodes.bats
TESTS += %D%/monitoring/web.bats
LONG_TESTS += %D%/monitoring/web_browser.bats
# Monitoring. The alerts need Prometheus.
TESTS += %D%/monitoring/events.bats
TESTS += %D%/monitoring/alert_rules.bats %D%/monitoring/alerts.bats
# tccpctl without a coordinator.
TESTS += %D%/client/cli_people.bats %D%/client/secrets.bats %D%/client/cli_usage.bats %D%/client/cli_manifest_edit.bats
TESTS += %D%/client/cli_offline.bats %D%/attestation/cli_policy.bats %D%/attestation/node_software.bats
check_PROGRAMS += tests/support/tools/request
tests_support_tools_request_LDADD = $(LINK_PERIMETERTEST)
# A real launcher and real QEMU; the test plays agent and coordinator.
check_LIBRARIES += tests/support/libnodeworld.a
tests_support_libnodeworld_a_SOURCES = \
	tests/support/vm/guest_files.c tests/support/vm/guest_files.h \
	tests/support/vm/node_guest.c tests/support/vm/node_guest.h \
	tests/support/vm/node_pair.c tests/support/vm/node_pair.h \
	tests/support/vm/node_world.c tests/support/vm/node_world.h \
	tests/support/base/processes.c tests/support/base/processes.h
check_PROGRAMS += tests/support/tools/agent_stub tests/support/tools/launcher_plain
tests_support_tools_agent_stub_LDADD = $(LINK_VM)
tests_support_tools_launcher_plain_SOURCES = \
	tests/support/tools/launcher_plain.c \
	tests/support/tools/launcher_plain.h
tests_support_tools_launcher_plain_LDADD = $(LINK_LAUNCHER)
SYSTEM_VM = \
	tests/system/vms/test_launcher \
	tests/system/vms/test_vm_fence \
	tests/system/vms/test_vm_launch \
	tests/system/vms/test_vm_machine \
	tests/system/migration/test_vm_migration \
	tests/system/migration/test_vm_migration_busy \
	tests/system/vms/test_vm_platform \
	tests/system/vms/test_vm_power
check_PROGRAMS += $(SYSTEM_VM)
TESTS += $(SYSTEM_VM)
check_PROGRAMS += tests/system/migration/test_vm_migration_faults
LONG_TESTS += tests/system/migration/test_vm_migration_faults
tests_system_vms_test_launcher_LDADD = tests/support/libperimetertest.a tests/support/libnodeworld.a $(LINK_VM) $(LINK_PROTOCOL) $(LINK_TEST)
tests_system_vms_test_vm_fence_LDADD = tests/support/libnodeworld.a $(LINK_VM) $(LINK_TEST)
tests_system_vms_test_vm_launch_LDADD = tests/support/libnodeworld.a $(LINK_VM) $(LINK_TEST)
tests_system_vms_test_vm_machine_LDADD = tests/support/libnodeworld.a $(LINK_VM) $(LINK_PROTOCOL) $(LINK_TEST)
tests_system_migration_test_vm_migration_LDADD = tests/support/libnodeworld.a $(LINK_VM) $(LINK_TEST)
tests_system_migration_test_vm_migration_busy_LDADD = tests/support/libnodeworld.a $(LINK_VM) $(LINK_TEST)
tests_system_migration_test_vm_migration_faults_LDADD = tests/support/libnodeworld.a $(LINK_VM) $(LINK_TEST)
check_PROGRAMS += tests/system/migration/test_vm_cancel
TESTS += tests/system/migration/test_vm_cancel
tests_system_migration_test_vm_cancel_LDADD = $(LINK_VM) $(LINK_TEST)
tests_system_vms_test_vm_platform_LDADD = tests/support/libnodeworld.a $(LINK_VM) $(LINK_PROTOCOL) $(LINK_TEST)
tests_system_vms_test_vm_power_LDADD = tests/support/libnodeworld.a $(LINK_VM) $(LINK_PROTOCOL) $(LINK_TEST)

# tccp-disk: alone, and under a launcher.
check_LIBRARIES += tests/support/libdiskworld.a
tests_support_libdiskworld_a_SOURCES = tests/support/disk/disk_world.c tests/support/disk/disk_world.h
LINK_DISK_WORLD = tests/support/libdiskworld.a tests/support/libnodeworld.a $(LINK_DISK_SERVER) $(LINK_VM) \
	$(LINK_PROTOCOL) $(LINK_TEST)
SYSTEM_DISK = tests/system/disks/test_disk tests/system/disks/test_disk_copy tests/system/disks/test_disk_variables \
	tests/system/disks/test_disk_seconds tests/system/disks/test_vm_disk_process
check_PROGRAMS += $(SYSTEM_DISK)
TESTS += $(SYSTEM_DISK)
tests_system_disks_test_disk_LDADD = $(LINK_DISK_WORLD)
tests_system_disks_test_disk_copy_LDADD = $(LINK_DISK_WORLD)
tests_system_disks_test_disk_seconds_LDADD = $(LINK_DISK_WORLD)
tests_system_disks_test_disk_variables_LDADD = $(LINK_DISK_WORLD)
tests_system_disks_test_vm_disk_process_LDADD = $(LINK_DISK_WORLD)

# Virtual TPMs: their state without QEMU, and guests that use them.
VTPM_WORLD = tests/support/tpm/vtpm_world.c tests/support/tpm/vtpm_world.h
check_PROGRAMS += tests/system/vtpm/test_vtpm
TESTS += tests/system/vtpm/test_vtpm
tests_system_vtpm_test_vtpm_SOURCES = %D%/vtpm/test_vtpm.c $(VTPM_WORLD)
tests_system_vtpm_test_vtpm_LDADD = $(LINK_DISK_WORLD)
TESTS += %D%/vtpm/vtpm.bats
LONG_TESTS += %D%/vms/ssh_keys.bats %D%/vms/ssh_keys_upgrade.bats %D%/client/teams_upgrade.bats
tests/system/vms/ssh_keys.log tests/system/apply/apply_playbook.log: TEST_LIMIT_S = 2700
LONG_TESTS += %D%/vtpm/vtpm_debian.bats %D%/vtpm/vtpm_recovery.bats
tests/system/vtpm/vtpm_debian.log: TEST_LIMIT_S = 5400

# The agent's VMs under a real launcher; the test plays the coordinator.
check_PROGRAMS += tests/system/disks/test_agent_second_disks
TESTS += tests/system/disks/test_agent_second_disks
AGENT_WORLD = tests/support/vm/agent_world.c tests/support/vm/agent_world.h \
	tests/support/tpm/share_sender.c tests/support/tpm/share_sender.h
LINK_AGENT_WORLD = tests/support/libperimetertest.a tests/support/libnodeworld.a tests/support/libswtpm.a \
	$(LINK_VMS) $(LINK_TEST)
tests_system_disks_test_agent_second_disks_SOURCES = tests/system/disks/test_agent_second_disks.c $(AGENT_WORLD)
tests_system_disks_test_agent_second_disks_LDADD = $(LINK_AGENT_WORLD)
check_PROGRAMS += tests/system/share/test_agent_share
TESTS += tests/system/share/test_agent_share %D%/share/new_agent.bats
tests_system_share_test_agent_share_SOURCES = tests/system/share/test_agent_share.c $(AGENT_WORLD)
tests_system_share_test_agent_share_LDADD = $(LINK_AGENT_WORLD)

# A node's answers about health.
check_LIBRARIES += tests/support/libhealthworld.a
tests_support_libhealthworld_a_SOURCES = tests/support/health/health_world.c tests/support/health/health_world.h
LINK_HEALTH_WORLD = tests/support/libhealthworld.a tests/support/libnodeworld.a $(LINK_MONITOR) $(LINK_VMS) \
	$(LINK_PROFILE_MAKER) $(LINK_TEST)
check_PROGRAMS += tests/system/health/test_vm_health
TESTS += tests/system/health/test_vm_health
tests_system_health_test_vm_health_LDADD = $(LINK_HEALTH_WORLD)
check_PROGRAMS += tests/system/health/test_vm_health_covert
TESTS += tests/system/health/test_vm_health_covert
tests_system_health_test_vm_health_covert_LDADD = $(LINK_HEALTH_WORLD) $(SECCOMP_LIBS)
# The manuals of earlier releases print this path for a benchmark.
check_DATA += %D%/test_vm_health_covert
CLEANFILES += %D%/test_vm_health_covert
tests/system/test_vm_health_covert: Makefile
	$(AM_V_GEN)$(MKDIR_P) $(@D) && ln -sf health/$(@F) $@

# lib/scan on a real kernel, which modules of our own change.
check_LIBRARIES += tests/support/libwatchedguest.a
tests_support_libwatchedguest_a_SOURCES = \
	tests/support/health/findings_text.h tests/support/health/watched_guest.c tests/support/health/watched_guest.h
LINK_WATCHED_GUEST = tests/support/libwatchedguest.a nodeagent/monitor/libmonitor.a $(LINK_SCAN) \
	$(LINK_PROFILE_MAKER) $(LINK_DAEMON) $(LINK_TEST)
check_PROGRAMS += tests/system/health/test_scan tests/system/health/test_scan_honest
TESTS += tests/system/health/test_scan
tests_system_health_test_scan_LDADD = $(LINK_WATCHED_GUEST)
tests_system_health_test_scan_honest_LDADD = $(LINK_WATCHED_GUEST)

# tccpctl with a member.
TESTS += %D%/client/cli_online.bats
# A customer's images and VMs.
TESTS += %D%/images/cli_image.bats %D%/images/cli_image_formats.bats %D%/images/cli_image_profile.bats
TESTS += %D%/vms/cli_vm.bats %D%/images/image_sources.bats
TESTS += %D%/images/image_store.bats
LONG_TESTS += %D%/images/image_store_recovery.bats
LONG_TESTS += %D%/images/image_store_faults.bats %D%/images/image_store_s3.bats %D%/images/image_store_s3_private.bats

check_PROGRAMS += tests/support/tools/seed_relay
tests_support_tools_seed_relay_LDADD = $(LINK_CLI)

# Launch through all of it: tcd, launcher, agent, QEMU; and the customer who asks.
check_PROGRAMS += tests/support/tools/vm_customer
tests_support_tools_vm_customer_LDADD = $(LINK_CLI)
TESTS += %D%/vms/watchdog.bats
TESTS += %D%/vms/launch.bats %D%/migration/migration.bats %D%/disks/ephemeral.bats %D%/images/require_verity.bats
# Cards, boot data, power, second keys and the console, of the demo guest.
TESTS += %D%/vms/console.bats %D%/vms/vm_format.bats %D%/migration/cpu_features.bats
LONG_TESTS += %D%/vms/guest.bats
# The boot volume, as cloud-init reads it.
check_PROGRAMS += tests/support/tools/boot_volume_dump
tests_support_tools_boot_volume_dump_LDADD = $(LINK_PROTOCOL)
TESTS += %D%/vms/cloud_init.bats
# Stop and start, power cuts and migrations, with a database in the guest.
TESTS += %D%/disks/second_disks.bats
TESTS += %D%/disks/detached_moves.bats
LONG_TESTS += %D%/disks/disk_rescue.bats
TESTS += %D%/disks/disks.bats
TESTS += %D%/disks/ceph.bats
# It runs this unit test on its pool. Only tools are built for every test.
check_PROGRAMS += tests/support/tools/storage_contract
tests_support_tools_storage_contract_SOURCES = tests/unit/nodeagent/storage/test_contract.c
tests_support_tools_storage_contract_LDADD = tests/support/libmemorystorage.a $(LINK_VMS) $(LINK_TEST)
LONG_TESTS += %D%/disks/ceph_faults.bats %D%/disks/ceph_moves.bats %D%/demo/quickstart_ceph.bats
LONG_TESTS += %D%/disks/ceph_full.bats %D%/disks/full_drive.bats
# Storage that is not mounted, or not marked.
TESTS += %D%/disks/storage_marks.bats
# Export, import and copy.
TESTS += %D%/backups/backups.bats %D%/backups/backup_settings.bats %D%/backups/rekey.bats
# Scheduled incremental backups.
TESTS += %D%/backups/extras.bats %D%/backups/in_place.bats %D%/backups/scheduled.bats
TESTS += %D%/backups/history.bats
LONG_TESTS += %D%/backups/history_upgrade.bats %D%/backups/scheduled_faults.bats %D%/backups/rgw.bats
LONG_TESTS += %D%/disks/discard.bats
# Suspension to disk.
TESTS += %D%/suspend/suspend.bats
# The programs of the last release beside these.
TESTS += %D%/operations/upgrade.bats %D%/closed_hosts/closed_member_upgrade.bats
LONG_TESTS += %D%/operations/whole_upgrade.bats %D%/closed_hosts/whole_upgrade_closed.bats
# Reports on real guests whose kernels are changed, and the responses.
TESTS += %D%/health/health.bats
# Processes that die, freeze and wake up at the worst moment.
TESTS += %D%/cluster/faults.bats
check_PROGRAMS += tests/support/tools/slow_folder
LONG_TESTS += %D%/vms/vm_faults.bats
# Running VMs through crashes, an expired manifest and a revocation.
TESTS += %D%/vms/vm_continuity.bats
TESTS += %D%/vms/outages.bats
check_PROGRAMS += tests/support/tools/secret_scan
tests_support_tools_secret_scan_LDADD = $(LINK_PROTOCOL)
# Wall clocks that jump.
TESTS += %D%/cluster/clock.bats
check_DATA += tests/support/tools/wall_clock.so
CLEANFILES += tests/support/tools/wall_clock.so last-port
tests/support/tools/wall_clock.so: tests/support/tools/wall_clock.c
	$(AM_V_CC)$(MKDIR_P) tests/support && $(CC) $(TCCP_LANGUAGE) -D_GNU_SOURCE -O2 -Wall -Wextra -shared -fPIC -o $@ $<
check_PROGRAMS += tests/support/tools/boot_log
tests_support_tools_boot_log_SOURCES = tests/support/tools/boot_log.c tests/support/tpm/ima_log.c tests/support/tpm/ima_log.h
tests_support_tools_boot_log_LDADD = $(LINK_DAEMON) $(LINK_ATTEST)
# Appraisal by reference sets.
TESTS += %D%/attestation/policy.bats
LONG_TESTS += %D%/attestation/policy_evidence.bats
# Logs larger than a message.
LONG_TESTS += %D%/attestation/large_evidence.bats
LONG_TESTS += %D%/attestation/reappraisal.bats
# The manual, on machines that are namespaces.
TESTS += %D%/operations/operations.bats

# Sequences of operations, against a model of what each disk must hold.
TESTS += %D%/sequences/sequences.bats
LONG_TESTS += %D%/sequences/random_sequences.bats
tests/system/sequences/random_sequences.log: TEST_LIMIT_S = 5400
TESTS += %D%/recovery/recovery.bats
TESTS += %D%/recovery/lost_decisions.bats
TESTS += %D%/recovery/rolled_back.bats
# All members are lost, and the key holders recover from a backup.
TESTS += %D%/recovery/cluster_backup.bats
LONG_TESTS += %D%/recovery/cluster_backup_faults.bats %D%/recovery/cluster_backup_vms.bats
# The printed hints are run in the states that print them.
TESTS += %D%/operations/hints.bats %D%/operations/site_test.bats %D%/operations/maintenance.bats
# The backup is from before one or several rotations.
TESTS += %D%/recovery/lost_epochs.bats
LONG_TESTS += %D%/recovery/lost_epochs_closed.bats
# Retired root keys sign a rival chain of successions.
TESTS += %D%/keys/hardware_tokens.bats %D%/keys/successions.bats
# Key holders verify the TPMs of closed members.
TESTS += %D%/keys/custody.bats %D%/keys/withdrawal.bats %D%/keys/strict_holders.bats
LONG_TESTS += %D%/keys/custody_upgrade.bats
check_PROGRAMS += tests/support/tools/request_mix
tests_support_tools_request_mix_LDADD = $(LINK_ATTESTER)

# The seed is replaced under running VMs.
TESTS += %D%/keys/rotation.bats %D%/keys/rotation_nodes.bats
LONG_TESTS += %D%/keys/rotation_closed.bats %D%/keys/rotation_faults.bats
check_DATA += tests/support/tools/die_at_sync.so
CLEANFILES += tests/support/tools/die_at_sync.so
tests/support/tools/die_at_sync.so: tests/support/tools/die_at_sync.c
	$(AM_V_CC)$(MKDIR_P) $(@D) && $(CC) $(TCCP_LANGUAGE) -D_GNU_SOURCE -O2 -Wall -Wextra -shared -fPIC -o $@ $<

# Networks and quotas, without guests.
TESTS += %D%/networks/networks.bats

# Network cards, without QEMU.
check_LIBRARIES += tests/support/libportworld.a
tests_support_libportworld_a_SOURCES = \
	tests/support/net/dhcp_frames.h \
	tests/support/net/port_frames.c tests/support/net/port_frames.h \
	tests/support/net/port_world.c tests/support/net/port_world.h
LINK_PORT_WORLD = tests/support/libportworld.a $(LINK_PORT) $(LINK_NETTEST)
SYSTEM_PORT = tests/system/networks/test_port tests/system/networks/test_port_filter \
	tests/system/networks/test_port_guests
check_PROGRAMS += $(SYSTEM_PORT)
TESTS += $(SYSTEM_PORT)
tests_system_networks_test_port_LDADD = $(LINK_PORT_WORLD)
tests_system_networks_test_port_filter_LDADD = $(LINK_PORT_WORLD)
tests_system_networks_test_port_guests_LDADD = $(LINK_PORT_WORLD)

# Only for ./check --all: 500 kills around a disk, the tests of cards on Debian's kernel, four images that are built
# and booted, and thousands of scans of honest guests.
check_PROGRAMS += tests/support/tools/recorder_watch
LONG_TESTS += %D%/keys/expiry_vms.bats \
	%D%/disks/disk_faults.bats %D%/networks/test_port_kernel.sh %D%/images/ordinary_images.bats \
	%D%/disks/uefi_variables.bats %D%/health/test_scan_honest %D%/health/health_honest.bats
# Guest tokens in real services.
TESTS += %D%/tokens/tokens.bats
# Upgrades from the releases before the last.
LONG_TESTS += %D%/operations/test_upgrade_older.sh
# ./quickstart in a Debian 13 root.
LONG_TESTS += %D%/demo/test_debian_13.sh
# The demo again: under QEMU 10, and with a guest that hangs.
LONG_TESTS += %D%/demo/test_quickstart_qemu_10.sh %D%/demo/quickstart_silent.bats
# ./check samples these faults with tpm.bats.
LONG_TESTS += %D%/cluster/member_tpm.bats
TESTS += %D%/migration/migration_faults.bats
# One VM goes through all its stages, for the sanitizers.
TESTS += %D%/vms/lifecycle.bats
# Each party is killed at each step of a suspension, a resume and a migration.
LONG_TESTS += %D%/suspend/suspend_faults.bats %D%/migration/agent_faults.bats
# VMs with a key share beside the other features, faults and an earlier release.
LONG_TESTS += %D%/share/features.bats %D%/share/share_ceph.bats %D%/share/share_faults.bats %D%/share/share_upgrade.bats
TESTS += $(LONG_TESTS)
tests/system/suspend/suspend_faults.log tests/system/migration/agent_faults.log: TEST_LIMIT_S = 5400
tests/system/disks/disk_faults.log tests/system/migration/migration_faults.log: TEST_LIMIT_S = 5400
tests/system/disks/disks.log: TEST_LIMIT_S = 5400
tests/system/disks/second_disks.log: TEST_LIMIT_S = 5400
tests/system/tokens/tokens.log: TEST_LIMIT_S = 5400
tests/system/health/health.log: TEST_LIMIT_S = 5400
tests/system/health/health_honest.log: TEST_LIMIT_S = 5400
# Automake would take the name of a program's log for a rule of ours.
SCAN_HONEST = tests/system/health/test_scan_honest
$(SCAN_HONEST).log: TEST_LIMIT_S = 5400
tests/system/demo/test_debian_13.log: TEST_LIMIT_S = 5400
tests/system/demo/quickstart.log tests/system/demo/test_quickstart_qemu_10.log: TEST_LIMIT_S = 2700
tests/system/images/ordinary_images.log: TEST_LIMIT_S = 5400

# tccp-host and `tccpctl host`, without booting a host.
check_PROGRAMS += tests/support/tools/init_end
tests_support_tools_init_end_LDADD = lib/predict/libpredict.a $(LINK_HOST)
TESTS += %D%/closed_hosts/host.bats
LONG_TESTS += %D%/closed_hosts/host_update.bats %D%/closed_hosts/site_month.bats

# Closed members, without booting a host.
TESTS += %D%/closed_hosts/closed_member.bats %D%/closed_hosts/rollback.bats %D%/closed_hosts/slow_tpm.bats
LONG_TESTS += %D%/closed_hosts/rollback_strict.bats
LONG_TESTS += %D%/closed_hosts/closed_members.bats
check_PROGRAMS += tests/support/tools/member_init
tests_support_tools_member_init_LDADD = $(LINK_TCD)

# When a proof may say that a VM runs on closed hosts.
TESTS += %D%/closed_hosts/host_profile.bats
TESTS += %D%/closed_hosts/approvals.bats
TESTS += %D%/closed_hosts/host_profile.bats %D%/closed_hosts/strict.bats %D%/client/join.bats
TESTS += %D%/closed_hosts/real_firmware.bats %D%/closed_hosts/site_file.bats
TESTS += %D%/closed_hosts/site_apply.bats
check_DATA += tests/support/tools/memory_lock.so
CLEANFILES += tests/support/tools/memory_lock.so
tests/support/tools/memory_lock.so: tests/support/tools/memory_lock.c
	$(AM_V_CC)$(MKDIR_P) $(@D) && $(CC) $(TCCP_LANGUAGE) -D_GNU_SOURCE -O2 -Wall -Wextra -shared -fPIC -o $@ $<
TESTS += %D%/disks/vm_rescue.bats
TESTS += %D%/recovery/forgotten_disks.bats

# VMs with a key share.
TESTS += %D%/share/story.bats
TESTS += %D%/share/dedicated.bats
TESTS += %D%/share/service.bats
TESTS += %D%/share/client.bats %D%/share/network_key.bats
TESTS += %D%/networks/private.bats
LONG_TESTS += %D%/networks/private_debian.bats %D%/networks/private_story.bats
LONG_TESTS += %D%/networks/private_events.bats %D%/networks/private_ceph.bats %D%/networks/private_waiting.bats
TESTS += %D%/share/waiting.bats
TESTS += %D%/share/backups.bats %D%/share/seed.bats
TESTS += %D%/share/lying_leader.bats
check_PROGRAMS += %D%/share/lying_tcd %D%/share/accomplice_agent
tests_system_share_lying_tcd_SOURCES = %D%/share/lying_tcd.c %D%/share/plot.h $(tcd_tcd_SOURCES)
tests_system_share_lying_tcd_CPPFLAGS = $(tcd_tcd_CPPFLAGS)
tests_system_share_lying_tcd_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=launch_order_make,--wrap=migration_ticket_make,--wrap=node_server_link,--wrap=reconciler_tick \
	-Wl,--wrap=dedication_is_clean,--wrap=dedication_note_release,--wrap=dedication_objection
tests_system_share_lying_tcd_LDADD = $(tcd_tcd_LDADD)
tests_system_share_accomplice_agent_SOURCES = %D%/share/accomplice_agent.c %D%/share/plot.h $(nodeagent_nodeagent_SOURCES)
tests_system_share_accomplice_agent_CFLAGS = $(nodeagent_nodeagent_CFLAGS)
tests_system_share_accomplice_agent_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=SSL_select_next_proto,--wrap=migration_hello_parse,--wrap=migration_needs_vm_key \
	-Wl,--wrap=migration_session_proof,--wrap=migration_vm_subkey,--wrap=worker_close_fd
tests_system_share_accomplice_agent_LDADD = $(nodeagent_nodeagent_LDADD)
