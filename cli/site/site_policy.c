#include "cli/site/site_policy.h"

#include "cli/common/documents.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include <stdlib.h>
#include <string.h>

#define MEMBER_POLICY "coordinator"

enum { API_PORT = 7440, RAFT_PORT = 7441 };

static void word_set_free(struct word_set *set)
{
    for (size_t i = 0; i < set->count; i++) {
        free(set->items[i]);
    }
}

void site_policy_free(struct site_policy *policy)
{
    for (size_t role = 0; role < ARRAY_SIZE(policy->versions); role++) {
        word_set_free(&policy->versions[role]);
        word_set_free(&policy->models[role]);
    }
    word_set_free(&policy->all_models);
    word_set_free(&policy->node_policies);
    manifest_cleanup(&policy->draft);
}

static enum exit_code word_add(const struct site *site, struct word_set *set, const char *word)
{
    size_t at = 0;

    while (at < set->count && strcmp(set->items[at], word) < 0) {
        at++;
    }
    if (at < set->count && strcmp(set->items[at], word) == 0) {
        return EXIT_DONE;
    }
    if (set->count == APPROVAL_LIST_MAX) {
        return report(site->cli, EXIT_FAILED,
                      "finish the update that is under way, or give servers the same firmware",
                      "the hosts have too many combinations of image and firmware");
    }
    memmove(&set->items[at + 1], &set->items[at], (set->count++ - at) * sizeof *set->items);
    set->items[at] = strdup(word);
    ASSERT(set->items[at]);
    return EXIT_DONE;
}

static enum exit_code needs_list(const struct site *site, const struct site_hosts *hosts,
                                 struct site_policy *policy)
{
    size_t member_count = 0;

    for (size_t i = 0; i < hosts->count; i++) {
        const struct site_host *host = &hosts->items[i];
        const enum image_role role = site_host_role(host->section);

        if (*host->version) {
            member_count += role == IMAGE_MEMBER;
            CLI_TRY(word_add(site, &policy->versions[role], site_string(site, "version")));
            /* A member's image of an earlier epoch is replaced together with its drive. */
            if (role == IMAGE_NODE || host->epoch >= site_epoch(site)) {
                CLI_TRY(word_add(site, &policy->versions[role], host->version));
            }
            CLI_TRY(word_add(site, &policy->models[role], host->model));
            CLI_TRY(word_add(site, &policy->all_models, host->model));
        }
    }
    /* None of so few members can try a new firmware first, so a node does that for them. */
    for (size_t i = 0; member_count < 3 && i < policy->all_models.count; i++) {
        CLI_TRY(word_add(site, &policy->models[IMAGE_MEMBER], policy->all_models.items[i]));
    }
    return EXIT_DONE;
}

/* A model never changes, and the images of a version change only at a rotation. */
static enum exit_code policy_predict(const struct site *site, struct site_step *step,
                                     struct phrase *ret_path)
{
    const uint64_t epoch = site_epoch(site);
    struct sha256 hash;
    struct digest digest;

    sha256_init(&hash);
    for (size_t i = 0; i < step->count; i++) {
        sha256_update(&hash, view_string(step->words[i]));
    }
    sha256_update(&hash, (struct view){(const uint8_t *)&epoch, sizeof epoch});
    digest = sha256_final(&hash);
    *ret_path = phrase_of("state/%s.policy", hex_short(digest_view(&digest)).text);
    return file_exists(ret_path->text) ? EXIT_DONE
                                       : site_run_step(site, step, ret_path->text, false);
}

static enum exit_code node_policies_make(const struct site *site, struct site_policy *policy)
{
    const struct word_set *versions = &policy->versions[IMAGE_NODE];
    const struct word_set *models = &policy->models[IMAGE_NODE];

    for (size_t i = 0; i < versions->count * models->count; i++) {
        const char *version = versions->items[i / models->count];
        OWN(site_step) struct site_step step = {0};
        struct phrase path;

        site_step_add(&step,
                      "policy predict --image images/%s/node.efi --root images/%s/node.root --like "
                      "state/models/%s --name " SITE_NODE_POLICY,
                      version, version, models->items[i % models->count]);
        CLI_TRY(policy_predict(site, &step, &path));
        CLI_TRY(word_add(site, &policy->node_policies, path.text));
    }
    return EXIT_DONE;
}

static enum exit_code member_policy_make(const struct site *site, const struct site_policy *policy,
                                         struct phrase *ret_path)
{
    OWN(site_step) struct site_step step = {0};

