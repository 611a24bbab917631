#include "cli/apply/vm_file.h"

#include "cli/backup/schedule.h"
#include "cli/vm/policy_options.h"
#include "cli/vm/vm_launch.h"

#include "lib/client/base/key_file.h"
#include "lib/client/base/size_text.h"
#include "lib/protocol/types/disk_state.h"
#include "lib/protocol/vm/vm_spec_forms.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

static const struct config_key own_keys[] = {
    {.name = "image", .type = CONFIG_STRING, .is_required = true},
    {.name = "former-name", .type = CONFIG_STRING},
    {.name = "state", .type = CONFIG_STRING, .default_string = "running"},
    {.name = "disk", .type = CONFIG_STRINGS},
    {.name = "owner", .type = CONFIG_STRINGS},
    {.name = "label", .type = CONFIG_STRINGS},
};
#define SCHEDULE_PREFIX "backup-"
enum { FILE_KEY_COUNT_MAX = ARRAY_SIZE(own_keys) + OPTION_COUNT_MAX };

struct file_keys {
    size_t count;
    struct config_key at[FILE_KEY_COUNT_MAX];
    char names[FILE_KEY_COUNT_MAX][32]; /* of those with a prefix */
};

/* These options describe one run of `vm launch`, and not the VM. */
static const char *const run_options[] = {"again", "dry-run", NULL};
/* A request to tccp-ec2 decides these, or an instance cannot have them. */
static const char *const instance_keys[] = {"allow", "disk", "ephemeral", "former-name", "hostname",
                                            "label", "name", "owner",     "state",       NULL};

struct vm_file_reader {
    const char *path;
    const struct config_file *config;
    struct vm_file *file;
    char *error;
};

void vm_file_free(struct vm_file *file)
{
    for (size_t i = 0; i < file->option_count; i++) {
        free(file->values[i]);
    }
    for (unsigned i = 0; i < file->owner_count; i++) {
        free(file->owners[i].path);
        public_key_free(file->owners[i].key);
    }
    backup_destination_free(&file->destination);
    launch_input_free(&file->input);
    launch_source_free(&file->source);
    free(file->image);
}

static bool is_among(const char *name, const char *const *names)
{
    while (*names && strcmp(*names, name) != 0) {
        names++;
    }
    return *names != NULL;
}

/* A file names a sealed image, and gets none of the choices that a context from `join` makes. */
static const char *const unsealed_options[] = {"checksum",   "format",     "firmware",
                                               "cpu",        "machine",    "no-network",
                                               "no-ssh-key", "no-migrate", NULL};

static bool key_is_list(const char *key)
{
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        if (strcmp(field->key, key) == 0) {
            return field->is_repeatable;
        }
    }
    return policy_key_is_list(key) || strcmp(key, "leave-out") == 0;
}

static void keys_make(bool is_template, struct file_keys *ret_keys)
{
    size_t count = ARRAY_SIZE(own_keys);

    memcpy(ret_keys->at, own_keys, sizeof own_keys);
    for (const struct option_spec *spec = vm_launch_options; spec->name; spec++) {
        const bool is_list = key_is_list(spec->name);

        if (!is_among(spec->name, run_options) && !is_among(spec->name, unsealed_options) &&
            strcmp(spec->name, "label") != 0) {
            ASSERT(count < FILE_KEY_COUNT_MAX);
            ret_keys->at[count++] = (struct config_key){
                .name = spec->name,
                .type = is_list          ? CONFIG_STRINGS
                        : spec->argument ? CONFIG_STRING
                                         : CONFIG_FLAG,
                .is_required = !is_template && strcmp(spec->name, "name") == 0,
                .may_hold_secret =
                    strcmp(spec->name, "location") == 0 || strcmp(spec->name, "require") == 0,
            };
        }
    }
    for (const struct option_spec *spec = schedule_options; spec->name && !is_template; spec++) {
        char *name = ret_keys->names[count];

        ASSERT(count < FILE_KEY_COUNT_MAX);
        (void)snprintf(name, sizeof ret_keys->names[0], SCHEDULE_PREFIX "%s", spec->name);
        ret_keys->at[count++] =
            (struct config_key){.name = name, .type = spec->argument ? CONFIG_STRING : CONFIG_FLAG};
    }
    ret_keys->count = count;
}

struct phrase vm_file_key_at(size_t index)
{
    struct file_keys keys;

    keys_make(false, &keys);
    return phrase_of("%s", index < keys.count ? keys.at[index].name : "");
}

static bool is_schedule_key(const char *key)
{
    return view_begins_with(view_string(key), SCHEDULE_PREFIX);
}

