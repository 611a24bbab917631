% An owner asks for a VM's health with `vm attest` (docs/internals/health-protocol.md).
%
% The kernel of the VM `victim` was intact earlier, and is modified now. Everything else is healthy: its CPU share, a
% copy from an old generation, and the operator's own VM on the same node. The operator has another node, sends orders
% to any node, and asks the leader about any VM. nonce(Time, Value) is a nonce that did not exist before Time.

include('operator.ax').

fof(times, axiom, (exists_at(earlier, earlier) & exists_at(earlier, now) & exists_at(now, now))).

% truth(Time, Vm, Generation, Property, Result)
fof(truth, axiom, ![Time, Property]: (
      truth(earlier, victim, current, kernel, healthy)
    & truth(now, victim, current, kernel, unhealthy)
    & truth(Time, victim, current, cpu, healthy)
    & truth(Time, victim, old, Property, healthy)
    & truth(Time, own_vm, current, Property, healthy) )).
fof(own_vm, axiom, knows(health_key(own_vm))).

% --- The node (lib/protocol/health/health_message.c, lib/protocol/health/health_details.c) ---

% check: sealed_subjects prevents subjects_leak
% test: only_owners_learn_what_a_finding_is_about_or_where_the_kernel_lies
fof(measure, axiom, ![Time, Vm, Generation, Property, Result, Made, Value]: (
    (truth(Time, Vm, Generation, Property, Result) & exists_at(Made, Time))
    => ( has(sign(tk, measurement(Vm, Generation, nonce(Made, Value), Property, Result)))
       & has(encrypt(health_key(Vm), subjects(Vm)))
       & (without(sealed_subjects) => knows(subjects(Vm))) ))).

% --- The leader (tcd/reconcile/health/health_checks.c) ---

% check: owning_node prevents false_verdict
% test: a_certified_node_does_not_answer_for_the_vm_of_another
% check: measured_vm prevents false_verdict
% test: a_measurement_of_another_node_vm_nonce_generation_or_property_is_refused
% check: measured_generation prevents false_verdict
% test: a_copy_of_an_earlier_generation_does_not_answer_for_the_vm
% check: measured_nonce prevents false_verdict
% test: a_measurement_of_another_node_vm_nonce_generation_or_property_is_refused
% check: measured_property prevents false_verdict
% test: a_measurement_of_another_node_vm_nonce_generation_or_property_is_refused
fof(judge, axiom, ![Began, Vm, Property, Signer, ItsVm, Generation, Nonce, ItsProperty, Result]: (
    ( has(sign(Signer, measurement(ItsVm, Generation, Nonce, ItsProperty, Result)))
    & (same(Signer, tk) | without(owning_node))
    & (same(ItsVm, Vm) | without(measured_vm))
    & (same(Generation, current) | without(measured_generation))
    & (same(Nonce, nonce(Began, n3(Vm))) | without(measured_nonce))
    & (same(ItsProperty, Property) | without(measured_property)) )
    => verdict(Began, Vm, Property, Result))).

% check: began_after_request prevents false_verdict
% test: a_question_is_served_only_by_a_look_that_began_after_it
fof(report, axiom, ![Began, Vm, Property, Result, Made, Value]: (
    (verdict(Began, Vm, Property, Result) & (exists_at(Made, Began) | without(began_after_request)))
    => has(sign(seed, report(Vm, nonce(Made, Value), Property, Result))))).

% --- The owner (lib/protocol/health/health_report.c) ---

% check: report_signature prevents false_verdict
% test: a_report_that_is_forged_or_of_another_vm_request_or_property_is_refused
% check: reported_vm prevents false_verdict
% test: a_report_that_is_forged_or_of_another_vm_request_or_property_is_refused
% check: reported_nonce prevents false_verdict
% test: a_report_that_is_forged_or_of_another_vm_request_or_property_is_refused
% check: reported_property prevents false_verdict
% test: a_report_that_is_forged_or_of_another_vm_request_or_property_is_refused
fof(verify, axiom, ![Time, Signer, Vm, Nonce, Property, Result]: (
    ( has(sign(Signer, report(Vm, Nonce, Property, Result)))
    & (same(Signer, seed) | without(report_signature))
    & (same(Vm, victim) | without(reported_vm))
    & (same(Nonce, nonce(Time, n1)) | without(reported_nonce))
    & (same(Property, kernel) | without(reported_property)) )
    => believes(Time, Result))).

% --- Goals ---

% possible: honest_run
fof(honest_run, axiom, ((believes(earlier, healthy) & believes(now, unhealthy)) => goal(honest_run))).

% impossible: false_verdict
fof(false_verdict, axiom, (believes(now, healthy) => goal(false_verdict))).

% impossible: subjects_leak
fof(subjects_leak, axiom, (knows(subjects(victim)) => goal(subjects_leak))).
