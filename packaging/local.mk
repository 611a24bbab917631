# What the service manager of a machine needs.
SYSTEMD_UNITS = packaging/systemd/tcd.service packaging/systemd/nodeagent.service packaging/systemd/tccp-launcher.service
noinst_DATA = $(SYSTEMD_UNITS)
systemdunitdir = $(prefix)/lib/systemd/system
USER_UNITS = packaging/systemd/tccp-site-backup@.service packaging/systemd/tccp-share.service
userunitdir = $(prefix)/lib/systemd/user
dist_userunit_DATA = packaging/systemd/tccp-site-backup@.timer
sysusersdir = $(prefix)/lib/sysusers.d
dist_sysusers_DATA = packaging/systemd/tccp.sysusers.conf
sysctldir = $(prefix)/lib/sysctl.d
dist_sysctl_DATA = packaging/systemd/60-tccp.conf
tmpfilesdir = $(prefix)/lib/tmpfiles.d
dist_tmpfiles_DATA = packaging/systemd/tccp-huge-pages.conf
CLEANFILES += $(SYSTEMD_UNITS)

if HAVE_MICROHTTPD
SYSTEMD_UNITS += packaging/systemd/tccp-web.service
dist_sysusers_DATA += packaging/systemd/tccp-web.sysusers.conf
dist_man_MANS += docs/man/tccp-web.1 docs/man/tccp-web.conf.5
USER_UNITS += packaging/systemd/tccp-ec2.service
dist_man_MANS += docs/man/tccp-ec2.1
endif

dist_sbin_SCRIPTS = placement/tccp-placement
SYSTEMD_UNITS += packaging/systemd/tccp-placement.service
dist_sysusers_DATA += packaging/systemd/tccp-placement.sysusers.conf
dist_man_MANS += docs/man/tccp-placement.8

# Only the programs move with the prefix. Configuration is always in /etc/tccp, and state in /var/lib.
fill_in_unit = sed -e 's|[@]sbindir[@]|$(sbindir)|g' -e 's|[@]bindir[@]|$(bindir)|g'

$(SYSTEMD_UNITS): %.service: %.service.in
	$(AM_V_GEN)$(MKDIR_P) $(@D) && $(fill_in_unit) $< >$@

COMPLETIONS = bash:bash-completion/completions/tccpctl zsh:zsh/site-functions/_tccpctl \
	fish:fish/vendor_completions.d/tccpctl.fish

# Paths are filled in during installation, so that they are also right after `make install prefix=...`.
install-data-hook: cli/tccpctl$(EXEEXT)
	umask 022 && $(MKDIR_P) '$(DESTDIR)$(systemdunitdir)' && for unit in $(SYSTEMD_UNITS); do \
		$(fill_in_unit) $(top_srcdir)/$$unit.in >'$(DESTDIR)$(systemdunitdir)'/$${unit##*/} || exit; \
	done
	umask 022 && for unit in $(USER_UNITS); do $(MKDIR_P) '$(DESTDIR)$(userunitdir)' && \
		$(fill_in_unit) $(top_srcdir)/$$unit.in >'$(DESTDIR)$(userunitdir)'/$${unit##*/} || exit; \
	done
	for page in $(notdir $(dist_man_MANS)); do \
		sed -E -i -e 's,/usr/sbin/(tcd|nodeagent|tccp),$(sbindir)/\1,g' -e 's,/usr/bin/tccp,$(bindir)/tccp,g' \
			-e 's,/usr/share/tccp,$(pkgdatadir),g' '$(DESTDIR)$(mandir)'/man$${page##*.}/$$page || exit; \
	done
	umask 022 && for entry in $(COMPLETIONS); do \
		file='$(DESTDIR)$(datadir)'/$${entry#*:}; \
		$(MKDIR_P) "$${file%/*}" && cli/tccpctl$(EXEEXT) completion $${entry%:*} >"$$file" || exit; \
	done

uninstall-local:
	for unit in $(notdir $(USER_UNITS)); do rm -f '$(DESTDIR)$(userunitdir)'/$$unit; done
	for unit in $(notdir $(SYSTEMD_UNITS)); do rm -f '$(DESTDIR)$(systemdunitdir)'/$$unit; done
	for entry in $(COMPLETIONS); do rm -f '$(DESTDIR)$(datadir)'/$${entry#*:}; done

dist_man_MANS += docs/man/tcd.8 docs/man/tcd.conf.5 docs/man/manifest.5 docs/man/tccp-share.1

# tcd contains libraft, whose license requires the notice and both texts with every copy.
dist_doc_DATA = LICENSE NOTICE docs/libraft/LGPL-3.0.txt docs/libraft/GPL-3.0.txt

monitoringdir = $(pkgdatadir)/monitoring
dist_monitoring_DATA = packaging/monitoring/tccp-alerts.yml packaging/monitoring/tccp-dashboard.json
