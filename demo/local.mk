# `./quickstart host` and the tests of closed hosts load this into swtpm.
check_DATA += %D%/sha256_tpm.so
CLEANFILES += %D%/sha256_tpm.so
demo/sha256_tpm.so: %D%/sha256_tpm.c
	$(AM_V_CCLD)$(MKDIR_P) $(@D) && $(CC) -D_GNU_SOURCE $(TCCP_WARNINGS) $(WERROR) -shared -fPIC -o $@ $<

# The demo and the tests show with this what the seed opens.
check_PROGRAMS += %D%/seed_reader
demo_seed_reader_LDADD = lib/disk/libdisk.a lib/image/libimage.a $(LINK_TCD)
