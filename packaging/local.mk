# What the service manager of a machine needs.
SYSTEMD_UNITS = packaging/systemd/tcd.service packaging/systemd/nodeagent.service packaging/systemd/tccp-launcher.service
nodist_systemdunit_DATA = $(SYSTEMD_UNITS)
systemdunitdir = $(prefix)/lib/systemd/system
sysusersdir = $(prefix)/lib/sysusers.d
dist_sysusers_DATA = packaging/systemd/tccp.sysusers.conf
sysctldir = $(prefix)/lib/sysctl.d
dist_sysctl_DATA = packaging/systemd/60-tccp.conf
CLEANFILES += $(SYSTEMD_UNITS)

$(SYSTEMD_UNITS): %.service: %.service.in
	$(AM_V_GEN)$(MKDIR_P) $(@D) && sed -e 's|[@]sbindir[@]|$(sbindir)|g' -e 's|[@]sysconfdir[@]|$(sysconfdir)|g' \
		-e 's|[@]libexecdir[@]|$(libexecdir)|g' $< >$@

dist_man_MANS += docs/man/tcd.8 docs/man/tcd.conf.5 docs/man/manifest.5

# tcd contains libraft, whose license requires the notice and both texts with every copy.
dist_doc_DATA = LICENSE NOTICE docs/libraft/LGPL-3.0.txt docs/libraft/GPL-3.0.txt
