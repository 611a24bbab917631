#include "cli/inventory/allowance.h"

#include "cli/inventory/hardware_needs.h"
#include "cli/inventory/inventory_text.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct derivation {
    const struct inventory *inventory;
    const struct allowance_request *request;
    struct allowance_objection *objection;
    struct allowance result;
    /* The images that may serve this manifest's epoch, and the firmware that may start them. */
    size_t candidate_count;
    struct closed_image *candidates;
    struct closed_firmware firmware;
};

void allowance_free(struct allowance *allowance)
{
    free(allowance->roles);
    free(allowance->images);
    *allowance = (struct allowance){0};
}

static void derivation_free(struct derivation *derivation)
{
    allowance_free(&derivation->result);
    free(derivation->candidates);
    closed_firmware_free(&derivation->firmware);
}

bool allowance_has_image(const struct allowance *allowance, const struct digest *digest)
{
    for (size_t i = 0; i < allowance->image_count; i++) {
        if (digest_equal(&allowance->images[i].digest, digest)) {
            return true;
        }
    }
    return false;
}

/* The manifest itself lists TPMs, CAs and member images, so no unexplained policy can hide one. */
bool allowance_excludes(const struct allowance *allowance, const Tccp__Inventory *inventory,
                        size_t index)
{
    const Tccp__InventoryEntry *entry = inventory->entries[index];
    const bool is_listed = entry->kind == INVENTORY_KIND(TPM) ||
                           entry->kind == INVENTORY_KIND(CA) ||
                           (entry->kind == INVENTORY_KIND(IMAGE) &&
                            inventory_image(entry).identity.role == IMAGE_MEMBER);

    return allowance->roles[index] == 0 && (is_listed || !allowance->is_partial);
}

/* A lenient derivation goes on after a policy that it cannot explain. */
static enum status tolerated(struct derivation *derivation, enum status status)
{
    if (status == STATUS_REFUSED && derivation->request->is_lenient) {
        derivation->result.is_partial = true;
        return STATUS_OK;
    }
    return status;
}

/* --- entries --- */

static size_t need_index(const struct inventory *inventory, const struct hardware_need *need)
{
    const Tccp__Inventory *message = inventory->message;
    size_t found = message->n_entries;

    if (!need->is_events) {
        return inventory_index(inventory, need->kind, need->value);
    }
    /* Servers that start PCR 0 differently can have the same events. One that is in use goes first,
     * so that the same set always needs the same entry. */
    for (size_t i = 0; i < message->n_entries; i++) {
        const Tccp__InventoryEntry *entry = message->entries[i];

        if (entry->kind == need->kind && view_equal(protobuf_view(entry->events), need->value) &&
            (found == message->n_entries || (entry->roles & need->roles) ||
             message->entries[found]->withdrawn_in != 0)) {
            found = i;
        }
    }
    return found;
}

static enum status need_satisfy(void *context, const struct hardware_need *need)
{
    struct derivation *derivation = context;
    const struct allowance_request *request = derivation->request;
    struct allowance_objection *objection = derivation->objection;
    const size_t index = need_index(derivation->inventory, need);
    const Tccp__InventoryEntry *entry;

    objection->kind = need->kind;
    if (index == derivation->inventory->message->n_entries) {
        if (request->is_lenient) {
            return STATUS_OK;
        }
        objection->cause = OBJECTION_UNKNOWN;
        return refuse(&objection->refusal, REFUSAL_NOT_CLOSED,
                      "%s has the %s %s, which is not in your inventory", need->user,
                      inventory_kind_text(need->kind),
                      inventory_value_text(need->kind, need->value, false).text);
    }
    entry = derivation->inventory->message->entries[index];
    if (entry->withdrawn_in != 0 && !request->is_lenient &&
        !(request->is_signed && request->manifest->version < entry->withdrawn_in)) {
        objection->cause = OBJECTION_WITHDRAWN;
        objection->withdrawn = entry;
        return refuse(&objection->refusal, REFUSAL_NOT_CLOSED,
                      "it allows the %s, which is withdrawn from version %" PRIu64 " on",
                      inventory_entry_text(entry).text, entry->withdrawn_in);
    }
    derivation->result.roles[index] |= (uint8_t)need->roles;
    return STATUS_OK;
}

/* --- images --- */

enum status allowance_check_image(const struct allowance_request *request,
                                  const struct image_identity *identity,
                                  struct refusal *ret_refusal)
{
    const struct manifest *manifest = request->manifest;
    const bool is_node = identity->role == IMAGE_NODE;

