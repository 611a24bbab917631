# Which test programs ./check runs, where and when. A pattern matches a program's path, or its name without directory
# and extension. A new program needs no entry here.
# shellcheck shell=bash disable=SC2034  # ./check reads the lists

unit_tests=(tests/{unit,property,protocol}/'*' 'fuzz/*')
fast_tests=(quickstart lifecycle "${unit_tests[@]}" test_links test_interface test_code_tables)
# If a plain ./check uses the sanitizers, it runs these under them, and not a second time without.
sanitized_tests=(ceph disks recovery lifecycle test_client scheduled cluster suspend test_host ec2
    test_registrant 'test_migration_link*' cluster_backup nodeagent "${unit_tests[@]}")
# These are the exceptions. They examine their own memory, which a sanitizer changes.
memory_tests=(test_secrets_in_memory test_store)
# A whole ./check leaves these to --extended and --all, because they take long and show no claim of the README. Naming
# one of them, or its directory, runs it.
extended_tests=(tests/fault/test_replica sequences apply.bats endorsement_keys policy.bats audit_storage
    in_place history extras backup_settings owners.bats cli_online members.bats
    site_apply real_firmware closed_member rollback.bats host.bats
    second_disks detached_moves ephemeral storage_marks test_vm_health_covert tests/system/health/test_scan
    image_store cli_image_formats withdrawal custody rotation strict_holders hardware_tokens
    cpu_features test_vm_migration test_vm_migration_busy events maintenance lost_decisions lost_epochs
    tests/system/share/{backups.bats,service.bats,test_agent_share}
    cli_vm vm_continuity vm_policy vm_format watchdog test_vm_machine test_vm_launch test_vm_platform)
# The longest start first, so that no core is idle at the end. The two that boot hosts would take both cores together.
first_tests=(closed_node tpm clock test_replica quickstart host_profile faults migration_faults health sequences
    'tests/system/*/[a-m]*.bats' closed_iommu upgrade openstack web 'tests/system/*')
# These can do nothing without earlier releases, which are built from the git history.
upgrade_tests=(upgrade test_upgrade_older audit_upgrade custody_upgrade cluster_backup_vms rotation rolling_upgrade
    closed_upgrade closed_site_upgrade closed_member_upgrade ssh_keys_upgrade teams_upgrade history_upgrade
    share_upgrade ec2_upgrade whole_upgrade whole_upgrade_closed)

# The parts of ./check --all. Split one that takes more than 45 minutes on two idle cores. The kinds are:
#
#   plain      against the optimized build
#   alone      the same, one program at a time
#   rest       the programs that are in no part of those two kinds
#   sanitized  against the build under sanitizers
#   fuzz       libFuzzer runs each target for a minute
#   lint       build-aux/lint
part lint "Linters, with their full analysis"
part plain "Unit tests, rules, models and simulation" tests/{simulation,replay,formal,fault,rules}/'*' "${unit_tests[@]}"
part sanitized "Unit tests under sanitizers" "${unit_tests[@]}"
part sanitized "Daemons under sanitizers" lifecycle suspend recovery cluster cluster_backup nodeagent image_store \
    tests/system/backups/backups.bats scheduled vtpm tokens ceph ec2
part fuzz "Fuzzing, targets a to l" 'fuzz/fuzz_[a-l]*'
part fuzz "Fuzzing, the other targets" 'fuzz/fuzz_[!a-l]*'
part plain "The coordinator: members, backups and rotation" faults resilience clock recovery emergencies \
    'tests/system/*/'{cluster,custody,withdrawal,rotation,audit,member,closed_member,expiry,rollback}'*'
part rest "Attestation, the client and all other tests"
part plain "VMs: launch, networks, policies and migration" 'tests/system/*/'{vm_,test_vm_,test_port}'*' guest \
    quarantine console launch migration ephemeral
part plain "Disks and suspension" disks full_drive second_disks suspend disk_rescue discard uefi_variables \
    detached_moves forgotten_disks
part plain "Health, tokens and vTPMs" health tokens vtpm vtpm_recovery tests/system/monitoring/alerts.bats
part plain "Scans of honest guests" health_honest test_scan_honest
part plain "Kills around shared disks" BATS_LOG_FLAGS='--filter shared' disk_faults suspend_faults
part plain "Kills around local disks" BATS_LOG_FLAGS='--filter local' disk_faults suspend_faults
part plain "Kills during migrations" migration_faults agent_faults
part plain "Debian guests" vtpm_debian apply_playbook cloud_init ssh_keys
part plain "Other cloud images" ordinary_images
part plain "Upgrades and packages" test_upgrade_older upgrade ssh_keys_upgrade teams_upgrade 'tests/packages/*'
part plain "Playbooks in a lab" 'tests/lab/*'
part plain "Debian 13 and QEMU 10" test_debian_13 test_quickstart_qemu_10
part plain "The demo under KVM, and with a guest that hangs" quickstart_kvm quickstart_silent
part alone "Booted hosts with Secure Boot, KVM and NFS" whole_boot nfs verity busy_migration
part plain "Closed hosts: images and the demo" closed_node closed_image closed_iommu closed_quickstart clock_rate
part plain "Closed hosts: tampering, servers and rotation" closed_tampering closed_rotation closed_server
part alone "Closed hosts: power cuts during updates" TCCP_REBOOTS=10 closed_reboots
part alone "Closed hosts: reboots" TCCP_REBOOTS=20 TCCP_UPDATES=0 closed_reboots
part alone "Closed hosts: a perimeter of five" closed_perimeter
part plain "Closed hosts: an update from 0.3, and clocks" closed_upgrade clock_rate
part plain "Random sequences 1 to 50" TCCP_SEQUENCES=1-50 random_sequences
part plain "Random sequences 51 to 100" TCCP_SEQUENCES=51-100 random_sequences
part alone "Closed hosts: bonds, mirrors and new firmware" closed_hardware
part alone "Closed hosts: a site, and its month" closed_site
part alone "Closed hosts: changes and a rotation on a site" closed_site_changes
part plain "Disks on Ceph" ceph ceph_faults ceph_full ceph_moves quickstart_ceph closed_ceph
part plain "Backups" tests/system/backups/backups.bats history history_upgrade in_place scheduled scheduled_faults rgw \
    rekey
part plain "Key shares" 'tests/system/share/*'
part plain "Private networks" 'tests/system/networks/private*'
part plain "The EC2 endpoint" 'tests/system/ec2/*' closed_ec2
part alone "Closed hosts: more reboots" TCCP_REBOOTS=20 TCCP_UPDATES=0 closed_reboots
part alone "The demo with the image of the README" quickstart
part alone "Closed hosts: a site of 0.4 becomes strict" closed_site_upgrade
part alone "Closed hosts: a perimeter of five with slow TPMs" TCCP_TPM_DELAY_MS=300 closed_perimeter
part plain "Upgrades of 0.4 with all features at once" whole_upgrade whole_upgrade_closed