    site_step_add(&step, "policy predict --values --name " MEMBER_POLICY);
    for (size_t i = 0; i < policy->versions[IMAGE_MEMBER].count; i++) {
        site_step_add(&step, "--image images/%s/member.efi",
                      policy->versions[IMAGE_MEMBER].items[i]);
    }
    for (size_t i = 0; i < policy->models[IMAGE_MEMBER].count; i++) {
        site_step_add(&step, "--like state/models/%s", policy->models[IMAGE_MEMBER].items[i]);
    }
    return policy_predict(site, &step, ret_path);
}

enum exit_code site_policy_upload(const struct site *site, const struct site_policy *policy)
{
    for (size_t i = 0; i < policy->node_policies.count; i++) {
        CLI_TRY(site_run(site, "policy upload %s" SITE_PATIENTLY, policy->node_policies.items[i]));
    }
    return EXIT_DONE;
}

enum exit_code site_policy_make(const struct site *site, const struct site_hosts *hosts,
                                struct site_policy *ret_policy)
{
    const struct config_file *keys = site->file.keys;
    OWN(manifest_file) struct manifest_file file = {.manifest = NULL};
    OWN(site_step) struct site_step step = {0};
    struct phrase member_policy;

    for (size_t i = 0; !site->plan && i < hosts->count; i++) {
        const struct site_section *host = hosts->items[i].section;

        if (*site_host_string(&site->file, host, "zone")) {
            CLI_TRY(site_remember(site, phrase_of("%s.zone", host->name).text, "managed"));
        }
    }
    CLI_TRY(needs_list(site, hosts, ret_policy));
    CLI_TRY(node_policies_make(site, ret_policy));
    CLI_TRY(member_policy_make(site, ret_policy, &member_policy));
    site_step_add(&step, "perimeter draft --member-policy %s --operator %s.pub", member_policy.text,
                  site_string(site, "identity"));
    for (size_t i = 0; i < hosts->count; i++) {
        if (*hosts->items[i].version) {
            site_step_add(&step, "state/identities/%s", hosts->items[i].section->name);
        }
    }
    for (size_t i = 0; i < ret_policy->node_policies.count; i++) {
        site_step_add(&step, "--node-policy %s", ret_policy->node_policies.items[i]);
    }
    for (size_t i = 0; i < config_list_size(keys, "operators"); i++) {
        site_step_add(&step, "--operator %s", config_list_item(keys, "operators", i));
    }
    for (size_t i = 0; i < config_list_size(keys, "manufacturer-cas"); i++) {
        site_step_add(&step, "--manufacturer-ca %s", config_list_item(keys, "manufacturer-cas", i));
    }
    CLI_TRY(site_run_step(site, &step, "state/draft", false));
    CLI_TRY(manifest_file_load(site->cli, "state/draft", &file));
    ret_policy->draft = TAKE(file.manifest);
    return EXIT_DONE;
}

/* --- the manifest --- */

typedef Tccp__PerimeterManifest manifest_message;

static void manifest_message_cleanup(manifest_message **message)
{
    tccp__perimeter_manifest__free_unpacked(*message, NULL);
}

static manifest_message *message_of(const struct manifest *manifest)
{
    manifest_message *message = tccp__perimeter_manifest__unpack(
        NULL, manifest ? manifest->bytes.size : 0, manifest ? manifest->bytes.data : NULL);

    ASSERT(message);
    return message;
}

