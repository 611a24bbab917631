# `make html` builds the manual as a site in html/, and `make install-html` installs it.
html-local: $(man1_MANS)
	$(AM_V_GEN)$(top_srcdir)/build-aux/build-site html $(man1_MANS) $(top_srcdir)/docs/man/*

install-html-local: html-local
	$(MKDIR_P) '$(DESTDIR)$(htmldir)'
	rm -rf '$(DESTDIR)$(htmldir)/html'
	umask 022 && cp -R --no-preserve=mode html '$(DESTDIR)$(htmldir)'

mostlyclean-local:
	rm -rf html
