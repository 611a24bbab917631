# Models of the protocols, checked with `make check`.
TESTS += %D%/test_inventory.sh %D%/test_ownership.sh %D%/test_protocols.sh %D%/test_rollback.sh

# The claims of the model of health attestation, on the real leader. Its log and its connections are the test's.
check_PROGRAMS += tests/formal/test_health_claims
TESTS += tests/formal/test_health_claims
tests_formal_test_health_claims_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_formal_test_health_claims_LDADD = $(LINK_LEADER_TEST)
