/* A registry so large that a child process serializes it, and that it does not fit into a pipe. It
 * has its own file because the fixtures of the core and of the replica use the same names. */
#ifndef TCCP_TESTS_LARGE_REGISTRY_H
#define TCCP_TESTS_LARGE_REGISTRY_H

#include "tcd/core/registry.h"

/* It is made by the first call, and lasts until the program ends. */
const struct registry *large_registry(void);

#endif
