# Build rules that have not moved to their directories yet.
cli_libcli_a_SOURCES += cli/policy/closed_image.c cli/policy/closed_image.h
cli_libcli_a_SOURCES += cli/perimeter/closed_review.c cli/perimeter/closed_review.h
