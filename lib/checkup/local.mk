# What `tcd --check`, `nodeagent --check` and `tccpctl doctor` share.
noinst_LIBRARIES += lib/checkup/libcheckup.a
lib_checkup_libcheckup_a_SOURCES = \
	%D%/checkup.c %D%/checkup.h \
	%D%/machine.c %D%/machine.h \
	%D%/network.c %D%/network.h \
	%D%/process.c %D%/process.h
