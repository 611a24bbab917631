# PURE: no I/O, clock or randomness; of OpenSSL only SHA-256 and the secure heap.
noinst_LIBRARIES += lib/base/libbase.a
lib_base_libbase_a_SOURCES = \
	%D%/arithmetic.h \
	%D%/bytes.c %D%/bytes.h \
	%D%/canonical.c %D%/canonical.h \
	%D%/capability.c %D%/capability.h \
	%D%/character.c %D%/character.h \
	%D%/cpu_description.c %D%/cpu_description.h \
	%D%/descriptor.h \
	%D%/envelope.c %D%/envelope.h \
	%D%/fields.h \
	%D%/format.h \
	%D%/histogram.h \
	%D%/log.c %D%/log.h \
	%D%/log_limit.c %D%/log_limit.h \
	%D%/merkle.c %D%/merkle.h %D%/merkle_tree.c \
	%D%/message.h \
	%D%/net/firewall.c %D%/net/firewall.h \
	%D%/net/ip.c %D%/net/ip.h \
	%D%/net/ip_range.c %D%/net/ip_range.h \
	%D%/net/reach.c %D%/net/reach.h \
	%D%/pem.c %D%/pem.h \
	%D%/plain_text.c %D%/plain_text.h %D%/plain_text_encode.c %D%/plain_text_internal.h \
	%D%/protobuf.c %D%/protobuf.h %D%/protobuf_head.c %D%/protobuf_head.h %D%/protobuf_within.c \
	%D%/refusal.c %D%/refusal.h \
	%D%/secret.c %D%/secret.h \
	%D%/secret_shape.c %D%/secret_shape.h \
	%D%/sha256.c %D%/sha256.h \
	%D%/statement.c %D%/statement.h \
	%D%/status.c %D%/status.h \
	%D%/table.c %D%/table.h \
	%D%/text.c %D%/text.h %D%/text_base64.c %D%/text_show.c \
	%D%/time_text.c %D%/time_text.h %D%/duration_text.c \
	%D%/typed.c %D%/typed.h \
	%D%/version.c %D%/version.h
