# tests/unit/lib/disk

check_PROGRAMS += tests/unit/lib/disk/test_store
TESTS += tests/unit/lib/disk/test_store
tests_unit_lib_disk_test_store_SOURCES = %D%/test_store.c tests/support/base/vectors.c
tests_unit_lib_disk_test_store_LDADD = $(LINK_STORE_FOLDER) $(LINK_TEST)
