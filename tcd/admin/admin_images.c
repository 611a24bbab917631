/* How a customer's image can get to the nodes (docs/operate/image-store.md). */
#include "lib/base/protobuf.h"
#include "lib/protocol/vm/launch_request.h"
#include "tcd/admin/admin_call.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/reconcile/image/image_search.h"
#include "tcd/reconcile/image/store_logins.h"

#include <stdio.h>

/* The image stays in the first owner's directory, who may no longer even see the VM. */
static uint32_t ceded_vms_count(const struct registry *registry, const struct digest *customer,
                                const struct digest *image)
{
    const struct vm *vm;
    size_t cursor = 0;
    uint32_t count = 0;

    while ((vm = registry_vm_next(registry, &cursor))) {
        count += vm->state != VM_DELETED && digest_equal(&vm->customer, customer) &&
                 digest_equal(&vm->image, image) && !vm_is_owned_by(vm, customer);
    }
    return count;
}

void admin_image_store_get(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    OWN(image_store) struct image_store store = {.url = ""}, of_nodes = {.url = ""};
    Tccp__ImageStore message;
    struct refusal refusal;
    struct digest image;

    if (store_logins_of_customer(&admin->store_logins, &call->session->key_id, &store, &refusal) !=
        STATUS_OK) {
        admin_refuse(call, &refusal);
        return;
    }
    (void)image_store_to_message(&store, &message);
    message.nodes_have_login =
        store_logins_of_nodes(&admin->store_logins, &of_nodes, NULL) == STATUS_OK &&
        *of_nodes.login;
    message.ca = protobuf_data(admin->image_store_ca);
    if (digest_of_view(protobuf_view(call->request->image_store_get->image), &image) == STATUS_OK) {
        message.ceded_vm_count =
            ceded_vms_count(admin_registry(admin), &call->session->key_id, &image);
    }
    admin_answer(call, &message.base);
}

static void on_searched(void *argument, enum status status, bool is_missing)
{
    Tccp__ImageSearchResult result = TCCP__IMAGE_SEARCH_RESULT__INIT;

    if (status != STATUS_OK) {
        admin_fail(argument, status);
        return;
    }
    result.is_missing = is_missing;
    admin_answer(argument, &result.base);
}

/* Only a file that is named like a blob can be asked about, as by a launch. */
void admin_image_search(struct admin_call *call)
{
    const Tccp__ImageSearch *request = call->request->image_search;
    char path[REQUEST_LOCATION_LENGTH_MAX + 1 + HEX_SIZE(SHA256_SIZE)];
    struct digest blob;

    if (request->directory[0] != '/' ||
        !protocol_text_good(request->directory, REQUEST_LOCATION_LENGTH_MAX) ||
        digest_of_view(protobuf_view(request->blob), &blob) != STATUS_OK) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "an absolute path and a digest are needed");
        return;
    }
    (void)snprintf(path, sizeof path, "%s/%s", request->directory, hex_digest(&blob).text);
    image_search_begin(call->session->admin->reconciler->images, path, on_searched, call);
}
