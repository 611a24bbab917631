# The rules of the architecture, proof that each of them bites, the tools behind ./check, and the released interface.
RULES_TESTS = %D%/test_rules.sh %D%/test_rules_bite.sh %D%/test_check.sh %D%/test_dist.sh %D%/test_units.sh \
	%D%/test_interface.sh %D%/test_code_tables.sh %D%/test_hints.sh %D%/test_links.sh %D%/check.bats
TESTS += $(RULES_TESTS)
TESTS += %D%/test_service_calls.sh %D%/test_threat_model.sh %D%/paths.bats %D%/examples.bats %D%/manual_site.bats
TESTS += %D%/installers.bats
