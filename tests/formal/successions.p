% The root keys are replaced (docs/internals/protocol.md, section 1).
%
% The operator has the retired first keys. A chain has at most two successions, and is named by its first one.
% The party `returning` has seen the true first succession, `pinning` has its pin, and `newcomer` has neither.

include('operator.ax').

fof(retired_keys, axiom, knows(retired)).
fof(documents, axiom, (
      has(sign(retired, succession(first, pk(holders))))
    & has(sign(holders, succession(second, pk(next_holders))))
    & has(sign(next_holders, endorsement(pk(seed)))) )).

% --- chain(FirstSuccession, KeysInForce) (lib/perimeter/root_succession.c) ---

fof(root, axiom, chain(none, pk(retired))).
fof(first_succession, axiom, ![Keys]: (has(sign(retired, succession(first, Keys))) => chain(to(Keys), Keys))).

% check: succession_signers prevents known_seed_is_trusted
% test: a_succession_signed_by_the_new_keys_is_refused
fof(second_succession, axiom, ![Keys, Signer, Next]: (
    ( chain(to(Keys), Keys)
    & has(sign(Signer, succession(second, Next)))
    & (same(pk(Signer), Keys) | without(succession_signers)) )
    => chain(to(Keys), Next))).

% --- A client, node or member (lib/perimeter/cluster_trust.c) ---

% Without this check only the number is remembered, which any succession satisfies.
%
% check: remembered_chain prevents known_seed_is_trusted
% test: a client, a running node and a wiped node refuse a rival chain of equal length
% test: a client, a restarted node and a wiped node refuse a longer rival chain
fof(remembered, axiom, ![Keys]: (
    (same(Keys, pk(holders)) | without(remembered_chain)) => accepts(returning, to(Keys)))).

% check: pinned_chain prevents known_seed_is_trusted
% test: at a first contact, only the pin tells the chains apart
% test: the_pin_reaches_the_agent_and_tcd
fof(pinned, axiom, ![First]: ((same(First, to(pk(holders))) | without(pinned_chain)) => accepts(pinning, First))).

fof(first_contact, axiom, ![First]: accepts(newcomer, First)).

% check: keys_in_force prevents known_seed_is_trusted
% test: after_a_succession_only_the_new_keys_count
fof(trust, axiom, ![Party, First, Keys, Signer, Seed]: (
    ( chain(First, Keys)
    & accepts(Party, First)
    & has(sign(Signer, endorsement(pk(Seed))))
    & (same(pk(Signer), Keys) | (same(Signer, retired) & without(keys_in_force))) )
    => trusts(Party, Seed))).

% --- Goals ---

% possible: honest_run
fof(honest_run, axiom, ((trusts(returning, seed) & trusts(pinning, seed)) => goal(honest_run))).

% impossible: known_seed_is_trusted
fof(known_seed, axiom, ![Seed]: (
    ((trusts(returning, Seed) | trusts(pinning, Seed)) & knows(Seed)) => goal(known_seed_is_trusted))).

% gap: newcomer_trusts_known_seed
fof(unpinned, axiom, ![Seed]: ((trusts(newcomer, Seed) & knows(Seed)) => goal(newcomer_trusts_known_seed))).
