% A VM's key goes from its customer to a node, and a proof comes back (docs/internals/protocol.md, section 4).
%
% The operator is a customer too, and has the TKs of an ordinary node and of a closed node that was revoked. The
% operator also writes the VM's record: its id, its request, its node and the copy of its policy. That is more than a
% closed member allows, so the checks at admission are left out. A policy is policy(Hosts, Zone).

include('operator.ax').

fof(nodes, axiom, (
      node(pk(tk(home)), closed, home, good)
    & node(pk(tk(abroad)), closed, abroad, good)
    & node(pk(own_key), ordinary, home, good)
    & node(pk(own_key), closed, home, revoked) )).
fof(accepts, axiom, ![Value]: (accepts(Value, Value) & accepts(any, Value))).

% --- The customer (lib/client/launch/launch.c) ---

% The protected VM is vm(pk(customer), nonce, image). A request names the image and the second owner.
fof(launch, axiom, (
      has(seal(pk(seed), ticket(image, nonce, pk(customer), policy(closed, home)), k_vm))
    & has(sign(customer, request(image, nobody))) )).

% The same customer has another VM, which may run anywhere, and signs any change for that one.
fof(launch_other, axiom, ![Policy]: (
      has(seal(pk(seed), ticket(image, other_nonce, pk(customer), policy(any, any)), other_k_vm))
    & has(sign(customer, change(vm(pk(customer), other_nonce, image), Policy))) )).

% The customer has been misled into signing a change that drops the host profile.
fof(misled, axiom, has(sign(customer, change(vm(pk(customer), nonce, image), policy(any, home))))).

% --- The leader (tcd/reconcile/key/key_release.c) ---

% check: ticket_image prevents key_serves_another_image
% test: a_ticket_does_not_open_with_a_swapped_manifest
fof(open_ticket, axiom, ![Image, SealedImage, Nonce, Customer, Policy, Key]: (
    ( has(seal(pk(seed), ticket(SealedImage, Nonce, Customer, Policy), Key))
    & (same(SealedImage, Image) | without(ticket_image)) )
    => (opened(Image, Nonce, Customer, Policy, Key) & governs(Policy, Image, Nonce, Key)))).

% check: change_signature prevents key_leaves_its_zone
% test: a_forged_change_is_refused
% check: change_owners prevents key_leaves_its_zone
% test: a_forged_request_cannot_add_an_owner_who_signs_changes
% check: change_vm prevents key_leaves_its_zone
% test: a_change_of_another_vm_or_perimeter_is_refused
% check: change_keeps_profile prevents vm_key_leaks
% test: the_host_profile_cannot_be_dropped
fof(change_policy, axiom, ![Image, Nonce, First, Second, Hosts, Zone, Key, Signer, Vm, NewHosts, NewZone]: (
    ( opened(Image, Nonce, pk(First), policy(Hosts, Zone), Key)
    & has(sign(Signer, change(Vm, policy(NewHosts, NewZone))))
    & (same(Signer, First) | same(pk(Signer), Second) | without(change_signature))
    & (has(sign(First, request(Image, Second))) | without(change_owners))
    & (same(Vm, vm(pk(First), Nonce, Image)) | without(change_vm))
    & (same(NewHosts, Hosts) | without(change_keeps_profile)) )
    => governs(policy(NewHosts, NewZone), Image, Nonce, Key))).

% The order's signature is left out, so the operator can send a node any order.
%
% check: owners_policy prevents vm_key_leaks
% test: a_node_that_only_the_states_copy_of_the_policy_allows_gets_no_key
% check: good_standing prevents vm_key_leaks
% test: a_node_that_was_revoked_meanwhile_gets_no_key
fof(release, axiom, ![Hosts, Zone, Image, Nonce, Key, To, Kind, Place, Standing, Vm]: (
    ( governs(policy(Hosts, Zone), Image, Nonce, Key)
    & node(To, Kind, Place, Standing)
    & ((accepts(Hosts, Kind) & accepts(Zone, Place)) | without(owners_policy))
    & (same(Standing, good) | without(good_standing)) )
    => has(seal(To, order(Vm, Image, Nonce), Key)))).

% --- A closed node (lib/protocol/order/launch_order.c) ---

% This is an order with a guest setup. One without it names no owners, and the node then makes no such check.
%
% check: order_image prevents key_serves_another_image
% test: an_order_with_another_manifest_is_refused
% test: the_sealed_key_is_bound_to_every_field_of_the_header
% check: signed_owners prevents operator_becomes_owner
% test: a_node_takes_no_owners_but_those_that_the_customer_signed
fof(start, axiom, ![Node, Vm, Ordered, Image, Nonce, Key, First, Second]: (
    ( has(seal(pk(tk(Node)), order(Vm, Ordered, Nonce), Key))
    & (same(Ordered, Image) | without(order_image))
    & ((same(Vm, vm(pk(First), Nonce, Image)) & has(sign(First, request(Image, Second)))) | without(signed_owners)) )
    => (runs(Vm, Image, Second, Key) & has(sign(Key, proof(Vm, Node)))))).

% --- The customer verifies the proof (lib/protocol/order/launch_report.c) ---

% The coordinator's report is left out, so this shows what the node's MAC proves by itself.
%
% check: proof_mac prevents false_proof
% test: a_proof_without_the_vms_key_is_refused
fof(verify, axiom, ![Key, Node]: (
    (has(sign(Key, proof(vm(pk(customer), nonce, image), Node))) & (same(Key, k_vm) | without(proof_mac)))
    => proven(Node))).

% --- Goals ---

% possible: honest_run
fof(honest_run, axiom, (
    (proven(home) & governs(policy(any, abroad), image, other_nonce, other_k_vm)) => goal(honest_run))).

% gap: key_without_host_profile_leaks
fof(other_key_leaks, axiom, (knows(other_k_vm) => goal(key_without_host_profile_leaks))).

% impossible: vm_key_leaks
fof(vm_key_leaks, axiom, (knows(k_vm) => goal(vm_key_leaks))).

% impossible: key_leaves_its_zone
fof(other_zone, axiom, ![Order]: (has(seal(pk(tk(abroad)), Order, k_vm)) => goal(key_leaves_its_zone))).

% impossible: key_serves_another_image
fof(other_image, axiom, ![Vm, Second]: (runs(Vm, own_image, Second, k_vm) => goal(key_serves_another_image))).

% impossible: operator_becomes_owner
fof(other_owner, axiom, (
    runs(vm(pk(customer), nonce, image), image, pk(own_key), k_vm) => goal(operator_becomes_owner))).

% impossible: false_proof
fof(false_proof, axiom, (proven(nowhere) => goal(false_proof))).