static enum status value_copy(const struct vm_file_reader *reader, const char *key,
                              const char *value, bool is_path, char **ret_copy)
{
    const char *slash = is_path && value[0] != '/' ? strrchr(reader->path, '/') : NULL;
    const int directory_length = slash ? (int)(slash + 1 - reader->path) : 0;
    char *copy;

    if (!*value) {
        return config_error(reader->config, key, reader->error, "the value is empty");
    }
    if (is_path && (value[0] == '~' || strcmp(value, "-") == 0)) {
        return config_error(reader->config, key, reader->error,
                            "write the full path, or a path relative to this file, instead of '%c'",
                            value[0]);
    }
    if (asprintf(&copy, "%.*s%s", directory_length, reader->path, value) < 0) {
        return config_error(reader->config, key, reader->error, "out of memory");
    }
    *ret_copy = copy;
    return STATUS_OK;
}

static enum status option_append(const struct vm_file_reader *reader, const char *key,
                                 const char *value)
{
    const bool is_schedule = is_schedule_key(key);
    const char *name = is_schedule ? key + strlen(SCHEDULE_PREFIX) : key;
    const struct option_spec *spec = is_schedule ? schedule_options : vm_launch_options;
    struct vm_file *file = reader->file;

    while (strcmp(spec->name, name) != 0) {
        spec++;
    }
    if (is_schedule && config_flag(reader->config, "ephemeral")) {
        return config_error(reader->config, key, reader->error,
                            "backups need a persistent boot disk");
    }
    file->has_schedule |= is_schedule;
    if (file->option_count == ARRAY_SIZE(file->options)) {
        return config_error(reader->config, key, reader->error, "the file has more than %d values",
                            OPTION_COUNT_MAX);
    }
    if (value) {
        TRY(value_copy(reader, key, value, strcmp(spec->argument, "FILE") == 0,
                       &file->values[file->option_count]));
    }
    file->options[file->option_count] =
        (struct given_option){spec, file->values[file->option_count]};
    file->option_count++;
    return STATUS_OK;
}

static enum status flag_read(const struct vm_file_reader *reader, const char *key)
{
    static const char *const beside_policy[] = {"allow-ordinary-hosts", "needs-strict", "share",
                                                "no-share", NULL};

    if (config_flag(reader->config, key)) {
        return option_append(reader, key, NULL);
    }
    /* This is the only switch that can be on by default. */
    if (strcmp(key, "may-restart") == 0) {
        return option_append(reader, "no-restart", NULL);
    }
    return config_has(reader->config, "policy") && !is_among(key, beside_policy) &&
                   !is_schedule_key(key)
               ? config_error(reader->config, key, reader->error,
                              "false cannot override a policy file: remove this line")
               : STATUS_OK;
}

static enum status list_read(const struct vm_file_reader *reader, const char *key)
{
    const size_t count = config_list_size(reader->config, key);

    /* Without the option, port 22 would be open, and the tokens of a policy file would stay on. */
    if (count == 0 && (strcmp(key, "allow") == 0 || strcmp(key, "tokens") == 0)) {
        return option_append(reader, key, "none");
    }
    for (size_t i = 0; i < count; i++) {
        TRY(option_append(reader, key, config_list_item(reader->config, key, i)));
    }
    return STATUS_OK;
}

static enum status key_read(const struct vm_file_reader *reader, const struct config_key *key)
{
    if (key->type == CONFIG_STRINGS) {
        return config_has_list(reader->config, key->name) ? list_read(reader, key->name)
                                                          : STATUS_OK;
    }
    if (!config_has(reader->config, key->name)) {
        return STATUS_OK;
    }
    return key->type == CONFIG_FLAG
               ? flag_read(reader, key->name)
               : option_append(reader, key->name, config_string(reader->config, key->name));
}

static enum status name_read(const struct vm_file_reader *reader, const char *key,
                             char ret_name[NAME_LENGTH_MAX + 1])
{
    const char *name = config_string(reader->config, key);
    struct typed_fault fault;

    if (config_has(reader->config, key) && !typed_is_valid(TYPED_NAME, name, &fault)) {
        return config_error(reader->config, key, reader->error, "%s", fault.text);
    }
    if (name[0] == '.') {
        return config_error(reader->config, key, reader->error, "a name cannot start with '.'");
    }
    (void)snprintf(ret_name, NAME_LENGTH_MAX + 1, "%s", name);
    return STATUS_OK;
}

