# SANS-IO: a kernel's profile. Its readers link nothing else; its maker needs the decompressors.
noinst_LIBRARIES += lib/profile/libprofile.a
lib_profile_libprofile_a_SOURCES = \
	%D%/btf.c %D%/btf.h \
	%D%/bzimage.c %D%/bzimage.h \
	%D%/kallsyms.c %D%/kallsyms.h \
	%D%/kernel_pages.c \
	%D%/kernel_profile.c %D%/kernel_profile.h \
	%D%/patch_sites.c %D%/patch_sites.h \
	%D%/profile_format.c %D%/profile_format.h \
	%D%/profile_maker.c %D%/profile_maker.h \
	%D%/vmlinux.c %D%/vmlinux.h
lib_profile_libprofile_a_CFLAGS = $(AM_CFLAGS) $(UNPACK_CFLAGS)
LINK_PROFILE = lib/profile/libprofile.a $(LINK_BASE)
LINK_PROFILE_MAKER = $(LINK_PROFILE) $(UNPACK_LIBS)
