/*
 * Which VM gets a token, and what the token says about it. PURE.
 *
 * Invariants:
 * - Only the registration that owns a VM gets its tokens, and only while that node is trusted.
 * - Every property that the VM's policy names has a healthy, recent verdict of this generation.
 * - The claims about the VM come from the registry, never from the guest or its node.
 */
#ifndef TCCP_TCD_TOKEN_RULES_H
#define TCCP_TCD_TOKEN_RULES_H

#include "lib/protocol/token/token_claims.h"
#include "tcd/core/registry.h"

/* `vm` may be NULL. `registration` is that of the node that asks. */
enum token_decision token_decide(const struct registry *registry, const struct vm *vm,
                                 uint64_t registration, uint64_t now_s);

/* The claims that describe a VM for which token_decide() has granted a token. */
struct token_claims token_claims_of(const struct registry *registry, const struct vm *vm);

#endif
