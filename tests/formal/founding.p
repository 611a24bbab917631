% The founding of a closed epoch, its renewals, and a handover to it (docs/internals/protocol.md, sections 2 and 9).
%
% The operator drafts manifest(Ek, Ak, Policy), and so chooses the founder's keys. The operator also has keys that were
% retired before the founding, and the seed of an earlier, open epoch. pk(Seed) stands for tc_sign and tc_kem.

include('operator.ax').
include('tpm.ax').

fof(retired_keys, axiom, knows(retired)).
fof(open_epoch, axiom, ![Keys]: has(sign(holders, endorsement(open_epoch, Keys)))).

% --- `ete sign` (cli/perimeter/closed_review.c) ---

% check: member_images prevents vm_key_leaks
% test: members may boot nothing but member images of this perimeter and epoch
fof(sign_manifest, axiom, ![Ek, Ak, Policy]: (
    (same(Policy, closed_only) | without(member_images))
    => has(sign(holders, manifest(Ek, Ak, Policy))))).

% --- The founder (tcd/server/bootstrap.c, tcd/server/closed_member.c) ---

% It cannot tell that its bundle lacks a succession. It stores the seed under that bundle's policy, and later writes
% backups for that bundle's key holders.
fof(make_seed, axiom, ![Tpm, Root, Ek, Ak, Policy, Seed]: (
    ( (same(Root, holders) | same(Root, retired))
    & has(sign(Root, manifest(Ek, Ak, Policy)))
    & same(Seed, seed(Tpm, Root, Policy)) )
    => ( has(sign(ak(Tpm), quote(closed_member, founding(pk(Seed), documents(Root, manifest(Ek, Ak, Policy))))))
       & has(stored(Policy, Seed))
       & has(seal(pk(Root), backup, Seed)) ))).

% check: fresh_seed prevents vm_key_leaks
% test: a seed that was put into an empty member's directory is not quoted
% test: tcd restarts while its volume is mounted, and quotes its seed only with a challenge
fof(quote_stored_seed, axiom, ![Tpm, Seed, Documents]: (
    (without(fresh_seed) & has(stored(closed_only, Seed)))
    => has(sign(ak(Tpm), quote(closed_member, founding(pk(Seed), Documents)))))).

% --- `ete endorse` at the founding (lib/perimeter/endorsement_request.c, cli/perimeter/tpm_review.c) ---

% check: listed_ak prevents vm_key_leaks
% test: a_request_by_another_tpm_is_refused
% check: ak_attributes prevents vm_key_leaks
% test: attestation_key_that_may_sign_anything_is_refused
% check: pcrs prevents vm_key_leaks
% test: a_request_of_a_host_with_other_software_is_refused
% check: quoted_keys prevents vm_key_leaks
% test: a_request_whose_quote_speaks_of_something_else_is_refused
% check: quoted_documents prevents vm_key_leaks
% test: a founding is bound to the manifest and the key holders in the founder's bundle
% check: ek_certificate prevents vm_key_leaks
% test: a founder from an unlisted manufacturer is refused, also with another TPM's certificate
fof(appraise_founder, axiom, ![Ek, Ak, AkKey, Attributes, Policy, Signer, Boot, Quoted, Documents, Keys]: (
    ( has(sign(holders, manifest(Ek, Ak, Policy)))
    & same(Ak, ak_name(AkKey, Attributes))
    & has(sign(Signer, quote(Boot, founding(Quoted, Documents))))
    & (same(AkKey, pk(Signer)) | without(listed_ak))
    & (same(Attributes, restricted) | without(ak_attributes))
    & (allows(Policy, Boot) | without(pcrs))
    & (same(Quoted, Keys) | without(quoted_keys))
    & (same(Documents, documents(holders, manifest(Ek, Ak, Policy))) | without(quoted_documents))
    & (has(sign(manufacturer, ek_certificate(Ek))) | without(ek_certificate)) )
    => in_ledger(Keys, Ek, Ak))).

% A false founder gets this far, so it has the statement on closed members. Only the endorsement is locked.
%
% check: lock prevents vm_key_leaks
% test: a founder with one TPM's EK and another's AK gets no endorsement that it can use
% test: a handover goes neither to an unlisted manufacturer nor to another TPM's AK
fof(endorse, axiom, ![Keys, Ek, Ak]: (
    in_ledger(Keys, Ek, Ak)
    => ( has(sign(holders, closed_members(closed_epoch, Keys)))
       & has(locked(Ek, Ak, sign(holders, endorsement(closed_epoch, Keys))))
       & (without(lock) => has(sign(holders, endorsement(closed_epoch, Keys)))) ))).

