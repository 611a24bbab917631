# The Debian packages, and `tccpctl doctor` and `support` on hosts that have them.
TESTS += %D%/install.bats %D%/version.bats
LONG_TESTS += %D%/doctor.bats %D%/placement.bats %D%/release.bats %D%/running.bats
tests/packages/release.log: TEST_LIMIT_S = 3600
