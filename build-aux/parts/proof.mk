# Build rules that have not moved to their directories yet.
cli_libcli_a_SOURCES += cli/policy/closed_image.c cli/policy/closed_image.h
cli_libcli_a_SOURCES += cli/perimeter/closed_review.c cli/perimeter/closed_review.h

# When a proof may say that a VM runs on closed hosts.
LONG_TESTS += tests/system/host_profile.bats
check_DATA += tests/support/tools/memory_lock.so
CLEANFILES += tests/support/tools/memory_lock.so
tests/support/tools/memory_lock.so: tests/support/tools/memory_lock.c
	$(AM_V_CC)$(MKDIR_P) $(@D) && $(CC) -std=gnu11 -D_GNU_SOURCE -O2 -Wall -Wextra -shared -fPIC -o $@ $<
