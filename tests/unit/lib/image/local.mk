# tests of lib/image
UNIT_IMAGE = %D%/test_disk_format %D%/test_image %D%/test_qcow2 %D%/test_qcow2_flatten
check_PROGRAMS += $(UNIT_IMAGE)
TESTS += $(UNIT_IMAGE)
tests_unit_lib_image_test_image_LDADD = $(LINK_IMAGE) $(LINK_TEST)
tests_unit_lib_image_test_image_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=write
tests_unit_lib_image_test_qcow2_LDADD = $(LINK_IMAGE) $(LINK_TEST)
tests_unit_lib_image_test_disk_format_LDADD = $(LINK_IMAGE) $(LINK_TEST)
tests_unit_lib_image_test_qcow2_flatten_LDADD = $(LINK_IMAGE) $(LINK_TEST)
