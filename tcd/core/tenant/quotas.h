/*
 * Quotas: how much a customer's VMs may take (accounts.h). A customer's own limit holds where it
 * has one, else the default's, bound by bound. They are looked at when somebody asks for more: a
 * lower limit ends no VM. A quota belongs to a key, and outlives its user as the VMs do.
 */
#ifndef TCCP_CORE_QUOTAS_H
#define TCCP_CORE_QUOTAS_H

#include "tcd/core/registry.h"

const struct quota *registry_quota_next(const struct registry *registry, size_t *cursor);
/* As it was set; a key id of zeroes names the default. */
const struct quota *registry_quota(const struct registry *registry, const struct digest *customer);
/* That holds for this customer; where none does, 0 for dedicated VMs and else QUOTA_UNLIMITED. */
uint64_t registry_quota_limit(const struct registry *registry, const struct digest *customer,
                              enum quota_bound bound);
/* Whether any quota allows a dedicated VM. */
bool quotas_grant_dedicated(const struct registry *registry);

/* REFUSAL_QUOTA with the bound, the limit and the use. */
WARN_UNUSED enum status quota_check_start(const struct registry *registry, const struct vm *vm,
                                          struct refusal *ret_refusal);

/* --- internal to the core --- */

struct account;
/* Whether an account, which need not be the present one, has room for that much more. */
WARN_UNUSED enum status quota_check_account(const struct registry *registry,
                                            const struct account *account,
                                            const uint64_t more[BOUND_COUNT],
                                            struct refusal *ret_refusal);

enum refusal_code quota_set(struct registry *registry, const struct command *command);
enum refusal_code quota_remove(struct registry *registry, const struct command *command);

/* As quota_check_start(); after cards_check(). */
WARN_UNUSED enum status quota_check_launch(const struct registry *registry,
                                           const struct command *launch,
                                           struct refusal *ret_refusal);
/* Likewise, of so many bytes more of its disk. */
WARN_UNUSED enum status quota_check_growth(const struct registry *registry, const struct vm *vm,
                                           uint64_t growth, struct refusal *ret_refusal);
WARN_UNUSED enum status quota_check_addresses(const struct registry *registry, const struct vm *vm,
                                              unsigned count, struct refusal *ret_refusal);

#endif
