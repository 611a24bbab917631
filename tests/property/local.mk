# tests/property

check_PROGRAMS += tests/property/test_core_property
TESTS += tests/property/test_core_property
tests_property_test_core_property_SOURCES = %D%/test_core_property.c %D%/core_model.c %D%/core_model.h
tests_property_test_core_property_LDADD = tests/support/libcorefixture.a $(LINK_CORE) $(LINK_TEST)

check_PROGRAMS += tests/property/test_references_property
TESTS += tests/property/test_references_property
tests_property_test_references_property_LDADD = tests/support/libcorefixture.a $(LINK_CORE) $(LINK_TEST)

check_PROGRAMS += tests/property/test_renewal_property
TESTS += tests/property/test_renewal_property
tests_property_test_renewal_property_LDADD = $(LINK_SOFT_TPM)

check_PROGRAMS += tests/property/test_state_number_property
TESTS += tests/property/test_state_number_property
tests_property_test_state_number_property_LDADD = $(LINK_TCD) $(LINK_TEST)

check_PROGRAMS += tests/property/test_guests_property
TESTS += tests/property/test_guests_property
tests_property_test_guests_property_LDADD = $(LINK_CORE_TEST)

check_PROGRAMS += tests/property/test_store_property
TESTS += tests/property/test_store_property
tests_property_test_store_property_LDADD = $(LINK_STORE_FOLDER) $(LINK_TEST)
check_PROGRAMS += tests/property/test_increments_property
TESTS += tests/property/test_increments_property
tests_property_test_increments_property_LDADD = $(LINK_STORE_FOLDER) $(LINK_TEST)
check_PROGRAMS += tests/property/test_disks_property
TESTS += tests/property/test_disks_property
tests_property_test_disks_property_LDADD = $(LINK_CORE_TEST)

check_PROGRAMS += tests/property/test_changes_property
TESTS += tests/property/test_changes_property
tests_property_test_changes_property_LDADD = $(LINK_TCD) $(LINK_CORE_TEST)

check_PROGRAMS += tests/property/test_health_property
TESTS += tests/property/test_health_property
tests_property_test_health_property_LDADD = $(LINK_CORE_TEST)

check_PROGRAMS += tests/property/test_intervals_property
TESTS += tests/property/test_intervals_property
tests_property_test_intervals_property_LDADD = $(LINK_HEALTH) $(LINK_TEST)

check_PROGRAMS += tests/property/test_retention_property
TESTS += tests/property/test_retention_property
tests_property_test_retention_property_LDADD = $(LINK_CORE_TEST)

check_PROGRAMS += tests/property/test_scan_property
TESTS += tests/property/test_scan_property
tests_property_test_scan_property_LDADD = $(LINK_TOY_GUEST) $(LINK_TEST)

check_PROGRAMS += tests/property/test_vm_spec_property
TESTS += tests/property/test_vm_spec_property
tests_property_test_vm_spec_property_LDADD = nodeagent/launcher/liblauncher.a $(LINK_LEADER_TEST)
