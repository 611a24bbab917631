# tccp-web. The renderers are pure, so they and their tests build without libmicrohttpd.
LINK_WEB = cli/web/libweb.a $(LINK_CLI)
noinst_LIBRARIES += cli/web/libweb.a
cli_web_libweb_a_SOURCES = \
	%D%/html.c %D%/html.h \
	%D%/metrics.c %D%/metrics.h \
	%D%/page.c %D%/page.h \
	%D%/page_lists.c %D%/page_lists.h \
	%D%/page_problems.c %D%/page_problems.h \
	%D%/page_table.c %D%/page_table.h \
	%D%/route.c %D%/route.h \
	%D%/snapshot.h
nodist_cli_web_libweb_a_SOURCES = %D%/page_style.c
CLEANFILES += cli/web/page_style.c

cli/web/page_style.c: cli/web/page.css
	$(AM_V_GEN)$(MKDIR_P) $(@D) && { echo 'const char page_style[] ='; \
		sed 's/^ *//; s/[\\"]/\\&/g; s/.*/"&"/' $<; echo ';'; } >$@.new && mv $@.new $@

if HAVE_MICROHTTPD
bin_PROGRAMS += cli/tccp-web
endif
cli_tccp_web_SOURCES = \
	%D%/browser.c %D%/browser.h \
	%D%/main.c \
	%D%/poll.c %D%/poll.h \
	%D%/poller.c %D%/poller.h \
	%D%/reports.c %D%/reports.h \
	%D%/server.c %D%/server.h \
	%D%/web_config.c %D%/web_config.h
cli_tccp_web_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS) $(MICROHTTPD_CFLAGS)
cli_tccp_web_LDADD = $(VERSION_STAMP) $(LINK_WEB) $(MICROHTTPD_LIBS)
