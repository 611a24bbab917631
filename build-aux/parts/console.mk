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
