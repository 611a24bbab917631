#include "cli/ec2/model/labels.h"

#include "lib/base/text.h"
#include "lib/client/base/context.h"

#include <string.h>

static void label_put(struct vm_labels *labels, const char *prefix, const char *key,
                      const char *value)
{
    struct label_word word;

    if (strlen(key) <= LABEL_KEY_SIZE_MAX && strlen(value) <= LABEL_VALUE_SIZE_MAX &&
        !strchr(key, '=') &&
        label_word_parse(phrase_of("%s%s=%s", prefix, key, value).text, LABEL_PAIR, &word, NULL) ==
            STATUS_OK) {
        /* What does not fit stays in the state file alone. */
        (void)!vm_labels_put(labels, &word.label, NULL);
    }
}

static void own_put(struct vm_labels *labels, const char *key, const char *value)
{
    if (*value) {
        label_put(labels, EC2_LABEL_PREFIX, key, value);
    }
}

static const char *own_get(const struct vm_labels *labels, const char *key)
{
    return vm_labels_get(labels, phrase_of(EC2_LABEL_PREFIX "%s", key).text);
}

static bool is_own(const char *key)
{
    return view_begins_with(view_string(key), EC2_LABEL_PREFIX);
}

void ec2_labels_make(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                     const Tccp__VmStatus *vm, struct vm_labels *ret_labels)
{
    const Tccp__Ec2Instance *fields = instance->instance;

    ret_labels->count = 0;
    own_put(ret_labels, "image", fields->image_id);
    own_put(ret_labels, "type", fields->type);
    own_put(ret_labels, "key", fields->key_name);
    own_put(ret_labels, "user-data", fields->has_user_data ? "yes" : "");
    own_put(ret_labels, "no-termination", fields->disables_termination ? "yes" : "");
    own_put(ret_labels, "no-stop", fields->disables_stop ? "yes" : "");
    if (fields->needs_strict) {
        own_put(ret_labels, "host-profile", "strict");
    } else {
        own_put(ret_labels, "host-profile", fields->needs_host_profile ? "yes" : "");
    }
    if (records->n_members > 1) {
        own_put(ret_labels, "account", hex_short(protobuf_view(records->founder)).text);
    }
    for (size_t i = 0; i < vm->n_second_disks; i++) {
        const char *name = vm->second_disks[i]->name;
        const Tccp__Ec2Record *volume =
            ec2_record_find(records, EC2_VOLUME, ec2_id_derive("vol-", name).text);

        own_put(ret_labels, name, volume ? volume->volume->device : "");
    }
    for (size_t i = 0; i < instance->n_tags; i++) {
        if (!is_own(instance->tags[i]->key)) {
            label_put(ret_labels, "", instance->tags[i]->key, instance->tags[i]->value);
        }
    }
}

void ec2_labels_restore(const struct vm_labels *labels, Tccp__Ec2Record *instance)
{
    Tccp__Ec2Instance *fields = instance->instance;

    ec2_string_set(&fields->image_id, own_get(labels, "image") ?: "");
    ec2_string_set(&fields->type, own_get(labels, "type") ?: "");
    ec2_string_set(&fields->key_name, own_get(labels, "key") ?: "");
    fields->has_user_data = own_get(labels, "user-data") != NULL;
    fields->disables_termination = own_get(labels, "no-termination") != NULL;
    fields->disables_stop = own_get(labels, "no-stop") != NULL;
    fields->needs_host_profile = own_get(labels, "host-profile") != NULL;
    fields->needs_strict = strcmp(own_get(labels, "host-profile") ?: "", "strict") == 0;
    for (unsigned i = 0; i < labels->count; i++) {
        if (!is_own(labels->items[i].key)) {
            ec2_tag_put(instance, labels->items[i].key, labels->items[i].value);
        }
    }
}

const char *ec2_labels_device(const struct vm_labels *labels, const char *disk_name)
{
    return own_get(labels, disk_name);
}

const char *ec2_labels_account(const struct vm_labels *labels)
{
    return own_get(labels, "account");
}

bool ec2_labels_are_present(const Tccp__VmStatus *vm)
{
    struct signed_labels document;

    return signed_labels_parse(protobuf_view(vm->signed_labels), &document, NULL) == STATUS_OK &&
           own_get(&document.labels, "image");
}
