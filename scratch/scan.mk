#
lib_crypto_libcrypto_a_SOURCES += lib/crypto/gmac.c lib/crypto/gmac.h
# --- tests/system/local.mk
# lib/scan on a real kernel, which modules of our own change.
check_LIBRARIES += tests/support/libwatchedguest.a
tests_support_libwatchedguest_a_SOURCES = \
	tests/support/findings_text.h tests/support/watched_guest.c tests/support/watched_guest.h \
	nodeagent/monitor/cpu_state.c
LINK_WATCHED_GUEST = tests/support/libwatchedguest.a $(LINK_SCAN) $(LINK_PROFILE_MAKER) $(LINK_DAEMON) $(LINK_TEST)
check_PROGRAMS += tests/system/test_scan
TESTS += tests/system/test_scan
tests_system_test_scan_LDADD = $(LINK_WATCHED_GUEST)
