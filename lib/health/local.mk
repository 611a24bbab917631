# PURE: what can be asked and found about a VM's health, and what it means.
noinst_LIBRARIES += lib/health/libhealth.a
lib_health_libhealth_a_SOURCES = \
	%D%/finding.c %D%/finding.h \
	%D%/finding_names.c %D%/finding_names.h \
	%D%/health_policy.c %D%/health_policy.h %D%/health_responses.c \
	%D%/host_trait.h \
	%D%/property.c %D%/property.h \
	%D%/run_intervals.c %D%/run_intervals.h \
	%D%/verdict.c %D%/verdict.h
LINK_HEALTH = lib/health/libhealth.a $(LINK_BASE)