/* Moves an entry from one message's list to the end of another's, which both own their entries. */
#define ENTRY_MOVE(to, from, list, index)                                                          \
    do {                                                                                           \
        (to)->list = reallocarray((to)->list, (to)->n_##list + 1, sizeof(void *));                 \
        ASSERT((to)->list);                                                                        \
        (to)->list[(to)->n_##list++] = (from)->list[index];                                        \
        (from)->list[index] = (from)->list[--(from)->n_##list];                                    \
    } while (0)

static void text_replace(char **text, struct phrase value)
{
    free(*text);
    *text = strdup(value.text);
    ASSERT(*text);
}

static void members_merge(const struct site *site, manifest_message *next, manifest_message *old)
{
    for (size_t i = 0; i < next->n_members; i++) {
        for (size_t k = 0; k < site->file.section_count; k++) {
            const struct site_section *host = &site->file.sections[k];

            if (site_section_is_host(host) && strcmp(host->name, next->members[i]->name) == 0) {
                text_replace(&next->members[i]->address,
                             site_host_address(&site->file, host, API_PORT));
                text_replace(&next->members[i]->raft_address,
                             site_host_address(&site->file, host, RAFT_PORT));
            }
        }
        /* A new address for a running member needs its own procedure, or it costs the majority. */
        for (size_t k = 0; k < old->n_members; k++) {
            if (strcmp(next->members[i]->name, old->members[k]->name) == 0) {
                Tccp__MemberEntry *drafted = next->members[i];

                next->members[i] = old->members[k];
                old->members[k] = drafted;
            }
        }
    }
}

static void nodes_merge(manifest_message *next, manifest_message *old)
{
    const size_t drafted_count = next->n_nodes;

    for (size_t k = old->n_nodes; k-- > 0;) {
        size_t i = 0;

        while (i < drafted_count && strcmp(next->nodes[i]->name, old->nodes[k]->name) != 0) {
            i++;
        }
        if (i < drafted_count) {
            Tccp__NodeEntry *drafted = next->nodes[i];

            next->nodes[i] = old->nodes[k];
            old->nodes[k] = drafted;
        } else if (strcmp(old->nodes[k]->policy, SITE_NODE_POLICY) != 0) {
            ENTRY_MOVE(next, old, nodes, k);
        }
    }
}

/* Attributes that were given by hand stay, and so does such a zone until the site file has had one.
 */
static void zone_set(const struct site *site, Tccp__NodeEntry *node)
{
    const struct site_section *host = site_section_find(&site->file, SITE_SECTION_NODE, node->name);
    const char *zone = host ? site_host_string(&site->file, host, "zone") : "";
    Tccp__Attribute *attribute;

    if (!host || (!*zone && !*site_recall(phrase_of("%s.zone", node->name).text).text)) {
        return;
    }
    for (size_t i = node->n_attributes; i-- > 0;) {
        if (strcmp(node->attributes[i]->key, "zone") == 0) {
            protobuf_c_message_free_unpacked(&node->attributes[i]->base, NULL);
            node->attributes[i] = node->attributes[--node->n_attributes];
        }
    }
    if (*zone) {
        node->attributes = reallocarray(node->attributes, node->n_attributes + 1, sizeof(void *));
        attribute = malloc(sizeof *attribute);
        ASSERT(node->attributes && attribute);
        tccp__attribute__init(attribute);
        attribute->key = strdup("zone");
        attribute->value = strdup(zone);
        ASSERT(attribute->key && attribute->value);
        node->attributes[node->n_attributes++] = attribute;
    }
}

static void others_keep(manifest_message *next, manifest_message *old)
{
    for (size_t k = old->n_policies; k-- > 0;) {
        if (strcmp(old->policies[k]->name, SITE_NODE_POLICY) != 0 &&
            strcmp(old->policies[k]->name, MEMBER_POLICY) != 0) {
            ENTRY_MOVE(next, old, policies, k);
        }
    }
    for (size_t k = old->n_operators; k-- > 0;) {
        if (strcmp(old->operators[k]->role, operator_role_name(OPERATOR_ROLE_AUDITOR)) == 0) {
            ENTRY_MOVE(next, old, operators, k);
        }
    }
}

enum exit_code site_manifest_make(const struct site *site, const struct site_policy *policy,
                                  const struct manifest *in_force, const struct manifest *like,
                                  struct manifest **ret_manifest)
{
    OWN(manifest_message) manifest_message *next = message_of(policy->draft);
    OWN(manifest_message) manifest_message *old = message_of(in_force);
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes bytes = {0};
    enum status status;

    members_merge(site, next, old);
    nodes_merge(next, old);
    others_keep(next, old);
    for (size_t i = 0; i < next->n_nodes; i++) {
        zone_set(site, next->nodes[i]);
    }
    if (in_force) {
        next->epoch = site_epoch(site);
        next->lease_s = in_force->lease_s;
    }
    if (config_has(site->file.keys, "lease-s")) {
        next->lease_s = (uint32_t)config_number(site->file.keys, "lease-s");
    }
    next->version = like->version;
    next->not_before_s = like->not_before_s;
    next->not_after_s = like->not_after_s;
    status = manifest_build(next, &bytes, &refusal);
    status = status ?: manifest_parse(bytes_view(&bytes), ret_manifest, &refusal);
    return cli_check_either(site->cli, "write the manifest", status, &refusal);
}
