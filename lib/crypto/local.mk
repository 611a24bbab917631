# SANS-IO: time and entropy are arguments (a few functions that say so draw from OpenSSL's generator). The only door to
# OpenSSL's EVP for the rest.
noinst_LIBRARIES += lib/crypto/libcrypto.a
lib_crypto_libcrypto_a_SOURCES = \
	%D%/aead.c %D%/aead.h \
	%D%/aead_context.c %D%/aead_context.h \
	%D%/checksum.c %D%/checksum.h \
	%D%/curve25519.c %D%/curve25519.h \
	%D%/der.c %D%/der.h \
	%D%/entropy.c %D%/entropy.h \
	%D%/gcm.c %D%/gcm.h \
	%D%/ghash.c %D%/ghash.h \
	%D%/hpke.c %D%/hpke.h %D%/hpke_kdf.c %D%/hpke_kdf.h \
	%D%/jwt.c %D%/jwt.h \
	%D%/kdf.c %D%/kdf.h \
	%D%/key_device.h \
	%D%/key_shares.c %D%/key_shares.h \
	%D%/keys.h %D%/private_key.c %D%/public_key.c %D%/key_file.c %D%/key_material.h \
	%D%/luks1.c %D%/luks1.h \
	%D%/openssl_own.h \
	%D%/p256.c %D%/p256.h \
	%D%/rsa_key.c %D%/rsa_key.h \
	%D%/sign.c %D%/sign.h %D%/sign_check.c \
	%D%/x509.h %D%/x509_profile.c %D%/x509_profile.h \
	%D%/x509_make.c %D%/x509_role.c %D%/x509_vtpm.c %D%/x509_vtpm.h %D%/x509_check.c
