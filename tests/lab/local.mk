# Debian hosts in containers, set up by the packages and the playbooks.
TESTS += %D%/ansible.bats
LONG_TESTS += %D%/alerts.bats %D%/install.bats %D%/rolling_upgrade.bats
tests/lab/%.log: TEST_LIMIT_S = 3600
