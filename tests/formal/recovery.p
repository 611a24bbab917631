% The recovery of a closed epoch, from a backup or from one survivor (docs/internals/protocol.md, section 12).
%
% The operator has every backup and the seed of an open epoch, and gets any manifest signed, even one that allows other
% boots. The key holders know only from the backup that the members are closed. The seed stands for k of its shares.

include('operator.ax').
include('tpm.ax').

fof(manifests, axiom, ![Epoch, Ek, Ak, Policy]: has(sign(holders, manifest(Epoch, Ek, Ak, Policy)))).
fof(closed_epoch, axiom, has(sign(holders, endorsement(closed_epoch, pk(seed))))).
fof(open_epoch, axiom, has(sign(holders, endorsement(open_epoch, pk(own_key))))).

% --- The backup (lib/perimeter/cluster_backup.c, lib/perimeter/seed_shares.c) ---

% summary(Epoch, Keys, Writer, Policy) holds the facts that are also the context of each share.
fof(write_backup, axiom, ![Summary]: (
    same(Summary, summary(closed_epoch, pk(seed), closed, closed_only))
    => (has(sign(seed, backup(Summary, true_content))) & has(seal(pk(holders), dealt(Summary), seed))))).

% Both the member and the key holders do this. The content includes the time that the holders are shown.
%
% check: backup_signature prevents forged_backup_is_restored
% test: a_changed_byte_or_a_missing_end_is_refused_by_name
fof(verify_backup, axiom, ![Epoch, Seed, Writer, Policy, Backup, Content]: (
    ( same(Backup, backup(summary(Epoch, pk(Seed), Writer, Policy), Content))
    & has(sign(holders, endorsement(Epoch, pk(Seed))))
    & (has(sign(Seed, Backup)) | without(backup_signature)) )
    => verified(Backup))).

% --- An empty closed member asks (tcd/server/restore.c) ---

% It keeps its key when it is given another backup, and with that perhaps another manifest.
fof(ask, axiom, ![Tpm, Backup, Manifest]: (
    verified(Backup)
    => has(sign(ak(Tpm), quote(closed_member, restore(Backup, Manifest, pk(recipient(Tpm)))))))).

% --- `ete recover` (lib/perimeter/recovery.c, cli/perimeter/ete_backup.c) ---

% check: listed_ak prevents seed_leaks
% test: a_recovery_that_does_not_hold_is_refused
% check: pcrs prevents seed_leaks
% test: a_recovery_that_does_not_hold_is_refused
% check: quoted_draft prevents seed_leaks
% test: a_recovery_that_does_not_hold_is_refused
% check: ak_attributes prevents seed_leaks
% test: attestation_key_that_may_sign_anything_is_refused
fof(appraise, axiom, ![Manifest, Epoch, Ek, AkKey, Attributes, Policy, Signer, Boot, Quoted, Draft]: (
    ( same(Manifest, manifest(Epoch, Ek, ak_name(AkKey, Attributes), Policy))
    & has(sign(holders, Manifest))
    & has(sign(Signer, quote(Boot, Quoted)))
    & (same(AkKey, pk(Signer)) | without(listed_ak))
    & (allows(Policy, Boot) | without(pcrs))
    & (same(Quoted, Draft) | without(quoted_draft))
    & (same(Attributes, restricted) | without(ak_attributes)) )
    => appraised(Draft, Manifest))).

% check: share_context prevents seed_leaks
% test: a_share_does_not_open_in_another_summary
% check: same_manifest prevents seed_leaks
% test: no share is released under a manifest that allows other boots, even if it is signed
% check: same_policy prevents seed_leaks
% test: no share is released under a manifest that allows other boots, even if it is signed
% check: ek_certificate prevents seed_leaks
% test: shares of the seed go neither to an unlisted manufacturer nor to another TPM's AK
% check: share_lock prevents seed_leaks
% test: shares of the seed go neither to an unlisted manufacturer nor to another TPM's AK
fof(release, axiom, ![Order, Summary, Content, Quoted, To, Epoch, Keys, Writer, Saved, Ek, Ak, Policy, Context, Seed]: (
    ( same(Order, restore(backup(Summary, Content), Quoted, To))
    & same(Summary, summary(Epoch, Keys, Writer, Saved))
    & appraised(Order, manifest(Epoch, Ek, Ak, Policy))
    & verified(backup(Summary, Content))
    & has(seal(pk(holders), dealt(Context), Seed))
    & (same(Context, Summary) | without(share_context))
    & (same(Quoted, manifest(Epoch, Ek, Ak, Policy)) | without(same_manifest))
    & ( same(Writer, ordinary)
      | ( (same(Policy, Saved) | without(same_policy))
        & (has(sign(manufacturer, ek_certificate(Ek))) | without(ek_certificate)) ) ) )
    => ( has(sign(holders, Order))
       & has(locked(Ek, Ak, seal(To, released(Order), Seed)))
       & ((same(Writer, ordinary) | without(share_lock)) => has(seal(To, released(Order), Seed))) ))).

% --- The member stores the seed under the manifest in the order (tcd/server/restore.c) ---

fof(restore, axiom, ![Tpm, Order, Seed, Writer, Saved, Content, Ek, Ak, Policy]: (
    ( same(Order, restore(backup(summary(closed_epoch, pk(Seed), Writer, Saved), Content),
                          manifest(closed_epoch, Ek, Ak, Policy), pk(recipient(Tpm))))
    & has(sign(holders, Order))
    & has(seal(pk(recipient(Tpm)), released(Order), Seed)) )
    => (has(stored(Policy, Seed)) & restored(Seed, Content)))).

% --- One survivor continues alone (tcd/server/survivor.c, cli/perimeter/ete_recover.c) ---

% No seed moves. What matters is that the holders are shown the true age of the survivor's state.
fof(survivor_asks, axiom, ![Tpm]: has(sign(ak(Tpm), quote(closed_member, continue(true_age))))).

% check: order_lock prevents survivor_misstates_its_age
% test: only a genuine survivor can use an order to continue alone
fof(order_survivor, axiom, ![Age, Ek, Ak]: (
    ( appraised(continue(Age), manifest(closed_epoch, Ek, Ak, closed_only))
    & has(sign(manufacturer, ek_certificate(Ek))) )
    => ( has(locked(Ek, Ak, sign(holders, continue(Age))))
       & (without(order_lock) => has(sign(holders, continue(Age)))) ))).

% --- Goals ---

% possible: honest_run
fof(honest_run, axiom, (
    (restored(seed, true_content) & has(sign(holders, continue(true_age)))) => goal(honest_run))).

% impossible: seed_leaks
fof(seed_leaks, axiom, (knows(seed) => goal(seed_leaks))).

% impossible: forged_backup_is_restored
fof(forged_backup, axiom, ![Seed]: (restored(Seed, false_content) => goal(forged_backup_is_restored))).

% impossible: survivor_misstates_its_age
fof(false_age, axiom, (has(sign(holders, continue(false_age))) => goal(survivor_misstates_its_age))).
