# tests of lib/health

check_PROGRAMS += %D%/test_verdict
TESTS += %D%/test_verdict
tests_unit_lib_health_test_verdict_LDADD = $(LINK_HEALTH) $(LINK_TEST)
