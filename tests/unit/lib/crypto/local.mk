# tests of lib/crypto
UNIT_CRYPTO = \
	%D%/test_aead \
	%D%/test_curve25519 \
	%D%/test_der \
	%D%/test_hpke \
	%D%/test_kdf \
	%D%/test_keys \
	%D%/test_key_file \
	%D%/test_key_shares \
	%D%/test_luks1 \
	%D%/test_sign \
	%D%/test_x509
check_PROGRAMS += $(UNIT_CRYPTO)
TESTS += $(UNIT_CRYPTO)

tests_unit_lib_crypto_test_aead_LDADD = $(LINK_CRYPTO) $(LINK_TEST)
tests_unit_lib_crypto_test_der_LDADD = $(LINK_CRYPTO) $(LINK_TEST)
tests_unit_lib_crypto_test_hpke_LDADD = $(LINK_CRYPTO) $(LINK_TEST)
tests_unit_lib_crypto_test_kdf_LDADD = $(LINK_CRYPTO) $(LINK_TEST)
tests_unit_lib_crypto_test_keys_LDADD = $(LINK_CRYPTO) $(LINK_TEST)
tests_unit_lib_crypto_test_key_file_LDADD = $(LINK_CRYPTO) $(LINK_TEST)
tests_unit_lib_crypto_test_key_shares_LDADD = $(LINK_CRYPTO) $(LINK_TEST)
tests_unit_lib_crypto_test_luks1_LDADD = $(LINK_CRYPTO) $(LINK_TEST)
tests_unit_lib_crypto_test_sign_LDADD = $(LINK_CRYPTO) $(LINK_TEST)
tests_unit_lib_crypto_test_x509_LDADD = $(LINK_CRYPTO) $(LINK_TEST)
tests_unit_lib_crypto_test_curve25519_LDADD = $(LINK_CRYPTO) $(LINK_TEST)
