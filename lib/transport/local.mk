# TLS, frames, connections. address and frame are PURE, tls is without sockets; the rest runs on a libuv loop.
noinst_LIBRARIES += lib/transport/libtransport.a
lib_transport_libtransport_a_SOURCES = \
	%D%/address.c %D%/address.h \
	%D%/client.c %D%/client.h \
	%D%/connection.c %D%/connection.h \
	%D%/connection_end.c \
	%D%/connection_internal.h \
	%D%/console_tunnel.c %D%/console_tunnel.h \
	%D%/dial.c \
	%D%/frame.c %D%/frame.h \
	%D%/listener.c \
	%D%/listener_group.c %D%/listener_group.h \
	%D%/timer.c %D%/timer.h \
	%D%/tls.c %D%/tls.h \
	%D%/tls_buffer.c \
	%D%/tls_context.c \
	%D%/tls_internal.h \
	%D%/tls_verify.c
