#
nodeagent_disk_libdiskserver_a_SOURCES += nodeagent/disk/disk_unit.c nodeagent/disk/disk_unit.h
nodeagent_disk_libdiskserver_a_SOURCES += nodeagent/disk/disk_queue.c nodeagent/disk/disk_queue.h nodeagent/disk/disk_clock.h
# Belongs into SYSTEM_DISK of tests/system/local.mk.
check_PROGRAMS += tests/system/test_disk_seconds
TESTS += tests/system/test_disk_seconds
tests_system_test_disk_seconds_LDADD = $(LINK_DISK_WORLD)
# Belongs into UNIT_DISK_SERVER of tests/unit/nodeagent/local.mk.
check_PROGRAMS += tests/unit/nodeagent/disk/test_disk_queue
TESTS += tests/unit/nodeagent/disk/test_disk_queue
tests_unit_nodeagent_disk_test_disk_queue_LDADD = $(LINK_DISK_WORLD)
