# SANS-IO: a guest's memory and registers, and a kernel's profile, give the findings of runtime-integrity.
noinst_LIBRARIES += lib/scan/libscan.a
lib_scan_libscan_a_SOURCES = \
	%D%/changes.c %D%/changes.h \
	%D%/check_code.c \
	%D%/check_cpus.c \
	%D%/check_executable.c \
	%D%/check_ftrace.c \
	%D%/check_gates.c \
	%D%/check_generated_code.c \
	%D%/check_modules.c \
	%D%/check_probes.c \
	%D%/check_sites.c \
	%D%/check_tasks.c \
	%D%/checks.h \
	%D%/code_pages.h \
	%D%/guest_memory.c %D%/guest_memory.h \
	%D%/kernel_facts.c %D%/kernel_facts.h \
	%D%/locate.c %D%/locate.h \
	%D%/look.c %D%/look.h \
	%D%/owners.c %D%/owners.h \
	%D%/probes.h \
	%D%/scan.c %D%/scan.h \
	%D%/suspicion.c %D%/suspicion.h \
	%D%/syscall_name.c %D%/syscall_name.h
LINK_SCAN = lib/scan/libscan.a lib/health/libhealth.a $(LINK_PROFILE) $(LINK_CRYPTO)
