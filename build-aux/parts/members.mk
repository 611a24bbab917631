# Build rules that have not moved to their directories yet.
