# Models of the protocols, checked with `make check`.
TESTS += %D%/test_ownership.sh