% --- A member starts from its drive (tcd/server/startup.c), and asks for a renewal ---

% check: endorsed_seed prevents member_runs_with_known_seed
% test: another seed beside the real documents unlocks nothing
% check: lowest_epoch prevents member_runs_with_known_seed
% test: an epoch below epoch-min unlocks nothing, whichever bundle is configured
fof(start, axiom, ![Seed, Epoch, Keys]: (
    ( has(stored(closed_only, Seed))
    & has(sign(holders, endorsement(Epoch, Keys)))
    & (same(Keys, pk(Seed)) | without(endorsed_seed))
    & (same(Epoch, closed_epoch) | without(lowest_epoch)) )
    => runs(Seed))).

fof(ask_renewal, axiom, ![Tpm, Seed, Challenge]: (
    runs(Seed)
    => ( has(sign(ak(Tpm), quote(closed_member, renewal(pk(Seed), Challenge))))
       & has(sign(Seed, renewal_quote(pk(ak(Tpm)), Challenge))) ))).

% --- `ete endorse` at a renewal (cli/perimeter/tpm_review.c) ---

% The answer is not locked, and a later manifest may list any AK.
%
% check: last_endorsement prevents vm_key_leaks
% test: such a founder gets no renewal either, even from a holder who joins later
% check: last_endorsement_keys prevents vm_key_leaks
% test: a genuine founder opens its locks, also after a restart
% check: last_endorsement_signers prevents vm_key_leaks
% test: keys that were retired before the founding cannot vouch for it
% check: seed_signature prevents software_tpm_renews
% test: a renewal is signed only for a quote by a member that has the seed
fof(renew, axiom, ![Seed, Ek, Ak, Signer, Challenge, Root, Keys]: (
    ( in_ledger(pk(Seed), Ek, Ak)
    & has(sign(Signer, quote(closed_member, renewal(pk(Seed), Challenge))))
    & (has(sign(Root, endorsement(closed_epoch, Keys))) | without(last_endorsement))
    & (same(Keys, pk(Seed)) | without(last_endorsement_keys))
    & (same(Root, holders) | (same(Root, retired) & without(last_endorsement_signers)))
    & (has(sign(Seed, renewal_quote(pk(Signer), Challenge))) | without(seed_signature)) )
    => (has(sign(holders, endorsement(closed_epoch, pk(Seed)))) & renewed_by(Signer)))).

% --- Those who rely on the epoch (lib/perimeter/closed_members.c) ---

% check: client_statement prevents vm_key_leaks
% test: without a complete statement, the client seals and sends nothing
% check: statement_epoch prevents vm_key_leaks
% test: a_statement_on_closed_members_holds_only_for_its_own_bundle
fof(seal_ticket, axiom, ![Epoch, Stated, Keys]: (
    ( has(sign(holders, endorsement(Epoch, Keys)))
    & (has(sign(holders, closed_members(Stated, Keys))) | without(client_statement))
    & (same(Stated, Epoch) | without(statement_epoch)) )
    => has(seal(Keys, ticket, k_vm)))).

% The leader of a former closed epoch gives its seed to a successor (tcd/server/handover.c).
%
% check: handover_statement prevents former_seed_leaks
% test: a closed epoch's seed goes only to a closed epoch, and never changes in place
fof(hand_over, axiom, ![Epoch, Keys]: (
    ( has(sign(holders, endorsement(Epoch, Keys)))
    & (has(sign(holders, closed_members(Epoch, Keys))) | without(handover_statement)) )
    => has(seal(Keys, handover, former_seed)))).

% --- Goals ---

% possible: honest_run
fof(honest_run, axiom, ![Seed]: (
    ( same(Seed, seed(tpm1, holders, closed_only))
    & runs(Seed)
    & renewed_by(ak(tpm1))
    & has(seal(pk(Seed), ticket, k_vm))
    & has(seal(pk(Seed), handover, former_seed)) )
    => goal(honest_run))).

% impossible: vm_key_leaks
fof(vm_key_leaks, axiom, (knows(k_vm) => goal(vm_key_leaks))).

% impossible: former_seed_leaks
fof(former_seed_leaks, axiom, (knows(former_seed) => goal(former_seed_leaks))).

% impossible: member_runs_with_known_seed
fof(known_seed, axiom, ![Seed]: ((runs(Seed) & knows(Seed)) => goal(member_runs_with_known_seed))).

% impossible: software_tpm_renews
fof(software_tpm_renews, axiom, ![Key]: ((renewed_by(Key) & knows(Key)) => goal(software_tpm_renews))).