    if (!digest_equal(&identity->perimeter_id, &manifest->perimeter_id)) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED, "it was built for another perimeter");
    }
    /* Whoever has an older seed could hand such a host a file system of their own. Only a node's
     * volume has to outlive a rotation, and only if it comes from a closed epoch. */
    if (identity->epoch_min > manifest->epoch ||
        identity->epoch_min < (is_node ? request->first_closed_epoch : manifest->epoch)) {
        return refuse(
            ret_refusal, REFUSAL_NOT_CLOSED,
            "it was built for epoch %" PRIu64 ", and the manifest has epoch %" PRIu64 "%s",
            identity->epoch_min, manifest->epoch,
            is_node && identity->epoch_min < manifest->epoch
                ? "; if no epoch since then was open, add --closed-since, because a later image "
                  "refuses the nodes' volumes"
                : "");
    }
    return STATUS_OK;
}

static bool is_candidate(const struct derivation *derivation, const Tccp__InventoryEntry *entry,
                         const struct closed_image *image)
{
    const struct manifest *last = derivation->inventory->manifest;
    const struct manifest *manifest = derivation->request->manifest;

    /* The holder may have vouched for an image's epoch when it was first allowed in this one. */
    if (entry->roles != 0 && last && last->epoch == manifest->epoch &&
        digest_equal(&last->perimeter_id, &manifest->perimeter_id)) {
        return true;
    }
    return allowance_check_image(derivation->request, &image->identity, NULL) == STATUS_OK;
}

static enum status derivation_begin(struct derivation *derivation)
{
    const Tccp__Inventory *message = derivation->inventory->message;
    size_t image_count = 0;

    for (size_t i = 0; i < message->n_entries; i++) {
        image_count += message->entries[i]->kind == INVENTORY_KIND(IMAGE);
    }
    derivation->result.roles = calloc(message->n_entries + 1, 1);
    derivation->result.images = calloc(image_count + 1, sizeof(struct closed_image));
    derivation->candidates = calloc(image_count + 1, sizeof(struct closed_image));
    if (!derivation->result.roles || !derivation->result.images || !derivation->candidates) {
        return STATUS_NO_MEMORY;
    }
    for (size_t i = 0; i < message->n_entries; i++) {
        const Tccp__InventoryEntry *entry = message->entries[i];
        struct closed_image *image = &derivation->candidates[derivation->candidate_count];
        struct digest application;

        if (entry->kind == INVENTORY_KIND(IMAGE)) {
            *image = inventory_image(entry);
            derivation->candidate_count += is_candidate(derivation, entry, image);
        } else if (entry->kind == INVENTORY_KIND(APPLICATION)) {
            TRY(digest_of_view(protobuf_view(entry->value), &application));
            TRY(digest_set_add(&derivation->firmware.approved, &application));
        }
    }
    for (size_t i = 0; i < message->n_event_logs; i++) {
        struct boot_path path;

        TRY(boot_path_read(protobuf_view(message->event_logs[i]), &path,
                           &derivation->objection->refusal));
        TRY(closed_firmware_add(&derivation->firmware, &path, &derivation->objection->refusal));
    }
    return STATUS_OK;
}

static enum status image_allow(struct derivation *derivation, const struct closed_image *image)
{
    const struct image_identity *identity = &image->identity;
    char user[sizeof identity->version + 32];
    struct hardware_need need = {.kind = INVENTORY_KIND(IMAGE),
                                 .value = digest_view(&image->digest),
                                 .roles = 1U << identity->role,
                                 .user = user};

    (void)snprintf(user, sizeof user, "the %s image %s", image_role_name(identity->role),
                   identity->version);
    TRY(need_satisfy(derivation, &need));
    need.kind = INVENTORY_KIND(DEVIATION);
    for (size_t i = 0; i < identity->deviation_count; i++) {
        need.value = view_string(identity->deviations[i]);
        TRY(need_satisfy(derivation, &need));
    }
    if (!allowance_has_image(&derivation->result, &image->digest)) {
        derivation->result.images[derivation->result.image_count++] = *image;
    }
    return STATUS_OK;
}

/* --- policies --- */

/* `set` is NULL for the members. */
static enum status hosts_check(const struct derivation *derivation,
                               const struct closed_hosts *hosts, const struct reference_set *set,
                               struct refusal *ret_refusal)
{
    const struct pcr_policy *members = &derivation->request->manifest->member_policy->pcrs;

    return set ? closed_hosts_check_set(hosts, set, ret_refusal)
               : closed_hosts_check_members(hosts, members, ret_refusal);
}

