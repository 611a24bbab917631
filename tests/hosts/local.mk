# Whole hosts booted in QEMU: firmware, Secure Boot, a signed unified kernel image, IMA, a TPM, and the agent.
TESTS += %D%/whole_boot.bats
EXTRA_DIST += %D%/whole_boot.bats %D%/image.sh %D%/boot.sh %D%/make_boots.sh %D%/init %D%/ima-policy guest/fetch-kernel
# With --all it boots nine machines, and others may want the processor.
tests/hosts/whole_boot.log: TEST_LIMIT_S = 1200
TESTS += %D%/nfs.bats
EXTRA_DIST += %D%/nfs.bats %D%/nfs-host %D%/nfs-guest.s
