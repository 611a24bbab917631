#
nodeagent_disk_libdiskserver_a_SOURCES += nodeagent/disk/disk_unit.c nodeagent/disk/disk_unit.h
# Belongs into SYSTEM_DISK of tests/system/local.mk.
check_PROGRAMS += tests/system/test_disk_seconds
TESTS += tests/system/test_disk_seconds
tests_system_test_disk_seconds_LDADD = $(LINK_DISK_WORLD)
