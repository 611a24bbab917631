% A closed node with an open volume meets the coordinator of a later epoch (CLOSED-18 and CLOSED-19 in
% docs/internals/protocol.md).
%
% The key holders have endorsed two later seeds: a closed successor's, and an open epoch's, which the operator has.
% Each TK serves one attempt to register, so tk(Seed) is the one that the node shows to that coordinator.

include('operator.ax').

fof(epochs, axiom, (endorsed(seed) & endorsed(successor) & endorsed(own_key) & closed(successor))).
fof(first_seed, axiom, holds(seed, seed)).

% --- The coordinator (tcd/server/handover.c, tcd/nodes/node_registration.c) ---

% check: handover_statement prevents operator_commands_node
% test: a closed epoch's seed goes only to a closed epoch, and never changes in place
fof(hand_over, axiom, ![Next]: (
    (endorsed(Next) & (closed(Next) | without(handover_statement))) => holds(Next, seed))).

% The last seed in the list signs the state that the successor continues. The operator can append the open epoch's.
%
% check: bound_list prevents operator_commands_node
% test: a_closed_epochs_seed_cannot_come_with_the_state_of_a_skipped_epoch
fof(take_over, axiom, ![Next, Last]: (
    (holds(Next, seed) & endorsed(Last) & (same(Last, seed) | without(bound_list))) => has_state_by(Next, Last))).
fof(follow_state, axiom, ![Next, Last]: ((obeys(Next) & has_state_by(Next, Last)) => obeys(Last))).

% check: host_profile prevents operator_commands_node
% test: only a node with the host profile gets a volume's key, and not from an epoch below its lowest
fof(send_keys, axiom, ![Coordinator, Seed]: (
    holds(Coordinator, Seed)
    => ( has(seal(pk(tk(Coordinator)), volume, label_key(Seed)))
       & (without(host_profile) => has(seal(pk(own_key), volume, label_key(Seed)))) ))).

% --- The agent (nodeagent/registration/) ---

% check: pin_required prevents operator_commands_node
% test: the agent of a closed node does not start without its pin
fof(start, axiom, ![Key]: ((same(Key, label_key(seed)) | without(pin_required)) => pinned(Key))).

% check: volume_key prevents operator_commands_node
% test: a closed node refuses a later open epoch, also after a restart that loses its state directory
% test: an_invented_key_for_the_volumes_epoch_is_refused
fof(register, axiom, ![Coordinator, Key]: (
    ( endorsed(Coordinator)
    & has(seal(pk(tk(Coordinator)), volume, Key))
    & (pinned(Key) | without(volume_key)) )
    => registered(Coordinator))).

% check: same_seed prevents operator_commands_node
% test: a_registration_is_not_resumed_under_another_seed
fof(reconnect, axiom, ![Coordinator, Peer]: (
    (registered(Coordinator) & endorsed(Peer) & (same(Peer, Coordinator) | without(same_seed))) => obeys(Peer))).

% A node that is booting has no pin yet, and the operator writes its drive.
fof(unlock, axiom, ![Coordinator, Key, VolumeKey]: (
    (endorsed(Coordinator) & has(seal(pk(tk(Coordinator)), volume, Key)) & has(encrypt(Key, VolumeKey)))
    => mounts(VolumeKey))).

% --- Goals ---

% possible: honest_run
fof(honest_run, axiom, ((obeys(seed) & obeys(successor)) => goal(honest_run))).

% impossible: operator_commands_node
fof(commands, axiom, ![Seed]: ((obeys(Seed) & knows(Seed)) => goal(operator_commands_node))).

% gap: booting_node_mounts_operators_volume
fof(hostile_volume, axiom, ![Key]: ((mounts(Key) & knows(Key)) => goal(booting_node_mounts_operators_volume))).
