# The Debian packages, and `tccpctl doctor` and `support` on hosts that have them.
TESTS += %D%/install.bats %D%/version.bats
LONG_TESTS += %D%/build.bats %D%/doctor.bats %D%/placement.bats %D%/running.bats
tests/packages/build.log: TEST_LIMIT_S = 3600
