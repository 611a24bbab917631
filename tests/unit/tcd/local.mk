# tests of tcd
UNIT_TCD = \
	tests/unit/tcd/test_chores \
	tests/unit/tcd/test_joining \
	tests/unit/tcd/admin/test_admin_guests \
	tests/unit/tcd/admin/test_placement \
	tests/unit/tcd/admin/test_admin_labels \
	tests/unit/tcd/admin/test_admin_second_disks \
	tests/unit/tcd/admin/test_admin_server \
	tests/unit/tcd/admin/test_admin_slices \
	tests/unit/tcd/admin/test_admin_vms \
	tests/unit/tcd/admin/test_admission \
	tests/unit/tcd/admin/test_authorize \
	tests/unit/tcd/admin/test_change_check \
	tests/unit/tcd/admin/test_change_effect \
	tests/unit/tcd/admin/test_forecast \
	tests/unit/tcd/backup/test_backups \
	tests/unit/tcd/backup/test_excerpt \
	tests/unit/tcd/backup/test_handover_check \
	tests/unit/tcd/keys/test_authority \
	tests/unit/tcd/keys/test_custody \
	tests/unit/tcd/keys/test_quoter \
	tests/unit/tcd/members/test_conditions \
	tests/unit/tcd/members/test_leadership \
	tests/unit/tcd/members/test_levels \
	tests/unit/tcd/members/test_peers \
	tests/unit/tcd/members/test_rollback \
	tests/unit/tcd/nodes/test_console_relay \
	tests/unit/tcd/nodes/test_console_routes \
	tests/unit/tcd/nodes/test_evidence_budget \
	tests/unit/tcd/nodes/test_evidence_tap \
	tests/unit/tcd/nodes/test_leases \
	tests/unit/tcd/nodes/test_node_renewal \
	tests/unit/tcd/nodes/test_node_transfer \
	tests/unit/tcd/nodes/test_refusals \
	tests/unit/tcd/state/test_activity \
	tests/unit/tcd/state/test_consensus \
	tests/unit/tcd/audit/test_audit_proofs \
	tests/unit/tcd/audit/test_audit_store \
	tests/unit/tcd/nodes/test_registration_places \
	tests/unit/tcd/nodes/test_staged_verdicts \
	tests/unit/tcd/replication/test_address_book \
	tests/unit/tcd/replication/test_entry \
	tests/unit/tcd/replication/test_raft_wrap \
	tests/unit/tcd/replication/test_replica \
	tests/unit/tcd/replication/test_replica_files \
	tests/unit/tcd/replication/test_replica_peers \
	tests/unit/tcd/replication/test_segment \
	tests/unit/tcd/replication/test_witness \
	tests/unit/tcd/state/test_machine \
	tests/unit/tcd/state/test_reference_sets \
	tests/unit/tcd/reconcile/test_peer_lists \
	tests/unit/tcd/reconcile/test_tokens \
	tests/unit/tcd/state/test_machine_snapshot \
	tests/unit/tcd/state/test_snapshot_child \
	tests/unit/tcd/reconcile/test_capabilities \
	tests/unit/tcd/reconcile/test_schedule \
	tests/unit/tcd/reconcile/test_jobs \
	tests/unit/tcd/reconcile/test_vm_disk_moves \
	tests/unit/tcd/reconcile/test_vm_disks \
	tests/unit/tcd/reconcile/test_vm_exports \
	tests/unit/tcd/reconcile/test_vm_guests \
	tests/unit/tcd/reconcile/test_share_relay \
	tests/unit/tcd/reconcile/test_vm_health \
	tests/unit/tcd/reconcile/test_reconciler \
	tests/unit/tcd/reconcile/test_vm_policy \
	tests/unit/tcd/reconcile/test_vm_release \
	tests/unit/tcd/reconcile/test_vm_reports \
	tests/unit/tcd/reconcile/test_disk_search \
	tests/unit/tcd/reconcile/test_stale_copies \
	tests/unit/tcd/reconcile/test_recovery_trust \
	tests/unit/tcd/reconcile/test_rollback_claims \
	tests/unit/tcd/reconcile/test_vm_search \
	tests/unit/tcd/reconcile/test_vm_second_disks \
	tests/unit/tcd/reconcile/test_vm_snapshots
check_PROGRAMS += $(UNIT_TCD)
TESTS += $(UNIT_TCD)

