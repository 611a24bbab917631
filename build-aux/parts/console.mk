# Sources and tests that are on their way into their folders' local.mk.
# lib/protocol/local.mk
lib_protocol_libprotocol_a_SOURCES += \
	lib/protocol/console_frame.c lib/protocol/console_frame.h \
	lib/protocol/console_log.c lib/protocol/console_log.h \
	lib/protocol/console_message.c lib/protocol/console_message.h \
	lib/protocol/console_session.c lib/protocol/console_session.h

# lib/net/local.mk
lib_net_libnet_a_SOURCES += lib/net/console_tunnel.c lib/net/console_tunnel.h

# nodeagent/local.mk
# Serial lines, their logs, and the owners' channels.
noinst_LIBRARIES += nodeagent/libconsole.a
nodeagent_libconsole_a_SOURCES = \
	nodeagent/console/console.c nodeagent/console/console.h \
	nodeagent/console/console_channel.c \
	nodeagent/console/console_handover.h \
	nodeagent/console/console_internal.h
nodeagent_libconsole_a_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
LINK_CONSOLE = nodeagent/libconsole.a lib/net/libnet.a $(LINK_PROTOCOL) $(SSL_LIBS) $(LIBUV_LIBS)
nodeagent_libmigrationlink_a_SOURCES += nodeagent/migration/migration_log.c nodeagent/migration/migration_log.h
LINK_MIGRATION_LINK += $(LINK_CONSOLE)
LINK_VMS += $(LINK_CONSOLE)

# tests/protocol/local.mk (PROTOCOL_TESTS)
check_PROGRAMS += tests/protocol/test_console
TESTS += tests/protocol/test_console
tests_protocol_test_console_LDADD = $(LINK_PROTOCOL) $(LINK_TEST)

# tests/unit/nodeagent/local.mk
UNIT_CONSOLE = tests/unit/nodeagent/console/test_console tests/unit/nodeagent/migration/test_migration_log
check_PROGRAMS += $(UNIT_CONSOLE)
TESTS += $(UNIT_CONSOLE)
tests_unit_nodeagent_console_test_console_SOURCES = tests/unit/nodeagent/console/test_console.c \
	tests/support/console_fixture.c tests/support/console_fixture.h
tests_unit_nodeagent_console_test_console_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_nodeagent_console_test_console_LDADD = tests/support/libnettest.a $(LINK_CONSOLE) $(LINK_TEST)
tests_unit_nodeagent_migration_test_migration_log_SOURCES = tests/unit/nodeagent/migration/test_migration_log.c \
	tests/support/console_fixture.c tests/support/console_fixture.h \
	tests/support/migration_link_fixture.c tests/support/migration_link_fixture.h
tests_unit_nodeagent_migration_test_migration_log_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
tests_unit_nodeagent_migration_test_migration_log_LDADD = tests/support/libnettest.a $(LINK_MIGRATION_LINK) $(LINK_TEST)

# fuzz/local.mk
FUZZ_TARGETS += fuzz/fuzz_console
fuzz_fuzz_console_SOURCES = fuzz/fuzz_console.c $(FUZZ_DRIVER)
fuzz_fuzz_console_LDADD = $(LINK_PROTOCOL)
fuzz_fuzz_console_LDFLAGS = $(FUZZ_LDFLAGS)
FUZZ_TARGETS += fuzz/fuzz_console_text
fuzz_fuzz_console_text_SOURCES = fuzz/fuzz_console_text.c $(FUZZ_DRIVER)
fuzz_fuzz_console_text_LDADD = $(LINK_CLI)
fuzz_fuzz_console_text_LDFLAGS = $(FUZZ_LDFLAGS)

# tcd/local.mk
tcd_libtcd_a_SOURCES += \
	tcd/nodes/console_relay.c tcd/nodes/console_relay.h \
	tcd/nodes/console_routes.c tcd/nodes/console_routes.h

# tests/unit/tcd/local.mk (UNIT_TCD)
check_PROGRAMS += tests/unit/tcd/nodes/test_console_relay
TESTS += tests/unit/tcd/nodes/test_console_relay
tests_unit_tcd_nodes_test_console_relay_LDADD = $(LINK_TCD) $(LINK_TEST)
check_PROGRAMS += tests/unit/tcd/nodes/test_console_routes
TESTS += tests/unit/tcd/nodes/test_console_routes
# The records and the node's connection are the test's.
tests_unit_tcd_nodes_test_console_routes_LDFLAGS = $(AM_LDFLAGS) -Wl,-z,muldefs
tests_unit_tcd_nodes_test_console_routes_LDADD = $(LINK_TCD) $(LINK_TEST)

# cli/local.mk; in LINK_CLI, lib/net/libnet.a has to stand before LINK_PROTOCOL
cli_libcli_a_SOURCES += \
	cli/vm_console_keyboard.c cli/vm_console_keyboard.h \
	cli/vm_console_screen.c cli/vm_console_screen.h \
	cli/vm_console_stream.c cli/vm_console_stream.h \
	cli/vm_console_terminal.c cli/vm_console_terminal.h \
	cli/vm_console_text.c cli/vm_console_text.h
LINK_CLI += $(LINK_PROTOCOL)

# tests/unit/cli/local.mk (UNIT_CLI)
check_PROGRAMS += tests/unit/cli/test_vm_console_text
TESTS += tests/unit/cli/test_vm_console_text
tests_unit_cli_test_vm_console_text_LDADD = $(LINK_CLI) $(LINK_TEST)

# bench/local.mk
# bench/console_echo: see its head
check_PROGRAMS += bench/console_echo

# tests/system/local.mk
TESTS += tests/system/console.bats
