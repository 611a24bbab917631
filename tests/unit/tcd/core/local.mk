# tests of tcd/core
check_LIBRARIES += tests/support/libcorefixture.a
tests_support_libcorefixture_a_SOURCES = \
	tests/support/cluster/core_fixture.c tests/support/cluster/core_fixture.h \
	tests/support/cluster/leader_fixture.c tests/support/cluster/leader_fixture.h \
	tests/support/vm/guest_fixture.c tests/support/vm/guest_fixture.h \
	tests/support/health/health_fixture.h \
	tests/unit/tcd/core/disk_steps.h tests/unit/tcd/core/private_steps.h tests/unit/tcd/core/second_disk_steps.h
LINK_CORE_TEST = tests/support/libcorefixture.a $(LINK_CORE) $(LINK_TEST)

UNIT_CORE = \
	tests/unit/tcd/core/test_clocks \
	tests/unit/tcd/core/test_command \
	tests/unit/tcd/core/test_disk_backups \
	tests/unit/tcd/core/test_vm_backups \
	tests/unit/tcd/core/test_backup_checks \
	tests/unit/tcd/core/test_backup_places \
	tests/unit/tcd/core/test_in_place \
	tests/unit/tcd/core/test_thin_backups \
	tests/unit/tcd/core/test_disk_heirs \
	tests/unit/tcd/core/test_disk_labels \
	tests/unit/tcd/core/test_disk_moves \
	tests/unit/tcd/core/test_pool_moves \
	tests/unit/tcd/core/test_disk_snapshots \
	tests/unit/tcd/core/test_disks \
	tests/unit/tcd/core/test_guests \
	tests/unit/tcd/core/test_plan_check \
	tests/unit/tcd/core/test_live_detach \
	tests/unit/tcd/core/test_lost_history \
	tests/unit/tcd/core/test_policy_changes \
	tests/unit/tcd/core/test_rekeys \
	tests/unit/tcd/core/test_rescue_run \
	tests/unit/tcd/core/test_private_networks \
	tests/unit/tcd/core/test_dedication \
	tests/unit/tcd/core/test_team_documents \
	tests/unit/tcd/core/test_spread \
	tests/unit/tcd/core/test_strict_mode \
	tests/unit/tcd/core/test_health \
	tests/unit/tcd/core/test_level \
	tests/unit/tcd/core/test_networks \
	tests/unit/tcd/core/test_nodes \
	tests/unit/tcd/core/test_operations \
	tests/unit/tcd/core/test_ownership \
	tests/unit/tcd/core/test_owner_lists \
	tests/unit/tcd/core/test_quotas \
	tests/unit/tcd/core/test_references \
	tests/unit/tcd/core/test_registry \
	tests/unit/tcd/core/test_responses \
	tests/unit/tcd/core/test_schema \
	tests/unit/tcd/core/test_second_disks \
	tests/unit/tcd/core/test_second_disks_in_use \
	tests/unit/tcd/core/test_snapshot \
	tests/unit/tcd/core/test_cpus \
	tests/unit/tcd/core/test_forgotten_runs \
	tests/unit/tcd/core/test_rollback_marks \
	tests/unit/tcd/core/test_shutdowns \
	tests/unit/tcd/core/test_suspension \
	tests/unit/tcd/core/test_versions \
	tests/unit/tcd/core/test_vm_continuity \
	tests/unit/tcd/core/test_vms
check_PROGRAMS += $(UNIT_CORE)
TESTS += $(UNIT_CORE)

tests_unit_tcd_core_test_clocks_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_command_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_thin_backups_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_backup_places_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_vm_backups_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_backup_checks_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_in_place_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_disk_backups_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_disk_heirs_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_disk_labels_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_disk_moves_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_pool_moves_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_disk_snapshots_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_disks_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_plan_check_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_live_detach_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_policy_changes_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_rekeys_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_rescue_run_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_private_networks_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_dedication_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_team_documents_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_spread_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_strict_mode_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_guests_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_lost_history_LDADD = $(LINK_SESSION_TEST)
tests_unit_tcd_core_test_health_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_level_LDADD = tests/support/libsofttpm.a $(LINK_CORE_TEST)
tests_unit_tcd_core_test_networks_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_nodes_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_operations_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_owner_lists_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_ownership_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_quotas_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_references_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_registry_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_responses_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_schema_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_second_disks_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_second_disks_in_use_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_snapshot_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_cpus_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_forgotten_runs_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_rollback_marks_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_shutdowns_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_suspension_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_versions_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_vm_continuity_LDADD = $(LINK_CORE_TEST)
tests_unit_tcd_core_test_vms_LDADD = $(LINK_CORE_TEST)
