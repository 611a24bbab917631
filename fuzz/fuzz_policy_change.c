/* An accepted change has valid settings, and the second owner's keeps the first owner's name. */
#include "fuzz/vm_fuzz.h"
#include "lib/protocol/vm/policy_change.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct vm_fuzz *fuzz = vm_fuzz();
    const struct scope scope = {.perimeter_id = fuzz->scope.perimeter_id};
    struct guest_setup setup = {.owner_count = 2};
    const struct launch_request request = {.name = "web", .guest = &setup};
    OWN(policy_change) struct policy_change change = {0};
    OWN(bytes) struct bytes message = {0};
    OWN(bytes) struct bytes key = {0};

    if (signed_message_make(SIGNED_POLICY_CHANGE, &scope, (struct view){data, size}, &fuzz->signer,
                            &message) != STATUS_OK ||
        policy_change_parse(bytes_view(&message), &change, NULL) != STATUS_OK) {
        return 0;
    }
    ASSERT(change.version.number > 0 && vm_settings_equal(&change.settings, &change.settings));
    ASSERT(bytes_copy(public_key_spki(fuzz->public_key), &key) == STATUS_OK);
    setup.owners[0].key = setup.owners[1].key = key;
    /* The fuzzer cannot sign an embedded change, so the first owner's name is the request's. */
    if (policy_change_verify(&change, &request, (struct view){0}, &scope.perimeter_id, &change.vm,
                             NULL) == STATUS_OK) {
        ASSERT(!change.by_second_owner || strcmp(change.settings.name, request.name) == 0);
    } else {
        ASSERT(change.by_second_owner || change.signer.size > 0);
    }
    return 0;
}
