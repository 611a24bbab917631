# Whole hosts booted in QEMU: firmware, Secure Boot, a signed unified kernel image, IMA, a TPM, and the agent.
TESTS += %D%/whole_boot.bats
# With --all it boots nine machines, and others may want the processor.
tests/hosts/whole_boot.log: TEST_LIMIT_S = 1200
TESTS += %D%/nfs.bats

check_PROGRAMS += %D%/intruder/intruder
tests_hosts_intruder_intruder_SOURCES = %D%/intruder/attempts.c %D%/intruder/attempts.h %D%/intruder/main.c
tests_hosts_intruder_intruder_LDADD = $(LINK_INIT)
