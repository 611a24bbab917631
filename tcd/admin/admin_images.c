/* How a customer's image can get to the nodes (docs/operate/image-store.md). */
#include "lib/base/protobuf.h"
#include "lib/protocol/vm/launch_request.h"
#include "tcd/admin/admin_call.h"
#include "tcd/core/disk/second_disks.h"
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

/* Anybody who knows the location can launch from it. A VM's administrators see that themselves. */
static uint32_t foreign_vms_count(const struct registry *registry, const struct image_store *store,
                                  const struct digest *customer, const struct digest *image)
{
    const struct object_path path = image_store_image_path(customer, image);
    const struct vm *vm;
    size_t cursor = 0;
    uint32_t count = 0;

    while ((vm = registry_vm_next(registry, &cursor))) {
        if (vm->state != VM_DELETED && digest_equal(&vm->image, image) &&
            !vm_is_owned_by(vm, customer)) {
            OWN(launch_request) struct launch_request request = {0};
            struct refusal refusal;

            count +=
                launch_request_parse(bytes_view(&vm->request), &request, &refusal) == STATUS_OK &&
                view_begins_with(
                    view_string(image_store_directory(store, request.image_location) ?: ""),
                    path.text);
        }
    }
    return count;
}

/* A disk's origin is sealed under its key, so the coordinator cannot tell which image it needs. */
static uint32_t ceded_disks_count(const struct registry *registry, const struct digest *customer)
{
    const struct disk *disk;
    size_t cursor = 0;
    uint32_t count = 0;

    while ((disk = registry_second_disk_next(registry, &cursor))) {
        count += disk->origin.size > 0 && !disk_is_owned_by(disk, customer) &&
                 (digest_equal(&disk->customer, customer) ||
                  former_owners_have(bytes_view(&disk->owners.former), customer));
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
        message.foreign_vm_count =
            foreign_vms_count(admin_registry(admin), &store, &call->session->key_id, &image);
        message.ceded_disk_count = ceded_disks_count(admin_registry(admin), &call->session->key_id);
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
