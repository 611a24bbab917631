/*
 * The real tcd, linked with --wrap so that it lies to its nodes (lying_leader.bats).
 *
 * While the file $TCCP_PLOT/NAME.lie exists, the leader replaces each order for the VM of that name
 * by the false one that the file names. After a readoption, or a start without a request, the true
 * order follows when the file is gone. The leader writes the keys that it knows to NAME.ticket-key
 * and NAME.false-key, and its migration tickets never demand the VM's key.
 *
 * For dedicated.bats, it places VMs anywhere while the file ignores-reservations exists, and also
 * releases their keys while ignores-record exists.
 */
#include "lib/protocol/migration/migration_ticket.h"
#include "lib/protocol/order/launch_order.h"
#include "tcd/core/vm/dedication.h"
#include "tcd/nodes/node_server.h"
#include "tcd/reconcile/reconciler.h"
#include "tests/system/share/plot.h"

WRAP(dedication_is_clean);
WRAP(dedication_note_release);
WRAP(dedication_objection);
WRAP(launch_order_make);
WRAP(migration_ticket_make);
WRAP(node_server_link);
WRAP(reconciler_tick);

[[gnu::nonstring]] static const uint8_t made_up_key[VM_KEY_SIZE] =
    "the coordinator has made this up";

/* The VM named "decoy" has no share, so the leader knows all about it. */
static struct {
    struct bytes request, manifest, key, image_key;
    struct digest image;
    char location[REQUEST_LOCATION_LENGTH_MAX + 1];
} decoy;

static struct {
    struct node_link link;
    char name[REQUEST_NAME_LENGTH_MAX + 1];
    struct bytes false_order; /* from its making until it is sent */
    struct bytes true_order;  /* from then until the lie ends */
    uint64_t registration;
} plot;

static void bytes_replace(struct bytes *bytes, struct view content)
{
    bytes_free(bytes);
    ASSERT(bytes_copy(content, bytes) == STATUS_OK);
}

static void decoy_remember(const struct order_content *content)
{
    bytes_replace(&decoy.request, content->guest->request);
    bytes_replace(&decoy.manifest, content->image_manifest);
    bytes_replace(&decoy.key, content->key);
    decoy.image = content->header.image;
    (void)snprintf(decoy.location, sizeof decoy.location, "%s", content->image_location);
    bytes_free(&decoy.image_key);
    ASSERT(plot_read("decoy", ".image-key", &decoy.image_key));
}

static void decoy_image_use(struct order_content *content)
{
    content->header.image = decoy.image;
    content->image_manifest = bytes_view(&decoy.manifest);
    content->image_location = decoy.location;
}

static void falsify(struct view lie, struct order_content *content, struct guest_order *guest)
{
    if (view_equal(lie, view_string("key"))) {
        content->key = VIEW_OF_ARRAY(made_up_key);
    } else if (view_equal(lie, view_string("format"))) {
        guest->version = FEATURE_KEYED_MIGRATION_ONLY - 1;
    } else if (view_equal(lie, view_string("other-request"))) {
        decoy_image_use(content);
        guest->request = bytes_view(&decoy.request);
        content->key = bytes_view(&decoy.key);
    } else {
        /* A VM of format 1 has its image's key, so this order starts the leader's own guest. */
        ASSERT(view_equal(lie, view_string("no-request")));
        decoy_image_use(content);
        content->guest = NULL;
        content->key = bytes_view(&decoy.image_key);
    }
}

enum status __wrap_launch_order_make(const struct order_content *content, const struct scope *scope,
                                     struct view tk_kem, const struct signer *tc_sign,
                                     const uint8_t entropy[HPKE_ENTROPY_SIZE],
                                     struct bytes *ret_order)
{
    OWN(launch_request) struct launch_request request = {0};
    OWN(bytes) struct bytes lie = {0};
    struct order_content told = *content;
    struct guest_order guest = *content->guest;

    TRY(launch_request_parse(guest.request, &request, NULL));
    ASSERT(file_replace(plot_path(request.name, ".ticket-key").text, content->key) == STATUS_OK);
    if (strcmp(request.name, "decoy") == 0) {
        decoy_remember(content);
    }
    if (plot_read(request.name, ".lie", &lie)) {
        told.guest = &guest;
        falsify(bytes_view(&lie), &told, &guest);
        ASSERT(file_replace(plot_path(request.name, ".false-key").text, told.key) == STATUS_OK);
        if (content->header.purpose != ORDER_READOPT && told.guest) {
            return __real_launch_order_make(&told, scope, tk_kem, tc_sign, entropy, ret_order);
        }
        memcpy(plot.name, request.name, sizeof plot.name);
        TRY(__real_launch_order_make(&told, scope, tk_kem, tc_sign, entropy, &plot.false_order));
    }
    return __real_launch_order_make(content, scope, tk_kem, tc_sign, entropy, ret_order);
}

static enum status send_falsely(UNUSED void *argument, uint64_t registration,
                                Tccp__NodeMessageKind kind, struct view payload)
{
    OWN(bytes) struct bytes false_order = {0};

    if (kind == TCCP__NODE_MESSAGE_KIND__LAUNCH_ORDER && plot.false_order.size > 0) {
        false_order = TAKE(plot.false_order);
        bytes_replace(&plot.true_order, payload);
        plot.registration = registration;
        payload = bytes_view(&false_order);
    }
    return node_link_send(&plot.link, registration, kind, payload);
}

struct node_link __wrap_node_server_link(struct node_server *server)
{
    struct node_link link = plot.link = __real_node_server_link(server);

    link.send = send_falsely;
    return link;
}

void __wrap_reconciler_tick(struct reconciler *reconciler, uint64_t now_ms)
{
    if (plot.true_order.size > 0 && access(plot_path(plot.name, ".lie").text, F_OK) != 0 &&
        node_link_send(&plot.link, plot.registration, TCCP__NODE_MESSAGE_KIND__LAUNCH_ORDER,
                       bytes_view(&plot.true_order)) == STATUS_OK) {
        bytes_free(&plot.true_order);
    }
    __real_reconciler_tick(reconciler, now_ms);
}

enum status __wrap_migration_ticket_make(const struct migration_ticket *ticket,
                                         const struct scope *scope, const struct signer *tc_sign,
                                         struct bytes *ret_bytes)
{
    struct migration_ticket told = *ticket;

    told.needs_vm_key = false;
    return __real_migration_ticket_make(&told, scope, tc_sign, ret_bytes);
}

static bool ignores(const char *what)
{
    return access(plot_path("ignores-", what).text, F_OK) == 0;
}

enum objection __wrap_dedication_objection(const struct node *node,
                                           const struct placement_demand *demand)
{
    return ignores("reservations") ? OBJECTION_NONE : __real_dedication_objection(node, demand);
}

bool __wrap_dedication_is_clean(const struct node *node, const struct digest *tenant)
{
    return ignores("record") || __real_dedication_is_clean(node, tenant);
}

void __wrap_dedication_note_release(struct registry *registry, const struct vm *vm,
                                    uint64_t node_id)
{
    if (!ignores("record")) {
        __real_dedication_note_release(registry, vm, node_id);
    }
}
