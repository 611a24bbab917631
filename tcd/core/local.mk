# PURE: no I/O, clock or randomness; of OpenSSL only SHA-256.
noinst_LIBRARIES += tcd/core/libcore.a
tcd_core_libcore_a_SOURCES = \
	%D%/accounts.c %D%/accounts.h \
	%D%/audit.c %D%/audit.h \
	%D%/cards.c \
	%D%/command.c %D%/command.h \
	%D%/command_weight.c \
	%D%/command_wire.c \
	%D%/digest.c %D%/digest.h \
	%D%/disk_erasure.c %D%/disk_erasure.h \
	%D%/disk_heirs.c %D%/disk_heirs.h \
	%D%/disk_labels.c %D%/disk_labels.h \
	%D%/disk_moves.c %D%/disk_moves.h \
	%D%/disk_records.c \
	%D%/disk_snapshots.c %D%/disk_snapshots.h \
	%D%/disk_waits.c \
	%D%/disks.c %D%/disks.h \
	%D%/documents.c %D%/documents.h \
	%D%/fields.c %D%/fields.h \
	%D%/guests.c %D%/guests.h \
	%D%/health.c %D%/health.h \
	%D%/layout.c %D%/layout.h %D%/layout_rows.h \
	%D%/leases.c \
	%D%/level.c %D%/level.h \
	%D%/limits.h \
	%D%/manifest.c %D%/manifest.h \
	%D%/members.c %D%/members.h \
	%D%/networks.c %D%/networks.h \
	%D%/nodes.c %D%/nodes.h \
	%D%/operations.c %D%/operations.h \
	%D%/ownership.c %D%/ownership.h \
	%D%/pending.c %D%/pending.h \
	%D%/placement.c %D%/placement.h \
	%D%/quotas.c %D%/quotas.h \
	%D%/records.h \
	%D%/records_pack.c %D%/records_pack.h \
	%D%/records_restore.c \
	%D%/recovery.c %D%/recovery.h \
	%D%/references.c %D%/references.h \
	%D%/registry.c %D%/registry.h \
	%D%/responses.c %D%/responses.h \
	%D%/rests.c %D%/rests.h \
	%D%/schema.c %D%/schema.h \
	%D%/second_disk_records.c \
	%D%/second_disks.c %D%/second_disks.h \
	%D%/sessions.c %D%/sessions.h \
	%D%/snapshot.c %D%/snapshot.h \
	%D%/sponsors.c %D%/sponsors.h \
	%D%/state.h \
	%D%/users.c %D%/users.h \
	%D%/vm_life.c \
	%D%/vm_observed.c %D%/vm_observed.h \
	%D%/vms.c %D%/vms.h
