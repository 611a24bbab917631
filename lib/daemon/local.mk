# What the long-running programs share.
noinst_LIBRARIES += lib/daemon/libdaemon.a
lib_daemon_libdaemon_a_SOURCES = \
	%D%/call_filter.c %D%/call_filter.h \
	%D%/config_file.c %D%/config_file.h \
	%D%/daemon.h %D%/harden.c %D%/log_sink.c %D%/notify.c %D%/signals.c \
	%D%/file.c %D%/file.h \
	%D%/service_filter.c %D%/service_filter.h \
	%D%/worker.c %D%/worker.h
lib_daemon_libdaemon_a_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS) $(CONFUSE_CFLAGS)

# Every run of make looks up the commit, but rewrites the source only if the commit has changed.
VERSION_STAMP = lib/daemon/version_stamp.o
CLEANFILES += lib/daemon/version_stamp.c $(VERSION_STAMP)
.PHONY: always
lib/daemon/version_stamp.c: lib/daemon/version_stamp.c.in always
	@commit=$$($(top_srcdir)/build-aux/source-commit $(top_srcdir)) && text=$$(sed "s/[@]COMMIT@/$$commit/" $<) && \
	if [ "$$text" != "$$(cat $@ 2>/dev/null)" ]; then \
		$(MKDIR_P) $(@D) && printf '%s\n' "$$text" >$@.new && mv -f $@.new $@; \
	fi
$(VERSION_STAMP): lib/daemon/version_stamp.c lib/base/version.h
	$(AM_V_CC)$(COMPILE) -c -o $@ $<
