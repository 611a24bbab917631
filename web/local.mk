# tccp-web. The renderers are pure, so they and their tests build without libmicrohttpd.
LINK_WEB = web/libweb.a $(LINK_SETTINGS)
noinst_LIBRARIES += web/libweb.a
web_libweb_a_SOURCES = \
	%D%/detail.h \
	%D%/html.c %D%/html.h \
	%D%/metrics.c %D%/metrics.h \
	%D%/page.c %D%/page.h \
	%D%/page_chain.c %D%/page_chain.h \
	%D%/page_graph.c %D%/page_graph.h \
	%D%/page_lists.c %D%/page_lists.h \
	%D%/page_problems.c %D%/page_problems.h \
	%D%/page_table.c %D%/page_table.h \
	%D%/page_vm.c %D%/page_vm.h \
	%D%/route.c %D%/route.h \
	%D%/snapshot.h
nodist_web_libweb_a_SOURCES = %D%/page_style.c
CLEANFILES += web/page_style.c

web/page_style.c: web/page.css
	$(AM_V_GEN)$(MKDIR_P) $(@D) && { echo 'const char page_style[] ='; \
		sed 's/^ *//; s/[\\"]/\\&/g; s/.*/"&"/' $<; echo ';'; } >$@.new && mv $@.new $@

if HAVE_MICROHTTPD
bin_PROGRAMS += web/tccp-web
# The demo and the manual put only cli/ of a build on the PATH.
noinst_SCRIPTS = cli/tccp-web
CLEANFILES += cli/tccp-web
cli/tccp-web: web/tccp-web$(EXEEXT)
	$(AM_V_GEN)$(MKDIR_P) $(@D) && ln -sf ../$< $@
endif
web_tccp_web_SOURCES = \
	%D%/browser.c %D%/browser.h \
	%D%/detail_ask.c %D%/detail_ask.h \
	%D%/main.c \
	%D%/poll.c %D%/poll.h \
	%D%/poller.c %D%/poller.h \
	%D%/reports.c %D%/reports.h \
	%D%/server.c %D%/server.h \
	%D%/usages.c %D%/usages.h \
	%D%/watcher.c %D%/watcher.h \
	%D%/web_config.c %D%/web_config.h
web_tccp_web_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS) $(MICROHTTPD_CFLAGS)
web_tccp_web_LDADD = $(VERSION_STAMP) $(LINK_WEB) $(MICROHTTPD_LIBS)
