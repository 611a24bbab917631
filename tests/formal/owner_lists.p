% A VM's owners change (docs/internals/protocol.md, "Owner lists").
%
% Alice has launched the VM `vm`. Her list `one` makes Bob an administrator and gives CI the role power. Her list `two`
% removes Bob. The operator has Bob's and CI's keys, and is an administrator of Alice's VM `other`. A chain is followed
% for two links. The party `informed` has seen list `two`, and the party `newcomer` has seen none.
% The secret `kept` is that of a VM `private`, which Alice has shared only with CI.

include('operator.ax').

fof(stolen_keys, axiom, (knows(bob) & knows(ci))).
fof(documents, axiom, (
      has(sign(alice, list(vm, one, pk(bob), admin)))
    & has(sign(alice, list(vm, two, pk(carol), admin)))
    & has(sign(alice, list(private, one, pk(ci), power)))
    & has(sign(alice, list(other, one, pk(own_key), admin))) )).
fof(numbers, axiom, (after(one, none) & after(two, none) & after(two, one) & after(three, one) & after(three, two))).
fof(secrets, axiom, (secret_of(vm, vm_key) & secret_of(private, kept) & secret_of(other, other_key))).

% --- Whoever signs a list (lib/protocol/vm/owner_list.c) ---

% check: envelopes_for_admins prevents private_key_leaks
% test: only_administrators_get_the_secret
fof(envelope, axiom, ![Vm, Number, Key, Role, Secret]: (
    ( has(sign(alice, list(Vm, Number, Key, Role)))
    & secret_of(Vm, Secret)
    & (same(Role, admin) | without(envelopes_for_admins)) )
    => has(seal(Key, Vm, Secret)))).

% --- chain(Vm, FirstSigner, Number, Key, Role): a member, node or client has verified a list with that owner ---

% check: list_names_vm prevents operator_administers_private
% test: an_owner_list_counts_for_one_vm_in_one_perimeter
fof(first_link, axiom, ![Vm, Named, Secret, Number, Key, Role]: (
    ( secret_of(Vm, Secret)
    & has(sign(alice, list(Named, Number, Key, Role)))
    & (same(Named, Vm) | without(list_names_vm)) )
    => link(Vm, Number, Key, Role))).
fof(short_chain, axiom, ![Vm, Number, Key, Role]: (
    link(Vm, Number, Key, Role) => chain(Vm, pk(alice), Number, Key, Role))).

% check: signer_is_admin prevents operator_administers_private
% test: only_an_administrator_signs_the_next_owner_list
fof(second_link, axiom, ![Vm, Before, Signer, Had, Number, Key, Role]: (
    ( link(Vm, Before, pk(Signer), Had)
    & has(sign(Signer, list(Vm, Number, Key, Role)))
    & after(Number, Before)
    & (same(Had, admin) | without(signer_is_admin)) )
    => chain(Vm, pk(Signer), Number, Key, Role))).

% --- Parties with and without a memory ---

fof(first_contact, axiom, ![Vm, Signer, Number, Key, Role]: (
    chain(Vm, Signer, Number, Key, Role) => accepts(newcomer, Vm, Key, Role))).
fof(remembered_list, axiom, accepts(informed, vm, pk(carol), admin)).

% check: number_rises prevents removed_key_returns
% test: a_node_keeps_its_owner_list_against_an_older_a_forged_and_a_forked_one
% check: signer_is_still_admin prevents removed_key_returns
% test: a_removed_administrators_fork_is_refused_by_whoever_saw_the_removal
fof(successor, axiom, ![Signer, Number, Key, Role]: (
    ( chain(vm, Signer, Number, Key, Role)
    & (after(Number, two) | without(number_rises))
    & (same(Signer, pk(alice)) | same(Signer, pk(carol)) | without(signer_is_still_admin)) )
    => accepts(informed, vm, Key, Role))).

% --- Goals ---

% possible: honest_run
fof(honest_run, axiom, (
    (accepts(newcomer, vm, pk(carol), admin) & accepts(newcomer, private, pk(ci), power)) => goal(honest_run))).

% impossible: private_key_leaks
fof(private_key, axiom, (knows(kept) => goal(private_key_leaks))).

% impossible: operator_administers_private
fof(administers, axiom, ![Party, Key]: (
    (accepts(Party, private, pk(Key), admin) & knows(Key)) => goal(operator_administers_private))).

% impossible: removed_key_returns
fof(returns, axiom, ![Key]: ((accepts(informed, vm, pk(Key), admin) & knows(Key)) => goal(removed_key_returns))).

% gap: newcomer_accepts_fork
fof(fork, axiom, (accepts(newcomer, vm, pk(own_key), admin) => goal(newcomer_accepts_fork))).

% gap: former_administrator_keeps_key
fof(former, axiom, (knows(vm_key) => goal(former_administrator_keeps_key))).
