#
lib_protocol_libprotocol_a_SOURCES += lib/protocol/second_disk.c lib/protocol/second_disk.h \
	lib/protocol/second_disk_name.h

check_PROGRAMS += tests/unit/lib/protocol/test_second_disk
TESTS += tests/unit/lib/protocol/test_second_disk
tests_unit_lib_protocol_test_second_disk_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)

FUZZ_TARGETS += fuzz/fuzz_disk_deed
fuzz_fuzz_disk_deed_SOURCES = fuzz/fuzz_disk_deed.c $(FUZZ_DRIVER)
fuzz_fuzz_disk_deed_LDADD = $(LINK_PROTOCOL)
fuzz_fuzz_disk_deed_LDFLAGS = $(FUZZ_LDFLAGS)

TESTS += tests/system/second_disks.bats

tcd_libtcd_a_SOURCES += tcd/admin/admin_disk_changes.c tcd/admin/admin_disk_list.c

check_PROGRAMS += tests/unit/tcd/admin/test_admin_second_disks
TESTS += tests/unit/tcd/admin/test_admin_second_disks
tests_unit_tcd_admin_test_admin_second_disks_LDFLAGS = $(tests_unit_tcd_admin_test_admin_vms_LDFLAGS)
tests_unit_tcd_admin_test_admin_second_disks_LDADD = $(tests_unit_tcd_admin_test_admin_vms_LDADD)
