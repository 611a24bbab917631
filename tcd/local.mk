# A member of the coordinator. The pure core is in core/; what is here moves bytes.

# Custody of the cluster seed.
noinst_LIBRARIES += tcd/libauthority.a
tcd_libauthority_a_SOURCES = \
	%D%/keys/authority.c %D%/keys/authority.h \
	%D%/keys/seed_store.c %D%/keys/seed_store.h
LINK_AUTHORITY = tcd/libauthority.a lib/tpm/libtpm.a lib/daemon/libdaemon.a $(LINK_PROTOCOL) $(TSS2_LIBS)

include tcd/core/local.mk

# All of tcd but main(), for its tests as well.
noinst_LIBRARIES += tcd/libtcd.a
tcd_libtcd_a_SOURCES = \
	%D%/server/addresses.c %D%/server/addresses.h \
	%D%/server/api_server.c %D%/server/api_server.h \
	%D%/server/bootstrap.c %D%/server/bootstrap.h \
	%D%/server/chores.c %D%/server/chores.h \
	%D%/server/closed_member.c %D%/server/closed_member.h \
	%D%/server/config.c %D%/server/config.h \
	%D%/server/expiry.c %D%/server/expiry.h \
	%D%/server/rollback_check.c %D%/server/rollback_check.h \
	%D%/server/joining.c %D%/server/joining.h \
	%D%/server/lifecycle.c %D%/server/lifecycle.h \
	%D%/nodes/console_relay.c %D%/nodes/console_relay.h \
	%D%/nodes/console_routes.c %D%/nodes/console_routes.h \
	%D%/server/restore.c %D%/server/restore.h \
	%D%/server/rotation.c %D%/server/rotation.h \
	%D%/server/epoch_switch.c %D%/server/epoch_switch.h \
	%D%/server/handover.c \
	%D%/server/unlock.c \
	%D%/server/startup.c %D%/server/startup.h \
	%D%/server/survivor.c %D%/server/survivor.h \
	%D%/server/tcd.h \
	%D%/admin/admin.h \
	%D%/admin/admin_audit.c \
	%D%/admin/admin_activity.c \
	%D%/admin/admin_backups.c %D%/admin/admin_backups.h \
	%D%/admin/admin_call.h \
	%D%/admin/admin_changes.c \
	%D%/admin/admin_console.c \
	%D%/admin/admin_disk_changes.c \
	%D%/admin/admin_disk_copies.c %D%/admin/admin_disk_copies.h \
	%D%/admin/admin_disk_list.c \
	%D%/admin/admin_disks.c %D%/admin/admin_disks.h \
	%D%/admin/admin_effect.c %D%/admin/admin_effect.h \
	%D%/admin/admin_evidence.c \
	%D%/admin/admin_export.c \
	%D%/admin/admin_images.c \
	%D%/admin/admin_in_place.c \
	%D%/admin/admin_health.c %D%/admin/admin_health.h \
	%D%/admin/admin_launch.c \
	%D%/admin/admin_list.c %D%/admin/admin_list.h \
	%D%/admin/admin_lost_history.c \
	%D%/admin/admin_members.c %D%/admin/admin_members.h \
	%D%/admin/admin_networks.c %D%/admin/admin_networks.h \
	%D%/admin/admin_nodes.c \
	%D%/admin/admin_perimeter.c \
	%D%/admin/admin_quotas.c \
	%D%/admin/admin_team_documents.c \
	%D%/admin/launch_version.c %D%/admin/launch_version.h \
	%D%/admin/admin_slices.c %D%/admin/admin_slices.h \
	%D%/admin/admin_reads.c \
	%D%/admin/admin_references.c \
	%D%/admin/admin_requests.h \
	%D%/admin/admin_server.c %D%/admin/admin_server.h \
	%D%/admin/admin_shares.c %D%/admin/admin_shares.h \
	%D%/admin/admin_snapshots.c \
	%D%/admin/admin_vm_backups.c \
	%D%/admin/admin_vm_labels.c \
	%D%/admin/admin_vm_list.c \
	%D%/admin/admin_vm_plan.c \
	%D%/admin/admin_vm_policy.c \
	%D%/admin/admin_owners.c \
	%D%/admin/admin_vms.c %D%/admin/admin_vms.h \
	%D%/admin/admission.c %D%/admin/admission.h \
	%D%/admin/authorize.c %D%/admin/authorize.h \
	%D%/admin/change_check.c %D%/admin/change_check.h \
	%D%/admin/rotation_check.c %D%/admin/rotation_check.h \
	%D%/admin/change/change_effect.c %D%/admin/change/change_effect.h \
	%D%/admin/change/change_effect_nodes.c \
	%D%/admin/change/forecast.c %D%/admin/change/forecast.h \
	%D%/admin/change/strict_check.c %D%/admin/change/strict_check.h \
	%D%/audit/audit_budget.c %D%/audit/audit_budget.h \
	%D%/audit/audit_log.c %D%/audit/audit_log.h \
	%D%/audit/audit_repair.c %D%/audit/audit_repair.h \
	%D%/audit/audit_search.c %D%/audit/audit_search.h \
	%D%/audit/audit_store.c %D%/audit/audit_store.h \
	%D%/audit/audit_tail.c %D%/audit/audit_tail.h \
	%D%/backup/backup_file.c %D%/backup/backup_file.h \
	%D%/backup/backups.c %D%/backup/backups.h \
	%D%/backup/catch_up.c %D%/backup/catch_up.h \
	%D%/backup/excerpt.c %D%/backup/excerpt.h \
	%D%/backup/handover_check.c %D%/backup/handover_check.h \
	%D%/state/machine_snapshot.c %D%/state/machine_snapshot.h \
	%D%/state/state_stream.c %D%/state/state_stream.h \
	%D%/keys/credentials.c %D%/keys/credentials.h \
	%D%/keys/custody.c %D%/keys/custody.h \
	%D%/keys/former_seeds.c %D%/keys/former_seeds.h \
	%D%/keys/lost_signer.c %D%/keys/lost_signer.h \
	%D%/keys/keyring.c %D%/keys/keyring.h \
	%D%/keys/member_drive.c %D%/keys/member_drive.h \
	%D%/keys/quoter.c %D%/keys/quoter.h \
	%D%/members/conditions.c %D%/members/conditions.h \
	%D%/members/ek_ends.c %D%/members/ek_ends.h \
	%D%/members/leadership.c %D%/members/leadership.h \
	%D%/members/levels.c %D%/members/levels.h \
	%D%/members/membership.c %D%/members/membership.h \
	%D%/members/membership_plan.c %D%/members/membership_plan.h \
	%D%/members/own_pcrs.c %D%/members/own_pcrs.h \
	%D%/members/rollback.c %D%/members/rollback.h \
	%D%/members/peers.c %D%/members/peers.h \
	%D%/nodes/api_session.h \
	%D%/nodes/boot_record.c %D%/nodes/boot_record.h \
	%D%/nodes/evidence_budget.c %D%/nodes/evidence_budget.h \
	%D%/nodes/evidence_tap.c %D%/nodes/evidence_tap.h \
	%D%/nodes/leases.c %D%/nodes/leases.h \
	%D%/nodes/node_link.h \
	%D%/nodes/node_registration.c \
	%D%/nodes/node_renewal.c \
	%D%/nodes/node_server.c %D%/nodes/node_server.h \
	%D%/nodes/node_session.h \
	%D%/nodes/node_tap.c \
	%D%/nodes/node_transfer.c \
	%D%/nodes/refusals.c %D%/nodes/refusals.h \
	%D%/nodes/registration_places.c %D%/nodes/registration_places.h \
	%D%/nodes/shares.c %D%/nodes/shares.h \
	%D%/nodes/staged_verdicts.c %D%/nodes/staged_verdicts.h \
	%D%/state/activity.c %D%/state/activity.h \
	%D%/state/event.c %D%/state/event.h \
	%D%/state/consensus.c %D%/state/consensus.h \
	%D%/state/in_force.c %D%/state/in_force.h \
	%D%/state/machine.c %D%/state/machine.h \
	%D%/state/member_state.c %D%/state/member_state.h \
	%D%/state/proposals.c %D%/state/proposals.h \
	%D%/state/reference_sets.c %D%/state/reference_sets.h \
	%D%/state/set_aside.c %D%/state/set_aside.h \
	%D%/state/split_bundle.c %D%/state/split_bundle.h \
	%D%/state/state_anchor.c %D%/state/state_anchor.h \
	%D%/state/state_keeper.c %D%/state/state_keeper.h \
	%D%/state/state_number.c %D%/state/state_number.h \
	%D%/reconcile/base/agenda.c %D%/reconcile/base/agenda.h \
	%D%/reconcile/base/context.c %D%/reconcile/base/context.h \
	%D%/reconcile/base/job.c %D%/reconcile/base/job.h \
	%D%/reconcile/base/record_map.c %D%/reconcile/base/record_map.h \
	%D%/reconcile/base/schedule.c %D%/reconcile/base/schedule.h \
	%D%/reconcile/base/throttle.c %D%/reconcile/base/throttle.h \
	%D%/reconcile/disk/blank_disks.c %D%/reconcile/disk/blank_disks.h \
	%D%/reconcile/disk/checkpoints.c %D%/reconcile/disk/checkpoints.h \
	%D%/reconcile/disk/disk_cleanup.c %D%/reconcile/disk/disk_cleanup.h \
	%D%/reconcile/disk/disk_commands.c %D%/reconcile/disk/disk_commands.h \
	%D%/reconcile/disk/disk_reports.c %D%/reconcile/disk/disk_reports.h \
	%D%/reconcile/disk/disk_search.c %D%/reconcile/disk/disk_search.h \
	%D%/reconcile/disk/backup_jobs.c %D%/reconcile/disk/backup_jobs.h \
	%D%/reconcile/disk/backup_orders.c %D%/reconcile/disk/backup_orders.h \
	%D%/reconcile/disk/export_jobs.c %D%/reconcile/disk/export_jobs.h \
	%D%/reconcile/disk/found_labels.c %D%/reconcile/disk/found_labels.h \
	%D%/reconcile/disk/snapshot_jobs.c %D%/reconcile/disk/snapshot_jobs.h \
	%D%/reconcile/disk/pool_move_jobs.c %D%/reconcile/disk/pool_move_jobs.h \
	%D%/reconcile/disk/transfer_jobs.c %D%/reconcile/disk/transfer_jobs.h \
	%D%/reconcile/disk/vm_storage.c %D%/reconcile/disk/vm_storage.h \
	%D%/reconcile/fence/fencing.c %D%/reconcile/fence/fencing.h \
	%D%/reconcile/health/health_checks.c %D%/reconcile/health/health_checks.h \
	%D%/reconcile/health/health_verdicts.c %D%/reconcile/health/health_verdicts.h \
	%D%/reconcile/host/host_reports.c %D%/reconcile/host/host_reports.h \
	%D%/reconcile/host/placer.c %D%/reconcile/host/placer.h \
	%D%/reconcile/image/download_waits.c %D%/reconcile/image/download_waits.h \
	%D%/reconcile/image/image_search.c %D%/reconcile/image/image_search.h \
	%D%/reconcile/image/store_logins.c %D%/reconcile/image/store_logins.h \
	%D%/reconcile/inventory/copy_requests.c %D%/reconcile/inventory/copy_requests.h \
	%D%/reconcile/inventory/disk_listings.c %D%/reconcile/inventory/disk_listings.h \
	%D%/reconcile/inventory/listed_copies.c %D%/reconcile/inventory/listed_copies.h \
	%D%/reconcile/inventory/rollback_claims.c %D%/reconcile/inventory/rollback_claims.h \
	%D%/reconcile/inventory/unknown_vms.c %D%/reconcile/inventory/unknown_vms.h \
	%D%/reconcile/inventory/vm_search.c %D%/reconcile/inventory/vm_search.h \
	%D%/reconcile/key/key_release.c %D%/reconcile/key/key_release.h \
	%D%/reconcile/key/launch_proofs.c %D%/reconcile/key/launch_proofs.h \
	%D%/reconcile/migration/migrations.c %D%/reconcile/migration/migrations.h \
	%D%/reconcile/node_messages.c %D%/reconcile/node_messages.h \
	%D%/reconcile/reconciler.c %D%/reconcile/reconciler.h \
	%D%/reconcile/share/share_relay.c %D%/reconcile/share/share_relay.h \
	%D%/reconcile/share/share_services.c %D%/reconcile/share/share_services.h \
	%D%/reconcile/share/share_waits.c %D%/reconcile/share/share_waits.h \
	%D%/reconcile/token/peer_lists.c %D%/reconcile/token/peer_lists.h \
	%D%/reconcile/token/token_issuer.c %D%/reconcile/token/token_issuer.h \
	%D%/reconcile/token/token_rules.c %D%/reconcile/token/token_rules.h \
	%D%/reconcile/vm/firewall_records.c %D%/reconcile/vm/firewall_records.h \
	%D%/reconcile/vm/owner_records.c %D%/reconcile/vm/owner_records.h \
	%D%/reconcile/vm/grants.c %D%/reconcile/vm/grants.h \
	%D%/reconcile/vm/shutdown_timer.c %D%/reconcile/vm/shutdown_timer.h \
	%D%/reconcile/vm/guest_control.c %D%/reconcile/vm/guest_control.h
