# The page and the metrics of tccp-web.
UNIT_WEB = %D%/test_web %D%/test_web_metrics %D%/test_web_vm
check_PROGRAMS += $(UNIT_WEB)
TESTS += $(UNIT_WEB)
WEB_SAMPLE = tests/support/web/sample.c tests/support/web/sample.h
tests_unit_web_test_web_SOURCES = %D%/test_web.c $(WEB_SAMPLE)
tests_unit_web_test_web_LDADD = $(LINK_WEB) $(LINK_TEST)
tests_unit_web_test_web_metrics_LDADD = $(LINK_WEB) $(LINK_TEST)
tests_unit_web_test_web_vm_SOURCES = %D%/test_web_vm.c $(WEB_SAMPLE)
tests_unit_web_test_web_vm_LDADD = $(LINK_WEB) $(LINK_TEST)
