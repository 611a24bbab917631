# The core against its earlier releases. tests/replay/record compiles recorder.c, which is built here only to check it.
check_PROGRAMS += %D%/replay
tests_replay_replay_LDADD = lib/daemon/libdaemon.a $(LINK_CORE)
check_LIBRARIES += %D%/librecorder.a
tests_replay_librecorder_a_SOURCES = %D%/recorder.c
TESTS += %D%/test_replay.sh