static bool has_disk(const struct vm_file *file, const char *name)
{
    for (unsigned i = 0; i < file->disk_count; i++) {
        if (strcmp(file->disks[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

static enum status disk_append(const struct vm_file_reader *reader, const char *text)
{
    const size_t length = strcspn(text, "=");
    struct vm_file *file = reader->file;
    struct vm_spec_disk disk = {.name = ""};

    if (!text[length] || size_parse(text + length + 1, &disk.size) != STATUS_OK ||
        !disk_size_is_good(disk.size)) {
        return config_error(reader->config, "disk", reader->error,
                            "write NAME=SIZE, such as \"data=10G\", with a size up to %s",
                            size_show(DISK_SIZE_MAX).text);
    }
    (void)snprintf(disk.name, sizeof disk.name, "%.*s", (int)length, text);
    if (length > SECOND_DISK_NAME_LENGTH_MAX || !second_disk_name_is_valid(disk.name)) {
        return config_error(reader->config, "disk", reader->error,
                            "a name has 1 to %d letters, digits, hyphens, dots and underscores",
                            SECOND_DISK_NAME_LENGTH_MAX);
    }
    if (has_disk(file, disk.name)) {
        return config_error(reader->config, "disk", reader->error, "%s is given twice", disk.name);
    }
    if (file->disk_count == SECOND_DISK_COUNT_MAX) {
        return config_error(reader->config, "disk", reader->error,
                            "a VM can have at most %d data disks", SECOND_DISK_COUNT_MAX);
    }
    file->size_lacks_unit[file->disk_count] = !size_has_unit(text + length + 1);
    file->disks[file->disk_count++] = disk;
    return STATUS_OK;
}

static enum status owner_append(const struct vm_file_reader *reader, const char *text)
{
    const char *separator = strrchr(text, '=');
    const enum owner_role role = separator ? owner_role_of_name(separator + 1) : OWNER_NONE;
    struct vm_file *file = reader->file;
    char *path;

    if (role == OWNER_NONE || separator == text) {
        return config_error(
            reader->config, "owner", reader->error,
            "write FILE=ROLE, such as \"bob.key.pub=admin\", with the role admin, power or viewer");
    }
    if (file->owner_count == OWNER_COUNT_MAX) {
        return config_error(reader->config, "owner", reader->error,
                            "a VM can have at most %d owners", OWNER_COUNT_MAX);
    }
    TRY(value_copy(reader, "owner", text, true, &file->owners[file->owner_count].path));
    path = file->owners[file->owner_count].path;
    path[strlen(path) - strlen(separator)] = '\0';
    file->owners[file->owner_count++].role = role;
    return STATUS_OK;
}

static enum status labels_read(const struct vm_file_reader *reader)
{
    struct vm_labels *labels = &reader->file->labels;

    reader->file->has_labels = config_has_list(reader->config, "label");
    for (size_t i = 0; i < config_list_size(reader->config, "label"); i++) {
        const char *text = config_list_item(reader->config, "label", i);
        struct label_word word;
        struct refusal refusal;

        if (label_word_parse(text, LABEL_PAIR, &word, &refusal) != STATUS_OK ||
            vm_labels_put(labels, &word.label, &refusal) != STATUS_OK) {
            return config_error(reader->config, "label", reader->error, "%s", refusal.detail);
        }
        if (labels->count == i) {
            return config_error(reader->config, "label", reader->error, "%s is given twice",
                                word.label.key);
        }
    }
    return STATUS_OK;
}

static enum status own_keys_read(const struct vm_file_reader *reader)
{
    const struct config_file *config = reader->config;
    const char *state = config_string(config, "state");
    struct vm_file *file = reader->file;

    TRY(name_read(reader, "name", file->name));
    TRY(name_read(reader, "former-name", file->former_name));
    TRY(value_copy(reader, "image", config_string(config, "image"), true, &file->image));
    file->is_stopped = strcasecmp(state, "stopped") == 0;
    if (!file->is_stopped && strcasecmp(state, "running") != 0) {
        return config_error(config, "state", reader->error, "write \"running\" or \"stopped\"");
    }
    for (size_t i = 0; i < config_list_size(config, "disk"); i++) {
        TRY(disk_append(reader, config_list_item(config, "disk", i)));
    }
    file->has_owners = config_has_list(config, "owner");
    for (size_t i = 0; i < config_list_size(config, "owner"); i++) {
        TRY(owner_append(reader, config_list_item(config, "owner", i)));
    }
    if (file->has_owners && config_has(config, "second-key")) {
        return config_error(config, "second-key", reader->error,
                            "with `owner`, list this key there instead, as FILE=admin");
    }
    if (config_flag(config, "ephemeral") && (file->disk_count || config_has(config, "disk-size"))) {
        return config_error(config, "ephemeral", reader->error,
                            "disk and disk-size need a persistent boot disk");
    }
    return STATUS_OK;
}

static enum status template_key_check(const struct vm_file_reader *reader,
                                      const struct config_key *key)
{
    const bool is_given = key->type == CONFIG_STRINGS ? config_has_list(reader->config, key->name)
                                                      : config_has(reader->config, key->name);

    return is_given && is_among(key->name, instance_keys)
               ? config_error(reader->config, key->name, reader->error,
                              "an image of tccp-ec2 cannot have this key; requests set its "
                              "security groups, tags and volumes")
               : STATUS_OK;
}

static enum status file_parse(const char *path, struct view text, bool is_template,
                              struct vm_file *ret_file, char *ret_error)
{
    struct file_keys keys;
    OWN(config_file) struct config_file *config = NULL;
    OWN(vm_file) struct vm_file file = {.name = ""};
    struct vm_file_reader reader = {.path = path, .file = &file, .error = ret_error};

    if (text.size > VM_FILE_SIZE_MAX) {
        (void)snprintf(ret_error, CONFIG_ERROR_SIZE, "%s: is larger than %d bytes", path,
                       VM_FILE_SIZE_MAX);
        return STATUS_TOO_LARGE;
    }
    keys_make(is_template, &keys);
    TRY(config_file_parse(path, text, keys.at, keys.count, &config, ret_error));
    reader.config = config;
    for (size_t i = 0; is_template && i < keys.count; i++) {
        TRY(template_key_check(&reader, &keys.at[i]));
    }
    TRY(is_template ? option_append(&reader, "name", "unnamed") : STATUS_OK);
    TRY(own_keys_read(&reader));
    TRY(labels_read(&reader));
    for (size_t i = ARRAY_SIZE(own_keys); i < keys.count; i++) {
        TRY(key_read(&reader, &keys.at[i]));
    }
    *ret_file = TAKE(file);
    return STATUS_OK;
}

enum status vm_file_parse(const char *path, struct view text, struct vm_file *ret_file,
                          char *ret_error)
{
    return file_parse(path, text, false, ret_file, ret_error);
}

enum status vm_template_parse(const char *path, struct view text, struct vm_file *ret_file,
                              char *ret_error)
{
    return file_parse(path, text, true, ret_file, ret_error);
}

static enum exit_code owners_load(const struct cli *cli, struct vm_file *file)
{
    for (unsigned i = 0; i < file->owner_count; i++) {
        CLI_TRY(public_key_load(&cli->client, file->owners[i].path, &file->owners[i].key));
        for (unsigned earlier = 0; earlier < i; earlier++) {
            if (view_equal(public_key_spki(file->owners[earlier].key),
                           public_key_spki(file->owners[i].key))) {
                return report_usage(cli, "owner: the key of %s is listed twice",
                                    file->owners[i].path);
            }
        }
    }
    return EXIT_DONE;
}

static enum exit_code schedule_resolve(const struct cli *cli, struct vm_file *file)
{
    struct cli given = *cli;

    given.option_count = file->option_count;
    memcpy(given.options, file->options, sizeof given.options);
    CLI_TRY(schedule_change_read(&given, &file->bucket, &file->schedule));
    if (!file->schedule.bucket) {
        return EXIT_DONE;
    }
    if (!file->bucket.login_file) {
        return report_usage(cli, "backup-to needs backup-login-file");
    }
    CLI_TRY(backup_destination_load(&cli->client, &file->bucket, &file->destination));
    file->bucket.loaded = &file->destination;
    return EXIT_DONE;
}

enum exit_code vm_file_resolve(const struct cli *cli, struct vm_file *file)
{
    const struct spec_text given = {cli, file->option_count, file->options};

    for (unsigned i = 0; i < file->disk_count; i++) {
        if (file->size_lacks_unit[i]) {
            disk_size_warn(cli, phrase_of("the size of the disk %s", file->disks[i].name).text,
                           file->disks[i].size);
        }
    }
    CLI_TRY(owners_load(cli, file));
    CLI_TRY(schedule_resolve(cli, file));
    CLI_TRY(image_folder_load(&cli->client, file->image, &file->source.image));
    file->source.key_file = spec_text_value(&given, "key-file");
    file->source.spec = vm_spec_of_image(&file->source.image.manifest);
    CLI_TRY(launch_input_read(&given, &file->source, &file->input));
    file->input.request.is_declared = true;
    file->input.request.allows_ordinary_hosts |= option_is_set(cli, "allow-ordinary-hosts");
    return EXIT_DONE;
}

const char *vm_file_conflict(const struct vm_file *one, const struct vm_file *other)
{
    const char *const names[] = {other->name, other->former_name, NULL};

    if (is_among(one->name, names)) {
        return one->name;
    }
    if (*one->former_name && is_among(one->former_name, names)) {
        return one->former_name;
    }
    for (unsigned i = 0; i < one->disk_count; i++) {
        if (has_disk(other, one->disks[i].name)) {
            return one->disks[i].name;
        }
    }
    return NULL;
}
