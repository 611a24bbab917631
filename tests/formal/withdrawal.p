% The key holders withdraw a member image (CLOSED-16 and CLOSED-17 in docs/internals/protocol.md).
%
% manifest(v1, lax) allows a vulnerable image, and manifest(v2, strict) withdraws it. Other holders were given
% manifest(v2, lax). A coordinator is named by the manifest that it has applied, and the operator chooses which.
% The model is about the time after the withdrawal, when the operator can do anything in the vulnerable image.

include('operator.ax').

fof(manifests, axiom, (signed(manifest(v1, lax)) & signed(manifest(v2, strict)) & signed(manifest(v2, lax)))).

% --- A renewal (cli/perimeter/withdrawal_review.c) ---

fof(ask, axiom, ![Manifest]: (signed(Manifest) => has(sign(seed_of(Manifest), applied(Manifest))))).

% check: signed_documents prevents withdrawn_image_is_endorsed
% test: a manifest that is signed but not applied blocks the renewal
% test: a request in the form of 0.3 needs a backup to show that a later manifest is in force
% check: latest_given prevents withdrawn_image_is_endorsed
% test: a manifest that is signed but not applied blocks the renewal
% check: applied_version prevents withdrawn_image_is_endorsed
% test: a manifest that is signed but not applied blocks the renewal
% check: applied_digest prevents withdrawn_image_is_endorsed
% test: a holder refuses a postdated endorsement, and another manifest of the version that they signed
fof(renew, axiom, ![InForce, Given, Version, Policy]: (
    ( signed(InForce)
    & (has(sign(seed_of(InForce), applied(manifest(Version, Policy)))) | without(signed_documents))
    & (same(Given, v2) | without(latest_given))
    & (same(Version, Given) | without(applied_version))
    & (in_ledger(Version, Policy) | without(applied_digest)) )
    => renewed(InForce))).
fof(ledger, axiom, (in_ledger(v1, lax) & in_ledger(v2, strict))).

% --- Old copies of the seed (tcd/keys/custody.c, lib/tpm/seal_policy.c) ---

% copy(Member, Policy, Limit) is a sealed seed, and the operator has kept them all. The member `absent` was kept off.
fof(copies, axiom, (copy(confirmed, lax, low) & copy(confirmed, strict, high) & copy(absent, lax, low))).
fof(order, axiom, (at_most(low, low) & at_most(low, high) & at_most(high, high))).

% check: counter_raised prevents old_copy_opens
% test: the withdrawn image does not open an old seed record
fof(counters, axiom, (
    counter(confirmed, high) & counter(absent, low) & (without(counter_raised) => counter(confirmed, low)))).

% check: counter_in_policy prevents old_copy_opens
% test: a_secret_never_opens_once_the_seal_counter_has_passed_its_limit
fof(unseal, axiom, ![Member, Policy, Limit, Value]: (
    (copy(Member, Policy, Limit) & counter(Member, Value) & (at_most(Value, Limit) | without(counter_in_policy)))
    => opens(Member, Policy))).

% --- Goals ---

% possible: honest_run
fof(honest_run, axiom, ((renewed(manifest(v2, strict)) & opens(confirmed, strict)) => goal(honest_run))).

% impossible: withdrawn_image_is_endorsed
fof(endorsed, axiom, ![Version]: (renewed(manifest(Version, lax)) => goal(withdrawn_image_is_endorsed))).

% impossible: old_copy_opens
fof(old_copy, axiom, (opens(confirmed, lax) => goal(old_copy_opens))).

% gap: unconfirmed_members_copy_opens
fof(unconfirmed, axiom, (opens(absent, lax) => goal(unconfirmed_members_copy_opens))).
