# PURE: who owns a VM or a data disk, and in which role. The signatures are checked in lib/protocol.
noinst_LIBRARIES += lib/owners/libowners.a
lib_owners_libowners_a_SOURCES = %D%/owner_table.c %D%/owner_table.h %D%/owner_table_edit.c
