% What K_VM adds to a migration (MIGRATE-1 to MIGRATE-4 in docs/internals/protocol.md).
%
% The checks of migration.p have failed here: the operator has the tk_sign of both nodes, and so is the other end of any
% TLS connection. The operator has no K_VM, but signs the tickets of all VMs except `victim`, and the order
% for `readopted`.

include('operator.ax').

% vm(Name, Format, TicketNeedsVmKey, Key) is what an agent has from its launch order and from the ticket.
fof(vms, axiom, ![Needs]: (
      vm(victim, format_3, yes, k_vm(victim))
    & vm(newer, format_4, Needs, k_vm(newer))
    & vm(downgraded, format_3, Needs, k_vm(downgraded)) )).

% A restarted agent accepts the key and the format in the order that readopts the VM (nodeagent/vm/vms_orders.c).
fof(readopt, axiom, vm(readopted, format_1, yes, own_key)).

% --- The session key (lib/protocol/migration/migration_session.c) ---

% exports(Side, Value): the agents share one connection, and each also has one with the operator.
fof(connections, axiom, ![Side]: (
    exports(Side, between_agents) & exports(Side, with_operator(Side)) & knows(with_operator(Side)))).

% session(Side, Vm, Exported, Secret) is an agent's connection with its K_S.
% The operator can derive any key from known inputs. Only the keys that an agent uses are of interest.
fof(derive, axiom, ![Side, Vm, Exported, Key, Salt]: (
    (session(Side, Vm, Exported, k_s(Key, Salt)) & knows(Key) & knows(Salt)) => knows(k_s(Key, Salt)))).

% check: vm_key_in_secret prevents memory_leaks
% test: the_proofs_follow_from_the_vm_key_and_the_exporter_as_documented
% check: exporter_in_secret prevents log_leaks
% test: every_session_has_a_secret_of_its_own
fof(new_keying, axiom, ![Side, Vm, Format, Needs, Key, Exported]: (
    (vm(Vm, Format, Needs, Key) & exports(Side, Exported))
    => ( session(Side, Vm, Exported, k_s(Key, Exported))
       & (without(vm_key_in_secret) => session(Side, Vm, Exported, Exported))
       & (without(exporter_in_secret) => session(Side, Vm, Exported, Key)) ))).

% check: ticket_needs_key prevents memory_is_replaced
% test: a_ticket_that_needs_the_vm_key_rules_out_the_old_keying
% check: format_needs_key prevents memory_leaks
% test: a_format_above_3_needs_the_vm_key_whatever_the_ticket_says
fof(old_keying, axiom, ![Side, Vm, Format, Needs, Key, Exported]: (
    ( vm(Vm, Format, Needs, Key)
    & exports(Side, Exported)
    & (same(Needs, no) | without(ticket_needs_key))
    & (same(Format, format_1) | same(Format, format_3) | without(format_needs_key)) )
    => session(Side, Vm, Exported, Exported))).

% --- The proofs and the transfer (nodeagent/migration/migration_link.c) ---

fof(hello, axiom, ![Vm, Exported, Secret]: (session(source, Vm, Exported, Secret) => has(sign(Secret, proof(source))))).

% check: source_proof prevents operator_writes_log
% test: a_source_without_the_vm_key_gets_no_answer
fof(answer, axiom, ![Vm, Exported, Secret]: (
    (session(destination, Vm, Exported, Secret) & (has(sign(Secret, proof(source))) | without(source_proof)))
    => (accepted(Vm, Exported, Secret) & has(sign(Secret, proof(destination)))))).

% The console log travels in the agents' own connection, so only the proofs protect it.
%
% check: destination_proof prevents log_leaks
% test: a_destination_without_the_vm_key_can_neither_compute_nor_echo_a_proof
% check: proof_names_sender prevents log_leaks
% test: a_destination_without_the_vm_key_can_neither_compute_nor_echo_a_proof
fof(send, axiom, ![Vm, Exported, Secret, Sender]: (
    ( session(source, Vm, Exported, Secret)
    & (has(sign(Secret, proof(Sender))) | without(destination_proof))
    & (same(Sender, destination) | without(proof_names_sender)) )
    => (has(encrypt(Secret, memory(Vm))) & has(encrypt(Exported, console_log(Vm)))))).

fof(receive, axiom, ![Vm, Exported, Secret, Memory]: (
    (accepted(Vm, Exported, Secret) & has(encrypt(Secret, Memory))) => loaded(Vm, Memory))).

% --- Goals ---

% possible: honest_run
fof(honest_run, axiom, ((loaded(victim, memory(victim)) & loaded(newer, memory(newer))) => goal(honest_run))).

% impossible: memory_leaks
fof(memory_leaks, axiom, ((knows(memory(victim)) | knows(memory(newer))) => goal(memory_leaks))).

% impossible: memory_is_replaced
fof(memory_is_replaced, axiom, ((loaded(victim, own_key) | loaded(newer, own_key)) => goal(memory_is_replaced))).

% impossible: log_leaks
fof(log_leaks, axiom, (knows(console_log(victim)) => goal(log_leaks))).

% impossible: operator_writes_log
fof(log_written, axiom, ![Exported, Secret]: (
    (accepted(victim, Exported, Secret) & knows(Exported)) => goal(operator_writes_log))).

% gap: ticket_signer_chooses_old_keying
fof(downgraded, axiom, (knows(memory(downgraded)) => goal(ticket_signer_chooses_old_keying))).

% gap: order_signer_replaces_key_after_restart
fof(readopted, axiom, (knows(memory(readopted)) => goal(order_signer_replaces_key_after_restart))).
