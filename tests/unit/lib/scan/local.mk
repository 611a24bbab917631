# tests of lib/scan
check_PROGRAMS += %D%/test_scan
TESTS += %D%/test_scan
tests_unit_lib_scan_test_scan_LDADD = $(LINK_TOY_GUEST) $(LINK_TEST)