static bool is_explained_without(const struct derivation *derivation, struct closed_hosts hosts,
                                 const struct reference_set *set, size_t application)
{
    const struct digest_set *all = &derivation->firmware.approved;
    struct closed_firmware without = derivation->firmware;
    enum status status = STATUS_OK;

    without.approved = (struct digest_set){0};
    for (size_t i = 0; i < all->count && status == STATUS_OK; i++) {
        if (i != application) {
            status = digest_set_add(&without.approved, &all->digests[i]);
        }
    }
    if (status == STATUS_OK) {
        hosts.firmware = &without;
        status = hosts_check(derivation, &hosts, set, NULL);
    }
    digest_set_free(&without.approved);
    return status == STATUS_OK;
}

/* A policy allows an application if it cannot be explained without it. */
static enum status applications_allow(struct derivation *derivation, struct closed_hosts hosts,
                                      const struct reference_set *set)
{
    const struct digest_set *all = &derivation->firmware.approved;

    for (size_t i = 0; i < all->count; i++) {
        const struct hardware_need need = {.kind = INVENTORY_KIND(APPLICATION),
                                           .value = digest_view(&all->digests[i]),
                                           .roles = 1U << (set ? IMAGE_NODE : IMAGE_MEMBER),
                                           .user = "a policy"};

        if (!is_explained_without(derivation, hosts, set, i)) {
            TRY(need_satisfy(derivation, &need));
        }
    }
    return STATUS_OK;
}

static bool members_name_image(const struct pcr_policy *policy, const struct closed_image *image)
{
    return image->identity.role == IMAGE_MEMBER && policy->listed >> 11 & 1 &&
           pcr_policy_check_pcr(policy, 11, &image->pcrs, NULL) == STATUS_OK;
}

bool allowance_names_member_image(const struct inventory *inventory,
                                  const struct manifest *manifest)
{
    for (size_t i = 0; i < inventory->message->n_entries; i++) {
        const Tccp__InventoryEntry *entry = inventory->message->entries[i];

        if (entry->kind == INVENTORY_KIND(IMAGE)) {
            const struct closed_image image = inventory_image(entry);

            if (members_name_image(&manifest->member_policy->pcrs, &image) &&
                image.identity.epoch_min == manifest->epoch) {
                return true;
            }
        }
    }
    return false;
}

static bool members_may_boot(const struct derivation *derivation, const struct closed_image *image)
{
    const struct pcr_policy *policy = &derivation->request->manifest->member_policy->pcrs;

    if (!members_name_image(policy, image) ||
        pcr_policy_check_pcr(policy, 9, &image->pcrs, NULL) != STATUS_OK) {
        return false;
    }
    /* An application that is not approved leads to a refusal later, which then names it. */
    for (size_t i = 0; i < policy->allowed[PCR_BOOT_PATH].count; i++) {
        if (closed_firmware_check_value(&derivation->firmware, &image->digest,
                                        &policy->allowed[PCR_BOOT_PATH].values[i],
                                        NULL) != STATUS_NOT_FOUND) {
            return true;
        }
    }
    return false;
}

/* Only images that can boot may explain the policy. Otherwise it could allow the value of PCR 4 of
 * a withdrawn image, which could then extend the other PCRs as it likes. */
static enum status members_allow(struct derivation *derivation)
{
    struct allowance *result = &derivation->result;
    struct closed_hosts hosts = {result->images, 0, &derivation->firmware};

    for (size_t i = 0; i < derivation->candidate_count; i++) {
        if (members_may_boot(derivation, &derivation->candidates[i])) {
            /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): derivation_free() frees the arrays. */
            TRY(image_allow(derivation, &derivation->candidates[i]));
        }
    }
    hosts.image_count = result->image_count;
    TRY(hosts_check(derivation, &hosts, NULL, &derivation->objection->refusal));
    return applications_allow(derivation, hosts, NULL);
}

static enum status set_allow(struct derivation *derivation, const struct reference_set *set)
{
    struct closed_hosts hosts = {derivation->candidates, derivation->candidate_count,
                                 &derivation->firmware};

    TRY(hosts_check(derivation, &hosts, set, &derivation->objection->refusal));
    for (size_t i = 0; i < derivation->candidate_count; i++) {
        hosts = (struct closed_hosts){&derivation->candidates[i], 1, &derivation->firmware};
        if (hosts_check(derivation, &hosts, set, NULL) == STATUS_OK) {
            TRY(image_allow(derivation, hosts.images));
            TRY(applications_allow(derivation, hosts, set));
        }
    }
    return STATUS_OK;
}

