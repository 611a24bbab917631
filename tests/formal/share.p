% A VM whose key needs the customer's share (docs/internals/share-protocol.md).
%
% The operator has the seed: it knows the ticket's part of the key, and writes every order and migration ticket. It
% also has the key of a node's agent from an earlier boot. The service's list has two genuine TPMs, and allows `home`.

include('operator.ax').
include('tpm.ax').

fof(seed, axiom, (knows(ticket_part) & knows(old_key))).
fof(join, axiom, ((knows(ticket_part) & knows(share)) => knows(k_vm))).
fof(launch, axiom, has(seal(pk(service), vm, share))).
fof(list, axiom, (listed(pk(ek(home)), home) & listed(pk(ek(abroad)), abroad))).

% A closed node quotes its agent's key over any nonce. The quote of the earlier boot has an earlier nonce.
fof(ask, axiom, ![Tpm, Nonce]: has(sign(ak(Tpm), quote(closed_node, asks(Nonce, pk(tk(Tpm))))))).
fof(earlier, axiom, has(sign(ak(home), quote(closed_node, asks(old_nonce, pk(old_key)))))).

% check: listed_ek prevents vm_key_leaks
% test: a_tpm_that_is_not_listed_or_not_certified_gets_no_share
% check: closed_boot prevents vm_key_leaks
% test: another_boot_or_an_ordinary_node_gets_no_share
% check: quoted_key prevents vm_key_leaks
% test: a_quote_has_to_cover_the_nonce_the_key_and_the_vm_of_a_share
% check: fresh_nonce prevents vm_key_leaks
% test: a_quote_has_to_cover_the_nonce_the_key_and_the_vm_of_a_share
% check: lock prevents vm_key_leaks
% test: a_release_opens_only_in_the_tpm_that_was_shown_and_for_the_key_that_was_quoted
% check: ak_attributes prevents vm_key_leaks
% test: an_ak_that_could_sign_anything_gets_no_share
% check: owners_policy prevents key_leaves_its_zone
% test: a_node_that_the_signed_policy_excludes_gets_no_share
fof(release, axiom, ![Ek, Zone, Ak, Attributes, Boot, Nonce, Quoted, To]: (
    ( has(sign(Ak, quote(Boot, asks(Nonce, Quoted))))
    & (listed(Ek, Zone) | without(listed_ek))
    & (same(Zone, home) | without(owners_policy))
    & (same(Boot, closed_node) | without(closed_boot))
    & (same(Nonce, nonce) | without(fresh_nonce))
    & (same(Quoted, To) | without(quoted_key))
    & (same(Attributes, restricted) | without(ak_attributes)) )
    => ( has(locked(Ek, ak_name(pk(Ak), Attributes), seal(To, vm, share)))
       & (without(lock) => has(seal(To, vm, share))) ))).

% The agent has the VM's key, or after a restart whatever an order gives it for a VM that is running.
fof(start, axiom, ![Tpm]: (has(seal(pk(tk(Tpm)), vm, share)) => holds(Tpm, k_vm))).

% check: key_opens_request prevents memory_leaks
% test: a_made_up_key_is_refused_whatever_the_order_is_for
% check: needs_request prevents memory_leaks
% test: an_order_that_differs_from_the_start_is_refused_by_this_agent_and_the_next
fof(readopt, axiom, ![Tpm, Key]: (
    (holds(Tpm, k_vm) & knows(Key) & (without(key_opens_request) | without(needs_request))) => holds(Tpm, Key))).

% An order without a request starts the operator's own kernel under any VM's id. A later order could have the request.
%
% check: never_gains_request prevents boot_data_leaks
% test: a_vm_that_was_begun_without_a_request_never_gets_one
fof(impostor, axiom, ![Tpm]: ((holds(Tpm, k_vm) & without(never_gains_request)) => knows(boot_data))).

% The operator names the peer, and so knows the TLS session's secret. Only the VM's key protects the stream.
%
% check: signed_format prevents memory_leaks
% test: only_a_vm_without_a_share_can_be_given_an_older_format
fof(migrate, axiom, ![Tpm, Key]: (
    holds(Tpm, Key) => (has(encrypt(Key, memory)) & (without(signed_format) => has(encrypt(own_key, memory)))))).

% possible: honest_run
fof(honest_run, axiom, ((holds(home, k_vm) & has(encrypt(k_vm, memory))) => goal(honest_run))).

% impossible: vm_key_leaks
fof(vm_key_leaks, axiom, (knows(k_vm) => goal(vm_key_leaks))).

% impossible: memory_leaks
fof(memory_leaks, axiom, (knows(memory) => goal(memory_leaks))).

% impossible: boot_data_leaks
fof(boot_data_leaks, axiom, (knows(boot_data) => goal(boot_data_leaks))).

% impossible: key_leaves_its_zone
fof(other_zone, axiom, (holds(abroad, k_vm) => goal(key_leaves_its_zone))).
