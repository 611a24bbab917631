# tests of lib/transport
UNIT_NET = \
	tests/unit/lib/transport/test_address \
	tests/unit/lib/transport/test_client \
	tests/unit/lib/transport/test_connection \
	tests/unit/lib/transport/test_dial \
	tests/unit/lib/transport/test_frame \
	tests/unit/lib/transport/test_handshakes \
	tests/unit/lib/transport/test_listener \
	tests/unit/lib/transport/test_loop \
	tests/unit/lib/transport/test_tls
check_PROGRAMS += $(UNIT_NET)
TESTS += $(UNIT_NET)

tests_unit_lib_transport_test_address_LDADD = lib/transport/libtransport.a $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_transport_test_frame_LDADD = lib/transport/libtransport.a $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_transport_test_tls_LDADD = $(LINK_NETTEST)
tests_unit_lib_transport_test_connection_LDADD = $(LINK_NETTEST)
tests_unit_lib_transport_test_dial_LDADD = $(LINK_NETTEST)
tests_unit_lib_transport_test_listener_LDADD = $(LINK_NETTEST)
tests_unit_lib_transport_test_loop_LDADD = $(LINK_NETTEST)
tests_unit_lib_transport_test_client_LDADD = $(LINK_NETTEST)
tests_unit_lib_transport_test_handshakes_LDADD = $(LINK_NETTEST)
