# tests of lib/profile
UNIT_PROFILE = \
	%D%/test_bzimage \
	%D%/test_kernel_profile
check_PROGRAMS += $(UNIT_PROFILE)
TESTS += $(UNIT_PROFILE)

FAKE_KERNEL = tests/support/health/fake_kernel.c tests/support/health/fake_kernel.h
tests_unit_lib_profile_test_bzimage_SOURCES = %D%/test_bzimage.c $(FAKE_KERNEL)
tests_unit_lib_profile_test_bzimage_LDADD = $(LINK_PROFILE_MAKER) $(LINK_TEST)
tests_unit_lib_profile_test_kernel_profile_SOURCES = %D%/test_kernel_profile.c $(FAKE_KERNEL)
tests_unit_lib_profile_test_kernel_profile_LDADD = $(LINK_PROFILE_MAKER) $(LINK_TEST)
