#
lib_crypto_libcrypto_a_SOURCES += lib/crypto/ghash.c lib/crypto/ghash.h
# --- tests/system/local.mk
# lib/scan on a real kernel, which modules of our own change.
check_LIBRARIES += tests/support/libwatchedguest.a
tests_support_libwatchedguest_a_SOURCES = \
	tests/support/findings_text.h tests/support/watched_guest.c tests/support/watched_guest.h
LINK_WATCHED_GUEST = tests/support/libwatchedguest.a nodeagent/monitor/libmonitor.a $(LINK_SCAN) $(LINK_PROFILE_MAKER) $(LINK_DAEMON) $(LINK_TEST)
check_PROGRAMS += tests/system/test_scan
TESTS += tests/system/test_scan
tests_system_test_scan_LDADD = $(LINK_WATCHED_GUEST)
# (LONG_TESTS and TESTS)
check_PROGRAMS += tests/system/test_scan_honest
LONG_TESTS += tests/system/test_scan_honest
tests_system_test_scan_honest_LDADD = $(LINK_WATCHED_GUEST)
SCAN_HONEST = tests/system/test_scan_honest
$(SCAN_HONEST).log: TEST_LIMIT_S = 5400
# --- tests/local.mk
# A guest of a few pages, for lib/scan.
check_LIBRARIES += tests/support/libtoyguest.a
tests_support_libtoyguest_a_SOURCES = tests/support/toy_guest.c tests/support/toy_guest.h
LINK_TOY_GUEST = tests/support/libtoyguest.a $(LINK_SCAN)
# --- tests/unit/lib/scan/local.mk
check_PROGRAMS += tests/unit/lib/scan/test_scan
TESTS += tests/unit/lib/scan/test_scan
tests_unit_lib_scan_test_scan_LDADD = $(LINK_TOY_GUEST) $(LINK_TEST)
# --- tests/property/local.mk
check_PROGRAMS += tests/property/test_scan_property
TESTS += tests/property/test_scan_property
tests_property_test_scan_property_LDADD = $(LINK_TOY_GUEST) $(LINK_TEST)
# --- fuzz/local.mk
FUZZ_TARGETS += fuzz/fuzz_scan
fuzz_fuzz_scan_SOURCES = fuzz/fuzz_scan.c $(FUZZ_DRIVER)
fuzz_fuzz_scan_LDADD = $(LINK_TOY_GUEST)
fuzz_fuzz_scan_LDFLAGS = $(FUZZ_LDFLAGS)
