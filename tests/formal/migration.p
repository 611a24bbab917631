% A running VM moves between two closed nodes (docs/internals/protocol.md, section 5).
%
% Nothing here relies on K_VM. The operator has a registered node, moves a VM of their own at will, and has learned the
% TK in an old ticket of the VM `victim`. key_release.p covers the choice of the destination.

include('operator.ax').

% --- The coordinator signs ticket(Vm, Generation, Source, Destination) ---

fof(tickets, axiom, ![From, To]: (
      has(sign(seed, ticket(victim, current, pk(tk(source)), pk(tk(destination)))))
    & has(sign(seed, ticket(victim, old, pk(tk(source)), pk(own_key))))
    & has(sign(seed, ticket(own_vm, current, From, To))) )).

% later_epoch.p shows that the node obeys no coordinator whose seed the operator has.
fof(coordinators, axiom, obeys(victim, seed)).

% --- Each agent (lib/protocol/migration/migration_ticket.c) ---

% check: ticket_signature prevents memory_leaks
% test: a_ticket_of_another_perimeter_epoch_or_signer_is_refused
% check: ticket_vm prevents memory_leaks
% test: a_ticket_for_another_vm_migration_or_generation_is_refused
% check: ticket_generation prevents memory_leaks
% test: a_ticket_for_another_vm_migration_or_generation_is_refused
fof(accept_ticket, axiom, ![Vm, Coordinator, Signer, ItsVm, Generation, From, To]: (
    ( obeys(Vm, Coordinator)
    & has(sign(Signer, ticket(ItsVm, Generation, From, To)))
    & (same(Signer, Coordinator) | without(ticket_signature))
    & (same(ItsVm, Vm) | without(ticket_vm))
    & (same(Generation, current) | without(ticket_generation)) )
    => moves(Vm, From, To))).

% --- The session and QEMU's channel (nodeagent/migration/migration_link.c) ---

% tls(Client, Server, Vm, Secret) is a mutually authenticated connection, and what it exports for the VM's ticket. Only
% its two ends know that secret.
fof(honest_tls, axiom, ![Vm]: tls(pk(tk(source)), pk(tk(destination)), Vm, exported(Vm))).
fof(own_tls, axiom, ![Key, Peer, Vm]: (
    knows(Key) => (tls(pk(Key), Peer, Vm, own_key) & tls(Peer, pk(Key), Vm, own_key)))).

% The channel's token is public, so the operator can take the channel over. Only its PSK protects it.
%
% check: destination_certificate prevents memory_leaks
% test: who_is_not_the_tickets_destination_is_told_nothing
% check: channel_psk prevents memory_leaks
% test: a_destination_with_another_key_gets_nothing_and_the_source_goes_on
fof(send, axiom, ![Vm, To, Peer, Secret, Psk]: (
    ( moves(Vm, pk(tk(source)), To)
    & tls(pk(tk(source)), Peer, Vm, Secret)
    & (same(Peer, To) | without(destination_certificate))
    & (same(Psk, Secret) | without(channel_psk)) )
    => has(encrypt(Psk, memory(Vm))))).

% check: source_certificate prevents memory_is_replaced
% test: who_is_not_the_tickets_source_is_shut_out
% test: the_source_of_one_migration_is_not_that_of_another
fof(receive, axiom, ![Vm, From, Peer, Secret, Memory]: (
    ( moves(Vm, From, pk(tk(destination)))
    & tls(Peer, pk(tk(destination)), Vm, Secret)
    & (same(Peer, From) | without(source_certificate))
    & has(encrypt(Secret, Memory)) )
    => loaded(Vm, Memory))).

% --- Goals ---

% possible: honest_run
fof(honest_run, axiom, (loaded(victim, memory(victim)) => goal(honest_run))).

% impossible: memory_leaks
fof(memory_leaks, axiom, (knows(memory(victim)) => goal(memory_leaks))).

% impossible: memory_is_replaced
fof(memory_is_replaced, axiom, ![Memory]: ((loaded(victim, Memory) & knows(Memory)) => goal(memory_is_replaced))).
