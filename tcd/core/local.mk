# PURE: no I/O, clock or randomness; of OpenSSL only SHA-256.
noinst_LIBRARIES += tcd/core/libcore.a
tcd_core_libcore_a_SOURCES = \
	%D%/cause.c %D%/cause.h \
	%D%/tenant/accounts.c %D%/tenant/accounts.h \
	%D%/audit.c %D%/audit.h \
	%D%/net/cards.c \
	%D%/codec/command.c %D%/codec/command.h \
	%D%/codec/command_weight.c \
	%D%/codec/command_wire.c \
	%D%/codec/digest.c %D%/codec/digest.h \
	%D%/disk/pool_moves.c %D%/disk/pool_moves.h \
	%D%/disk/backup_places.c %D%/disk/backup_places.h \
	%D%/disk/backup_retention.c %D%/disk/backup_retention.h \
	%D%/disk/backup_schedules.c \
	%D%/disk/detached_moves.c %D%/disk/detached_moves.h \
	%D%/disk/disk_erasure.c %D%/disk/disk_erasure.h \
	%D%/disk/disk_heirs.c %D%/disk/disk_heirs.h \
	%D%/disk/disk_labels.c %D%/disk/disk_labels.h \
	%D%/disk/disk_location.c %D%/disk/disk_location.h \
	%D%/disk/disk_moves.c %D%/disk/disk_moves.h \
	%D%/disk/disk_records.c \
	%D%/disk/disk_snapshots.c %D%/disk/disk_snapshots.h \
	%D%/disk/snapshot_restores.c %D%/disk/snapshot_restores.h \
	%D%/disk/thin_backups.c %D%/disk/thin_backups.h \
	%D%/disk/backup_checks.c %D%/disk/backup_checks.h \
	%D%/disk/vm_backups.c %D%/disk/vm_backups.h \
	%D%/disk/disk_waits.c \
	%D%/disk/disks.c %D%/disk/disks.h \
	%D%/clock.c %D%/clock.h \
	%D%/cluster/documents.c %D%/cluster/documents.h \
	%D%/codec/fields.c %D%/codec/fields.h \
	%D%/vm/cpus.c %D%/vm/cpus.h \
	%D%/vm/forgotten_runs.c %D%/vm/forgotten_runs.h \
	%D%/vm/guests.c %D%/vm/guests.h \
	%D%/vm/plan_check.c %D%/vm/plan_check.h \
	%D%/vm/labels.c %D%/vm/labels.h \
	%D%/vm/policy_changes.c %D%/vm/policy_changes.h \
	%D%/vm/rekeys.c %D%/vm/rekeys.h \
	%D%/vm/rescue_run.c %D%/vm/rescue_run.h \
	%D%/vm/rollback_marks.c %D%/vm/rollback_marks.h \
	%D%/vm/shutdowns.c %D%/vm/shutdowns.h \
	%D%/vm/dedication.c %D%/vm/dedication.h \
	%D%/vm/spread.c %D%/vm/spread.h \
	%D%/vm/vm_groups.c %D%/vm/vm_groups.h \
	%D%/net/private_networks.c %D%/net/private_networks.h \
	%D%/vm/suspension.c %D%/vm/suspension.h \
	%D%/health/health.c %D%/health/health.h \
	%D%/codec/layout.c %D%/codec/layout.h %D%/codec/layout_rows.h \
	%D%/cluster/leases.c \
	%D%/codec/level.c %D%/codec/level.h \
	%D%/index.c %D%/index.h \
	%D%/limits.h \
	%D%/cluster/manifest.c %D%/cluster/manifest.h \
	%D%/cluster/members.c %D%/cluster/members.h \
	%D%/net/networks.c %D%/net/networks.h \
	%D%/cluster/nodes.c %D%/cluster/nodes.h \
	%D%/operations.c %D%/operations.h \
	%D%/tenant/ownership.c %D%/tenant/ownership.h \
	%D%/tenant/owner_lists.c %D%/tenant/owner_lists.h \
	%D%/tenant/key_replacement.c %D%/tenant/key_replacement.h \
	%D%/vm/pending.c %D%/vm/pending.h \
	%D%/vm/placement.c %D%/vm/placement.h \
	%D%/tenant/quotas.c %D%/tenant/quotas.h \
	%D%/tenant/team_documents.c %D%/tenant/team_documents.h \
	%D%/records.h \
	%D%/codec/records_pack.c %D%/codec/records_pack.h \
	%D%/codec/records_restore.c \
	%D%/cluster/rotation.c %D%/cluster/rotation.h \
	%D%/cluster/lost_history.c %D%/cluster/lost_history.h \
	%D%/cluster/recovery.c %D%/cluster/recovery.h \
	%D%/cluster/references.c %D%/cluster/references.h \
	%D%/registry.c %D%/registry.h \
	%D%/health/responses.c %D%/health/responses.h \
	%D%/rests.c %D%/rests.h \
	%D%/codec/schema.c %D%/codec/schema.h \
	%D%/disk/second_disk_records.c \
	%D%/disk/live_detach.c %D%/disk/live_detach.h \
	%D%/disk/in_place.c %D%/disk/in_place.h \
	%D%/disk/second_disks.c %D%/disk/second_disks.h \
	%D%/tenant/sessions.c %D%/tenant/sessions.h \
	%D%/codec/snapshot.c %D%/codec/snapshot.h \
	%D%/tenant/sponsors.c %D%/tenant/sponsors.h \
	%D%/state.h \
	%D%/tenant/users.c %D%/tenant/users.h \
	%D%/vm/vm_life.c \
	%D%/vm/restarts.c %D%/vm/restarts.h \
	%D%/vm/vm_observed.c %D%/vm/vm_observed.h \
	%D%/vm/vms.c %D%/vm/vms.h