tcd_libtcd_a_CPPFLAGS = $(AM_CPPFLAGS) $(LIBUV_CFLAGS) $(SSL_CFLAGS)

# The replicated log.
noinst_LIBRARIES += tcd/libreplica.a
tcd_libreplica_a_SOURCES = \
	%D%/replication/address_book.c %D%/replication/address_book.h \
	%D%/replication/ballast.c %D%/replication/ballast.h \
	%D%/replication/entry.c %D%/replication/entry.h \
	%D%/replication/log_chain.c %D%/replication/log_chain.h \
	%D%/replication/raft_format.c %D%/replication/raft_format.h \
	%D%/replication/raft_heap.c %D%/replication/raft_heap.h \
	%D%/replication/raft_inbox.c %D%/replication/raft_inbox.h \
	%D%/replication/raft_wrap.c %D%/replication/raft_wrap.h \
	%D%/replication/raft_transport.c %D%/replication/raft_transport.h \
	%D%/replication/replica.c %D%/replication/replica.h %D%/replication/replica_internal.h \
	%D%/replication/replica_disk.c \
	%D%/replication/replica_elections.c \
	%D%/replication/replica_files.c \
	%D%/replication/replica_import.c %D%/replication/replica_import.h \
	%D%/replication/replica_machine.c \
	%D%/replication/replica_macs.c \
	%D%/replication/replica_members.c \
	%D%/replication/replica_promises.c \
	%D%/replication/replica_queue.c %D%/replication/replica_queue.h \
	%D%/replication/replica_snapshots.c \
	%D%/replication/replica_witness.c \
	%D%/replication/replica_writer.c \
	%D%/replication/segment.c %D%/replication/segment.h \
	%D%/replication/witness.c %D%/replication/witness.h
tcd_libreplica_a_CFLAGS = $(AM_CFLAGS) $(RAFT_CFLAGS) $(LIBUV_CFLAGS)
LINK_TCD = tcd/libtcd.a tcd/libreplica.a tcd/core/libcore.a tcd/libauthority.a lib/appliance/libappliance.a \
	$(LINK_ATTESTER) $(RAFT_LIBS)

sbin_PROGRAMS += tcd/tcd
tcd_tcd_SOURCES = %D%/main.c %D%/check_command.c %D%/check_command.h
tcd_tcd_CPPFLAGS = $(tcd_libtcd_a_CPPFLAGS)
tcd_tcd_LDADD = $(VERSION_STAMP) lib/checkup/libcheckup.a $(LINK_TCD) $(SECCOMP_LIBS)
