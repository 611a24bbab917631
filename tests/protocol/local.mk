# Both sides of a protocol joined in memory.
PROTOCOL_TESTS = \
	tests/protocol/test_console \
	tests/protocol/test_large_evidence \
	tests/protocol/test_launch_flow \
	tests/protocol/test_registration \
	tests/protocol/test_registration_bundle \
	tests/protocol/test_registration_coordinator \
	tests/protocol/test_renewal \
	tests/protocol/test_share
check_PROGRAMS += $(PROTOCOL_TESTS)
TESTS += $(PROTOCOL_TESTS)

# Each check in the protocol pages has a test.
TESTS += %D%/test_checks.sh

tests_protocol_test_registration_SOURCES = %D%/test_registration.c %D%/run.c %D%/run.h %D%/hosts.c %D%/hosts.h
tests_protocol_test_registration_LDADD = tests/support/libperimetertest.a tests/support/libsofttpm.a $(LINK_PROTOCOL) $(LINK_TEST)
tests_protocol_test_registration_bundle_SOURCES = %D%/test_registration_bundle.c %D%/run.c %D%/run.h %D%/hosts.c %D%/hosts.h
tests_protocol_test_registration_bundle_LDADD = $(tests_protocol_test_registration_LDADD)
tests_protocol_test_registration_coordinator_SOURCES = %D%/test_registration_coordinator.c %D%/run.c %D%/run.h %D%/hosts.c %D%/hosts.h
tests_protocol_test_registration_coordinator_LDADD = $(tests_protocol_test_registration_LDADD)
tests_protocol_test_large_evidence_SOURCES = %D%/test_large_evidence.c %D%/run.c %D%/run.h %D%/hosts.c %D%/hosts.h \
	tests/support/tpm/ima_log.c tests/support/tpm/ima_log.h
tests_protocol_test_large_evidence_LDADD = tests/support/libperimetertest.a tests/support/libsofttpm.a $(LINK_PROTOCOL) $(LINK_TEST)
tests_protocol_test_launch_flow_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_protocol_test_renewal_SOURCES = %D%/test_renewal.c %D%/hosts.c %D%/hosts.h
tests_protocol_test_renewal_LDADD = tests/support/libperimetertest.a tests/support/libsofttpm.a $(LINK_PROTOCOL) $(LINK_TEST)
tests_protocol_test_console_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)
tests_protocol_test_share_SOURCES = %D%/test_share.c
tests_protocol_test_share_LDADD = $(tests_protocol_test_registration_LDADD)
