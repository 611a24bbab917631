# SANS-IO: what the external trusted entity signs, and how it is verified. Time is an argument.
noinst_LIBRARIES += lib/perimeter/libperimeter.a
lib_perimeter_libperimeter_a_SOURCES = \
	%D%/approval.c %D%/approval.h \
	%D%/bundle.c %D%/bundle.h \
	%D%/closed_members.c %D%/closed_members.h \
	%D%/cluster_backup.c %D%/cluster_backup.h \
	%D%/cluster_trust.c %D%/cluster_trust.h \
	%D%/endorsement.c %D%/endorsement.h %D%/endorsement_build.c \
	%D%/epoch.h \
	%D%/endorsement_request.c %D%/endorsement_request.h \
	%D%/manifest.c %D%/manifest.h \
	%D%/manifest_build.c \
	%D%/manifest_check.c \
	%D%/manifest_diff.c %D%/manifest_diff.h \
	%D%/manifest_edit.c %D%/manifest_edit.h \
	%D%/manifest_keys.c \
	%D%/manifest_parse.c \
	%D%/manifest_print.c \
	%D%/manifest_private.h \
	%D%/member_chain.c %D%/member_chain.h \
	%D%/manifest_text.c %D%/manifest_text.h \
	%D%/manifest_text_private.h \
	%D%/manifest_values.c \
	%D%/memory.c %D%/memory.h %D%/memory_text.c %D%/memory_text.h \
	%D%/recovery.c %D%/recovery.h %D%/era.h \
	%D%/restore_order.c %D%/restore_order.h \
	%D%/root.c %D%/root.h %D%/root_build.c %D%/root_private.h %D%/root_succession.c \
	%D%/seed_shares.c %D%/seed_shares.h \
	%D%/signed_document.c %D%/signed_document.h %D%/signed_document_make.c \
	%D%/strict_mode.c %D%/strict_mode.h \
	%D%/tpm_lock.c %D%/tpm_lock.h
