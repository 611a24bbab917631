# tests of lib/tpm, against emulated TPMs
UNIT_TPM = \
	tests/unit/lib/tpm/test_attestation \
	tests/unit/lib/tpm/test_busy_tpm \
	tests/unit/lib/tpm/test_host_evidence \
	tests/unit/lib/tpm/test_ima_log_file \
	tests/unit/lib/tpm/test_secrets_in_memory \
	tests/unit/lib/tpm/test_tcti \
	tests/unit/lib/tpm/test_tpm
check_PROGRAMS += $(UNIT_TPM)
TESTS += $(UNIT_TPM)

tests_unit_lib_tpm_test_attestation_LDADD = $(LINK_TPM) $(LINK_SWTPM)
tests_unit_lib_tpm_test_busy_tpm_LDADD = $(LINK_TPM) $(LINK_SWTPM)
tests_unit_lib_tpm_test_host_evidence_LDADD = $(LINK_TPM) $(LINK_SWTPM)
tests_unit_lib_tpm_test_secrets_in_memory_LDADD = $(LINK_TPM) $(LINK_SWTPM)
tests_unit_lib_tpm_test_tpm_LDADD = $(LINK_TPM) $(LINK_SWTPM)
tests_unit_lib_tpm_test_tcti_LDADD = $(LINK_TPM) $(LINK_SWTPM)
tests_unit_lib_tpm_test_ima_log_file_LDADD = $(LINK_TPM) $(LINK_SWTPM) tests/support/libsofttpm.a $(LINK_ATTEST)