LINK_LEADER_TEST = tests/support/libcorefixture.a $(LINK_TCD) $(LINK_TEST)
LINK_SESSION_TEST = tests/support/libperimetertest.a tests/support/libsofttpm.a $(LINK_LEADER_TEST) tests/support/libnettest.a
tests_unit_tcd_audit_test_audit_proofs_LDADD = $(LINK_SESSION_TEST)
tests_unit_tcd_audit_test_audit_store_LDADD = $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_keys_test_authority_LDADD = $(LINK_AUTHORITY) $(LINK_SWTPM)
tests_unit_tcd_replication_test_address_book_LDADD = $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_replication_test_entry_LDADD = tcd/libreplica.a $(LINK_BASE) $(LINK_TEST)
tests_unit_tcd_replication_test_witness_LDADD = tcd/libreplica.a $(LINK_BASE) $(LINK_TEST)
tests_unit_tcd_replication_test_raft_wrap_LDADD = tcd/libreplica.a $(RAFT_LIBS) $(LINK_BASE) $(LINK_TEST)
tests_unit_tcd_replication_test_segment_LDADD = tcd/libreplica.a $(LINK_BASE) $(LINK_TEST)
tests_unit_tcd_nodes_test_evidence_budget_LDADD = $(LINK_TCD) $(LINK_TEST)
LINK_REPLICA_TEST = tcd/libreplica.a lib/daemon/libdaemon.a $(LINK_NETTEST) $(RAFT_LIBS)
tests_unit_tcd_replication_test_replica_LDADD = $(LINK_REPLICA_TEST)
tests_unit_tcd_replication_test_replica_files_LDADD = $(LINK_REPLICA_TEST)
tests_unit_tcd_replication_test_replica_peers_LDADD = $(LINK_REPLICA_TEST)
tests_unit_tcd_admin_test_authorize_LDADD = $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_nodes_test_registration_places_LDADD = $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_nodes_test_refusals_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_state_test_activity_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_nodes_test_evidence_tap_LDADD = $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_admin_test_admin_vms_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_admin_test_admission_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_admin_test_placement_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_admin_test_admin_guests_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_admin_test_admin_labels_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_admin_test_admin_second_disks_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_admin_test_change_check_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_admin_test_change_effect_LDADD = $(LINK_TCD) $(LINK_CORE_TEST)
tests_unit_tcd_admin_test_forecast_LDADD = $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_members_test_levels_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_test_chores_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_keys_test_custody_LDADD = tests/support/libswtpm.a $(LINK_SESSION_TEST)
tests_unit_tcd_backup_test_backups_SOURCES = tests/unit/tcd/backup/test_backups.c \
	tests/support/cluster/backup_fixture.c tests/support/cluster/backup_fixture.h
tests_unit_tcd_backup_test_backups_LDADD = tests/support/libcorefixture.a $(LINK_TCD) $(LINK_MEMBERTEST)
tests_unit_tcd_backup_test_excerpt_LDADD = $(LINK_SESSION_TEST)
tests_unit_tcd_backup_test_handover_check_SOURCES = tests/unit/tcd/backup/test_handover_check.c \
	tests/support/cluster/backup_fixture.c tests/support/cluster/backup_fixture.h
tests_unit_tcd_backup_test_handover_check_LDADD = tests/support/libcorefixture.a $(LINK_TCD) $(LINK_MEMBERTEST)
tests_unit_tcd_test_joining_LDADD = $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_state_test_consensus_LDADD = $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_members_test_leadership_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_members_test_conditions_LDADD = $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_members_test_peers_LDADD = $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_members_test_rollback_LDADD = $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_nodes_test_leases_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_keys_test_quoter_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_tcd_keys_test_quoter_LDADD = $(LINK_SWTPM) $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_state_test_machine_LDADD = tests/support/libperimetertest.a tests/support/libsofttpm.a $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_state_test_reference_sets_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_tcd_state_test_reference_sets_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_nodes_test_staged_verdicts_LDADD = tests/support/libperimetertest.a $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_admin_test_admin_slices_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_admin_test_admin_server_LDADD = $(LINK_SESSION_TEST)
tests_unit_tcd_nodes_test_node_renewal_LDADD = $(LINK_SESSION_TEST)
tests_unit_tcd_nodes_test_node_transfer_LDADD = $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_reconcile_test_vm_reports_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_state_test_snapshot_child_SOURCES = %D%/state/test_snapshot_child.c \
	%D%/state/large_registry.c %D%/state/large_registry.h
tests_unit_tcd_state_test_snapshot_child_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=fork
tests_unit_tcd_state_test_snapshot_child_LDADD = tests/support/libnettest.a $(LINK_LEADER_TEST)
tests_unit_tcd_state_test_machine_snapshot_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_schedule_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_jobs_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_reconciler_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_vm_policy_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_vm_release_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_disk_search_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_stale_copies_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_recovery_trust_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_rollback_claims_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_vm_search_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_vm_disks_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_vm_disk_moves_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_vm_exports_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_capabilities_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_vm_second_disks_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_vm_snapshots_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_peer_lists_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_tokens_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_share_relay_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_vm_health_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_reconcile_test_vm_guests_LDADD = $(LINK_LEADER_TEST)
tests_unit_tcd_nodes_test_console_relay_LDADD = $(LINK_TCD) $(LINK_TEST)
tests_unit_tcd_nodes_test_console_routes_LDADD = $(LINK_LEADER_TEST)

check_PROGRAMS += tests/unit/tcd/replication/test_replica_macs
TESTS += tests/unit/tcd/replication/test_replica_macs
tests_unit_tcd_replication_test_replica_macs_LDADD = $(LINK_REPLICA_TEST)
