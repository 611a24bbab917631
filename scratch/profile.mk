# lib/image/local.mk
lib_image_libimage_a_SOURCES += lib/image/tool.c lib/image/tool.h
# cli/local.mk
cli_libcli_a_SOURCES += cli/image_kernels.c cli/image_kernels.h cli/image_profile.c cli/image_profile.h
LINK_CLI += $(LINK_PROFILE_MAKER)
# tests/local.mk
include tests/unit/lib/profile/local.mk
# tests/system/local.mk
TESTS += tests/system/cli_image_profile.bats
# fuzz/local.mk
FUZZ_TARGETS += fuzz/fuzz_bzimage
fuzz_fuzz_bzimage_SOURCES = fuzz/fuzz_bzimage.c $(FUZZ_DRIVER)
fuzz_fuzz_bzimage_LDADD = $(LINK_PROFILE_MAKER)
fuzz_fuzz_bzimage_LDFLAGS = $(FUZZ_LDFLAGS)
FUZZ_TARGETS += fuzz/fuzz_vmlinux
fuzz_fuzz_vmlinux_SOURCES = fuzz/fuzz_vmlinux.c $(FUZZ_DRIVER)
fuzz_fuzz_vmlinux_LDADD = $(LINK_PROFILE_MAKER)
fuzz_fuzz_vmlinux_LDFLAGS = $(FUZZ_LDFLAGS)
FUZZ_TARGETS += fuzz/fuzz_btf
fuzz_fuzz_btf_SOURCES = fuzz/fuzz_btf.c $(FUZZ_DRIVER)
fuzz_fuzz_btf_LDADD = $(LINK_PROFILE_MAKER)
fuzz_fuzz_btf_LDFLAGS = $(FUZZ_LDFLAGS)
FUZZ_TARGETS += fuzz/fuzz_kernel_profile
fuzz_fuzz_kernel_profile_SOURCES = fuzz/fuzz_kernel_profile.c $(FUZZ_DRIVER)
fuzz_fuzz_kernel_profile_LDADD = $(LINK_PROFILE_MAKER)
fuzz_fuzz_kernel_profile_LDFLAGS = $(FUZZ_LDFLAGS)
