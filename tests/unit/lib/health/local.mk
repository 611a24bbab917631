# tests of lib/health

check_PROGRAMS += %D%/test_verdict
TESTS += %D%/test_verdict
tests_unit_lib_health_test_verdict_LDADD = $(LINK_HEALTH) $(LINK_TEST)

check_PROGRAMS += %D%/test_run_intervals
TESTS += %D%/test_run_intervals
tests_unit_lib_health_test_run_intervals_LDADD = $(LINK_HEALTH) $(LINK_TEST)
