# Closed hosts, booted in QEMU.
TESTS += %D%/closed_node.bats %D%/closed_iommu.bats %D%/build_inputs.bats
LONG_TESTS += %D%/closed_rotation.bats %D%/closed_quickstart.bats %D%/closed_ceph.bats %D%/closed_ec2.bats %D%/closed_upgrade.bats
LONG_TESTS += %D%/closed_reboots.bats %D%/closed_perimeter.bats %D%/closed_server.bats %D%/closed_tampering.bats \
	%D%/closed_image.bats %D%/closed_hardware.bats %D%/closed_site.bats %D%/closed_site_changes.bats \
	%D%/closed_site_upgrade.bats
tests/hosts/closed_%.log: TEST_LIMIT_S = 7200

# Whole hosts booted in QEMU: firmware, Secure Boot, a signed unified kernel image, IMA, a TPM, and the agent.
LONG_TESTS += %D%/whole_boot.bats
# With --all it boots nine machines, and others may want the processor.
tests/hosts/whole_boot.log: TEST_LIMIT_S = 3600
TESTS += %D%/nfs.bats
LONG_TESTS += %D%/verity.bats
tests/hosts/verity.log: TEST_LIMIT_S = 1200
LONG_TESTS += %D%/busy_migration.bats
tests/hosts/busy_migration.log: TEST_LIMIT_S = 1200
LONG_TESTS += %D%/quickstart_kvm.bats
tests/hosts/quickstart_kvm.log: TEST_LIMIT_S = 2700

check_PROGRAMS += %D%/intruder/intruder
tests_hosts_intruder_intruder_SOURCES = %D%/intruder/attempts.c %D%/intruder/attempts.h %D%/intruder/main.c
tests_hosts_intruder_intruder_LDADD = $(LINK_INIT)

LONG_TESTS += %D%/clock_rate.bats
tests/hosts/clock_rate.log: TEST_LIMIT_S = 1200
check_PROGRAMS += %D%/drifting_time
tests_hosts_drifting_time_LDADD = $(LINK_APPLIANCE)
