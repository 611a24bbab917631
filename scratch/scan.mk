#
lib_crypto_libcrypto_a_SOURCES += lib/crypto/gmac.c lib/crypto/gmac.h
