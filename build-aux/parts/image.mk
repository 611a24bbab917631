# Build rules that have not moved to their directories yet.
LONG_TESTS += tests/hosts/closed_image.bats
# It compiles the images' programs twice.
tests/hosts/closed_image.log: TEST_LIMIT_S = 3600
