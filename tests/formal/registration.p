% A node registers, or a member joins (docs/internals/protocol.md, section 3).
%
% The operator lists any EK and AK in the manifest, except those of one TPM whose machine the key holders reject. The
% operator has also learned the TKs of earlier boots. A session stands for both nonces and the TLS exporter. TLS gives
% no other protection here: the operator reads and writes inside every connection.

include('operator.ax').
include('tpm.ax').

fof(listed_tpms, axiom, ![Number]: listed(pk(ek(tpm(Number))))).
fof(listed_software, axiom, listed(pk(own_key))).
fof(closed_epoch, axiom, has(sign(holders, endorsement(closed_epoch, pk(seed))))).
fof(earlier_epoch, axiom, has(sign(holders, endorsement(earlier_epoch, pk(own_key))))).

% The operator has the rejected TPM on a workbench, and extends its PCRs at will.
fof(rejected_tpm, axiom, ![Boot, Data]: has(sign(ak(rejected), quote(Boot, Data)))).

fof(earlier_boot, axiom, ![Tpm, Boot]: (
    knows(old_tk) & has(sign(ak(Tpm), quote(Boot, evidence(old_session, pk(old_tk))))))).

% --- The closed host (lib/protocol/registration/registration_attester.c) ---

% The host also appraises the member's quote. That is left out, because it accepts any AK that the manifest names.
%
% check: endorsed_coordinator prevents host_obeys_operator
% test: a_ca_with_another_key_is_refused
% test: a_challenge_over_a_key_that_is_not_endorsed_is_refused
% check: lowest_epoch prevents host_obeys_operator
% test: a_coordinator_of_an_older_epoch_than_seen_is_refused
fof(trust_coordinator, axiom, ![Epoch, Keys, Server]: (
    ( has(sign(holders, endorsement(Epoch, Keys)))
    & (same(Keys, pk(Server)) | without(endorsed_coordinator))
    & (same(Epoch, closed_epoch) | without(lowest_epoch)) )
    => trusted(Server))).

% Its MAC needs no rule, because tpm.ax lets anybody at the machine activate the credential.
fof(give_evidence, axiom, ![Server, Tpm, Boot, Tk, Session]: (
    ( trusted(Server)
    & (same(Boot, closed_node) | same(Boot, closed_member))
    & same(Tk, tk(Tpm, Boot))
    & same(Session, session(pk(Tk))) )
    => ( has(sign(ak(Tpm), quote(Boot, evidence(Session, pk(Tk)))))
       & has(sign(Tk, possession(Session))) ))).

% --- The coordinator (lib/protocol/registration/registration_verifier.c) ---

% check: listed_ek prevents seed_leaks
% test: an_ek_outside_the_manifest_is_refused
% check: ek_certificate prevents seed_leaks
% test: an_ek_certificate_of_another_ca_is_refused
% check: certified_ek prevents seed_leaks
% test: an_ek_certificate_of_another_ek_is_refused
% check: ak_attributes prevents seed_leaks
% test: an_unrestricted_ak_is_refused
fof(challenge, axiom, ![Client, Ek, AkKey, Attributes, Ca, Certified]: (
    ( (listed(Ek) | without(listed_ek))
    & has(sign(Ca, ek_certificate(Certified)))
    & (same(Ca, manufacturer) | without(ek_certificate))
    & (same(Certified, Ek) | without(certified_ek))
    & (same(Attributes, restricted) | without(ak_attributes)) )
    => ( challenged(session(Client), Ek, AkKey)
       & has(credential(Ek, ak_name(AkKey, Attributes), secret(session(Client), Ek, AkKey))) ))).

% check: activation prevents seed_leaks
% test: a_wrong_credential_secret_is_refused
% test: an_ak_of_another_tpm_cannot_activate
% check: activated_ak prevents seed_leaks
% test: a_quote_by_another_ak_is_refused
% check: quoted_session prevents seed_leaks
% test: a_quote_for_anything_else_is_refused
% check: quoted_tk prevents operator_has_host_profile
% test: a_quote_for_anything_else_is_refused
fof(appraise, axiom, ![Session, Ek, AkKey, Tk, Signer, Boot, QuotedSession, QuotedKey]: (
    ( challenged(Session, Ek, AkKey)
    & has(sign(Tk, possession(Session)))
    & has(sign(Signer, quote(Boot, evidence(QuotedSession, QuotedKey))))
    & (has(sign(secret(Session, Ek, AkKey), activated(Session))) | without(activation))
    & (same(AkKey, pk(Signer)) | without(activated_ak))
    & (same(QuotedSession, Session) | without(quoted_session))
    & (same(QuotedKey, pk(Tk)) | without(quoted_tk)) )
    => attested(Boot, pk(Tk)))).

% --- What the host gets (tcd/nodes/node_registration.c) ---

% check: member_pcrs prevents seed_leaks
% test: a_pcr_that_is_not_allowed_is_refused
% test: the old member gets the new seed only in a closed boot
fof(admit_member, axiom, ![Boot, To]: (
    (attested(Boot, To) & (allows(closed_only, Boot) | without(member_pcrs)))
    => has(seal(To, for_member, seed)))).

% An ordinary node registers too, but without the trait and the key of a volume.
%
% check: node_profile prevents operator_has_host_profile
% test: the closed nodes have the trait, and the ordinary one does not
% test: only a node with the host profile gets a volume's key, and not from an epoch below its lowest
fof(admit_node, axiom, ![Boot, To]: (
    (attested(Boot, To) & (same(Boot, closed_node) | without(node_profile)))
    => host_profile(To))).

% --- Goals ---

% possible: honest_run
fof(honest_run, axiom, (
    ( has(seal(pk(tk(tpm(first), closed_member)), for_member, seed))
    & host_profile(pk(tk(tpm(second), closed_node)))
    & attested(other_boot, pk(own_key)) )
    => goal(honest_run))).

% impossible: seed_leaks
fof(seed_leaks, axiom, (knows(seed) => goal(seed_leaks))).

% impossible: operator_has_host_profile
fof(false_profile, axiom, ![Tk]: ((host_profile(pk(Tk)) & knows(Tk)) => goal(operator_has_host_profile))).

% impossible: host_obeys_operator
fof(false_coordinator, axiom, ![Key]: ((trusted(Key) & knows(Key)) => goal(host_obeys_operator))).
