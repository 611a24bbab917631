# tests of lib/net
UNIT_NET = \
	tests/unit/lib/net/test_address \
	tests/unit/lib/net/test_client \
	tests/unit/lib/net/test_connection \
	tests/unit/lib/net/test_dial \
	tests/unit/lib/net/test_frame \
	tests/unit/lib/net/test_handshakes \
	tests/unit/lib/net/test_listener \
	tests/unit/lib/net/test_loop \
	tests/unit/lib/net/test_tls
check_PROGRAMS += $(UNIT_NET)
TESTS += $(UNIT_NET)

tests_unit_lib_net_test_address_LDADD = lib/net/libnet.a $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_net_test_frame_LDADD = lib/net/libnet.a $(LINK_BASE) $(LINK_TEST)
tests_unit_lib_net_test_tls_LDADD = $(LINK_NETTEST)
tests_unit_lib_net_test_connection_LDADD = $(LINK_NETTEST)
tests_unit_lib_net_test_dial_LDADD = $(LINK_NETTEST)
tests_unit_lib_net_test_listener_LDADD = $(LINK_NETTEST)
tests_unit_lib_net_test_loop_LDADD = $(LINK_NETTEST)
tests_unit_lib_net_test_client_LDADD = $(LINK_NETTEST)
tests_unit_lib_net_test_handshakes_LDADD = $(LINK_NETTEST)
