# Sources and tests that are on their way into their folders' local.mk.

# nodeagent/local.mk
# Network cards: the agent's client, and tccp-port, whose parts are a library for tests.
noinst_LIBRARIES += nodeagent/port/libportclient.a nodeagent/port/libport.a
nodeagent_port_libportclient_a_SOURCES = \
	nodeagent/port/port_client.c nodeagent/port/port_client.h \
	nodeagent/port/port_message.c nodeagent/port/port_message.h
LINK_PORT_CLIENT = nodeagent/port/libportclient.a nodeagent/launcher/liblauncher.a lib/net/libnet.a $(LINK_PROTOCOL) \
	$(LIBUV_LIBS)
nodeagent_port_libport_a_SOURCES = \
	nodeagent/port/card_name.c nodeagent/port/card_name.h \
	nodeagent/port/card_rules.c nodeagent/port/card_rules.h \
	nodeagent/port/device.c nodeagent/port/device.h \
	nodeagent/port/dhcp_message.c nodeagent/port/dhcp_message.h \
	nodeagent/port/dhcp_responder.c nodeagent/port/dhcp_responder.h \
	nodeagent/port/leftovers.c nodeagent/port/leftovers.h \
	nodeagent/port/netlink.c nodeagent/port/netlink.h \
	nodeagent/port/port_server.c nodeagent/port/port_server.h \
	nodeagent/port/privileges.c nodeagent/port/privileges.h \
	nodeagent/port/ruleset.c nodeagent/port/ruleset.h \
	nodeagent/port/wiring.c nodeagent/port/wiring.h
LINK_PORT = nodeagent/port/libport.a $(LINK_PORT_CLIENT) $(NFTABLES_LIBS) $(MNL_LIBS) $(SECCOMP_LIBS)
sbin_PROGRAMS += nodeagent/port/tccp-port
nodeagent_port_tccp_port_SOURCES = nodeagent/port/main.c
nodeagent_port_tccp_port_LDADD = $(LINK_PORT) $(LINK_DAEMON)
dist_man_MANS += docs/man/tccp-port.8

# tests/system/local.mk
# Network cards, without QEMU.
check_LIBRARIES += tests/support/libportworld.a
tests_support_libportworld_a_SOURCES = \
	tests/support/dhcp_frames.h \
	tests/support/port_frames.c tests/support/port_frames.h \
	tests/support/port_world.c tests/support/port_world.h
LINK_PORT_WORLD = tests/support/libportworld.a $(LINK_PORT) $(LINK_NETTEST)
SYSTEM_PORT = tests/system/test_port tests/system/test_port_filter tests/system/test_port_guests
check_PROGRAMS += $(SYSTEM_PORT)
TESTS += $(SYSTEM_PORT)
tests_system_test_port_LDADD = $(LINK_PORT_WORLD)
tests_system_test_port_filter_LDADD = $(LINK_PORT_WORLD)
tests_system_test_port_guests_LDADD = $(LINK_PORT_WORLD)
TESTS += tests/system/test_port_kernel.sh

# tests/unit/nodeagent/local.mk
UNIT_PORT = tests/unit/nodeagent/port/test_dhcp_message tests/unit/nodeagent/port/test_port_message
check_PROGRAMS += $(UNIT_PORT)
TESTS += $(UNIT_PORT)
tests_unit_nodeagent_port_test_dhcp_message_LDADD = $(LINK_PORT) $(LINK_TEST)
tests_unit_nodeagent_port_test_port_message_LDADD = $(LINK_PORT) $(LINK_TEST)

# fuzz/local.mk
FUZZ_TARGETS += fuzz/fuzz_port_message
fuzz_fuzz_port_message_SOURCES = fuzz/fuzz_port_message.c $(FUZZ_DRIVER)
fuzz_fuzz_port_message_LDADD = $(LINK_PORT)
fuzz_fuzz_port_message_LDFLAGS = $(FUZZ_LDFLAGS)
FUZZ_TARGETS += fuzz/fuzz_dhcp
fuzz_fuzz_dhcp_SOURCES = fuzz/fuzz_dhcp.c $(FUZZ_DRIVER)
fuzz_fuzz_dhcp_LDADD = $(LINK_PORT)
fuzz_fuzz_dhcp_LDFLAGS = $(FUZZ_LDFLAGS)

# bench/local.mk
# bench/cards: see its head
check_PROGRAMS += bench/cards
bench_cards_LDADD = $(LINK_PORT_WORLD)
