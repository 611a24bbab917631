# SANS-IO: the encrypted and authenticated blocks of a disk that lasts, over an interface to files.
noinst_LIBRARIES += lib/disk/libdisk.a
lib_disk_libdisk_a_SOURCES = \
	%D%/store.c %D%/store.h %D%/store_internal.h \
	%D%/store_apply.c \
	%D%/store_image.h \
	%D%/store_archive.c %D%/store_archive.h \
	%D%/store_changes.c %D%/store_changes.h \
	%D%/store_increment.c %D%/store_increment.h \
	%D%/store_part.c %D%/store_part.h \
	%D%/store_bytes.h \
	%D%/store_format.c %D%/store_format.h \
	%D%/store_history.c %D%/store_history.h \
	%D%/store_keys.c %D%/store_keys.h \
	%D%/store_log.c %D%/store_log.h \
	%D%/store_open.c \
	%D%/store_read.c \
	%D%/store_recent.c %D%/store_recent.h \
	%D%/store_tree.c %D%/store_tree.h \
	%D%/store_write.c
LINK_DISK = lib/disk/libdisk.a $(LINK_CRYPTO)
