# Tests of appliance/ and lib/appliance/.
UNIT_APPLIANCE = %D%/test_dhcp_client %D%/test_drive %D%/test_drive_set %D%/test_host_network %D%/test_image_pin \
	%D%/test_init %D%/test_iommu %D%/test_memory_reset %D%/test_volume
check_PROGRAMS += $(UNIT_APPLIANCE)
TESTS += $(UNIT_APPLIANCE)
tests_unit_appliance_test_drive_LDADD = $(LINK_APPLIANCE) $(LINK_TEST)
tests_unit_appliance_test_dhcp_client_LDADD = $(LINK_TEST) $(LINK_HOST)
tests_unit_appliance_test_drive_set_LDADD = $(LINK_INIT) $(LINK_TEST)
tests_unit_appliance_test_host_network_LDADD = $(LINK_TEST) $(LINK_HOST)
tests_unit_appliance_test_image_pin_LDADD = $(LINK_APPLIANCE) $(LINK_TEST)
tests_unit_appliance_test_init_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=mount,--wrap=mapper_load
tests_unit_appliance_test_init_LDADD = $(LINK_INIT) $(LINK_TEST)
tests_unit_appliance_test_iommu_LDADD = $(LINK_INIT) $(LINK_TEST)
tests_unit_appliance_test_memory_reset_LDADD = $(LINK_INIT) $(LINK_TEST)
tests_unit_appliance_test_volume_LDADD = $(LINK_APPLIANCE) $(LINK_TEST)

check_PROGRAMS += tests/unit/appliance/test_diagnosis
TESTS += tests/unit/appliance/test_diagnosis
tests_unit_appliance_test_diagnosis_LDADD = $(LINK_TEST) $(LINK_HOST)

check_PROGRAMS += %D%/test_clock_bound
TESTS += %D%/test_clock_bound
tests_unit_appliance_test_clock_bound_LDADD = nodeagent/launcher/liblauncher.a $(LINK_TCD) $(LINK_TEST)
