# tests of lib/base
UNIT_BASE = \
	tests/unit/lib/base/test_bytes \
	tests/unit/lib/base/test_descriptor \
	tests/unit/lib/base/test_envelope \
	tests/unit/lib/base/test_firewall \
	tests/unit/lib/base/test_initializers \
	tests/unit/lib/base/test_ip \
	tests/unit/lib/base/test_ip_range \
	tests/unit/lib/base/test_log_limit \
	tests/unit/lib/base/test_merkle \
	tests/unit/lib/base/test_plain_text \
	tests/unit/lib/base/test_table \
	tests/unit/lib/base/test_cpu_description \
	tests/unit/lib/base/test_text \
	tests/unit/lib/base/test_time_text \
	tests/unit/lib/base/test_typed
check_PROGRAMS += $(UNIT_BASE)
TESTS += $(UNIT_BASE)

tests_unit_lib_base_test_descriptor_LDADD = $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_envelope_LDADD = $(LINK_PROTO) $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_typed_LDADD = $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_merkle_LDADD = $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_cpu_description_LDADD = $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_text_LDADD = $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_bytes_LDADD = $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_time_text_LDADD = $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_table_LDADD = $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_log_limit_LDADD = $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_plain_text_LDADD = $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_firewall_LDADD = $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_initializers_LDADD = $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_ip_LDADD = $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_base_test_ip_range_LDADD = $(LINK_BASE) $(LINK_TEST)
