# Disk images: encrypting them, and the digest of exactly the bytes that run. Files and child processes, no network.
noinst_LIBRARIES += lib/image/libimage.a
lib_image_libimage_a_SOURCES = \
	%D%/disk_extent.c %D%/disk_extent.h \
	%D%/disk_format.c %D%/disk_format.h \
	%D%/disk_image.c %D%/disk_image.h \
	%D%/disk_layout.c %D%/disk_layout.h \
	%D%/image_copy.c %D%/image_copy.h \
	%D%/image_progress.h \
	%D%/luks_image.c %D%/luks_image.h %D%/luks_image_seal.c \
	%D%/qcow2.c %D%/qcow2.h \
	%D%/qcow2_flatten.c %D%/qcow2_flatten.h \
	%D%/qcow2_luks.c \
	%D%/qcow2_reader.c %D%/qcow2_reader.h \
	%D%/qemu_img.c %D%/qemu_img.h \
	%D%/tool.c %D%/tool.h
LINK_IMAGE = lib/image/libimage.a $(LINK_CRYPTO)