static enum status set_open(const struct inventory *inventory, const struct digest *digest,
                            struct reference_set **ret_set, struct allowance_objection *objection)
{
    const struct view bytes = inventory_set(inventory, digest);

    if (bytes.size == 0) {
        objection->cause = OBJECTION_NO_SET;
        return refuse(&objection->refusal, REFUSAL_NOT_CLOSED,
                      "this key has not checked the reference set %s", hex_digest(digest).text);
    }
    return reference_set_open(bytes, ret_set, &objection->refusal);
}

/* A staged set is left out, because it is only reported on, and admits no host. */
static enum status policy_allow(struct derivation *derivation, const struct manifest_policy *policy)
{
    const struct hardware_visitor visitor = {need_satisfy, derivation};
    const struct manifest *manifest = derivation->request->manifest;
    size_t closed_count = 0, ordinary_count = 0;

    for (size_t i = 0; i < policy->reference_count; i++) {
        OWN(reference_set) struct reference_set *set = NULL;

        if (policy->references[i].staged) {
            continue;
        }
        TRY(tolerated(derivation, set_open(derivation->inventory, &policy->references[i].digest,
                                           &set, derivation->objection)));
        if (!set) {
            continue;
        }
        if (digest_is_zero(&set->host_profile)) {
            ordinary_count++;
            continue;
        }
        closed_count++;
        TRY(tolerated(derivation, set_allow(derivation, set)));
        TRY(tolerated(derivation,
                      hardware_needs_of_set(set, &visitor, &derivation->objection->refusal)));
    }
    for (size_t i = 0; i < manifest->node_count; i++) {
        derivation->result.ordinary_node_count +=
            manifest->nodes[i].policy == policy && (ordinary_count > 0 || closed_count == 0);
    }
    return STATUS_OK;
}

static enum status derivation_run(struct derivation *derivation)
{
    const struct hardware_visitor visitor = {need_satisfy, derivation};
    const struct manifest *manifest = derivation->request->manifest;

    if (manifest->development) {
        return refuse(&derivation->objection->refusal, REFUSAL_NOT_CLOSED,
                      "the manifest is for development");
    }
    TRY(derivation_begin(derivation));
    TRY(tolerated(derivation, members_allow(derivation)));
    for (size_t i = 0; i < manifest->policy_count; i++) {
        TRY(policy_allow(derivation, &manifest->policies[i]));
    }
    return hardware_needs_of_manifest(manifest, &visitor);
}

enum status allowance_derive(const struct inventory *inventory,
                             const struct allowance_request *request,
                             struct allowance *ret_allowance,
                             struct allowance_objection *ret_objection)
{
    struct derivation derivation = {
        .inventory = inventory, .request = request, .objection = ret_objection};
    enum status status;

    *ret_objection = (struct allowance_objection){.cause = OBJECTION_POLICY};
    status = derivation_run(&derivation);
    if (status == STATUS_OK) {
        *ret_allowance = TAKE(derivation.result);
    }
    derivation_free(&derivation);
    return status;
}

/* --- adoption --- */

struct adoption {
    struct inventory *inventory;
    char source[48];
};

static enum status need_adopt(void *context, const struct hardware_need *need)
{
    struct adoption *adoption = context;
    Tccp__InventoryEntry *entry;

    if (need_index(adoption->inventory, need) < adoption->inventory->message->n_entries) {
        return STATUS_OK;
    }
    entry = inventory_add(adoption->inventory, need->kind, need->value, adoption->source);
    if (need->is_events) {
        inventory_set_events(entry, need->value);
    }
    return STATUS_OK;
}

enum status allowance_adopt(struct inventory *inventory, const struct manifest *manifest,
                            struct allowance_objection *ret_objection)
{
    struct adoption adoption = {.inventory = inventory};
    const struct hardware_visitor visitor = {need_adopt, &adoption};

    *ret_objection = (struct allowance_objection){.cause = OBJECTION_POLICY};
    (void)snprintf(adoption.source, sizeof adoption.source, "the adopted manifest %" PRIu64,
                   manifest->version);
    for (size_t i = 0; i < manifest->policy_count; i++) {
        for (size_t k = 0; k < manifest->policies[i].reference_count; k++) {
            const struct manifest_reference *reference = &manifest->policies[i].references[k];
            OWN(reference_set) struct reference_set *set = NULL;

            if (!reference->staged) {
                TRY(set_open(inventory, &reference->digest, &set, ret_objection));
            }
            if (host_profile_holds(set)) {
                TRY(hardware_needs_of_set(set, &visitor, &ret_objection->refusal));
            }
        }
    }
    return hardware_needs_of_manifest(manifest, &visitor);
}
